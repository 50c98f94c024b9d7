//! HTTPS over the network of the instance. SQL Server uses WinHTTP, on Linux too, and failures have
//! its numbers.

use super::trust::Authorities;
use crate::net::SharedNetwork;
use http::{HeaderValue, header::HOST};
use http_body_util::BodyExt;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use object_store::{
    ClientOptions,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
        HttpResponse, HttpService,
    },
};
use rustls::{ClientConfig, pki_types::ServerName};
use std::{
    fmt, io,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};
use tokio::{sync::Mutex, time::timeout};
use tokio_rustls::TlsConnector;

/// Time for one request. This is a guess: it is what WinHTTP allows for a connection unless told
/// otherwise.
const PATIENCE: Duration = Duration::from_secs(60);

/// An error of the operating system, as errors 3201 to 3203 quote it.
///
/// 5, 50 and 12175 are documented (SQL Server docs, "Back up to URL for S3-compatible object
/// storage: best practices and troubleshooting"). The others are guesses from what the numbers mean
/// in Windows and WinHTTP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OsError(u32);

impl OsError {
    pub const NOT_FOUND: Self = Self(2);
    pub const DENIED: Self = Self(5);
    pub const END_OF_FILE: Self = Self(38);
    pub const NOT_SUPPORTED: Self = Self(50);
    pub const WRONG_PASSWORD: Self = Self(86);
    pub const WRONG_PARAMETER: Self = Self(87);
    pub const FULL: Self = Self(112);
    pub const DEVICE: Self = Self(1117);
    const TIMEOUT: Self = Self(12_002);
    const UNKNOWN_HOST: Self = Self(12_007);
    const NO_CONNECTION: Self = Self(12_029);
    const CUT: Self = Self(12_030);
    const NOT_TRUSTED: Self = Self(12_175);
}

impl fmt::Display for OsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match *self {
            Self::NOT_FOUND => "The system cannot find the file specified.",
            Self::DENIED => "Access is denied.",
            Self::END_OF_FILE => "Reached the end of the file.",
            Self::NOT_SUPPORTED => "The request is not supported.",
            Self::WRONG_PASSWORD => "The specified network password is not correct.",
            Self::WRONG_PARAMETER => "The parameter is incorrect.",
            Self::FULL => "There is not enough space on the disk.",
            Self::DEVICE => "The request could not be performed because of an I/O device error.",
            _ => "failed to retrieve text for this error. Reason: 15105",
        };
        write!(f, "{}({text})", self.0)
    }
}

impl std::error::Error for OsError {}

/// A client for one host. It keeps its connection between requests.
#[derive(Clone)]
pub struct Https {
    network: SharedNetwork,
    roots: Arc<Authorities>,
    idle: Arc<Mutex<Option<SendRequest<HttpRequestBody>>>>,
    failure: Arc<AtomicU32>,
}

impl fmt::Debug for Https {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Https")
    }
}

impl Https {
    pub fn new(network: SharedNetwork, roots: Arc<Authorities>) -> Self {
        Self {
            network,
            roots,
            idle: Arc::default(),
            failure: Arc::new(AtomicU32::new(OsError::DEVICE.0)),
        }
    }

    /// Why the last request failed.
    pub fn failure(&self) -> OsError {
        OsError(self.failure.load(Ordering::SeqCst))
    }

    async fn dial(&self, host: &str, port: u16) -> Result<SendRequest<HttpRequestBody>, OsError> {
        let name = ServerName::try_from(host.to_string()).map_err(|_| OsError::UNKNOWN_HOST)?;
        let stream = self.network.dial(host, port).await.map_err(|error| {
            // The standard library has no kind of error for a name that is not found.
            if error.to_string().contains("lookup") {
                OsError::UNKNOWN_HOST
            } else {
                OsError::NO_CONNECTION
            }
        })?;
        let config = ClientConfig::builder_with_provider(Arc::new(
            rustls::crypto::aws_lc_rs::default_provider(),
        ))
        .with_safe_default_protocol_versions()
        .map_err(|_| OsError::NOT_TRUSTED)?
        .dangerous()
        .with_custom_certificate_verifier(self.roots.clone())
        .with_no_client_auth();
        let stream =
            TlsConnector::from(Arc::new(config)).connect(name, stream).await.map_err(|error| {
                if error.kind() == io::ErrorKind::InvalidData {
                    OsError::NOT_TRUSTED
                } else {
                    OsError::CUT
                }
            })?;
        let (sender, connection) =
            http1::handshake(TokioIo::new(stream)).await.map_err(|_| OsError::CUT)?;
        // The task ends when the sender is dropped.
        tokio::spawn(connection);
        Ok(sender)
    }

    async fn send(&self, mut request: HttpRequest) -> Result<HttpResponse, OsError> {
        let uri = request.uri().clone();
        let (Some(host), Some(path)) = (uri.authority(), uri.path_and_query()) else {
            return Err(OsError::NOT_SUPPORTED);
        };
        let named = HeaderValue::from_str(host.as_str()).map_err(|_| OsError::NOT_SUPPORTED)?;
        request.headers_mut().entry(HOST).or_insert(named);
        *request.uri_mut() = path.clone().into();
        let idle = self.idle.lock().await.take();
        let mut sender = match idle.filter(|sender| !sender.is_closed()) {
            Some(sender) => sender,
            None => self.dial(host.host(), host.port_u16().unwrap_or(443)).await?,
        };
        sender.ready().await.map_err(|_| OsError::CUT)?;
        let (head, body) =
            sender.send_request(request).await.map_err(|_| OsError::CUT)?.into_parts();
        let body = body.collect().await.map_err(|_| OsError::CUT)?.to_bytes();
        *self.idle.lock().await = Some(sender);
        Ok(HttpResponse::from_parts(head, body.into()))
    }
}

#[async_trait::async_trait]
impl HttpService for Https {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let is_upload = request.method() == "PUT";
        let answer = timeout(PATIENCE, self.send(request)).await.unwrap_or(Err(OsError::TIMEOUT));
        let failure = match answer.as_ref().map(|answer| answer.status().as_u16()) {
            Ok(401 | 403) => OsError::DENIED,
            // As with Object Lock (SQL Server docs, "Back up to URL for S3: best practices and
            // troubleshooting").
            Ok(400) if is_upload => OsError::WRONG_PARAMETER,
            Ok(300..500) => OsError::NOT_SUPPORTED,
            Ok(507) => OsError::FULL,
            Ok(_) => OsError::DEVICE,
            Err(error) => *error,
        };
        self.failure.store(failure.0, Ordering::SeqCst);
        answer.map_err(|error| HttpError::new(HttpErrorKind::Unknown, error))
    }
}

impl HttpConnector for Https {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}
