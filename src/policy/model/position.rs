//! Which history a copy of a database has, and how much of it.

use super::{DatabaseName, Lsn};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// Log position of a database copy.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Position {
    /// Name of the database.
    #[schemars(with = "String")]
    pub database: DatabaseName,
    /// Recovery fork GUID. Changes when the database is recreated or restored to an earlier point
    /// in time.
    pub fork: Option<String>,
    /// LSN of the last commit, or of the end of the log if the database is RESTORING.
    #[schemars(with = "Option<String>")]
    pub lsn: Option<Lsn>,
}

/// The position of one database among several.
pub fn find<'a>(all: &'a [Position], database: &DatabaseName) -> Option<&'a Position> {
    all.iter().find(|position| position.database == *database)
}
