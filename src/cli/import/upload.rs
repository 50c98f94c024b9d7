//! Copies the user's files onto the volume of a replica.

use super::{
    arguments::ImportArguments,
    pods::{CHUNK_BYTES, PodAccess},
    progress,
};
use crate::{
    model::backup::size_in_words,
    sql::{Stream, hex, statement::upload::IMPORT},
};
use jiff::Timestamp;
use sha2::{Digest, Sha256};
use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Read},
    path::PathBuf,
    time::Duration,
};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    time::timeout,
};

/// A connection that takes nothing for so long is lost.
const UPLOAD_STALL_TIMEOUT: Duration = Duration::from_secs(120);

pub(super) struct LocalFiles {
    sizes: BTreeMap<PathBuf, u64>,
    /// The beginning of the names of the database's files. The same import gets the same one again.
    pub stem: String,
}

/// Files on a replica. They are removed when this is dropped.
pub(super) struct Uploaded {
    stream: BufReader<Stream>,
    /// Where each one lies, by the user's name for it.
    pub paths: BTreeMap<String, String>,
}

fn next_chunk(file: impl Read) -> io::Result<Vec<u8>> {
    let mut chunk = Vec::with_capacity(CHUNK_BYTES);
    file.take(CHUNK_BYTES as u64).read_to_end(&mut chunk).map(|_| chunk)
}

impl LocalFiles {
    pub fn open(wanted: &ImportArguments) -> Result<Self, String> {
        let mut sizes = BTreeMap::new();
        let mut identity =
            Sha256::new_with_prefix(format!("{:?}", [&wanted.into, &wanted.database]));
        for path in &wanted.file {
            let unusable = |why: &dyn std::fmt::Display| {
                format!(
                    "{}: {why}. To fix: give --file a file that BACKUP has written",
                    path.display()
                )
            };
            let metadata = path.metadata().map_err(|error| unusable(&error))?;
            if !metadata.is_file() || metadata.len() == 0 {
                return Err(unusable(&"it is empty, or no regular file"));
            }
            // A backup begins with its header, which has its time. Another one makes the file
            // longer.
            let beginning =
                File::open(path).and_then(next_chunk).map_err(|error| unusable(&error))?;
            if beginning.starts_with(b"PK\x03\x04") || beginning.starts_with(b"\x1f\x8b") {
                return Err(unusable(&"it is an archive or a .bacpac"));
            }
            identity.update(beginning);
            identity.update(metadata.len().to_le_bytes());
            sizes.insert(path.clone(), metadata.len());
        }
        Ok(Self { sizes, stem: format!("{IMPORT}-{:.16}", hex(&identity.finalize())) })
    }

    pub fn bytes(&self) -> u64 {
        self.sizes.values().sum()
    }

    pub async fn upload(&self, pods: &dyn PodAccess, pod: &str) -> Result<Uploaded, String> {
        let failed =
            |error| format!("the upload to {pod} failed: {error}. To fix: run the command again");
        let what = format!("uploading {} to {pod}", size_in_words(self.bytes()));
        let bar = progress::bar(&what, self.bytes(), progress::BYTES);
        let mut uploaded = Uploaded::begin(pods, pod, &self.sizes).map_err(failed)?;
        for (path, size) in &self.sizes {
            let file = File::open(path).map_err(failed)?;
            uploaded.send(bar.wrap_read(file), *size).await.map_err(failed)?;
        }
        Ok(uploaded)
    }
}

impl Uploaded {
    /// Each upload has its own folder, because the pod may notice late that an earlier one ended.
    fn begin(pods: &dyn PodAccess, pod: &str, sizes: &BTreeMap<PathBuf, u64>) -> io::Result<Self> {
        let folder = format!("/var/opt/mssql/{IMPORT}/{}", Timestamp::now().as_nanosecond());
        let stream = pods.receive(pod, &folder, &Vec::from_iter(sizes.values().copied()))?;
        let paths = sizes
            .keys()
            .zip(1..)
            .map(|(path, number)| (path.display().to_string(), format!("{folder}/{number}.bak")));
        Ok(Self { stream: BufReader::new(stream), paths: paths.collect() })
    }

    async fn send(&mut self, file: impl Read, size: u64) -> io::Result<()> {
        let mut rest = file.take(size);
        while rest.limit() > 0 {
            let chunk = next_chunk(&mut rest)?;
            if chunk.is_empty() {
                return Err(io::Error::other("a file became shorter meanwhile"));
            }
            timeout(UPLOAD_STALL_TIMEOUT, self.stream.write_all(&chunk)).await??;
        }
        let is_whole = self.answer().await?.trim() == size.to_string();
        if is_whole { Ok(()) } else { Err(io::Error::other("a file did not arrive whole")) }
    }

    async fn answer(&mut self) -> io::Result<String> {
        let mut line = String::new();
        timeout(UPLOAD_STALL_TIMEOUT, self.stream.read_line(&mut line)).await?.map(|_| line)
    }

    /// Waits until the files are gone.
    pub async fn remove(mut self) -> io::Result<()> {
        self.stream.write_all(b"\n").await?;
        self.answer().await.map(drop)
    }

    /// Removes files whose container ended before it could.
    pub async fn remove_all(pods: &dyn PodAccess, pod: &str) -> io::Result<()> {
        Self::begin(pods, pod, &BTreeMap::new())?.remove().await
    }
}
