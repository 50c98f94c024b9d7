//! The command line: its commands and their exit codes. Commands that run in containers exist on
//! Unix only.

pub mod assess;
pub mod change;
mod cluster;
mod conditions;
pub mod connect;
pub mod diagnosis;
pub mod drop_copy;
mod exit;
pub mod explain;
pub mod failover;
pub mod force;
mod fresh;
pub mod import;
#[cfg(unix)]
mod job;
#[cfg(unix)]
mod listen;
mod migrations;
pub mod names;
mod next_version;
pub mod operator;
mod output;
pub mod plugin;
#[cfg(unix)]
mod pod;
#[cfg(unix)]
mod prepare;
pub mod print_sql;
pub mod print_upgrade;
mod proxy;
mod random;
pub mod rebuild;
pub mod recovery;
pub mod release;
pub mod report;
mod restored_group;
pub mod retire;
#[cfg(unix)]
mod run;
mod screen;
#[cfg(unix)]
mod script;
mod selftest;
#[cfg(unix)]
mod selftest_pod;
mod session;
pub mod sql;
#[cfg(unix)]
mod stage;
pub mod status;
pub mod status_json;
pub mod twin;
pub mod upgrade;
mod upgrade_facts;
pub mod upgrade_screen;
pub mod why;

pub use exit::Exit;
pub use output::{Answer, Output};
pub use session::KubeSession;

use clap::{Args as _, CommandFactory, FromArgMatches, Parser, Subcommand};
use exit::print_answer;
use plugin::PluginCommand;
use std::ffi::OsString;

/// An operator for SQL Server Always On availability groups.
#[derive(Debug, Parser)]
#[command(name = "quorate", version, about, max_term_width = 100)]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    #[command(flatten)]
    Plugin(PluginCommand),
    /// Run the operator
    #[cfg(unix)]
    Run(run::RunArguments),
    /// Print the custom resource definitions as YAML
    Crd,
    /// Write mssql.conf to a volume (init container)
    #[cfg(unix)]
    Prepare {
        /// Folder from which SQL Server reads mssql.conf: /var/opt/mssql
        #[arg(long, value_name = "FOLDER")]
        to: std::path::PathBuf,
        /// Setting for mssql.conf; repeatable
        #[arg(long, value_name = "SECTION.KEY=VALUE")]
        set: Vec<String>,
        /// CA certificate to trust for the object store; repeatable
        #[arg(long, value_name = "PEM")]
        trust: Vec<String>,
    },
    /// Run the T-SQL of a staged upgrade on its stage (in a Job)
    #[cfg(unix)]
    Script(script::ScriptArguments),
    /// Helper commands for the pods of a staged upgrade
    #[cfg(unix)]
    #[command(subcommand, hide = true)]
    Stage(stage::StageCommand),
    /// Carry out an order of the self-test in its pod
    #[cfg(unix)]
    #[command(hide = true)]
    SelftestPod {
        /// Read the order from standard input, not from the environment
        #[arg(long)]
        stdin: bool,
    },
    /// Run the backup or restore specified in $QUORATE_ORDER (in the backup pod or a Job)
    #[cfg(unix)]
    Pod {
        /// What the pod does
        verb: pod::Verb,
    },
}

impl Cli {
    /// Parses the command line. As a plugin of kubectl, the program lists only the commands for
    /// people.
    pub fn of_process() -> Self {
        let program = std::path::PathBuf::from(std::env::args_os().next().unwrap_or_default());
        let is_plugin =
            program.file_name().is_some_and(|name| name.to_string_lossy().starts_with("kubectl"));
        let command = Self::command().mut_subcommands(|verb| {
            let is_hidden =
                verb.is_hide_set() || is_plugin && !PluginCommand::has_subcommand(verb.get_name());
            verb.hide(is_hidden)
        });
        let matches = command
            .args_override_self(true)
            .get_matches_from(verb_first(std::env::args_os().collect()));
        Self::from_arg_matches(&matches).unwrap_or_else(|error| error.exit())
    }

    pub fn run(self) -> Exit {
        match self.command {
            Command::Plugin(command) => match proxy::with_readable_exemptions() {
                Some(mut again) => Exit::of_process(again.status()),
                None => command.run(),
            },
            #[cfg(unix)]
            Command::Run(arguments) => run::run(arguments),
            Command::Crd => print_answer(crds().map(Output::Document)),
            #[cfg(unix)]
            Command::Prepare { to, set, trust } => {
                prepare::remove_uploads(&to);
                let written =
                    prepare::trust(&to, &trust).and_then(|()| prepare::prepare(&to, &set));
                print_answer(written.map(Output::Screen))
            }
            #[cfg(unix)]
            Command::Script(arguments) => script::run(&arguments),
            #[cfg(unix)]
            Command::Stage(command) => stage::run(command),
            #[cfg(unix)]
            Command::Pod { verb } => pod::run(verb),
            #[cfg(unix)]
            Command::SelftestPod { stdin } => selftest_pod::run(stdin),
        }
    }
}

/// Options may stand before the verb, as with kubectl: `-n shop status` becomes `status -n shop`.
fn verb_first(mut arguments: Vec<OsString>) -> Vec<OsString> {
    let of_kubectl = cluster::Cluster::augment_args(clap::Command::new(""));
    let takes_value = |word: &str| {
        word == "-n"
            || of_kubectl.get_arguments().any(|option| option.get_long() == word.strip_prefix("--"))
    };
    let word = |at: usize| arguments.get(at).and_then(|word| word.to_str());
    let mut at = 1;
    while let Some(option) = word(at).filter(|word| word.starts_with('-')) {
        at += 1 + usize::from(takes_value(option));
    }
    if word(at).is_some_and(PluginCommand::has_subcommand) {
        let verb = arguments.remove(at);
        arguments.insert(1, verb);
    }
    arguments
}

/// Every custom resource definition, as one YAML stream.
fn crds() -> Result<String, String> {
    let crds = crate::api::crds().map_err(|error| error.to_string())?;
    let texts: Result<Vec<_>, _> = crds.iter().map(|(_, crd)| crate::api::to_yaml(crd)).collect();
    Ok(texts.map_err(|error| error.to_string())?.join("---\n"))
}
