//! Everything that is stored in the world of a story, as one archive in `recordings/`.
//!
//! Processes are not in it. A story that begins with a recording begins as after a power cut: every
//! instance starts, and none is primary.

use super::Release;
use crate::{
    stage::{Setup, Stage, ledger::Told},
    world::{apiserver::store::Saved, bucket::Bucket},
};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io::Read as _,
    path::PathBuf,
    time::Duration,
};

const CLUSTER: &str = "cluster.json";

#[derive(Serialize, Deserialize)]
pub struct Recording {
    elapsed: Duration,
    /// The rows that were acknowledged.
    rows: BTreeSet<i64>,
    spec: serde_json::Value,
    pub kubernetes: Saved,
    /// `volumes/<claim>/<file>` and `bucket/<key>`.
    #[serde(skip)]
    files: BTreeMap<String, Vec<u8>>,
}

fn path(release: Release, scene: &str) -> PathBuf {
    format!(
        "{}/tests/stories/releases/recordings/{}-{scene}.tar.gz",
        env!("CARGO_MANIFEST_DIR"),
        release.commit()
    )
    .into()
}

impl Recording {
    pub fn exists(release: Release, scene: &str) -> bool {
        path(release, scene).exists()
    }

    pub fn of_cluster(stage: &Stage) -> Self {
        let files = stage.host.files().into_iter();
        Self {
            elapsed: stage.plane.clock.elapsed(),
            rows: stage.ledger.rows(Told::Acknowledged),
            spec: stage.spec(),
            kubernetes: stage.plane.api.save(),
            files: files
                .map(|(claim, file, bytes)| (format!("volumes/{claim}/{file}"), bytes))
                .collect(),
        }
    }

    /// What is left after a disaster.
    pub fn of_bucket(stage: &Stage, bucket: &Bucket) -> Self {
        let files = bucket
            .keys()
            .into_iter()
            .map(|key| (format!("bucket/{key}"), bucket.get(&key).unwrap().into()));
        Self { kubernetes: Saved::default(), files: files.collect(), ..Self::of_cluster(stage) }
    }

    pub fn write(mut self, release: Release, scene: &str) {
        let file = File::create_new(path(release, scene)).unwrap();
        let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::best()));
        self.files.insert(CLUSTER.into(), serde_json::to_vec(&self).unwrap());
        for (name, bytes) in &self.files {
            let mut header = tar::Header::new_gnu();
            header.set_size(bytes.len() as u64);
            header.set_mode(0o644);
            archive.append_data(&mut header, name, bytes.as_slice()).unwrap();
        }
        archive.into_inner().unwrap().finish().unwrap();
    }

    pub fn read(release: Release, scene: &str) -> Self {
        let mut archive =
            tar::Archive::new(GzDecoder::new(File::open(path(release, scene)).unwrap()));
        let mut files = BTreeMap::new();
        for mut entry in archive.entries().unwrap().map(Result::unwrap) {
            let mut bytes = Vec::new();
            entry.read_to_end(&mut bytes).unwrap();
            files.insert(entry.path().unwrap().to_str().unwrap().to_owned(), bytes);
        }
        let cluster = serde_json::from_slice(&files[CLUSTER]).unwrap();
        Self { files, ..cluster }
    }

    /// A stage with today's CRDs and without an operator, some time after the recording was made.
    pub async fn restore(&self, setup: Setup, later: Duration) -> Stage {
        let stage = Stage::empty(setup.spec(|spec| spec.clone_from(&self.spec)));
        tokio::time::sleep(self.elapsed + later).await;
        self.rows.iter().for_each(|row| stage.ledger.enter(*row, Told::Acknowledged));
        for (name, bytes) in self.below("volumes/") {
            let (claim, file) = name.split_once('/').unwrap();
            stage.host.disk_of(claim).write(file, bytes).unwrap();
        }
        stage.plane.api.restore(&self.kubernetes);
        stage
    }

    pub fn fill(&self, bucket: &Bucket) {
        self.below("bucket/").for_each(|(key, bytes)| bucket.put(key, bytes.to_vec()));
    }

    fn below(&self, folder: &'static str) -> impl Iterator<Item = (&str, &[u8])> {
        self.files
            .iter()
            .filter_map(move |(name, bytes)| Some((name.strip_prefix(folder)?, bytes.as_slice())))
    }
}
