//! HTTPS for object_store, over a [`Dial`]. Each request has a connection of its own, which ends
//! with the request's future. There are a few requests a minute: the backups themselves go from SQL
//! Server to the store.

use super::{Error, listing::Listing, trust::StoreVerifier};
use crate::sql::Dial;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use http::{HeaderValue, Method, header};
use http_body_util::{BodyExt, Limited};
use hyper_util::rt::TokioIo;
use md5::{Digest as _, Md5};
use object_store::{
    ClientOptions,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
    },
};
use rustls::{ClientConfig, pki_types::ServerName};
use std::{fmt, sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;

/// Time for a connection, and for a whole request.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// The pauses before a request is sent again. Every request of Quorate may be repeated.
const REQUEST_RETRY_DELAYS: [Duration; 2] = [Duration::from_millis(200), Duration::from_secs(1)];
/// Further pauses for a page of a listing, whose loss would make all earlier pages useless.
const PAGE_RETRY_DELAYS: [Duration; 12] = [Duration::from_secs(5); 12];
/// A page of a listing has about half a megabyte.
const MAX_ANSWER_BYTES: usize = 8 << 20;

#[derive(Clone)]
pub(super) struct Https {
    dialer: Arc<dyn Dial>,
    tls: TlsConnector,
}

impl fmt::Debug for Https {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Https")
    }
}

fn away(why: impl fmt::Display) -> Error {
    Error::Unreachable(why.to_string())
}

impl Https {
    /// Trusts the authorities of the system, and the certificates in a PEM text.
    pub(super) fn new(dialer: Arc<dyn Dial>, authorities: &[u8]) -> Result<Self, Error> {
        let verifier = Arc::new(StoreVerifier::new(authorities).map_err(away)?);
        let builder = ClientConfig::builder_with_provider(Arc::new(
            rustls::crypto::aws_lc_rs::default_provider(),
        ));
        let builder = builder.with_safe_default_protocol_versions().map_err(away)?;
        let builder = builder.dangerous().with_custom_certificate_verifier(verifier);
        Ok(Self { dialer, tls: Arc::new(builder.with_no_client_auth()).into() })
    }

    async fn send(&self, mut request: HttpRequest) -> Result<HttpResponse, Error> {
        let uri = request.uri().clone();
        let listing = request.extensions().get::<Listing>().copied();
        let (authority, path) =
            uri.authority().zip(uri.path_and_query()).ok_or_else(|| away("invalid address"))?;
        let host = authority.host().trim_matches(['[', ']']);
        let dialed =
            timeout(CONNECT_TIMEOUT, self.dialer.dial(host, authority.port_u16().unwrap_or(443)))
                .await;
        let stream = dialed.map_err(|_| away("timed out"))?.map_err(away)?;
        let name = ServerName::try_from(host.to_string()).map_err(away)?;
        let stream = self.tls.connect(name, stream).await.map_err(|error| {
            match error.get_ref().and_then(|inner| inner.downcast_ref()) {
                Some(rustls::Error::InvalidCertificate(why)) => Error::of_certificate(why),
                _ => away(error),
            }
        })?;
        // With a SAS, Azure goes by the token's version, and older ones ignore `startFrom` (Azure
        // Storage REST API, "Versioning for Azure Storage").
        let version =
            if path.as_str().contains("&startFrom=") { "&api-version=2026-02-06" } else { "" };
        *request.uri_mut() = format!("{path}{version}").parse().map_err(away)?;
        request
            .headers_mut()
            .entry(header::HOST)
            .or_insert(HeaderValue::from_str(authority.as_str()).map_err(away)?);
        // A bucket with a default retention refuses an upload without it (S3 API reference,
        // PutObject).
        if request.method() == Method::PUT && !request.headers().contains_key("x-ms-lease-action") {
            let content = request.body().clone().collect().await.map_err(away)?.to_bytes();
            let sum = HeaderValue::from_str(&BASE64_STANDARD.encode(Md5::digest(content)))
                .map_err(away)?;
            request.headers_mut().insert("content-md5", sum);
        }
        let (mut sender, connection) =
            hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.map_err(away)?;
        let mut exchange = std::pin::pin!(async {
            let (head, body) = sender.send_request(request).await.map_err(away)?.into_parts();
            let body =
                Limited::new(body, MAX_ANSWER_BYTES).collect().await.map_err(away)?.to_bytes();
            if !head.status.is_success() {
                return Err(Error::of_answer(
                    head.status.as_u16(),
                    &String::from_utf8_lossy(&body),
                ));
            }
            let body = match listing {
                Some(listing) => listing.prepare(&String::from_utf8_lossy(&body))?.into(),
                None => body,
            };
            Ok(HttpResponse::from_parts(head, body.into()))
        });
        tokio::select! {
            biased;
            answer = &mut exchange => return answer,
            _ = connection => {}
        }
        exchange.await
    }

    /// Sends a request again while the store cannot be reached.
    pub(super) async fn persistently(&self, request: HttpRequest) -> Result<HttpResponse, Error> {
        let query = request.uri().query().unwrap_or_default();
        let is_later_page = query.contains("continuation-token=") || query.contains("&marker=");
        let mut pauses = REQUEST_RETRY_DELAYS
            .into_iter()
            .chain(PAGE_RETRY_DELAYS.into_iter().filter(move |_| is_later_page));
        loop {
            let answer = timeout(REQUEST_TIMEOUT, self.send(request.clone())).await;
            match (answer.unwrap_or_else(|_| Err(away("timed out"))), pauses.next()) {
                (Err(Error::Unreachable(_)), Some(pause)) => sleep(pause).await,
                (answer, _) => return answer,
            }
        }
    }
}

#[async_trait::async_trait]
impl HttpService for Https {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        self.persistently(request)
            .await
            .map_err(|error| HttpError::new(HttpErrorKind::Unknown, error))
    }
}

impl HttpConnector for Https {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}
