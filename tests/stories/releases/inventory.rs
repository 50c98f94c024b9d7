//! Lists what Quorate has stored, one line for each thing on which another version may depend.

use super::run_on;
use crate::stage::Stage;
use quorate::{
    controller::Trust,
    decide::{
        backup::receipt::{self, Files, Header, Receipt},
        distributed,
        observation::twin::{Heartbeat, Row},
        upgrade,
    },
    model::{
        DatabaseName, GroupName,
        backup::{BackupKind, BackupReport, JobOutcome, PodOrder},
        group::Pods,
        twin,
    },
    sql::{Secret, script, statement::managed::tables::SnapshotDocument},
};
use schemars::{JsonSchema, generate::SchemaSettings};
use serde_json::Value;
use std::collections::BTreeSet;

const CATALOG: &str = "
SELECT CONCAT(N'column ', t.name, N'.', c.name, N': type ', c.system_type_id, N', length ', c.max_length, N', nullable ', c.is_nullable)
FROM sys.tables AS t JOIN sys.columns AS c ON c.object_id = t.object_id WHERE t.name LIKE N'quorate%';
SELECT CONCAT(N'login ', p.name, N': sysadmin ', IS_SRVROLEMEMBER(N'sysadmin', p.name))
FROM sys.server_principals AS p WHERE p.name LIKE N'quorate%';
SELECT CONCAT(N'right of ', p.name, N': ', s.permission_name, N' on ', s.class_desc)
FROM sys.server_principals AS p JOIN sys.server_permissions AS s ON s.grantee_principal_id = p.principal_id
WHERE p.name LIKE N'quorate%';
SELECT CONCAT(N'right of ', p.name, N': ', d.permission_name, N' on ', d.class_desc, N' ', t.name)
FROM sys.database_principals AS p JOIN sys.database_permissions AS d ON d.grantee_principal_id = p.principal_id
LEFT JOIN sys.tables AS t ON d.class = 1 AND t.object_id = d.major_id WHERE p.name LIKE N'quorate%';
SELECT CONCAT(N'role ', r.name, N': ', p.name) FROM sys.database_role_members AS m
JOIN sys.database_principals AS r ON r.principal_id = m.role_principal_id
JOIN sys.database_principals AS p ON p.principal_id = m.member_principal_id WHERE p.name LIKE N'quorate%';
SELECT CONCAT(N'certificate ', c.name) FROM sys.certificates AS c WHERE c.name LIKE N'quorate%';
SELECT CONCAT(N'endpoint ', e.name) FROM sys.database_mirroring_endpoints AS e;
SELECT CONCAT(N'trigger ', m.definition) FROM sys.server_sql_modules AS m;";

/// Tables, logins, rights, certificates and triggers.
pub async fn of_instance(stage: &Stage, pod: &str) -> BTreeSet<String> {
    lines(stage, pod, CATALOG).await
}

/// The marks of an upgrade.
pub async fn of_database(stage: &Stage, pod: &str) -> BTreeSet<String> {
    lines(
        stage,
        pod,
        "SELECT CONCAT(N'extended property ', p.name) FROM orders.sys.extended_properties AS p;",
    )
    .await
}

async fn lines(stage: &Stage, pod: &str, query: &str) -> BTreeSet<String> {
    let rows = run_on(stage, pod, query).await.into_iter().flatten();
    rows.map(|row| row.get::<&str, _>(0).unwrap().split_whitespace().collect::<Vec<_>>().join(" "))
        .collect()
}

/// The names of Quorate's objects, their keys, labels, finalizers and owners, and the fields that
/// cannot be changed.
pub fn of_objects(stage: &Stage) -> BTreeSet<String> {
    const KEYS: [&str; 4] =
        ["/data", "/metadata/labels", "/metadata/annotations", "/spec/template/metadata/labels"];
    const VALUES: [&str; 7] = [
        "/type",
        "/metadata/finalizers",
        "/metadata/ownerReferences/0/kind",
        "/spec/selector/matchLabels",
        "/spec/serviceName",
        "/spec/podManagementPolicy",
        "/spec/volumeClaimTemplates/0/metadata",
    ];
    let mut lines = BTreeSet::new();
    for (key, object, _) in stage.plane.api.save().objects {
        let is_made = object["metadata"]["labels"]["app.kubernetes.io/managed-by"] == "quorate";
        if !is_made && !key.resource.ends_with("quorate.dev") {
            continue;
        }
        let name = key.name.replace("orders-v2", "orders").replace("orders-east", "orders");
        let name = format!("{} {}", key.resource, name.trim_end_matches(char::is_numeric));
        for field in KEYS {
            let keys = object
                .pointer(field)
                .and_then(Value::as_object)
                .into_iter()
                .flat_map(|map| map.keys());
            lines.extend(keys.map(|key| format!("{name}: {field} has {key}")));
        }
        lines.extend(
            VALUES
                .iter()
                .filter_map(|field| Some(format!("{name}: {field} is {}", object.pointer(field)?))),
        );
    }
    lines
}

/// Names and hashes that another version has to compute in the same way.
pub fn of_names() -> [String; 8] {
    let group = GroupName::new("orders").unwrap();
    let database = DatabaseName::new("Sales 2").unwrap();
    let files = Files::new(jiff::Timestamp::UNIX_EPOCH, BackupKind::Full, 7, 2, 0x9f3a);
    let receipt =
        Receipt { keep: Some(30), forced: true, ..Receipt::new(files, &Header::default()) };
    [
        format!("bucket: folder {}", receipt::folder(&group, "0123abcd", &database, "id")),
        format!("bucket: files {:?}", receipt.files.names()),
        format!("bucket: receipt {}", receipt.name()),
        format!("link of an upgrade {}", distributed::link_name("uid", 1)),
        format!("link of a later attempt {}", distributed::link_name("uid", 2)),
        format!("link of twins {}", twin::link_name(1)),
        format!(
            "password {}",
            quorate::sql::password_on("orders-0", &Secret::new("secret")).reveal()
        ),
        format!("hash of a script {}", script::sha256([("1.sql", "SELECT 1;")])),
    ]
}

/// Every field of the statuses, and of the JSON that is stored elsewhere.
pub fn of_documents() -> BTreeSet<String> {
    fn schema<T: JsonSchema>() -> Value {
        let settings =
            SchemaSettings::openapi3().with(|settings| settings.inline_subschemas = true);
        settings.into_generator().into_root_schema_for::<T>().to_value()
    }
    let mut lines = BTreeSet::new();
    for (_, crd) in quorate::api::crds().unwrap() {
        let status =
            &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["status"];
        add_fields(
            &format!("{} status", crd["spec"]["names"]["kind"].as_str().unwrap()),
            status,
            &mut lines,
        );
    }
    for (name, schema) in [
        ("RollingUpgrade status.record", schema::<upgrade::Record>()),
        ("twin row", schema::<Row>()),
        ("twin heartbeat", schema::<Heartbeat>()),
        ("backup order", schema::<PodOrder>()),
        ("backup report", schema::<BackupReport>()),
        ("backup outcome", schema::<JobOutcome>()),
        ("backup receipt", schema::<Header>()),
        ("old settings", schema::<Pods>()),
        ("TLS history", schema::<Trust>()),
        ("snapshot of server objects", schema::<SnapshotDocument>()),
    ] {
        add_fields(name, &schema, &mut lines);
    }
    lines
}

/// The line of an object names its required fields, so that one more does not count as growth.
fn add_fields(path: &str, schema: &Value, lines: &mut BTreeSet<String>) {
    let list = |keyword: &str| schema[keyword].as_array().into_iter().flatten();
    if let Some(kind) = schema["type"].as_str() {
        let required: BTreeSet<_> =
            list("required").filter_map(Value::as_str).map(|name| format!(" {name}")).collect();
        lines.insert(format!("{path}: {kind}{}", required.into_iter().collect::<String>()));
    }
    lines.extend(list("enum").map(|value| format!("{path} may be {value}")));
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        add_fields(&format!("{path}.{name}"), field, lines);
    }
    for (place, item) in list("items").enumerate() {
        add_fields(&format!("{path}[{place}]"), item, lines);
    }
    for items in
        [&schema["items"], &schema["additionalProperties"]].into_iter().filter(|it| it.is_object())
    {
        add_fields(&format!("{path}[]"), items, lines);
    }
    ["oneOf", "anyOf", "allOf"]
        .into_iter()
        .flat_map(list)
        .for_each(|variant| add_fields(path, variant, lines));
}
