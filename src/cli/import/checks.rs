//! What keeps a database out of a group.

use super::replicas::ImportSites;
use crate::{
    api::{self, AvailabilityGroup, v1alpha1::availability_group::Database},
    cli::sql,
    decide::backup::upload::UNFINISHED,
    model::{
        DatabaseName, Group, ReplicaName, backup::size_in_words, backup_set::BackupSet,
        name::is_same,
    },
    sql::backup::restore::DatabaseFile,
};
use kube::ResourceExt as _;

/// Bytes that stay free for the databases which are in use.
const MIN_FREE_BYTES: u64 = 256 << 20;

/// The primary of a group that can take a database now.
pub(super) fn primary(object: &AvailabilityGroup) -> Result<ReplicaName, String> {
    let name = object.name_any();
    let namespace = object.namespace().unwrap_or_default();
    let status = object.status.clone().unwrap_or_default();
    let election = status.election.as_ref();
    let follows = match election.and_then(|election| election.twin.as_ref()) {
        Some(twin) => !twin.state.takes_writes(),
        None => object.spec.twin.is_some() && !status.databases.iter().any(|it| it.known),
    };
    let awaits_backups = status.restored.is_none()
        && (object.spec.import_from.is_some() || object.spec.restore_from.is_some());
    let obstacle = if object.spec.paused == Some(true) {
        format!("is paused. To fix: kubectl quorate resume {name} -n {namespace}")
    } else if object.spec.hibernate == Some(true) {
        format!("is hibernated. To fix: kubectl quorate wake {name} -n {namespace}")
    } else if follows {
        "does not lead its twin. To fix: import into the leader".into()
    } else if let Some(upgrade) = &status.upgrade {
        format!("is part of RollingUpgrade {}. To fix: import after it", upgrade.name)
    } else if awaits_backups || election.is_some_and(|election| election.bootstrapping) {
        "is still being created or restored. To fix: wait until it is ready".into()
    } else {
        return ReplicaName::new(sql::pod(object, false)?).map_err(|error| error.to_string());
    };
    Err(format!("{name} {obstacle}"))
}

pub(super) fn edition(group: &Group, found: &ImportSites) -> Result<(), String> {
    let mut databases = found.values().flat_map(|there| there.site.databases.values());
    if group.is_basic() && databases.any(|database| database.in_group) {
        return Err(format!(
            "{} has a database, and Standard edition allows only one. To fix: import into a new \
             group without databases",
            group.name
        ));
    }
    Ok(())
}

/// The databases of the spec, and one more.
pub(super) fn with_database(object: &AvailabilityGroup, name: &str) -> Vec<Database> {
    object.spec.databases.iter().cloned().chain([Database::named(name)]).collect()
}

/// The replica that has a database of this name.
pub(super) fn holder<'a>(found: &'a ImportSites, name: &str) -> Option<&'a ReplicaName> {
    let mut all = found.iter();
    let holder =
        all.find(|(_, there)| there.site.databases.keys().any(|own| is_same(own.as_str(), name)));
    holder.map(|(replica, _)| replica)
}

/// A name that no replica has, and that the spec can list.
pub(super) fn free_name(
    object: &AvailabilityGroup,
    found: &ImportSites,
    name: &str,
) -> Result<DatabaseName, String> {
    let refused = |why: String| format!("{why}. To fix: choose another name with --into");
    if let Some(replica) = holder(found, name) {
        return Err(refused(format!(
            "{replica} has a database {name}, and an import never overwrites"
        )));
    }
    if is_same(name, UNFINISHED) {
        return Err(refused(format!("the name {name} is Quorate's own")));
    }
    let mut next = object.clone();
    next.spec.databases = with_database(object, name);
    api::parse(&next, "").map_err(|errors| refused(errors.to_string()))?;
    DatabaseName::new(name).map_err(|error| refused(format!("the name {error}")))
}

pub(super) fn room(replica: &ReplicaName, free: u64, what: &str, bytes: u64) -> Result<(), String> {
    if bytes.saturating_add(MIN_FREE_BYTES) <= free {
        return Ok(());
    }
    Err(format!(
        "{replica} has {} free, but {what} takes {}, and {} must stay free. To fix: request \
         larger volumes in spec.storage",
        size_in_words(free),
        size_in_words(bytes),
        size_in_words(MIN_FREE_BYTES)
    ))
}

pub(super) fn version(found: &ImportSites, set: &BackupSet) -> Result<(), String> {
    let Some((replica, older)) = found.iter().find(|(_, there)| there.site.major < set.major)
    else {
        return Ok(());
    };
    Err(format!(
        "{} is from SQL Server version {}, and {replica} runs version {}. To fix: use an image at \
         least as new as the backup",
        set.title(),
        set.major,
        older.site.major
    ))
}

/// Whether every replica can hold and open these files.
pub(super) fn files(
    found: &ImportSites,
    files: &[DatabaseFile],
    log_bytes: u64,
) -> Result<(), String> {
    for (replica, there) in found {
        room(replica, there.site.free, "the database", files.iter().map(|file| file.bytes).sum())?;
        there.free_for_logs.map_or(Ok(()), |free| room(replica, free, "its log", log_bytes))?;
        let mut needed = files.iter().filter_map(|file| file.certificate.as_ref());
        if let Some(thumbprint) = needed.find(|wanted| !there.certificates.contains(wanted)) {
            return Err(format!(
                "the database is encrypted by certificate {thumbprint}, which {replica} lacks. To \
                 fix: list its Secret in spec.encryption.certificates"
            ));
        }
    }
    Ok(())
}
