//! `kubectl quorate restore --print-sql`. It reads the store from where it runs, with a key that the
//! user may read. With a manifest and the key in files, it needs no cluster.

use super::{
    KubeSession,
    cluster::Cluster,
    exit::print_progress,
    names::CommandEffect,
    recovery::{Wanted, policy},
    session::without_kind,
};
use crate::{
    api::{self, AvailabilityGroup},
    backup::{self, BackupMetrics, World},
    model::{
        DatabaseName, GroupName, Message,
        backup::{BackupFault, Problem, STORE_AUTHORITIES, STORE_FOLDER, Source, Store},
        line::Owner,
    },
    sql::{Dial, Tcp},
    text,
};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use serde_json::Value;
use std::{
    collections::BTreeMap,
    fs,
    io::{self, Read as _},
    path::{Path, PathBuf},
    sync::Arc,
};

#[derive(Debug, Default, clap::Args)]
pub struct PrintArguments {
    /// Change nothing, and print T-SQL that restores the backups on any SQL Server
    #[arg(long)]
    pub print_sql: bool,
    /// With --print-sql: read the group from this manifest; `-` reads standard input
    #[arg(long, value_name = "FILE", requires = "print_sql")]
    pub file: Option<PathBuf>,
    /// With --print-sql: read the store's key from files named like the keys of its Secret
    #[arg(long, value_name = "FOLDER", requires = "print_sql")]
    pub keys: Option<PathBuf>,
}

/// Where the group is, or was.
pub enum GroupLocation<'a> {
    Cluster(KubeSession),
    /// With the namespace on the command line.
    Offline(Option<&'a str>),
}

impl GroupLocation<'_> {
    async fn find<K: api::Kind>(&self, name: &str, otherwise: &str) -> Result<K, String> {
        match self {
            Self::Cluster(session) => session.find(name).await,
            Self::Offline(_) => Err("there is no cluster".into()),
        }
        .map_err(|why| format!("{why}. To fix: pass {otherwise}"))
    }
}

pub(super) fn run(
    wanted: Wanted,
    from: &PrintArguments,
    cluster: &Cluster,
) -> Result<String, String> {
    if from.file.is_none() {
        return cluster.with_group(
            &wanted.group.clone(),
            CommandEffect::Reads,
            async |session, name| {
                let wanted = Wanted { group: name.into(), ..wanted };
                script(&wanted, from, GroupLocation::Cluster(session), Arc::new(Tcp)).await
            },
        );
    }
    let wanted = Wanted { group: without_kind(&wanted.group).into(), ..wanted };
    let work = |location| script(&wanted, from, location, Arc::new(Tcp));
    if from.keys.is_none() {
        return cluster.with(|session| work(GroupLocation::Cluster(session)));
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime
        .map_err(|error| error.to_string())?
        .block_on(work(GroupLocation::Offline(cluster.named_namespace())))
}

pub async fn script(
    wanted: &Wanted,
    from: &PrintArguments,
    mut location: GroupLocation<'_>,
    dialer: Arc<dyn Dial>,
) -> Result<String, String> {
    let name = &wanted.group;
    let group = match &from.file {
        Some(file) => in_file(file, name).map_err(|why| format!("{}: {why}", file.display()))?,
        None => location.find(name, "the group's manifest with --file").await?,
    };
    // The store's Secret is in the group's namespace.
    if let (GroupLocation::Cluster(session), Some(own)) = (&mut location, &group.metadata.namespace)
    {
        session.namespace.clone_from(own);
    }
    let namespace = group.metadata.namespace.as_deref().or(match &location {
        GroupLocation::Cluster(session) => Some(session.namespace.as_str()),
        GroupLocation::Offline(named) => *named,
    });
    let namespace = namespace.ok_or("the manifest has no namespace. To fix: name it with -n")?;
    let store = api::parse::backup::store_alone(&policy(&group)?.store, namespace)
        .map_err(|errors| errors.to_string())?;
    let databases = sources(&group, wanted)?;
    let keys = match &from.keys {
        Some(folder) => in_folder(folder, &store)?,
        None => {
            let secret: Secret =
                location.find(&store.secret, "the store's key with --keys").await?;
            secret.data.into_iter().flatten().map(|(key, value)| (key, value.0)).collect()
        }
    };
    let world = World {
        dialer,
        read: Arc::new(move |path| {
            Ok(keys.get(path.rsplit('/').next().unwrap_or(path)).ok_or("no such key")?.clone())
        }),
        now: Arc::new(Timestamp::now),
        say: Arc::new(print_progress),
        metrics: BackupMetrics::default(),
    };
    let owner =
        Owner { namespace: namespace.into(), uid: group.metadata.uid.clone().unwrap_or_default() };
    let name = GroupName::new(name).map_err(|error| format!("{name}: {error}"))?;
    let answer = backup::restore_script(store.clone(), name, owner, &databases, world).await;
    answer.map_err(|problem| in_own_words(&problem, &store, from))
}

/// A file may have other objects, too, also in a list.
fn in_file(file: &Path, name: &str) -> Result<AvailabilityGroup, String> {
    let bytes = match file.as_os_str() == "-" {
        true => io::stdin().lock().bytes().collect(),
        false => fs::read(file),
    };
    let bytes = bytes.map_err(|error| error.to_string())?;
    // The parser's message quotes lines, which may be those of a Secret.
    let documents: Vec<Value> =
        serde_saphyr::from_multiple(&text::unicode(&bytes).ok_or("is not text")?).map_err(
            |error| format!("invalid YAML in line {}", error.location().map_or(1, |at| at.line())),
        )?;
    let items = documents.iter().filter_map(|list| list.get("items")?.as_array()).flatten();
    let is_wanted = |object: &&Value| {
        let has = |path, text: &str| object.pointer(path).is_some_and(|value| value == text);
        has("/kind", "AvailabilityGroup") && has("/metadata/name", name)
    };
    let mut found = documents.iter().chain(items).filter(is_wanted);
    match (found.next(), found.next()) {
        (Some(group), None) => {
            serde_json::from_value(group.clone()).map_err(|error| error.to_string())
        }
        (None, _) => Err(format!("has no AvailabilityGroup {name}. To fix: check the name")),
        _ => Err(format!("has several groups named {name}. To fix: keep only one")),
    }
}

fn in_folder(folder: &Path, store: &Store) -> Result<BTreeMap<String, Vec<u8>>, String> {
    let mut keys = BTreeMap::new();
    for key in store.provider.keys() {
        let file = folder.join(key);
        let missing =
            |error| format!("{}: {error}. To fix: put the store's {key} there", file.display());
        keys.insert(key.to_string(), fs::read(&file).map_err(missing)?);
    }
    keys.extend(
        fs::read(folder.join(STORE_AUTHORITIES)).map(|pem| (STORE_AUTHORITIES.into(), pem)),
    );
    Ok(keys)
}

/// By the names that the databases get.
fn sources(
    group: &AvailabilityGroup,
    wanted: &Wanted,
) -> Result<BTreeMap<DatabaseName, Source>, String> {
    let listed = group.spec.databases.iter().map(|database| &database.name);
    let names: Vec<_> = match (&wanted.database, &wanted.into) {
        (Some(one), _) => vec![one],
        (None, Some(_)) => return Err("--into renames one database. To fix: add --database".into()),
        (None, None) => listed.chain(group.unlisted_databases()).collect(),
    };
    if names.is_empty() {
        return Err(format!("{} lists no databases. To fix: add --database", wanted.group));
    }
    let valid = |name: &String| {
        DatabaseName::new(name).map_err(|error| format!("database {name:?}: {error}"))
    };
    let source = |name| {
        let line = wanted.line.as_deref().map(str::to_lowercase);
        let source = Source { moment: wanted.at, line, ..Source::latest(&valid(name)?) };
        Ok((valid(wanted.into.as_ref().unwrap_or(name))?, source))
    };
    names.into_iter().map(source).collect()
}

/// The remedies for an object store are written for a pod, which has its keys from a Secret.
fn in_own_words(problem: &Problem, store: &Store, from: &PrintArguments) -> String {
    let keys = match &from.keys {
        Some(folder) => format!("folder {}", folder.display()),
        None => format!("Secret {}", store.secret),
    };
    let elsewhere = format!(
        "run this in the backup pod with `--file - --keys {STORE_FOLDER}` (docs/guides/backup.md)"
    );
    let remedy = match problem.cause {
        BackupFault::StoreUnreachable => {
            Some(format!("if only the cluster reaches it, {elsewhere}"))
        }
        BackupFault::StoreRefused => Some(format!(
            "use a key that may read and list, in {keys}. If the store admits only the cluster, \
             {elsewhere}"
        )),
        BackupFault::StoreNotTrusted => {
            Some(format!("add the CA of {} to {keys} as ca.crt", store.endpoint))
        }
        _ => problem.message.remedy().map(String::from),
    };
    Message::new(problem.message.cause(), remedy).to_string()
}
