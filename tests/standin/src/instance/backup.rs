//! What BACKUP reads from a database, and what it changes there (SQL Server docs, "BACKUP").

use super::{
    DatabaseEntry, Instance, Shared, being_restored, disk_error, lock,
    restore::{Redo, in_use},
    unknown,
};
use crate::{
    backup::{
        chain::{Base, Chain, Lsn},
        file::{Header, Kind, Order},
        records,
    },
    errors::{Message, SqlResult},
    group::{self, Group, roles::Role},
    store::{database::Database, size::LogHold},
};
use std::sync::Arc;
use uuid::Uuid;

/// Of each of these, one can run on a database at a time (SQL Server docs, "MSSQLSERVER_3023").
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    DataBackup,
    LogBackup,
    Restore,
}

/// Work on a database. It ends when this is dropped, as when the client disconnects.
pub struct Claim(Arc<Shared>, (String, Work));

impl Drop for Claim {
    fn drop(&mut self) {
        lock(&self.0.claims).remove(&self.1);
    }
}

impl Shared {
    /// `None`: such work is running.
    pub(super) fn claim(self: &Arc<Self>, database: &str, work: Work) -> Option<Claim> {
        let key = (database.to_lowercase(), work);
        let free = lock(&self.claims).insert(key.clone());
        free.then(|| Claim(self.clone(), key))
    }

    /// Whether a database is being backed up or restored.
    pub fn is_claimed(&self, database: &str) -> bool {
        lock(&self.claims).iter().any(|(name, _)| *name == database.to_lowercase())
    }

    pub fn chain(&self, database: &str) -> Chain {
        self.entries().get(database).map(|entry| entry.chain.clone()).unwrap_or_default()
    }

    pub fn change_chain(&self, database: &str, change: impl FnOnce(&mut Chain)) -> SqlResult<()> {
        self.change_entry(database, |entry| change(&mut entry.chain))
    }
}

/// A backup that has begun.
pub struct Backup {
    claim: Claim,
    database: Arc<Database>,
    /// The group of the database, and its reign at the beginning.
    group: Option<(Arc<Group>, u64)>,
    order: Order,
    started: i64,
    /// For a data backup, the end of the log at the beginning. It keeps what follows, and copies it.
    log: Option<(u64, LogHold)>,
}

/// A tail-log backup has the database to itself (SQL Server docs, "Tail-log backups").
impl Drop for Backup {
    fn drop(&mut self) {
        if self.order.is_tail {
            self.database.refuse(None);
        }
    }
}

impl Instance {
    /// Begins a backup, if the state of the database allows it.
    pub fn begin_backup(&self, name: &str, order: Order) -> SqlResult<Backup> {
        let database = self.0.database(name).ok_or_else(|| unknown(name))?;
        let name = database.name();
        database.usable()?;
        let group = match self.0.group_of(name) {
            Some(group) => {
                Some((group.clone(), group::backups::admit(&self.0, &group, name, &order)?))
            }
            None => None,
        };
        allows(name, self.0.entries().get(name).ok_or_else(|| unknown(name))?, order.kind)?;
        let work = if order.kind == Kind::Log { Work::LogBackup } else { Work::DataBackup };
        let claim = self.0.claim(name, work).ok_or_else(|| {
            let text = "Backup, file manipulation operations (such as ALTER DATABASE ADD FILE) \
                        and encryption changes on a database must be serialized. Reissue the \
                        statement after the current backup or file manipulation operation is \
                        completed.";
            Message::new(3023, 16, text).state(2)
        })?;
        if order.is_tail {
            self.not_in_group(name)?;
            database.refuse(Some(being_restored(name)));
        }
        let log = (order.kind != Kind::Log).then(|| (database.end(), database.hold_log(3)));
        let backup = Backup { claim, database, group, order, started: self.0.clock.now(), log };
        if backup.order.is_tail && backup.database.is_written() {
            Err(in_use())
        } else {
            Ok(backup)
        }
    }

    /// BACKUP DATABASE to NUL, without a session.
    pub async fn backup_database(&self, name: &str) -> SqlResult<()> {
        let backup = self.begin_backup(name, Order { discarded: true, ..Order::default() })?;
        backup.finish(&backup.read()?.0)
    }

    /// BACKUP LOG to NUL, without a session, as if at `now`, in microseconds since 1970.
    pub async fn backup_log(&self, name: &str, now: i64) -> SqlResult<()> {
        let backup = self
            .begin_backup(name, Order { kind: Kind::Log, discarded: true, ..Order::default() })?;
        backup.finish(&Header { started: now, ..backup.read()?.0 })
    }
}

fn allows(name: &str, entry: &DatabaseEntry, kind: Kind) -> SqlResult<()> {
    Err(match kind {
        _ if entry.restoring => being_restored(name),
        _ if name == "tempdb" => Message::new(
            3147,
            16,
            "Backup and restore operations are not allowed on database tempdb.",
        ),
        Kind::Log if !entry.full => {
            let text = "The statement BACKUP LOG is not allowed while the recovery model is \
                        SIMPLE. Use BACKUP DATABASE or change the recovery model using ALTER \
                        DATABASE.";
            Message::new(4208, 16, text)
        }
        Kind::Log if entry.chain.backed_up.is_none() => Message::new(
            4214,
            16,
            "BACKUP LOG cannot be performed because there is no current database backup.",
        ),
        Kind::Differential if entry.chain.base.is_none() => {
            let text = format!(
                "Cannot perform a differential backup for database \"{name}\", because a current \
                 database backup does not exist. Perform a full database backup by reissuing \
                 BACKUP DATABASE, omitting the WITH DIFFERENTIAL option."
            );
            Message::new(3035, 16, text)
        }
        _ => return Ok(()),
    })
}

impl Backup {
    /// Fails if the replica has changed its role since the beginning. The number of the error is a
    /// guess.
    fn goes_on(&self) -> SqlResult<()> {
        if self.group.as_ref().is_some_and(|(group, reign)| group.state().reign != *reign) {
            return Err(Message::new(3204, 16, "The backup or restore was aborted."));
        }
        Ok(())
    }

    /// Waits until a change of the role ends the backup.
    pub async fn aborted(&self) -> Message {
        let Some((group, _)) = &self.group else { return std::future::pending().await };
        let mut changes = group.changes();
        loop {
            if let Err(error) = self.goes_on() {
                return error;
            }
            // The sender lives as long as the group.
            let _ = changes.changed().await;
        }
    }

    /// The bytes that SQL Server would have to move now.
    pub fn bytes(&self) -> u64 {
        let chain = self.claim.0.chain(self.database.name());
        let since = match self.order.kind {
            // The stand-in cannot tell which pages were changed. Their log is at least as large.
            Kind::Differential => chain.base.map(|base| base.lsn),
            Kind::Log => chain.backed_up,
            Kind::Full => None,
        };
        let size = self.database.size();
        match since.map(|since| self.database.log_bytes_after(since.position)) {
            Some(log) if self.order.kind == Kind::Log => log,
            changed => changed.map_or(size, |bytes| bytes.min(size)),
        }
    }

    /// The bytes of log that a data backup has to copy after its data (SQL Server docs, "Full
    /// database backups").
    pub fn log_bytes(&self) -> u64 {
        self.log.as_ref().map_or(0, |(position, _)| self.database.log_bytes_after(*position))
    }

    /// Returns the header and the content of the backup, as the database is now.
    pub fn read(&self) -> SqlResult<(Header, Vec<u8>)> {
        let (shared, name) = (&self.claim.0, self.database.name());
        let entry = shared.entries().get(name).cloned().ok_or_else(|| unknown(name))?;
        let mut header = Header {
            order: self.order.clone(),
            set: Uuid::new_v4(),
            database: name.into(),
            server: shared.config.server_name.clone(),
            version: shared.config.version.clone(),
            collation: shared.config.collation.clone(),
            full_recovery: entry.full,
            paths: entry.paths,
            chain: entry.chain,
            data_size: self.database.size(),
            counted_size: self.bytes(),
            started: self.started,
            zone: shared.clock.zone(),
            zone_name: shared.clock.named_zone().and_then(|zone| zone.iana_name()).map(Into::into),
            ..Header::default()
        };
        let content = if self.order.kind == Kind::Log {
            self.log(&mut header)
        } else {
            self.data(&mut header)?
        };
        header.size = header.size.max(content.len() as u64);
        header.last_commit = self.database.time_at(header.last.position);
        Ok((header, content))
    }

    fn log(&self, header: &mut Header) -> Vec<u8> {
        let (hardened, committed) = self.database.positions();
        let end =
            if self.claim.0.faults.get().backs_up_unacknowledged { hardened } else { committed };
        header.first = header.chain.backed_up.unwrap_or_default();
        header.last = header.chain.next(end).max(header.first);
        let stretch = self.database.stretch(header.first.position, end);
        header.from = stretch.from;
        if header.chain.kept.is_some_and(|kept| stretch.from.0 > kept.max(header.first.position)) {
            // This replica has truncated its log after backups of which the others never heard.
            header.first = Lsn::after(stretch.from.0);
        }
        records::write(&stretch.records)
    }

    /// A differential backup has the records since its base. If they are gone, it has the whole
    /// image.
    fn data(&self, header: &mut Header) -> SqlResult<Vec<u8>> {
        let mut end = self.database.applied();
        let base = header
            .chain
            .base
            .filter(|_| self.order.kind == Kind::Differential)
            .map(|base| base.lsn.position);
        let since = base
            .map(|base| self.database.stretch(base, end))
            .filter(|since| Some(since.from.0) == base);
        let content = if let Some(since) = since {
            header.from = since.from;
            records::write(&since.records)
        } else if self.order.discarded {
            header.size = self.database.used();
            vec![]
        } else {
            let (position, fork, bytes) = self.database.image()?;
            (end, header.image, header.from) = (position, true, (position, fork));
            bytes
        };
        header.first = header.chain.next(end);
        header.last = header.first.next();
        if !self.order.discarded {
            // Log backups and seedings go on while the file is written.
            self.claim.0.change_chain(self.database.name(), |chain| {
                chain.kept.get_or_insert(end);
                chain.unused = chain.unused.max(header.last.next());
            })?;
        }
        Ok(content)
    }

    /// Notes a backup whose files are written. One with COPY_ONLY is no base and truncates no log
    /// (SQL Server docs, "Copy-only backups"). That it starts no log chain either is a guess.
    pub fn finish(&self, header: &Header) -> SqlResult<()> {
        self.goes_on()?;
        let (shared, name, order) = (&self.claim.0, self.database.name(), &self.order);
        let writes = order.kind != Kind::Log || !shared.faults.get().idle_log_stands_still;
        let keeps_chain = shared.faults.get().adds_restored_databases;
        shared.change_entry(name, |DatabaseEntry { chain, full, restoring, redo, .. }| {
            if order.is_tail {
                *restoring = true;
                *redo = Some(Redo { lsn: header.last, has_log: true, ..Redo::default() });
            }
            chain.unused = chain.unused.max(if writes { header.last.next() } else { header.last });
            if order.copy_only {
                return;
            }
            if std::mem::take(&mut chain.is_just_restored)
                && order.kind == Kind::Full
                && !keeps_chain
            {
                chain.backed_up = None;
            }
            if order.kind == Kind::Log {
                chain.backed_up = chain.backed_up.map(|before| before.max(header.last));
                chain.log_backup = Some(header.started);
                chain.key_is_backed_up(header.chain.key.as_ref());
                chain.settings.has_bulk_changes = chain.settings.is_bulk_logged;
            } else if *full {
                chain.backed_up.get_or_insert(header.first);
            }
            if order.kind == Kind::Full {
                chain.base = Some(Base { set: header.set, lsn: header.first, at: header.started });
                let needed = chain.backed_up.map_or(header.first, |lsn| lsn.min(header.first));
                chain.kept = chain.kept.map(|kept| kept.max(needed.position));
            }
        })?;
        if order.kind == Kind::Log && !order.copy_only {
            let held = self.database.oldest_log_hold().map_or(u64::MAX, |(position, _)| position);
            self.database
                .truncate_log(self.not_needed().min(header.last.position).min(held))
                .map_err(disk_error)?;
        }
        group::backups::tell(shared, name);
        if order.kind == Kind::Log && writes {
            shared.commit_in(name);
        }
        Ok(())
    }

    /// Position up to which the log is needed neither by a replica of the group nor by the other
    /// side of a distributed group. Only a primary knows that.
    fn not_needed(&self) -> u64 {
        let Some((group, _)) = &self.group else { return u64::MAX };
        if group.role_of_databases(&group.state()) != Role::Primary {
            return 0;
        }
        let name = self.database.name();
        let beyond = group::primary::links(group).iter().map(|link| link.not_needed(name)).min();
        group.not_needed(name).min(beyond.unwrap_or(u64::MAX))
    }
}
