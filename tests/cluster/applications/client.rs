//! Runs the clients in `tests/drivers` with the connection strings of the guide or of a Secret.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{shop::password, support::succeed};

const GUIDE: &str = include_str!("../../../docs/guides/clients.md");
/// Longer than the guide's timeouts for a login and a query together.
const PATIENCE: Duration = Duration::from_secs(60);
const TRUST_STORE_PASSWORD: &str = "changeit";

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Intent {
    ReadOnly,
    ReadWrite,
}

pub(super) struct Driver {
    pub(super) name: String,
    command: Vec<String>,
}

impl Driver {
    /// The drivers that the lab has built for this run.
    pub(super) fn all() -> Vec<Self> {
        let list = std::env::var("QUORATE_DRIVERS").expect("cargo lab test --only drivers sets it");
        let list: BTreeMap<_, _> = serde_json::from_str(&list).unwrap();
        assert!(!list.is_empty());
        list.into_iter().map(|(name, command)| Self { name, command }).collect()
    }

    /// Starts a client that trusts `authority`. It connects as `sa` with its first batch.
    pub(super) fn start(&self, intent: Intent, authority: &Path) -> Client {
        let folder = tempfile::tempdir().unwrap();
        self.spawn(&self.connection(intent, authority, folder.path()), authority, folder)
    }

    /// Starts a client that has nothing but the keys of a connection Secret.
    pub(super) fn start_from(&self, key: impl Fn(&str) -> String) -> Client {
        let folder = tempfile::tempdir().unwrap();
        let authority = folder.path().join("ca.crt");
        std::fs::write(&authority, key("ca.crt")).unwrap();
        let connection = match self.name.as_str() {
            "go-mssqldb" => key("uri"),
            "mssql-jdbc" => {
                format!("{};{}", key("jdbc-url"), trust_store(&authority, folder.path()))
            }
            "tedious" => {
                let login = json!({ "userName": key("username"), "password": key("password") });
                let port: u16 = key("port").parse().unwrap();
                json!({
                    "server": key("host"), "options": { "port": port, "database": key("database") },
                    "authentication": { "type": "default", "options": login },
                })
                .to_string()
            }
            name => key(name),
        };
        self.spawn(&connection, &authority, folder)
    }

    fn spawn(&self, connection: &str, authority: &Path, folder: TempDir) -> Client {
        let mut command = Command::new(&self.command[0]);
        command.args(&self.command[1..]).stdin(Stdio::piped()).stdout(Stdio::piped());
        command.env("SSL_CERT_FILE", authority).env("NODE_EXTRA_CA_CERTS", authority);
        command.env("CONNECTION", connection);
        // Node.js would make an inherited pipe non-blocking, for this process too.
        let mut child = command.stderr(Stdio::piped()).spawn().unwrap();
        let mut errors = child.stderr.take().unwrap();
        std::thread::spawn(move || std::io::copy(&mut errors, &mut std::io::stderr()));
        let output = BufReader::new(child.stdout.take().unwrap());
        let (sender, answers) = channel();
        std::thread::spawn(move || {
            output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        Client { name: self.name.clone(), child, answers, _folder: folder }
    }

    fn connection(&self, intent: Intent, authority: &Path, folder: &Path) -> String {
        let password = password();
        let reads = if intent == Intent::ReadOnly { ";ApplicationIntent=ReadOnly" } else { "" };
        match self.name.as_str() {
            "go-mssqldb" => {
                format!("{};user id=sa;password={password}{reads}", line_after("go-mssqldb, with"))
            }
            "mssql-jdbc" => {
                let trust = trust_store(authority, folder);
                format!("{};user=sa;password={password};{trust}{reads}", line_after("JDBC:"))
            }
            "mssql-python" => {
                format!("{};UID=sa;PWD={password}{reads}", line_after("mssql-python, with"))
            }
            "tedious" => {
                let mut config: Value = serde_json::from_str(line_after("tedious:")).unwrap();
                let login = json!({ "userName": "sa", "password": password });
                config["authentication"] = json!({ "type": "default", "options": login });
                config["options"]["readOnlyIntent"] = json!(intent == Intent::ReadOnly);
                config.to_string()
            }
            other => panic!("there is no connection string for {other}"),
        }
    }
}

fn line_after(label: &str) -> &'static str {
    let line = GUIDE.lines().skip_while(|line| !line.starts_with(label)).nth(1);
    line.unwrap_or_else(|| panic!("no line of the guide begins with {label:?}"))
}

/// Makes a trust store for Java. Returns the options of JDBC that name it.
fn trust_store(authority: &Path, folder: &Path) -> String {
    let store = folder.join("trust.p12");
    let mut keytool = Command::new("keytool");
    keytool.args(["-importcert", "-noprompt", "-storepass", TRUST_STORE_PASSWORD]);
    succeed(keytool.arg("-file").arg(authority).arg("-keystore").arg(&store), None);
    format!("trustStore={};trustStorePassword={TRUST_STORE_PASSWORD}", store.display())
}

/// A running client. It ends when this value is dropped.
pub(super) struct Client {
    pub(super) name: String,
    child: Child,
    answers: Receiver<String>,
    _folder: TempDir,
}

impl Client {
    /// Returns the first value of the result, or the driver's error.
    pub(super) fn run(&mut self, batch: &str) -> Result<String, String> {
        writeln!(self.child.stdin.as_ref().unwrap(), "{batch}").unwrap();
        let answer = self.answers.recv_timeout(PATIENCE);
        match answer.as_ref().map(|line| line.split_once(' ')) {
            Ok(Some(("ok", value))) => Ok(value.into()),
            Ok(Some(("error", text))) => Err(text.into()),
            _ => panic!("{} answered {batch} with {answer:?}", self.name),
        }
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
