use super::*;
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use std::collections::BTreeMap;

fn params(name: &str, is_ca: IsCa) -> CertificateParams {
    let mut params = CertificateParams::new(vec![name.to_string()]).unwrap();
    params.distinguished_name.push(rcgen::DnType::CommonName, name);
    params.is_ca = is_ca;
    params
}

/// Whether a client that trusts these authorities accepts a server that sends only its own
/// certificate.
fn lets_in(trusted: &[u8], server: &str) -> bool {
    let mut roots = RootCertStore::empty();
    CertificateDer::pem_slice_iter(trusted).for_each(|root| roots.add(root.unwrap()).unwrap());
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let verifier =
        WebPkiServerVerifier::builder_with_provider(roots.into(), provider).build().unwrap();
    let leaf = CertificateDer::from_pem_slice(server.as_bytes()).unwrap();
    let name = ServerName::try_from("sql");
    verifier.verify_server_cert(&leaf, &[], &name.unwrap(), &[], UnixTime::now()).is_ok()
}

#[test]
fn a_server_that_sends_one_certificate_of_three_is_trusted() {
    let [root_key, between_key, key] = [(); 3].map(|()| KeyPair::generate().unwrap());
    let authority = || IsCa::Ca(BasicConstraints::Unconstrained);
    let root = params("root", authority());
    let between = params("between", authority());
    let root_pem = root.self_signed(&root_key).unwrap().pem();
    let between_pem = between.signed_by(&between_key, &Issuer::new(root, root_key)).unwrap().pem();
    let leaf = params("sql", IsCa::NoCa)
        .signed_by(&key, &Issuer::new(between, between_key))
        .unwrap()
        .pem();
    let secret = |chain: String, authority: &str| {
        BTreeMap::from([
            (CHAIN.to_string(), chain.into_bytes()),
            (CA.to_string(), authority.as_bytes().to_vec()),
        ])
    };
    let whole = format!("{leaf}{between_pem}");
    assert!(lets_in(&authorities(&secret(whole.clone(), &root_pem)).unwrap(), &leaf));
    assert!(lets_in(&authorities(&secret(whole, "")).unwrap(), &leaf));
    assert!(
        !lets_in(&authorities(&secret(leaf.clone(), &root_pem)).unwrap(), &leaf),
        "nobody names the second one"
    );
    assert!(lets_in(&authorities(&secret(leaf.clone(), &between_pem)).unwrap(), &leaf));
}

#[test]
fn a_secret_that_would_break_a_pod_is_refused_with_its_cause() {
    let [key, other_key] = [(); 2].map(|()| KeyPair::generate().unwrap());
    let made = |host: &str, key: &KeyPair, year| {
        let mut params = params(host, IsCa::NoCa);
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        params.self_signed(key).unwrap().pem()
    };
    let good = made("sql", &key, 2099);
    let authority = params("sql", IsCa::Ca(BasicConstraints::Unconstrained)).self_signed(&key);
    for (entry, value, cause) in [
        (CA, good.clone(), ""),
        (CHAIN, format!("Bag Attributes\r\n{}", good.replace('\n', "\r\n")), ""),
        (CHAIN, "oops".into(), "tls.crt is not a PEM certificate"),
        (CHAIN, made("other", &key, 2099), "tls.crt is not valid for sql"),
        (CHAIN, made("sql", &key, 2020), "tls.crt has expired"),
        (
            CHAIN,
            authority.unwrap().pem(),
            "tls.crt is a CA certificate; issue it with basicConstraints=CA:FALSE",
        ),
        (KEY, String::new(), "tls.key is not an unencrypted PEM key"),
        (KEY, other_key.serialize_pem(), "tls.key does not match tls.crt"),
        (CA, "oops".into(), "ca.crt is not a PEM certificate"),
        (CA, made("sql", &other_key, 2099), "tls.crt is not signed by ca.crt"),
    ] {
        let entries = [(CHAIN, good.clone()), (KEY, key.serialize_pem()), (entry, value)];
        let secret = entries
            .into_iter()
            .map(|(entry, value)| (entry.to_owned(), value.into_bytes()))
            .collect();
        let found =
            check(&secret, ["sql".to_owned()].into_iter(), "2026-12-01T00:00:00Z".parse().unwrap());
        assert_eq!(found.err().unwrap_or_default(), cause);
    }
}

#[test]
fn only_the_names_of_services_and_pods_are_not_outside() {
    let key = KeyPair::generate().unwrap();
    for (name, outside) in [
        ("orders-rw", None),
        ("orders-ro.shop", None),
        ("orders-v2-rw.shop.svc.corp.internal", None),
        ("*.orders-replicas.shop.svc", None),
        ("orders-0.orders-replicas", None),
        ("legacy-rw.shop.svc", Some("legacy-rw.shop.svc")),
        ("orders-rw.example.com", Some("orders-rw.example.com")),
        ("orders-rw.shop.com", Some("orders-rw.shop.com")),
        ("sql.db-ro.example", Some("sql.db-ro.example")),
        ("*.db.example.com", Some("any.db.example.com")),
        ("10.0.0.7", Some("10.0.0.7")),
        ("fd00::7", Some("fd00::7")),
    ] {
        let pem = params(name, IsCa::NoCa).self_signed(&key).unwrap().pem();
        let secret = BTreeMap::from([(CHAIN.to_string(), format!("\u{feff}{pem}").into_bytes())]);
        let found = outside_hosts(&secret, "shop", &["orders", "orders-v2"]);
        assert_eq!(found.unwrap(), Vec::from_iter(outside), "{name}");
    }
    assert_eq!(outside_hosts(&BTreeMap::from([(CHAIN.into(), "oops".into())]), "shop", &[]), None);
}
