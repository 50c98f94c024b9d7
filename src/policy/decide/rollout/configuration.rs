//! Mistakes in `spec.configuration`. Quorate writes `mssql.conf` itself, so `mssql-conf` cannot
//! refuse them.

use crate::{decide::diagnose::list, model::Message};
use std::collections::BTreeMap;

type Configuration = BTreeMap<String, String>;

/// What a setting takes.
#[derive(Clone, Copy)]
enum Values {
    Boolean,
    Number,
    DumpType,
    TlsVersions,
    Any,
}

/// The keys of [`SETTINGS`].
pub fn known_keys() -> impl Iterator<Item = &'static str> {
    SETTINGS.iter().map(|(key, _)| *key)
}

/// The settings that a spec may have (SQL Server docs, "Configure SQL Server on Linux with the
/// mssql-conf tool"; section `control` is from the performance best practices for Linux). `*`
/// stands for any ending.
const SETTINGS: &[(&str, Values)] = &[
    ("control.alternatewritethrough", Values::Boolean),
    ("control.writethrough", Values::Boolean),
    ("coredump.captureminiandfull", Values::Boolean),
    ("coredump.coredumptype", Values::DumpType),
    ("coredump.disablecoredump", Values::Boolean),
    ("distributedtransaction.allowonlysecurerpccalls", Values::Any),
    ("distributedtransaction.fallbacktounsecurerpcifnecessary", Values::Any),
    ("distributedtransaction.maxlogsize", Values::Number),
    ("distributedtransaction.memorybuffersize", Values::Number),
    ("distributedtransaction.servertcpport", Values::Number),
    ("distributedtransaction.trace_*", Values::Any),
    ("distributedtransaction.tracefilepath", Values::Any),
    ("distributedtransaction.turnoffrpcsecurity", Values::Any),
    ("errorlog.numerrorlogs", Values::Number),
    ("extensibility.outboundnetworkaccess", Values::Boolean),
    ("language.lcid", Values::Number),
    ("memory.disablememorypressure", Values::Boolean),
    ("memory.enablecontainersharedmemory", Values::Boolean),
    ("memory.memory_optimized", Values::Boolean),
    ("memory.memorylimitmb", Values::Number),
    ("network.aad*", Values::Any),
    ("network.disablesssd", Values::Boolean),
    ("network.enablekdcfromkrb5conf", Values::Boolean),
    ("network.forceencryption", Values::Boolean),
    ("network.forcesecureldap", Values::Boolean),
    ("network.kerberoscredupdatefrequency", Values::Number),
    ("network.kerberoskeytabfile", Values::Any),
    ("network.privilegedadaccount", Values::Any),
    ("network.rpcport", Values::Number),
    ("network.tlsciphers", Values::Any),
    ("network.tlsprotocols", Values::TlsVersions),
    ("sqlagent.databasemailprofile", Values::Any),
    ("sqlagent.enabled", Values::Boolean),
    ("sqlagent.errorlogfile", Values::Any),
    ("sqlagent.errorlogginglevel", Values::Number),
    ("telemetry.customerfeedback", Values::Boolean),
    ("telemetry.userrequestedlocalauditdirectory", Values::Any),
    ("traceflag.traceflag*", Values::Number),
];

fn values_of(key: &str) -> Option<Values> {
    let key = key.to_ascii_lowercase();
    let matches = |known: &str| {
        known.strip_suffix('*').map_or(known == key, |prefix| key.starts_with(prefix))
    };
    SETTINGS.iter().find(|(known, _)| matches(known)).map(|(_, values)| *values)
}

/// Why a value cannot be right.
fn wrong_value(key: &str, value: &str) -> Option<String> {
    let is_among =
        |text: &str, all: &[&str]| all.iter().any(|one| one.eq_ignore_ascii_case(text.trim()));
    let (is_right, wanted) = match values_of(key)? {
        Values::Boolean => (is_among(value, &["true", "false", "1", "0"]), "true, false, 1 or 0"),
        Values::Number => (value.trim().parse::<i64>().is_ok(), "an integer"),
        Values::DumpType => (
            is_among(value, &["mini", "miniplus", "filtered", "full"]),
            "mini, miniplus, filtered or full",
        ),
        Values::TlsVersions => {
            let is_version = |version| is_among(version, &["1.0", "1.1", "1.2", "1.3"]);
            (value.split(',').all(is_version), "comma-separated TLS versions such as 1.2")
        }
        Values::Any => return None,
    };
    (!is_right).then(|| format!("{key} is {value:?} but must be {wanted}"))
}

/// A sentence about wrong values, apart from those with which the pods have run before.
pub fn wrong_values(configuration: &Configuration, former: &Configuration) -> Option<Message> {
    let changed = configuration.iter().filter(|(key, value)| former.get(*key) != Some(value));
    let wrong: Vec<_> = changed.filter_map(|(key, value)| wrong_value(key, value)).collect();
    (!wrong.is_empty())
        .then(|| Message::with_remedy(wrong.join("; "), "correct spec.configuration"))
}

/// A sentence about keys that are probably mistyped.
pub fn unknown_keys(configuration: &Configuration) -> Option<String> {
    let unknown = list(
        configuration.keys().filter(|key| values_of(key).is_none()).map(|key| with_nearest(key)),
    )?;
    Some(format!(
        "unknown mssql-conf keys in spec.configuration are passed on unchecked: {unknown}; check \
         them against your SQL Server version's documentation"
    ))
}

fn with_nearest(key: &str) -> String {
    let lower = format!("{key:.100}").to_ascii_lowercase();
    let nearest = known_keys().min_by_key(|known| strsim::osa_distance(known, &lower));
    format!("{key} (did you mean {}?)", nearest.unwrap_or_default())
}
