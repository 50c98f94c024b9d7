//! What a server uses that does not move by itself. The limits of Linux are from SQL Server's docs,
//! "Editions and supported features of SQL Server 2025 on Linux" and "Availability groups on
//! Linux".

use super::findings::{
    Findings,
    Heading::{Blocked, Manual, Unknown},
};
use crate::sql::assess::{SourceDatabase, SourceServer, Topic, Words};
use std::collections::BTreeMap;

/// The subsystems of Agent that replicate, and that Linux has.
const REPLICATION: [&str; 3] = ["snapshot", "logreader", "distribution"];
/// Options that are 0 by default, and that the manifest does not carry.
const OPTIONS_LEFT_OUT: [&str; 4] = [
    "Ad Hoc Distributed Queries",
    "cross db ownership chaining",
    "Database Mail XPs",
    "user options",
];
const WINDOWS_OPTIONS: [&str; 2] = ["Ole Automation Procedures", "xp_cmdshell"];

pub fn check(source: &SourceServer) -> Findings {
    let mut findings = Findings::default();
    for rules in [unread, databases, code, linked_servers, agent, server] {
        rules(source, &mut findings);
    }
    findings
}

/// Whether a job step backs up: by itself, by Ola Hallengren's procedure, or for log shipping.
pub fn takes_backups(command: &str) -> bool {
    let words = ["backup database ", "backup log ", "databasebackup", "xp_backup_", "\" -backup "];
    words.iter().any(|it| mentions(command, it))
}

fn mentions(command: &str, words: &str) -> bool {
    Vec::from_iter(command.to_lowercase().split_whitespace()).join(" ").contains(words)
}

/// The names in the rows that meet a condition.
fn matching(source: &SourceServer, topic: Topic, meets: impl Fn(&Words) -> bool) -> Vec<String> {
    let rows = source.rows(topic).filter(|(_, row)| meets(row));
    rows.map(|(database, [name, ..])| match (database, topic) {
        (_, Topic::JobSteps | Topic::JobOutputFiles) => format!("job {name}"),
        ("", _) => name.clone(),
        _ => format!("{name} in {database}"),
    })
    .collect()
}

fn all(source: &SourceServer, topic: Topic) -> Vec<String> {
    matching(source, topic, |_| true)
}

fn enabled_options(source: &SourceServer, names: &[&str]) -> Vec<String> {
    matching(source, Topic::Options, |[name, value, _]| {
        names.contains(&name.as_str()) && value != "0"
    })
}

fn unread(source: &SourceServer, findings: &mut Findings) {
    if !source.is_sysadmin {
        findings.add(
            Unknown,
            "This login is not sysadmin. SQL Server hides what it may not see, so any list here \
             may be incomplete or missing. To fix: run this again as a sysadmin",
        );
    }
    let mut by_cause: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for ((topic, database), answer) in &source.answers {
        if let Err(why) = answer {
            by_cause.entry((database, why.trim_end_matches('.'))).or_default().push(topic);
        }
    }
    for ((database, why), topics) in by_cause {
        let place = if database.is_empty() { "the server" } else { database };
        findings.about(
            Unknown,
            &format!("Could not be read in {place} ({why})"),
            topics,
            "resolve that and run this again, or check these yourself",
        );
    }
}

fn databases(source: &SourceServer, findings: &mut Findings) {
    let those = |meets: fn(&SourceDatabase) -> bool| {
        source.databases.iter().filter(move |it| meets(it)).map(|it| &it.name)
    };
    findings.about(
        Blocked,
        "Linux has no FILESTREAM and no FileTable",
        all(source, Topic::Filestream),
        "move the data into varbinary(max) columns, and remove these filegroups",
    );
    findings.about(
        Blocked,
        "Linux has no merge replication",
        those(|it| it.is_merge_published),
        "remove the publications",
    );
    findings.about(
        Blocked,
        "Cutover TailLog needs the FULL recovery model",
        those(|it| it.recovery != "FULL"),
        "set it and take a full backup; or stop all writers, take a full backup and set cutover to \
         Now",
    );
    findings.about(
        Manual,
        "A read-only database becomes writable in an availability group",
        those(|it| it.is_read_only),
        "deny its users the right to write",
    );
    findings.about(
        Blocked,
        "TDE uses a key that is no visible certificate",
        source
            .rows(Topic::Encryptors)
            .filter(|(_, [name, ..])| name.is_empty())
            .map(|(database, _)| database),
        "encrypt the database encryption key by a server certificate",
    );
    let agents = matching(source, Topic::JobSteps, |[_, subsystem, _]| {
        REPLICATION.contains(&subsystem.to_lowercase().as_str())
    });
    findings.about(
        Manual,
        "Replication does not move",
        those(|it| it.is_published).chain(&agents),
        "script it, and set it up again after the cutover",
    );
    findings.about(
        Manual,
        "A restore turns TRUSTWORTHY off",
        those(|it| it.is_trustworthy),
        "sign the modules that need it, or turn it on again on each replica while that is primary",
    );
    findings.about(
        Manual,
        "A restore turns DB_CHAINING off",
        those(|it| it.has_chaining),
        "sign the modules that need it, or turn it on again on each replica while that is primary",
    );
    findings.about(
        Manual,
        "The jobs of change data capture do not move",
        those(|it| it.has_cdc),
        "run sys.sp_cdc_add_job after the cutover, and on each new primary",
    );
    findings.about(
        Manual,
        "Microsoft's images have no full-text search",
        all(source, Topic::FullText),
        "build an image with the package mssql-server-fts, and pass it as --image",
    );
}

fn code(source: &SourceServer, findings: &mut Findings) {
    let uses = |topic, words| {
        let jobs = matching(source, Topic::JobSteps, |[.., command]| mentions(command, words));
        all(source, topic).into_iter().chain(jobs)
    };
    let assemblies =
        |is_safe| matching(source, Topic::Assemblies, |[_, set, _]| (set == "1") == is_safe);
    findings.about(
        Blocked,
        "Linux runs no CLR assembly with EXTERNAL_ACCESS or UNSAFE",
        assemblies(false),
        "make it SAFE, or move its work into an application",
    );
    findings.about(
        Manual,
        "A SAFE assembly loads only if the instance trusts it",
        assemblies(true),
        "call sys.sp_add_trusted_assembly in spec.serverObjects.scripts",
    );
    findings.about(
        Blocked,
        "Linux has no xp_cmdshell",
        uses(Topic::CommandShell, "xp_cmdshell"),
        "move that work into an application or a CronJob",
    );
    findings.about(
        Manual,
        "This is enabled, so applications may call it, and Linux lacks it",
        enabled_options(source, &WINDOWS_OPTIONS),
        "search their code for it",
    );
    let open = source.rows(Topic::DistributedTransactions).map(|_| "one is open now".into());
    findings.about(
        Blocked,
        "An availability group on Linux has no distributed transactions",
        uses(Topic::DistributedCode, "distributed tran").chain(open),
        "use local transactions",
    );
    findings.about(
        Unknown,
        "Code that is encrypted or hidden was not searched",
        all(source, Topic::HiddenCode),
        "search its source for xp_cmdshell and DISTRIBUTED TRANSACTION",
    );
}

fn linked_servers(source: &SourceServer, findings: &mut Findings) {
    let is_sql_server = |[_, provider, _]: &Words| {
        ["SQLNCLI", "MSOLEDBSQL", "SQLOLEDB"]
            .iter()
            .any(|it| provider.to_uppercase().starts_with(it))
    };
    findings.about(
        Blocked,
        "Linux has no linked servers to other products",
        matching(source, Topic::LinkedServers, |it| !is_sql_server(it)),
        "use PolyBase, or read that data in an application",
    );
    findings.about(
        Blocked,
        "Linux cannot pass a Windows login to a linked server, and these use the caller's login",
        matching(source, Topic::LinkedServers, |it @ [.., count]| {
            is_sql_server(it) && count != "0"
        }),
        "map callers to a SQL login with sp_addlinkedsrvlogin",
    );
    findings.about(
        Manual,
        "Linked servers do not move",
        matching(source, Topic::LinkedServers, is_sql_server),
        "create them in spec.serverObjects.scripts",
    );
}

fn agent(source: &SourceServer, findings: &mut Findings) {
    let foreign = source.rows(Topic::JobSteps).filter_map(|(_, [job, subsystem, _])| {
        let mut known = REPLICATION.iter().chain(&["tsql"]);
        (!known.any(|it| it.eq_ignore_ascii_case(subsystem)))
            .then(|| format!("{subsystem} in job {job}"))
    });
    findings.about(
        Blocked,
        "Agent on Linux cannot run these steps",
        foreign,
        "rewrite them in T-SQL, or as a CronJob",
    );
    findings.about(
        Blocked,
        "Agent on Linux has no alerts",
        all(source, Topic::Alerts),
        "alert on metrics and logs instead",
    );
    findings.about(
        Manual,
        "These write their output to a Windows path",
        matching(source, Topic::JobOutputFiles, |[_, file, _]| file.contains(['\\', ':'])),
        "after the cutover, set @output_file_name to a Linux path with sp_update_jobstep",
    );
    findings.about(
        Manual,
        "These take backups, and would break the log chain of spec.backup, so they move disabled",
        matching(source, Topic::JobSteps, |[.., command]| takes_backups(command)),
        "let them run on the source until the cutover, and stop them before the tail-log backup",
    );
}

fn server(source: &SourceServer, findings: &mut Findings) {
    findings.about(
        Manual,
        "Windows and Entra ID logins do not move",
        all(source, Topic::DirectoryLogins),
        "give their users SQL logins, or connect the pods to the directory and create them again",
    );
    findings.about(
        Manual,
        "These server options are set, and are not in the manifest",
        enabled_options(source, &OPTIONS_LEFT_OUT),
        "add those that you need to spec.serverObjects.settings; instead of user options, use SET \
         in the application's sessions",
    );
    findings.about(
        Manual,
        "Server and logon triggers do not move",
        all(source, Topic::ServerTriggers),
        "create them in spec.serverObjects.scripts",
    );
    findings.about(
        Manual,
        "Objects in master do not move, and jobs may call them",
        all(source, Topic::ObjectsInMaster),
        "create them in spec.serverObjects.scripts",
    );
}
