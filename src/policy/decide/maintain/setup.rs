//! Sets up instances before they become members: logins, certificates, endpoints, and the exchange
//! of public certificates.

use crate::{
    decide::{
        Observation, Reason, Step,
        diagnose::{View, list},
        observation::{Facts, Probe, Replica},
        twin,
    },
    model::{Message, ReplicaName, name::hash},
};
use std::{collections::BTreeSet, time::Duration};

/// Steps that prepare every answering instance for its membership. The operator uses them only
/// while no election runs.
pub fn steps(observation: &Observation) -> Vec<Step> {
    let mut steps = Vec::new();
    for (name, replica) in observation.wanted() {
        match &replica.probe {
            Probe::LoginRefused => {
                steps.extend(as_admin(replica).then(|| Step::Provision(name.clone())))
            }
            Probe::Silent { .. } => {}
            Probe::Answered(facts) => steps.extend(instance(observation, name, facts)),
        }
    }
    steps
}

fn instance(observation: &Observation, name: &ReplicaName, facts: &Facts) -> Vec<Step> {
    let mut steps = Vec::new();
    let Some(own) = &facts.setup.certificate else { return vec![Step::Provision(name.clone())] };
    // Logins are repaired before an election needs them, because the administrator may not be able
    // to log in at that time.
    let refused = |replica: &Replica| facts.setup.lacks_logins || replica.admin_refused.is_some();
    if observation.replicas.get(name).is_some_and(|replica| refused(replica) && as_admin(replica)) {
        return vec![Step::Provision(name.clone())];
    }
    match facts.setup.endpoint_started {
        None => return vec![Step::Provision(name.clone())],
        // `rejoin` starts the endpoints of members, unless an election needs them stopped.
        Some(false) if facts.is_in_no_group() => {
            let epoch = observation.record.as_ref().map_or(0, |record| record.epoch);
            steps.push(Step::StartEndpoint { replica: name.clone(), epoch, deny: BTreeSet::new() });
        }
        Some(_) => {}
    }
    if observation.certificates.get(name) != Some(own) {
        steps.push(Step::KeepCertificate { replica: name.clone(), certificate: own.clone() });
    }
    steps.extend(imports(observation, name, facts));
    steps
}

/// Steps that import the public certificates which an instance lacks, or has in an old version. A
/// partner that the instance denies must not have a certificate there. An instance that shares its
/// own with a former primary gets another one first.
fn imports(observation: &Observation, name: &ReplicaName, facts: &Facts) -> Vec<Step> {
    let admin = observation.replicas.get(name).is_some_and(as_admin);
    if admin && View::of(observation).is_some_and(|view| view.needs_new_certificate(name)) {
        let message = format!(
            "{name} is replacing its endpoint certificate, because the process that was primary \
             under its name has the same one and may still run"
        );
        let event = Step::EmitEvent { reason: Reason::CertificateReplaced, message };
        return vec![Step::RotateCertificate(name.clone()), event];
    }
    let partners = observation.replicas.keys().filter(|partner| *partner != name && admin);
    partners.filter_map(|partner| import(observation, name, facts, partner)).collect()
}

fn import(
    observation: &Observation,
    name: &ReplicaName,
    facts: &Facts,
    partner: &ReplicaName,
) -> Option<Step> {
    let certificate = certificate_of(observation, partner)?;
    let entry = facts.setup.partners.get(partner);
    let hashed = hash(certificate);
    let present = entry.and_then(|entry| entry.certificate.as_ref()) == Some(&hashed);
    let is_unsafe = || {
        View::of(observation)
            .is_some_and(|view| view.is_shared_with_former_primary(partner, &hashed))
    };
    (!present && entry.is_none_or(|entry| entry.admitted) && !is_unsafe()).then(|| {
        Step::ImportPartner {
            replica: name.clone(),
            partner: partner.clone(),
            certificate: certificate.clone(),
        }
    })
}

/// Whether an instance has to import the certificate of a partner before the two can connect.
pub fn is_stranger(observation: &Observation, name: &ReplicaName, partner: &ReplicaName) -> bool {
    observation.facts(name).is_some_and(|facts| import(observation, name, facts, partner).is_some())
}

/// Imports the certificates of partners that are admitted again, on every instance that answers.
/// Elections need them before the group serves again. An instance with a new volume is set up, too,
/// because the new primary may need it for a majority.
pub fn exchange(observation: &Observation) -> Vec<Step> {
    let answering =
        observation.replicas.iter().filter_map(|(name, replica)| Some((name, replica.facts()?)));
    let steps = |(name, facts): (_, &Facts)| match facts.group {
        Some(_) => imports(observation, name, facts),
        None => instance(observation, name, facts),
    };
    answering.flat_map(steps).collect()
}

/// How long an instance may refuse `sa` after its first start. It does so until its own setup has
/// set the password, which takes seconds, or minutes on a slow disk. The time counts from the first
/// refusal, shortly after the start of the container.
const SA_SETUP_TIMEOUT: Duration = Duration::from_secs(180);
/// How long the operator waits between attempts if an instance refuses `sa` for longer. Each
/// attempt writes a line to the error log of the instance.
const SA_LOGIN_RETRY_DELAY: Duration = Duration::from_secs(60);

pub(super) fn as_admin(replica: &Replica) -> bool {
    replica.admin_refused.is_none_or(|refusal| {
        refusal.lasting < SA_SETUP_TIMEOUT || refusal.asked >= SA_LOGIN_RETRY_DELAY
    })
}

/// Replaces the certificate of the next instance for which `spec.certificateRotation` asks. The
/// operator changes one instance at a time and the primary last. It goes on only while all replicas
/// are connected and have the certificates of all others.
pub fn rotate(view: &View<'_>) -> Vec<Step> {
    let observation = view.observation;
    let primary = view.record.primary();
    let Some(word) =
        observation.group.certificate_rotation.as_ref().filter(|_| observation.upgrade.is_none())
    else {
        return vec![];
    };
    let connected = |(name, _): (&ReplicaName, _)| name == primary || view.is_following(name);
    if !complete(observation) || !observation.wanted().all(connected) {
        return vec![];
    }
    let is_old =
        |replica: &Replica| replica.facts().is_some_and(|facts| facts.setup.rotation != *word);
    let due = observation.wanted().filter(|(_, replica)| is_old(replica) && as_admin(replica));
    let next = due.map(|(name, _)| name).min_by_key(|name| (*name == primary, name.ordinal()));
    let Some(next) = next.filter(|_| twin::holds_rotation(view).is_none()) else { return vec![] };
    let message = format!(
        "{next} is replacing its endpoint certificate for rotation {word}; its partners import it"
    );
    vec![
        Step::RotateCertificate(next.clone()),
        Step::EmitEvent { reason: Reason::CertificateReplaced, message },
    ]
}

/// A sentence about the instances whose certificate still has to be replaced.
pub fn older_certificates(view: &View<'_>) -> Option<String> {
    let word = view.observation.group.certificate_rotation.as_ref()?;
    let old = view.observation.members().filter(|(_, facts, _)| facts.setup.rotation != *word);
    let old = list(old.map(|(name, ..)| name))?;
    let waits = match twin::holds_rotation(view) {
        Some(twin) => {
            format!("; waiting for {twin} to import the current ones, see condition TwinFollows")
        }
        None => view.postponed(),
    };
    Some(format!(
        "endpoint certificates still to be replaced (spec.certificateRotation: {word}): \
         {old}{waits}"
    ))
}

/// Sets up instances again that refuse a login of the operator, or on which the login lacks a
/// right. The login was changed, or the instance is new.
pub fn restore_access(observation: &Observation) -> Vec<Step> {
    let refuses = |replica: &Replica| match &replica.probe {
        Probe::LoginRefused => true,
        Probe::Answered(_) => replica.admin_refused.is_some(),
        Probe::Silent { .. } => false,
    };
    let refused = observation.wanted().filter(|(_, replica)| refuses(replica) && as_admin(replica));
    refused.map(|(name, _)| Step::Provision(name.clone())).collect()
}

/// Disables `sa` on members, if the spec asks for it.
pub fn disable_sa(observation: &Observation) -> Vec<Step> {
    let is_due = |facts: &Facts| {
        observation.group.disable_sa && facts.server.is_sa_enabled && !facts.setup.lacks_logins
    };
    let members = observation.members().filter(|(_, facts, _)| is_due(facts));
    members.map(|(name, ..)| Step::DisableSa { replica: name.clone() }).collect()
}

/// A message about instances that refuse every administrator the operator knows.
pub fn refused(observation: &Observation) -> Option<(Reason, Message)> {
    let refusing = observation.replicas.iter().filter(|(_, replica)| {
        !matches!(replica.probe, Probe::Silent { .. })
            && replica.admin_refused.is_some_and(|refusal| refusal.lasting >= SA_SETUP_TIMEOUT)
    });
    let refusing = list(refusing.map(|(name, _)| name))?;
    let (secret, key) = &observation.group.pods.admin_secret;
    // Nothing else knows the password with which such an instance has started.
    let is_new = !observation.has_served() && observation.members().next().is_none();
    let afresh = is_new.then_some(
        ". If that password is lost and these volumes are new, delete their PVCs and pods: an \
         instance takes MSSQL_SA_PASSWORD only at its first start",
    );
    let message = Message::with_remedy(
        format!(
            "login failed on {refusing} for the operator, and for sa (Secret {secret}, key {key}), \
             which is needed to repair its logins"
        ),
        format!(
            "put the former values back into Secret {}-operator, or the current sa password into \
             its Secret, or run ALTER LOGIN [sa] WITH PASSWORD = N'<password from the Secret>' and \
             ALTER LOGIN [sa] ENABLE there as another administrator; you can disable sa \
             afterwards{}",
            observation.group.name,
            afresh.unwrap_or_default()
        ),
    );
    Some((Reason::CredentialsRefused, message))
}

/// The public certificate of a partner: as the partner reports it, otherwise as stored in the
/// Secret.
fn certificate_of<'a>(observation: &'a Observation, partner: &ReplicaName) -> Option<&'a String> {
    let own = observation.facts(partner).and_then(|facts| facts.setup.certificate.as_ref());
    own.or_else(|| observation.certificates.get(partner))
}

/// Whether an answering instance has its certificate, its endpoint and the certificates of all
/// known partners.
pub fn ready(observation: &Observation, name: &ReplicaName) -> bool {
    observation.facts(name).is_some_and(|facts| {
        facts.setup.certificate.is_some()
            && facts.setup.endpoint_started == Some(true)
            && instance(observation, name, facts).is_empty()
    })
}

/// Whether every instance that the spec asks for is ready.
pub fn complete(observation: &Observation) -> bool {
    observation.wanted().all(|(name, _)| ready(observation, name))
}
