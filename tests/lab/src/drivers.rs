//! Builds the clients in `tests/drivers`, and `tests/azurite`, each in a copy in the cache.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Map, Value, json};

use crate::error::{AtPath as _, Result};
use crate::progress::Progress;
use crate::{binaries, go, install, python};

#[derive(Debug, Clone, Copy)]
pub(crate) enum Driver {
    Go,
    Jdbc,
    Python,
    Tedious,
}

/// Builds the clients that are missing. Returns a JSON object with the command line of each.
pub(crate) fn commands(drivers: &[Driver], progress: Progress) -> Result<String> {
    let mut commands = Map::new();
    for driver in drivers {
        let folder = driver.built(progress)?;
        let folder = folder.display();
        let command = match driver {
            Driver::Go => json!([format!("{folder}/client")]),
            Driver::Jdbc => json!(["java", "-cp", format!("{folder}:{folder}/*"), "Client"]),
            Driver::Python => {
                let python = python::interpreter(progress)?;
                json!([python.to_string_lossy(), format!("{folder}/client.py")])
            }
            Driver::Tedious => json!(["node", format!("{folder}/client.js")]),
        };
        commands.insert(driver.name().into(), command);
    }
    Ok(Value::Object(commands).to_string())
}

/// Installs Azurite, unless it is there, and returns its folder.
pub(crate) fn azurite(progress: Progress) -> Result<PathBuf> {
    Driver::Tedious.build_in("tests", "azurite", progress)
}

impl Driver {
    pub(crate) const ALL: [Self; 4] = [Self::Go, Self::Jdbc, Self::Python, Self::Tedious];

    fn name(self) -> &'static str {
        match self {
            Self::Go => "go-mssqldb",
            Self::Jdbc => "mssql-jdbc",
            Self::Python => "mssql-python",
            Self::Tedious => "tedious",
        }
    }

    /// The programs, with their arguments, that fetch the driver, and check and build the client.
    fn steps(self) -> &'static [(&'static str, &'static [&'static str])] {
        match self {
            Self::Go => &[("go", &["build", "-o=client"]), ("go", &["vet"])],
            Self::Jdbc => &[
                ("mvn", &["--batch-mode", "dependency:copy-dependencies"]),
                ("sha256sum", &["--check", "SHA256SUMS"]),
                ("javac", &["-Xlint:all", "-Werror", "--release=25", "Client.java"]),
            ],
            Self::Python => &[],
            Self::Tedious => &[
                ("npm", &["ci", "--ignore-scripts", "--include=dev", "--no-audit"]),
                ("npm", &["run", "check"]),
            ],
        }
    }

    fn built(self, progress: Progress) -> Result<PathBuf> {
        self.build_in("tests/drivers", self.name(), progress)
    }

    /// Builds the folder `name` with the tools and steps of this driver.
    fn build_in(self, parent: &str, name: &str, progress: Progress) -> Result<PathBuf> {
        let source = files(&binaries::workspace()?.join(parent).join(name))?;
        let steps = format!("{:?}", self.steps());
        let parts = source.iter().map(|(file, bytes)| (file.as_str(), bytes.as_slice()));
        let hash = binaries::fingerprint(parts.chain([("steps", steps.as_bytes())]));
        install::once(name, &hash, |folder| {
            for (file, bytes) in &source {
                fs::write(folder.join(file), bytes).at(folder)?;
            }
            let what = format!("building {parent}/{name}");
            for (program, arguments) in self.steps() {
                let mut command = Command::new(program);
                command.args(*arguments).current_dir(folder);
                if *program == "go" {
                    command = go::command(folder, arguments);
                }
                install::download(&mut command, folder, &what, progress)?;
            }
            Ok(())
        })
    }
}

/// Name and content of each file in a folder, sorted by name.
fn files(folder: &Path) -> Result<Vec<(String, Vec<u8>)>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).at(folder)? {
        let entry = entry.at(folder)?;
        let path = entry.path();
        if path.is_file() {
            files.push((entry.file_name().to_string_lossy().into(), fs::read(&path).at(&path)?));
        }
    }
    files.sort();
    Ok(files)
}
