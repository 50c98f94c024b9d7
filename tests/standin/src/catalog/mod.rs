//! The security data of the server that `master` holds: logins, server roles, permissions, the
//! master key, certificates and the mirroring endpoint. Everything is in one file, which is written
//! as a whole before a statement returns.

mod certificate;
mod credential;
pub mod database;
mod endpoint;
pub mod login;
pub mod options;
mod permission;
mod pvk;
mod trigger;

use crate::{
    errors::{Message, SqlResult},
    store::disk::Disk,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{Arc, Mutex, PoisonError, atomic::AtomicU64},
};
use tokio::sync::watch;

pub use certificate::{Certificate, describe, encrypt};
pub use endpoint::EndpointData;
pub use login::{Hold, Login, LoginKind};
pub use permission::{On, Permission, SERVER_PERMISSIONS, class_of};
pub use trigger::{Trigger, TriggerText};

const FILE: &str = "catalog.json";

/// The fixed server roles and their principal ids.
pub const SERVER_ROLES: [(&str, i32); 9] = [
    ("public", 2),
    ("sysadmin", 3),
    ("securityadmin", 4),
    ("serveradmin", 5),
    ("setupadmin", 6),
    ("processadmin", 7),
    ("diskadmin", 8),
    ("dbcreator", 9),
    ("bulkadmin", 10),
];

/// Everything that the catalog file contains.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Data {
    /// `@@SERVERNAME`, which is the host name at the first start.
    pub server_name: String,
    /// Time of the first start, in microseconds since 1970.
    pub created: i64,
    /// The version that has written the system databases. Empty: not known.
    #[serde(default)]
    pub version: String,
    next_id: i32,
    /// Logins by their name in lower case.
    pub logins: BTreeMap<String, Login>,
    /// The names of user-defined server roles, by their ids.
    #[serde(default)]
    pub roles: BTreeMap<i32, String>,
    /// Members of server roles: the id of the role, and the ids of its members.
    pub role_members: BTreeMap<i32, BTreeSet<i32>>,
    pub permissions: Vec<Permission>,
    /// Whether the database master key of `master` exists.
    pub master_key: bool,
    /// Certificates of `master` by their name in lower case.
    pub certificates: BTreeMap<String, Certificate>,
    pub endpoint: Option<EndpointData>,
    /// Triggers of the server by their name in lower case.
    #[serde(default)]
    pub triggers: BTreeMap<String, Trigger>,
    /// Credentials by their name in lower case.
    #[serde(default)]
    pub credentials: BTreeMap<String, credential::Credential>,
    /// SIDs of the owners of databases, by the name of the database in lower case. Databases that
    /// were copied by automatic seeding are missing here.
    #[serde(default)]
    pub owners: BTreeMap<String, Vec<u8>>,
    /// The database and the time of each RESTORE that has read a backup.
    #[serde(default)]
    pub restores: Vec<(String, i64)>,
    /// SID of the login that last ran GRANT CREATE ANY DATABASE. It owns the copies that are seeded
    /// (SQL Server docs, "Configure a distributed availability group"). `None`: `sa`.
    #[serde(default)]
    pub seeds_as: Option<Vec<u8>>,
    /// The option `contained database authentication`, as `sp_configure` has set it.
    #[serde(default)]
    pub contained_configured: bool,
    /// The same after RECONFIGURE.
    #[serde(default)]
    pub contained_in_use: bool,
    /// The other options that were ever set, by their ids: the configured value and that in use.
    #[serde(default)]
    options: BTreeMap<i32, (i32, i32)>,
    /// Counts the changes of options since the start.
    #[serde(skip)]
    pub option_changes: i64,
    #[serde(default)]
    pub linked_servers: Vec<LinkedServer>,
}

/// A row of `sys.servers`. No query reaches such a server.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LinkedServer {
    pub name: String,
    pub product: String,
    pub provider: String,
    pub source: Option<String>,
}

pub struct Catalog {
    data: Mutex<Arc<Data>>,
    disk: Disk,
    changes: watch::Sender<u64>,
    /// Number of times that the endpoint was stopped since the start.
    stops: AtomicU64,
}

/// Values for a new catalog.
#[derive(Clone, Debug)]
pub struct First<'a> {
    pub server_name: &'a str,
    pub sa_password: &'a str,
    pub version: &'a str,
    /// In microseconds since 1970.
    pub now: i64,
}

impl Catalog {
    /// Reads the catalog from a disk, or creates a new one.
    pub fn open(disk: &Disk, first: &First<'_>) -> io::Result<Self> {
        let data = match disk.read(FILE)? {
            Some(bytes) => serde_json::from_slice(&bytes)?,
            None => {
                let data = Data::new(first);
                disk.write(FILE, &serde_json::to_vec(&data)?)?;
                data
            }
        };
        Ok(Self {
            data: Mutex::new(Arc::new(data)),
            disk: disk.clone(),
            changes: watch::Sender::new(0),
            stops: AtomicU64::new(0),
        })
    }

    /// The present data.
    pub fn read(&self) -> Arc<Data> {
        self.data.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Changes the data. The change is on disk before any reader sees it.
    pub fn change<T>(&self, change: impl FnOnce(&mut Data) -> SqlResult<T>) -> SqlResult<T> {
        let mut data = self.data.lock().unwrap_or_else(PoisonError::into_inner);
        let mut next = Data::clone(&data);
        let result = change(&mut next)?;
        let bytes = serde_json::to_vec(&next).map_err(|error| damaged(&error.to_string()))?;
        self.disk.write(FILE, &bytes).map_err(|error| damaged(&error.to_string()))?;
        *data = Arc::new(next);
        drop(data);
        self.changes.send_modify(|count| *count += 1);
        Ok(result)
    }

    /// Makes a login the owner of a database. Each instance stores its own owner, and a replicated
    /// copy does not bring one.
    pub fn own_database(&self, name: &str, owner: &str) -> SqlResult<()> {
        self.change(|data| {
            let sid =
                data.login(owner).ok_or_else(|| cannot("find", "principal", owner))?.sid.clone();
            data.owners.insert(name.to_lowercase(), sid);
            Ok(())
        })
    }

    pub fn record_restore(&self, name: &str, now: i64) -> SqlResult<()> {
        self.change(|data| {
            data.restores.push((name.into(), now));
            Ok(())
        })
    }

    fn watch(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }
}

fn damaged(error: &str) -> Message {
    Message::new(823, 24, format!("The operating system returned error {error} to SQL Server."))
}

impl Data {
    fn new(first: &First<'_>) -> Self {
        let mut data = Self {
            server_name: first.server_name.into(),
            created: first.now,
            version: first.version.into(),
            next_id: 259,
            ..Self::default()
        };
        let sa = Login::new("sa", 1, vec![1], first.now);
        data.logins.insert(
            "sa".into(),
            Login { hash: Some(login::hash(first.sa_password, first.version)), ..sa },
        );
        data.role_members.insert(3, BTreeSet::from([1]));
        data.permissions.push(Permission::new(2, "VIEW ANY DATABASE", On::Server));
        data
    }

    fn id(&mut self) -> i32 {
        self.next_id += 1;
        self.next_id
    }

    /// Finds a login. Upper and lower case do not matter.
    pub fn login(&self, name: &str) -> Option<&Login> {
        self.logins.get(&name.to_lowercase())
    }

    pub fn login_by_sid(&self, sid: &[u8]) -> Option<&Login> {
        self.logins.values().find(|login| login.sid == sid)
    }

    /// The fixed and the user-defined server roles, with their ids.
    pub fn server_roles(&self) -> impl Iterator<Item = (&str, i32)> {
        self.roles.iter().map(|(id, name)| (name.as_str(), *id)).chain(SERVER_ROLES)
    }

    pub fn principal_name(&self, id: i32) -> Option<String> {
        let role =
            self.server_roles().find(|(_, role)| *role == id).map(|(name, _)| name.to_string());
        role.or_else(|| {
            self.logins.values().find(|login| login.id == id).map(|login| login.name.clone())
        })
    }

    /// The id of a server principal, which is a login or a server role.
    pub fn principal_id(&self, name: &str) -> Option<i32> {
        let role =
            self.server_roles().find(|(role, _)| role.eq_ignore_ascii_case(name)).map(|(_, id)| id);
        self.login(name).map(|login| login.id).or(role)
    }
}

/// Error 15151 for something that cannot be altered, dropped or found.
pub fn cannot(verb: &str, what: &str, name: &str) -> Message {
    Message::new(
        15_151,
        16,
        format!(
            "Cannot {verb} the {what} '{name}', because it does not exist or you do not have \
             permission."
        ),
    )
}

/// Error 15025 and similar ones: the name is taken.
pub fn exists(number: i32, what: &str, name: &str) -> Message {
    Message::new(number, 16, format!("The {what} '{name}' already exists."))
}
