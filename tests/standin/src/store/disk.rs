//! Where an instance stores its files: in a folder, or in memory for tests on a simulated clock.
//!
//! Everything that is written here is synced and survives a later crash. A crash during a write
//! leaves the old file, or only a part of the appended bytes.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, Read, Seek, Write},
    ops::Range,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

/// Files in memory. They survive the instance.
#[derive(Debug, Default)]
pub struct MemoryDisk(Mutex<Memory>);

#[derive(Debug, Default)]
struct Memory {
    files: BTreeMap<String, Vec<u8>>,
    /// Number of writes until the crash, and how much of the last write reaches the disk, in
    /// thousandths.
    crash: Option<(u64, u64)>,
    crashed: bool,
    writes: u64,
}

/// The disk as one run of an instance uses it. After that run has ended, nothing more can be
/// written.
#[derive(Debug)]
pub struct Lease {
    disk: Disk,
    over: AtomicBool,
}

#[derive(Clone, Debug)]
pub enum Disk {
    Folder(PathBuf),
    Memory(Arc<MemoryDisk>),
    /// One of the others, for one run of an instance.
    Leased(Arc<Lease>),
}

impl Disk {
    pub fn memory() -> Self {
        Self::Memory(Arc::default())
    }

    /// Returns the same disk for one run of an instance.
    #[must_use]
    pub fn lease(&self) -> Self {
        Self::Leased(Arc::new(Lease { disk: self.clone(), over: AtomicBool::new(false) }))
    }

    /// Ends the run for which this lease was made.
    pub fn end(&self) {
        if let Self::Leased(lease) = self {
            lease.over.store(true, Ordering::SeqCst);
        }
    }

    /// The folder of the files. `None`: they are in memory.
    pub fn folder(&self) -> Option<&Path> {
        match self {
            Self::Folder(folder) => Some(folder),
            Self::Memory(_) => None,
            Self::Leased(lease) => lease.disk.folder(),
        }
    }

    fn path(folder: &Path, name: &str) -> PathBuf {
        // Names of databases come from users. They must not lead out of the folder.
        let safe: String = name
            .chars()
            .map(|c| {
                if c.is_ascii_alphanumeric() || "._-".contains(c) {
                    c.to_string()
                } else {
                    format!("%{:x}", c as u32)
                }
            })
            .collect();
        folder.join(safe)
    }

    /// Reads a whole file. `None`: it does not exist.
    pub fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        match self {
            Self::Folder(folder) => match fs::read(Self::path(folder, name)) {
                Ok(bytes) => Ok(Some(bytes)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
                Err(error) => Err(error),
            },
            Self::Memory(disk) => Ok(disk.lock().files.get(name).cloned()),
            Self::Leased(lease) => lease.disk.read(name),
        }
    }

    /// The size of a file, and what it has of a range of bytes. `None`: it does not exist.
    pub fn read_part(
        &self,
        name: &str,
        range: Range<usize>,
    ) -> io::Result<Option<(usize, Vec<u8>)>> {
        match self {
            Self::Folder(folder) => {
                let mut file = match fs::File::open(Self::path(folder, name)) {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
                    other => other?,
                };
                let size = file.metadata()?.len() as usize;
                let mut bytes = Vec::new();
                file.seek(io::SeekFrom::Start(range.start as u64))?;
                file.take(range.len() as u64).read_to_end(&mut bytes)?;
                Ok(Some((size, bytes)))
            }
            Self::Memory(disk) => Ok(disk.lock().files.get(name).map(|file| {
                let part = file.get(range.start..range.end.min(file.len()));
                (file.len(), part.unwrap_or_default().to_vec())
            })),
            Self::Leased(lease) => lease.disk.read_part(name, range),
        }
    }

    /// Replaces a whole file. If this fails, the old file stays.
    pub fn write(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.write_parts(name, &[bytes])
    }

    /// The same for bytes that are in several places.
    pub fn write_parts(&self, name: &str, parts: &[&[u8]]) -> io::Result<()> {
        match self {
            Self::Folder(folder) => {
                fs::create_dir_all(folder)?;
                let target = Self::path(folder, name);
                let new = Self::path(folder, &format!("{name}.new"));
                let mut file = fs::File::create(&new)?;
                parts.iter().try_for_each(|part| file.write_all(part))?;
                file.sync_all()?;
                fs::rename(&new, &target)?;
                fs::File::open(folder)?.sync_all()
            }
            Self::Memory(disk) => disk.change(|files, kept| {
                if kept.is_none_or(|kept| kept >= 500) {
                    files.insert(name.into(), parts.concat());
                }
            }),
            Self::Leased(lease) => lease.disk()?.write_parts(name, parts),
        }
    }

    /// Appends bytes to a file.
    pub fn append(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        match self {
            Self::Folder(folder) => {
                let path = Self::path(folder, name);
                let new = !path.exists();
                if new {
                    fs::create_dir_all(folder)?;
                }
                let mut file = fs::OpenOptions::new().create(true).append(true).open(path)?;
                file.write_all(bytes)?;
                file.sync_data()?;
                if new { fs::File::open(folder)?.sync_all() } else { Ok(()) }
            }
            Self::Memory(disk) => disk.change(|files, kept| {
                let length = kept.map_or(bytes.len(), |kept| bytes.len() * kept as usize / 1_000);
                files
                    .entry(name.into())
                    .or_default()
                    .extend_from_slice(bytes.get(..length).unwrap_or(bytes));
            }),
            Self::Leased(lease) => lease.disk()?.append(name, bytes),
        }
    }

    /// Removes a file, if it exists.
    pub fn remove(&self, name: &str) -> io::Result<()> {
        match self {
            Self::Folder(folder) => match fs::remove_file(Self::path(folder, name)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
                _ => Ok(()),
            },
            Self::Memory(disk) => disk.change(|files, kept| {
                if kept.is_none_or(|kept| kept >= 500) {
                    files.remove(name);
                }
            }),
            Self::Leased(lease) => lease.disk()?.remove(name),
        }
    }
}

impl Lease {
    fn disk(&self) -> io::Result<&Disk> {
        if self.over.load(Ordering::SeqCst) {
            Err(io::Error::other("the instance ended"))
        } else {
            Ok(&self.disk)
        }
    }
}

impl MemoryDisk {
    fn lock(&self) -> MutexGuard<'_, Memory> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Simulates a crash after `writes` more writes. Of the write that crashes, `kept` thousandths
    /// reach the disk. Every write after it fails.
    pub fn crash_at(&self, writes: u64, kept: u64) {
        self.lock().crash = Some((writes, kept));
    }

    /// A copy of every file, by its name.
    pub fn files(&self) -> BTreeMap<String, Vec<u8>> {
        self.lock().files.clone()
    }

    pub fn crashed(&self) -> bool {
        self.lock().crashed
    }

    /// Number of writes so far.
    pub fn writes(&self) -> u64 {
        self.lock().writes
    }

    /// Makes the disk work again, with everything that has reached it.
    pub fn repair(&self) {
        let mut memory = self.lock();
        (memory.crash, memory.crashed) = (None, false);
    }

    /// Counts a write and calls `change`. If the disk crashes at this write, `change` is told how
    /// much of the write reaches the disk.
    fn change(
        &self,
        change: impl FnOnce(&mut BTreeMap<String, Vec<u8>>, Option<u64>),
    ) -> io::Result<()> {
        let mut memory = self.lock();
        if memory.crashed {
            return Err(io::Error::other("the disk is gone"));
        }
        memory.writes += 1;
        match memory.crash {
            Some((0, kept)) => {
                memory.crashed = true;
                change(&mut memory.files, Some(kept));
                Err(io::Error::other("the disk is gone"))
            }
            crash => {
                memory.crash = crash.map(|(writes, kept)| (writes - 1, kept));
                change(&mut memory.files, None);
                Ok(())
            }
        }
    }
}
