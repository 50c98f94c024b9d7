//! What the runner is asked to do.

use crate::{
    model::{DatabaseName, GroupName},
    sql::Secret,
};
use std::{sync::Arc, time::Duration};

/// Where a script runs, with which login, and what has to be found there.
#[derive(Clone, Debug)]
pub struct Order {
    /// DNS name to connect to. The server's certificate has to contain it.
    pub host: String,
    pub port: u16,
    /// PEM bundle of the authorities that may have signed the certificate.
    pub authorities: Arc<[u8]>,
    pub login: String,
    pub password: Secret,
    /// Database in which every file starts. It also holds the tokens and the journal.
    pub database: DatabaseName,
    /// Required value of [`super::BARRIER`].
    pub barrier: String,
    /// Required value of [`super::STAGE`], without blanks.
    pub attempt: String,
    /// Value that [`super::DONE`] gets at the end.
    pub completion: String,
    /// Distributed groups that may exist: the links that the stage leads itself, to its twin.
    /// In a rehearsal also the link to production, which the lent copies have left.
    pub links: Vec<GroupName>,
    /// Time for the whole run.
    pub within: Duration,
    /// Time for one batch. `None`: all the time that is left of the run.
    pub batch_within: Option<Duration>,
}
