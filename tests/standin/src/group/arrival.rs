//! Seeding on a secondary: the image of a database arrives.

use super::{
    follow::{Following, position},
    seeding::Seeding,
    transport::Frame,
};
use crate::{backup::chain::Key, instance::volume::Volume, store::whole::Stretch};
use std::io;

pub(super) struct Arriving {
    pub(super) database: String,
    pub(super) lsn: u64,
    pub(super) fork: u64,
    pub(super) size: u64,
    pub(super) bytes: Vec<u8>,
    pub(super) earlier: Vec<Stretch>,
    pub(super) refused: bool,
    pub(super) row: usize,
    key: Option<Key>,
}

impl Following<'_> {
    /// A seeding creates its copy first. If this instance restarts or the primary changes, that
    /// copy stays RESTORING outside the group, and blocks the next seeding. Seen (E), nocentino; (N),
    /// evariops.
    pub(super) fn begin_copy(&mut self, database: String, size: u64) -> io::Result<Vec<Frame>> {
        let is_free = self.shared.database(&database).is_none();
        let is_possible = {
            let state = self.group.state();
            let is_own = state.partial.get(&database).is_some_and(|(from, _)| from == self.partner);
            state.copy.may_create_databases && (is_free || is_own)
        };
        let has_room = size <= self.shared.free_bytes(Volume::Data).unsigned_abs();
        if self.group.distributed || !is_possible || !has_room {
            return Ok(vec![]);
        }
        self.shared.create(&database)?;
        self.shared.set_restoring(&database, Some(uuid::Uuid::nil())).map_err(io::Error::other)?;
        let row = Seeding::new(&database, self.partner, false, size, self.shared.now());
        self.take(|state| {
            state.partial.insert(database, (self.partner.into(), state.seeding.len()));
            state.seeding.push(row);
            Ok(vec![])
        })
    }

    pub(super) fn image(
        &mut self,
        database: String,
        is_contained: bool,
        key: Option<Key>,
        (lsn, fork): (u64, u64),
        (counted, took): (u64, std::time::Duration),
        size: u64,
    ) -> io::Result<Vec<Frame>> {
        let mut row =
            Seeding::new(&database, self.partner, false, counted + size, self.shared.now() - took);
        let taken = self.shared.database(&database).is_some();
        // A forwarder needs no GRANT CREATE ANY DATABASE: seen (N, 2025),
        // DocteurAtomic/sqlserver-hadr, module 14.
        let member = self.shared.group(&self.group.me).filter(|_| self.group.distributed);
        let of_member =
            member.as_ref().map(|member| (true, member.state().copy.local.contains(&database)));
        // A copy that left the group and cannot catch up from the log blocks seeding until it is
        // dropped: seen (N), lab.
        let blocks =
            self.adopted.contains(&database) && self.shared.faults.get().old_copies_block_seeding;
        // Nor does seeding replace the copy of a forwarder whose log does not meet that of the
        // other side.
        let is_stuck = of_member.is_some_and(|(_, own)| own)
            && self.shared.faults.get().forwarder_ahead_is_stuck;
        // This image stands for REVERTING, which creates no database.
        let reverts = self.awaits_image.contains(&database);
        self.awaits_image.retain(|name| *name != database);
        let is_locked = key.as_ref().is_some_and(|key| {
            !self.decrypts(key, reverts || self.shared.faults.get().seeds_encrypted)
        });
        // The files need room (SQL Server docs, "Automatic seeding for secondary replicas").
        let lacks_room = !taken && counted > self.shared.free_bytes(Volume::Data).unsigned_abs();
        let (row, refused) = self.take(|state| {
            let (granted, own) =
                of_member.unwrap_or((state.copy.may_create_databases || reverts, false));
            let local = state.copy.local.contains(&database) && !blocks;
            let begun = state.partial.remove(&database).filter(|(from, _)| from == self.partner);
            let ours = own || local || begun.is_some() || state.copy.seeding.contains(&database);
            // The documented failure numbers plus 200, which marks the target.
            let refused = match (granted, taken && (!ours || is_stuck)) {
                (false, _) => Some(203),
                (true, true) => Some(223),
                (true, false) if is_locked || lacks_room => Some(215),
                (true, false) => {
                    (is_contained && !self.shared.identity.takes_contained()).then_some(215)
                }
            };
            if let Some(failure) = refused {
                (row.state, row.failure, row.ended) = ("FAILED", failure, Some(row.started + took));
            } else {
                // Until the new files are complete, the old ones do not count as a copy.
                let begin = |copy: &mut super::Copy| {
                    copy.local.remove(&database);
                    copy.seeding.insert(database.clone());
                };
                self.group.persist(state, begin).map_err(io::Error::other)?;
            }
            let index = begun.map_or(state.seeding.len(), |(_, index)| index);
            match state.seeding.get_mut(index) {
                Some(first) => *first = Seeding { started: first.started, ..row },
                None => state.seeding.push(row),
            }
            Ok((index, refused))
        })?;
        let mut answers = Vec::new();
        if let Some(failure) = refused {
            tracing::warn!(group = self.group.name, database, failure, "seeding was refused");
            answers.push(Frame::SeedRefused { database: database.clone(), failure });
            if is_stuck {
                answers.extend(self.get_ahead(database.clone())?);
            } else if blocks {
                super::membership::leave_database(self.group, self.shared, &database, true)
                    .map_err(io::Error::other)?;
            }
        }
        let image = Arriving {
            database,
            lsn,
            fork,
            size,
            bytes: vec![],
            earlier: vec![],
            refused: refused.is_some(),
            row,
            key,
        };
        answers.extend(self.land(image)?);
        Ok(answers)
    }

    /// Puts the image in place once it is complete.
    pub(super) fn land(&mut self, image: Arriving) -> io::Result<Vec<Frame>> {
        let moved = image.bytes.len() as u64;
        self.take(|state| {
            if let Some(row) = state.seeding.get_mut(image.row) {
                row.moved = row.size - image.size + moved;
            }
            Ok(())
        })?;
        if moved < image.size {
            self.arriving = Some(image);
            return Ok(vec![]);
        }
        if image.refused {
            return Ok(vec![]);
        }
        let local = self.shared.create(&image.database)?;
        if image.key.is_some() {
            self.shared
                .change_chain(&image.database, |chain| chain.key = image.key)
                .map_err(io::Error::other)?;
        }
        let now = self.shared.now();
        let member = self.shared.group(&self.group.me).filter(|_| self.group.distributed);
        let owner = super::primary::owner(member.as_ref().unwrap_or(self.group));
        self.take(|state| {
            let earlier_owner = local.owner();
            local.set_owner(Some(owner));
            let end = |copy: &mut super::Copy| {
                copy.seeding.remove(&image.database);
                // SET HADR OFF concerned the copy that was dropped.
                copy.asked.remove(&image.database);
                copy.local.insert(image.database.clone());
            };
            local
                .seed(image.lsn, image.fork, image.bytes, &image.earlier)
                .and_then(|()| self.group.persist(state, end).map_err(io::Error::other))
                .inspect_err(|_| local.set_owner(earlier_owner))?;
            if let Some(row) = state.seeding.get_mut(image.row) {
                (row.state, row.ended) = ("COMPLETED", Some(now));
            }
            Ok(())
        })?;
        self.shared.set_restoring(&image.database, None).map_err(io::Error::other)?;
        if self.group.distributed {
            super::sides::take_in(self.shared, self.group, &local).map_err(io::Error::other)?;
        }
        Ok(vec![position(&local)])
    }
}
