//! Reads the Secret with the servers' certificate, and checks it before a pod gets it.

use crate::{
    k8s::{Data, text},
    text::certificates,
};
use jiff::Timestamp;
use rustls::{
    InconsistentKeys, RootCertStore,
    client::{WebPkiServerVerifier, danger::ServerCertVerifier as _},
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject as _},
    sign::CertifiedKey,
};
use std::{net::IpAddr, sync::Arc, time::Duration};
use x509_parser::extensions::GeneralName;

/// Entry with the CA's certificate, in the objects of the CA and in a TLS Secret.
pub const CA: &str = "ca.crt";
/// Entry with the server's certificate in a TLS Secret, followed by the certificates between it and
/// its authority.
pub const CHAIN: &str = "tls.crt";
/// Entry with the server's private key.
pub const KEY: &str = "tls.key";
/// How a certificate begins in a PEM file.
pub const BEGIN: &str = "-----BEGIN CERTIFICATE-----";

/// The authorities that the operator trusts to have signed a server's certificate: the one in its
/// Secret, and the intermediate ones. SQL Server on Linux sends only the first certificate of its
/// file (microsoft/mssql-docker issues 673 and 966), so its clients must have the others already.
pub fn authorities(server: &Data) -> Option<Vec<u8>> {
    let Some(authority) = server.get(CA).filter(|pem| !pem.is_empty()) else {
        // A certificate that comes without an authority is its own authority.
        return server.get(CHAIN).map(|chain| certificates(chain).into_bytes());
    };
    let chain = text(server, CHAIN).unwrap_or_default();
    let between = chain.match_indices(BEGIN).nth(1).and_then(|(second, _)| chain.get(second..));
    Some(
        [certificates(authority).as_bytes(), b"\n", between.unwrap_or_default().as_bytes()]
            .concat(),
    )
}

/// Fails if SQL Server could not start with this Secret, or if the operator would reject it for one
/// of these hosts.
pub fn check(
    secret: &Data,
    hosts: impl Iterator<Item = String>,
    now: Timestamp,
) -> Result<(), String> {
    let value = |key: &str| {
        let bytes = secret.get(key).map(Vec::as_slice).unwrap_or_default();
        // OpenSSL skips the byte order mark of a file that was saved on Windows.
        bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes)
    };
    let leaf = CertificateDer::from_pem_slice(value(CHAIN))
        .map_err(|_| format!("{CHAIN} is not a PEM certificate"))?;
    let key = PrivateKeyDer::from_pem_slice(value(KEY))
        .map_err(|_| format!("{KEY} is not an unencrypted PEM key"))?;
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    // SQL Server may accept a key that this library cannot load.
    let pair = CertifiedKey::from_der(vec![leaf.clone()], key, &provider);
    if matches!(pair, Err(rustls::Error::InconsistentKeys(InconsistentKeys::KeyMismatch))) {
        return Err(format!("{KEY} does not match {CHAIN}"));
    }
    let bundle = authorities(secret).unwrap_or_default();
    let unreadable = || format!("{CA} is not a PEM certificate");
    let mut roots = RootCertStore::empty();
    for root in CertificateDer::pem_slice_iter(&bundle) {
        root.ok().and_then(|root| roots.add(root).ok()).ok_or_else(unreadable)?;
    }
    let verifier = WebPkiServerVerifier::builder_with_provider(roots.into(), provider)
        .build()
        .map_err(|_| unreadable())?;
    let now = UnixTime::since_unix_epoch(Duration::from_secs(now.as_second().unsigned_abs()));
    for host in hosts {
        let name =
            ServerName::try_from(host.as_str()).map_err(|error| format!("{host}: {error}"))?;
        verifier
            .verify_server_cert(&leaf, &[], &name, &[], now)
            .map_err(|error| rejected(&error, &host))?;
    }
    Ok(())
}

fn rejected(error: &rustls::Error, host: &str) -> String {
    use rustls::{CertificateError::*, Error::InvalidCertificate};
    match error {
        InvalidCertificate(Expired | ExpiredContext { .. }) => format!("{CHAIN} has expired"),
        InvalidCertificate(NotValidYet | NotValidYetContext { .. }) => {
            format!("{CHAIN} is not valid yet")
        }
        InvalidCertificate(NotValidForName | NotValidForNameContext { .. }) => {
            format!("{CHAIN} is not valid for {host}")
        }
        InvalidCertificate(UnknownIssuer | BadSignature) => {
            format!("{CHAIN} is not signed by {CA}")
        }
        InvalidCertificate(Other(cause)) if format!("{cause:?}").contains("CaUsedAsEndEntity") => {
            format!("{CHAIN} is a CA certificate; issue it with basicConstraints=CA:FALSE")
        }
        other => format!("{CHAIN} is not valid for a server ({other})"),
    }
}

/// When the first certificate of a PEM file expires, in seconds since 1970. 0 means that this is
/// unknown.
pub fn end_of(pem: &str) -> i64 {
    let parsed = x509_parser::pem::parse_x509_pem(pem.as_bytes()).ok();
    let end =
        parsed.and_then(|(_, pem)| Some(pem.parse_x509().ok()?.validity().not_after.timestamp()));
    end.unwrap_or_default()
}

/// The host names and addresses of a Secret's certificate, but those of the Services and pods of
/// these groups.
pub fn outside_hosts(secret: &Data, namespace: &str, groups: &[&str]) -> Option<Vec<String>> {
    let chain = certificates(secret.get(CHAIN)?);
    let (_, pem) = x509_parser::pem::parse_x509_pem(chain.as_bytes()).ok()?;
    let certificate = pem.parse_x509().ok()?;
    let names = certificate.subject_alternative_name().ok()??.value.general_names.iter();
    let is_inside = |host: &str| groups.iter().any(|group| is_of(group, namespace, host));
    let hosts = names.filter_map(|name| match name {
        GeneralName::DNSName(host) if is_inside(host) => None,
        GeneralName::DNSName(host) => Some(host.replacen('*', "any", 1)),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
            let address = v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from));
            Some(address.ok()?.to_string())
        }
        _ => None,
    });
    Some(hosts.collect())
}

fn is_of(group: &str, namespace: &str, host: &str) -> bool {
    let labels: Vec<_> = host.split('.').collect();
    let domain = match labels.as_slice() {
        [_, service, domain @ ..] if service.strip_prefix(group) == Some("-replicas") => domain,
        [service, domain @ ..]
            if matches!(service.strip_prefix(group), Some("-rw" | "-ro" | "-replicas")) =>
        {
            domain
        }
        _ => return false,
    };
    domain.is_empty() || domain == [namespace] || domain.starts_with(&[namespace, "svc"])
}

#[cfg(test)]
mod tests;
