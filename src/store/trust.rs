//! Which certificates a store may have.

use rustls::{
    CertificateError, DigitallySignedStruct, RootCertStore, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_name,
    },
    pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject},
    server::{ParsedCertificate, VerifierBuilderError},
};
use std::sync::{Arc, LazyLock};

/// The public authorities are built in, because the image has no files but the program. Those of a
/// system count, too.
static SYSTEM: LazyLock<RootCertStore> = LazyLock::new(|| {
    let mut roots = RootCertStore { roots: webpki_roots::TLS_SERVER_ROOTS.to_vec() };
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    roots
});

/// Accepts a certificate that an authority has signed, or that a user has named itself. rustls alone
/// refuses the usual self-signed one, because `openssl req -x509` marks it as a CA.
#[derive(Debug)]
pub(super) struct StoreVerifier {
    named: Vec<CertificateDer<'static>>,
    signed: Arc<WebPkiServerVerifier>,
}

impl StoreVerifier {
    /// Trusts the authorities of the system, and the certificates in a PEM text.
    pub(super) fn new(pem: &[u8]) -> Result<Self, VerifierBuilderError> {
        let named: Vec<_> = CertificateDer::pem_slice_iter(pem).flatten().collect();
        let mut roots = SYSTEM.clone();
        roots.add_parsable_certificates(named.iter().cloned());
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let signed = WebPkiServerVerifier::builder_with_provider(roots.into(), provider).build()?;
        Ok(Self { named, signed })
    }
}

fn check_dates(certificate: &CertificateDer<'_>, now: UnixTime) -> Result<(), CertificateError> {
    let parsed = x509_parser::parse_x509_certificate(certificate);
    let (_, parsed) = parsed.map_err(|_| CertificateError::BadEncoding)?;
    let now = now.as_secs().cast_signed();
    if now < parsed.validity().not_before.timestamp() {
        Err(CertificateError::NotValidYet)
    } else if now > parsed.validity().not_after.timestamp() {
        Err(CertificateError::Expired)
    } else {
        Ok(())
    }
}

impl ServerCertVerifier for StoreVerifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if !self.named.contains(own) {
            return self.signed.verify_server_cert(own, between, name, ocsp, now);
        }
        check_dates(own, now)?;
        verify_server_name(&ParsedCertificate::try_from(own)?, name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.signed.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.signed.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.signed.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Error;
    use rcgen::{BasicConstraints, Certificate, CertificateParams, IsCa, KeyPair, date_time_ymd};
    use std::time::Duration;

    fn as_openssl_makes_it(host: &str, years: [i32; 2]) -> Certificate {
        let mut params = CertificateParams::new(vec![host.to_owned()]).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_before = date_time_ymd(years[0], 1, 1);
        params.not_after = date_time_ymd(years[1], 1, 1);
        params.self_signed(&KeyPair::generate().unwrap()).unwrap()
    }

    #[test]
    fn a_named_certificate_is_trusted_for_its_host_and_its_time() {
        let in_2026 = UnixTime::since_unix_epoch(Duration::from_secs(1_780_000_000));
        for (host, years, is_named, fault) in [
            ("s3", [2020, 2030], true, None),
            ("other", [2020, 2030], true, Some("NotValidForName")),
            ("s3", [2020, 2021], true, Some("Expired")),
            ("s3", [2029, 2030], true, Some("NotValidYet")),
            ("s3", [2020, 2030], false, Some("CaUsedAsEndEntity")),
        ] {
            let own = as_openssl_makes_it(host, years);
            let named = if is_named { own.pem() } else { as_openssl_makes_it(host, years).pem() };
            let verifier = StoreVerifier::new(named.as_bytes()).unwrap();
            let name = ServerName::try_from("s3").unwrap();
            let found = match verifier.verify_server_cert(own.der(), &[], &name, &[], in_2026) {
                Ok(_) => None,
                Err(rustls::Error::InvalidCertificate(why)) => Some(Error::of_certificate(&why)),
                Err(other) => panic!("{other}"),
            };
            assert_eq!(found, fault.map(|it| Error::NotTrusted(it.into())), "{host} {years:?}");
        }
    }
}
