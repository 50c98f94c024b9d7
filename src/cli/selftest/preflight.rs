//! Reads what the checks need. A dry run shows what admission will do, without a right to read its
//! rules.

use super::objects::create;
use crate::{
    api,
    cli::{KubeSession, session::in_words},
    model::{Group, backup::Store},
    resources::{pod_of, stateful_sets},
    selftest::{
        checks::{self, CheckAnswer, CheckLevel, ClusterCheck},
        scratch::Scratch,
    },
    store::StoreCredentials,
};
use k8s_openapi::api::{
    authorization::v1::SelfSubjectAccessReview,
    core::v1::{Node, ResourceQuota, Secret},
    storage::v1::StorageClass,
};
use kube::{
    Api,
    api::{ListParams, PostParams},
};
use serde_json::{Value, json};

/// Verb, API group, resource and subresource. The roles `edit` and `admin` have them all.
const RIGHTS: [[&str; 4]; 12] = [
    ["create", "quorate.dev", "availabilitygroups", ""],
    ["delete", "quorate.dev", "availabilitygroups", ""],
    ["create", "quorate.dev", "failovers", ""],
    ["create", "", "configmaps", ""],
    ["create", "", "pods", ""],
    ["create", "", "pods", "exec"],
    ["delete", "", "pods", ""],
    ["delete", "", "persistentvolumeclaims", ""],
    ["list", "", "secrets", ""],
    ["delete", "", "secrets", ""],
    ["create", "batch", "jobs", ""],
    ["create", "apps", "statefulsets", ""],
];

/// The group as the operator will see it. Quorate's own image is not known yet.
pub fn parsed(scratch: &Scratch) -> Result<Group, String> {
    let object: api::AvailabilityGroup =
        serde_json::from_value(scratch.group(&scratch.name, json!({})))
            .map_err(|error| error.to_string())?;
    api::parse(&object, &object.spec.image).map_err(|errors| errors.to_string())
}

pub async fn checks(
    session: &KubeSession,
    scratch: &Scratch,
    image: Option<&str>,
) -> Result<Vec<(ClusterCheck, CheckAnswer)>, String> {
    let rights = rights(session).await?;
    let is_allowed = rights.0 != CheckLevel::Failed;
    let mut all = vec![(ClusterCheck::Rights, rights)];
    if !is_allowed {
        return Ok(all);
    }
    let group = match admitted(session, scratch).await {
        Ok(group) => group,
        Err(why) => {
            all.push((ClusterCheck::Manifest, (CheckLevel::Failed, why)));
            return Ok(all);
        }
    };
    let unknown = |error: kube::Error| match error {
        kube::Error::Api(status) if status.code == 403 => {
            (CheckLevel::Unknown, "you may not read them".into())
        }
        error => (CheckLevel::Unknown, in_words(error)),
    };
    let nodes = Api::<Node>::all(session.client.clone()).list(&ListParams::default()).await;
    let nodes = nodes.map_or_else(unknown, |nodes| checks::nodes(&group, &nodes.items));
    let (class, storage) = storage_class(session, scratch, &group).await;
    let groups = if scratch.is_full { 2 } else { 1 };
    let quotas = session.api::<ResourceQuota>().list(&ListParams::default()).await;
    let quota = quotas.map_or_else(unknown, |it| checks::quota(&group, groups, &class, &it.items));
    all.extend([
        (ClusterCheck::Nodes, nodes),
        (ClusterCheck::StorageClass, storage),
        (ClusterCheck::Quota, quota),
        (ClusterCheck::PodSecurity, pod_security(session, scratch, group.clone()).await),
        (ClusterCheck::CpuPinning, checks::cpu_pinning(&group)),
        (ClusterCheck::Build, checks::build(&group, image.unwrap_or(&group.pods.image))),
    ]);
    all.extend(checks::edition(&group).map(|answer| (ClusterCheck::Edition, answer)));
    if let Some(store) = &scratch.store {
        let answer = match key_of(session, store).await {
            Ok(_) => (CheckLevel::Ok, format!("the test uses folder {}", store.path)),
            Err(why) => (CheckLevel::Failed, why),
        };
        all.push((ClusterCheck::Store, answer));
    }
    Ok(all)
}

/// The group, if the API server and the operator would accept it.
async fn admitted(session: &KubeSession, scratch: &Scratch) -> Result<Group, String> {
    let groups = session.api::<api::AvailabilityGroup>();
    let listed = groups.list_metadata(&ListParams::default().limit(1)).await;
    if matches!(listed, Err(kube::Error::Api(status)) if status.code == 404) {
        return Err("Quorate is not installed; see docs/guides/clusters.md".into());
    }
    create(session, scratch.group(&scratch.name, json!({})), true).await?;
    parsed(scratch)
}

pub async fn key_of(session: &KubeSession, store: &Store) -> Result<StoreCredentials, String> {
    let data = session.find::<Secret>(&store.secret).await?.data.unwrap_or_default();
    StoreCredentials::read(store.provider, |key| data.get(key).cloned().unwrap_or_default().0)
        .map_err(|why| format!("Secret {} {why}", store.secret))
}

async fn rights(session: &KubeSession) -> Result<CheckAnswer, String> {
    let api = Api::<SelfSubjectAccessReview>::all(session.client.clone());
    let namespace = &session.namespace;
    let mut lacking = Vec::new();
    for [verb, group, resource, subresource] in RIGHTS {
        let attributes = json!({
            "namespace": namespace, "verb": verb, "group": group, "resource": resource,
            "subresource": subresource,
        });
        let review =
            serde_json::from_value(json!({ "spec": { "resourceAttributes": attributes } }));
        let review = review.map_err(|error| error.to_string())?;
        let answer = api.create(&PostParams::default(), &review).await.map_err(in_words)?;
        if !answer.status.is_some_and(|status| status.allowed) {
            lacking
                .push(format!("{verb} {resource}/{subresource}").trim_end_matches('/').to_owned());
        }
    }
    if lacking.is_empty() {
        return Ok((CheckLevel::Ok, format!("you may run the test in namespace {namespace}")));
    }
    let why = format!(
        "in namespace {namespace} you may not {}. To fix: ask for the role admin there, and for \
         Quorate's policies.yaml, which adds its kinds to that role",
        lacking.join(", ")
    );
    Ok((CheckLevel::Failed, why))
}

/// Also returns the name of the class. Admission fills in the default one.
async fn storage_class(
    session: &KubeSession,
    scratch: &Scratch,
    group: &Group,
) -> (String, CheckAnswer) {
    let sets = stateful_sets(group);
    let spec = sets.first().and_then(|set| set.pointer("/spec/volumeClaimTemplates/0/spec"));
    let claim =
        scratch.object("v1", "PersistentVolumeClaim", &scratch.name, json!({ "spec": spec }));
    let claim = match create(session, claim, true).await {
        Ok(claim) => claim,
        Err(why) => return (String::new(), refused(&why)),
    };
    let class = claim.pointer("/spec/storageClassName").and_then(Value::as_str).unwrap_or_default();
    let remedy = "To fix: pass --storage-class";
    if class.is_empty() {
        return (String::new(), (CheckLevel::Failed, format!("there is no default. {remedy}")));
    }
    let answer = match Api::<StorageClass>::all(session.client.clone()).get_opt(class).await {
        Ok(None) => (CheckLevel::Failed, format!("{class} does not exist. {remedy}")),
        Ok(Some(found)) if found.reclaim_policy.as_deref() == Some("Retain") => {
            (CheckLevel::Warning, format!("{class} retains volumes; delete the test's afterwards"))
        }
        Ok(Some(_)) => (CheckLevel::Ok, class.into()),
        Err(_) => (CheckLevel::Unknown, format!("{class}, which you may not read")),
    };
    (class.into(), answer)
}

/// The operator sets a user, except where the cluster chooses one. Either way may be admitted.
async fn pod_security(session: &KubeSession, scratch: &Scratch, mut group: Group) -> CheckAnswer {
    let mut refusal = None;
    for cluster_chooses_user in [false, true] {
        group.pods.cluster_chooses_user = cluster_chooses_user;
        let set = stateful_sets(&group).into_iter().next().unwrap_or_default();
        match try_pod(session, set, &format!("{}-0", scratch.name)).await {
            Ok(_) => return (CheckLevel::Ok, "a pod of SQL Server is admitted".into()),
            Err(why) => refusal = refusal.or(Some(why)),
        }
    }
    refused(&refusal.unwrap_or_default())
}

fn refused(why: &str) -> CheckAnswer {
    (CheckLevel::Failed, format!("{why}. If a policy requires labels, pass them with --label"))
}

/// The dry run of the StatefulSet gives it a UID, by which it owns the pod. The group that would own
/// it in turn does not exist yet.
async fn try_pod(session: &KubeSession, mut set: Value, name: &str) -> Result<Value, String> {
    if let Some(metadata) = set.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("ownerReferences");
    }
    let set = create(session, set, true).await?;
    create(session, pod_of(&set, name), true).await
}
