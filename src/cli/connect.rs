//! `kubectl quorate connect`: connection strings for a group, and how clients come to trust it.

use super::{
    Answer, KubeSession,
    screen::{as_paragraph, kubectl},
};
use crate::{
    api::{self, AvailabilityGroup},
    model::{GroupRole, group::ConnectionSecret},
    resources::{
        self,
        connection::{self, Address},
    },
};
use k8s_openapi::api::core::v1::Service;
use serde_json::json;

/// Everything that a client needs, except for login and password.
pub async fn connect(session: KubeSession, name: &str) -> Result<Answer, String> {
    let namespace = &session.namespace;
    let object: AvailabilityGroup = session.find(name).await?;
    let api::InForce { group, error, .. } = api::in_force(&object, None, "");
    let group = group.ok_or(error.unwrap_or_default())?;
    let is_online = object.status.as_ref().is_some_and(|status| {
        !status.databases.is_empty()
            && matches!(status.role, Some(GroupRole::Production | GroupRole::Follower))
    });
    let name = group.database_name().filter(|_| is_online).unwrap_or(&group.name);
    let [service, read_only] = name.client_services();
    let port = group.pods.read_write.port();
    let host = group.for_clients(&format!("{service}.{namespace}.svc"));
    let database =
        object.spec.databases.first().map_or("DATABASE", |database| database.name.as_str());
    let mut text = strings(&host, port, database, None);
    // Not everybody may read it.
    let service = session.get::<Service>(&service).await.ok().flatten();
    let addresses =
        service.and_then(|service| service.status?.load_balancer?.ingress).unwrap_or_default();
    let outside = addresses.into_iter().find_map(|address| address.hostname.or(address.ip));
    if let Some(address) = &outside {
        text += &format!(
            "\nFrom outside the cluster:\n\n{}",
            strings(address, port, database, Some(&host))
        );
    }
    let read_only = group.for_clients(&format!("{read_only}.{namespace}.svc"));
    let as_json = |to: &str, expected: Option<&str>| {
        let address = Address { host: to, port, database, expected, login: None };
        json!({ "host": to, "port": port, "jdbc": address.jdbc(), "dotnet": address.dotnet(), "odbc": address.odbc() })
    };
    let secrets = group.logins.iter().filter_map(|login| {
        Some(json!({ "login": login.name, "secret": login.connection.as_ref()?.name }))
    });
    let json = json!({
        "database": object.spec.databases.first().map(|database| &database.name),
        "readWrite": as_json(&host, None),
        "outside": outside.map(|address| as_json(&address, Some(&host))),
        "readOnly": connection::has_readable_secondary(&group)
            .then(|| json!({ "host": read_only, "port": group.pods.read_only.port() })),
        "connectionSecrets": Vec::from_iter(secrets),
        "caConfigMap": group.pods.tls_secret.is_none().then(|| resources::authority_name(&group)),
    });
    let readers = format!("{read_only}, port {}", group.pods.read_only.port());
    text += &match api::effective(&group).secondary_connections.as_str() {
        _ if !connection::has_readable_secondary(&group) => {
            "\nThe group has no readable secondary, so readers use the same address.\n".into()
        }
        "ReadIntentOnly" => {
            format!("\nFor read-only access, use {readers} with ApplicationIntent=ReadOnly.\n")
        }
        _ => format!("\nFor read-only access, use {readers}.\n"),
    };
    text += "\nAdd your login and its password.\n";
    for login in &group.logins {
        let line = |secret: &ConnectionSecret| {
            format!("Secret {} has all of this for login {}.\n", secret.name, login.name)
        };
        text.extend(login.connection.as_ref().map(line));
    }
    text += "\n";
    let Some(secret) = &group.pods.tls_secret else {
        let authority = resources::authority_name(&group);
        text += &as_paragraph(
            "Clients must trust the group's CA: through the system trust store for .NET and ODBC \
             on Linux, or the trustStore option for JDBC. To get the CA certificate:",
        );
        let command =
            kubectl(&format!("get cm {authority} -n {namespace} -o 'jsonpath={{.data.ca\\.crt}}'"));
        text += &format!("\n{command} > {authority}.crt\n");
        return Ok(Answer { text, json });
    };
    text += &as_paragraph(&format!(
        "Clients must trust the issuer of the certificate in Secret {secret}: see \"With a \
         certificate of your own\" in docs/guides/clients.md."
    ));
    Ok(Answer { text, json })
}

/// The connection strings that `docs/guides/clients.md` recommends and explains. `expected` is the
/// name in the server's certificate, if it is another one than `host`.
pub fn strings(host: &str, number: u16, database: &str, expected: Option<&str>) -> String {
    let address = Address { host, port: number, database, expected, login: None };
    format!(
        "JDBC:\n{}\n.NET:\n{}\nODBC 18, with SQL_ATTR_QUERY_TIMEOUT = 25 (pyodbc: connection.timeout \
         = 25):\n{}\n",
        address.jdbc(),
        address.dotnet(),
        address.odbc()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_adds_no_option_and_an_ipv6_address_is_no_port() {
        let text = strings("fd00::7", 1433, "a;b=}\"", None);
        for part in [
            "//;serverName=fd00::7;portNumber=1433;databaseName={a;b=}}\"};",
            "Database=\"a;b=}\"\"\";",
            "Database={a;b=}}\"};",
        ] {
            assert!(text.contains(part), "{part} is not in {text}");
        }
    }

    #[test]
    fn another_port_and_another_name_are_written_as_each_driver_wants_them() {
        let text = strings("10.0.0.7", 14330, "orders", Some("orders-rw.shop.svc"));
        for part in [
            "//10.0.0.7:14330;",
            ";hostNameInCertificate=orders-rw.shop.svc\n",
            "Server=10.0.0.7,14330;",
            ";Host Name In Certificate=orders-rw.shop.svc\n",
            ";HostnameInCertificate=orders-rw.shop.svc\n",
        ] {
            assert!(text.contains(part), "{part} is not in {text}");
        }
    }
}
