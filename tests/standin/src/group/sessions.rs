//! What a primary knows about the sessions of its partners.

use super::roles::{Group, Role, Seeding};
use std::{collections::btree_map::Entry, sync::Arc};
use tokio::time::{Instant, sleep};

/// `failure_state` of a seeding whose session ended before the seeding did.
const INTERRUPTED: i64 = 2;
/// Number of bytes of log that every network transfers quickly, such as the rest that a switchover
/// leaves to send.
pub(super) const LITTLE: u64 = 16_384;

impl Group {
    /// Lets the primary wait for this secondary as for one that no longer answers. The process is
    /// about to end, and cannot keep its connection open for that long.
    pub fn fall_silent(self: &Arc<Self>) {
        self.state().untold.push(super::transport::Frame::Leaving);
        self.touch();
    }

    /// Ends all sessions.
    pub fn drop_sessions(self: &Arc<Self>) {
        for partner in self.state().partners.values_mut() {
            partner.connected = false;
            partner.session = 0;
        }
        self.reconcile();
    }

    /// Ends the session with one partner, which will call again.
    pub fn drop_session(self: &Arc<Self>, partner: &str) {
        if let Some(entry) = self.state().partners.get_mut(partner) {
            entry.connected = false;
            entry.session = 0;
        }
        self.reconcile();
    }

    /// Registers a session with a partner. From now on, messages of an older session are ignored.
    /// Returns `None` if this replica is not the primary, or if the caller is not another replica
    /// of the group.
    pub fn open_session(self: &Arc<Self>, partner: &str) -> Option<u64> {
        let mut state = self.state();
        if state.role != Role::Primary
            || !state.copy.config.replicas.contains_key(partner)
            || partner == self.me
        {
            return None;
        }
        // A seeding ends with the session in which it was sent.
        let shared = self.instance().ok()?;
        let (now, catches_up_in) = (shared.now(), shared.faults.get().catches_up_in);
        for row in state.seeding.iter_mut().filter(|row| row.is_sent_to(partner)) {
            (row.state, row.failure, row.ended) = ("FAILED", INTERRUPTED, Some(now));
        }
        state.sessions += 1;
        let session = state.sessions;
        let entry = state.partners.entry(partner.into()).or_default();
        entry.connected = true;
        entry.session = session;
        entry.since = Some(Instant::now());
        entry.accepted = 0;
        // Since its last report, the partner may have followed another primary or lost its disk.
        entry.hardened.clear();
        entry.redone.clear();
        entry.first.clear();
        entry.behind.clear();
        entry.throttled.clear();
        entry.asynchronous_until.clear();
        entry.suspended.clear();
        entry.reseeding.clear();
        entry.synchronous = false;
        drop(state);
        tracing::info!(
            group = self.name,
            partner,
            "a connection to an availability replica is established (35202)"
        );
        self.touch();
        if !catches_up_in.is_zero() {
            let group = self.clone();
            tokio::spawn(async move {
                sleep(catches_up_in).await;
                group.reconcile();
            });
        }
        Some(session)
    }

    pub fn close_session(self: &Arc<Self>, partner: &str, session: u64, why: &str) {
        let Ok(shared) = self.instance() else { return };
        let mut state = self.state();
        if let Some(entry) = state.partners.get_mut(partner) {
            if entry.session == session || entry.session == 0 {
                entry.last_error = Some(why.into());
                entry.last_error_at = Some(shared.now());
            }
            if entry.session == session {
                entry.connected = false;
                entry.accepted = 0;
            }
        }
        drop(state);
        tracing::info!(
            group = self.name,
            partner,
            why,
            "a connection to an availability replica ended (35206)"
        );
        self.reconcile();
    }

    /// Handles a partner's message that it accepted a configuration.
    pub fn accepted(self: &Arc<Self>, partner: &str, session: u64, number: i64) {
        let mut state = self.state();
        let Some(entry) = state.partners.get_mut(partner).filter(|entry| entry.session == session)
        else {
            return;
        };
        entry.accepted = entry.accepted.max(number);
        if let Some(pending) =
            state.pending.as_mut().filter(|pending| pending.config.number == number)
        {
            pending.accepted.insert(partner.into());
        }
        self.tally(&mut state);
        drop(state);
        self.reconcile();
    }

    /// Handles a partner's report of its hardened and its redone position.
    pub fn hardened(
        self: &Arc<Self>,
        partner: &str,
        session: u64,
        database: &str,
        lsn: u64,
        redone: u64,
    ) {
        let Ok(shared) = self.instance() else { return };
        let mut guard = self.state();
        let state = &mut *guard;
        let Some(entry) = state.partners.get_mut(partner).filter(|entry| entry.session == session)
        else {
            return;
        };
        if let Entry::Vacant(first) = entry.first.entry(database.into()) {
            first.insert(lsn);
            let lacks = shared.database(database).map_or(0, |own| own.log_bytes_after(lsn));
            entry.behind.extend((lacks > LITTLE).then(|| database.to_owned()));
            if !entry.reseeding.contains(database) {
                state.seeding_checks.insert((partner.into(), database.into()), shared.now());
            }
        }
        entry.hardened.insert(database.into(), lsn);
        entry.redone.insert(database.into(), redone);
        let has_image = entry.reseeding.remove(database);
        let is_asynchronous =
            state.copy.config.replicas.get(partner).is_some_and(|it| it.availability_mode == 0);
        let is_of_copy = |row: &&mut Seeding| row.partner == partner && row.database == database;
        for row in state.seeding.iter_mut().filter(is_of_copy) {
            row.catches_up_from.take_if(|from| *from < lsn);
            if has_image && row.is_sent_to(partner) {
                (row.state, row.ended) = ("COMPLETED", Some(shared.now()));
                row.catches_up_from = is_asynchronous.then_some(lsn);
            }
        }
        drop(guard);
        self.reconcile();
    }

    /// Position up to which every replica has redone the log of a database.
    pub fn not_needed(&self, database: &str) -> u64 {
        let held =
            self.instance().is_ok_and(|shared| shared.faults.get().log_held_for_absent_replicas);
        let state = self.state();
        let others = state.copy.config.replicas.iter();
        let others = others
            .filter(|(name, replica)| **name != self.me && replica.joined && replica.holds_data());
        let redone = others.filter_map(|(name, _)| {
            let partner = state.partners.get(name).filter(|partner| partner.connected || held);
            // The partner has not reported since this replica became primary. It may need the whole
            // log.
            let unknown = held.then_some(0);
            partner.map(|partner| partner.redone.get(database).copied().unwrap_or(0)).or(unknown)
        });
        redone.min().unwrap_or(u64::MAX)
    }

    /// Handles a partner's message that it suspended a database.
    pub fn suspended(self: &Arc<Self>, partner: &str, session: u64, database: &str, reason: u8) {
        let mut state = self.state();
        let Some(entry) = state.partners.get_mut(partner).filter(|entry| entry.session == session)
        else {
            return;
        };
        entry.suspended.insert(database.into(), reason);
        drop(state);
        tracing::info!(
            group = self.name,
            partner,
            database,
            reason,
            "data movement has been suspended (35264)"
        );
        self.reconcile();
    }

    /// Handles a partner's message that its copy of a database does not count, and that it wants no
    /// other.
    pub fn without(self: &Arc<Self>, partner: &str, session: u64, database: &str) {
        let mut state = self.state();
        let Some(entry) = state.partners.get_mut(partner).filter(|entry| entry.session == session)
        else {
            return;
        };
        entry.hardened.remove(database);
        entry.redone.remove(database);
        entry.reseeding.insert(database.into());
        drop(state);
        self.reconcile();
    }
}
