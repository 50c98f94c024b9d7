//! Decides which version of each login and job is current. The primary may have missed changes.
//!
//! For each object the newest entry of any replica counts. A primary changes an entry only after it
//! has applied it. Only an entry that says so drops an object.

use super::{difference::Difference, imported, principal::has_database, serving::may_run_jobs};
use crate::{
    decide::{
        Observation, Reason,
        diagnose::{View, list},
        role, twin,
    },
    model::{
        Message, ReplicaName,
        managed::{
            Entries, Entry, EntryVersion, Hidden, Item, Items, Msdb, ObjectChange, ObjectKind,
            PART, ServerObject, StoredSnapshot, has_name,
        },
        name::is_same,
    },
};
use std::{cmp::Reverse, collections::BTreeSet};

/// So many entries of dropped objects stay although every replica has applied them.
const MAX_DROPPED: usize = 1_000;
/// Bytes for the definitions of dropped jobs.
const MAX_DROPPED_DEFINITION_BYTES: usize = 100_000;

/// The logins or jobs of one replica.
pub(super) struct ReplicaItems<'a> {
    pub name: &'a ReplicaName,
    pub stored: &'a StoredSnapshot,
    pub live: Items,
}

/// What a replica that has stored the newest entries should have.
pub(super) struct Goal<'a> {
    pub replica: &'a ReplicaItems<'a>,
    pub items: Items,
}

/// Brings the stored entries up to date, and returns the replicas on which they are.
pub(super) fn synchronize<'a>(
    view: &View<'_>,
    kind: ObjectKind,
    all: &'a [ReplicaItems<'a>],
    differences: &mut Vec<Difference>,
) -> Vec<Goal<'a>> {
    let observation = view.observation;
    let primary = view.record.primary();
    if !role::permissions(observation).records_objects {
        let message = "the upgrade gives this stage production's logins and jobs; its replicas are \
                   compared with each other after the switch";
        differences.push(Difference::new(Reason::NotCompared, message));
        return vec![];
    }
    let mut members = observation.members().filter(|(name, ..)| view.mode_of(name).holds_data());
    let are_all_read = members.all(|(name, ..)| observation.managed.instances.contains_key(name));
    let on_primary = all.iter().find(|replica| replica.name == primary);
    let Some(on_primary) = on_primary.filter(|_| are_all_read) else {
        return vec![];
    };
    let is_complete = all.len()
        == observation.replicas.values().filter(|replica| replica.mode.holds_data()).count();
    let mut known = newest(all, is_complete);
    known.retain(|_, entry| !observation.group.managed.excludes(kind, entry.item.object.name()));
    let leaders = match imported::source(observation) {
        Some(_) => imported::entries(observation, kind, &known),
        None => leaders(observation, kind),
    };
    let leaders = leaders.map_err(|unknown| differences.push(unknown)).ok();
    let next = leaders
        .as_ref()
        .map_or_else(|| known.clone(), |leaders| changed(view, &known, leaders, all));
    let mut goals = Vec::new();
    for replica in all {
        let was_primary = replica.name == primary;
        let may_differ = |key: &str| {
            was_primary && leaders.as_ref().is_none_or(|entries| !entries.contains_key(key))
        };
        let pending = pending(observation, replica, &next, may_differ);
        let snapshot = StoredSnapshot {
            serial: replica.stored.serial,
            entries: next.clone(),
            pending,
            was_primary,
            msdb: if kind == ObjectKind::Jobs { Msdb::Stamped } else { Msdb::Unstamped },
        };
        if snapshot == *replica.stored {
            differences.extend(only_here(observation, replica, &on_primary.live));
            goals.push(Goal { replica, items: applied(&replica.live, replica.stored) });
            continue;
        }
        let events = events(observation, replica, &snapshot);
        let mut store =
            Difference::change(view, replica.name, ObjectChange::StoreSnapshot { kind, snapshot });
        // A version stands for one content only, because the primary stores it first.
        if !was_primary && next != known {
            store.steps.clear();
        }
        let announce = |store: Difference, (reason, message)| store.announced(reason, message);
        differences.push(events.into_iter().fold(store, announce));
    }
    goals
}

/// What is missing until the primary and a secondary have stored the Secret of an import.
pub(super) fn awaits_import(view: &View<'_>, kind: ObjectKind) -> Option<Difference> {
    let observation = view.observation;
    let missing = |name: &ReplicaName| {
        let Some(stored) = observation.managed.found(name).and_then(|found| found.snapshot(kind))
        else {
            let message = format!("its {kind} are not known");
            return Some(Difference::on(name, Reason::NotRead, message));
        };
        let is_stored =
            |(key, it): (&String, &Entry)| is_alike(wanted(&stored.entries, key), it.wanted());
        match imported::entries(observation, kind, &stored.entries) {
            Ok(entries) if entries.iter().all(is_stored) => None,
            Ok(_) => Some(Difference::on(name, Reason::Applying, format!("recording the {kind}"))),
            Err(why) => Some(why),
        }
    };
    let primary = view.record.primary();
    let others = observation.managed.instances.keys().filter(|name| *name != primary);
    missing(primary).or_else(|| others.map(missing).collect::<Option<Vec<_>>>()?.pop())
}

/// What an instance has once it has applied what is pending there.
pub(super) fn applied(live: &Items, stored: &StoredSnapshot) -> Items {
    let mut items = live.clone();
    for key in &stored.pending {
        match stored.entries.get(key).and_then(Entry::wanted) {
            Some(item) => items.insert(key.clone(), item.clone()),
            None => items.remove(key),
        };
    }
    items
}

/// `is_complete`: no replica is away.
fn newest(all: &[ReplicaItems<'_>], is_complete: bool) -> Entries {
    let mut newest = Entries::new();
    for (key, entry) in all.iter().flat_map(|it| &it.stored.entries) {
        if newest.get(key).is_none_or(|known| known.version < entry.version) {
            newest.insert(key.clone(), entry.clone());
        }
    }
    let mut dropped: Vec<_> =
        newest.values().filter(|it| it.is_dropped).map(|it| it.version).collect();
    dropped.sort_unstable();
    if let Some(oldest) = dropped.iter().rev().nth(MAX_DROPPED).filter(|_| is_complete) {
        let is_left = |key: &String| {
            all.iter()
                .any(|it| it.live.contains_key(key) || wanted(&it.stored.entries, key).is_some())
        };
        newest.retain(|key, it| !it.is_dropped || it.version >= *oldest || is_left(key));
    }
    newest
}

/// The entries of the twin that this group follows. Empty: there are none to follow.
fn leaders(observation: &Observation, kind: ObjectKind) -> Result<Entries, Difference> {
    if twin::takes_writes(observation)
        || twin::record(observation).is_some_and(|record| record.state.leads())
    {
        return Ok(Entries::new());
    }
    let unread = || Difference::new(Reason::NotRead, format!("the leader's {kind} are not known"));
    let (reading, heartbeat) = twin::objects::leader(observation).ok_or_else(unread)?;
    if !heartbeat.snapshots.contains_key(&kind.to_string()) {
        return Ok(Entries::new());
    }
    let (_, entries) = reading.snapshots.get(&kind).ok_or_else(unread)?;
    let mut entries = entries.clone().map_err(|error| {
        Difference::new(Reason::ReadFails, format!("reading the leader's {kind} fails: {error}"))
    })?;
    entries.retain(|_, entry| !observation.group.managed.excludes(kind, entry.item.object.name()));
    Ok(entries)
}

/// The entries with the changes of the leader, of the primary, and the last ones of former
/// primaries.
fn changed(
    view: &View<'_>,
    known: &Entries,
    leaders: &Entries,
    all: &[ReplicaItems<'_>],
) -> Entries {
    let (epoch, serial) = known.values().map(|entry| entry.version).max().unwrap_or_default();
    let version = (epoch.max(view.record.epoch), serial.saturating_add(1));
    let mut next = known.clone();
    for (key, entry) in leaders {
        set(&mut next, key, entry.wanted(), version);
    }
    if imported::source(view.observation).is_some() {
        let new =
            next.iter_mut().filter(|(_, entry)| entry.version == version && !entry.is_dropped);
        new.for_each(|(_, entry)| entry.is_imported = true);
    }
    let (primary, others): (Vec<_>, Vec<_>) =
        all.iter().partition(|replica| replica.name == view.record.primary());
    // The primary stores nothing before it is read again, so its last answer serves the status.
    let former = others.into_iter().filter(|replica| {
        replica.stored.was_primary && view.observation.managed.is_fresh(replica.name)
    });
    for source in primary.into_iter().chain(former) {
        capture(&mut next, source, leaders, version);
    }
    let orphans: Vec<_> = next.keys().filter(|key| is_orphan(&next, key)).cloned().collect();
    orphans.iter().for_each(|key| set(&mut next, key, None, version));
    forget_definitions(&mut next);
    next
}

/// Only the jobs that were dropped last keep their definitions.
fn forget_definitions(entries: &mut Entries) {
    let mut dropped: Vec<_> = entries.values_mut().filter(|entry| entry.is_dropped).collect();
    dropped.sort_by_key(|entry| Reverse(entry.version));
    let mut room = MAX_DROPPED_DEFINITION_BYTES;
    for entry in dropped {
        match room.checked_sub(entry.item.secret.reveal().len()) {
            Some(left) => room = left,
            None => entry.item.secret = Hidden::default(),
        }
    }
}

/// Drops come first, because a new login may take the name of an old one.
fn capture(
    next: &mut Entries,
    source: &ReplicaItems<'_>,
    leaders: &Entries,
    version: EntryVersion,
) {
    let ReplicaItems { stored, live, .. } = source;
    let gone = stored.entries.keys().filter(|key| !live.contains_key(*key));
    let (known, new): (Vec<_>, Vec<_>) = live.keys().partition(|key| next.contains_key(*key));
    for key in gone.chain(known).chain(new) {
        let is_applied = next.get(key) == stored.entries.get(key) && !stored.pending.contains(key);
        let item = live.get(key);
        let fits = || {
            wanted(next, key).is_some()
                || !is_orphan(next, key) && item.is_none_or(|item| !has_namesake(next, item))
        };
        if is_applied && !leaders.contains_key(key) && fits() {
            set(next, key, item, version);
        }
    }
}

fn set(entries: &mut Entries, key: &str, item: Option<&Item>, version: EntryVersion) {
    match item {
        _ if is_alike(wanted(entries, key), item) => {}
        Some(item) => {
            entries.insert(key.into(), Entry::new(version, item.clone()));
        }
        None => entries.get_mut(key).into_iter().for_each(|entry| entry.drop_at(version)),
    }
}

fn wanted<'a>(entries: &'a Entries, key: &str) -> Option<&'a Item> {
    entries.get(key)?.wanted()
}

fn is_alike(one: Option<&Item>, other: Option<&Item>) -> bool {
    one.zip(other).map_or(one == other, |(one, other)| one.is_like(other))
}

/// Whether a key is of a part whose login or role the group does not have.
fn is_orphan(entries: &Entries, key: &str) -> bool {
    key.split_once(PART).is_some_and(|(owner, _)| wanted(entries, owner).is_none())
}

fn has_namesake(entries: &Entries, item: &Item) -> bool {
    let is_login = |item: &&Item| matches!(item.object, ServerObject::Login(..));
    let mut logins = entries.values().filter_map(Entry::wanted).filter(is_login);
    is_login(&item) && logins.any(|login| is_same(login.object.name(), item.object.name()))
}

/// An entry stays pending until the instance matches it. What differs afterwards is set back,
/// unless it `may_differ`. A drop is applied only once.
fn pending(
    observation: &Observation,
    replica: &ReplicaItems<'_>,
    next: &Entries,
    may_differ: impl Fn(&str) -> bool,
) -> BTreeSet<String> {
    let of_spec = || observation.group.logins.iter().map(|login| &login.name);
    let is_from_secret = |item: &Item| match &item.object {
        ServerObject::Password(login) => {
            twin::takes_writes(observation) && has_name(of_spec(), login)
        }
        _ => false,
    };
    let pending = next.iter().filter(|(key, entry)| {
        let live = replica.live.get(*key);
        let is_new = replica.stored.pending.contains(*key)
            || replica.stored.entries.get(*key) != Some(entry);
        let matches = is_alike(live, entry.wanted()) || live.is_some_and(is_from_secret);
        let keeps_own = live.is_some() && may_differ(key) && is_impossible(observation, entry);
        !matches && !keeps_own && (is_new || !entry.is_dropped && !may_differ(key))
    });
    pending.map(|(key, _)| key.clone()).collect()
}

/// Whether the primary lacks a default database for good. If that stayed pending, a DBA could not
/// choose another.
fn is_impossible(observation: &Observation, entry: &Entry) -> bool {
    let ServerObject::DefaultDatabase(_, name) = &entry.item.object else { return false };
    may_run_jobs(observation)
        && observation.primary().is_some_and(|facts| !has_database(facts.databases.keys(), name))
}

/// What storing these entries on a replica undoes or drops.
fn events(
    observation: &Observation,
    replica: &ReplicaItems<'_>,
    next: &StoredSnapshot,
) -> Vec<(Reason, String)> {
    if replica.stored.msdb == Msdb::Replaced {
        let message = format!(
            "msdb on {} was rebuilt or restored, so its jobs are set back to the group's. To keep \
             a job as msdb has it, list it in spec.serverObjects.exclude",
            replica.name
        );
        return vec![(Reason::ObjectOverwritten, message)];
    }
    let dropped = dropped(replica.stored, next).filter(|_| next.was_primary);
    let dropped = dropped.map(|message| (Reason::ObjectDropped, message));
    let overwritten = overwritten(observation, replica, next);
    let overwritten = overwritten.map(|message| (Reason::ObjectOverwritten, message));
    dropped.into_iter().chain(overwritten).collect()
}

/// A sentence about the logins, roles and jobs whose drop the primary records.
fn dropped(before: &StoredSnapshot, next: &StoredSnapshot) -> Option<String> {
    let gone = next.entries.iter().filter(|(key, entry)| {
        entry.is_dropped && !key.contains(PART) && wanted(&before.entries, key).is_some()
    });
    Some(format!(
        "dropping {:.700} on every replica, as on the primary or the leader. To keep one, create \
         it again there; master.dbo.quorate_objects has the last definitions of jobs",
        list(gone.map(|(_, entry)| &entry.item.object))?
    ))
}

/// A sentence about the objects that somebody has changed on a replica, and that are set back.
fn overwritten(
    observation: &Observation,
    replica: &ReplicaItems<'_>,
    next: &StoredSnapshot,
) -> Option<String> {
    let ReplicaItems { name, stored, live } = replica;
    // The parts of a login change with it, so they differ while that is pending.
    let is_applied = |key: &str| !stored.pending.iter().any(|other| owner(other) == owner(key));
    let changed = next
        .pending
        .iter()
        .filter(|key| is_applied(key) && !is_alike(live.get(*key), wanted(&stored.entries, key)));
    let objects = list(changed.filter_map(|key| Some(&next.entries.get(key)?.item.object)))?;
    let place = match imported::secret(observation) {
        Some(secret) => format!("in Secret {secret}, or after the cutover"),
        None if !twin::takes_writes(observation) => "on the leader".into(),
        None => "on the primary".into(),
    };
    Some(format!(
        "{objects:.600} differs on {name}, and is replaced by the group's version. To keep a \
         change, make it {place}"
    ))
}

/// The key of the login or role of which a key is a part, or else the key itself.
fn owner(key: &str) -> &str {
    key.split_once(PART).map_or(key, |(owner, _)| owner)
}

/// Objects that exist only on this secondary. Logins of the spec are exempt, because they may be
/// created there before the primary.
fn only_here(
    observation: &Observation,
    replica: &ReplicaItems<'_>,
    on_primary: &Items,
) -> impl Iterator<Item = Difference> {
    let StoredSnapshot { entries, pending, .. } = replica.stored;
    let own = replica.live.iter().filter(|(key, item)| {
        let mut of_spec = observation.group.logins.iter();
        let is_of_spec = matches!(item.object, ServerObject::Login(..))
            && of_spec.any(|login| is_same(login.name.as_str(), item.object.name()));
        !on_primary.contains_key(*key)
            && !is_of_spec
            && wanted(entries, key).is_none()
            && !pending.contains(*key)
            && !is_orphan(entries, key)
    });
    own.map(|(_, item)| {
        let message = Message::with_remedy(
            format!("{} is not on the primary", item.object),
            "create it there, drop it here, or list it in spec.serverObjects.exclude",
        );
        Difference::on(replica.name, Reason::OnlyOnSecondary, message)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `None`: dropped.
    fn job(is_enabled: Option<bool>) -> Item {
        ServerObject::Job { name: "j".into(), is_enabled: is_enabled.unwrap_or(true) }.into()
    }

    fn entry((serial, state): (u64, Option<bool>)) -> (String, Entry) {
        ("j".into(), Entry { is_dropped: state.is_none(), ..Entry::new((1, serial), job(state)) })
    }

    #[test]
    fn a_primary_changes_only_an_entry_that_it_has_applied() {
        let [on, off] = [Some(true), Some(false)];
        // The group's entry, the primary's, whether that is pending, what it has, the result.
        for (known, own, is_pending, live, expected) in [
            (None, None, false, on, (9, on)),
            (Some((1, on)), Some((1, on)), false, on, (1, on)),
            (Some((1, on)), Some((1, on)), false, off, (9, off)),
            (Some((1, on)), Some((1, on)), false, None, (9, None)),
            (Some((1, on)), Some((1, on)), true, None, (1, on)),
            (Some((1, on)), None, false, None, (1, on)),
            (Some((2, off)), Some((1, on)), false, on, (2, off)),
            (Some((2, None)), None, false, on, (2, None)),
            (Some((2, None)), Some((2, None)), true, on, (2, None)),
            (Some((2, None)), Some((2, None)), false, on, (9, on)),
        ] {
            let stored = StoredSnapshot {
                entries: own.map(entry).into_iter().collect(),
                pending: is_pending.then(|| "j".into()).into_iter().collect(),
                ..StoredSnapshot::default()
            };
            let source = ReplicaItems {
                name: &ReplicaName::new("orders-0").unwrap(),
                stored: &stored,
                live: live.map(|_| ("j".into(), job(live))).into_iter().collect(),
            };
            let mut next = known.map(entry).into_iter().collect();
            capture(&mut next, &source, &Entries::new(), (1, 9));
            assert_eq!(next, [entry(expected)].into(), "{known:?} {own:?} {is_pending} {live:?}");
        }
    }

    #[test]
    fn a_drop_is_forgotten_only_when_no_replica_can_have_the_object() {
        let dropped =
            (0..MAX_DROPPED as u64 + 5).map(|serial| (serial.to_string(), entry((serial, None)).1));
        let stored = StoredSnapshot { entries: dropped.collect(), ..StoredSnapshot::default() };
        let name = ReplicaName::new("orders-0").unwrap();
        let all =
            [ReplicaItems { name: &name, stored: &stored, live: [("1".into(), job(None))].into() }];
        let kept =
            |is_complete| ["0", "1", "5"].map(|key| newest(&all, is_complete).contains_key(key));
        assert_eq!([kept(false), kept(true)], [[true; 3], [false, true, true]]);
    }
}
