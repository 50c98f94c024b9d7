//! Ends the sessions of clients on a stage whose time is over. Its trigger refuses only new ones,
//! and no operator may be running then (docs/design/upgrades.md, "The stage's fence").

use super::{Dial, Secret, Servers, Target, cells::Cells, password_on, statement};
use crate::model::service::SQL_PORT;
use futures::future::join_all;
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

const WATCHDOG_POLL_INTERVAL: Duration = Duration::from_secs(1);
const BATCH_TIMEOUT: Duration = Duration::from_secs(5);
/// It goes on for so many seconds past the time, for logins that were under way.
const LATE_LOGIN_MARGIN_SECONDS: i64 = 10;

pub struct Watchdog {
    /// The DNS names of the replicas.
    pub hosts: Vec<String>,
    pub authorities: Arc<[u8]>,
    /// What the passwords of `quorate_admin` are derived from.
    pub secret: Secret,
    /// When the stage closes, in seconds since 1970.
    pub until: i64,
}

impl Watchdog {
    /// Ends when that time has passed by the clock of every instance.
    pub async fn run(&self, dialer: Arc<dyn Dial>, say: &(dyn Fn(&str) + Sync)) {
        let servers = Servers::new(dialer).closing_after_errors();
        let batch = statement::end_late_sessions(self.until);
        let watch = async |host: &String| {
            let target = self.target(host);
            loop {
                match servers.run(&target, &batch, BATCH_TIMEOUT).await {
                    Ok(answer) => {
                        let mut rows = answer.iter().flatten();
                        let past = rows.find_map(|row| Cells(row).number("past").ok()?);
                        if past.is_some_and(|past| past > LATE_LOGIN_MARGIN_SECONDS) {
                            return say(&format!("{host}: access has expired"));
                        }
                    }
                    Err(error) => say(&format!("{host}: {error}")),
                }
                sleep(WATCHDOG_POLL_INTERVAL).await;
            }
        };
        let all: Vec<_> = self.hosts.iter().map(watch).collect();
        join_all(all).await;
    }

    fn target(&self, host: &str) -> Target {
        Target {
            key: host.into(),
            host: host.into(),
            address: None,
            port: SQL_PORT,
            authorities: self.authorities.clone(),
            login: statement::name::ADMIN.into(),
            password: password_on(host.split('.').next().unwrap_or_default(), &self.secret),
            database: None,
            program: "quorate-watchdog",
            kept: true,
        }
    }
}
