//! The RESTORE statements (SQL Server docs, "RESTORE statements" and the pages below it).

use super::{Job, invalid};
use crate::{
    backup::{
        device::{Reader, other_count},
        file::{Header, Kind},
    },
    errors::{Message, SqlResult},
    instance::{
        SYSTEM,
        restore::{Restore, damaged, ends_before, in_use},
    },
    tsql::{parse::not_supported, session::Session},
    value::{SqlType, Value},
    version,
    views::headers,
};

/// A backup set with all its stripes, in order.
struct Set {
    header: Header,
    number: usize,
    readers: Vec<Reader>,
}

impl Job<'_> {
    fn may_create(&self) -> SqlResult<()> {
        let refusal =
            || Message::new(262, 14, "CREATE DATABASE permission denied in database 'master'.");
        self.session.need_server("CREATE ANY DATABASE", refusal)
    }

    /// Opens the devices. Returns the first one and the others.
    async fn readers(&self) -> SqlResult<(Reader, Vec<Reader>)> {
        let mut readers = Vec::new();
        for device in self.devices()? {
            readers.push(device.reader().await?);
        }
        let mut readers = readers.into_iter();
        let first = readers.next().ok_or_else(|| invalid("FROM"))?;
        if let Some(set @ 2..) = self.number("FILE")?
            && first.device.name.starts_with("s3://")
            && !self.session.server.instance.faults().get().s3_reads_later_sets
        {
            return Err(first.lacks(set));
        }
        Ok((first, readers.collect()))
    }

    pub(super) async fn label(&self) -> SqlResult<()> {
        self.may_create()?;
        let (reader, _) = self.readers().await?;
        self.progress.send(headers::label(&reader.stripe(1)?.0, self.session.server.major()));
        Ok(())
    }

    /// One stripe is enough for this, and its content is not read. A header therefore does not
    /// prove a backup whole.
    pub(super) async fn headers(&self) -> SqlResult<()> {
        self.may_create()?;
        let (reader, _) = self.readers().await?;
        let numbers =
            self.number("FILE")?.map_or(1..=reader.stripes.len(), |number| number..=number);
        let sets = numbers.map(|number| Ok((number, reader.header(number)?)));
        let sets = sets.collect::<SqlResult<Vec<_>>>()?;
        if self.session.server.instance.faults().get().header_needs_certificate {
            sets.iter()
                .filter_map(|(_, header)| *header)
                .try_for_each(|header| self.decrypts(header))?;
        }
        self.progress.send(headers::sets(&sets, &reader.device.name, self.session.server.major()));
        Ok(())
    }

    pub(super) async fn files(&self) -> SqlResult<()> {
        self.may_create()?;
        let (reader, _) = self.readers().await?;
        let header = &reader.stripe(self.number("FILE")?.unwrap_or(1))?.0.header;
        self.understands(header)?;
        let server = &self.session.server;
        let grown_log_bytes = server.instance.faults().get().grown_log_bytes;
        self.progress.send(headers::files(header, server.major(), grown_log_bytes));
        Ok(())
    }

    pub(super) async fn verify(&self) -> SqlResult<()> {
        self.may_create()?;
        let set = self.set().await?;
        self.content(&set).await?.ok_or_else(damaged)?;
        self.progress.say(Message::new(
            3262,
            10,
            format!("The backup set on file {} is valid.", set.number),
        ));
        Ok(())
    }

    async fn set(&self) -> SqlResult<Set> {
        let (number, (first, mut readers)) =
            (self.number("FILE")?.unwrap_or(1), self.readers().await?);
        let label = first.stripe(number)?.0.clone();
        if label.stripes != readers.len() + 1 {
            return Err(other_count(&first.device.name, label.stripes, readers.len() + 1));
        }
        readers.push(first);
        readers.sort_by_key(|reader| reader.stripe(number).ok().map(|(label, _)| label.stripe));
        for (stripe, reader) in readers.iter().enumerate() {
            let (own, _) = reader.stripe(number)?;
            if (own.header.set, own.stripe) != (label.header.set, stripe) {
                let text = format!(
                    "The volume on the device \"{}\" is not part of the media set that is \
                     currently being processed. Ensure that the backup devices are loaded with \
                     the correct media.",
                    reader.device.name
                );
                return Err(Message::new(3258, 16, text));
            }
        }
        self.understands(&label.header)?;
        if self.session.server.instance.faults().get().filemarks_are_unaligned
            && label.header.order.compressed
            && self.number("BLOCKSIZE")? != Some(65_536)
            && let Some(url) = self.media.urls.first()
        {
            let text = format!(
                "Filemark on device '{}' is not aligned. Re-issue the Restore statement with the \
                 same blocksize used to create the backupset: '65536' looks like a possible value.",
                self.session.given(url)
            );
            return Err(Message::new(3284, 16, text));
        }
        Ok(Set { header: label.header, number, readers })
    }

    /// SQL Server docs, "Backup encryption": restore the encrypted backup.
    fn decrypts(&self, header: &Header) -> SqlResult<()> {
        let Some(encryptor) = &header.order.encryptor else { return Ok(()) };
        let data = self.session.server.catalog.read();
        self.session.may_view_certificate(&data.decryptor(&encryptor.thumbprint)?.name)
    }

    /// Checks that this server can read the content of a backup.
    fn understands(&self, header: &Header) -> SqlResult<()> {
        let server = &self.session.server;
        let (theirs, ours) = (
            version::of_files(&header.version),
            version::of_files(&server.instance.config().version),
        );
        if theirs > ours {
            let text = format!(
                "The database was backed up on a server running database version {theirs}. That \
                 version is incompatible with this server, which supports version {ours}. Either \
                 restore the database on a server that supports the backup, or use a backup that \
                 is compatible with this server."
            );
            return Err(Message::new(3169, 16, text));
        }
        self.decrypts(header)?;
        for thumbprint in header.chain.key.iter().flat_map(|key| key.thumbprints()) {
            server.catalog.read().decryptor(thumbprint)?;
        }
        let text = "RESTORE WITH CHECKSUM cannot be specified because the backup set does not \
                    contain checksum information.";
        if self.has("CHECKSUM") && !header.order.checksum {
            Err(Message::new(3187, 16, text))
        } else {
            Ok(())
        }
    }

    /// `None`: the content is damaged. SQL Server is sure to notice that only in a backup WITH
    /// CHECKSUM.
    async fn content(&self, set: &Set) -> SqlResult<Option<Vec<u8>>> {
        let instance = &self.session.server.instance;
        let switches = instance.faults().get();
        let moving = crate::store::pace::time_for(set.header.counted_size, switches.disk_rate);
        self.progress.wait(instance.shared().between(switches.restores_take) + moving).await;
        let (mut content, moved) =
            (Vec::with_capacity(set.header.size as usize), self.progress.counter(set.header.size));
        for reader in &set.readers {
            if !reader.read(set.number, &mut content, &moved).await? {
                return Ok(None);
            }
        }
        Ok((!set.header.order.is_damaged).then_some(content))
    }

    /// A database that exists is restored by sysadmin, dbcreator or its owner, while no session
    /// uses it.
    fn begin(&self, name: &str) -> SqlResult<Restore> {
        let (session, server) = (self.session, &self.session.server);
        let creator =
            session.is_sysadmin() || server.catalog.read().is_member(&session.login, "dbcreator");
        if server.instance.shared().database(name).is_none() {
            self.may_create()?;
        } else if !creator && !session.is_owner(name) {
            return Err(Message::new(
                3110,
                14,
                format!("User does not have permission to RESTORE database '{name}'."),
            ));
        }
        if SYSTEM.contains(&name.to_lowercase().as_str()) {
            return Err(not_supported("RESTORE of a system database"));
        }
        let restore = server.instance.begin_restore(name)?;
        self.is_alone_in(name).map(|()| restore)
    }

    pub(super) fn is_alone_in(&self, name: &str) -> SqlResult<()> {
        let session = self.session;
        if session.database.eq_ignore_ascii_case(name) {
            let text = format!(
                "RESTORE cannot process database '{name}' because it is in use by this session. \
                 It is recommended that the master database be used when performing this \
                 operation."
            );
            return Err(Message::new(3102, 16, text));
        }
        let used = !session.others_in(name).is_empty();
        if used && session.server.instance.not_restoring(name).is_ok() {
            Err(in_use())
        } else {
            Ok(())
        }
    }

    pub(super) async fn restore(&self, name: &str, log: bool) -> SqlResult<()> {
        if self.has("KEEP_CDC") && self.has("NORECOVERY") {
            return Err(Message::new(
                3031,
                16,
                "Option 'norecovery' conflicts with option(s) 'keep_cdc'.",
            ));
        }
        let restore = self.begin(name)?;
        let (mut size, mut arrived) = (0, true);
        if !self.media.files.is_empty() || !self.media.urls.is_empty() {
            let set = self.set().await?;
            let stop = self.stop(&set.header)?;
            self.prepare(&restore, name, &set, (log, stop))?;
            let content = self.content(&set).await?.ok_or_else(|| {
                let text = format!(
                    "RESTORE detected an error on page (0:0) in database \"{name}\" as read from \
                     the backup set."
                );
                Message::new(3183, 16, text).state(2)
            })?;
            drop(set.readers);
            (size, arrived) =
                (set.header.size, restore.apply(&set.header, content, stop)? || stop.is_none());
            self.session.server.catalog.record_restore(name, self.session.server.now())?;
        }
        if !arrived {
            let text = "This backup set contains records that were logged before the designated \
                        point in time. The database is being left in the restoring state so that \
                        more roll forward can be performed.";
            self.progress.say(Message::new(4322, 10, text));
        } else if !self.has("NORECOVERY") {
            restore.convert().await?;
            restore.recover()?;
            // SQL Server docs, "RESTORE arguments". Seen in a statement that only recovers:
            // dbatools pull request 10695.
            self.session.change_settings(name, |settings| {
                settings.is_trustworthy = false;
                settings.is_cdc_enabled &= self.has("KEEP_CDC");
                settings.is_broker_disabled = !self.has("ENABLE_BROKER");
            })?;
        }
        self.progress.done(size);
        Ok(())
    }

    fn prepare(
        &self,
        restore: &Restore,
        name: &str,
        set: &Set,
        (log, stop): (bool, Option<i64>),
    ) -> SqlResult<()> {
        let header = &set.header;
        if let Some(reader) = set.readers.first().filter(|_| log && header.order.kind != Kind::Log)
        {
            let text = format!(
                "The backup set in file '{}' was created by BACKUP DATABASE and cannot be used \
                 for this restore operation.",
                reader.device.name
            );
            return Err(Message::new(3135, 16, text));
        }
        ends_before(header, stop)?;
        self.session.may_contain(header.chain.settings.is_contained, "restore")?;
        if header.order.kind != Kind::Full {
            restore.continues(header, stop, self.has("RESTART"))?;
            return restore.go_on(header, self.paths(name, header, &restore.paths()?)?);
        }
        if !self.has("REPLACE") {
            restore.may_overwrite(header, stop.is_some())?;
        }
        restore.make_room(header, self.paths(name, header, &[])?)?;
        self.session.server.catalog.own_database(name, &self.session.login)
    }

    /// STOPAT as UTC. It is a `datetime`, which has three digits after the second. It is taken as
    /// the local time of the server that wrote the backup: that log records have no time zone is a
    /// guess.
    fn stop(&self, header: &Header) -> SqlResult<Option<i64>> {
        let Some(text) = self.options.get("STOPAT") else { return Ok(None) };
        let literal = self
            .media
            .options
            .iter()
            .any(|(_, value)| *value == crate::ddl::Given::Text(text.clone()));
        let too_fine = literal
            && text
                .rsplit_once('.')
                .is_some_and(|(_, digits)| digits.trim_end_matches('Z').len() > 3);
        match Session::converted(Value::Text(text.clone()), SqlType::NVarCharMax, SqlType::DateTime)
        {
            Ok(Value::DateTime(at)) if !too_fine => Ok(Some(header.utc(at))),
            _ => Err(invalid("STOPAT")),
        }
    }
}
