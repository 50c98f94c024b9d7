//! The probe of an instance for an upgrade.

pub mod log;

pub mod query;
pub(super) mod read;

pub use query::LinkQuery;

use super::{cells::shown, statement::managed::login::carried};
use tiberius::Row;

/// The first column of the first row of the first result set, as text. NULL and an answer without
/// rows are empty text. Error: the type has no unambiguous text.
pub fn first_cell(answer: &[Vec<Row>]) -> Result<String, String> {
    let row = answer.iter().find_map(|rows| rows.first());
    let Some((column, cell)) = row.and_then(|row| row.cells().next()) else {
        return Ok(String::new());
    };
    let text = shown(cell).map(Option::unwrap_or_default);
    text.map_err(|_| {
        format!(
            "the type of column {:?} has no canonical text form; CAST it to nvarchar",
            column.name()
        )
    })
}
