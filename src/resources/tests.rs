use super::*;
use crate::model::{DatabaseName, Mode, group::PodSettings};
use rcgen::{CertificateParams, Issuer, KeyPair};
use rustls::{
    RootCertStore,
    client::{WebPkiServerVerifier, danger::ServerCertVerifier},
    pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject},
};
use std::{collections::BTreeMap, sync::Arc};

fn group() -> Group {
    let settings = PodSettings {
        storage_size: "20Gi".into(),
        resources: json!({ "limits": { "memory": "4Gi" } }),
        memory_limit_mib: 4096,
        ..PodSettings::default()
    };
    let text = json!({
        "name": "orders", "namespace": "shop", "uid": "u", "generation": 1,
        "replicas": { "orders-0": "Synchronous", "orders-1": "Synchronous", "orders-2": "Synchronous" },
        "commit_quorum": null, "databases": [], "logins": [], "secondary_connections": "All",
        "failover": { "mode": "Automatic", "suspect_after": { "secs": 3, "nanos": 0 }, "minimum_interval": { "secs": 60, "nanos": 0 } },
        "paused": false, "pods": crate::model::group::Pods::default(),
    });
    let mut group: Group = serde_json::from_value(text).unwrap();
    group.pods.by_mode = BTreeMap::from([(Mode::Synchronous, settings)]);
    group.pods.admin_secret = ("orders-admin".into(), "password".into());
    group.databases = vec![crate::model::Database {
        name: DatabaseName::new("orders").unwrap(),
        management: crate::model::Management::Managed,
    }];
    group
}

#[test]
fn a_new_version_of_quorate_gives_no_pod_another_hash() {
    // If this fails, every instance of every user restarts with the next version.
    assert_eq!(revision(&group().pods, Mode::Synchronous), "46e8693b6899bb50");
}

#[test]
fn kubernetes_restarts_no_pod_for_a_changed_template() {
    let sets = stateful_sets(&group());
    assert_eq!(sets[0]["spec"]["updateStrategy"]["type"], "OnDelete");
    assert_eq!(sets[0]["spec"]["podManagementPolicy"], "Parallel");
    assert_eq!(sets[0]["spec"]["replicas"], 3);
}

#[test]
fn the_server_runs_confined_and_has_no_liveness_probe() {
    let set = &stateful_sets(&group())[0];
    let server = &set["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(server["livenessProbe"]["failureThreshold"], i32::MAX, "it would kill recoveries");
    assert_eq!(
        server["securityContext"]["capabilities"],
        json!({ "drop": ["ALL"], "add": ["NET_BIND_SERVICE"] })
    );
    assert_eq!(server["securityContext"]["allowPrivilegeEscalation"], false);
    let memory = server["env"]
        .as_array()
        .unwrap()
        .iter()
        .find(|e| e["name"] == "MSSQL_MEMORY_LIMIT_MB")
        .unwrap();
    assert_eq!(memory["value"], "2048");
}

#[test]
fn a_pod_has_time_to_hand_over_and_then_its_server_is_asked_to_stop() {
    let set = &stateful_sets(&group())[0];
    let pod = &set["spec"]["template"]["spec"];
    let server = &set["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(
        server["command"],
        json!(["/opt/mssql/bin/sqlservr"]),
        "a script in front of it keeps SIGTERM to itself"
    );
    let hook = server["lifecycle"]["preStop"]["exec"]["command"][2].as_str().unwrap();
    assert!(hook.contains("then sleep 10") && hook.contains("else sleep 20"), "{hook}");
    assert_eq!(pod["terminationGracePeriodSeconds"], 1_800);
}

#[test]
fn pods_go_to_nodes_that_can_run_the_server_and_where_the_user_wants_them() {
    let selector =
        |group: &Group| stateful_sets(group)[0]["spec"]["template"]["spec"]["nodeSelector"].clone();
    let mut group = group();
    assert_eq!(
        selector(&group),
        json!({ "kubernetes.io/arch": "amd64", "kubernetes.io/os": "linux" })
    );
    let settings = group.pods.by_mode.get_mut(&Mode::Synchronous).unwrap();
    settings.pod.insert("nodeSelector".into(), json!({ "disk": "fast" }));
    assert_eq!(
        selector(&group),
        json!({ "kubernetes.io/arch": "amd64", "kubernetes.io/os": "linux", "disk": "fast" })
    );
}

#[test]
fn replicas_that_must_not_share_a_node_do_not_whatever_affinity_the_spec_has() {
    let terms = |group: &Group| {
        let affinity = stateful_sets(group)[0]["spec"]["template"]["spec"]["affinity"].clone();
        let required =
            affinity["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"].clone();
        required.as_array().map_or(0, Vec::len)
    };
    let theirs = json!({ "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": [{ "topologyKey": "rack" }] } });
    for (required, affinity, all) in
        [(false, None, 0), (true, None, 1), (false, Some(&theirs), 1), (true, Some(&theirs), 2)]
    {
        let mut group = group();
        let settings = group.pods.by_mode.get_mut(&Mode::Synchronous).unwrap();
        settings.require_spread = required;
        settings.pod.extend(affinity.map(|affinity| ("affinity".to_string(), affinity.clone())));
        assert_eq!(terms(&group), all, "{required} {affinity:?}");
    }
}

#[test]
fn the_selectors_of_the_writers_service_belong_to_the_router_alone() {
    let all = services(&group());
    let read_write = all.iter().find(|service| service["metadata"]["name"] == "orders-rw").unwrap();
    assert!(read_write["spec"].get("selector").is_none());
    let to = crate::model::ReplicaName::new("orders-1").unwrap();
    let [routed, ..] = super::route(&group(), Some(&to), crate::model::Writers::Primary);
    assert_eq!(routed["spec"]["selector"][POD_NAME], "orders-1");
    let [nobody, ..] = super::route(&group(), None, crate::model::Writers::Primary);
    assert_eq!(nobody["spec"]["selector"][POD_NAME], "nobody");
    let [readers, primary, _] = super::route(&group(), Some(&to), crate::model::Writers::Readers);
    let selector = json!({ GROUP: "orders", READABLE: "true", "app.kubernetes.io/name": "mssql" });
    assert_eq!(readers["spec"]["selector"], selector);
    assert_eq!(primary["spec"]["selector"][POD_NAME], "orders-1");
}

#[test]
fn allowed_clients_come_beside_quorate_and_the_scripts_of_upgrades() {
    let mut group = group();
    assert_eq!(
        network_policy(&group, "system"),
        None,
        "policies add up: one that lets everybody in would open what others closed"
    );
    let shop = json!({ "podSelector": { "matchLabels": { "app": "shop" } } });
    let from = |group: &Group| {
        network_policy(group, "system").unwrap()["spec"]["ingress"][0]["from"].clone()
    };
    group.pods.allow_from = Some(vec![shop.clone()]);
    let clients = from(&group);
    assert_eq!(
        clients[0]["namespaceSelector"]["matchLabels"]["kubernetes.io/metadata.name"],
        "system"
    );
    assert_eq!(clients[1]["podSelector"]["matchExpressions"][0]["key"], upgrade::UPGRADE);
    assert_eq!(clients[2], shop);
    let mirroring = |group: &Group| {
        network_policy(group, "system").unwrap()["spec"]["ingress"][1]["from"][1].clone()
    };
    assert!(mirroring(&group).is_null(), "clients reach port 5022");
    let twin = json!({ "card": "west", "first_leader": "orders", "commit": "Required", "service": group.pods.read_write });
    group.twin = Some(serde_json::from_value(twin).unwrap());
    assert_eq!(mirroring(&group), shop, "a twin comes from there");
    group.pods.upgrades_from = vec!["*".into(), "east".into()];
    assert_eq!(
        mirroring(&group)["namespaceSelector"]["matchLabels"]["kubernetes.io/metadata.name"],
        "east"
    );
    assert_eq!(
        mirroring(&group)["podSelector"]["matchExpressions"][0]["key"],
        GROUP,
        "only its replicas"
    );
    group.pods.allow_from = Some(vec![]);
    assert_eq!(from(&group).as_array().unwrap().len(), 2, "an empty list is not everybody");
}

#[test]
fn the_configuration_of_the_server_ends_with_what_is_ours() {
    let mut group = group();
    group.pods.configuration.insert("network.forceencryption".into(), "0".into());
    let pod = &stateful_sets(&group)[0]["spec"]["template"]["spec"];
    let arguments: Vec<String> =
        serde_json::from_value(pod["initContainers"][0]["args"].clone()).unwrap();
    let at = |text: &str| arguments.iter().position(|argument| argument == text).unwrap();
    assert!(
        at("--set=network.forceencryption=1") < at("--set=network.forceencryption=0"),
        "only a default"
    );
    assert!(
        at("--set=network.forceencryption=0")
            < at("--set=network.tlskey=/var/opt/mssql-tls/tls.key")
    );
}

#[test]
fn volumes_and_their_secrets_outlive_the_object_unless_asked() {
    let mut group = group();
    let secret = admin_secret(&group, None, &[7; 24]);
    assert!(secret["metadata"].get("ownerReferences").is_none());
    assert!(secret["metadata"]["labels"].get(INSTANCE).is_none(), "Argo CD would prune it");
    assert_eq!(
        stateful_sets(&group)[0]["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"],
        "Retain"
    );
    group.pods.delete_volumes = true;
    assert!(admin_secret(&group, None, &[7; 24])["metadata"].get("ownerReferences").is_some());
    assert_eq!(
        stateful_sets(&group)[0]["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"],
        "Delete"
    );
}

#[test]
fn the_servers_certificate_carries_every_name_that_clients_use() {
    let group = group();
    let authority = authority(&group, &new_key().unwrap()).unwrap();
    let own = authority_secret(&group, &authority);
    assert_eq!(own["stringData"]["ca.crt"], authority.certificate);
    assert_eq!(
        published_authority(&group, &authority.certificate)["data"]["ca.crt"],
        authority.certificate
    );
    let secret = server_certificate(&group, &authority, &new_key().unwrap()).unwrap();
    assert_eq!(secret["type"], "kubernetes.io/tls");
    let pem = pem::parse(secret["stringData"]["tls.crt"].as_str().unwrap()).unwrap();
    let (_, parsed) = x509_parser::parse_x509_certificate(pem.contents()).unwrap();
    let key_identifier = x509_parser::oid_registry::OID_X509_EXT_AUTHORITY_KEY_IDENTIFIER;
    assert!(
        parsed.extensions().iter().any(|extension| extension.oid == key_identifier),
        "RFC 5280 and Python require it"
    );
    assert!(
        parsed.validity().not_before.to_datetime() < rcgen::date_time_ymd(2019, 7, 1),
        "macOS requires it"
    );
    let key = secret["stringData"]["tls.key"].as_str().unwrap();
    assert!(!is_outdated(Some(&authority.certificate), key, &authority));
    assert!(
        hosts(&group).contains(&"*.orders-replicas.shop.svc".to_string())
            && hosts(&group).contains(&"orders-rw.shop.svc.cluster.local".to_string())
    );
}

/// Whether clients that trust the authority of a group accept a server certificate that it signed,
/// by the server's name.
fn accepted(group: &Group, names: &[&str]) -> Vec<bool> {
    let authority = authority(group, &new_key().unwrap()).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(authority.certificate.as_bytes()).unwrap()).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let verifier =
        WebPkiServerVerifier::builder_with_provider(roots.into(), provider).build().unwrap();
    let key = KeyPair::from_pem(&authority.key).unwrap();
    let issuer = Issuer::from_ca_cert_pem(&authority.certificate, key).unwrap();
    let accepts = |name: &&str| {
        let params = CertificateParams::new(vec![name.to_string()]).unwrap();
        let certificate = params.signed_by(&KeyPair::generate().unwrap(), &issuer).unwrap();
        let host = ServerName::try_from(*name).unwrap();
        verifier.verify_server_cert(certificate.der(), &[], &host, &[], UnixTime::now()).is_ok()
    };
    names.iter().map(accepts).collect()
}

#[test]
fn the_authority_signs_for_the_names_of_its_group_alone() {
    let own = ["orders-rw", "orders-1.orders-replicas.shop.svc.cluster.local"];
    assert_eq!(accepted(&group(), &own), [true, true]);
    assert_eq!(
        accepted(&group(), &["orders-rw.bank", "bank.example", "10.0.0.7"]),
        [false, false, false]
    );
    let numbered = Group { namespace: "2024".into(), ..group() };
    assert_eq!(accepted(&numbered, &["orders-rw.2024.svc"]), [true], "a namespace may be a number");
}

#[test]
fn only_a_certificate_of_ours_with_an_elliptic_curve_is_made_again() {
    let authority = authority(&group(), &new_key().unwrap()).unwrap();
    let curve = KeyPair::generate().unwrap().serialize_pem();
    assert!(is_outdated(Some(&authority.certificate), &curve, &authority));
    assert!(!is_outdated(Some("another authority"), &curve, &authority), "somebody else's");
    assert!(!is_outdated(None, &curve, &authority));
}

#[test]
fn a_set_goes_only_when_its_last_member_has_left() {
    let name = |text: &str| crate::model::ReplicaName::new(text).unwrap();
    let names = |members: &[&str]| {
        let members = members.iter().map(|text| name(text)).collect();
        let text = |set: Value| set["metadata"]["name"].as_str().unwrap().to_string();
        retired_sets(&group(), &members).into_iter().map(text).collect::<Vec<_>>()
    };
    assert_eq!(names(&["orders-0", "orders-a-0"]), ["orders-c"]);
    assert_eq!(names(&["orders-0"]), ["orders-a", "orders-c"]);
}

#[test]
fn claims_have_the_names_that_a_stateful_set_gives_them() {
    let group = group();
    let first = &claim::all(&group)[0];
    assert_eq!((first.name.as_str(), first.size, first.class), ("data-orders-0", "20Gi", None));
}

#[test]
fn objects_of_an_upgrade_have_the_labels_of_every_object_of_production_and_their_own_count() {
    let mut production = group();
    let words = |pairs: &[(&str, &str)]| {
        pairs.iter().map(|(name, word)| (name.to_string(), word.to_string())).collect()
    };
    production.pods.labels = words(&[("team", "shop"), ("app", "theirs")]);
    production.pods.annotations = words(&[("cost", "7")]);
    let metadata = json!({ "labels": { "app": "ours" } });
    let job = json!({ "metadata": metadata, "spec": { "template": { "metadata": metadata } } });
    let labelled = upgrade::as_of(&production, job);
    let wanted =
        json!({ "labels": { "app": "ours", "team": "shop" }, "annotations": { "cost": "7" } });
    assert_eq!(
        labelled,
        json!({ "metadata": wanted, "spec": { "template": { "metadata": wanted } } })
    );
    assert_eq!(upgrade::as_of(&group(), json!({ "metadata": {} })), json!({ "metadata": {} }));
}

#[test]
fn no_two_services_have_the_same_selector_wherever_they_lead() {
    use crate::model::{GroupName, ReplicaName, Writers};
    let group = group();
    let traffic_name = GroupName::new("shop").unwrap();
    let primary = ReplicaName::new("orders-1").unwrap();
    for to in [Some(&primary), None] {
        for writers in [Writers::Primary, Writers::Readers, Writers::Nobody] {
            let mut all = services(&group);
            all.extend(super::client_services(&group, &traffic_name));
            all.extend(super::route(&group, to, writers));
            all.push(super::route_writers(&group, &traffic_name, to, writers));
            let selectors = all.iter().filter_map(|service| service["spec"].get("selector"));
            let different: std::collections::BTreeSet<_> =
                selectors.map(|selector| selector.to_string()).collect();
            assert_eq!(different.len(), 7, "{to:?} {writers:?}");
        }
    }
}

#[test]
fn windows_pods_get_whole_host_names() {
    let mut group = group();
    let login = crate::model::LoginName::new("shop").unwrap();
    let wanted = crate::model::group::ConnectionSecret {
        name: "a".into(),
        database: "b".into(),
        labels: [].into(),
        annotations: [].into(),
    };
    for (is_full, host) in
        [(false, "orders-rw.shop.svc"), (true, "orders-rw.shop.svc.cluster.local")]
    {
        group.pods.full_host_names = is_full;
        let secret =
            super::connection::secret(&group, &group.name, (&login, &wanted), "", "", true);
        assert_eq!(secret["data"]["host"], json!(k8s_openapi::ByteString(host.into())));
        assert!(super::hosts(&group).contains(&host.into()));
    }
}
