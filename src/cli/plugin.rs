//! The commands of `kubectl quorate`, which people run on their own machine.

use super::{
    Answer, Exit, KubeSession,
    Output::{self, Document, Screen},
    assess, change,
    cluster::Cluster,
    connect, drop_copy,
    exit::{print_answer, print_cluster_answer, print_verdict},
    explain, failover, force, import,
    names::CommandEffect::{self, Changes, Reads},
    output::OutputFormat,
    print_sql, print_upgrade, rebuild, recovery,
    release::{Release, ReleaseArguments, ReleaseReport, Waiting},
    report, retire,
    screen::{as_paragraph, printable},
    selftest, sql, status, status_json, twin, upgrade, why,
};
use crate::model::upgrade::Approval;
use std::{
    io::{IsTerminal as _, stdin},
    path::PathBuf,
    sync::Arc,
};

#[derive(Debug, clap::Subcommand)]
pub enum PluginCommand {
    /// Test Quorate on this cluster with a scratch group, and count lost commits
    ///
    /// It removes what it makes, writes one file, and sends nothing. Exits with 3 if a step fails,
    /// and with 1 if the test could not finish.
    Selftest {
        #[command(flatten)]
        wanted: Box<selftest::SelftestArguments>,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Show the state of a group, and what to do
    Status {
        /// Defaults to all groups in the namespace
        group: Option<String>,
        /// List the groups of all namespaces
        #[arg(short = 'A', long, conflicts_with = "group")]
        all_namespaces: bool,
        /// Watch for changes
        #[arg(short, long, conflicts_with = "output")]
        watch: bool,
        #[command(flatten)]
        format: OutputFormat,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Say what clients get from a group, what is wrong, and what to do
    ///
    /// Exits with 0 if the group is ready and could fail over, and with 3 if not.
    Why(ReportArguments),
    /// Show what the operator observes in a group, and what it plans to do
    Explain {
        /// The group
        #[arg(required_unless_present = "file")]
        group: Option<String>,
        /// Explain a saved observation, such as that in a report; `-` reads standard input
        #[arg(long, conflicts_with = "group")]
        file: Option<PathBuf>,
        /// The same as -o json
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        format: OutputFormat,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Fail over to another replica without data loss
    Failover {
        /// The AvailabilityGroup
        group: String,
        /// The new primary; by default any synchronized secondary
        #[arg(long, value_name = "POD")]
        to: Option<String>,
        /// Make the group's twin the leader instead
        #[arg(long, conflicts_with = "to")]
        to_twin: bool,
        /// Wait neither for redo nor for long transactions, although writes may stop for long
        #[arg(long)]
        immediate: bool,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Force a failover, with possible data loss
    Force {
        /// The AvailabilityGroup
        group: String,
        /// The new primary
        #[arg(long, value_name = "POD", required_unless_present = "lead")]
        to: Option<String>,
        /// Take over as leader from the group's twin instead
        #[arg(long, conflicts_with = "to")]
        lead: bool,
        /// The phrase that accepts data loss; prompted for if omitted
        #[arg(long, value_name = "SENTENCE")]
        accept: Option<String>,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Print a group's card (connection details) as a manifest for its twin's cluster
    Card(GroupArguments),
    /// Stop managing a group, including failover
    Pause(GroupArguments),
    /// Resume managing a paused group
    Resume(GroupArguments),
    /// Stop a group's pods, and keep its volumes
    Hibernate(GroupArguments),
    /// Start a hibernated group
    Wake(GroupArguments),
    /// Start a rolling restart of a group's pods
    Restart(GroupArguments),
    /// Delete the volumes of a secondary, and seed it again from the primary
    Rebuild {
        /// The AvailabilityGroup
        group: String,
        /// The secondary
        pod: String,
        /// The phrase that accepts the loss of data that only this replica has
        #[arg(long, value_name = "SENTENCE")]
        accept: Option<String>,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Take a full or log backup of every database now
    Backup {
        /// The AvailabilityGroup
        group: String,
        /// Minimum days to keep the backup; defaults to the group's retention
        #[arg(long, value_name = "DAYS")]
        keep_days: Option<i32>,
        /// Take a log backup, so that the present moment can be restored
        #[arg(long, conflicts_with = "keep_days")]
        log: bool,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Restore a database under a new name, or print a manifest that restores a group
    ///
    /// Nothing is overwritten. If the group no longer exists, add spec.restoreFrom to its manifest.
    Restore {
        #[command(flatten)]
        wanted: recovery::Wanted,
        #[command(flatten)]
        print: print_sql::PrintArguments,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Drop a database that was restored or made with T-SQL from every replica
    Drop {
        /// The AvailabilityGroup
        group: String,
        /// The database. If `restore --into` has made it, it is removed from the spec, too
        #[arg(long, value_name = "NAME")]
        database: String,
        /// The phrase that accepts data loss; without it, the command asks
        #[arg(long, value_name = "SENTENCE")]
        accept: Option<String>,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Add a database to a group from a backup file on this machine
    ///
    /// Nothing is overwritten. If the command is interrupted, run it again.
    Import {
        #[command(flatten)]
        wanted: import::ImportArguments,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// List the backup lines in a group's object store
    Lines(ReportArguments),
    /// Check whether a server's databases can move here, and print a manifest that imports them
    ///
    /// It only reads, and needs no cluster. Exits with 3 if something will not work or could not be
    /// checked.
    Assess(assess::AssessArguments),
    /// Release new migrations, or a new image, in a staged upgrade
    ///
    /// Run again, it joins the release or corrects it. Without --migrations and --image, it reports
    /// on the open upgrade. With --wait, it exits with 0 if users are switched or nothing is pending,
    /// 1 without a result, 2 for invalid files, 3 if the release is refused before writes stop, and 4
    /// if it is rolled back.
    Upgrade {
        #[command(flatten)]
        wanted: Box<ReleaseArguments>,
        #[command(flatten)]
        format: OutputFormat,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Print the stage and the RollingUpgrade for a group's next version
    ///
    /// Nothing is changed. With a twin, run it in each cluster.
    PrintUpgrade {
        #[command(flatten)]
        wanted: print_upgrade::UpgradeArguments,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Approve a step of a staged upgrade
    ///
    /// With --wait, it has the exit codes of `upgrade`, and also ends with 0 when Switch needs an
    /// approval.
    Approve {
        /// The RollingUpgrade, or the name of its database
        upgrade: String,
        /// Start, Script, Switch or Retire
        #[arg(value_parser = upgrade::step)]
        step: Approval,
        #[command(flatten)]
        waiting: Waiting,
        #[command(flatten)]
        format: OutputFormat,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Cancel a staged upgrade before the switch
    Abort {
        /// The RollingUpgrade, or the name of its database
        upgrade: String,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Start another attempt of a staged upgrade, or repeat its failed rehearsal
    Retry {
        /// The RollingUpgrade, or the name of its database
        upgrade: String,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// List what is left of the version that a staged upgrade has replaced, or delete it
    Retire {
        /// The name of the database, or the AvailabilityGroup that is online
        group: String,
        /// Delete it, with its volumes
        #[arg(long)]
        delete: bool,
        /// The phrase that accepts the loss of data that only the old version has
        #[arg(long, value_name = "SENTENCE", requires = "delete")]
        accept: Option<String>,
        /// Have the backups of earlier versions deleted once they are older than the retention
        #[arg(long)]
        expire_backups: bool,
        #[command(flatten)]
        format: OutputFormat,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Print connection strings for a group
    Connect(ReportArguments),
    /// Run T-SQL on the primary as its administrator
    Sql {
        /// The AvailabilityGroup
        group: String,
        /// Use a synchronized secondary
        #[arg(long)]
        read: bool,
        /// Use this replica, for example to repair it
        #[arg(long, value_name = "POD", conflicts_with = "read")]
        on: Option<String>,
        /// The database in which the session begins; defaults to the group's database, and with --on to master
        #[arg(short, long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
        database: Option<String>,
        /// T-SQL to run; by default sqlcmd reads standard input. Pipe statements that contain a
        /// password: arguments appear in process lists and the cluster's audit log
        query: Option<String>,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Write objects, events and logs into one file, without Secrets
    Report {
        /// The AvailabilityGroup
        group: String,
        /// Tar archive to write; defaults to a timestamped file in the current directory
        #[arg(long, value_name = "FILE")]
        file: Option<PathBuf>,
        #[command(flatten)]
        cluster: Cluster,
    },
}

/// The arguments of a command that needs nothing but a group.
#[derive(Debug, clap::Args)]
pub struct GroupArguments {
    /// The AvailabilityGroup
    pub group: String,
    #[command(flatten)]
    cluster: Cluster,
}

/// The arguments of a command that reports on a group.
#[derive(Debug, clap::Args)]
pub struct ReportArguments {
    /// The AvailabilityGroup
    group: String,
    #[command(flatten)]
    format: OutputFormat,
    #[command(flatten)]
    cluster: Cluster,
}

impl ReportArguments {
    fn with(
        &self,
        work: impl AsyncFnOnce(KubeSession, &str) -> Result<Answer, String>,
    ) -> Result<Output, String> {
        self.cluster.with_group(&self.group, Reads, work).map(|answer| self.format.of(answer))
    }

    fn why(&self) -> Exit {
        let answer = self.cluster.with(async |session| match self.format.is_json() {
            true => status_json::of_group(session, &self.group)
                .await
                .map(|(json, is_well)| (Output::json(&json), is_well)),
            false => {
                why::why(session, &self.group).await.map(|(text, is_well)| (Screen(text), is_well))
            }
        });
        let exit = |is_well| if is_well { Exit::Done } else { Exit::InTheWay };
        print_verdict(answer.map(|(output, is_well)| (output, exit(is_well))))
    }
}

impl GroupArguments {
    fn with(
        &self,
        effect: CommandEffect,
        work: impl AsyncFnOnce(KubeSession, &str) -> Result<String, String>,
    ) -> Result<String, String> {
        self.cluster.with_group(&self.group, effect, work)
    }

    /// Runs a command that turns a field of the spec on or off.
    fn set(
        &self,
        command: impl AsyncFnOnce(KubeSession, &str, bool) -> Result<String, String>,
        value: bool,
    ) -> Result<Output, String> {
        paragraph(self.with(Changes, async |session, name| command(session, name, value).await))
    }
}

impl PluginCommand {
    pub fn run(self) -> Exit {
        print_cluster_answer(match self {
            Self::Explain { group, file, json, format, cluster } => {
                let json = json || format.is_json();
                let group = group.unwrap_or_default();
                let kind = if json { Document } else { Screen };
                match file {
                    Some(file) => return print_answer(explain::of_file(&file, json).map(kind)),
                    None => explain::of_group(&cluster, &group, json).map(kind),
                }
            }
            Self::Status { group, all_namespaces, format, cluster, .. } if format.is_json() => {
                cluster
                    .with(async |session| match &group {
                        Some(group) => Ok(status_json::of_group(session, group).await?.0),
                        None => status_json::of_all(session, all_namespaces).await,
                    })
                    .map(|json| Output::json(&json))
            }
            Self::Status { group, all_namespaces, watch, cluster, .. } => cluster
                .with(async |session| {
                    let once = async || match all_namespaces {
                        true => status::everywhere(session.clone()).await,
                        false => status::status(session.clone(), group.clone()).await,
                    };
                    if watch { status::watch(once).await } else { once().await }
                })
                .map(Screen),
            Self::Why(target) => return target.why(),
            Self::Failover { group, to, to_twin, immediate, cluster } => paragraph(
                cluster.with_group(&group, Changes, async |session, name| match to_twin {
                    true => twin::hand_over(session, name, immediate).await,
                    false => failover::failover(session, name, to, immediate).await,
                }),
            ),
            Self::Force { group, to, accept, cluster, .. } => {
                paragraph(cluster.with_group(&group, Changes, async |session, name| match to {
                    Some(to) => force::force(session, name, to, typed(accept)).await,
                    None => twin::lead(session, name, typed(accept)).await,
                }))
            }
            Self::Selftest { wanted, cluster } => {
                match cluster.with(|session| selftest::run(session, &cluster, &wanted)) {
                    Ok(exit) => return exit,
                    Err(error) => Err(error),
                }
            }
            Self::Assess(arguments) => return assess::run(&arguments),
            Self::Card(target) => target.with(Reads, twin::card).map(Document),
            Self::Pause(target) => target.set(change::pause, true),
            Self::Resume(target) => target.set(change::pause, false),
            Self::Hibernate(target) => target.set(change::hibernate, true),
            Self::Wake(target) => target.set(change::hibernate, false),
            Self::Restart(target) => paragraph(target.with(Changes, change::restart)),
            Self::Rebuild { group, pod, accept, cluster } => {
                paragraph(cluster.with_group(&group, Changes, async |session, name| {
                    rebuild::rebuild(session, name, &pod, typed(accept), jiff::Timestamp::now())
                        .await
                }))
            }
            Self::Backup { group, keep_days, log, cluster } => {
                paragraph(cluster.with_group(&group, Reads, async |session, name| match log {
                    true => recovery::log_backup(session, name).await,
                    false => recovery::backup(session, name, keep_days).await,
                }))
            }
            Self::Drop { group, database, accept, cluster } => {
                paragraph(cluster.with_group(&group, Changes, async |session, name| {
                    let work = async |session, pods| {
                        drop_copy::drop_copy(session, name, &database, typed(accept), pods).await
                    };
                    with_pods(&cluster, session, work).await
                }))
            }
            Self::Restore { wanted, print, cluster } if print.print_sql => {
                print_sql::run(wanted, &print, &cluster).map(Document)
            }
            Self::Restore { wanted, cluster, .. } => {
                let effect = if wanted.database.is_some() { Changes } else { Reads };
                cluster.with_group(&wanted.group.clone(), effect, async |session, name| {
                    let wanted = recovery::Wanted { group: name.into(), ..wanted };
                    Box::pin(recovery::restore(session, wanted)).await
                })
            }
            Self::Import { mut wanted, cluster } => {
                cluster.with_group(&wanted.group.clone(), Changes, async |session, name| {
                    wanted.group = name.into();
                    let work =
                        async |session, pods| Box::pin(import::import(session, wanted, pods)).await;
                    with_pods(&cluster, session, work).await.map(Screen)
                })
            }
            Self::Lines(target) => target.with(recovery::lines),
            Self::PrintUpgrade { mut wanted, cluster } => {
                cluster.with_group(&wanted.group.clone(), Reads, async |session, name| {
                    wanted.group = name.into();
                    print_upgrade::print_upgrade(session, wanted).await
                })
            }
            Self::Upgrade { wanted, format, cluster } => {
                return match Release::read(*wanted) {
                    Ok(release) => print_end(cluster.with(|session| release.run(session)), format),
                    Err(error) => print_answer(Err(error)),
                };
            }
            Self::Approve { upgrade, step, waiting, format, cluster } => {
                let approve = |session| upgrade::approve(session, &upgrade, step, waiting);
                return print_end(cluster.with(approve), format);
            }
            Self::Abort { upgrade, cluster } => {
                paragraph(cluster.with(|session| upgrade::abort(session, &upgrade)))
            }
            Self::Retry { upgrade, cluster } => {
                paragraph(cluster.with(|session| upgrade::retry(session, &upgrade)))
            }
            Self::Retire { group, delete, accept, expire_backups, format, cluster } => cluster
                .with_group(&group, Reads, async |session, name| {
                    if expire_backups {
                        retire::expire_backups(&session, name).await?;
                    }
                    Ok(format.of(retire::retire(session, name, delete, typed(accept)).await?))
                }),
            Self::Connect(target) => target.with(connect::connect),
            Self::Sql { group, read, on, database, query, cluster } => {
                let effect = if read { Reads } else { Changes };
                let place = cluster.with_group(&group, effect, async |session, name| {
                    sql::place(session, name, read, on, database).await
                });
                let run = |place| sql::run(&cluster, &place, read, query.as_deref());
                match place.and_then(run) {
                    Ok(true) => return Exit::Done,
                    Ok(false) => return Exit::Failed,
                    Err(error) => Err(error),
                }
            }
            Self::Report { group, file, cluster } => {
                let report = cluster.with_group(&group, Reads, async |session, name| {
                    report::report(session, name, "").await
                });
                paragraph(report.and_then(|report| report.write(file)))
            }
        })
    }
}

/// Gives `work` access to the pods through `kubectl exec`, and ends those processes afterwards.
async fn with_pods<T>(
    cluster: &Cluster,
    session: KubeSession,
    work: impl AsyncFnOnce(KubeSession, Arc<dyn import::PodAccess>) -> T,
) -> T {
    let pods = Arc::new(import::KubectlExec::new(&cluster.kubectl(&session.namespace)));
    let answer = work(session, pods.clone()).await;
    pods.close();
    answer
}

fn print_end(ended: Result<ReleaseReport, String>, format: OutputFormat) -> Exit {
    print_verdict(ended.map(|ended| (format.of(ended.answer()), ended.outcome.exit())))
}

/// Wraps an answer that is one paragraph.
fn paragraph(answer: Result<String, String>) -> Result<Output, String> {
    answer.map(|text| Screen(as_paragraph(&text)))
}

/// Shows the risk and prompts for the phrase that accepts it, unless `--accept` has `given` it.
fn typed(given: Option<String>) -> impl force::Accept {
    |known: &str, sentence: &str| {
        eprintln!("{}", printable(known));
        if let Some(given) = given {
            return Ok(given);
        }
        if !stdin().is_terminal() {
            return Err(format!(
                "no terminal to prompt on; to accept data loss, add --accept \"{sentence}\""
            ));
        }
        eprint!("To confirm, type: {sentence}\n> ");
        let mut line = String::new();
        stdin().read_line(&mut line).map_err(|error| error.to_string())?;
        Ok(line.trim().into())
    }
}
