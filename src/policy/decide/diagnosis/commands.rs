//! The commands of remedies, as they are typed into a shell.

use crate::{
    decide::diagnose::View,
    model::{DatabaseName, ReplicaName},
};

/// A pod that hangs ignores the signal to shut down.
const HUNG_POD_GRACE_SECONDS: u32 = 30;

pub fn kubectl(view: &View<'_>, arguments: &str) -> String {
    format!("kubectl {arguments} -n {}", view.observation.group.namespace)
}

/// A command of the plugin. `arguments` follow the name of the group.
pub fn plugin(view: &View<'_>, verb: &str, arguments: &str) -> String {
    let group = &view.observation.group.name;
    kubectl(view, format!("quorate {verb} {group} {arguments}").trim_end())
}

pub fn restart_pod(view: &View<'_>, name: &ReplicaName) -> String {
    kubectl(view, &format!("delete pod {name} --grace-period={HUNG_POD_GRACE_SECONDS}"))
}

pub fn set_commit_quorum(view: &View<'_>, value: u32) -> String {
    let group = &view.observation.group.name;
    let patch = format!(r#"{{"spec":{{"requiredSynchronizedSecondariesToCommit":{value}}}}}"#);
    format!("{} --type merge -p {}", kubectl(view, &format!("patch ag {group}")), quoted(&patch))
}

/// Runs a statement for each database on one replica.
pub fn sql(
    view: &View<'_>,
    replica: &ReplicaName,
    databases: &[&DatabaseName],
    statement: impl Fn(&str) -> String,
) -> String {
    let statements: Vec<_> = databases.iter().map(|name| statement(&name.quoted())).collect();
    let command = plugin(view, "sql", &format!("--on {replica}"));
    format!("{command} {}", quoted(&statements.join(" ")))
}

/// One word for a POSIX shell, whatever the text is.
fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_database_stays_text_in_a_shell() {
        assert_eq!(quoted("[o'r $(d) `e`]"), r"'[o'\''r $(d) `e`]'");
    }
}
