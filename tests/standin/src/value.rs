//! Values and their types, and what a batch returns.

use crate::errors::Message;

/// The type of a result column or a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SqlType {
    Bit,
    TinyInt,
    SmallInt,
    Int,
    BigInt,
    Float,
    /// `decimal(precision, scale)`. LSNs are `numeric(25,0)`.
    Decimal {
        /// All digits, 1 to 38.
        precision: u8,
        /// The digits after the decimal point.
        scale: u8,
    },
    NChar(u16),
    /// `nvarchar(n)`: n counts characters, 1 to 4000.
    NVarChar(u16),
    NVarCharMax,
    VarChar(u16),
    VarCharMax,
    VarBinary(u16),
    VarBinaryMax,
    Guid,
    Date,
    DateTime,
    /// `datetime2(scale)`
    DateTime2(u8),
    /// `sql_variant`, the type that SERVERPROPERTY and SESSION_CONTEXT return.
    Variant,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// NULL of any type.
    Null,
    Bit(bool),
    /// A value of any integer type. The column has the exact type.
    Int(i64),
    Float(f64),
    /// A `decimal` without its decimal point. The column has the scale.
    Decimal(i128),
    /// A value of any character type.
    Text(String),
    /// A value of any binary type.
    Binary(Vec<u8>),
    Guid(uuid::Uuid),
    /// `datetime` and `datetime2`: microseconds since 1970-01-01, without a time zone.
    DateTime(i64),
}

/// The description of a result column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// Empty if the expression has no name.
    pub name: String,
    /// The type that clients see.
    pub kind: SqlType,
    /// Whether the column can contain NULL.
    pub nullable: bool,
}

/// A parameter of a procedure call or of a batch with parameters (`@p1`).
#[derive(Clone, Debug, PartialEq)]
pub struct Parameter {
    /// The name with its `@`. It is empty if the client passed the parameter by position.
    pub name: String,
    pub value: Value,
    /// The declared type.
    pub kind: SqlType,
    /// Whether the client passed it with OUTPUT.
    pub output: bool,
}

/// One part of the answer to a batch. The parts are in the order in which the client reads them.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    /// A complete result set.
    Rows {
        columns: Vec<Column>,
        /// One value per column in each row.
        rows: Vec<Vec<Value>>,
    },
    /// The end of a statement, with the number of rows if it changed data.
    Done(Option<u64>),
    Message(Message),
    /// The database context has changed, as after `USE`.
    Database(String),
    /// The return status of a procedure.
    ReturnStatus(i32),
    /// An output parameter of a procedure.
    ReturnValue(Parameter),
    /// The session ends without an error message. Only the last DONE tells of a failure.
    Severed,
}
