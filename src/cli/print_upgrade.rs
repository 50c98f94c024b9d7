//! `kubectl quorate print-upgrade`: the manifests of a group's next version.

pub use super::next_version::UpgradeArguments;

use super::{
    KubeSession, Output,
    migrations::Migrations,
    next_version::{checked_yaml, next_version},
};
use crate::api::{self, AvailabilityGroup};
use kube::ResourceExt as _;
use serde_json::json;
use std::{
    fs::{self, File},
    io::Write as _,
    path::Path,
};

/// The stage and the `RollingUpgrade`, under comments that say what they cost and what is left to
/// do.
pub async fn print_upgrade(
    session: KubeSession,
    wanted: UpgradeArguments,
) -> Result<Output, String> {
    let files = wanted.read_migrations()?;
    let production: AvailabilityGroup = session.find(&wanted.group).await?;
    let next = next_version(&production, &wanted, files.as_ref())?;
    let lasting = next.stage_manifest()?;
    let mut passing = checked_yaml(&json!(next.upgrade))?;
    if let Some(Migrations { mut config_map, .. }) = files {
        config_map.metadata.name = Some(next.config_map_name);
        config_map.metadata.namespace = production.namespace();
        let config_map = api::to_yaml(&json!(config_map)).map_err(|error| error.to_string())?;
        passing = format!("{config_map}---\n{passing}");
    }
    match &wanted.output_dir {
        Some(folder) => {
            let written = write_files(folder, &next.stage.name_any(), &lasting, &passing)?;
            Ok(Output::Screen(written + &next.remark.unwrap_or_default()))
        }
        None => Ok(Output::Document(format!("{lasting}---\n{passing}"))),
    }
}

/// Writes the manifests of the stage and of the upgrade. No file is overwritten.
fn write_files(
    folder: &Path,
    stage: &str,
    of_stage: &str,
    of_upgrade: &str,
) -> Result<String, String> {
    let stage_file = folder.join(format!("{stage}.yaml"));
    let upgrade_file = folder.join(format!("{stage}-upgrade.yaml"));
    let files = [(&stage_file, of_stage), (&upgrade_file, of_upgrade)];
    if let Some((path, _)) = files.iter().find(|(path, _)| path.exists()) {
        return Err(format!("nothing was written: {} exists; move it away", path.display()));
    }
    for (path, text) in files {
        let written = fs::create_dir_all(folder)
            .and_then(|()| File::create_new(path)?.write_all(text.as_bytes()));
        written.map_err(|error| format!("{}: {error}", path.display()))?;
    }
    Ok(format!(
        "{} is the new version's group, which stays. Read its comments.\n{} is the upgrade, which \
         you remove afterwards.\nIn Git, give each a commit of its own, so that reverting the \
         upgrade keeps the group.\n",
        stage_file.display(),
        upgrade_file.display()
    ))
}
