//! What the parts of an instance share: databases, groups, files, tasks and random numbers.

use super::{DATA, DatabaseEntry, ENTRIES, SYSTEM, Shared, disk_error, lock, unknown};
use crate::{
    errors::SqlResult,
    group::{
        self, Copy, Group,
        config::{DatabaseConfig, Link},
    },
    store::database::Database,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{Arc, MutexGuard, atomic::Ordering},
    time::{Duration, SystemTime},
};
use tokio::{sync::mpsc, time::Instant};
use uuid::Uuid;

impl Shared {
    pub fn alive(&self) -> bool {
        self.alive.load(Ordering::SeqCst)
    }

    pub(super) fn end(&self) {
        self.alive.store(false, Ordering::SeqCst);
        self.config.disk.end();
        lock(&self.tasks).drain(..).for_each(|task| task.abort());
        for group in self.all_groups() {
            group.end();
        }
    }

    pub fn now(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_micros(self.clock.now().unsigned_abs())
    }

    /// Time until a requested role takes effect: the delay of the switch, plus up to half as much
    /// at random.
    pub fn role_delay(&self) -> Duration {
        let delay = self.faults.get().role_delay;
        delay + delay.mul_f64((self.random() % 1_000) as f64 / 2_000.0)
    }

    /// Returns a random time in this range.
    pub fn between(&self, (least, most): (Duration, Duration)) -> Duration {
        least + most.saturating_sub(least).mul_f64((self.random() % 1_000) as f64 / 1_000.0)
    }

    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        if self.alive() {
            let handle = tokio::spawn(task);
            let mut tasks = lock(&self.tasks);
            tasks.retain(|task| !task.is_finished());
            tasks.push(handle.abort_handle());
        }
    }

    pub(crate) fn distorted(&self) -> std::sync::MutexGuard<'_, crate::distortions::Memory> {
        lock(&self.distorted)
    }

    pub(super) fn open_databases(
        self: &Arc<Self>,
        copies: &BTreeMap<String, Copy>,
    ) -> io::Result<()> {
        for name in SYSTEM {
            if !self.entries().contains_key(name) {
                let id = self.entries().len() as i32 + 1;
                self.entries().insert(name.into(), DatabaseEntry::new(name, id, false));
            }
        }
        self.entries().values_mut().try_for_each(|entry| self.find_log_file(entry))?;
        self.save_entries()?;
        let names: Vec<String> = self.entries().keys().cloned().collect();
        for name in names {
            // The log of a database in a group is not applied at the start, because it may contain
            // records that were never acknowledged.
            let grouped = copies.values().any(|copy| copy.local.contains(&name));
            let restoring = self.entries().get(&name).is_some_and(|entry| entry.restoring);
            let database = Database::open(
                &self.config.disk,
                &name,
                !grouped && !restoring,
                self.clock.clone(),
            )?;
            database.keep(self.chain(&name).kept);
            database.refuse(self.damage_of(&name).map(|damage| damage.error(&name)));
            self.databases().insert(name, database);
        }
        Ok(())
    }

    /// Finds a database. Upper and lower case do not matter.
    pub fn database(&self, name: &str) -> Option<Arc<Database>> {
        let databases = self.databases();
        databases
            .get(name)
            .or_else(|| {
                databases
                    .iter()
                    .find(|(other, _)| other.eq_ignore_ascii_case(name))
                    .map(|(_, database)| database)
            })
            .cloned()
    }

    /// Creates a database, or returns the existing one.
    pub fn create(&self, name: &str) -> io::Result<Arc<Database>> {
        if let Some(database) = self.database(name) {
            return Ok(database);
        }
        let paths = vec![format!("{DATA}{name}.mdf"), format!("{}{name}_log.ldf", self.log_path())];
        self.create_as(name, |id| DatabaseEntry { paths, ..DatabaseEntry::new(name, id, true) })
    }

    /// Creates a database. `entry` gets its `database_id`.
    pub(super) fn create_as(
        &self,
        name: &str,
        entry: impl FnOnce(i32) -> DatabaseEntry,
    ) -> io::Result<Arc<Database>> {
        let database = Database::open(&self.config.disk, name, true, self.clock.clone())?;
        let id = self.entries().values().map(|entry| entry.id).max().unwrap_or(4) + 1;
        self.entries()
            .insert(name.into(), DatabaseEntry { created: Some(self.clock.now()), ..entry(id) });
        self.databases().insert(name.into(), database.clone());
        self.save_entries()?;
        Ok(database)
    }

    pub fn entries(&self) -> MutexGuard<'_, BTreeMap<String, DatabaseEntry>> {
        lock(&self.entries)
    }

    pub(super) fn databases(&self) -> MutexGuard<'_, BTreeMap<String, Arc<Database>>> {
        lock(&self.databases)
    }

    pub(crate) fn groups(&self) -> MutexGuard<'_, BTreeMap<String, Arc<Group>>> {
        lock(&self.groups)
    }

    pub(super) fn save_entries(&self) -> io::Result<()> {
        // The lock is held until the file is written, because backups of several databases end at
        // the same time.
        let mut entries = self.entries();
        entries.values_mut().try_for_each(|entry| self.create_log_file(entry))?;
        self.config.disk.write(ENTRIES, &serde_json::to_vec(&*entries)?)
    }

    pub(super) fn change_entry(
        &self,
        name: &str,
        change: impl FnOnce(&mut DatabaseEntry),
    ) -> SqlResult<()> {
        match self.entries().get_mut(name) {
            Some(entry) => change(entry),
            None => return Err(unknown(name)),
        }
        if let Some(database) = self.database(name) {
            database.keep(self.chain(name).kept);
        }
        self.save_entries().map_err(disk_error)
    }

    /// Marks a database as RESTORING if `left` has the `group_database_id` that it has left, and
    /// otherwise as ONLINE.
    pub fn set_restoring(&self, name: &str, left: Option<Uuid>) -> SqlResult<()> {
        if self
            .entries()
            .get(name)
            .is_some_and(|entry| entry.left == left && entry.restoring == left.is_some())
        {
            return Ok(());
        }
        self.change_entry(name, |entry| {
            entry.restoring = left.is_some();
            (entry.left, entry.redo) = (left, None);
        })
    }

    /// The `group_database_id` that a database had in the group that it left.
    pub fn left(&self, name: &str) -> Option<Uuid> {
        self.entries().get(name).filter(|entry| entry.restoring).and_then(|entry| entry.left)
    }

    pub fn has_log_chain(&self, name: &str) -> bool {
        self.entries().get(name).is_some_and(|entry| entry.full && entry.chain.backed_up.is_some())
    }

    pub fn group(&self, name: &str) -> Option<Arc<Group>> {
        self.groups()
            .iter()
            .find(|(other, _)| other.eq_ignore_ascii_case(name))
            .map(|(_, group)| group.clone())
    }

    pub fn all_groups(&self) -> Vec<Arc<Group>> {
        self.groups().values().cloned().collect()
    }

    /// The distributed groups of which a local group is a member.
    pub fn links_of(&self, member: &str) -> Vec<Arc<Group>> {
        let mut links = self.listed_links_of(member);
        links.retain(|link| lock(&self.copies).get(&link.name).is_none_or(|it| !it.is_dropped));
        links
    }

    /// The same with those of which only the name is left.
    pub fn listed_links_of(&self, member: &str) -> Vec<Arc<Group>> {
        let groups = self.all_groups().into_iter();
        groups.filter(|group| group.distributed && group.me.eq_ignore_ascii_case(member)).collect()
    }

    /// The configurations of these distributed groups without databases, and whether this side is
    /// the primary one.
    pub fn link_definitions(&self, member: &str) -> BTreeMap<String, Link> {
        let copies = lock(&self.copies);
        let own = copies.iter().filter(|(_, copy)| copy.is_link_of(member));
        own.map(|(name, copy)| {
            let config =
                group::Config { number: 0, databases: BTreeMap::new(), ..copy.config.clone() };
            (name.clone(), Link { config, primary: copy.was_primary })
        })
        .collect()
    }

    /// Whether a local group is the secondary side of a distributed group.
    pub fn is_secondary_side(&self, member: &str) -> bool {
        let copies = lock(&self.copies);
        copies.values().any(|copy| copy.is_link_of(member) && !copy.was_primary)
    }

    /// The databases of a distributed group, which are those of its member. Databases in `known`
    /// are returned unchanged.
    pub fn databases_of_member(
        &self,
        member: &str,
        known: &BTreeMap<String, DatabaseConfig>,
    ) -> BTreeMap<String, DatabaseConfig> {
        let copies = lock(&self.copies);
        let Some(copy) = copies.get(member) else { return known.clone() };
        let entry = |(name, own): (&String, &DatabaseConfig)| {
            let new = || DatabaseConfig {
                id: own.id,
                synchronized: BTreeSet::new(),
                pending_suspend: BTreeSet::new(),
            };
            (name.clone(), known.get(name).cloned().unwrap_or_else(new))
        };
        copy.config
            .databases
            .iter()
            .filter(|(name, _)| copy.local.contains(*name))
            .map(entry)
            .collect()
    }

    /// The local group to which a database belongs.
    pub fn group_of(&self, database: &str) -> Option<Arc<Group>> {
        self.all_groups().into_iter().filter(|group| !group.distributed).find(|group| {
            group.state().copy.local.iter().any(|name| name.eq_ignore_ascii_case(database))
        })
    }

    /// Adds a group that is RESOLVING.
    pub fn add_group(self: &Arc<Self>, name: &str, copy: Copy) -> SqlResult<Arc<Group>> {
        self.save_copy(name, &copy).map_err(disk_error)?;
        let group = Group::new(self, name, copy);
        self.groups().insert(name.into(), group.clone());
        Ok(group)
    }

    pub fn remove_group(&self, name: &str) -> SqlResult<()> {
        if let Some(group) = self.groups().remove(name) {
            group.end();
        }
        lock(&self.dropped).insert(name.to_lowercase(), Instant::now());
        let mut copies = lock(&self.copies);
        copies.remove(name);
        group::config::write(&self.config.disk, &copies).map_err(disk_error)
    }

    /// Whether a group of that name was dropped on this instance in the last 10 seconds.
    pub fn dropped_lately(&self, name: &str) -> bool {
        let dropped = lock(&self.dropped).get(&name.to_lowercase()).copied();
        dropped.is_some_and(|at| at.elapsed() < Duration::from_secs(10))
    }

    /// Writes this instance's copy of a group's configuration to disk. Nothing is written after a
    /// crash.
    pub fn save_copy(&self, name: &str, copy: &Copy) -> io::Result<()> {
        if !self.alive() {
            return Err(io::Error::other("the instance ended"));
        }
        let mut copies = lock(&self.copies);
        copies.insert(name.into(), copy.clone());
        group::config::write(&self.config.disk, &copies)
    }

    /// Waits for the configuration that a primary sends. JOIN uses this.
    pub async fn invited(&self, name: &str) -> Option<group::Config> {
        let (sender, mut receiver) = mpsc::channel(1);
        lock(&self.joining).insert(name.into(), sender);
        let config = receiver.recv().await;
        lock(&self.joining).remove(name);
        config
    }

    /// Hands the configuration of a primary to a JOIN that waits for it. Returns false if none is
    /// waiting.
    pub fn invite(&self, name: &str, config: group::Config) -> bool {
        let waiting = lock(&self.joining).get(name).cloned();
        waiting.is_some_and(|waiting| waiting.try_send(config).is_ok())
    }

    /// Returns a random number (SplitMix64) that depends on the seed of the instance.
    pub fn random(&self) -> u64 {
        let mut z = self
            .random
            .fetch_add(0x9E37_79B9_7F4A_7C15, Ordering::Relaxed)
            .wrapping_add(0x9E37_79B9_7F4A_7C15);
        z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        z ^ (z >> 31)
    }

    /// Returns a random GUID that depends on the seed of the instance.
    pub fn uuid(&self) -> uuid::Uuid {
        uuid::Builder::from_random_bytes(
            (u128::from(self.random()) << 64 | u128::from(self.random())).to_be_bytes(),
        )
        .into_uuid()
    }
}
