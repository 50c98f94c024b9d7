//! Turns the answer to a probe into facts. Whatever an answer contains, the result is either facts
//! or a sentence that says what is wrong.

use super::{
    cells::Cells,
    hex,
    statement::{
        fence,
        name::{self, ENDPOINT},
    },
};
use crate::{
    decide::{
        Election,
        observation::{
            Behind, DatabaseFacts, Facts, GroupDatabase, GroupFacts, Member, Partner, Server,
            Setup, Stored,
        },
    },
    model::{
        DatabaseName, GroupName, LoginName, ReplicaName, Role, SecondaryConnections,
        SequenceNumber, format::Format, group::ENDPOINT_PORT, name::hash, upgrade::FenceFacts,
    },
};
use std::collections::BTreeMap;
use tiberius::Row;

/// `operational_state` while a FAILOVER is running.
const PENDING_FAILOVER: i64 = 0;

/// The facts in an answer to the probe of `replica`.
pub fn read(replica: &ReplicaName, answer: &[Vec<Row>]) -> Result<Facts, String> {
    let [
        server,
        stored,
        certificates,
        endpoints,
        partners,
        group,
        members,
        group_databases,
        databases,
        logins,
        fence,
        format,
    ] = answer
    else {
        return Err(format!("{} result sets, expected 12", answer.len()));
    };
    let server = read_server(server)?;
    let format = read_format(format)?;
    let setup = read_setup(replica, format, certificates, endpoints, partners)?;
    let group = match group.first() {
        None => None,
        Some(row) => Some(GroupFacts {
            members: read_members(members)?,
            databases: read_group_databases(replica, group_databases)?,
            ..read_state(&Cells(row))?
        }),
    };
    Ok(Facts {
        server,
        origin: None,
        setup,
        stored: read_stored(stored)?,
        group,
        databases: read_databases(databases)?,
        logins: read_logins(logins)?,
        fence: read_fence(fence)?,
    })
}

/// The facts in an answer to the small batch, completed with those that were known before.
pub fn read_first(answer: &[Vec<Row>], known: &Facts) -> Result<Facts, String> {
    let [server, stored, endpoints, group, members, databases] = answer else {
        return Err(format!("{} result sets, expected 6", answer.len()));
    };
    let members = read_members(members)?;
    let group = group.first().map(|row| read_state(&Cells(row))).transpose()?;
    let mut newer = Facts {
        server: read_server(server)?,
        stored: read_stored(stored)?,
        group: group.map(|group| GroupFacts { members, ..group }),
        databases: read_databases(databases)?,
        ..Facts::default()
    };
    read_endpoint(endpoints, &mut newer.setup)?;
    if newer.group.is_some() && known.group.is_none() {
        return Err("it has joined the group since".into());
    }
    if newer.server.ticks != known.server.ticks {
        return Err("it has restarted since".into());
    }
    Ok(renewed(known.clone(), newer))
}

/// Updates known facts with those that the small batch asks for.
pub fn renewed(known: Facts, newer: Facts) -> Facts {
    let setup = Setup {
        endpoint_started: newer.setup.endpoint_started,
        connections: newer.setup.connections,
        ..known.setup
    };
    let databases = known.group.map(|group| group.databases).unwrap_or_default();
    let group = newer.group.map(|group| GroupFacts { databases, ..group });
    Facts {
        server: newer.server,
        stored: newer.stored,
        databases: newer.databases,
        setup,
        group,
        ..known
    }
}

fn read_server(rows: &[Row]) -> Result<Server, String> {
    let row = Cells(rows.first().ok_or("no row about the server")?);
    let uptime = row.number("uptime")?.ok_or("ms_ticks is NULL")?;
    // SQL Server's own limit for these properties. A hostile instance may send longer ones, and
    // they go into the status.
    let short =
        |name| Ok::<_, String>(row.text(name)?.unwrap_or_default().chars().take(128).collect());
    Ok(Server {
        name: short("server_name")?,
        version: short("product_version")?,
        edition: short("edition")?,
        collation: short("collation")?,
        allows_contained: row.is_set("allows_contained")?,
        is_sa_enabled: row.is_set("sa_enabled")?,
        hadr_enabled: row.is_set("hadr_enabled")?,
        uptime,
        started: row.millisecond("utc_now")?.ok_or("GETUTCDATE() is NULL")? - uptime,
        ticks: row.number("ticks")?,
        backup_for: row.duration("backup_for")?,
        has_long_request: row.number("long_requests")? > Some(0),
    })
}

fn read_format(rows: &[Row]) -> Result<Format, String> {
    let Some(row) = rows.first().map(Cells) else { return Ok(Format::FIRST) };
    let read = |column| {
        row.narrow(column)?.ok_or_else(|| format!("column {column} is not a valid format"))
    };
    Ok(Format { number: read("number")?, needs: read("needs")? })
}

fn read_stored(rows: &[Row]) -> Result<Stored, String> {
    let Some(row) = rows.first().map(Cells) else { return Ok(Stored::default()) };
    let epoch = row.number("epoch")?.unwrap_or(0);
    // A record that cannot be read counts as missing. The stored epoch still protects the instance.
    let settled = row.text("settled").unwrap_or_default();
    let settled = settled.and_then(|text| serde_json::from_str::<Election>(&text).ok());
    let epoch = u64::try_from(epoch).map_err(|_| format!("stored epoch {epoch}"))?;
    let settled = settled.filter(|record| record.serial <= Election::MAX_SERIAL);
    // Format 1 lacks these columns.
    let optional = |column| if row.cell(column).is_ok() { row.number(column) } else { Ok(None) };
    let follows =
        optional("follows")?.and_then(|epoch| u64::try_from(epoch).ok()).unwrap_or_default();
    let process = row.number("process")?.ok_or("sqlserver_start_time_ms_ticks is NULL")?;
    let taken_offline = optional("offline")? == Some(process);
    let promoted_before = optional("promoted")?.is_some_and(|promoted| promoted != process);
    Ok(Stored {
        epoch,
        follows,
        promoted_before,
        taken_offline,
        settled,
        passwords: row.text("passwords")?,
    })
}

/// A column with the seconds by which the time zone of the instance is ahead of UTC.
pub(super) const AHEAD: &str = "DATEDIFF(second, GETUTCDATE(), GETDATE()) AS ahead";

/// Rounded to minutes, because the two clocks are not read at the same instant.
pub(super) fn ahead(row: &Cells<'_>) -> Result<i64, String> {
    Ok((row.number("ahead")?.unwrap_or_default().clamp(-86_400, 86_400) + 30).div_euclid(60) * 60)
}

fn read_setup(
    replica: &ReplicaName,
    format: Format,
    certificates: &[Row],
    endpoints: &[Row],
    partners: &[Row],
) -> Result<Setup, String> {
    let mut setup = Setup { format, ..Setup::default() };
    let mut imported = BTreeMap::new();
    let own = name::own_certificates(replica);
    for row in certificates.iter().map(Cells) {
        let Some(name) = row.text("name")? else { continue };
        let encoded = row.bytes("encoded")?.map(|bytes| hex(&bytes));
        if own.contains(&name) {
            // If there are two certificates, partners have to know the one that the endpoint uses.
            if setup.certificate.is_none() || row.is_set("in_use")? {
                setup.certificate = encoded;
                setup.rotation =
                    name::rotation_of(replica, &row.text("subject")?.unwrap_or_default());
            }
        } else if let (Some(partner), Some(encoded)) = (partner_of(&name), encoded) {
            imported.insert(partner, hash(&encoded));
        }
    }
    read_endpoint(endpoints, &mut setup)?;
    let mut states: BTreeMap<ReplicaName, String> = BTreeMap::new();
    let mut ours = 0;
    for row in partners.iter().map(Cells) {
        let Some(name) = row.text("name")? else { continue };
        // If the instance does not show whether a login is a sysadmin, that is no reason to set the
        // login up again and again.
        let fit = row.number("disabled")? == Some(0)
            && (name != name::ADMIN || row.number("sysadmin")? != Some(0));
        ours += u8::from([name::ACT, name::ADMIN].contains(&name.as_str()) && fit);
        let Some(partner) = partner_of(&name) else { continue };
        states.entry(partner).or_default().push_str(row.text("state")?.unwrap_or_default().trim());
    }
    // Format 1 has no administrator of its own.
    setup.lacks_logins = ours < if format == Format::FIRST { 1 } else { 2 };
    for (partner, state) in states {
        let admitted = state.contains(['G', 'W']) && !state.contains('D');
        let certificate = imported.remove(&partner);
        setup.partners.insert(partner, Partner { certificate, admitted });
    }
    Ok(setup)
}

fn read_endpoint(endpoints: &[Row], setup: &mut Setup) -> Result<(), String> {
    for row in endpoints.iter().map(Cells) {
        if row.text("name")?.as_deref() == Some(ENDPOINT) {
            setup.endpoint_started = Some(row.number("state")? == Some(0));
            setup.connections = row.narrow("connections")?.unwrap_or_default();
        }
    }
    Ok(())
}

/// The state of the group on this instance, without members and databases.
fn read_state(row: &Cells<'_>) -> Result<GroupFacts, String> {
    let role = row.role()?;
    let pending = row.number("operational_state")? == Some(PENDING_FAILOVER);
    let commit_quorum = row.number("commit_quorum")?.unwrap_or(0);
    let waiting = row.duration("commit_pending")?;
    let links = read_links(&row.text("links")?.unwrap_or_default());
    let is_of_geo = |link: &&GroupName| {
        let rest = link.as_str().strip_prefix("quorate-");
        rest.is_some_and(|rest| rest.ends_with("-dr") || rest.ends_with("-chain"))
    };
    Ok(GroupFacts {
        id: row.text("id")?.filter(|guid| guid.len() == 36),
        // A member for which SQL Server shows no role yet counts as RESOLVING.
        role: role.unwrap_or(Role::Resolving),
        pending_failover: pending && role == Some(Role::Resolving),
        basic: row.is_set("basic")?,
        number: SequenceNumber(row.number("sequence_number")?.unwrap_or(0)),
        commit_quorum: u32::try_from(commit_quorum)
            .map_err(|_| format!("commit quorum {commit_quorum}"))?,
        connected: role == Some(Role::Secondary) && row.is_set("connected_state")?,
        primary: row.name("primary_replica")?,
        commit_pending: waiting.is_some(),
        commit_pending_for: waiting.unwrap_or_default(),
        copied_from: row.text("other_url")?.as_deref().and_then(namespace_in),
        geo_link: links.keys().find(is_of_geo).cloned(),
        hides_role: role.is_none(),
        links,
        members: BTreeMap::new(),
        databases: BTreeMap::new(),
    })
}

/// Reads `name role,name role`.
fn read_links(text: &str) -> BTreeMap<GroupName, Role> {
    let link = |entry: &str| {
        let (name, role) = entry.rsplit_once(' ')?;
        Some((GroupName::new(name).ok()?, Role::from_repr(role.parse().ok()?)?))
    };
    text.split(',').filter_map(link).take(MAX_MEMBERS).collect()
}

/// The namespace in an `ENDPOINT_URL` that Quorate has written. An address that a DBA has chosen
/// has none.
fn namespace_in(url: &str) -> Option<String> {
    let host = url.strip_prefix("tcp://")?.strip_suffix(&format!(".svc:{ENDPOINT_PORT}"))?;
    let (service, namespace) = host.rsplit_once('.')?;
    (service.ends_with("-replicas") && namespace.len() < 64).then(|| namespace.into())
}

/// A group has at most nine replicas with data and one without, and one more while a replica is
/// exchanged.
const MAX_MEMBERS: usize = 16;

fn read_members(rows: &[Row]) -> Result<BTreeMap<ReplicaName, Member>, String> {
    if rows.len() > MAX_MEMBERS {
        return Err(format!("{} members of a group", rows.len()));
    }
    let mut members = BTreeMap::new();
    for row in rows.iter().map(Cells) {
        let Some(name) = row.name::<ReplicaName>("replica_server_name")? else { continue };
        let mode = row.mode(name.as_str())?;
        let connected = row.is_set("connected_state")?;
        // Configuration-only replicas hold no data to be seeded.
        let seeded_by_hand = mode.holds_data() && row.is_set("seeding_mode")?;
        let connections = row.number("connections")?.filter(|_| mode.holds_data());
        let connections = connections.and_then(SecondaryConnections::from_number);
        let session_timeout = row.narrow("session_timeout")?;
        members
            .insert(name, Member { mode, connected, seeded_by_hand, connections, session_timeout });
    }
    Ok(members)
}

fn read_group_databases(
    replica: &ReplicaName,
    rows: &[Row],
) -> Result<BTreeMap<DatabaseName, Box<GroupDatabase>>, String> {
    let mut databases: BTreeMap<DatabaseName, Box<GroupDatabase>> = BTreeMap::new();
    for row in rows.iter().map(Cells) {
        let Some(name) = row.name("database_name")? else { continue };
        let Some(whose) = row.name::<ReplicaName>("replica_server_name")? else { continue };
        let database = databases.entry(name).or_default();
        let state = row.text("synchronization_state_desc")?;
        if whose == *replica {
            // Builds whose view is empty do not say it. On these, SQL Server itself refuses
            // FAILOVER where it has to.
            database.failover_ready =
                row.number("failover_ready")? != Some(0) && row.number("joined")? != Some(0);
            database.id = row.text("id")?.filter(|guid| guid.len() == 36);
            database.local = state;
            database.state = row.text("database_state_desc")?;
            database.suspended = row.is_set("suspended")?;
            // SQL Server docs, `sys.dm_hadr_database_replica_states`: 0 is a person, 1 a forced
            // failover, and 5 replaces every reason at a restart.
            match row.number("suspend_reason")? {
                _ if !database.suspended => {}
                Some(0) => {}
                Some(1) => database.left_behind = true,
                Some(2..=4 | 6..=8) => database.suspended_by_server = true,
                _ => database.suspended_for_unknown_reason = true,
            }
            database.is_arriving = row.number("arrivals")? > Some(0);
            database.end_of_log = row.text("end_of_log")?;
            database.redo_queue = row.number("redo_queue_size")?.unwrap_or(0);
        } else {
            if row.number("seedings")?.unwrap_or(0) > 0 {
                database.seeding.insert(whose.clone());
            }
            let failure = row.text("seeding_failure")?.filter(|failure| !failure.is_empty());
            database.seeding_failed.extend(failure.map(|failure| (whose.clone(), failure)));
            if let Some(send_queue) = row.number("log_send_queue_size")? {
                let redo_queue = row.number("redo_queue_size")?.unwrap_or(0);
                let lag = row.number("secondary_lag_seconds")?;
                database.behind.insert(whose.clone(), Behind { send_queue, redo_queue, lag });
            }
            database.remote.extend(state.map(|state| (whose, state)));
        }
    }
    Ok(databases)
}

fn read_databases(rows: &[Row]) -> Result<BTreeMap<DatabaseName, Box<DatabaseFacts>>, String> {
    let mut databases = BTreeMap::new();
    for row in rows.iter().map(Cells) {
        let Some(name) = row.name("name")? else { continue };
        let facts = DatabaseFacts {
            state: row.text("state_desc")?.unwrap_or_default(),
            full_recovery: row.is_set("recovery_model")?,
            in_group: row.is_set("in_group")?,
            replicates: row.is_set("replicates")?,
            is_contained: row.number("containment")? > Some(0),
            delays_durability: row.number("delayed_durability")? > Some(0),
            is_snapshot: row.is_set("is_snapshot")?,
            users: None,
        };
        databases.insert(name, Box::new(facts));
    }
    Ok(databases)
}

fn read_logins(rows: &[Row]) -> Result<BTreeMap<LoginName, String>, String> {
    let mut logins = BTreeMap::new();
    for row in rows.iter().map(Cells) {
        let Some(name) = row.name("name")? else { continue };
        logins.insert(name, upper_hex(&row.bytes("sid")?.unwrap_or_default()));
    }
    Ok(logins)
}

pub(super) fn read_fence(rows: &[Row]) -> Result<Option<FenceFacts>, String> {
    let Some(row) = rows.first().map(Cells) else { return Ok(None) };
    let text = row.text("definition")?.unwrap_or_default();
    let enabled = row.number("disabled")? == Some(0);
    let lasts = fence::lasts(&text);
    Ok(Some(FenceFacts { enabled, mark: fence::mark_of(&text), lasts }))
}

/// The replica to which the name of a partner's login or certificate belongs.
fn partner_of(text: &str) -> Option<ReplicaName> {
    ReplicaName::new(text.strip_prefix(name::PARTNER)?).ok()
}

/// Upper-case hex, the form in which SIDs are written.
pub fn upper_hex(bytes: &[u8]) -> String {
    hex(bytes).to_ascii_uppercase()
}
