//! Which certificates an S3 server may have.

use rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor, verify_server_name,
    },
    crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject},
    server::ParsedCertificate,
};
use x509_parser::{parse_x509_certificate, time::ASN1Time};

/// The certificates that an instance trusts. A server may show one of them itself, also one that is
/// marked as a CA. Seen on Linux: the tests of cmettler/fabricator-extension give MinIO such a
/// certificate (`docker/certs/generate-certs.ps1`). The self-test of the `engine` workflow asks,
/// because its store has one, too.
#[derive(Debug)]
pub struct Authorities {
    certificates: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Authorities {
    pub fn of(pem: &[u8]) -> Self {
        Self {
            certificates: CertificateDer::pem_slice_iter(pem).flatten().collect(),
            algorithms: rustls::crypto::aws_lc_rs::default_provider()
                .signature_verification_algorithms,
        }
    }
}

fn is_current(certificate: &CertificateDer<'_>, now: UnixTime) -> bool {
    let parsed = parse_x509_certificate(certificate).ok();
    let now = ASN1Time::from_timestamp(now.as_secs().cast_signed()).ok();
    parsed.zip(now).is_some_and(|((_, it), now)| it.validity().is_valid_at(now))
}

impl ServerCertVerifier for Authorities {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let parsed = ParsedCertificate::try_from(own)?;
        if !self.certificates.contains(own) {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(self.certificates.iter().cloned());
            let all = self.algorithms.all;
            verify_server_cert_signed_by_trust_anchor(&parsed, &roots, between, now, all)?;
        } else if !is_current(own, now) {
            return Err(CertificateError::Expired.into());
        }
        verify_server_name(&parsed, name).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
