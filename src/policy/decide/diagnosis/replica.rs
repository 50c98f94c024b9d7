//! The remedy for one replica. None is returned while Quorate or Kubernetes is still at work.

use super::commands::{kubectl, plugin, restart_pod, set_commit_quorum, sql};
use crate::{
    decide::{
        Step,
        diagnose::{View, list},
        health,
        maintain::{databases, suspended},
        observation::{Probe, Replica, ServerHealth, Unasked},
        pages,
        timing::{CONTAINER_START_TIMEOUT, NODE_LOSS_TIMEOUT},
        volumes,
    },
    model::{DatabaseName, Group, ReplicaName, diagnosis::Remedy, group::HealthCheckLevel},
};
use std::time::Duration;

/// A health check has its outcome so long after its timeout.
const HEALTH_CHECK_MARGIN: Duration = Duration::from_secs(30);
const LOSES_COMMITS: &str = "which discards the commits that only it has";

/// The remedy, and its alternatives.
pub fn remedies(view: &View<'_>, name: &ReplicaName) -> Vec<Remedy> {
    match view.replica(name) {
        Some(replica) if replica.facts().is_none() => of_silent(view, name, replica),
        Some(_) => Vec::from_iter(of_answering(view, name)),
        None => vec![],
    }
}

fn of_silent(view: &View<'_>, name: &ReplicaName, replica: &Replica) -> Vec<Remedy> {
    let pod = &replica.pod;
    if let Some((node, since)) = pod.node.as_ref().zip(pod.node_silent_since) {
        let start = Remedy::by_hand(format!("start node {node}, or repair its network"));
        let taint = "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute";
        let release = Remedy::command(
            format!("let Kubernetes move {name}"),
            format!("kubectl taint node {node} {taint}"),
        );
        let release = release.only_if(format!("{node} is off for good"));
        let is_lost = view.observation.since(since) >= NODE_LOSS_TIMEOUT;
        return [start].into_iter().chain(is_lost.then_some(release)).collect();
    }
    if !pod.exists {
        return Vec::from_iter(pod.error.as_deref().map(|error| of_refused(view, name, error)));
    }
    let timeout = view.observation.group.failover.health_check.timeout + HEALTH_CHECK_MARGIN;
    let lasts = view.observation.silence(replica) >= timeout;
    if pod.deleting {
        let end = end_pod(view, name, "end it".into());
        let end = end.only_if(format!("the log of {name} shows no shutdown in progress"));
        return Vec::from_iter(lasts.then_some(end));
    }
    if !pod.running {
        return of_stopped(view, name, replica);
    }
    if health::symptom(view.observation, name).is_some() {
        return vec![restart(view, name)];
    }
    // A primary that still sends log is not replaced for this.
    if replica.health.diagnosis == Some(ServerHealth::Unanswered) {
        let action = format!("restart {name}, which accepts connections and answers none");
        return vec![end_pod(view, name, action)];
    }
    let is_untrusted =
        matches!(replica.probe, Probe::Silent { unasked: Some(Unasked::Certificate), .. });
    // Quorate itself restarts a pod whose Secret has a newer certificate.
    if is_untrusted && !pod.old_certificate {
        let Group { name, namespace, .. } = &view.observation.group;
        return vec![Remedy::by_hand(format!(
            "give the group's TLS Secret a tls.crt that is valid now and names \
             *.{name}-replicas.{namespace}.svc, and its issuer in ca.crt"
        ))];
    }
    if !lasts || replica.lacks_access().is_some() || replica.is_in_upgrade() {
        return vec![];
    }
    if replica.may_be_cut_off() {
        let action =
            format!("repair the network or the NetworkPolicies between Quorate and {name}");
        return vec![Remedy::by_hand(action)];
    }
    let action = format!("read why SQL Server does not answer on {name}, and correct that");
    vec![Remedy::command(action, kubectl(view, &format!("logs {name} -c mssql")))]
}

fn of_refused(view: &View<'_>, name: &ReplicaName, error: &str) -> Remedy {
    let quota = error.split_once("exceeded quota: ").map(|(_, rest)| {
        let is_in_name = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-.".contains(c);
        rest.split(|c| !is_in_name(c)).next().unwrap_or_default()
    });
    if let Some(quota) = quota.filter(|quota| quota.starts_with(char::is_alphanumeric)) {
        let command = kubectl(view, &format!("edit resourcequota {quota}"));
        return Remedy::command(format!("raise quota {quota}"), command);
    }
    // The words of the LimitRanger admission plugin.
    if error.contains("usage per Container is") || error.contains("usage per Pod is") {
        let action = format!("widen the LimitRange that refuses {name}");
        return Remedy::command(action, kubectl(view, "edit limitrange"));
    }
    Remedy::by_hand(format!("exempt {name} from the policy or webhook that refuses it"))
}

/// For a pod whose SQL Server does not run.
fn of_stopped(view: &View<'_>, name: &ReplicaName, replica: &Replica) -> Vec<Remedy> {
    let pod = &replica.pod;
    let Some(error) = &pod.error else { return vec![] };
    if view.observation.silence(replica) < CONTAINER_START_TIMEOUT {
        return vec![];
    }
    if let Some(nodes) = list(&pod.cordoned_nodes) {
        let command = format!("kubectl uncordon {}", pod.cordoned_nodes.join(" "));
        return vec![Remedy::command(format!("let {nodes} take pods again"), command)];
    }
    if pod.waits_for_node {
        return vec![Remedy::by_hand(format!("start the node that has the volume of {name}"))];
    }
    if error.contains("ImagePull") || error.contains("ErrImage") {
        let action = "make the image available: correct its name, its registry or its pull Secret";
        return vec![Remedy::by_hand(action)];
    }
    if pod.restarts == 0 && !pod.terminated {
        let action = format!("correct what Kubernetes reports of {name}");
        return vec![Remedy::command(action, kubectl(view, &format!("describe pod {name}")))];
    }
    let read = Remedy::command(
        format!("read why SQL Server exits on {name}, and correct that"),
        kubectl(view, &format!("logs {name} -c mssql --previous")),
    );
    let rebuild = rebuild(view, name).map(|remedy| remedy.only_if("its volume is damaged"));
    [read].into_iter().chain(rebuild).collect()
}

pub fn restart(view: &View<'_>, name: &ReplicaName) -> Remedy {
    end_pod(view, name, format!("restart {name}"))
}

/// No command is given that would take the only copy of some data with the pod.
fn end_pod(view: &View<'_>, name: &ReplicaName, action: String) -> Remedy {
    if !volumes::loses_data(view.observation, &Step::DeletePod(name.clone())) {
        return Remedy::command(action, restart_pod(view, name));
    }
    Remedy::by_hand(format!(
        "a PVC of {name} is being deleted, and its data would go with the pod: set the reclaim \
         policy of its volume to Retain, only then {action}, and create the PVC again with \
         spec.volumeName"
    ))
}

/// Whether the primary has every database intact, so that another replica can get new copies.
fn can_reseed(view: &View<'_>, name: &ReplicaName) -> bool {
    name != view.record.primary()
        && view.record.is_settled()
        && view.primary_serves()
        && databases::offline(view).next().is_none()
        && !pages::is_damaged(view.observation, view.record.primary())
}

/// Whether only seeding can bring a replica back.
pub fn needs_seeding(view: &View<'_>, name: &ReplicaName) -> bool {
    health::lost_log(view.observation, name).is_some()
        || view.cannot_rejoin(name)
        || !broken_copies(view, name).is_empty()
}

fn broken_copies<'a>(view: &View<'a>, name: &ReplicaName) -> Vec<&'a DatabaseName> {
    let damaged = health::damaged_databases(view.observation, name).into_iter();
    let mut broken: Vec<_> = damaged.map(|(database, _)| database).collect();
    broken.extend(suspended::by_server(view, name));
    broken.sort();
    broken.dedup();
    broken
}

/// What has to come before a rebuild, if commits wait for this replica.
fn release_commits(view: &View<'_>, name: &ReplicaName) -> Option<Remedy> {
    let own = view.serving()?;
    let others = view.synchronized_secondaries().filter(|other| *other != name).count() as u32;
    let action = format!(
        "lower the commit quorum to {others} until {name} is rebuilt; a failure may then lose \
         commits"
    );
    let is_needed =
        view.synchronized_secondaries().any(|other| other == name) && others < own.commit_quorum;
    is_needed.then(|| Remedy::command(action, set_commit_quorum(view, others)))
}

/// The end of an action that replaces the copies of a replica.
fn loss(view: &View<'_>, name: &ReplicaName) -> String {
    if suspended::is_left_behind(view, name) { format!(", {LOSES_COMMITS}") } else { String::new() }
}

pub fn rebuild(view: &View<'_>, name: &ReplicaName) -> Option<Remedy> {
    let loss = list(databases::unreplicated(view, name))
        .map_or_else(String::new, |own| format!(", which discards what only it has of {own}"));
    let action = format!("rebuild {name} on new volumes{loss}");
    let rebuild = Remedy::command(action, plugin(view, "rebuild", name.as_str()));
    can_reseed(view, name).then(|| release_commits(view, name).unwrap_or(rebuild))
}

fn of_answering(view: &View<'_>, name: &ReplicaName) -> Option<Remedy> {
    if health::lost_log(view.observation, name).is_some() || view.cannot_rejoin(name) {
        return rebuild(view, name);
    }
    if health::symptom(view.observation, name)
        .is_some_and(|symptom| symptom.level < HealthCheckLevel::Database)
    {
        return Some(restart(view, name));
    }
    let broken = broken_copies(view, name);
    let is_open = health::damaged_databases(view.observation, name).is_empty();
    if !broken.is_empty() && is_open && name == view.record.primary() {
        let action =
            format!("read why SQL Server has suspended {}, and correct that", list(&broken)?);
        return Some(Remedy::command(action, kubectl(view, &format!("logs {name} -c mssql"))));
    }
    let volume = view.observation.space.of_suspended.get(name);
    if !broken.is_empty() && is_open && volume.is_some_and(suspended::lacks_room) {
        let action =
            format!("make room on the volume of {name}; Quorate then resumes its databases");
        return Some(Remedy::by_hand(action));
    }
    if !broken.is_empty() {
        let action = format!(
            "reseed {} on {name}{}; its error log has the cause",
            list(&broken)?,
            loss(view, name)
        );
        let statement = |db: &str| format!("ALTER DATABASE {db} SET HADR OFF; DROP DATABASE {db};");
        let command = sql(view, name, &broken, statement);
        return can_reseed(view, name).then(|| Remedy::command(action, command));
    }
    let resume = |db: &str| format!("ALTER DATABASE {db} SET HADR RESUME;");
    let left_behind = suspended::awaiting_person(view, name);
    if !left_behind.is_empty() {
        let action = format!(
            "snapshot the volume of {name} if you need its data, then resume it, {LOSES_COMMITS}"
        );
        return Some(Remedy::command(action, sql(view, name, &left_behind, resume)));
    }
    let by_person = suspended::by_person(view, name);
    if !by_person.is_empty() {
        let action = format!("resume data movement on {name}");
        return Some(Remedy::command(action, sql(view, name, &by_person, resume)));
    }
    let outside = databases::blocking_copies(view, name);
    let action =
        format!("if this lasts two minutes, drop {} on {name} to reseed it", list(&outside)?);
    let command = sql(view, name, &outside, |db| format!("DROP DATABASE {db};"));
    can_reseed(view, name).then(|| Remedy::command(action, command))
}
