//! What a release is asked to do.

use crate::cli::{
    cluster::time_limit,
    migrations::Migrations,
    next_version::{UpgradeArguments, assignment},
};
use std::{path::PathBuf, time::Duration};

#[derive(Debug, Default, clap::Args)]
pub struct ReleaseArguments {
    /// The name of the database, or its AvailabilityGroup
    pub group: String,
    /// Folder with all migration files. Those that the database has had are skipped
    #[arg(long, value_name = "FOLDER", group = "change")]
    pub migrations: Option<PathBuf>,
    /// SQL Server image of the new version
    #[arg(long, value_name = "IMAGE")]
    pub image: Option<String>,
    /// Last migration that the database had before Quorate ran its first one
    #[arg(long, value_name = "NAME", requires = "change")]
    pub baseline: Option<String>,
    /// A file that may run; repeatable. With it, only these files count, in this order
    #[arg(long, value_name = "NAME", requires = "change")]
    pub file: Vec<String>,
    /// Value of a variable in the files; repeatable
    #[arg(long, value_name = "NAME=VALUE", value_parser = assignment, requires = "change")]
    pub variable: Vec<(String, String)>,
    /// Database in which the files start; defaults to the only one, or the one with the group's name
    #[arg(long, value_name = "NAME", requires = "change")]
    pub script_database: Option<String>,
    /// Longest time for which writes may stop, and for which the script may run; defaults to 15m
    /// and 10m
    #[arg(long, value_name = "TIME", value_parser = time_limit)]
    pub max_pause: Option<Duration>,
    /// Number of the new version; defaults to the next one, as in orders-v2 for orders
    #[arg(long, value_name = "NUMBER")]
    pub to: Option<u32>,
    /// Write the new group's manifest there. A recovery from backups needs it
    #[arg(long, value_name = "FOLDER")]
    pub output_dir: Option<PathBuf>,
    #[command(flatten)]
    pub waiting: Waiting,
}

#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub struct Waiting {
    /// Wait for the result, and tell it by the exit code
    #[arg(long)]
    pub wait: bool,
    /// Stop waiting after this time, such as 30m, and exit with 1; the upgrade goes on
    #[arg(long, value_name = "TIME", value_parser = time_limit)]
    pub timeout: Option<Duration>,
}

/// A release whose files are checked.
pub struct Release {
    pub(super) arguments: ReleaseArguments,
    pub(super) files: Option<Migrations>,
}

impl ReleaseArguments {
    /// The arguments of `print-upgrade` that give the same stage.
    pub(super) fn of_group(&self, group: &str) -> UpgradeArguments {
        UpgradeArguments {
            group: group.into(),
            to: self.to,
            image: self.image.clone(),
            migrations: self.migrations.clone(),
            file: self.file.clone(),
            variable: self.variable.clone(),
            baseline: self.baseline.clone(),
            ..UpgradeArguments::default()
        }
    }
}

impl Release {
    pub fn read(arguments: ReleaseArguments) -> Result<Self, String> {
        let files = arguments.of_group(&arguments.group).read_migrations()?;
        Ok(Self { arguments, files })
    }
}
