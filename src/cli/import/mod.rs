//! `kubectl quorate import`: a backup on the user's machine becomes a new database of a group.
//!
//! The files are copied to the primary and restored there under a name of their own. The database
//! gets its real name when it enters the group, and is listed in the spec only after that, so that
//! the operator never creates an empty one.

mod arguments;
mod checks;
mod finish;
mod pods;
mod progress;
mod replicas;
mod restore;
mod upload;

pub use arguments::ImportArguments;
pub use pods::{KubectlExec, PodAccess};

use super::{KubeSession, exit::print_progress, screen::as_paragraph, status::warn_of_silence};
use crate::{api::AvailabilityGroup, model::DatabaseName, sql::statement::upload::add};
pub(super) use replicas::DataReplicas;
use replicas::ImportSites;
use restore::FileRestore;
use std::sync::Arc;
use upload::LocalFiles;

pub async fn import(
    session: KubeSession,
    wanted: ImportArguments,
    pods: Arc<dyn PodAccess>,
) -> Result<String, String> {
    let files = LocalFiles::open(&wanted)?;
    let object: AvailabilityGroup = session.find(&wanted.group).await?;
    let primary = checks::primary(&object)?;
    warn_of_silence(&session).await;
    let replicas = DataReplicas::new(&session, &object, primary, pods).await?;
    replicas.wait_until_alone().await?;
    for replica in replicas.names() {
        replicas.clean(replica).await?;
    }
    let found = replicas.destinations(&files.stem).await?;
    let (name, origin) = match resume(&replicas, &object, &found).await? {
        Some(name) => (name, "An earlier run had restored it from these files".into()),
        None => {
            let restore = FileRestore {
                session: &session,
                wanted: &wanted,
                files: &files,
                replicas: &replicas,
            };
            Box::pin(restore.run(&object, &found)).await?
        }
    };
    print_progress(&format!(
        "{name} is in the group; seeding goes on if you interrupt this command"
    ));
    let to_do = finish::list(&session, &replicas, &name).await?;
    finish::wait_for_copies(&session, &replicas, &name).await?;
    let done = format!("{name} is synchronized on every replica of {}. {origin}.", wanted.group);
    Ok(as_paragraph(&done) + &finish::orphaned_users(&replicas, &name).await + &to_do)
}

/// The database that an earlier run with the same arguments has made.
async fn resume(
    replicas: &DataReplicas,
    object: &AvailabilityGroup,
    found: &ImportSites,
) -> Result<Option<DatabaseName>, String> {
    for (replica, there) in found {
        let Some(name) = &there.imported else { continue };
        if there.site.databases.get(name).is_some_and(|database| database.in_group) {
            return Ok(Some(name.clone()));
        }
        // The run ended between the last two statements.
        if *replica == replicas.primary && !finish::is_known(object, name) {
            replicas.run(replica, &add(&replicas.group.name, name)).await?;
            return Ok(Some(name.clone()));
        }
    }
    Ok(None)
}
