//! The command line of an import.

use std::path::PathBuf;

#[derive(Debug, Default, clap::Args)]
pub struct ImportArguments {
    /// The AvailabilityGroup
    pub group: String,
    /// Backup file; repeat it for stripes, and for later differential and log backups
    #[arg(long, value_name = "FILE", required = true)]
    pub file: Vec<PathBuf>,
    /// Name of the new database; defaults to its name in the backup
    #[arg(long, value_name = "NAME")]
    pub into: Option<String>,
    /// Database to take, if the files hold backups of several
    #[arg(long, value_name = "NAME")]
    pub database: Option<String>,
    /// Keep change data capture, which a restore turns off
    #[arg(long)]
    pub keep_cdc: bool,
    /// Enable Service Broker, which a restore turns off
    #[arg(long)]
    pub enable_broker: bool,
}
