//! The group that a server's databases can move to: its name, version, edition and store.

use super::{
    findings::{
        Findings,
        Heading::{Blocked, Manual, Unknown},
    },
    location::BackupLocation,
};
use crate::{
    api::v1alpha1::availability_group::Edition,
    model::name::MAX_SERVER_NAME_LENGTH,
    sql::assess::{SourceDatabase, SourceServer},
};

/// The year in an image's tag, with its major version.
const YEARS: [(&str, u32); 4] = [("2017", 14), ("2019", 15), ("2022", 16), ("2025", 17)];
/// The limit of `spec.databases`.
const MAX_DATABASES: usize = 100;
/// The names of pods end in `-0` and the like.
const MAX_NAME_LENGTH_WITH_AGENT: usize = MAX_SERVER_NAME_LENGTH - 2;

/// What is not chosen follows from the source.
#[derive(Default)]
pub struct Choices {
    pub name: Option<String>,
    pub namespace: Option<String>,
    pub image: Option<String>,
    pub edition: Option<Edition>,
    pub location: Option<BackupLocation>,
}

pub struct NewGroup<'a> {
    pub name: String,
    pub namespace: Option<String>,
    pub image: String,
    pub edition: Edition,
    pub is_basic: bool,
    pub location: BackupLocation,
    pub databases: &'a [SourceDatabase],
}

impl NewGroup<'_> {
    /// Whether logins other than sysadmins can load data (SQL Server docs, "Configure bulk import
    /// operations for SQL Server on Linux"). `None`: the tag does not say.
    pub fn has_bulk_operations(&self) -> Option<bool> {
        let update = || {
            tag_words(&self.image)
                .find_map(|it| it.to_uppercase().strip_prefix("CU")?.parse::<u32>().ok())
        };
        match major_of(&self.image)? {
            ..=15 => Some(false),
            16 => Some(update()? >= 24),
            _ => Some(update()? >= 3),
        }
    }

    pub fn has(&self, database: &str) -> bool {
        self.databases.iter().any(|it| it.name == database)
    }
}

pub fn choose<'a>(
    source: &'a SourceServer,
    choices: &Choices,
    findings: &mut Findings,
) -> NewGroup<'a> {
    let edition = choices.edition.unwrap_or_else(|| edition(source, findings));
    let is_basic = matches!(edition, Edition::Standard | Edition::StandardDeveloper);
    let (most, limit) = match is_basic {
        true => (1, "A group of edition Standard holds one database"),
        false => (MAX_DATABASES, "A group holds 100 databases"),
    };
    let (databases, others) = source.databases.split_at(most.min(source.databases.len()));
    findings.about(
        Blocked,
        &format!("{limit}, so the manifest lacks"),
        others.iter().map(|it| &it.name),
        "make several groups, and run this with --database for each",
    );
    let location = choices.location.clone().or_else(|| guess_location(source, databases, findings));
    let location = location.unwrap_or_else(|| {
        findings.add(
            Manual,
            "The backups are not known to be in one bucket, so importFrom.store is only an \
             example. To fix: back up or copy them to a bucket, and pass it as --store",
        );
        BackupLocation::example(source.major() < 16)
    });
    let usual = match source.major() {
        15 if location.is_azure => crate::model::image::FOR_2019,
        ..=16 => crate::model::image::FOR_2022,
        _ => crate::model::image::FOR_2025,
    };
    let image = choices.image.clone().unwrap_or_else(|| usual.into());
    check_version(source, &image, findings);
    let name = choices.name.clone().unwrap_or_else(|| match databases {
        [only] => object_name(&only.name, MAX_NAME_LENGTH_WITH_AGENT),
        _ => object_name(&source.name, MAX_NAME_LENGTH_WITH_AGENT),
    });
    findings.about(
        Blocked,
        "Agent does not start in the pods of a group with so long a name",
        (name.len() > MAX_NAME_LENGTH_WITH_AGENT).then_some(&name),
        &format!("pass a --name of at most {MAX_NAME_LENGTH_WITH_AGENT} characters"),
    );
    NewGroup {
        name,
        namespace: choices.namespace.clone(),
        image,
        edition,
        is_basic,
        location,
        databases,
    }
}

fn guess_location(
    source: &SourceServer,
    databases: &[SourceDatabase],
    findings: &mut Findings,
) -> Option<BackupLocation> {
    let location = BackupLocation::of_history(source, databases)?;
    findings.about(
        Manual,
        "Log backups go where the import does not read",
        databases.iter().filter(|it| location.misses_log(source, it)).map(|it| &it.name),
        "write or copy them to the folder of the full backups",
    );
    Some(location)
}

/// The nearest name that Kubernetes accepts.
pub fn object_name(text: &str, longest: usize) -> String {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric()).filter(|it| !it.is_empty());
    let name = Vec::from_iter(words).join("-").to_lowercase();
    let prefix = if name.starts_with(|c: char| c.is_ascii_alphabetic()) { "" } else { "db-" };
    let name = format!("{prefix}{name}");
    format!("{name:.longest$}").trim_end_matches('-').into()
}

fn edition(source: &SourceServer, findings: &mut Findings) -> Edition {
    let known = [
        ("Standard Developer", Edition::StandardDeveloper),
        ("Developer", Edition::Developer),
        ("Evaluation", Edition::Evaluation),
        ("Standard", Edition::Standard),
        ("Core-based", Edition::EnterpriseCore),
        ("Enterprise", Edition::Enterprise),
    ];
    if let Some((_, edition)) = known.iter().find(|(word, _)| source.edition.contains(word)) {
        return *edition;
    }
    findings.about(
        Manual,
        "A group cannot have this edition, so the manifest says Standard",
        [&source.edition],
        "check your licence, or pass --edition",
    );
    Edition::Standard
}

fn tag_words(image: &str) -> impl Iterator<Item = &str> {
    let name = image.split('@').next().and_then(|it| it.rsplit('/').next()).unwrap_or_default();
    let (_, tag) = name.split_once(':').unwrap_or_default();
    tag.split(['-', '.', '_'])
}

fn major_of(image: &str) -> Option<u32> {
    let first = tag_words(image).next()?;
    YEARS.iter().find(|(year, _)| *year == first).map(|(_, major)| *major)
}

fn check_version(source: &SourceServer, image: &str, findings: &mut Findings) {
    let major = major_of(image);
    // Azure SQL reports version 12, whatever its files have.
    let (heading, fact, remedy) = match major.filter(|_| !source.edition.contains("Azure")) {
        None => (
            Unknown,
            "The versions of source and image cannot be compared",
            "make sure that the image can restore the source's backups",
        ),
        Some(major) if major < source.major() => (
            Blocked,
            "The source is newer than the image, which cannot restore its backups",
            "pass a newer --image",
        ),
        Some(major) if major > source.major() => (
            Manual,
            "The cutover upgrades the databases, and the source cannot restore them again",
            "rehearse with cutover Now, and test your applications",
        ),
        Some(_) => return,
    };
    findings.about(heading, fact, [format!("{} and {image}", source.version)], remedy);
}
