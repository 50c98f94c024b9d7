//! The command line of the self-test, and the groups that it asks for.

use crate::{
    api::{self, AvailabilityGroup, v1alpha1::backup::Store},
    assess::BackupLocation,
    cli::{KubeSession, cluster::time_limit, session::without_kind},
    resources::merged,
    selftest::scratch::{
        DEFAULT_IMAGE, PREFIX, Scratch, TestEdition, copy_of, for_every_mode, relied_on,
    },
};
use jiff::Timestamp;
use serde_json::json;
use std::{path::PathBuf, time::Duration};

fn group_name(argument: &str) -> Result<String, !> {
    Ok(without_kind(argument).into())
}

#[derive(Debug, clap::Args)]
pub struct SelftestArguments {
    /// Accept the licence terms of SQL Server; the group of --like has done so
    #[arg(long, required_unless_present_any = ["like", "clean"])]
    pub accept_eula: bool,
    /// Copy this group's image, storage, placement and settings, and use its object store
    #[arg(long, value_name = "GROUP", value_parser = group_name)]
    pub like: Option<String>,
    /// SQL Server image to test; defaults to that of --like, or to a recent one of 2022
    #[arg(long)]
    pub image: Option<String>,
    /// Start with this image, and update to --image; defaults to that of --like
    #[arg(long, value_name = "IMAGE")]
    pub from_image: Option<String>,
    /// Edition to test; defaults to Developer, or to one with basic groups if --like has Standard
    #[arg(long, value_enum, ignore_case = true)]
    pub edition: Option<TestEdition>,
    /// Also test backups, an import, logins, jobs, staged upgrades, routing and TDE
    #[arg(long)]
    pub full: bool,
    /// Wait while you stop the primary's node
    #[arg(long)]
    pub stop_node: bool,
    /// Storage class; defaults to that of --like, or to the cluster's
    #[arg(long, value_name = "NAME")]
    pub storage_class: Option<String>,
    /// Secret for pulling the images
    #[arg(long, value_name = "NAME")]
    pub image_pull_secret: Option<String>,
    /// Label for every object, if a policy requires one; repeatable
    #[arg(long, value_name = "KEY=VALUE", value_parser = label)]
    pub label: Vec<(String, String)>,
    /// Where the test may make a folder: s3://HOST/BUCKET or https://HOST/CONTAINER
    #[arg(long, value_name = "URL", value_parser = location, requires_all = ["store_secret", "full"])]
    pub store: Option<BackupLocation>,
    /// Secret with the key of --store, as for spec.backup
    #[arg(long, value_name = "NAME", requires = "store")]
    pub store_secret: Option<String>,
    /// Region of --store, if its host does not say it
    #[arg(long, value_name = "NAME", requires = "store")]
    pub store_region: Option<String>,
    /// Time after which a step fails; an update gets three times as long
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = time_limit)]
    pub timeout: Duration,
    /// Result to write; defaults to a timestamped file in the current directory
    #[arg(long, value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// Also write the result as JUnit XML
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
    /// Leave the test's objects until the next run, or --clean
    #[arg(long)]
    pub keep: bool,
    /// Only remove what earlier runs have left
    #[arg(long, conflicts_with_all = ["keep", "full", "like"])]
    pub clean: bool,
}

fn label(text: &str) -> Result<(String, String), &'static str> {
    let (key, value) = text.split_once('=').ok_or("expected a label such as team=shop")?;
    Ok((key.trim().into(), value.trim().into()))
}

fn location(url: &str) -> Result<BackupLocation, &'static str> {
    BackupLocation::parse(url)
        .ok_or("expected s3://HOST/BUCKET or https://ACCOUNT.blob.core.windows.net/CONTAINER")
}

impl SelftestArguments {
    /// What a new run makes, and the image to which it updates.
    pub async fn scratch(
        &self,
        session: &KubeSession,
    ) -> Result<(Scratch, Option<String>), String> {
        let like: Option<AvailabilityGroup> = match &self.like {
            Some(name) => Some(session.find(name).await?),
            None => None,
        };
        let present = like.as_ref().map(|group| group.spec.image.clone());
        let image = self.image.clone().or(present.clone()).unwrap_or(DEFAULT_IMAGE.into());
        let first = self.from_image.clone().or(present).unwrap_or(image.clone());
        let pull = self.image_pull_secret.as_ref().map(|name| json!([{ "name": name }]));
        let class = self.storage_class.as_ref().map(|name| json!({ "storageClassName": name }));
        let pod = pull.map(|secrets| json!({ "imagePullSecrets": secrets }));
        let chosen = merged(like.as_ref().map_or(json!({}), copy_of), json!({ "image": first }));
        let chosen = for_every_mode(chosen, json!({ "storage": class, "pod": pod }));
        let name = run_name();
        let edition = match (self.edition, &like) {
            (Some(edition), _) => edition,
            (None, Some(group)) => TestEdition::like(group, &first)?,
            (None, None) => TestEdition::default(),
        };
        let given = self.store.as_ref().zip(self.store_secret.as_ref()).map(|(place, secret)| {
            let store = merged(place.store(secret), json!({ "region": self.store_region }));
            serde_json::from_value::<Store>(store)
        });
        let given = given.transpose().map_err(|error| format!("--store: {error}"))?;
        let store = given.or_else(|| Some(like.as_ref()?.spec.backup.as_ref()?.store.clone()));
        let store = store.filter(|_| self.full).map(|store| {
            api::parse::backup::store_alone(&store, &session.namespace).map(|mut store| {
                store.path = format!("{}/{name}-{}", store.path, Timestamp::now().as_second());
                store.path = store.path.trim_start_matches('/').into();
                store
            })
        });
        let scratch = Scratch {
            name: name.clone(),
            namespace: session.namespace.clone(),
            labels: self.label.iter().cloned().collect(),
            chosen,
            store: store.transpose().map_err(|errors| errors.to_string())?,
            edition,
            is_full: self.full,
            relied_on: like.as_ref().map(relied_on).unwrap_or_default(),
        };
        Ok((scratch, (first != image).then_some(image)))
    }
}

pub fn run_name() -> String {
    format!("{PREFIX}{}", random_text(3))
}

/// Up to 24 random digits and consonants, which spell no word.
pub fn random_text(length: usize) -> String {
    const LETTERS: &[u8] = b"bcdfghjklmnpqrstvwxz23456789";
    let letters =
        crate::cli::random::random().map(|byte| LETTERS.get(usize::from(byte) % LETTERS.len()));
    letters.into_iter().flatten().take(length).copied().map(char::from).collect()
}
