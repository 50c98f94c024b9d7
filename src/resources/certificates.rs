//! The group's own CA and the servers' certificate, as the PEM files that SQL Server on Linux
//! reads.
//!
//! The server's key is RSA with 2048 bits, for signatures and key exchange. Microsoft requires a
//! key that can exchange keys, and no report exists of SQL Server on Linux with an elliptic-curve
//! key.

use super::{
    HISTORY, authority_name, authority_secret_name, certificates_name, object, own_secret,
    replicas_service, server_secret_name, tls_history_name, with,
};
use crate::model::{Group, GroupName, ReplicaName};
use k8s_openapi::ByteString;
use rcgen::{
    BasicConstraints, CertificateParams, CidrSubnet, DnType, ExtendedKeyUsagePurpose,
    GeneralSubtree, IsCa, Issuer, KeyPair, KeyUsagePurpose, NameConstraints, PKCS_RSA_SHA256,
    RsaKeySize,
};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// A CA: certificate and private key, PEM.
#[derive(Clone, PartialEq, Eq)]
pub struct Authority {
    pub certificate: String,
    pub key: String,
}

/// Host names in the servers' certificate: those of every pod and of both Services, and those of
/// the spec. An inherited CA signs for the stage's own names only in their forms with `.svc`.
pub fn hosts(group: &Group) -> Vec<String> {
    let mut hosts = service_hosts(&group.name, &group.namespace);
    let pods = qualified(&format!("*.{}", replicas_service(group)), &group.namespace);
    hosts.splice(2..2, pods);
    if let Some(name) = group.database_name() {
        hosts.retain(|host| domains(&group.namespace).iter().any(|end| host.ends_with(end)));
        hosts.extend(service_hosts(name, &group.namespace));
    }
    hosts.extend(group.pods.tls_names.iter().cloned());
    hosts
}

/// The host names of `-rw` and `-ro`, short and long.
pub fn service_hosts(name: &GroupName, namespace: &str) -> Vec<String> {
    let services = name.client_services();
    let long = services.iter().flat_map(|service| qualified(service, namespace));
    services.iter().cloned().chain(long).collect()
}

fn qualified(service: &str, namespace: &str) -> [String; 3] {
    let [short, long] = domains(namespace);
    [namespace, &short, &long].map(|domain| format!("{service}.{domain}"))
}

/// The domains of a namespace's Services. Its bare name may be a top-level domain.
fn domains(namespace: &str) -> [String; 2] {
    [format!("{namespace}.svc"), format!("{namespace}.svc.cluster.local")]
}

/// Key in the Secrets of the CA and of the server certificate. It holds the names of the spec for
/// which they were made, see [`more_hosts`].
pub const NAMES: &str = "names";

/// Host names that the spec adds, as one text.
pub fn more_hosts(group: &Group) -> String {
    let database = group.database_name().map(|name| format!("{name}-*"));
    Vec::from_iter(group.pods.tls_names.iter().cloned().chain(database)).join(" ")
}

/// A new RSA key for a certificate. It takes up to one second of a processor.
pub fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_rsa_for(&PKCS_RSA_SHA256, RsaKeySize::_2048)
}

/// The name of a CA begins with this, and goes on with the namespace and the name of its group.
const CA_OF: &str = "Quorate CA of ";

/// Whether Quorate made this CA (PEM) for another namespace. It came with a copy of that namespace.
pub fn is_copied_authority(group: &Group, certificate: &str) -> bool {
    let is_copied = || {
        let (_, pem) = x509_parser::pem::parse_x509_pem(certificate.as_bytes()).ok()?;
        let certificate = pem.parse_x509().ok()?;
        let name = certificate.subject().iter_common_name().next()?.as_str().ok()?;
        Some(name.strip_prefix(CA_OF)?.split_once('/')?.0 != group.namespace)
    };
    is_copied() == Some(true)
}

/// A new CA for a group with this key, which can only sign for the names of that group and for
/// Services of its namespace, which a stage needs. Errors: none is expected for a key from
/// [`new_key`], but they are returned rather than hidden.
///
/// The CA's key is RSA, too, because no report exists of a certificate on SQL Server that an
/// elliptic-curve key has signed.
pub fn authority(group: &Group, key: &KeyPair) -> Result<Authority, rcgen::Error> {
    let mut params = CertificateParams::new(Vec::new())?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];
    // The CA's key is stored in a Secret of the group's namespace. These constraints make clients
    // trust the CA for no other servers. A name that ends in a number is not allowed in a
    // constraint.
    if group.namespace.contains(|c: char| !c.is_ascii_digit()) {
        let names = hosts(group)
            .into_iter()
            .chain(domains(&group.namespace))
            .map(|host| GeneralSubtree::DnsName(host.trim_start_matches("*.").into()));
        params.name_constraints = Some(NameConstraints {
            permitted_subtrees: names.collect(),
            excluded_subtrees: vec![
                GeneralSubtree::IpAddress(CidrSubnet::V4([0; 4], [0; 4])),
                GeneralSubtree::IpAddress(CidrSubnet::V6([0; 16], [0; 16])),
            ],
        });
    }
    params
        .distinguished_name
        .push(DnType::CommonName, format!("{CA_OF}{}/{}", group.namespace, group.name));
    lasts(&mut params);
    let certificate = params.self_signed(key)?;
    Ok(Authority { certificate: certificate.pem(), key: key.serialize_pem() })
}

/// The Secret with the group's CA.
pub fn authority_secret(group: &Group, authority: &Authority) -> Value {
    let data = json!({ "ca.crt": authority.certificate, "ca.key": authority.key, NAMES: more_hosts(group) });
    with(own_secret(group, &authority_secret_name(&group.name)), "stringData", data)
}

/// The ConfigMap that publishes the certificate of a CA, PEM.
pub fn published_authority(group: &Group, certificate: &str) -> Value {
    let map = object(group, "v1", "ConfigMap", &authority_name(group), group.pods.delete_volumes);
    with(map, "data", json!({ "ca.crt": certificate }))
}

/// Whether a server certificate has to be re-created, because an older operator signed it with this
/// CA for an elliptic-curve key.
///
/// The new one is made when the objects of the group are applied, which every operator does when it
/// starts. Clients see no difference, since they trust the CA. A running instance keeps its old
/// certificate until its pod is re-created.
pub fn is_outdated(certificate: Option<&str>, key: &str, authority: &Authority) -> bool {
    let ours = certificate == Some(authority.certificate.as_str());
    ours && KeyPair::from_pem(key).is_ok_and(|key| !key.is_compatible(&PKCS_RSA_SHA256))
}

/// A server certificate for this key, signed by the CA, as a `kubernetes.io/tls` Secret.
pub fn server_certificate(
    group: &Group,
    authority: &Authority,
    key: &KeyPair,
) -> Result<Value, rcgen::Error> {
    let issuer =
        Issuer::from_ca_cert_pem(&authority.certificate, KeyPair::from_pem(&authority.key)?)?;
    let mut params = CertificateParams::new(hosts(group))?;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature, KeyUsagePurpose::KeyEncipherment];
    params.use_authority_key_identifier_extension = true;
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.distinguished_name.push(DnType::CommonName, group.name.as_str());
    lasts(&mut params);
    let certificate = params.signed_by(key, &issuer)?;
    let data = json!({
        "tls.crt": certificate.pem(), "tls.key": key.serialize_pem(), "ca.crt": authority.certificate, NAMES: more_hosts(group),
    });
    let secret =
        with(own_secret(group, &server_secret_name(group)), "type", json!("kubernetes.io/tls"));
    Ok(with(secret, "stringData", data))
}

/// The Secret with the public certificates of instances, lower-case hex by replica. They are not
/// confidential. They are stored in a Secret because a user who may change them could give a
/// replica another identity.
pub fn kept_certificates(group: &Group, kept: &BTreeMap<ReplicaName, String>) -> Value {
    let data: BTreeMap<_, _> =
        kept.iter().map(|(name, hex)| (name, ByteString(hex.clone().into_bytes()))).collect();
    with(own_secret(group, &certificates_name(group)), "data", json!(data))
}

/// The Secret with the certificates that the servers had before, and with the CAs that signed them.
/// It is deleted with the group, because the group's pods may still serve one of them. A user who
/// may change it decides whom the operator trusts.
pub fn tls_history(group: &Group, history: &str) -> Value {
    let secret = object(group, "v1", "Secret", &tls_history_name(group), true);
    with(secret, "data", json!({ HISTORY: ByteString(history.as_bytes().to_vec()) }))
}

/// Sets a validity that outlasts the volumes. To replace a certificate earlier, delete its Secret.
fn lasts(params: &mut CertificateParams) {
    // macOS refuses such a long one if it begins after 1 July 2019 (Apple support article 103769).
    params.not_before = rcgen::date_time_ymd(2019, 1, 1);
    params.not_after = rcgen::date_time_ymd(2099, 12, 31);
}
