//! The only module that talks to object stores. It lists, and it reads, writes and deletes small
//! objects.

mod azure;
mod credentials;
mod error;
mod http;
mod listing;
mod sas;
mod trust;

pub use credentials::StoreCredentials;
pub use error::Error;
pub use sas::without_signatures;

use crate::{
    decide::backup::receipt::{StoredObject, format_in},
    model::{backup::Store, format::Format},
    sql::Dial,
};
use azure::BlobContainer;
use credentials::StoreKey;
use jiff::Timestamp;
use listing::Listing;
use object_store::{
    ObjectStore, ObjectStoreExt, RetryConfig,
    aws::{AmazonS3, AmazonS3Builder},
    list::{PaginatedListOptions, PaginatedListStore},
    path::Path,
};
use std::sync::Arc;

enum StoreClient {
    S3(AmazonS3),
    Azure(BlobContainer),
}

/// What a listing asks for.
#[derive(Clone, Copy)]
enum Extent<'a> {
    /// The objects in and below a folder: after this name, and at most so many.
    Below(Option<&'a str>, usize),
    /// Only what is in the folder itself. Its folders are returned like empty objects.
    Folders,
}

/// Whether Quorate may have written an object. Fails if it says that its folder is too new.
fn is_own(object: &StoredObject) -> Result<bool, Error> {
    format_in(&object.name).map_or(Ok(()), Format::check)?;
    Ok(is_plain(&object.name))
}

/// Quorate writes no name that it could not read or delete.
fn is_plain(name: &str) -> bool {
    !name.is_empty() && Path::parse(name).is_ok_and(|path| path.as_ref() == name)
}

/// A client for a store. All folders lie in the store's path.
pub struct Bucket {
    client: StoreClient,
    path: String,
}

impl Bucket {
    pub fn new(
        store: &Store,
        access: &StoreCredentials,
        dialer: Arc<dyn Dial>,
    ) -> Result<Self, Error> {
        let https = http::Https::new(dialer, &access.authorities)?;
        // The connector repeats requests itself, on the clock of the runtime.
        let retry = RetryConfig { max_retries: 0, ..RetryConfig::default() };
        let client = match &access.key {
            StoreKey::Azure(sas) => {
                StoreClient::Azure(BlobContainer::new(store, sas, https, retry)?)
            }
            StoreKey::S3 { id, key } => {
                let builder = AmazonS3Builder::new()
                    .with_endpoint(format!("https://{}", store.endpoint))
                    .with_bucket_name(&store.bucket)
                    .with_region(&store.region)
                    .with_access_key_id(id.reveal())
                    .with_secret_access_key(key.reveal())
                    // Not every store has it, and the order of deletions matters.
                    .with_disable_bulk_delete(true)
                    .with_retry(retry)
                    .with_http_connector(https);
                StoreClient::S3(builder.build()?)
            }
        };
        Ok(Self { client, path: store.path.clone() })
    }

    fn objects(&self) -> &dyn ObjectStore {
        match &self.client {
            StoreClient::S3(client) => client,
            StoreClient::Azure(container) => &container.client,
        }
    }

    /// What the names in a folder begin with.
    fn prefix(&self, folder: &str) -> String {
        let parts = [&self.path, folder.trim_end_matches('/')];
        parts.into_iter().filter(|part| !part.is_empty()).flat_map(|part| [part, "/"]).collect()
    }

    fn key(&self, folder: &str, name: &str) -> Result<Path, Error> {
        Path::parse(self.prefix(folder) + name).map_err(|error| Error::Refused(error.to_string()))
    }

    /// The objects in a folder and below it that are `wanted`. Fails if one of these folders is too
    /// new: its backups would be overlooked, or their files taken for leftovers.
    pub async fn list(
        &self,
        folder: &str,
        mut wanted: impl FnMut(&StoredObject) -> bool + Send,
    ) -> Result<Vec<StoredObject>, Error> {
        self.pages(folder, Extent::Below(None, usize::MAX), &mut |it| Ok(is_own(it)? && wanted(it)))
            .await
    }

    /// The first `most` of these objects whose names are greater than `after`.
    pub async fn list_after(
        &self,
        folder: &str,
        after: Option<&str>,
        most: usize,
    ) -> Result<Vec<StoredObject>, Error> {
        self.pages(folder, Extent::Below(after, most), &mut is_own).await
    }

    /// The names of the folders in a folder. Fails if that folder is too new.
    pub async fn folders(&self, folder: &str) -> Result<Vec<String>, Error> {
        let found =
            self.pages(folder, Extent::Folders, &mut |it| is_own(it).map(|_| false)).await?;
        Ok(found.into_iter().map(|folder| folder.name).filter(|name| is_plain(name)).collect())
    }

    /// The first `most` files in and below a folder of somebody else's, whose names are greater
    /// than `after`. Names are relative to the folder, and exactly as the store has them.
    pub async fn list_foreign(
        &self,
        folder: &str,
        after: Option<&str>,
        most: usize,
    ) -> Result<Vec<StoredObject>, Error> {
        self.pages(folder, Extent::Below(after, most), &mut |_| Ok(true)).await
    }

    async fn pages(
        &self,
        folder: &str,
        extent: Extent<'_>,
        wanted: &mut (dyn FnMut(&StoredObject) -> Result<bool, Error> + Send),
    ) -> Result<Vec<StoredObject>, Error> {
        let (client, listing): (&dyn PaginatedListStore, _) = match &self.client {
            StoreClient::S3(client) => (client, Listing::S3),
            StoreClient::Azure(container) => (&container.client, Listing::AZURE),
        };
        let prefix = self.prefix(folder);
        let (after, most, delimiter) = match extent {
            Extent::Below(after, most) => (after, most, None),
            Extent::Folders => (None, usize::MAX, Some("/".into())),
        };
        let mut options = PaginatedListOptions {
            delimiter,
            offset: after.map(|after| format!("{prefix}{after}")),
            // As many as S3 sends. Azure would send 5,000.
            max_keys: Some(most.min(1_000)),
            ..PaginatedListOptions::default()
        };
        options.extensions.insert(listing);
        let mut found = Vec::new();
        loop {
            let within = Some(prefix.as_str()).filter(|prefix| !prefix.is_empty());
            let page = client.list_paginated(within, options.clone()).await?;
            found.extend(page.result.common_prefixes.iter().filter_map(|folder| {
                let key = listing::unwrapped(folder.as_ref());
                let name = key.strip_prefix(&prefix)?.strip_suffix('/')?.into();
                Some(StoredObject { name, bytes: 0, stored: Timestamp::default() })
            }));
            for listed in page.result.objects {
                let key = listing::unwrapped(listed.location.as_ref());
                // Consoles make an empty object for each folder.
                let Some(name) = key.strip_prefix(&prefix).filter(|_| !key.ends_with('/')) else {
                    continue;
                };
                let stored = Timestamp::from_millisecond(listed.last_modified.timestamp_millis());
                let object = StoredObject {
                    name: name.into(),
                    bytes: listed.size,
                    stored: stored.unwrap_or_default(),
                };
                // Some servers ignore the offset, and Azure includes it.
                if found.len() < most && wanted(&object)? && Some(name) > after {
                    found.push(object);
                }
            }
            options.offset = None;
            let token = page.page_token.filter(|token| !token.is_empty());
            if token.is_some() && token == options.page_token {
                return Err(Error::Refused("it sends the same page of a listing again".into()));
            }
            options.page_token = token;
            if options.page_token.is_none() || found.len() == most {
                return Ok(found);
            }
        }
    }

    pub async fn get(&self, folder: &str, name: &str) -> Result<Vec<u8>, Error> {
        let key = self.key(folder, name)?;
        let read = async { self.objects().get(&key).await?.bytes().await };
        Ok(read.await.map_err(|error| Error::from(error).about(key.as_ref()))?.into())
    }

    pub async fn put(&self, folder: &str, name: &str, content: Vec<u8>) -> Result<(), Error> {
        self.objects().put(&self.key(folder, name)?, content.into()).await?;
        Ok(())
    }

    /// It is no error if the object is not there.
    pub async fn delete(&self, folder: &str, name: &str) -> Result<(), Error> {
        let key = self.key(folder, name)?;
        let answer = match &self.client {
            StoreClient::S3(client) => client.delete(&key).await.map_err(Error::from),
            StoreClient::Azure(container) => container.delete(&key).await,
        };
        if answer == Err(Error::Gone) { Ok(()) } else { answer }
    }

    /// Deletes a file without a receipt. In Azure, a backup or restore that was killed leaves its
    /// lease (SQL Server docs, "Delete backup blob files with active leases").
    pub async fn delete_leftover(&self, folder: &str, name: &str) -> Result<(), Error> {
        match (self.delete(folder, name).await, &self.client) {
            (Err(Error::Leased), StoreClient::Azure(container)) => {
                container.break_lease(&self.key(folder, name)?).await?;
                self.delete(folder, name).await
            }
            (answer, _) => answer,
        }
    }
}
