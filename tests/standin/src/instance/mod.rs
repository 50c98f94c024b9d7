//! One SQL Server instance: its databases, its availability groups, and how it starts, stops and
//! crashes.

pub mod backup;
mod checks;
mod files;
mod listen;
mod log_folder;
pub mod log_space;
mod own_commits;
pub mod pages;
pub mod restore;
mod shared;
pub mod sickness;
pub mod snapshot;
pub mod volume;

use crate::{
    backup::chain::Chain,
    clock::Clock,
    ddl::{GroupStatement, HadrStatement},
    distortions::{self, statements::Sent},
    errors::{Message, SqlResult},
    faults::Faults,
    group::{
        self, Copy, Group, Identity,
        connections::Connections,
        roles::{Crown, Role},
    },
    net::SharedNetwork,
    store::database::Database,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64},
    },
};
use tokio::{
    sync::{mpsc, watch},
    task::AbortHandle,
    time::Instant,
};
use uuid::Uuid;

pub use crate::store::{
    database::{Database as OpenDatabase, RowSet, Transaction},
    disk::{Disk, MemoryDisk},
};
pub use log_folder::LogFolder;
pub use snapshot::{DatabaseMoment, Snapshot};

#[derive(Clone, Debug)]
pub struct Config {
    pub server_name: String,
    /// For example `16.0.4225.2`.
    pub version: String,
    /// For example `Developer Edition (64-bit)`.
    pub edition: String,
    /// 2: Standard, 3: Enterprise and Developer, 4: Express.
    pub engine_edition: i32,
    pub hadr_enabled: bool,
    pub disk: Disk,
    /// `None`: log files lie beside the data.
    pub log_folder: Option<LogFolder>,
    pub collation: String,
    /// Seed of the random numbers.
    pub seed: u64,
}

/// `Edition` and `EngineEdition` for a value of `MSSQL_PID`. Returns an error if there is no such
/// edition.
pub fn edition(pid: &str) -> Result<(&'static str, i32), String> {
    Ok(match pid.to_lowercase().as_str() {
        "" | "developer" => ("Developer Edition (64-bit)", 3),
        "enterprisedeveloper" => ("Enterprise Developer Edition (64-bit)", 3),
        // The name in the pages about containers. A table of editions has it the other way round
        // (MicrosoftDocs/sql-docs PR 10232).
        "developerstandard" => ("Standard Developer Edition (64-bit)", 2),
        "evaluation" => ("Enterprise Evaluation Edition (64-bit)", 3),
        "enterprise" | "enterprisecore" => ("Enterprise Edition: Core-based Licensing (64-bit)", 3),
        "standard" => ("Standard Edition (64-bit)", 2),
        "web" => ("Web Edition (64-bit)", 2),
        "express" => ("Express Edition (64-bit)", 4),
        _ => return Err(format!("MSSQL_PID: '{pid}' is not an edition")),
    })
}

/// The folder in which a container stores databases.
pub const DATA: &str = "/var/opt/mssql/data/";

/// System databases. They are local and never in a group.
pub const SYSTEM: [&str; 4] = ["master", "tempdb", "model", "msdb"];

/// A database in the catalog of the server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseEntry {
    /// `database_id`
    pub id: i32,
    /// `create_date`, which a RESTORE over an existing database keeps. `None`: a system database.
    #[serde(default)]
    pub created: Option<i64>,
    /// The recovery model is FULL. Otherwise it is SIMPLE.
    pub full: bool,
    pub chain: Chain,
    /// The paths that views show for its files.
    pub paths: Vec<String>,
    /// How far RESTORE has come.
    pub redo: Option<restore::Redo>,
    /// The database is being restored, or has left a group on a secondary.
    pub restoring: bool,
    /// The `group_database_id` that the database had in the group that it left.
    #[serde(default)]
    pub left: Option<Uuid>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub damage: Option<sickness::Damage>,
    #[serde(default)]
    pub log_file: log_folder::LogFile,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub suspect_pages: Vec<pages::SuspectPage>,
}

impl DatabaseEntry {
    pub fn new(name: &str, id: i32, full: bool) -> Self {
        let paths = vec![format!("{DATA}{name}.mdf"), format!("{DATA}{name}_log.ldf")];
        Self {
            id,
            created: None,
            full,
            chain: Chain::new(name),
            paths,
            redo: None,
            restoring: false,
            left: None,
            damage: None,
            suspect_pages: Vec::new(),
            log_file: log_folder::LogFile::Elsewhere,
        }
    }
}

/// Everything that the parts of an instance share.
pub struct Shared {
    pub config: Config,
    pub network: SharedNetwork,
    pub faults: Faults,
    /// The catalog's answers about the endpoint and the certificates.
    pub identity: Arc<dyn Identity>,
    pub connections: Connections,
    databases: Mutex<BTreeMap<String, Arc<Database>>>,
    entries: Mutex<BTreeMap<String, DatabaseEntry>>,
    groups: Mutex<BTreeMap<String, Arc<Group>>>,
    copies: Mutex<BTreeMap<String, Copy>>,
    joining: Mutex<BTreeMap<String, mpsc::Sender<group::Config>>>,
    /// Groups that were dropped on this instance, and when.
    dropped: Mutex<BTreeMap<String, Instant>>,
    tasks: Mutex<Vec<AbortHandle>>,
    random: AtomicU64,
    alive: AtomicBool,
    /// By how much each [`volume::Volume`] was expanded.
    added_bytes: [std::sync::atomic::AtomicI64; 2],
    process: watch::Sender<sickness::Process>,
    pub clock: Clock,
    /// The backups and restores that are running, by the name of the database in lower case.
    claims: Mutex<BTreeSet<(String, backup::Work)>>,
    distorted: Mutex<distortions::Memory>,
}

const ENTRIES: &str = "databases.json";

/// One SQL Server instance. All clones refer to the same instance.
#[derive(Clone)]
pub struct Instance(Arc<Shared>);

impl Instance {
    /// Starts an instance from the files on its disk. Databases are recovered, every group is
    /// RESOLVING, and the endpoint listens.
    pub async fn start(
        config: Config,
        network: SharedNetwork,
        faults: Faults,
        identity: Arc<dyn Identity>,
        clock: Clock,
    ) -> io::Result<Self> {
        let config = Config { disk: config.disk.lease(), ..config };
        let entries =
            serde_json::from_slice(config.disk.read(ENTRIES)?.as_deref().unwrap_or(b"{}"))?;
        let mut copies = group::config::read(&config.disk)?;
        let reasons = copies.values_mut().flat_map(|copy| copy.suspended.values_mut());
        reasons.for_each(|reason| *reason = group::config::FROM_RESTART);
        let random = AtomicU64::new(
            config.seed
                ^ copies
                    .values()
                    .map(|copy| copy.config.number as u64)
                    .sum::<u64>()
                    .wrapping_mul(31),
        );
        let shared = Arc::new(Shared {
            added_bytes: Default::default(),
            config,
            network,
            clock,
            faults,
            identity,
            connections: Connections::default(),
            databases: Mutex::default(),
            entries: Mutex::new(entries),
            groups: Mutex::default(),
            copies: Mutex::new(copies.clone()),
            joining: Mutex::default(),
            dropped: Mutex::default(),
            tasks: Mutex::default(),
            random,
            alive: AtomicBool::new(true),
            process: watch::Sender::default(),
            claims: Mutex::default(),
            distorted: Mutex::default(),
        });
        shared.open_databases(&copies)?;
        // A distributed group needs the group that is its member. The ordinary groups therefore
        // come first.
        let (distributed, plain): (Vec<_>, Vec<_>) =
            copies.into_iter().partition(|(_, copy)| copy.config.distributed);
        for (name, copy) in plain {
            let was_primary = copy.was_primary;
            let group = Group::new(&shared, &name, copy);
            shared.groups().insert(name, group.clone());
            group.state().stuck.ex_primary = was_primary;
            for local in group.state().copy.local.clone() {
                if let Some(database) = shared.database(&local) {
                    database.set_owner(Some(group::primary::owner(&group)));
                }
            }
            tracing::info!(
                group = group.name,
                "the local replica is starting (41058); its databases wait for a role (35262)"
            );
            // Without a cluster manager, a replica takes its old role again after a restart. Seen
            // (N): kuberic, lab, evariops.
            let unmanaged = group.state().committed.unmanaged;
            if was_primary && (unmanaged || shared.faults.get().restarts_as_primary) {
                group.become_primary(Crown::Resumed).map_err(io::Error::other)?;
            } else if unmanaged {
                group.become_role(Role::Secondary).map_err(io::Error::other)?;
            } else if shared.faults.get().returns_by_itself.is_some() {
                group.become_role(Role::Resolving).map_err(io::Error::other)?;
            }
        }
        group::sides::start(&shared, distributed);
        let listening = shared.clone();
        shared.spawn(async move { listen::listen(listening).await });
        shared.spawn(own_commits::run(shared.clone()));
        Ok(Self(shared))
    }

    pub fn stop(&self) {
        self.0.end();
    }

    /// Ends the instance like `kill -9`: nothing more happens, and nothing more is written.
    pub fn crash(&self) {
        self.0.end();
    }

    /// Waits before a statement that reads dynamic management views, as such a statement takes time
    /// on a busy instance.
    pub async fn look(&self, sql: &str) {
        let switches = self.0.faults.get();
        if switches.looks_take.1.is_zero() && switches.view_compilation_takes.is_zero() {
            return;
        }
        let views = sql.to_lowercase().matches("sys.dm_").count() as u32;
        if views > 0 {
            let compiling = switches.view_compilation_takes * views;
            tokio::time::sleep(self.0.between(switches.looks_take) + compiling).await;
        }
    }

    pub fn shared(&self) -> &Arc<Shared> {
        &self.0
    }

    pub fn config(&self) -> &Config {
        &self.0.config
    }

    pub fn faults(&self) -> &Faults {
        &self.0.faults
    }

    /// The state at one moment, for the views.
    pub fn snapshot(&self) -> Snapshot {
        snapshot::take(&self.0)
    }

    /// Runs a statement on an availability group. `external`: the session has set
    /// `external_cluster = yes`.
    pub async fn execute_group(
        &self,
        group: &str,
        statement: GroupStatement,
        external: bool,
    ) -> SqlResult<Vec<Message>> {
        let sent = Sent::of_group(&self.0, group, &statement);
        let (shared, group) = (self.0.clone(), group.to_owned());
        let work =
            async move { group::statements::execute(&shared, &group, statement, external).await };
        distortions::statements::run(&self.0, sent, work).await
    }

    /// Runs `ALTER DATABASE .. SET HADR`.
    pub async fn execute_hadr(
        &self,
        database: &str,
        statement: HadrStatement,
    ) -> SqlResult<Vec<Message>> {
        let sent = Sent::of_database(database, &statement);
        let (shared, database) = (self.0.clone(), database.to_owned());
        let work = async move { group::hadr::execute(&shared, &database, statement).await };
        distortions::statements::run(&self.0, sent, work).await
    }

    /// CREATE DATABASE. Error 1801 if the database exists.
    pub async fn create_database(&self, name: &str) -> SqlResult<()> {
        self.not_taken(name)?;
        self.0.create(name).map(|_| ()).map_err(disk_error)
    }

    /// DROP DATABASE. Errors: 3701 if the database does not exist, 3708 for a system database, 3752
    /// if it is in a group, 3702 if it is in use.
    pub async fn drop_database(&self, name: &str) -> SqlResult<()> {
        let Some(database) = self.0.database(name) else {
            return Err(Message::new(
                3701,
                11,
                format!(
                    "Cannot drop the database '{name}', because it does not exist or you do not \
                     have permission."
                ),
            ));
        };
        let name = database.name();
        if SYSTEM.contains(&name) {
            let text =
                format!("Cannot drop the database '{name}' because it is a system database.");
            return Err(Message::new(3708, 16, text).state(4));
        }
        if self.0.group_of(name).is_some() {
            return Err(Message::new(
                3752,
                16,
                format!(
                    "The database '{name}' is currently joined to an availability group. Before \
                     you can drop the database, you need to remove it from the availability group."
                ),
            ));
        }
        if database.is_written() || self.0.is_claimed(name) {
            let text = format!("Cannot drop database \"{name}\" because it is currently in use.");
            return Err(Message::new(3702, 16, text).state(3));
        }
        self.0.databases().remove(name);
        let entry = self.0.entries().remove(name);
        entry.iter().try_for_each(|it| self.0.remove_log_file(it)).map_err(disk_error)?;
        self.0.save_entries().map_err(disk_error)?;
        Database::erase(&self.0.config.disk, name).map_err(disk_error)
    }

    /// MODIFY NAME. The views show the same files afterwards (SQL Server docs, "Rename a database").
    pub fn rename_database(&self, name: &str, new: &str, is_alone: bool) -> SqlResult<()> {
        self.not_restoring(name)?;
        self.not_in_group(name)?;
        self.not_taken(new)?;
        let old = self.open(name, false)?;
        if !is_alone || old.is_written() || self.0.is_claimed(name) {
            let text = "The database could not be exclusively locked to perform the operation.";
            return Err(Message::new(5030, 16, text));
        }
        old.refuse(Some(unknown(name)));
        let renamed = old.copy_as(new).map_err(disk_error).inspect_err(|_| old.refuse(None))?;
        self.0.databases().remove(old.name());
        self.0.databases().insert(new.into(), renamed);
        let entry = self.0.entries().remove(old.name());
        self.0.entries().extend(entry.map(|entry| (new.into(), entry)));
        self.0.change_entry(new, |_| ())?;
        Database::erase(&self.0.config.disk, old.name()).map_err(disk_error)
    }

    /// SET RECOVERY. Leaving the model FULL ends the log chain. Errors: 5058 for tempdb, 5052 while
    /// RESTORING, 1468 in a group.
    pub async fn set_recovery(&self, name: &str, full: bool) -> SqlResult<()> {
        let database = self.0.database(name).ok_or_else(|| unknown(name))?;
        let name = database.name();
        if name == "tempdb" {
            return Err(Message::new(
                5058,
                16,
                "Option 'RECOVERY' cannot be set in database 'tempdb'.",
            ));
        }
        self.not_restoring(name)?;
        self.not_read_only(name)?;
        if !full {
            self.not_in_group(name)?;
        }
        self.0.change_entry(name, |entry| {
            entry.chain.backed_up = entry.chain.backed_up.filter(|_| full);
            entry.chain.settings.is_bulk_logged = false;
            entry.chain.settings.has_bulk_changes &= full;
            entry.full = full;
        })
    }

    /// Opens a database for a session. Errors: 911 if it is unknown, 926 or 945 if it is damaged,
    /// 927 while it is restoring, 976, 978, 983 or 988 depending on the role.
    pub fn open(&self, name: &str, read_only_intent: bool) -> SqlResult<Arc<Database>> {
        let database = self.0.database(name).ok_or_else(|| unknown(name))?;
        database.usable()?;
        if self.0.entries().get(database.name()).is_some_and(|entry| entry.restoring) {
            return Err(being_restored(name));
        }
        if let Some(group) = self.0.group_of(name) {
            group::primary::may_connect(&group, name, read_only_intent)?;
        }
        Ok(database)
    }
}

pub(crate) fn being_restored(name: &str) -> Message {
    Message::new(
        927,
        14,
        format!("Database '{name}' cannot be opened. It is in the middle of a restore."),
    )
    .state(2)
}

pub(crate) fn unknown(name: &str) -> Message {
    Message::new(
        911,
        16,
        format!("Database '{name}' does not exist. Make sure that the name is entered correctly."),
    )
}

pub(crate) fn disk_error(error: io::Error) -> Message {
    Message::new(823, 24, format!("The operating system returned error {error} to SQL Server."))
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
