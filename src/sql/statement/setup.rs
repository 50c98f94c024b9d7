//! Sets an instance up, as the administrator. Every statement may run again.

use super::{
    Batch, Context, RunAs, Unbuildable, migration,
    name::{self, ENDPOINT},
    operator_logins::has_server_rights,
    password_list::{append_version, store_versions},
    role::{drop_certificate, locked, refuse_if},
};
use crate::{
    model::{
        LoginName, ReplicaName,
        backup::LOGIN,
        format::Format,
        group::ENDPOINT_PORT,
        name::{bracket, literal},
        passwords::{SEPARATOR, entry_name},
    },
    sql::{Secret, error::guard, is_hex},
};

/// Creates the operator's table, the master key, the instance's own certificate and the endpoint.
/// The migrations add the rest, and the operator's logins: once a probe can log in, it finds what
/// is left to do.
pub(super) fn provision(
    replica: &ReplicaName,
    context: &Context<'_>,
) -> Result<Batch, Unbuildable> {
    let [certificate, _] = name::own_certificates(replica);
    let text = [
        "SET XACT_ABORT ON;".to_string(),
        migration::refuse_too_new(),
        limit_parallelism(replica, context),
        "IF OBJECT_ID(N'master.dbo.quorate') IS NULL\n    CREATE TABLE master.dbo.quorate (name \
         sysname NOT NULL PRIMARY KEY, epoch bigint NOT NULL, settled nvarchar(max) NULL, \
         passwords nvarchar(max) NULL);"
            .to_string(),
        format!(
            "IF NOT EXISTS (SELECT 1 FROM sys.symmetric_keys AS k WHERE k.name = \
             N'##MS_DatabaseMasterKey##')\n    CREATE MASTER KEY ENCRYPTION BY PASSWORD = {};",
            literal((context.random)().reveal())
        ),
        format!(
            "IF NOT EXISTS (SELECT 1 FROM sys.certificates AS c WHERE c.name = {})\n    {}",
            literal(&certificate),
            own_certificate(&certificate, replica, context),
        ),
        endpoint(&certificate),
        migration::since(Format::FIRST.number, context)?,
    ];
    let text = Vec::from_iter(text.into_iter().filter(|line| !line.is_empty())).join("\n");
    Ok(Batch::new(RunAs::Admin, text).within(30))
}

/// SQL Server uses every processor of its node, whatever the CPU limit is (SQL Server docs, "Control
/// group v2 support"), so one parallel query could get the container throttled. A new instance
/// therefore starts with a limit, which people may change.
fn limit_parallelism(replica: &ReplicaName, context: &Context<'_>) -> String {
    /// What Microsoft recommends at most for one NUMA node.
    const MAX_PARALLELISM: u64 = 8;
    let group = context.group;
    let settings = group.replicas.get(replica).and_then(|mode| group.pods.by_mode.get(mode));
    let Some(processors) = settings.and_then(|it| it.processors()) else { return String::new() };
    format!(
        "\
IF OBJECT_ID(N'master.dbo.quorate') IS NULL
BEGIN
    EXEC sys.sp_configure N'show advanced options', 1;
    RECONFIGURE;
    EXEC sys.sp_configure N'max degree of parallelism', {};
    EXEC sys.sp_configure N'show advanced options', 0;
    RECONFIGURE;
END;",
        processors.clamp(1, MAX_PARALLELISM)
    )
}

/// The certificate outlives the volume that holds it. START_DATE lies in the past because clocks
/// may differ.
fn own_certificate(name: &str, replica: &ReplicaName, context: &Context<'_>) -> String {
    format!(
        "CREATE CERTIFICATE {} WITH SUBJECT = {}, START_DATE = '20200101', EXPIRY_DATE = \
         '20991231';",
        bracket(name),
        literal(&name::subject(replica, context.group.certificate_rotation.as_deref())),
    )
}

/// Gives the endpoint another certificate of its own. Open connections stay open. Partners have to
/// import the certificate before they connect again.
pub(super) fn rotate(replica: &ReplicaName, context: &Context<'_>) -> Batch {
    let [first, second] = name::own_certificates(replica);
    let exchange = |old: &str, new: &str| {
        // The grammar of ALTER ENDPOINT requires the role, too.
        let alter = |role: &str| {
            format!(
                "ALTER ENDPOINT {} FOR DATABASE_MIRRORING (AUTHENTICATION = CERTIFICATE {}, ROLE \
                 = {role});",
                bracket(ENDPOINT),
                bracket(new)
            )
        };
        format!(
            "\
BEGIN
    {}
    {}
    {}
    DROP CERTIFICATE {};
END",
            drop_certificate(new),
            own_certificate(new, replica, context),
            by_role(alter),
            bracket(old),
        )
    };
    let text = format!(
        "\
SET XACT_ABORT ON;
IF EXISTS (SELECT 1 FROM sys.database_mirroring_endpoints AS e
           JOIN sys.certificates AS c ON c.certificate_id = e.certificate_id
           WHERE e.name = {} AND c.name = {})
{}
ELSE
{};",
        literal(ENDPOINT),
        literal(&first),
        exchange(&first, &second),
        exchange(&second, &first),
    );
    Batch::new(RunAs::Admin, text).within(10)
}

/// Sets the passwords of the operator's logins, and finally stores the list of password versions.
/// If the batch is interrupted, either the old or the new password works at the next try.
pub(super) fn own_passwords(list: &str, context: &Context<'_>) -> Result<Batch, Unbuildable> {
    let admin = context.admin.ok_or(Unbuildable::NoAdministrator)?;
    let ours = [(name::ADMIN, admin), (name::ACT, context.act), (name::LOOK, context.look)];
    let mut lines = vec!["SET XACT_ABORT ON;".to_string()];
    lines.extend(ours.map(|(login, password)| alter_password(login, password)));
    lines.push(store_versions(&literal(list), &literal(list), &context.group.name));
    Ok(Batch::new(RunAs::Admin, lines.join("\n")))
}

/// Sets the password of `sa` or of an application's login, and appends the version of its Secret to
/// the stored list. A login with server permissions is changed only if that list has it already.
pub(super) fn password(
    login: &LoginName,
    version: &str,
    enables: bool,
    context: &Context<'_>,
) -> Result<Batch, Unbuildable> {
    let password = if login.as_str() == name::SA { context.sa } else { context.logins.get(login) };
    let entry = format!("{SEPARATOR}{} ", entry_name(login.as_str()));
    let mut lines = vec!["SET XACT_ABORT ON;".to_string()];
    if let Some(password) = password {
        if ![name::SA, LOGIN].contains(&login.as_str()) {
            let is_foreign = format!(
                "({}) AND NOT EXISTS (SELECT 1 FROM master.dbo.quorate AS q WHERE q.name = {} AND \
                 CHARINDEX({}, q.passwords) > 0) AND {}",
                has_server_rights(login.as_str()),
                context.group.name.literal(),
                literal(&entry),
                has_other_password(login.as_str(), password)
            );
            let message = format!(
                "login {} has server permissions, so Quorate does not adopt it. To fix: remove it \
                 from spec.logins, or set its password to the one in its Secret",
                login.quoted()
            );
            lines.push(refuse_if(&is_foreign, guard::TAKEN, &message));
        }
        lines.push(alter_password(login.as_str(), password));
    }
    if enables {
        let (text, quoted) = (login.literal(), login.quoted());
        lines.push(format!("IF SUSER_ID({text}) IS NOT NULL\n    ALTER LOGIN {quoted} ENABLE;"));
    }
    lines.push(append_version(&entry_name(login.as_str()), version, context));
    Ok(Batch::new(RunAs::Admin, lines.join("\n")))
}

fn has_other_password(login: &str, password: &Secret) -> String {
    format!(
        "EXISTS (SELECT 1 FROM sys.sql_logins AS l WHERE l.name = {} AND PWDCOMPARE({}, \
         l.password_hash) = 0)",
        literal(login),
        literal(password.reveal())
    )
}

/// A password that is already set is not set again, because SQL Server may refuse it as used before
/// (SQL Server docs, "Password policy", 2025 on Linux).
fn alter_password(login: &str, password: &Secret) -> String {
    format!(
        "IF {}\n    ALTER LOGIN {} WITH PASSWORD = {};",
        has_other_password(login, password),
        bracket(login),
        literal(password.reveal())
    )
}

/// The operator falls back on `sa` while its own administrator is refused, and must not lock itself
/// out then.
pub(super) fn disable_sa() -> Batch {
    let is_needed = format!("SUSER_SNAME() <> {}", literal(name::ADMIN));
    let message =
        format!("{} cannot log in. To fix: disable it, and Quorate sets it up again", name::ADMIN);
    let guard = refuse_if(&is_needed, guard::TAKEN, &message);
    Batch::new(RunAs::Admin, format!("{guard}\nALTER LOGIN {} DISABLE;", bracket(name::SA)))
}

/// Creates the endpoint. Express only accepts the role WITNESS (engine edition 4).
fn endpoint(certificate: &str) -> String {
    let create = |role: &str| {
        format!(
            "CREATE ENDPOINT {} STATE = STARTED AS TCP (LISTENER_PORT = {ENDPOINT_PORT}) FOR \
             DATABASE_MIRRORING (ROLE = {role}, AUTHENTICATION = CERTIFICATE {}, ENCRYPTION = \
             REQUIRED ALGORITHM AES);",
            bracket(ENDPOINT),
            bracket(certificate)
        )
    };
    format!(
        "IF NOT EXISTS (SELECT 1 FROM sys.database_mirroring_endpoints AS e WHERE e.name = \
         {})\nBEGIN\n    {}\nEND;",
        literal(ENDPOINT),
        by_role(create),
    )
}

/// A statement with the role that this edition allows. An Express instance holds no data.
fn by_role(statement: impl Fn(&str) -> String) -> String {
    format!(
        "IF CAST(SERVERPROPERTY('EngineEdition') AS int) = 4\n        {}\n    ELSE\n        {}",
        statement("WITNESS"),
        statement("ALL")
    )
}

/// Creates a partner's login, user and certificate. A new partner may connect. One that was denied
/// stays so, and gets no certificate. `quorate_act` may drop the certificate again.
pub(super) fn import(
    partner: &ReplicaName,
    certificate: &str,
    context: &Context<'_>,
) -> Result<Batch, Unbuildable> {
    if !is_hex(certificate) {
        return Err(Unbuildable::NotHex("certificate"));
    }
    let name = name::partner(partner);
    let quoted = bracket(&name);
    let text = literal(&name);
    let password = literal((context.random)().reveal());
    let lines = [
        format!(
            "\
IF SUSER_ID({text}) IS NULL
BEGIN
    CREATE LOGIN {quoted} WITH PASSWORD = {password}, CHECK_POLICY = OFF;
    GRANT CONNECT ON ENDPOINT::{} TO {quoted};
END;
IF USER_ID({text}) IS NULL
    CREATE USER {quoted} FOR LOGIN {quoted};",
            bracket(ENDPOINT)
        ),
        drop_certificate(&name),
        format!(
            "\
IF NOT EXISTS (SELECT 1 FROM sys.server_permissions AS p
               WHERE p.grantee_principal_id = SUSER_ID({text}) AND p.class_desc = N'ENDPOINT' AND p.state = N'D')
BEGIN
    CREATE CERTIFICATE {quoted} AUTHORIZATION {quoted} FROM BINARY = 0x{certificate};
    GRANT CONTROL ON CERTIFICATE::{quoted} TO {};
END;",
            bracket(name::ACT)
        ),
    ];
    Ok(locked(RunAs::Admin, &lines).within(10))
}
