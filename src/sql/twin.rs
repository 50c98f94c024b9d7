//! What the operator reads for a twin: on the instances of its own group, and at the twin.

use super::{
    Error, Secret,
    cells::Cells,
    distributed::{LinkQuery, read::read_logins},
    facts::{AHEAD, ahead, upper_hex},
    hex, is_hex,
};
use crate::{
    decide::observation::twin::{Heartbeat, OwnInstance, Reading, Row},
    model::{
        GroupName, Lsn, format,
        managed::Hidden,
        name::literal,
        twin::{Commit, LOGIN, MAX_LOGINS, link_number},
    },
};
use serde_json::Value;
use sha2::{Digest, Sha256, Sha512};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The probe of an own instance: that of an upgrade, after three result sets of its own. It runs as
/// `quorate_look`.
pub fn probe(query: &LinkQuery<'_>) -> String {
    format!(
        "\
SELECT g.name AS link, g.required_synchronized_secondaries_to_commit AS commit_quorum, r.replica_server_name, r.endpoint_url
FROM sys.availability_groups AS g
JOIN sys.availability_replicas AS r ON r.group_id = g.group_id
WHERE g.is_distributed = 1;
SELECT g.name AS group_name, d.name, CAST(ds.last_commit_lsn AS nvarchar(30)) AS lsn, ds.last_commit_time,
       {AHEAD}
FROM sys.dm_hadr_database_replica_states AS ds
JOIN sys.availability_groups AS g ON g.group_id = ds.group_id
JOIN sys.databases AS d ON d.database_id = ds.database_id
WHERE g.is_distributed = 1 AND ds.is_local = 0 OR g.name = {} AND ds.is_local = 1;
IF OBJECT_ID(N'master.dbo.quorate_twin') IS NULL
    SELECT 1 AS nothing WHERE 1 = 0;
ELSE
    SELECT t.told, t.admits,
           (SELECT COUNT(*) FROM sys.server_principals AS p WHERE p.name = {} AND p.is_disabled = 0) AS enabled
    FROM master.dbo.quorate_twin AS t;
{}",
        query.group.literal(),
        literal(LOGIN),
        query.batch()
    )
}

/// The instance in an answer to [`probe`]. Errors: the answer does not belong to that batch.
pub fn read_probe(
    query: &LinkQuery<'_>,
    answer: &[Vec<tiberius::Row>],
) -> Result<OwnInstance, Error> {
    let Some((own, rest)) = answer.split_first_chunk() else {
        return Err(Error::Lost("too few result sets".into()));
    };
    let mut instance =
        OwnInstance { facts: query.read(rest)?, is_fresh: true, ..OwnInstance::default() };
    read_own(query.group, own, &mut instance).map_err(Error::Lost)?;
    Ok(instance)
}

fn read_own(
    group: &GroupName,
    sets: &[Vec<tiberius::Row>; 3],
    instance: &mut OwnInstance,
) -> Result<(), String> {
    let [links, commits, table] = sets.each_ref().map(|rows| rows.iter().map(Cells));
    for row in links {
        let (Some(link), Some(member)) =
            (row.name::<GroupName>("link")?, row.name("replica_server_name")?)
        else {
            continue;
        };
        instance.required.extend((row.number("commit_quorum")? > Some(0)).then(|| link.clone()));
        let url = row.text("endpoint_url")?.unwrap_or_default();
        instance.urls.entry(link).or_default().insert(member, url);
    }
    for row in commits {
        let (Some(name), Some(of)) = (row.name("name")?, row.name::<GroupName>("group_name")?)
        else {
            continue;
        };
        let Some(lsn) = row.text("lsn")?.and_then(|lsn| Lsn::new(&lsn).ok()) else { continue };
        let commit =
            Commit { lsn, at: row.millisecond("last_commit_time")?.unwrap_or_default().max(0) };
        instance.zone_ahead = ahead(&row)?;
        if of == *group {
            instance.commits.insert(name, commit);
        } else if link_number(&of).is_some() {
            instance.arrived.insert(name, commit);
        }
    }
    for row in table {
        instance.row = row.text("told")?.and_then(|json| serde_json::from_str(&json).ok());
        // A login that is gone or disabled has to be re-created, and the tables still have to be
        // dropped with the twin.
        let is_enabled = row.number("enabled")? > Some(0);
        instance.admits = Some(row.text("admits")?.filter(|_| is_enabled).unwrap_or_default());
    }
    Ok(())
}

/// Reads what the twin reports. It runs there as `quorate_twin`, which may do nothing else.
pub const READ: &str = "\
SELECT t.told, t.news, DATEDIFF(second, t.written, GETUTCDATE()) AS age FROM master.dbo.quorate_twin AS t;
SELECT l.name, l.sid, l.password_hash, l.disabled, l.default_database_name, l.check_policy, l.check_expiration
FROM master.dbo.quorate_twin_logins AS l ORDER BY l.name;";

/// The highest era that is believed. A person forces each one, so no real pair gets near it.
const MAX_ERA: i64 = 1_000_000;
/// Each replica of the twin becomes a batch for every instance, so their number has a limit.
const MAX_REPLICAS: usize = 27;
/// Bytes of a row, and of a heartbeat. Parts of them get into a status. A database needs some 300.
const MAX_TEXT_BYTES: usize = 500_000;

/// Reads an answer to [`READ`] from the group of this name: what it reports, and its logins. The
/// ages are those at `asked_at`, in seconds since 1970. The error is a sentence about the twin.
pub fn read(
    twin: &GroupName,
    answer: &[Vec<tiberius::Row>],
    asked_at: i64,
) -> Result<Reading, String> {
    let [table, logins] = answer else { return Err("its response is malformed".into()) };
    let cells = table.first().map(Cells).ok_or("its operator has not reported yet")?;
    let json = cells.text("told")?.ok_or("its operator has not reported yet")?;
    let row = read_row(twin, &json)?;
    if logins.len() > MAX_LOGINS {
        return Err(format!("it has more than {MAX_LOGINS} logins"));
    }
    let (heartbeat, unreadable) =
        cells.text("news")?.map_or((None, false), |text| read_heartbeat(&text));
    // A heartbeat from the future is not fresh: the clock was set back since.
    let age = cells
        .number("age")?
        .map(|age| Duration::from_secs(age.unsigned_abs().min(u32::MAX.into())));
    let mut offered = BTreeMap::new();
    let mut passwords = BTreeMap::new();
    let mut dropped = BTreeSet::new();
    for row in logins {
        if Cells(row).number("check_policy")?.is_none() {
            dropped.extend(Cells(row).bytes("sid")?.map(|sid| upper_hex(&sid)));
            continue;
        }
        let hash = Cells(row).bytes("password_hash")?.filter(|hash| hash.len() <= 256);
        let hash = Hidden::new(upper_hex(&hash.ok_or("it reported an invalid password hash")?));
        for (name, facts) in read_logins(std::slice::from_ref(row))? {
            passwords.insert(name.clone(), hash.clone());
            offered.insert(name, facts);
        }
    }
    let (heartbeat, age) = heartbeat.zip(age).unzip();
    let heartbeat_age = age.unwrap_or_default();
    let written_at = asked_at.saturating_sub_unsigned(heartbeat_age.as_secs());
    Ok(Reading {
        row,
        heartbeat,
        unreadable,
        written_at,
        age: Duration::ZERO,
        heartbeat_age,
        offered,
        passwords,
        snapshots: BTreeMap::new(),
        dropped,
    })
}

/// What the group of this name reports. The error is a sentence about it.
pub fn read_row(twin: &GroupName, json: &str) -> Result<Row, String> {
    if json.len() > MAX_TEXT_BYTES {
        return Err(format!("its operator's report exceeds {MAX_TEXT_BYTES} bytes"));
    }
    let json: Value = serde_json::from_str(json).unwrap_or_default();
    format::check(&json).map_err(|too_new| format!("its operator's report {too_new}"))?;
    let row: Row = serde_json::from_value(json)
        .map_err(|_| "its operator's report cannot be read by this version")?;
    if row.card.name != *twin {
        return Err(format!("{} responded instead", row.card.name));
    }
    if !row.card.is_usable()
        || row.record.as_ref().is_some_and(|record| !(1..=MAX_ERA).contains(&record.era))
    {
        return Err("it reported an invalid card or era".into());
    }
    if row.certificates.len() > MAX_REPLICAS || !row.certificates.values().all(|der| is_hex(der)) {
        return Err("it reported invalid certificates".into());
    }
    Ok(row)
}

/// The heartbeat, and whether any part of it cannot be read. A newer release may know more steps
/// and reasons of upgrades. The last commits count all the same, because a disaster needs them.
pub fn read_heartbeat(text: &str) -> (Option<Heartbeat>, bool) {
    let Some(Ok(Value::Object(mut fields))) =
        (text.len() <= MAX_TEXT_BYTES).then(|| serde_json::from_str(text))
    else {
        return (None, true);
    };
    let upgrades =
        fields.remove("upgrades").map_or_else(|| Ok(Default::default()), serde_json::from_value);
    let heartbeat: Option<Heartbeat> = serde_json::from_value(fields.into()).ok();
    let unreadable = heartbeat.is_none() || upgrades.is_err();
    let upgrades = upgrades.unwrap_or_default();
    (heartbeat.map(|heartbeat| Heartbeat { upgrades, ..heartbeat }), unreadable)
}

/// A password hash as SQL Server 2012 and later accept it: version 0x0200, four bytes of salt, and
/// SHA-512 of the password in UTF-16 with the salt. The password is random, so the salt may follow
/// from it, and the hash stays the same.
pub fn password_hash(password: &Secret) -> String {
    let salt: Vec<_> = Sha256::digest(password.reveal()).into_iter().take(4).collect();
    let utf16 = password.reveal().encode_utf16().flat_map(u16::to_le_bytes);
    let bytes: Vec<_> = utf16.chain(salt.iter().copied()).collect();
    format!("0200{}{}", hex(&salt), hex(&Sha512::digest(bytes)))
}
