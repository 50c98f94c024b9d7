//! Turns the answer to a probe into facts.

use crate::{
    decide::distributed::{
        ClientSession, CopyFacts, Inside, LinkFacts, LinkMember, LinkProbe, LinkedDatabase,
        LinkedGroup, LinkedReplica, LinkedServer, Mark, Marks, PartnerTrust, Seeding,
    },
    model::{DatabaseName, GroupName, LoginName, Lsn, ReplicaName, Role, managed::LoginFacts},
    sql::{
        catalog,
        cells::Cells,
        facts::{read_fence, upper_hex},
        hex,
        space::read_log_space,
        statement::name::LINK,
    },
};
use std::collections::BTreeMap;
use tiberius::Row;

/// Number of result sets before those with the marks of databases.
const FIXED_RESULT_SETS: usize = 13;

/// The facts in an answer to the probe of an instance of `group`.
pub fn read(group: &GroupName, answer: &[Vec<Row>]) -> Result<LinkProbe, String> {
    let few = || format!("{} result sets, expected at least {FIXED_RESULT_SETS}", answer.len());
    let (fixed, insides) = answer.split_first_chunk::<FIXED_RESULT_SETS>().ok_or_else(few)?;
    let [
        server,
        certificates,
        trusted,
        groups,
        members,
        copies,
        seedings,
        transfers,
        databases,
        log_space,
        sessions,
        logins,
        fence,
    ] = fixed;
    let mut facts = LinkProbe { server: read_server(server)?, ..LinkProbe::default() };
    read_trust(&mut facts, certificates, trusted)?;
    read_groups(&mut facts, group, groups)?;
    read_members(&mut facts, members)?;
    facts.databases = read_databases(databases)?;
    facts.log_space = read_log_space(log_space)?;
    read_copies(&mut facts, group, copies)?;
    facts.seedings = read_seedings(seedings, transfers)?;
    facts.sessions = read_sessions(sessions)?;
    facts.logins = read_logins(logins)?;
    facts.fence = read_fence(fence)?;
    read_insides(&mut facts, insides)?;
    Ok(facts)
}

fn read_server(rows: &[Row]) -> Result<LinkedServer, String> {
    let row = Cells(rows.first().ok_or("no row about the server")?);
    Ok(LinkedServer {
        name: row.text("server_name")?.unwrap_or_default(),
        version: row.text("product_version")?.unwrap_or_default(),
        edition: row.text("edition")?.unwrap_or_default(),
        engine_edition: row.number("engine_edition")?.unwrap_or_default(),
        allows_contained: row.is_set("allows_contained")?,
        uptime: row.number("uptime")?,
        free_bytes: row.number("free_bytes")?,
        certificate: None,
    })
}

fn read_trust(facts: &mut LinkProbe, certificates: &[Row], trusted: &[Row]) -> Result<(), String> {
    for row in trusted.iter().map(Cells) {
        let Some(name) = row.text("name")? else { continue };
        let Some(partner) = name.strip_prefix(LINK) else { continue };
        let admitted = PartnerTrust { certificate: None, admitted: true };
        let trust = facts.trusted.entry(partner.into()).or_insert(admitted);
        // A DENY overrides every GRANT. Without either, the partner is not admitted.
        trust.admitted &= row.text("state")?.is_some_and(|state| matches!(state.trim(), "G" | "W"));
    }
    for row in certificates.iter().map(Cells) {
        let Some(name) = row.text("name")? else { continue };
        let encoded = row.bytes("encoded")?.map(|bytes| hex(&bytes));
        if row.is_set("in_use")? {
            facts.server.certificate = encoded;
        } else if let Some(partner) = name.strip_prefix(LINK) {
            facts.trusted.entry(partner.into()).or_default().certificate = encoded;
        }
    }
    Ok(())
}

fn read_groups(facts: &mut LinkProbe, own: &GroupName, rows: &[Row]) -> Result<(), String> {
    for row in rows.iter().map(Cells) {
        let Some(name) = row.name::<GroupName>("name")? else { continue };
        // A member for which SQL Server shows no role yet counts as RESOLVING.
        let role = row.role()?.unwrap_or(Role::Resolving);
        let connected = row.is_set("connected_state")?;
        if row.is_set("is_distributed")? && !row.is_set("is_local")? {
            facts.listed_links.insert(name);
        } else if row.is_set("is_distributed")? {
            let link =
                LinkFacts { role, connected, members: BTreeMap::new(), databases: BTreeMap::new() };
            facts.links.insert(name, link);
        } else if name == *own {
            facts.group = Some(LinkedGroup { role, connected, members: BTreeMap::new() });
        }
    }
    if !facts.leads() {
        facts.listed_links.extend(std::mem::take(&mut facts.links).into_keys());
    }
    Ok(())
}

fn read_members(facts: &mut LinkProbe, rows: &[Row]) -> Result<(), String> {
    for row in rows.iter().map(Cells) {
        let Some(group) = row.name::<GroupName>("group_name")? else { continue };
        let Some(name) = row.text("replica_server_name")? else { continue };
        let mode = row.mode(&name)?;
        let connected = row.number("connected_state")?.map(|state| state == 1);
        if let Some(link) = facts.links.get_mut(&group) {
            let Ok(name) = GroupName::new(name) else { continue };
            link.members.insert(name, LinkMember { mode, connected });
        } else if facts.listed_links.contains(&group) {
            continue;
        } else if let (Some(group), Ok(name)) = (&mut facts.group, ReplicaName::new(name)) {
            let connected = connected == Some(true);
            let member = LinkedReplica { mode, connected, databases: BTreeMap::new() };
            group.members.insert(name, member);
        }
    }
    Ok(())
}

fn lsn(row: &Cells<'_>, column: &str) -> Result<Option<Lsn>, String> {
    let text = row.text(column)?;
    text.map(|text| Lsn::new(&text).map_err(|error| format!("{column} {text}: {error}")))
        .transpose()
}

fn read_copies(facts: &mut LinkProbe, own: &GroupName, rows: &[Row]) -> Result<(), String> {
    for row in rows.iter().map(Cells) {
        let Some(group) = row.name::<GroupName>("group_name")? else { continue };
        let Some(database) = row.name::<DatabaseName>("database_name")? else { continue };
        let local = row.is_set("is_local")?;
        let copy = CopyFacts {
            state: row.text("synchronization_state_desc")?.unwrap_or_default(),
            hardened: lsn(&row, "hardened")?,
            committed: lsn(&row, "committed")?,
            send_queue: row.number("log_send_queue_size")?.unwrap_or(0),
            redo_queue: row.number("redo_queue_size")?.unwrap_or(0),
            suspended: row.is_set("suspended")?,
            suspend_reason: row.text("suspend_reason_desc")?,
        };
        if let Some(link) = facts.links.get_mut(&group) {
            if !local {
                link.databases.insert(database, copy);
            }
            continue;
        }
        if group != *own {
            continue;
        }
        if let Some(database) = facts.databases.get_mut(&database).filter(|_| local) {
            database.own = Some(copy.clone());
        }
        let replica = row.name::<ReplicaName>("replica_server_name")?;
        let member = replica.and_then(|replica| facts.group.as_mut()?.members.get_mut(&replica));
        member.map(|member| member.databases.insert(database, copy));
    }
    Ok(())
}

fn read_databases(rows: &[Row]) -> Result<BTreeMap<DatabaseName, LinkedDatabase>, String> {
    let mut databases = BTreeMap::new();
    for row in rows.iter().map(Cells) {
        let Some(name) = row.name("name")? else { continue };
        let facts = LinkedDatabase {
            state: row.text("state_desc")?.unwrap_or_default(),
            writable: row.text("updateability")?.as_deref() == Some("READ_WRITE"),
            full_recovery: row.is_set("recovery_model")?,
            log_chain: row.is_set("log_chain")?,
            backed_up: lsn(&row, "backed_up")?,
            has_option_lost_by_restore: row.is_set("lost_by_restore")?,
            group: row.name("group_name")?,
            bytes: row.number("pages")?.map(|pages| pages.saturating_mul(8_192)),
            fork: row.text("fork")?.filter(|guid| guid.len() == 36),
            end: lsn(&row, "last_lsn")?,
            own: None,
            log_wait: row.text("log_reuse_wait_desc")?.unwrap_or_default(),
            inside: None,
        };
        databases.insert(name, facts);
    }
    Ok(databases)
}

/// The progress of one database in one direction. `machine` is the other end: `tcp://host:port`, or
/// the bare name.
struct SeedingTransfer {
    database: Option<String>,
    machine: Option<String>,
    source: bool,
    bytes: Option<i64>,
    total: Option<i64>,
    failure: Option<String>,
}

/// Whether a machine belongs to a replica, or to a Service of a group.
fn is_at(machine: Option<&str>, partner: &str) -> bool {
    let machine = machine.unwrap_or_default();
    let host = machine.split_once("://").map_or(machine, |(_, host)| host);
    host.strip_prefix(partner)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', ':', '-']))
}

fn read_transfer(row: Cells<'_>) -> Result<SeedingTransfer, String> {
    Ok(SeedingTransfer {
        database: row.text("local_database_name")?,
        machine: row.text("remote_machine_name")?,
        source: row.text("role_desc")?.is_some_and(|role| role.eq_ignore_ascii_case("source")),
        bytes: row.number("transferred_size_bytes")?,
        total: row.number("database_size_bytes")?,
        failure: row.text("failure_message")?,
    })
}

/// Seedings in the order of their start, each with the transfer that matches it best. Database and
/// direction have to match. A transfer with the right partner is preferred, then the one that began
/// last.
fn read_seedings(rows: &[Row], transfers: &[Row]) -> Result<Vec<Seeding>, String> {
    let transfers =
        transfers.iter().map(Cells).map(read_transfer).collect::<Result<Vec<_>, _>>()?;
    let seeding = |row: Cells<'_>| {
        let database = row.text("database_name")?;
        let partner = row.text("partner")?;
        let source = row.is_set("is_source")?;
        let fits = |transfer: &&SeedingTransfer| {
            transfer.source == source && transfer.database == database
        };
        let with = |transfer: &&SeedingTransfer| {
            partner.as_ref().is_some_and(|partner| is_at(transfer.machine.as_deref(), partner))
        };
        let transfer =
            transfers.iter().filter(fits).rfind(with).or_else(|| transfers.iter().rfind(fits));
        let failure = transfer
            .and_then(|transfer| transfer.failure.clone())
            .or(row.text("failure_state_desc")?);
        Ok(Seeding {
            group: row.name("group_name")?,
            database: database.and_then(|name| DatabaseName::new(name).ok()),
            partner,
            source,
            state: row.text("current_state")?.unwrap_or_default(),
            took: row.number("took")?,
            age: row.duration("age")?,
            bytes: transfer.and_then(|transfer| transfer.bytes),
            total: transfer.and_then(|transfer| transfer.total),
            found_copy: failure.as_ref().is_some_and(|why| why.contains("Already Exists")),
            failure,
        })
    };
    rows.iter().map(Cells).map(seeding).collect()
}

fn read_sessions(rows: &[Row]) -> Result<BTreeMap<i64, ClientSession>, String> {
    let mut sessions = BTreeMap::new();
    for row in rows.iter().map(Cells) {
        let id = row.number("session_id")?.ok_or("a session without an ID")?;
        let session = ClientSession {
            since: row.text("since")?.unwrap_or_default(),
            login: row.text("original_login_name")?.unwrap_or_default(),
            program: row.text("program_name")?.unwrap_or_default(),
            host: row.text("host_name")?.unwrap_or_default(),
            database: row.text("database_name")?,
            transactions: row.number("open_transaction_count")?.unwrap_or(0),
            oldest_transaction: row.duration("oldest")?,
            age: row.duration("age")?,
            rolling_back: row.number("rolling_back")?.unwrap_or(0) > 0,
        };
        sessions.insert(id, session);
    }
    Ok(sessions)
}

pub(in crate::sql) fn read_logins(rows: &[Row]) -> Result<BTreeMap<LoginName, LoginFacts>, String> {
    let mut logins = BTreeMap::new();
    for row in rows.iter().map(Cells) {
        let Some(name) = row.name("name")? else { continue };
        let facts = LoginFacts {
            sid: upper_hex(&row.bytes("sid")?.unwrap_or_default()),
            disabled: row.is_set("disabled")?,
            default_database: row.text("default_database_name")?,
            check_policy: row.is_set("check_policy")?,
            check_expiration: row.is_set("check_expiration")?,
        };
        logins.insert(name, facts);
    }
    Ok(logins)
}

/// The number of result sets of a database is not known in advance, so every row names its
/// database.
fn read_insides(facts: &mut LinkProbe, sets: &[Vec<Row>]) -> Result<(), String> {
    for row in sets.iter().flatten() {
        let has = |column: &str| row.columns().iter().any(|known| known.name() == column);
        let error = has("number");
        let mark = has("value");
        let row = Cells(row);
        let Some(name) = row.name::<DatabaseName>("inside")? else { continue };
        let Some(database) = facts.databases.get_mut(&name) else { continue };
        if error {
            let number = row.number("number")?.unwrap_or_default();
            let why = row.text("message")?.unwrap_or_default();
            database.inside = Some(Inside::Unreadable { number, why });
            continue;
        }
        // The rows of the marks come first, and a catalog that can be read has one.
        let first = || {
            if mark {
                Inside::Read(Marks::default())
            } else {
                Inside::Unreadable { number: 0, why: catalog::EMPTY.into() }
            }
        };
        let Inside::Read(marks) = database.inside.get_or_insert_with(first) else { continue };
        if !mark {
            marks.log_bytes = row.number("log_bytes")?;
            marks.script_users = Some(row.text("script_users")?.unwrap_or_default());
            continue;
        }
        let name = row.text("name")?.unwrap_or_default();
        let value = row.text("value")?;
        let known = [
            (Mark::Barrier, &mut marks.barrier),
            (Mark::Stage, &mut marks.stage),
            (Mark::Completion, &mut marks.completion),
            (Mark::Superseded, &mut marks.superseded),
        ];
        known
            .into_iter()
            .filter(|(mark, _)| mark.property() == name)
            .for_each(|(_, slot)| *slot = value.clone());
    }
    Ok(())
}
