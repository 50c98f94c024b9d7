//! `quorate stage`: what runs in the pods of a staged upgrade beside its script.

use super::{
    Exit, Output,
    exit::print_answer,
    job::{operated, say},
};
use crate::sql::{Secret, Tcp, script, watchdog::Watchdog};
use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

#[derive(Debug, clap::Subcommand)]
pub enum StageCommand {
    /// Copy this program, so that it can be started in another image
    Copy { to: PathBuf },
    /// Wait until the script may begin
    Wait {
        #[arg(long)]
        id: String,
        #[arg(long)]
        host: String,
        #[arg(long)]
        port: u16,
        #[arg(long)]
        login: String,
        #[command(flatten)]
        files: StageFiles,
    },
    /// Kill client sessions when access to the stage expires
    Watchdog {
        /// DNS name of a replica; repeatable
        #[arg(long)]
        host: Vec<String>,
        /// Expiry time, in Unix seconds
        #[arg(long)]
        until: i64,
        #[command(flatten)]
        files: StageFiles,
    },
}

#[derive(Debug, clap::Args)]
pub struct StageFiles {
    #[arg(long, value_name = "FILE")]
    authorities: PathBuf,
    #[arg(long, value_name = "FILE")]
    password_file: PathBuf,
}

impl StageFiles {
    fn read(&self) -> Result<(Arc<[u8]>, Secret), String> {
        let read = |path: &Path| {
            fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))
        };
        Ok((read(&self.authorities)?.into_bytes().into(), Secret::new(read(&self.password_file)?)))
    }
}

pub fn run(command: StageCommand) -> Exit {
    print_answer(carry_out(command).map(|()| Output::Screen(String::new())))
}

fn carry_out(command: StageCommand) -> Result<(), String> {
    match command {
        StageCommand::Copy { to } => {
            let copied = std::env::current_exe().and_then(|program| fs::copy(program, &to));
            copied.map(drop).map_err(|error| format!("{}: {error}", to.display()))
        }
        StageCommand::Wait { id, host, port, login, files } => {
            let (authorities, password) = files.read()?;
            let target = script::target(host, port, authorities, login, password);
            operated(async |stop| script::wait(Arc::new(Tcp), target, &id, stop, &mut say).await)
        }
        StageCommand::Watchdog { host, until, files } => {
            let (authorities, secret) = files.read()?;
            let watchdog = Watchdog { hosts: host, authorities, secret, until };
            operated(async |mut stop| {
                tokio::select! {
                    () = watchdog.run(Arc::new(Tcp), &say) => Ok(()),
                    // The Job then starts another pod.
                    Ok(_) = stop.wait_for(|stop| *stop) => Err("the process was asked to stop".into()),
                }
            })
        }
    }
}
