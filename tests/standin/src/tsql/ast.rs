//! The statements that the parser produces. Queries and expressions stay in sqlparser's tree, which
//! [`super::emit`] translates for SQLite.
//!
//! The first comment line of each variant of a statement, up to a colon, is its label in
//! CONFORMANCE.md.

use super::emit::Written;
use crate::{
    backup::chain::DatabaseFile,
    ddl::{BackupStatement, Given, GroupStatement, HadrStatement, Media},
    value::SqlType,
};
use sqlparser::ast::{Delete, Expr, Insert, Query, Update};

/// A statement and the line on which it begins.
#[derive(Clone, Debug)]
pub struct Located {
    /// The line in the batch, counted from 1.
    pub line: u32,
    pub statement: Statement,
}

/// The name of an object in up to three parts: database, schema, object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObjectName {
    pub database: Option<String>,
    pub schema: Option<String>,
    pub name: String,
}

/// An argument of EXEC.
#[derive(Clone, Debug)]
pub struct Argument {
    /// `@name`, if the argument has a name.
    pub name: Option<String>,
    pub value: Expr,
    /// With OUTPUT: the variable that receives the value.
    pub output: Option<String>,
}

/// What EXEC runs.
#[derive(Clone, Debug)]
pub enum Callee {
    Procedure(ObjectName),
    /// `EXEC (N'text')`
    Text(Expr),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionStatement {
    /// BEGIN TRANSACTION
    Begin,
    /// COMMIT
    Commit,
    /// ROLLBACK
    Rollback,
}

/// A column in CREATE TABLE.
#[derive(Clone, Debug)]
pub struct ColumnDefinition {
    pub name: String,
    pub kind: SqlType,
    /// Whether the column is NOT NULL. Columns of a primary key always are.
    pub not_null: bool,
    /// `IDENTITY(seed, increment)`
    pub identity: Option<(i64, i64)>,
    pub default: Option<Expr>,
}

/// A constraint in CREATE TABLE.
#[derive(Clone, Debug)]
pub struct Constraint {
    pub name: Option<String>,
    pub kind: ConstraintKind,
}

#[derive(Clone, Debug)]
pub enum ConstraintKind {
    PrimaryKey(Vec<String>),
    Unique(Vec<String>),
    /// FOREIGN KEY: the columns, the other table, and the columns there.
    ForeignKey(Vec<String>, ObjectName, Vec<String>),
    Check(Expr),
}

/// Whether a statement creates an object, changes an existing one, or does either.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Definition {
    /// CREATE: the object must not exist.
    Create,
    /// CREATE OR ALTER
    CreateOrAlter,
    /// ALTER: the object must exist.
    Alter,
}

/// Statements about tables and other objects of a database.
#[derive(Clone, Debug)]
pub enum ObjectStatement {
    /// CREATE TABLE
    CreateTable { name: ObjectName, columns: Vec<ColumnDefinition>, constraints: Vec<Constraint> },
    /// DROP TABLE | VIEW | PROCEDURE
    Drop { what: &'static str, if_exists: bool, names: Vec<ObjectName> },
    /// ALTER TABLE ADD column
    AddColumn { table: ObjectName, column: ColumnDefinition },
    /// ALTER TABLE DROP COLUMN
    DropColumn { table: ObjectName, columns: Vec<String> },
    /// CREATE INDEX
    CreateIndex { name: String, table: ObjectName, unique: bool, columns: Vec<String> },
    /// DROP INDEX
    DropIndex { name: String, table: ObjectName, if_exists: bool },
    /// CREATE VIEW
    CreateView { name: ObjectName, how: Definition, query: Box<Query> },
    /// CREATE PROCEDURE: `text` is its body.
    CreateProcedure {
        name: ObjectName,
        how: Definition,
        parameters: Vec<ProcedureParameter>,
        text: String,
    },
    /// TRUNCATE TABLE
    Truncate(ObjectName),
    /// CREATE SCHEMA
    CreateSchema(String),
}

#[derive(Clone, Debug)]
pub struct ProcedureParameter {
    /// The name with its `@`.
    pub name: String,
    pub kind: SqlType,
    pub default: Option<Expr>,
    pub output: bool,
}

/// What a permission is granted on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Securable {
    Server,
    /// `ENDPOINT::name`
    Endpoint(String),
    /// `AVAILABILITY GROUP::name`
    Group(String),
    /// `LOGIN::name`
    Login(String),
    /// `CERTIFICATE::name`
    Certificate(String),
    Database(Option<String>),
    /// `SCHEMA::name`
    Schema(String),
    Object(ObjectName),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    Grant,
    Deny,
    Revoke,
}

/// The options of CREATE LOGIN and ALTER LOGIN.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoginOptions {
    /// The password in clear text.
    pub password: Option<String>,
    /// `PASSWORD = 0x.. HASHED`
    pub hashed: Option<Vec<u8>>,
    /// `SID = 0x..`
    pub sid: Option<Vec<u8>>,
    pub default_database: Option<String>,
    pub default_language: Option<String>,
    pub check_policy: Option<bool>,
    pub check_expiration: Option<bool>,
    /// `NAME = ..`: the new name.
    pub name: Option<String>,
    /// `true`: ENABLE. `false`: DISABLE.
    pub enable: Option<bool>,
    /// `FROM CERTIFICATE`
    pub certificate: Option<String>,
    pub must_change: bool,
    pub unlock: bool,
}

/// The options of CREATE ENDPOINT and ALTER ENDPOINT. `None`: the statement does not mention the
/// option.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EndpointOptions {
    /// STARTED | STOPPED | DISABLED
    pub state: Option<String>,
    /// `LISTENER_PORT`
    pub port: Option<u16>,
    /// `AUTHENTICATION = CERTIFICATE name`
    pub certificate: Option<String>,
    /// ALL | PARTNER | WITNESS
    pub role: Option<String>,
    /// `ENCRYPTION = ..`
    pub encryption: Option<String>,
}

/// Where a new certificate comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CertificateSource {
    /// SQL Server creates a self-signed certificate.
    New { subject: String, start: Option<String>, expiry: Option<String> },
    /// `FROM BINARY = 0x..`. The private key comes with the password that encrypts it.
    Binary { der: Vec<u8>, key: Option<(Vec<u8>, String)> },
}

/// Statements about the principals, keys, certificates and endpoints of the server or a database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SecurityStatement {
    /// CREATE LOGIN
    CreateLogin(String, LoginOptions),
    /// CREATE LOGIN .. FROM WINDOWS
    CreateWindowsLogin(String),
    /// CREATE LOGIN .. FROM EXTERNAL PROVIDER
    CreateExternalLogin,
    /// ALTER LOGIN
    AlterLogin(String, LoginOptions),
    /// DROP LOGIN
    DropLogin(String),
    /// CREATE USER: name, login (None: WITHOUT LOGIN).
    CreateUser(String, Option<String>),
    /// CREATE USER .. WITH PASSWORD: name, password.
    CreateContainedUser(String, String),
    /// ALTER USER: name, new login, new name.
    AlterUser(String, Option<String>, Option<String>),
    /// DROP USER
    DropUser { name: String, if_exists: bool },
    /// CREATE ROLE
    CreateRole(String),
    /// DROP ROLE
    DropRole { name: String, if_exists: bool },
    /// ALTER ROLE: the role, the member, and whether the member is added (`true`) or dropped
    /// (`false`).
    AlterRole(String, String, bool),
    /// ALTER SERVER ROLE
    AlterServerRole(String, String, bool),
    /// CREATE SERVER ROLE
    CreateServerRole(String),
    /// DROP SERVER ROLE
    DropServerRole(String),
    /// GRANT, DENY, REVOKE
    Permission {
        verb: Verb,
        permissions: Vec<String>,
        on: Option<Securable>,
        principals: Vec<String>,
        grant_option: bool,
    },
    /// CREATE MASTER KEY
    CreateMasterKey(Option<String>),
    /// DROP MASTER KEY
    DropMasterKey,
    /// OPEN / CLOSE / ALTER MASTER KEY, which change nothing here.
    KeepMasterKey,
    /// CREATE CERTIFICATE: name, owner.
    CreateCertificate(String, Option<String>, CertificateSource),
    /// CREATE CERTIFICATE .. FROM FILE: name, owner, file, and the file and password of the private
    /// key.
    LoadCertificate(String, Option<String>, String, Option<(String, String)>),
    /// BACKUP CERTIFICATE .. TO FILE
    SaveCertificate(String, String, Option<(String, String)>),
    /// ALTER CERTIFICATE: the private key and its password. `None`: REMOVE PRIVATE KEY.
    AlterCertificate(String, Option<(Vec<u8>, String)>),
    /// DROP CERTIFICATE
    DropCertificate { name: String, if_exists: bool },
    /// CREATE CREDENTIAL: name, identity, secret.
    CreateCredential(String, String, String),
    /// ALTER CREDENTIAL
    AlterCredential(String, String, String),
    /// DROP CREDENTIAL
    DropCredential(String),
    /// CREATE ENDPOINT
    CreateEndpoint(String, EndpointOptions),
    /// ALTER ENDPOINT
    AlterEndpoint(String, EndpointOptions),
    /// DROP ENDPOINT
    DropEndpoint(String),
    /// ALTER AUTHORIZATION ON securable TO principal
    AlterAuthorization(Securable, String),
}

/// The login with whose permissions a trigger runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RunsAs {
    /// The login that causes the trigger to run.
    Caller,
    /// The login that creates the trigger.
    Creator,
    /// This login.
    Login(String),
}

/// Statements about triggers of the server, and one that creates a trigger in a database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TriggerStatement {
    /// CREATE TRIGGER .. ON ALL SERVER FOR LOGON: the body, and the text of the whole statement.
    Create { name: String, how: Definition, runs_as: RunsAs, body: String, text: String },
    /// CREATE TRIGGER .. ON DATABASE: the events and the body.
    CreateInDatabase { name: String, how: Definition, events: Vec<String>, body: String },
    /// DROP TRIGGER .. ON ALL SERVER
    Drop { names: Vec<String>, if_exists: bool },
    /// ENABLE TRIGGER .. ON ALL SERVER: an empty list means ALL.
    Enable(Vec<String>),
    /// DISABLE TRIGGER .. ON ALL SERVER: an empty list means ALL.
    Disable(Vec<String>),
}

/// Statements about whole databases.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DatabaseStatement {
    /// CREATE DATABASE
    Create(String, Vec<DatabaseFile>),
    /// ALTER DATABASE MODIFY NAME
    Rename(String, String),
    /// ALTER DATABASE ADD FILE
    AddFiles(String, Vec<DatabaseFile>),
    /// ALTER DATABASE SET READ_ONLY, SINGLE_USER and their like: `ends_sessions` is WITH ROLLBACK.
    Access { name: String, option: String, ends_sessions: bool },
    /// ALTER DATABASE SET AUTO_CLOSE
    AutoClose(String, bool),
    /// DROP DATABASE
    Drop { names: Vec<String>, if_exists: bool },
    /// CHECKPOINT of the session's database
    Checkpoint,
    /// ALTER DATABASE SET RECOVERY: `true` means FULL.
    Recovery(String, bool),
    /// ALTER DATABASE SET HADR
    Hadr(String, HadrStatement),
    /// ALTER DATABASE SET options that change nothing here.
    Ignored(String),
    /// ALTER DATABASE SET options that a database in a group cannot have.
    Outside(String, String),
    /// DBCC CHECKDB: `quiet` means WITH NO_INFOMSGS.
    Check { database: Option<Given>, quiet: bool },
    /// UPDATE STATISTICS of a table
    Statistics(ObjectName),
    /// CREATE DATABASE ENCRYPTION KEY: the certificate, and the length of the key in bits.
    CreateKey(String, u16),
    /// ALTER DATABASE ENCRYPTION KEY: another certificate, and the length of a regenerated key.
    AlterKey(Option<String>, Option<u16>),
    /// DROP DATABASE ENCRYPTION KEY
    DropKey,
    /// ALTER DATABASE SET ENCRYPTION
    Encryption(String, bool),
    /// RECONFIGURE: `true` means WITH OVERRIDE.
    Reconfigure(bool),
    /// ALTER DATABASE SET CONTAINMENT
    Containment(String, bool),
    /// ALTER DATABASE SET DELAYED_DURABILITY
    DelayedDurability(String, u8),
    /// ALTER DATABASE SET TRUSTWORTHY
    Trustworthy(String, bool),
}

#[derive(Clone, Debug)]
pub enum CursorStatement {
    /// DECLARE c CURSOR: `counted` means that `@@CURSOR_ROWS` shows the number of rows.
    Declare { name: String, local: bool, counted: bool, query: Box<Query> },
    /// OPEN
    Open(String),
    /// FETCH: without INTO, the client receives the row.
    Fetch(String, Vec<String>),
    /// CLOSE
    Close(String),
    /// DEALLOCATE
    Deallocate(String),
}

#[derive(Clone, Debug)]
pub enum Statement {
    /// BEGIN .. END
    Block(Vec<Located>),
    /// IF .. ELSE
    If { condition: Expr, then: Box<Located>, otherwise: Option<Box<Located>> },
    /// WHILE
    While { condition: Expr, body: Box<Located> },
    /// BREAK
    Break,
    /// A label: its name in lower case.
    Label(String),
    /// GOTO
    Goto(String),
    /// CONTINUE
    Continue,
    /// RETURN
    Return(Option<Expr>),
    /// BEGIN TRY .. BEGIN CATCH
    Try { body: Vec<Located>, catch: Vec<Located> },
    /// THROW: without arguments it is only allowed inside CATCH.
    Throw(Option<(Expr, Expr, Expr)>),
    /// RAISERROR: message, severity, state, arguments.
    RaiseError(Vec<Expr>),
    /// PRINT
    Print(Expr),
    /// DECLARE
    Declare(Vec<(String, SqlType, Option<Expr>)>),
    /// DECLARE @t TABLE (..)
    DeclareTable(String, Vec<ColumnDefinition>, Vec<Constraint>),
    /// SET @x = expr
    SetVariable(String, Expr),
    /// SET option ON | OFF | value
    SetOption(Vec<String>, String),
    /// EXEC
    Execute { into: Option<String>, callee: Callee, arguments: Vec<Argument> },
    /// EXECUTE AS USER: `for_good` means WITH NO REVERT.
    ExecuteAs { user: String, for_good: bool },
    /// REVERT
    Revert,
    /// WAITFOR DELAY
    Wait(Expr),
    /// USE
    Use(String),
    /// KILL
    Kill(i64),
    /// SHUTDOWN
    Shutdown,
    /// Transactions
    Transaction(TransactionStatement),
    /// SELECT
    Query(Box<Written>),
    /// INSERT
    Insert(Box<Insert>),
    /// INSERT .. EXEC: the INSERT has one row, which stands for the rows that the second statement
    /// returns.
    InsertExecute(Box<Insert>, Box<Statement>),
    /// UPDATE
    Update(Box<Update>),
    /// DELETE
    Delete(Box<Delete>),
    /// Cursors
    Cursor(CursorStatement),
    /// Objects of a database
    Object(ObjectStatement),
    /// Security
    Security(SecurityStatement),
    /// Triggers of the server
    Trigger(TriggerStatement),
    /// Databases
    Database(DatabaseStatement),
    /// Backups
    Backup(BackupStatement, Media),
    /// Availability groups
    Group(String, GroupStatement),
}
