//! Reads the rows of an answer, and their cells by column name.

use super::Answer;
use crate::model::{DatabaseName, Lsn, Mode, Role};
use jiff::Timestamp;
use std::time::Duration;
use tiberius::{ColumnData, Row};

/// Longest text that is accepted from an instance, in bytes. The record of elections has a few KiB.
const MAX_TEXT_BYTES: usize = 64 * 1024;
/// Largest certificate in bytes. One with an RSA key of 4096 bits has 2 KiB.
const MAX_CERTIFICATE_BYTES: usize = 8 * 1024;

/// Reads the cells of a row by column name, whatever width the instance chose for its types.
pub struct Cells<'a>(pub &'a Row);

impl Cells<'_> {
    pub fn cell(&self, column: &str) -> Result<&ColumnData<'static>, String> {
        let cell =
            self.0.cells().find(|(description, _)| description.name().eq_ignore_ascii_case(column));
        cell.map(|(_, data)| data).ok_or_else(|| format!("no column {column}"))
    }

    fn wrong(column: &str, cell: &ColumnData<'_>) -> String {
        let kind = format!("{cell:?}");
        format!("column {column} is {}", kind.split('(').next().unwrap_or_default())
    }

    /// Any integer or bit.
    pub fn number(&self, column: &str) -> Result<Option<i64>, String> {
        match self.cell(column)? {
            ColumnData::Bit(value) => Ok(value.map(i64::from)),
            ColumnData::U8(value) => Ok(value.map(i64::from)),
            ColumnData::I16(value) => Ok(value.map(i64::from)),
            ColumnData::I32(value) => Ok(value.map(i64::from)),
            ColumnData::I64(value) => Ok(*value),
            cell => Err(Self::wrong(column, cell)),
        }
    }

    /// `None`: NULL, or a number that `N` cannot hold.
    pub fn narrow<N: TryFrom<i64>>(&self, column: &str) -> Result<Option<N>, String> {
        Ok(self.number(column)?.and_then(|number| number.try_into().ok()))
    }

    /// Whether a bit or number is 1.
    pub fn is_set(&self, column: &str) -> Result<bool, String> {
        Ok(self.number(column)? == Some(1))
    }

    /// Seconds. `None`: NULL. A negative number counts as 0.
    pub fn duration(&self, column: &str) -> Result<Option<Duration>, String> {
        Ok(self.number(column)?.map(|seconds| Duration::from_secs(seconds.max(0).unsigned_abs())))
    }

    /// The name of a group, a replica, a database or a login. `None`: NULL, or a text that cannot
    /// be a name.
    pub fn name<N: TryFrom<String>>(&self, column: &str) -> Result<Option<N>, String> {
        Ok(self.text(column)?.and_then(|text| text.try_into().ok()))
    }

    /// The column `role` of a replica.
    pub fn role(&self) -> Result<Option<Role>, String> {
        Ok(self.narrow("role")?.and_then(Role::from_repr))
    }

    /// The column `availability_mode` of this member of a group.
    pub fn mode(&self, member: &str) -> Result<Mode, String> {
        let number = self.number("availability_mode")?;
        let mode = number.and_then(|number| u8::try_from(number).ok()).and_then(Mode::from_number);
        mode.ok_or_else(|| format!("availability mode {number:?} of {member}"))
    }

    /// Any character type.
    pub fn text(&self, column: &str) -> Result<Option<String>, String> {
        match self.cell(column)? {
            ColumnData::String(Some(value)) if value.len() > MAX_TEXT_BYTES => {
                Err(format!("column {column} is too long"))
            }
            ColumnData::String(value) => Ok(value.as_ref().map(ToString::to_string)),
            cell => Err(Self::wrong(column, cell)),
        }
    }

    /// A datetime in seconds since 1970, by the clock that it was read from.
    pub fn second(&self, column: &str) -> Result<Option<i64>, String> {
        Ok(self.millisecond(column)?.map(|millisecond| millisecond.div_euclid(1_000)))
    }

    /// A datetime in milliseconds since 1970, by the clock that it was read from.
    pub fn millisecond(&self, column: &str) -> Result<Option<i64>, String> {
        /// Days from 1900-01-01 to 1970-01-01.
        const FROM_1900: i64 = 25_567;
        match self.cell(column)? {
            ColumnData::DateTime(value) => Ok(value.map(|value| {
                (i64::from(value.days()) - FROM_1900) * 86_400_000
                    + i64::from(value.seconds_fragments()) * 10 / 3
            })),
            cell => Err(Self::wrong(column, cell)),
        }
    }

    /// Any binary type. Certificates, SIDs and password hashes are read this way.
    pub fn bytes(&self, column: &str) -> Result<Option<Vec<u8>>, String> {
        match self.cell(column)? {
            ColumnData::Binary(Some(value)) if value.len() > MAX_CERTIFICATE_BYTES => {
                Err(format!("column {column} is too long"))
            }
            ColumnData::Binary(value) => Ok(value.as_ref().map(|bytes| bytes.to_vec())),
            cell => Err(Self::wrong(column, cell)),
        }
    }

    /// Empty for NULL.
    pub fn word(&self, column: &str) -> Result<String, String> {
        let text = shown(self.cell(column)?).map_err(|why| format!("column {column}: {why}"))?;
        Ok(text.unwrap_or_default())
    }

    /// A number of any type, without its fraction. 0 for NULL.
    pub fn amount(&self, column: &str) -> Result<u64, String> {
        let text = self.word(column)?;
        Ok(text.split('.').next().and_then(|whole| whole.parse().ok()).unwrap_or_default())
    }

    /// `None`: NULL or 0.
    pub fn position(&self, column: &str) -> Result<Option<Lsn>, String> {
        Ok(Lsn::new(&self.word(column)?).ok().filter(|lsn| *lsn != Lsn::default()))
    }

    /// A datetime, taken as UTC.
    pub fn timestamp(&self, column: &str) -> Result<Timestamp, String> {
        let moment = self.millisecond(column)?.and_then(|at| Timestamp::from_millisecond(at).ok());
        moment.ok_or_else(|| format!("column {column} has no time"))
    }

    pub fn database_name(&self) -> Result<DatabaseName, String> {
        DatabaseName::new(self.word("name")?).map_err(|error| format!("a database name {error}"))
    }
}

/// The rows of one result set.
pub fn rows(answer: &Answer, set: usize) -> impl Iterator<Item = Cells<'_>> {
    answer.get(set).into_iter().flatten().map(Cells)
}

/// The first row of a result set that always has one.
pub fn row(answer: &Answer, set: usize) -> Result<Cells<'_>, String> {
    rows(answer, set).next().ok_or_else(|| "a row is missing".into())
}

/// A number, a text or a GUID as text. `None`: NULL.
pub fn shown(cell: &ColumnData<'_>) -> Result<Option<String>, String> {
    Ok(match cell {
        ColumnData::Bit(value) => value.map(|value| u8::from(value).to_string()),
        ColumnData::U8(value) => value.map(|value| value.to_string()),
        ColumnData::I16(value) => value.map(|value| value.to_string()),
        ColumnData::I32(value) => value.map(|value| value.to_string()),
        ColumnData::I64(value) => value.map(|value| value.to_string()),
        ColumnData::F32(value) => value.map(|value| value.to_string()),
        ColumnData::F64(value) => value.map(|value| value.to_string()),
        ColumnData::Guid(value) => value.map(|value| value.to_string()),
        ColumnData::String(value) => value.as_ref().map(ToString::to_string),
        ColumnData::Numeric(value) => {
            value.map(|value| decimal(value.value(), value.scale().into()))
        }
        _ => return Err("it is neither a number nor a string".into()),
    })
}

fn decimal(value: i128, scale: usize) -> String {
    let mut digits = format!("{:01$}", value.unsigned_abs(), scale + 1);
    if scale > 0 {
        digits.insert(digits.len() - scale, '.');
    }
    if value < 0 { format!("-{digits}") } else { digits }
}
