//! The connection between two instances: mutual TLS with the certificates of the endpoints, and
//! framed messages.

use super::{config::Config, identity::Endpoint};
use crate::{
    backup::chain::Chain,
    instance::sickness::Sickness,
    net::Stream,
    store::{log::Record, whole::Stretch},
};
use rustls::{
    ClientConfig, DigitallySignedStruct, DistinguishedName, ServerConfig, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName, UnixTime},
    server::danger::{ClientCertVerified, ClientCertVerifier},
};
use serde::{Deserialize, Serialize};
use std::{io, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    time::timeout,
};
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// Largest frame that is accepted. An image of a database is sent in chunks that are much smaller.
const LARGEST: usize = 64 << 20;
/// Bytes of an image in one frame.
pub const CHUNK: usize = 1 << 20;

/// The messages between partners.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Frame {
    /// The image of this database will follow when its time has come.
    SeedingBegins { database: String, size: u64 },
    /// The secondary shuts down.
    Leaving,
    /// The leading side drops the distributed group.
    Dropped,
    /// A primary calls a replica. A replica that waits in JOIN takes the configuration. A replica
    /// that can follow this primary answers with `Hello`, and the session continues as if that
    /// replica had called.
    Invite {
        group: String,
        /// Name of the caller.
        name: String,
        config: Box<Config>,
    },
    /// A secondary calls and opens a session.
    Hello {
        group: String,
        /// Name of the caller.
        name: String,
        /// Number of the caller's configuration.
        number: i64,
        /// The caller was PRIMARY before it restarted.
        ex_primary: bool,
    },
    /// The answer of a primary that accepts the caller. It contains the configuration.
    Welcome(Box<Config>),
    /// The answer of a replica that does not accept the caller, with the reason.
    Refused(String),
    /// The caller is not a replica of the group any more. This is the number of the configuration
    /// without it.
    Removed(i64),
    /// The caller has called a primary that is too young, and is stuck now (41104).
    Stuck,
    /// A database is suspended on the secondary, which takes no records for it.
    Suspended {
        database: String,
        /// `suspend_reason`
        reason: u8,
    },
    /// A candidate asks for the promise to accept no number below this one.
    Promise {
        group: String,
        /// Number of the configuration with which the candidate would become primary.
        number: i64,
    },
    /// The answer to `Promise`.
    Promised {
        granted: bool,
        /// Highest number that the replica has accepted.
        accepted: i64,
    },
    /// Whether the secondary side of a distributed group commits synchronously, according to its
    /// own configuration.
    Synchronous(bool),
    /// A configuration that the secondary has to accept.
    Configure {
        config: Box<Config>,
        /// The configuration is already committed.
        committed: bool,
    },
    /// The secondary has accepted the configuration with this number, and has it on disk.
    Accepted(i64),
    /// Which log the secondary has for a database, so that the primary can find where to start.
    Position {
        database: String,
        /// Forks of the log. If this is empty, the secondary has no copy.
        forks: Vec<(u64, u64)>,
    },
    /// A database was removed from the group on the secondary.
    Left {
        /// The secondary has a copy of this database that does not count, and wants no other.
        database: String,
    },
    /// The secondary has to cut its log after this position, because the rest was not acknowledged.
    Cut {
        database: String,
        /// The last position that both logs have in common.
        lsn: u64,
    },
    /// The image of a database follows.
    Image {
        database: String,
        is_contained: bool,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        key: Option<crate::backup::chain::Key>,
        /// Position of the image in the log.
        lsn: u64,
        /// Fork at that position.
        fork: u64,
        /// The bytes that are only counted, for which the copy needs room.
        #[serde(default)]
        counted: u64,
        /// How long they were under way.
        #[serde(default)]
        took: std::time::Duration,
        /// Size of the image in bytes.
        size: u64,
    },
    /// Log from before the image, which backups still need.
    Earlier(Stretch),
    /// A part of the image.
    Chunk(Vec<u8>),
    /// GRANT CREATE ANY DATABASE was run on the secondary. Databases that it refused are sent
    /// again.
    Granted,
    /// A restored copy wants to join.
    MayJoin(super::restored::Applicant),
    /// A forwarder asks whether the primary still has the log that follows that of a copy.
    HasLog { database: String, forks: Vec<(u64, u64)> },
    /// The answer of the primary.
    Verdict { database: String, verdict: Result<(), super::restored::Misfit> },
    /// The secondary refuses the image.
    SeedRefused {
        database: String,
        /// `failure_state` of `sys.dm_hadr_automatic_seeding`.
        failure: i64,
    },
    /// Log records that the secondary has to harden.
    Records {
        database: String,
        records: Vec<Record>,
        /// Position up to which everything is acknowledged. The secondary can redo the log up to
        /// here.
        acknowledged: u64,
    },
    /// What a database remembers of its backups, and which records they have truncated.
    Backups {
        database: String,
        chain: Box<Chain>,
        /// Position up to which records were removed from the log.
        truncated: u64,
    },
    /// The secondary has taken a backup.
    BackedUp { database: String, chain: Box<Chain> },
    /// The position up to which the secondary has hardened a database.
    Hardened {
        database: String,
        lsn: u64,
        /// Position up to which the secondary has redone the log.
        redone: u64,
    },
    /// What is wrong with the primary. It is sent when that changes.
    Sick(Sickness),
    /// Whether the primary's databases recover for long. It is sent when that changes.
    Recovers(bool),
    /// Shows that the sender is alive.
    Ping,
}

/// Sends a frame as its length and JSON. A part of an image is sent as its length, a byte 1 and the
/// bytes.
pub async fn send(stream: &mut (impl AsyncWrite + Unpin), frame: &Frame) -> io::Result<()> {
    let mut bytes = vec![0; 4];
    match frame {
        Frame::Chunk(chunk) => {
            bytes.push(1);
            bytes.extend(chunk);
        }
        other => serde_json::to_writer(&mut bytes, other)?,
    }
    let length = bytes.len() as u32 - 4;
    if let Some(head) = bytes.first_chunk_mut::<4>() {
        *head = length.to_le_bytes();
    }
    stream.write_all(&bytes).await?;
    stream.flush().await
}

/// Sends a frame. Fails if the partner takes longer than its session timeout.
pub async fn send_within(
    stream: &mut (impl AsyncWrite + Unpin),
    frame: &Frame,
    limit: Duration,
) -> io::Result<()> {
    timeout(limit, send(stream, frame)).await.map_err(|_| io::ErrorKind::TimedOut)?
}

/// Receives a frame. If this future is dropped before it is complete, the stream cannot be used any
/// more.
pub async fn receive(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Frame> {
    let mut head = [0; 4];
    stream.read_exact(&mut head).await?;
    let length = u32::from_le_bytes(head) as usize;
    if length > LARGEST {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "frame too long"));
    }
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await?;
    match body.split_first() {
        Some((1, chunk)) => Ok(Frame::Chunk(chunk.to_vec())),
        _ => serde_json::from_slice(&body).map_err(io::Error::other),
    }
}

pub type TlsStream = tokio_rustls::TlsStream<Stream>;

/// Opens an encrypted connection to a partner. Also returns the partner's certificate in DER.
pub async fn connect(stream: Stream, own: &Endpoint) -> io::Result<(TlsStream, Vec<u8>)> {
    let provider = provider();
    let config = ClientConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyCertificate(provider)))
        .with_client_auth_cert(chain(own), key(own))
        .map_err(io::Error::other)?;
    let name = ServerName::try_from("endpoint").map_err(io::Error::other)?;
    let stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await?;
    finish(tokio_rustls::TlsStream::Client(stream))
}

/// Accepts an encrypted connection from a partner. Also returns the partner's certificate in DER.
pub async fn accept(stream: Stream, own: &Endpoint) -> io::Result<(TlsStream, Vec<u8>)> {
    let provider = provider();
    let config = ServerConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_client_cert_verifier(Arc::new(AnyCertificate(provider)))
        .with_single_cert(chain(own), key(own))
        .map_err(io::Error::other)?;
    let stream = TlsAcceptor::from(Arc::new(config)).accept(stream).await?;
    finish(tokio_rustls::TlsStream::Server(stream))
}

fn finish(stream: TlsStream) -> io::Result<(TlsStream, Vec<u8>)> {
    let peer = stream
        .get_ref()
        .1
        .peer_certificates()
        .and_then(|chain| chain.first())
        .map(|certificate| certificate.to_vec());
    let peer = peer.ok_or_else(|| io::Error::other("the partner showed no certificate"))?;
    Ok((stream, peer))
}

fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::aws_lc_rs::default_provider())
}

fn chain(own: &Endpoint) -> Vec<CertificateDer<'static>> {
    vec![CertificateDer::from(own.certificate.clone())]
}

fn key(own: &Endpoint) -> PrivateKeyDer<'static> {
    PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(own.key.clone()))
}

/// Accepts any certificate whose private key the partner has. The catalog then decides whether it
/// belongs to a partner (`Identity::authorize`). SQL Server works in the same way, because no
/// authority signs the certificates of endpoints.
#[derive(Debug)]
struct AnyCertificate(Arc<CryptoProvider>);

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(
            message,
            certificate,
            signed,
            &self.0.signature_verification_algorithms,
        )
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(
            message,
            certificate,
            signed,
            &self.0.signature_verification_algorithms,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}

impl ClientCertVerifier for AnyCertificate {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(
            message,
            certificate,
            signed,
            &self.0.signature_verification_algorithms,
        )
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(
            message,
            certificate,
            signed,
            &self.0.signature_verification_algorithms,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}
