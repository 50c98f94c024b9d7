//! Connection strings, and the Secret from which an application connects. Its keys are those of the
//! Service Binding specification where that has one, and `jdbc-url` is Spring Cloud Bindings'.

use super::{PASSWORD, merged, own_secret};
use crate::model::{
    Group, GroupName, LoginName, SecondaryConnections, group::ConnectionSecret, service::SQL_PORT,
};
use k8s_openapi::{ByteString, api::core::v1::Secret};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The type of such a Secret. Quorate overwrites no Secret of another one.
pub const TYPE: &str = "servicebinding.io/sqlserver";
pub const DATABASE: &str = "database";
pub const USERNAME: &str = "username";

/// Where a client connects. The strings have the timeouts that `docs/guides/clients.md` explains.
pub struct Address<'a> {
    pub host: &'a str,
    pub port: u16,
    pub database: &'a str,
    /// The name in the server's certificate, if it is another one than `host`.
    pub expected: Option<&'a str>,
    /// User name and password.
    pub login: Option<[&'a str; 2]>,
}

impl Address<'_> {
    pub fn jdbc(&self) -> String {
        // It takes an IPv6 address only as a property (SQL Server docs, "Building the connection
        // URL").
        let server = match self.host.contains(':') {
            true => format!(";serverName={};portNumber={}", self.host, self.port),
            false => self.server(':'),
        };
        format!(
            "jdbc:sqlserver://{server};databaseName={};loginTimeout=15;queryTimeout=25;\
             socketTimeout=30000;encrypt=true{}",
            braced(self.database),
            self.rest(["hostNameInCertificate", "user", "password"], braced)
        )
    }

    pub fn dotnet(&self) -> String {
        format!(
            "Server={};Database={};Connect Timeout=15;Command Timeout=25;ConnectRetryCount=3;Encrypt=True{}",
            self.server(','),
            quoted(self.database),
            self.rest(["Host Name In Certificate", "User ID", "Password"], quoted)
        )
    }

    pub fn odbc(&self) -> String {
        format!("Driver={{ODBC Driver 18 for SQL Server}};{}", self.mssql_python())
    }

    /// It brings its own ODBC driver, and refuses a string that names one.
    fn mssql_python(&self) -> String {
        format!(
            "Server={};Database={};ConnectRetryCount=3{}",
            self.server(','),
            braced(self.database),
            self.rest(["HostnameInCertificate", "UID", "PWD"], braced)
        )
    }

    /// In the form that go-mssqldb reads.
    fn uri(&self) -> String {
        let encoded = |text| utf8_percent_encode(text, NON_ALPHANUMERIC);
        let [user, password] = self.login.unwrap_or_default().map(encoded);
        format!(
            "sqlserver://{user}:{password}@{}:{}?database={}&encrypt=true&connection+timeout=30",
            self.host,
            self.port,
            encoded(self.database)
        )
    }

    fn server(&self, separator: char) -> String {
        let port = (self.port != SQL_PORT).then(|| format!("{separator}{}", self.port));
        format!("{}{}", self.host, port.unwrap_or_default())
    }

    /// The options of these names for the expected host, the user and the password.
    fn rest(&self, options: [&str; 3], quote: fn(&str) -> String) -> String {
        let [user, password] = self.login.map_or([None; 2], |login| login.map(Some));
        let all = options.into_iter().zip([self.expected, user, password]);
        all.filter_map(|(option, value)| Some(format!(";{option}={}", quote(value?)))).collect()
    }
}

fn is_plain(text: &str) -> bool {
    text.chars().all(|c| c.is_alphanumeric() || "_-.".contains(c))
}

fn braced(text: &str) -> String {
    if is_plain(text) { text.into() } else { format!("{{{}}}", text.replace('}', "}}")) }
}

fn quoted(text: &str) -> String {
    if is_plain(text) { text.into() } else { format!("\"{}\"", text.replace('"', "\"\"")) }
}

/// The password in the connection strings of a Secret. A user may have typed another one into key
/// `password`.
pub fn password_in_strings(secret: &Secret) -> Option<String> {
    let uri = str::from_utf8(&secret.data.as_ref()?.get("uri")?.0).ok()?;
    let (login, _) = uri.strip_prefix("sqlserver://")?.split_once('@')?;
    let (_, password) = login.split_once(':')?;
    Some(percent_decode_str(password).decode_utf8().ok()?.into())
}

/// Whether Service `-ro` can lead anywhere. Otherwise readers are sent to the primary.
pub fn has_readable_secondary(group: &Group) -> bool {
    group.data_replicas() > 1 && group.secondary_connections != SecondaryConnections::No
}

/// Whether a Secret has the primary's Service for readers, too.
pub fn sends_readers_to_primary(secret: &Secret) -> bool {
    let value = |key| secret.data.as_ref()?.get(key);
    value("host").is_some() && value("host") == value("read-only-host")
}

/// `services` is the name of the Services to which it leads.
pub fn secret(
    group: &Group,
    services: &GroupName,
    (login, wanted): (&LoginName, &ConnectionSecret),
    password: &str,
    authorities: &str,
    reads_from_secondary: bool,
) -> Value {
    let [host, read_only] = services
        .client_services()
        .map(|it| group.for_clients(&format!("{it}.{}.svc", group.namespace)));
    let (read_only, read_only_port) = match reads_from_secondary {
        true => (read_only, group.pods.read_only.port()),
        false => (host.clone(), group.pods.read_write.port()),
    };
    let address = Address {
        host: &host,
        port: group.pods.read_write.port(),
        database: &wanted.database,
        expected: None,
        login: Some([login.as_str(), password]),
    };
    let data = [
        ("type", "sqlserver".into()),
        ("provider", "quorate".into()),
        ("host", host.clone()),
        ("port", address.port.to_string()),
        ("read-only-host", read_only),
        ("read-only-port", read_only_port.to_string()),
        (DATABASE, wanted.database.clone()),
        (USERNAME, login.to_string()),
        (PASSWORD, password.into()),
        ("ca.crt", authorities.into()),
        ("certificates", authorities.into()),
        ("uri", address.uri()),
        ("jdbc-url", address.jdbc()),
        ("dotnet", address.dotnet()),
        ("odbc", address.odbc()),
        ("mssql-python", address.mssql_python()),
    ];
    let data = BTreeMap::from(data.map(|(key, value)| (key, ByteString(value.into_bytes()))));
    let mut group = group.clone();
    group.pods.labels.extend(wanted.labels.clone());
    group.pods.annotations.extend(wanted.annotations.clone());
    merged(own_secret(&group, &wanted.name), json!({ "type": TYPE, "data": data }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_adds_no_option() {
        let login = Some(["a b", "x;y=}\"@/"]);
        let address = Address { host: "h", port: 1433, database: "d&e", expected: None, login };
        assert!(address.jdbc().ends_with(";user={a b};password={x;y=}}\"@/}"));
        assert!(address.odbc().ends_with(";UID={a b};PWD={x;y=}}\"@/}"));
        assert!(address.dotnet().ends_with(";User ID=\"a b\";Password=\"x;y=}\"\"@/\""));
        let start = "sqlserver://a%20b:x%3By%3D%7D%22%40%2F@h:1433?database=d%26e&encrypt=true";
        assert!(address.uri().starts_with(start), "{}", address.uri());
    }
}
