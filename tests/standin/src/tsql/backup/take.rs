//! BACKUP DATABASE and BACKUP LOG.

use super::{Job, invalid};
use crate::{
    backup::{
        blob::BLOCKS,
        device::{Device, Place, Writer},
        file::{Encryptor, Header, Kind, Label, MediaSet, Order, checksum},
        history::Taken,
        https::OsError,
    },
    errors::{Message, SqlResult},
    instance::{backup::Backup, disk_error},
};
use bytes::Bytes;
use std::time::Duration;

/// The most parts that an object can have.
const PARTS: usize = 10_000;

impl Job<'_> {
    pub(super) async fn back_up(&self, name: &str, log: bool) -> SqlResult<()> {
        let (server, command) = (&self.session.server, self.progress.command);
        if !self.session.holds_in(name, command)? {
            return Err(Message::new(
                262,
                14,
                format!("{command} permission denied in database '{name}'."),
            ));
        }
        let devices = self.devices()?;
        if log && self.has("NORECOVERY") {
            self.is_alone_in(name)?;
        }
        let backup = self.take_turn(name, self.order(log, &devices)?).await?;
        let taken = tokio::select! {
            biased;
            error = backup.aborted() => return Err(error),
            taken = self.take(&backup, devices, log) => taken?,
        };
        backup.finish(&taken.header)?;
        let size = taken.header.size;
        server.history.add(taken).map_err(disk_error)?;
        self.progress.done(size);
        Ok(())
    }

    async fn take_turn(&self, name: &str, order: Order) -> SqlResult<Backup> {
        let instance = &self.session.server.instance;
        let id = instance
            .shared()
            .entries()
            .iter()
            .find(|(other, _)| other.eq_ignore_ascii_case(name))
            .map_or(0, |(_, entry)| entry.id);
        let lock = format!(
            "DATABASE: {id} [BULKOP_BACKUP_{}]",
            if order.kind == Kind::Log { "LOG" } else { "DB" }
        );
        loop {
            let begun = instance.begin_backup(name, order.clone());
            self.session.entry.activity().backup_lock = Some((lock.clone(), begun.is_ok()));
            match begun {
                Err(error)
                    if error.number == 3023 && instance.faults().get().second_backup_waits =>
                {
                    tokio::time::sleep(Duration::from_secs(1)).await
                }
                other => return other,
            }
        }
    }

    fn order(&self, log: bool, devices: &[Device]) -> SqlResult<Order> {
        let kind = match (log, self.has("DIFFERENTIAL")) {
            (false, false) => Kind::Full,
            (false, true) => Kind::Differential,
            (true, false) => Kind::Log,
            (true, true) => {
                let text = "One or more of the options (differential) are not supported for this \
                            statement. Review the documentation for supported options.";
                return Err(Message::new(3032, 16, text));
            }
        };
        // For S3 the documentation allows the one only with the other. The number of the error is a
        // guess.
        if self.is_in_s3() && self.has("MAXTRANSFERSIZE") && !self.has("COMPRESSION") {
            return Err(invalid("MAXTRANSFERSIZE"));
        }
        if !log && self.has("NORECOVERY") {
            return Err(invalid("NORECOVERY"));
        }
        let is_damaged =
            self.has("CHECKSUM") && self.session.server.instance.faults().get().pages_are_damaged;
        if is_damaged && !self.has("CONTINUE_AFTER_ERROR") {
            return Err(Message::new(3043, 16, "BACKUP detected an error on page (1:9)."));
        }
        Ok(Order {
            kind,
            is_tail: self.has("NORECOVERY"),
            is_damaged,
            copy_only: (self.has("COPY_ONLY") || self.has("NO_TRUNCATE"))
                && kind != Kind::Differential,
            checksum: self.has("CHECKSUM"),
            compressed: self.has("COMPRESSION"),
            name: self.options.get("NAME").cloned(),
            description: self.options.get("DESCRIPTION").cloned(),
            user: self.session.login.clone(),
            discarded: devices.iter().all(|device| matches!(device.place, Place::Nowhere)),
            encryptor: self.encryptor()?,
        })
    }

    /// Unlike TDE, a backup takes no expired certificate (SQL Server docs, "Backup encryption", and
    /// the text of the error).
    fn encryptor(&self) -> SqlResult<Option<Encryptor>> {
        let Some(name) = self.options.get("CERTIFICATE") else { return Ok(None) };
        self.session.may_view_certificate(name)?;
        let data = self.session.server.catalog.read();
        let certificate = data.encryptor(name)?;
        if certificate.expiry < self.session.server.now() {
            let text = "The Certificate specified for backup encryption has expired.";
            return Err(Message::new(3096, 16, text));
        }
        let algorithm = self.options.get("ALGORITHM").cloned().unwrap_or_default();
        Ok(Some(Encryptor { algorithm, thumbprint: certificate.thumbprint.clone() }))
    }

    /// A data backup has the database as it is at its end (SQL Server docs, "Full database
    /// backups"). For a log backup the worse case is assumed: it has nothing that was committed
    /// while it ran.
    async fn take(&self, backup: &Backup, devices: Vec<Device>, log: bool) -> SqlResult<Taken> {
        let server = &self.session.server;
        let (count, mut writers) = (devices.len(), Vec::new());
        for device in devices {
            writers.push(device.writer(count, self.has("INIT"), self.has("FORMAT")).await?);
        }
        if self.has("CERTIFICATE") && writers.iter().any(|writer| writer.position > 1) {
            let text = "The backup cannot be performed because 'ENCRYPTION' was requested after \
                        the media was formatted with an incompatible structure.";
            return Err(Message::new(3095, 16, text));
        }
        let (shared, switches) = (server.instance.shared(), server.instance.faults().get());
        let early = log.then(|| backup.read()).transpose()?;
        let least = if log { switches.log_backups_take } else { switches.backups_take };
        let moving = crate::store::pace::time_for(backup.bytes(), switches.disk_rate);
        self.progress.wait(shared.between(least) + moving).await;
        let copying_log = crate::store::pace::time_for(backup.log_bytes(), switches.disk_rate);
        let share = if switches.backup_percent_covers_log { 0.9 } else { 0.0 };
        self.progress.wait_for_share(copying_log, share).await;
        let (header, content) = early.map_or_else(|| backup.read(), Ok)?;
        let header =
            Header { finished: server.now(), created: server.catalog.read().created, ..header };
        if !header.order.discarded {
            self.write(&writers, &header, content.into()).await?;
        }
        let position = writers.first().map_or(1, |writer| writer.position);
        Ok(Taken {
            header,
            position,
            devices: writers.into_iter().map(|writer| writer.device.name).collect(),
        })
    }

    async fn write(
        &self,
        writers: &[Writer],
        header: &Header,
        mut content: Bytes,
    ) -> SqlResult<()> {
        let (share, moved) =
            (content.len().div_ceil(writers.len()), self.progress.counter(header.size));
        let new =
            MediaSet { id: uuid::Uuid::new_v4(), name: self.options.get("MEDIANAME").cloned() };
        let media = writers.first().and_then(|writer| writer.media.clone()).unwrap_or(new);
        for (stripe, writer) in writers.iter().enumerate() {
            self.fits(&writer.device, share)?;
            let own = content.split_to(share.min(content.len()));
            let (length, sum) = (own.len(), checksum(&own).await);
            let label = Label {
                header: header.clone(),
                media: media.clone(),
                stripe,
                stripes: writers.len(),
                length,
                sum,
            };
            writer.write(&label, own, self.part()?, &moved).await?;
        }
        Ok(())
    }

    /// Checks that an object can hold a stripe. That SQL Server foresees it only without
    /// compression is a guess.
    fn fits(&self, device: &Device, size: usize) -> SqlResult<()> {
        let most = self
            .session
            .server
            .instance
            .faults()
            .get()
            .object_holds
            .unwrap_or(self.part()? * if self.is_in_azure() { BLOCKS } else { PARTS });
        if size <= most || self.media.urls.is_empty() {
            return Ok(());
        }
        if !self.session.server.instance.faults().get().too_large_is_3236 {
            let error = if self.is_in_azure() { OsError::DEVICE } else { OsError::WRONG_PARAMETER };
            return Err(device.cannot_write(error));
        }
        if self.is_in_azure() {
            let text = format!(
                "Write to backup block blob device {} failed. Device has reached its limit of \
                 allowed blocks.",
                device.name
            );
            return Err(Message::new(3063, 16, text));
        }
        if self.has("COMPRESSION") {
            let text = format!(
                "Write to S3 object storage device {} failed. Device has reached its limit of \
                 {PARTS} allowed parts.",
                device.name
            );
            return Err(Message::new(3236, 16, text));
        }
        let text = "The Estimate for the Backup size exceeds the maximum allowed file size on the \
                    remote endpoint.";
        Err(Message::new(3238, 16, text))
    }
}
