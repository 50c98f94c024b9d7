//! The folder in which a server's backups are.

use crate::sql::assess::{SourceDatabase, SourceServer, Topic};
use serde_json::{Value, json};

#[derive(Clone, Debug, PartialEq)]
pub struct BackupLocation {
    pub(super) is_azure: bool,
    host: String,
    bucket: String,
    folders: Vec<String>,
}

impl BackupLocation {
    /// Reads a URL as BACKUP takes it. A signature after it is dropped.
    pub fn parse(url: &str) -> Option<Self> {
        let (scheme, rest) = url.trim().split('?').next()?.split_once("://")?;
        let mut names = rest.split('/').filter(|it| !it.is_empty()).map(String::from);
        let host =
            names.next().filter(|it| it.contains(['.', ':']) && !it.contains('@'))?.to_lowercase();
        let is_azure = match scheme.to_lowercase().as_str() {
            "https" => host.contains(".blob."),
            "s3" => false,
            _ => return None,
        };
        let (bucket, host) =
            match host.rsplit_once(".s3.").filter(|_| host.ends_with(".amazonaws.com")) {
                Some((bucket, domain)) => (bucket.into(), format!("s3.{domain}")),
                None => (names.next()?, host),
            };
        Some(Self { is_azure, host, bucket, folders: names.collect() })
    }

    /// The folder above the last full backups, if they all went to one bucket.
    pub(super) fn of_history(source: &SourceServer, databases: &[SourceDatabase]) -> Option<Self> {
        let mut all = databases.iter().map(|database| {
            let (_, [url, ..]) =
                source.rows(Topic::LastBackup).find(|(name, _)| *name == database.name)?;
            let mut location = Self::parse(url)?;
            location.folders.pop();
            // Log backups are beside a folder for full ones, not in it.
            for name in ["full", &database.name] {
                let place = location.folders.iter().rposition(|it| it.eq_ignore_ascii_case(name));
                location.folders.truncate(place.unwrap_or(usize::MAX));
            }
            Some(location)
        });
        let mut common = all.next()??;
        for other in all {
            let other = other.filter(|it| it.host == common.host && it.bucket == common.bucket)?;
            let shared =
                common.folders.iter().zip(&other.folders).take_while(|(a, b)| a == b).count();
            common.folders.truncate(shared);
        }
        Some(common)
    }

    /// Its host is one that nobody can own.
    pub(super) fn example(is_azure: bool) -> Self {
        let host = if is_azure { "account.blob.example" } else { "s3.example" };
        Self {
            is_azure,
            host: host.into(),
            bucket: "backups".into(),
            folders: vec!["folder".into()],
        }
    }

    pub(super) fn store(&self, secret: &str) -> Value {
        let of_amazon = self.host.strip_suffix(".amazonaws.com").and_then(|it| it.rsplit_once('.'));
        json!({
            "provider": self.is_azure.then_some("AzureBlob"),
            "endpoint": self.host,
            "region": of_amazon.map(|(_, region)| region),
            "bucket": self.bucket,
            "path": (!self.folders.is_empty()).then(|| self.folders.join("/")),
            "secretName": secret,
        })
    }
}
