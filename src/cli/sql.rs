//! `kubectl quorate sql`: runs `sqlcmd` beside the primary, or beside a secondary, as the
//! administrator of that instance.

use super::{
    KubeSession, cluster::Cluster, exit::print_progress, names::main_database, screen::shell_word,
    status::replica,
};
use crate::{
    api::{
        AvailabilityGroup,
        v1alpha1::status::{AvailabilityGroupStatus, FenceStatus},
    },
    decide::Reason,
    model::{SecondaryConnections, status::ReplicaStatus},
    resources,
    sql::{Secret, password_on, statement::name},
    text,
};
use k8s_openapi::{api::core::v1, jiff::Timestamp};
use kube::ResourceExt as _;
use std::{
    io::{self, IsTerminal as _, Read, Write as _, stdin, stdout},
    process::Stdio,
};

/// Hands the password over through a named pipe, so that it is in no argument and in no file, and
/// the terminal stays free for `sqlcmd`. The first argument is the name of the pipe. Either side
/// may be first.
const GIVE: &str =
    r#"mkfifo -m 600 "$0" 2>/dev/null; timeout 20 tee "$0" > /dev/null; rm -f "$0" 2>/dev/null"#;
/// The other end of the pipe. `sqlcmd` reads the password from this variable.
const TAKE: &str = r#"mkfifo -m 600 "$0" 2>/dev/null
SQLCMDPASSWORD=$(timeout 20 cat "$0")
rm -f "$0" 2>/dev/null
[ "$SQLCMDPASSWORD" ] || { echo "the password did not arrive; try again" >&2; exit 1; }
export SQLCMDPASSWORD
PATH=$PATH:/opt/mssql-tools18/bin:/opt/mssql-tools/bin
exec sqlcmd "$@""#;

/// Where `sqlcmd` runs, and the password of the administrator there.
pub struct SqlcmdHost {
    namespace: String,
    pod: String,
    password: Secret,
    /// The database in which the session begins.
    database: String,
}

/// Finds the instance and reads its password.
pub async fn place(
    session: KubeSession,
    name: &str,
    read: bool,
    on: Option<String>,
    database: Option<String>,
) -> Result<SqlcmdHost, String> {
    let object: AvailabilityGroup = session.find(name).await?;
    // A replica is named for a repair, when its databases may not open.
    let database = database.or_else(|| on.is_none().then(|| default_database(&object))?);
    let database = database.unwrap_or_else(|| "master".into());
    let pod = match on {
        Some(on) => replica(&object, &on)?.name.clone(),
        None => pod(&object, read)?,
    };
    let admin = admin_secret(&session, name).await?;
    Ok(SqlcmdHost {
        password: password_on(&pod, &admin),
        namespace: session.namespace,
        pod,
        database,
    })
}

/// What is written to `master` is neither replicated nor backed up. So a session begins there only
/// if the group lists no database, not while that fails to open.
fn default_database(group: &AvailabilityGroup) -> Option<String> {
    let (database, has_others) = main_database(group)?;
    if has_others {
        print_progress(&format!("In database {database}. For another, add --database."));
    }
    Some(database.clone())
}

/// What the password of each instance's administrator is made from.
pub(super) async fn admin_secret(session: &KubeSession, name: &str) -> Result<Secret, String> {
    let secret: v1::Secret = session.find(&resources::operator_secret_name(name)).await?;
    let namespace = &session.namespace;
    let admin = secret.data.and_then(|mut data| String::from_utf8(data.remove("admin")?.0).ok());
    let admin = admin.ok_or_else(|| {
        format!(
            "the Secret with Quorate's passwords has no key admin. To see why: kubectl quorate \
             why {name} -n {namespace}"
        )
    })?;
    Ok(Secret::new(admin))
}

/// Whether the spec lets a secondary take readers. True if the status does not tell.
fn has_readable_secondaries(status: &AvailabilityGroupStatus) -> bool {
    let refuses_readers = status.effective.as_ref().is_some_and(|effective| {
        effective.secondary_connections == SecondaryConnections::No.to_string()
    });
    !refuses_readers && status.replicas.len() != 1
}

/// The pod of the primary, or with `read` that of a synchronized secondary.
pub fn pod(group: &AvailabilityGroup, read: bool) -> Result<String, String> {
    let name = group.name_any();
    let namespace = group.namespace().unwrap_or_default();
    let status = group.status.clone().unwrap_or_default();
    let takes_readers = has_readable_secondaries(&status);
    let to_read = match &status.primary {
        _ if takes_readers => "To read, add --read".into(),
        Some(primary) => {
            let database = main_database(group).map(|(name, _)| shell_word(name));
            let database = database.map(|name| format!(" --database {name}")).unwrap_or_default();
            format!("To read on the primary, use --on {primary}{database} without --read")
        }
        None => "To read on a replica, name it with --on".into(),
    };
    if read && !takes_readers {
        return Err(format!("{name} has no secondary that takes readers. {to_read}"));
    }
    if read {
        let is_readable = |replica: &&ReplicaStatus| {
            let holds_data = replica.mode.as_deref() != Some("ConfigurationOnly");
            holds_data
                && replica.connected
                && replica.synchronized
                && status.primary.as_ref() != Some(&replica.name)
        };
        let found = status.replicas.iter().find(is_readable).map(|replica| replica.name.clone());
        return found.ok_or_else(|| {
            format!(
                "{name} has no synchronized secondary now. To see why: kubectl quorate status \
                 {name} -n {namespace}"
            )
        });
    }
    // The logon trigger that blocks writers admits this login, so the command has to refuse.
    let election = status.election.as_ref();
    if election.and_then(|election| election.role).is_some_and(|role| role.replaced) {
        return Err(format!(
            "writes to the primary of {name} may be lost, because its users are on another \
             version. {to_read}"
        ));
    }
    if let Some(upgrade) = &status.upgrade
        && upgrade.fence.as_ref().is_some_and(FenceStatus::keeps_writers_out)
    {
        return Err(format!(
            "writes to the primary of {name} may be lost, because RollingUpgrade {} replaces this \
             group. {to_read}",
            upgrade.name
        ));
    }
    let twin = election.and_then(|election| election.twin.as_ref());
    let is_superseded = twin.is_some_and(|twin| twin.state.is_fenced());
    // This reason also shows a trigger whose upgrade is gone.
    let is_fenced = status.conditions.iter().any(|found| found.reason == Reason::ReadOnly.as_str());
    if is_superseded || is_fenced {
        return Err(format!(
            "writes to the primary of {name} may be lost, because this group is fenced. To see \
             why: kubectl quorate why {name} -n {namespace}. {to_read}"
        ));
    }
    status.primary.ok_or_else(|| {
        format!("{name} has no primary now. To see why: kubectl quorate why {name} -n {namespace}")
    })
}

/// Runs a query, or whatever is typed or piped in. Returns whether `sqlcmd` succeeded.
pub fn run(
    cluster: &Cluster,
    place: &SqlcmdHost,
    read: bool,
    query: Option<&str>,
) -> Result<bool, String> {
    let is_piped = query.is_none() && !stdin().is_terminal();
    let script = is_piped.then(|| whole_script(stdin())).transpose()?;
    let pipe = format!("/tmp/quorate-{}-{}", std::process::id(), Timestamp::now().as_millisecond());
    let exec = |flags: &[&str], script: &str| {
        let mut command = cluster.kubectl(&place.namespace);
        command.arg("exec").args(flags);
        command.args([&place.pod, "--container", resources::CONTAINER, "--"]);
        command.args(["sh", "-c", script, &pipe]);
        command
    };
    let absent = |error: io::Error| format!("cannot start kubectl: {error}");
    let mut giver = exec(&["--stdin"], GIVE)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .map_err(absent)?;
    // If this fails, the other side says that the password did not arrive.
    let _ = giver.stdin.take().map(|mut stdin| writeln!(stdin, "{}", place.password.reveal()));
    let typed = query.is_none() && stdin().is_terminal() && stdout().is_terminal();
    let flags: &[&str] = match query {
        Some(_) => &[],
        None if typed => &["--stdin", "--tty"],
        None => &["--stdin"],
    };
    let sqlcmd = exec(flags, TAKE)
        .args(arguments(read, typed, &place.database, query))
        .stdin(if is_piped { Stdio::piped() } else { Stdio::inherit() })
        .spawn();
    let ended = sqlcmd.map_err(absent).and_then(|mut sqlcmd| {
        // If this fails, sqlcmd has ended at an error, which it has printed.
        let _ = sqlcmd.stdin.take().zip(script).map(|(mut to, sql)| to.write_all(sql.as_bytes()));
        sqlcmd.wait().map_err(absent)
    });
    let _ = giver.kill();
    let _ = giver.wait();
    Ok(ended?.success())
}

/// A piped script as `sqlcmd` needs it. That reads only UTF-8 without a byte order mark, and drops
/// a last line without a line break: `DELETE` would run without its `WHERE`.
fn whole_script(mut input: impl Read) -> Result<String, String> {
    let mut bytes = Vec::new();
    input.read_to_end(&mut bytes).map_err(|error| format!("cannot read the script: {error}"))?;
    let script = text::unicode(&bytes).ok_or(
        "nothing was run: the script is neither UTF-8 nor UTF-16 with a byte order mark. To fix: \
         save it as UTF-8",
    )?;
    Ok(format!("{script}\nGO\n"))
}

/// The arguments of `sqlcmd`. Unless a person types, it ends at the first error.
fn arguments<'a>(
    read: bool,
    typed: bool,
    database: &'a str,
    query: Option<&'a str>,
) -> Vec<&'a str> {
    let mut arguments = vec!["-S", "localhost", "-C", "-I", "-U", name::ADMIN];
    arguments.extend(["-K", "ReadOnly"].into_iter().filter(|_| read));
    arguments.extend(["-d", database]);
    arguments.extend((!typed).then_some("-b"));
    arguments.extend(query.into_iter().flat_map(|query| ["-Q", query]));
    arguments
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs, os::unix::fs::symlink, process::Command};

    #[test]
    fn the_password_gets_into_the_environment_of_sqlcmd_and_nothing_is_left() {
        let folder = tempfile::tempdir().unwrap();
        symlink("/usr/bin/printenv", folder.path().join("sqlcmd")).unwrap();
        let shell = |script: &str| {
            let mut command = Command::new("sh");
            command.env("PATH", format!("{}:/usr/bin:/bin", folder.path().display()));
            command.args(["-c", script]).arg(folder.path().join("pipe"));
            command
        };
        let mut giver = shell(GIVE).stdin(Stdio::piped()).spawn().unwrap();
        writeln!(giver.stdin.take().unwrap(), "pa55").unwrap();
        let output = shell(TAKE).arg("SQLCMDPASSWORD").output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), "pa55\n");
        giver.wait().unwrap();
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_piped_script_arrives_with_its_last_line_however_it_was_saved() {
        let script = "DELETE FROM t\r\nWHERE name = N'\u{e4}\tb';";
        let marked = format!("\u{feff}{script}");
        let utf16: Vec<_> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in [script.as_bytes(), marked.as_bytes(), &utf16] {
            assert_eq!(whole_script(saved).unwrap(), format!("{script}\nGO\n"));
        }
        assert!(whole_script(&b"SELECT 'caf\xe9'"[..]).unwrap_err().contains("save it as UTF-8"));
    }

    #[test]
    fn a_query_ends_at_its_first_error_and_a_person_may_go_on() {
        let common = "-S localhost -C -I -U quorate_admin";
        assert_eq!(arguments(false, true, "a", None).join(" "), format!("{common} -d a"));
        assert_eq!(
            arguments(true, false, "master", Some("SELECT 1")).join(" "),
            format!("{common} -K ReadOnly -d master -b -Q SELECT 1")
        );
    }
}
