//! Reads and writes the Services of `spec.traffic`, and restarts the pods that users have left.

use crate::{
    controller::{
        connect::{
            access,
            credentials::Credentials,
            tls::{self, BEGIN, CA, CHAIN, KEY},
        },
        shared::Shared,
        watch::snapshot::Snapshot,
    },
    decide::upgrade::observation::{CertificateProblem, ServiceOwner, TrafficFacts},
    k8s::{Error, Kube, text, upgrade::ServiceView},
    model::{
        Group, GroupName,
        upgrade::{DesiredUpgrade, OFFERED},
    },
    resources::{self, upgrade::UPGRADE},
};
use k8s_openapi::{api::core::v1::Pod, apimachinery::pkg::apis::meta::v1::OwnerReference};
use kube::ResourceExt as _;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

pub type ServicesByName = BTreeMap<String, ServiceView>;

fn label<'a>(service: &'a ServiceView, name: &str) -> Option<&'a str> {
    service.labels.get(name).map(String::as_str)
}

fn is_by_quorate(service: &ServiceView) -> bool {
    label(service, "app.kubernetes.io/managed-by") == Some("quorate")
}

/// The traffic Service. `None`: it does not exist, or the spec names none.
pub fn service(services: &ServicesByName, desired: &DesiredUpgrade) -> Option<TrafficFacts> {
    let service = services.get(desired.traffic.as_ref()?)?;
    let mut leads_to = BTreeMap::new();
    for pod in service.pods.iter().filter(|(_, ready)| **ready).map(|(pod, _)| pod) {
        let mut endpoints = desired.slots.iter().flat_map(|(_, endpoint)| endpoint);
        let whose = endpoints.find(|name| {
            services.get(*name).is_some_and(|endpoint| endpoint.pods.contains_key(pod))
        });
        *leads_to.entry(whose.cloned().unwrap_or_default()).or_insert(0) += 1;
    }
    let is_offered = label(service, OFFERED) == Some("true");
    Some(TrafficFacts {
        selector: service.selector.clone(),
        ours: is_offered || is_by_quorate(service) && label(service, UPGRADE).is_some(),
        selector_managers: is_offered.then(|| service.selector_managers.clone()),
        leads_to,
        numbered_ports: service.numbered_ports.clone(),
    })
}

/// The pods of the two endpoints that lack a label of `spec.traffic.extraSelector`.
pub async fn unselected(
    kube: &Kube,
    desired: &DesiredUpgrade,
    services: &ServicesByName,
) -> Result<BTreeSet<String>, Error> {
    let mut names = BTreeSet::new();
    let endpoints = desired.slots.iter().filter_map(|(_, name)| services.get(name.as_ref()?));
    for endpoint in endpoints.filter(|endpoint| !endpoint.selector.is_empty()) {
        let added = desired.extra_selector.iter();
        for (key, value) in added.filter(|(key, _)| !endpoint.selector.contains_key(*key)) {
            let own = endpoint.selector.iter().map(|(key, value)| format!("{key}={value}"));
            let labels: Vec<_> = own.chain([format!("{key}!={value}")]).collect();
            let pods = kube.all_pods(&desired.namespace, &labels.join(",")).await?;
            names.extend(pods.iter().map(Pod::name_any));
        }
    }
    Ok(names)
}

/// Who has the Services of this `spec.traffic.database`.
pub fn owners(services: &ServicesByName, name: &GroupName) -> [ServiceOwner; 2] {
    name.client_services().map(|name| {
        let Some(service) = services.get(&name) else { return ServiceOwner::Nobody };
        let selected = service.selector.get(resources::GROUP).map(String::as_str);
        match label(service, resources::GROUP).filter(|_| is_by_quorate(service)) {
            Some(group) => {
                ServiceOwner::Group { name: group.into(), is_routed: selected == Some(group) }
            }
            None => ServiceOwner::Foreign,
        }
    })
}

/// Checks the stage's certificate as a client would that trusts production's CA, for each name by
/// which it may connect.
pub async fn check_certificates(
    shared: &Shared,
    name: &GroupName,
    production: &Arc<Group>,
    stage: &Arc<Group>,
) -> Result<(), CertificateProblem> {
    let read = async |group: &Arc<Group>| {
        let mut credentials = Credentials::default();
        credentials.refresh_own(shared, group).await;
        let snapshot = Snapshot::new(&shared.stores, group);
        if let Some(pod) = credentials.instances(shared, group, &snapshot).older.keys().next() {
            let why =
                format!("{pod} still has a certificate of an earlier CA; wait for its restart");
            return Err(CertificateProblem::Unread(why));
        }
        let name = resources::server_secret_name(group);
        let found = access::named(&shared.kube, group, &name, &[CHAIN, KEY]).await;
        let found = found.map_err(|error| error.to_string()).and_then(|found| found);
        found.map(|(secret, _)| secret).map_err(CertificateProblem::Unread)
    };
    let old = read(production).await?;
    let mut new = read(stage).await?;
    let is_valid =
        |host: &String| tls::check(&old, [host.clone()].into_iter(), shared.wall()).is_ok();
    let all = resources::service_hosts(name, &production.namespace);
    let hosts: Vec<_> = all.iter().filter(|host| is_valid(host)).cloned().collect();
    if hosts.is_empty() {
        return Err(CertificateProblem::NotOnProduction(all));
    }
    // SQL Server sends only the first certificate of its file.
    let chain = text(&new, CHAIN).unwrap_or_default();
    let first = format!("{BEGIN}{}", chain.split(BEGIN).nth(1).unwrap_or_default());
    new.insert(CHAIN.into(), first.into_bytes());
    new.insert(CA.into(), tls::authorities(&old).unwrap_or_default());
    let groups =
        [name, &production.name, &stage.name].into_iter().chain(production.database_name());
    let groups: Vec<_> = groups.map(GroupName::as_str).collect();
    let outside = tls::outside_hosts(&old, &production.namespace, &groups).ok_or_else(|| {
        CertificateProblem::Unread(format!(
            "cannot read the names in {CHAIN} of {}",
            production.name
        ))
    })?;
    tls::check(&new, hosts.into_iter().chain(outside), shared.wall())
        .map_err(CertificateProblem::RejectedOnStage)
}

/// Deletes the pods that only the old endpoint selects, unless nothing would re-create them, or
/// they are Quorate's.
pub async fn restart_pods(
    kube: &Kube,
    namespace: &str,
    old: &BTreeMap<String, String>,
    online: Option<&BTreeMap<String, String>>,
    before: i64,
) -> Result<(), Error> {
    let recreates = |owner: &OwnerReference| owner.controller == Some(true) && owner.kind != "Job";
    let is_due = |pod: &Pod| {
        let labels = pod.labels();
        let has = |(key, value): (&String, &String)| labels.get(key) == Some(value);
        pod.creation_timestamp().is_some_and(|at| at.0.as_second() < before)
            && pod.metadata.deletion_timestamp.is_none()
            && pod.owner_references().iter().any(recreates)
            && !labels.keys().any(|key| key.starts_with("quorate.dev/"))
            && !online.is_some_and(|selector| selector.iter().all(has))
    };
    kube.delete_pods(namespace, old, is_due).await
}
