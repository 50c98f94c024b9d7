//! What the DBA has noted, and how it is compared with the server.

use super::Dba;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub struct Ledger {
    pub databases: BTreeMap<String, Database>,
    pub logins: BTreeMap<String, Login>,
    pub jobs: BTreeMap<String, Job>,
}

#[derive(Debug, Default)]
pub struct Database {
    pub rows: BTreeSet<i32>,
    /// The logins that have a user which may read.
    pub readers: BTreeSet<String>,
}

#[derive(Debug)]
pub struct Login {
    pub password: String,
    pub is_enabled: bool,
}

#[derive(Debug)]
pub struct Job {
    pub description: String,
    pub is_enabled: bool,
}

impl Dba<'_> {
    async fn texts(&self, query: &str) -> BTreeSet<String> {
        let answer = self.run(query).await;
        answer.iter().flatten().map(|row| row.get::<&str, _>(0).unwrap().to_owned()).collect()
    }

    async fn expect(&self, query: &str, noted: impl Iterator<Item = String>) {
        let (found, noted) = (self.texts(query).await, BTreeSet::from_iter(noted));
        self.stage.check(found == noted, &format!("{query}: {found:?}, but noted {noted:?}"));
    }

    pub(super) async fn compare(&self) {
        let Ledger { databases, logins, jobs } = &self.ledger;
        let names = "SELECT name FROM sys.databases WHERE database_id > 4";
        self.expect(names, databases.keys().cloned()).await;
        for (name, database) in databases {
            let rows = format!("SELECT CONCAT(N'', id) FROM {name}.dbo.notes");
            self.expect(&rows, database.rows.iter().map(i32::to_string)).await;
        }
        let names = "SELECT name FROM sys.server_principals WHERE name LIKE N'login%'";
        self.expect(names, logins.keys().cloned()).await;
        for (name, login) in logins {
            for (database, Database { readers, .. }) in databases {
                let client = self.stage.connection_as(
                    &format!("client-{}", self.stage.name()),
                    &self.stage.read_write(),
                    name,
                    &login.password,
                );
                let answer = client.in_database(database).run("SELECT id FROM dbo.notes").await;
                let may_read = login.is_enabled && readers.contains(name);
                let what = format!("{name} in {database}: {:?}", answer.as_ref().map(drop));
                self.stage.check(answer.is_ok() == may_read, &what);
            }
        }
        let noted = jobs
            .iter()
            .map(|(name, job)| format!("{name} {} {}", job.description, u8::from(job.is_enabled)));
        let all = "SELECT CONCAT(name, N' ', description, N' ', enabled) FROM msdb.dbo.sysjobs";
        self.expect(all, noted).await;
    }
}
