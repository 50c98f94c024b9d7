//! A container of Azure Blob Storage, and the two requests that object_store lacks: it breaks no
//! leases, and deletes only in batches.

use super::{Error, http::Https, sas::Sas};
use crate::model::backup::Store;
use http::{Method, Request, request::Builder};
use object_store::{
    RetryConfig, StaticCredentialProvider,
    azure::{AzureCredential, MicrosoftAzure, MicrosoftAzureBuilder},
    client::HttpRequestBody,
    path::Path,
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::sync::Arc;

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.');

pub(super) struct BlobContainer {
    pub client: MicrosoftAzure,
    url: String,
    sas: Sas,
    https: Https,
}

impl BlobContainer {
    pub fn new(store: &Store, sas: &Sas, https: Https, retry: RetryConfig) -> Result<Self, Error> {
        // With a provider of its own, the client looks for no other, such as a managed identity.
        let only = StaticCredentialProvider::new(AzureCredential::SASToken(sas.fields().collect()));
        let builder = MicrosoftAzureBuilder::new()
            .with_credentials(Arc::new(only))
            .with_endpoint(format!("https://{}", store.endpoint))
            .with_account(store.endpoint.split('.').next().unwrap_or_default())
            .with_container_name(&store.bucket)
            .with_retry(retry)
            .with_http_connector(https.clone());
        Ok(Self { client: builder.build()?, url: store.bucket_url(), sas: sas.clone(), https })
    }

    pub async fn delete(&self, blob: &Path) -> Result<(), Error> {
        self.send(Request::builder().method(Method::DELETE), blob, "").await
    }

    /// Ends a lease at once (Azure Storage REST API, "Lease Blob").
    pub async fn break_lease(&self, blob: &Path) -> Result<(), Error> {
        let request = Request::builder()
            .method(Method::PUT)
            .header("content-length", 0)
            .header("x-ms-lease-action", "break")
            .header("x-ms-lease-break-period", 0);
        self.send(request, blob, "comp=lease&").await
    }

    async fn send(&self, request: Builder, blob: &Path, query: &str) -> Result<(), Error> {
        let blob = utf8_percent_encode(blob.as_ref(), ESCAPED);
        let request = request
            .uri(format!("{}/{blob}?{query}{}", self.url, self.sas.query().reveal()))
            .header("x-ms-version", "2023-11-03")
            .body(HttpRequestBody::empty())
            .map_err(|_| Error::Refused("invalid address".into()))?;
        self.https.persistently(request).await.map(drop)
    }
}
