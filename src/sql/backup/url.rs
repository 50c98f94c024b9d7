//! How a statement specifies where a backup lies, and with which key it gets there (SQL Server
//! docs, "Back up to URL for S3-compatible object storage" and "SQL Server backup to URL for Azure
//! Blob Storage").

use crate::{
    decide::backup::receipt::LIFE_ID_DIGITS,
    model::{
        GroupName,
        backup::{Provider, Store},
        name::{bracket, literal},
    },
    sql::Secret,
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// The most characters of a URL, and of the name of a credential.
pub const MAX_URL_LENGTH: usize = 259;
const MAX_CREDENTIAL_LENGTH: usize = 128;
/// From this size on, parts in S3 have 20 MB instead of 10: a file has at most 10,000 of them.
const LARGE_BACKUP_BYTES: u64 = 75_000_000_000;

/// The files of one backup.
#[derive(Clone, Debug)]
pub struct Media {
    pub urls: Vec<String>,
    /// `None`: the files are on the instance, and `urls` has their paths.
    provider: Option<Provider>,
    region: String,
}

impl Media {
    /// `folder` lies in the store's path, and may be empty.
    pub fn new(store: &Store, folder: &str, files: &[String]) -> Self {
        let folder = url(store, folder);
        let urls = files.iter().map(|file| format!("{folder}/{file}")).collect();
        Self { urls, provider: Some(store.provider), region: store.region.clone() }
    }

    pub fn on_disk(paths: Vec<String>) -> Self {
        Self { urls: paths, provider: None, region: String::new() }
    }

    pub fn is_too_long(&self) -> bool {
        self.urls.iter().any(|url| url.chars().count() > MAX_URL_LENGTH)
    }

    pub fn devices(&self) -> String {
        let kind = if self.provider.is_some() { "URL" } else { "DISK" };
        let devices = self.urls.iter().map(|url| format!("{kind} = {}", literal(url)));
        devices.collect::<Vec<_>>().join(", ")
    }

    /// The end of a RESTORE: " WITH a, b", with what the provider needs, or nothing.
    pub fn with(&self, mut options: Vec<String>) -> String {
        if self.provider == Some(Provider::S3) {
            options.push(format!("RESTORE_OPTIONS = {}", self.s3_options()));
        }
        if options.is_empty() { String::new() } else { format!(" WITH {}", options.join(", ")) }
    }

    /// The options for reading what Quorate has written. The block size avoids error 3284.
    pub(super) fn own_options(&self) -> Vec<String> {
        let blocks = (self.provider == Some(Provider::AzureBlob)).then_some("BLOCKSIZE = 65536");
        ["CHECKSUM"].into_iter().chain(blocks).map(String::from).collect()
    }

    /// What the provider needs in a BACKUP of about `bytes`.
    pub fn backup_options(&self, bytes: u64) -> String {
        match self.provider {
            // A blob has at most 50,000 blocks, which is 200 GB only at this size.
            Some(Provider::AzureBlob) | None => {
                "MAXTRANSFERSIZE = 4194304, BLOCKSIZE = 65536".into()
            }
            // Eight buffers take 160 MB, less than a tenth of the least memory with which SQL
            // Server starts.
            Some(Provider::S3) if bytes >= LARGE_BACKUP_BYTES => format!(
                "MAXTRANSFERSIZE = 20971520, BUFFERCOUNT = {}, BACKUP_OPTIONS = {}",
                self.urls.len().max(8),
                self.s3_options()
            ),
            Some(Provider::S3) => format!("BACKUP_OPTIONS = {}", self.s3_options()),
        }
    }

    fn s3_options(&self) -> String {
        literal(&serde_json::json!({"s3": {"region": self.region}}).to_string())
    }
}

/// The URL of something in the store's path.
pub fn url(store: &Store, key: &str) -> String {
    let parts = [&store.bucket_url(), &store.path, key];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("/")
}

fn parent(url: &str) -> &str {
    url.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// The name of a credential that covers a folder. In S3 it is that folder, or the nearest one above
/// it that fits. In Azure it can only be the container.
pub fn credential(store: &Store, folder: &str) -> String {
    if store.provider == Provider::AzureBlob {
        return store.bucket_url();
    }
    let mut name = url(store, folder);
    while name.chars().count() > MAX_CREDENTIAL_LENGTH {
        name = parent(&name).into();
    }
    name
}

/// The name of the credential for the backups of one line of a group.
pub fn writing_credential(store: &Store, group: &GroupName, line: &str) -> String {
    credential(store, &format!("{group}/{line}"))
}

/// A URL whose folders and file name have an escape for every sign that may need one.
pub fn escaped(store: &Store, url: &str) -> String {
    const SIGNS: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    let bucket = store.bucket_url();
    let key = url.strip_prefix(&bucket).unwrap_or_default();
    format!("{bucket}{}", utf8_percent_encode(key, SIGNS))
}

/// The name of the credential for everything below the store's path. It ends before a folder whose
/// name URLs may have to escape.
pub fn import_credential(store: &Store) -> String {
    let mut name = credential(store, "");
    while name.len() > store.bucket_url().len() && escaped(store, &name) != name {
        name = parent(&name).into();
    }
    name
}

/// The name of the credential for restores. SQL Server takes the longest name that a URL begins
/// with. This one is shorter than that for backups, so that a key which may only read never gets in
/// their way.
pub fn reading_credential(store: &Store, own: &GroupName, read: &GroupName) -> String {
    if store.provider == Provider::AzureBlob {
        return store.bucket_url();
    }
    let [own, read] =
        [own, read].map(|group| writing_credential(store, group, &"0".repeat(LIFE_ID_DIGITS)));
    let name = parent(&read);
    if name == own { parent(name) } else { name }.into()
}

pub(super) fn identity(provider: Provider) -> &'static str {
    match provider {
        Provider::S3 => "S3 Access Key",
        Provider::AzureBlob => "SHARED ACCESS SIGNATURE",
    }
}

/// Creates a credential, or gives it the key of today. The text contains the key.
pub fn set_credential(provider: Provider, name: &str, key: &Secret) -> String {
    let identity = identity(provider);
    let rest = format!(
        "CREDENTIAL {} WITH IDENTITY = N'{identity}', SECRET = {};",
        bracket(name),
        literal(key.reveal())
    );
    format!("{}\n    ALTER {rest}\nELSE\n    CREATE {rest}", if_there(name))
}

pub fn drop_credential(name: &str) -> String {
    format!("{}\n    DROP CREDENTIAL {};", if_there(name), bracket(name))
}

fn if_there(name: &str) -> String {
    format!("IF EXISTS (SELECT 1 FROM sys.credentials AS c WHERE c.name = {})", literal(name))
}
