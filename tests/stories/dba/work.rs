//! What the DBA does on the server, and notes in the ledger.

use super::{
    Dba,
    ledger::{Database, Job, Login},
};
use crate::{
    objects::{add_job, delete_job},
    stage::seconds,
    uploads::laptop::Exec,
};
use quorate::cli::{KubeSession, drop_copy::drop_copy};
use std::sync::Arc;

impl Dba<'_> {
    pub(super) fn session(&self) -> KubeSession {
        KubeSession { client: self.stage.plane.api.client("person"), namespace: "shop".into() }
    }

    pub(super) async fn run(&self, text: &str) -> Vec<Vec<tiberius::Row>> {
        let stage = self.stage;
        let connection = stage.connection(&format!("dba-{}", stage.name()), &stage.read_write());
        let answer = connection.in_master().run_within(seconds(60), text).await;
        answer.unwrap_or_else(|error| stage.fail(&format!("{text}: {error}")))
    }

    async fn change(&self, text: &str) {
        self.stage.plane.history.note("dba", text);
        self.run(text).await;
    }

    fn any<'a>(&mut self, names: impl Iterator<Item = &'a String>) -> Option<String> {
        let names: Vec<_> = names.collect();
        (!names.is_empty()).then(|| self.random.pick(&names).to_string())
    }

    /// Gives a database the table into which the DBA writes.
    pub(super) async fn take_over(&mut self, database: &str) {
        self.change(&format!("CREATE TABLE {database}.dbo.notes (id int);")).await;
        self.ledger.databases.insert(database.into(), Database::default());
    }

    /// Writes a row into each database. One that is being seeded takes none.
    pub(super) async fn write(&mut self) {
        for name in Vec::from_iter(self.ledger.databases.keys().cloned()) {
            let row = self.next();
            self.change(&format!("INSERT INTO {name}.dbo.notes VALUES ({row});")).await;
            self.ledger.databases.get_mut(&name).unwrap().rows.insert(row);
        }
    }

    pub(super) async fn work(&mut self) {
        match self.random.below(10) {
            0..=1 => self.work_on_databases().await,
            2..=4 => self.work_on_logins().await,
            5..=6 => self.work_on_users().await,
            _ => self.work_on_jobs().await,
        }
    }

    /// Work that leaves the set of databases as it is.
    pub(super) async fn work_on_server(&mut self) {
        self.work_on_logins().await;
        self.work_on_users().await;
        self.work_on_jobs().await;
    }

    async fn work_on_databases(&mut self) {
        let own =
            Vec::from_iter(self.ledger.databases.keys().filter(|it| *it != "orders").cloned());
        let Some(name) = self.any(own.iter()).filter(|_| self.random.chance(40)) else {
            let name = format!("database{}", self.next());
            self.change(&format!("CREATE DATABASE {name};")).await;
            return self.take_over(&name).await;
        };
        self.stage.plane.history.note("dba", format!("kubectl quorate drop {name}"));
        let accept = |_: &str, phrase: &str| Ok(phrase.to_string());
        let (group, pods) = (self.stage.name(), Arc::new(Exec::new(self.stage)));
        let answer = drop_copy(self.session(), &group, &name, accept, pods).await;
        self.stage.check(answer.is_ok(), &format!("{answer:?}"));
        self.ledger.databases.remove(&name);
    }

    async fn work_on_logins(&mut self) {
        let password = format!("Some-word-{}", self.next());
        let names = Vec::from_iter(self.ledger.logins.keys().cloned());
        let Some(name) = self.any(names.iter()).filter(|_| self.random.chance(65)) else {
            let name = format!("login{}", self.next());
            self.change(&format!("CREATE LOGIN {name} WITH PASSWORD = N'{password}';")).await;
            self.ledger.logins.insert(name.clone(), Login { password, is_enabled: true });
            return self.give_or_take("orders", &name).await;
        };
        let login = self.ledger.logins.get_mut(&name).unwrap();
        let text = match self.random.below(5) {
            0 => {
                self.ledger.logins.remove(&name);
                format!("DROP LOGIN {name};")
            }
            1 | 2 => {
                login.is_enabled = !login.is_enabled;
                format!(
                    "ALTER LOGIN {name} {};",
                    if login.is_enabled { "ENABLE" } else { "DISABLE" }
                )
            }
            _ => {
                login.password = password;
                format!("ALTER LOGIN {name} WITH PASSWORD = N'{}';", login.password)
            }
        };
        self.change(&text).await;
    }

    async fn work_on_users(&mut self) {
        let logins = Vec::from_iter(self.ledger.logins.keys().cloned());
        let databases = Vec::from_iter(self.ledger.databases.keys().cloned());
        if let (Some(login), Some(database)) = (self.any(logins.iter()), self.any(databases.iter()))
        {
            self.give_or_take(&database, &login).await;
        }
    }

    async fn give_or_take(&mut self, database: &str, login: &str) {
        let readers = &mut self.ledger.databases.get_mut(database).unwrap().readers;
        let text = if readers.remove(login) {
            format!("DROP USER {login};")
        } else {
            readers.insert(login.into());
            format!(
                "CREATE USER {login} FOR LOGIN {login}; ALTER ROLE db_datareader ADD MEMBER {login};"
            )
        };
        self.change(&format!("USE {database}; {text}")).await;
    }

    async fn work_on_jobs(&mut self) {
        let description = format!("text{}", self.next());
        let names = Vec::from_iter(self.ledger.jobs.keys().cloned());
        let update = |name: &str, change: String| {
            format!("EXEC msdb.dbo.sp_update_job @job_name = N'{name}', {change};")
        };
        let Some(name) = self.any(names.iter()).filter(|_| self.random.chance(65)) else {
            let name = format!("job{}", self.next());
            let describes = update(&name, format!("@description = N'{description}'"));
            // It runs once a day.
            let job = add_job(&name).replace("@freq_subday_type = 2", "@freq_subday_type = 1");
            self.change(&format!("{job} {describes}")).await;
            self.ledger.jobs.insert(name, Job { description, is_enabled: true });
            return;
        };
        let job = self.ledger.jobs.get_mut(&name).unwrap();
        let text = match self.random.below(4) {
            0 => {
                self.ledger.jobs.remove(&name);
                delete_job(&name)
            }
            1 => {
                job.description = description;
                update(&name, format!("@description = N'{}'", job.description))
            }
            _ => {
                job.is_enabled = !job.is_enabled;
                update(&name, format!("@enabled = {}", u8::from(job.is_enabled)))
            }
        };
        self.change(&text).await;
    }
}
