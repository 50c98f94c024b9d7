//! Seeding on a primary: the image of a database is sent.

use super::{
    seeding::Seeding,
    serve::{BATCH, PING, Serving},
    transport::{CHUNK, Frame, send_within},
};
use crate::{
    backup::chain::Lsn,
    store::{database::Database, pace::time_for},
};
use std::{io, sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};

/// `failure_state` of a seeding that a log backup has ended. The number is a guess.
const BROKEN: i64 = 15;

/// A position, its fork, and the bytes.
type Image = (u64, u64, Vec<u8>);

/// A seeding whose image is not sent yet.
pub(super) struct Departing {
    database: Arc<Database>,
    row: usize,
    began: Instant,
    takes: Duration,
    /// The bytes that are only counted.
    counted: u64,
    /// The image of a large database is from the start, so that the copy has to catch up.
    image: Option<Image>,
    /// How far the log was backed up when the seeding began.
    backed_up: Option<Lsn>,
}

impl Serving<'_> {
    pub(super) async fn seed(&mut self, database: Arc<Database>) -> io::Result<()> {
        let counted = database.counted_bytes();
        let size = database.used() + counted;
        let row = Seeding::new(database.name(), self.partner, true, size, self.shared.now());
        let row = self.with_state(|state| {
            state.seeding.push(row);
            state.seeding.len() - 1
        })?;
        let switches = self.shared.faults.get();
        let rate = [switches.disk_rate, self.link_rate()].into_iter().flatten().min();
        let image = if counted > 0 { Some(self.image(&database).await?) } else { None };
        let takes = switches.seeding_takes + time_for(counted, rate);
        if !takes.is_zero() {
            let (begins, limit) =
                (Frame::SeedingBegins { database: database.name().into(), size }, self.limit());
            send_within(&mut self.writer, &begins, limit).await?;
        }
        self.departing.push(Departing {
            backed_up: self.shared.chain(database.name()).backed_up,
            database,
            row,
            began: Instant::now(),
            takes,
            counted,
            image,
        });
        self.depart().await
    }

    /// Sends the images whose time has come.
    pub(super) async fn depart(&mut self) -> io::Result<()> {
        for seeding in std::mem::take(&mut self.departing) {
            let name = seeding.database.name();
            let overtaken = self.shared.chain(name).backed_up != seeding.backed_up;
            if overtaken && self.shared.faults.get().log_backup_breaks_seeding {
                self.seeding_failed(name.into(), BROKEN)?;
            } else if seeding.began.elapsed() >= seeding.takes {
                self.send_image(seeding).await?;
            } else {
                let share = seeding.began.elapsed().div_duration_f64(seeding.takes);
                self.with_state(|state| {
                    if let Some(row) = state.seeding.get_mut(seeding.row) {
                        row.moved = (seeding.counted as f64 * share) as u64;
                    }
                })?;
                self.departing.push(seeding);
            }
        }
        Ok(())
    }

    pub(super) fn seeding_failed(&mut self, database: String, failure: i64) -> io::Result<()> {
        self.sent.records.remove(&database);
        let now = self.shared.now();
        self.with_state(|state| {
            if let Some(row) = state
                .seeding
                .iter_mut()
                .rfind(|row| row.database == database && row.partner == self.partner)
            {
                (row.state, row.failure, row.ended) = ("FAILED", failure, Some(now));
            }
            state.refused.entry(self.partner.into()).or_default().insert(database);
        })
    }

    /// A large image takes seconds, in which the secondary must not lose patience.
    async fn image(&mut self, database: &Arc<Database>) -> io::Result<Image> {
        if !database.is_large() {
            return self.with_state(|_| database.image())?.map_err(io::Error::other);
        }
        let (database, limit) = (database.clone(), self.limit());
        let mut work = tokio::task::spawn_blocking(move || database.image());
        loop {
            match timeout(PING, &mut work).await {
                Ok(image) => return self.with_state(|_| image)??.map_err(io::Error::other),
                Err(_) => send_within(&mut self.writer, &Frame::Ping, limit).await?,
            }
        }
    }

    async fn send_image(&mut self, seeding: Departing) -> io::Result<()> {
        let Departing { database, row, counted, image, takes: took, .. } = seeding;
        let (name, limit) = (database.name(), self.limit());
        let (lsn, fork, bytes) = match image {
            Some(image) => image,
            None => self.image(&database).await?,
        };
        let size = bytes.len() as u64;
        // After a failover, the new copy has to back up the log from where the last backup ended.
        let mut earlier = database.stretch(self.shared.chain(name).kept.unwrap_or(lsn), lsn);
        let chain = self.shared.chain(name);
        let is_contained = chain.settings.is_contained;
        send_within(
            &mut self.writer,
            &Frame::Image {
                database: name.into(),
                is_contained,
                key: chain.key,
                lsn,
                fork,
                counted,
                took,
                size,
            },
            limit,
        )
        .await?;
        for records in std::mem::take(&mut earlier.records).chunks(BATCH) {
            earlier.records = records.to_vec();
            send_within(&mut self.writer, &Frame::Earlier(earlier.clone()), limit).await?;
            earlier.from = records.last().map_or(earlier.from, |last| (last.lsn, last.fork));
        }
        for chunk in bytes.chunks(CHUNK) {
            send_within(&mut self.writer, &Frame::Chunk(chunk.to_vec()), limit).await?;
            self.with_state(|state| {
                if let Some(row) = state.seeding.get_mut(row) {
                    row.size = counted + size;
                    row.moved = row.moved.max(counted) + chunk.len() as u64;
                }
            })?;
        }
        self.sent.records.insert(name.into(), lsn);
        self.sent.acknowledged.remove(name);
        Ok(())
    }
}
