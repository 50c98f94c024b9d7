//! The way of a request to the bucket: TLS, HTTP, its signature, and the faults that refuse it.

use super::state::{Fault, NAME, Shared, UNANSWERED};
use http::{Method, Request, StatusCode};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use jiff::SignedDuration;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::{ServerConfig, pki_types::PrivateKeyDer};
use s3s::{
    HttpResponse, S3Error, S3ErrorCode, S3Result,
    access::{S3Access, S3AccessContext},
    auth::{S3Auth, SecretKey},
    s3_error,
    service::{S3Service, S3ServiceBuilder},
};
use standin::net::SharedNetwork;
use std::{io, sync::Arc};
use tokio_rustls::TlsAcceptor;
use tracing::{instrument::WithSubscriber, subscriber::NoSubscriber};

/// Makes a CA, and with it a certificate for `hosts`. Returns the CA as PEM.
pub fn certificates(hosts: [&str; 2]) -> (String, TlsAcceptor) {
    let make = || -> Result<_, Box<dyn std::error::Error>> {
        let mut ca = CertificateParams::default();
        ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        ca.distinguished_name.push(DnType::CommonName, "CA of the bucket");
        let ca = CertifiedIssuer::self_signed(ca, KeyPair::generate()?)?;
        let key = KeyPair::generate()?;
        let certificate = CertificateParams::new(hosts.map(String::from))?.signed_by(&key, &ca)?;
        let config = ServerConfig::builder_with_provider(Arc::new(
            rustls::crypto::aws_lc_rs::default_provider(),
        ))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(
            vec![certificate.der().clone()],
            PrivateKeyDer::try_from(key.serialize_der())?,
        )?;
        Ok((ca.pem(), TlsAcceptor::from(Arc::new(config))))
    };
    make().expect("certificates")
}

/// Serves until the host loses its power.
pub async fn listen(host: SharedNetwork, tls: TlsAcceptor, state: Shared) {
    let mut builder = S3ServiceBuilder::new(state.clone());
    builder.set_auth(state.clone());
    builder.set_access(state.clone());
    let service = builder.build();
    let Ok(mut port) = host.listen(443).await else { return };
    while let Ok(stream) = port.accept().await {
        let (tls, service, state) = (tls.clone(), service.clone(), state.clone());
        tokio::spawn(async move {
            let Ok(stream) = tls.accept(stream).await else { return };
            let answers =
                service_fn(move |request| answer(service.clone(), state.clone(), request));
            let _ = http1::Builder::new()
                .auto_date_header(false)
                .serve_connection(TokioIo::new(stream), answers)
                .await;
        });
    }
}

async fn answer(
    service: S3Service,
    state: Shared,
    request: Request<Incoming>,
) -> io::Result<HttpResponse> {
    // A refusal that leaves the body unread would end the connection, and the client might never
    // read why.
    let (head, body) = request.into_parts();
    let body = http_body_util::BodyExt::collect(body).await.map_err(io::Error::other)?.to_bytes();
    let fault = state.lock().fault;
    if let Some(Fault::Slow(delay)) = fault {
        tokio::time::sleep(delay).await;
    }
    if let Some(Fault::Page(page)) = fault.filter(|_| head.method == Method::GET) {
        return Ok(HttpResponse::new(page.to_owned().into()));
    }
    // `s3s` logs each refusal as an error, and a story's log is that of Quorate.
    let response = service
        .call(Request::from_parts(head, body.into()))
        .with_subscriber(NoSubscriber::new())
        .await;
    let mut response = response
        .ok()
        .filter(|it| it.status() != UNANSWERED)
        .ok_or(io::ErrorKind::ConnectionReset)?;
    let date = state.lock().now().strftime("%a, %d %b %Y %H:%M:%S GMT").to_string();
    response.headers_mut().insert(http::header::DATE, date.parse().map_err(io::Error::other)?);
    Ok(response)
}

#[async_trait::async_trait]
impl S3Auth for Shared {
    async fn get_secret_key(&self, asked: &str) -> S3Result<SecretKey> {
        let (id, key) = self.lock().key.clone();
        if id == asked { Ok(key.into()) } else { Err(s3_error!(InvalidAccessKeyId)) }
    }
}

#[async_trait::async_trait]
impl S3Access for Shared {
    async fn check(&self, request: &mut S3AccessContext<'_>) -> S3Result<()> {
        request.credentials().ok_or_else(|| s3_error!(AccessDenied))?;
        let mut state = self.lock();
        *state.requests.entry(request.s3_op().name().to_owned()).or_default() += 1;
        // Clients sign with the clock of the machine, which says nothing about the time of a story.
        if state.ahead.abs() > SignedDuration::from_mins(15) {
            return Err(s3_error!(RequestTimeTooSkewed));
        }
        match state.fault {
            Some(Fault::Busy) => Err(s3_error!(SlowDown)),
            _ if request.s3_path().get_bucket_name() != Some(NAME) => Err(s3_error!(NoSuchBucket)),
            Some(Fault::Missing) => Err(s3_error!(NoSuchBucket)),
            Some(Fault::ReadOnly) if !request.method().is_safe() => Err(s3_error!(AccessDenied)),
            Some(Fault::Locked)
                if request.method() == Method::PUT
                    && !request.headers().contains_key("content-md5") =>
            {
                Err(s3_error!(InvalidRequest))
            }
            Some(Fault::Full) if request.method() == Method::PUT => {
                let code = S3ErrorCode::Custom("InsufficientStorage".into());
                let mut error = S3Error::with_message(code, "No space left on device.");
                error.set_status_code(StatusCode::INSUFFICIENT_STORAGE);
                Err(error)
            }
            _ => Ok(()),
        }
    }
}
