//! One block blob in Azure (SQL Server docs, "SQL Server backup to URL for Azure Blob Storage" and
//! "Delete backup blob files with active leases").
//!
//! A backup holds a lease without an end, and one that fails can leave it and an invalid file. The
//! worse case is assumed: it always does, and the header of that file can be read.

use super::{
    https::{Https, OsError},
    s3::Moved,
};
use bytes::Bytes;
use object_store::client::{HttpResponse, HttpService};
use std::ops::Range;

/// The most blocks of a blob, and their size unless MAXTRANSFERSIZE says otherwise.
pub const BLOCKS: usize = 50_000;
pub const BLOCK: usize = 1 << 20;
const RESTORE_LEASE: &str = "bac2bac2-bac2-bac2-bac2-bac2bac2bac2";

pub struct Blob {
    /// With its token.
    url: String,
    https: Https,
    restore_leases: bool,
}

impl Blob {
    /// The host has to be a name on port 443 (seen: wal-g's page on SQL Server). A token that begins
    /// with `?` is sent as it is, and refused.
    pub fn new(
        url: &str,
        token: &str,
        https: Https,
        restore_leases: bool,
    ) -> Result<Self, OsError> {
        let host = url.split('/').nth(2).unwrap_or_default();
        if host.contains(':') || host.parse::<std::net::IpAddr>().is_ok() {
            return Err(OsError::NOT_SUPPORTED);
        }
        let escaped = |byte: u8| match byte.is_ascii_graphic() {
            true => char::from(byte).to_string(),
            false => format!("%{byte:02X}"),
        };
        let url: String = url.bytes().map(escaped).collect();
        Ok(Self { url: format!("{url}?{token}"), https, restore_leases })
    }

    async fn send(
        &self,
        method: &str,
        query: &str,
        headers: &[(&str, &str)],
        body: Bytes,
    ) -> Result<HttpResponse, OsError> {
        let mut request = http::Request::builder()
            .method(method)
            .uri(format!("{}{query}", self.url))
            .header("content-length", body.len());
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let request = request.body(body.into()).map_err(|_| OsError::NOT_SUPPORTED)?;
        match self.https.call(request).await {
            Ok(answer) if answer.status().is_success() => Ok(answer),
            Ok(answer) if answer.status() == 404 && method != "PUT" => Err(OsError::NOT_FOUND),
            _ => Err(self.https.failure()),
        }
    }

    /// `None`: the blob does not exist.
    pub async fn size(&self) -> Result<Option<usize>, OsError> {
        let length = |answer: HttpResponse| {
            answer.headers().get("content-length")?.to_str().ok()?.parse().ok()
        };
        match self.send("HEAD", "", &[], Bytes::new()).await {
            Err(OsError::NOT_FOUND) => Ok(None),
            answer => length(answer?).map(Some).ok_or(OsError::DEVICE),
        }
    }

    pub async fn read(&self, range: Range<usize>) -> Result<Bytes, OsError> {
        let range = format!("bytes={}-{}", range.start, range.end.saturating_sub(1));
        let answer = self.send("GET", "", &[("x-ms-range", &range)], Bytes::new()).await?;
        answer.into_body().bytes().await.map_err(|_| OsError::DEVICE)
    }

    async fn acquire(&self, lease: &str) -> Result<(), OsError> {
        let headers = [
            ("x-ms-lease-action", "acquire"),
            ("x-ms-lease-duration", "-1"),
            ("x-ms-proposed-lease-id", lease),
        ];
        self.send("PUT", "&comp=lease", &headers, Bytes::new()).await.map(drop)
    }

    async fn release(&self, lease: &str) -> Result<(), OsError> {
        let headers = [("x-ms-lease-action", "release"), ("x-ms-lease-id", lease)];
        self.send("PUT", "&comp=lease", &headers, Bytes::new()).await.map(drop)
    }

    /// A restore leases its blobs under an id that all servers share. That takes the right to write,
    /// and fails on the lease of a backup. Here it is held only for a moment.
    pub async fn open(&self) -> Result<(), OsError> {
        if self.restore_leases {
            self.acquire(RESTORE_LEASE).await?;
            // Another server may have released it.
            let _ = self.release(RESTORE_LEASE).await;
        }
        Ok(())
    }

    /// Creates the blob empty, and returns its lease.
    pub async fn begin(&self) -> Result<String, OsError> {
        self.send("PUT", "", &[("x-ms-blob-type", "BlockBlob")], Bytes::new()).await?;
        let lease = uuid::Uuid::new_v4().to_string();
        self.acquire(&lease).await.map(|()| lease)
    }

    pub async fn upload(
        &self,
        lease: &str,
        [label, content]: [Bytes; 2],
        size: usize,
        moved: Moved<'_>,
    ) -> Result<(), OsError> {
        let headers = [("x-ms-lease-id", lease)];
        let blocks: Vec<_> = [label]
            .into_iter()
            .chain(content.chunks(size).map(|it| content.slice_ref(it)))
            .collect();
        let mut list = String::new();
        for (index, block) in blocks.iter().enumerate() {
            // Eight digits are valid Base64.
            self.send("PUT", &format!("&comp=block&blockid={index:08}"), &headers, block.clone())
                .await?;
            list += &format!("<Latest>{index:08}</Latest>");
            if index == 0 || index + 1 == blocks.len() {
                let list = format!(
                    r#"<?xml version="1.0" encoding="utf-8"?><BlockList>{list}</BlockList>"#
                );
                self.send("PUT", "&comp=blocklist", &headers, list.into()).await?;
            }
            moved(if index == 0 { 0 } else { block.len() });
        }
        self.release(lease).await
    }
}
