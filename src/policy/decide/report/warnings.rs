//! Warnings about things that work, but not as well as users may expect.

use crate::{
    decide::{
        Reason,
        backup::import,
        diagnose::{View, list, utc},
        distributed::RUNNER,
        growth,
        maintain::{geo_link, held_log, housekeeping, migration, routing, unlisted, unused_log},
        managed::{self, spec_login},
        observation::Failing,
        progress,
        rollout::{configuration, sidecars},
        twin,
    },
    model::{Group, Message, group::agent_needs_short_name, name::MAX_SERVER_NAME_LENGTH},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// All warnings about a group: the reason and one sentence for each.
pub fn warnings(view: &View<'_>) -> Vec<(Reason, Message)> {
    let group = &view.observation.group;
    let mut warnings = Vec::new();
    let mut warn = |reason, message: Option<Message>| {
        warnings.extend(message.map(|message| (reason, message)))
    };
    warn(Reason::SingleReplica, single_replica(group).map(Message::from));
    let votes = group.voters().count();
    if group.synchronous() == 2 && votes == 2 {
        let exception = match group.is_basic() {
            true => {
                "(Standard edition may refuse commit quorum 1, which would allow it); add \
                     spec.configurationOnly.replicas: 1"
            }
            false => {
                "(unless commit quorum is 1); add spec.configurationOnly.replicas: 1 or a \
                      third replica"
            }
        };
        let message = "two synchronous replicas without a configuration-only one cannot fail over \
                       automatically";
        warn(Reason::TwoSynchronousReplicas, Some(format!("{message} {exception}").into()));
    }
    warn(Reason::GeoRemoved, geo_link::warning(view));
    warn(Reason::TwinIgnored, crate::decide::clone::ignored_twin(view).map(Message::from));
    warn(Reason::ImportFinished, import::left_in_spec(view.observation));
    let image = &group.pods.image;
    if image.ends_with("latest") {
        let message = format!(
            "{image} is a floating tag: new pods may run another version; pin a cumulative update"
        );
        warn(Reason::MovingTag, Some(message.into()));
    }
    warn(Reason::MixedVersions, mixed_versions(view).or_else(|| long_mixed(view)));
    if let Some(long) = group.replicas.keys().find(|name| name.is_too_long()) {
        let cause = format!(
            "{long} exceeds the documented {MAX_SERVER_NAME_LENGTH} characters for a server name"
        );
        let message =
            if group.pods.has_agent() { agent_needs_short_name(&cause) } else { cause.into() };
        warn(Reason::LongName, Some(message));
    }
    let mut modes = group.pods.by_mode.iter();
    if modes.any(|(mode, settings)| mode.holds_data() && !asks_for_cpu(&settings.resources)) {
        let message = "replicas have no CPU request and may be starved on a busy node; set \
                       spec.resources.requests.cpu and an equal limits.cpu";
        warn(Reason::NoCpuRequest, Some(message.into()));
    }
    let settings = &group.pods.configuration;
    warn(Reason::UnknownSetting, configuration::unknown_keys(settings).map(Message::from));
    warn(Reason::InvalidSetting, configuration::wrong_values(settings, &BTreeMap::new()));
    warn(Reason::SidecarNotReady, sidecars::not_ready(view.observation, |_| true));
    warn(Reason::CertificateStillNeeded, managed::still_needed(view.observation));
    warn(Reason::TimeZonesDiffer, twin::objects::other_time_zone(view.observation));
    warn(Reason::NewerFormat, migration::warning(view.observation));
    warn(Reason::CertificateEnds, certificate_ends(view));
    warn(Reason::DatabaseNotInGroup, unlisted::warning(view));
    warn(Reason::DelayedDurability, delayed_durability(view));
    warn(Reason::VolumeNearlyFull, nearly_full(view));
    warn(Reason::RedoBlocked, progress::blocked_redo(view.observation));
    warn(Reason::SecondariesLag, housekeeping::readers_locked_out(view));
    warn(Reason::SeedingLacksRoom, held_log::lacks_room(view));
    warn(Reason::VolumePending, view.observation.pending_volume.clone().map(Message::from));
    warn(Reason::LogBackupOverdue, unused_log::overdue(view));
    warn(Reason::HistoryNotTrimmed, untrimmed(view));
    let apart = Message::with_remedy(
        "a login that is created or disabled with T-SQL stays so on one replica only, and is in no backup",
        "set spec.serverObjects.logins to Synchronize, or to Ignore if that is intended",
    );
    warn(Reason::LoginsNotCopied, group.managed.keeps_logins_apart.then_some(apart));
    warn(Reason::ScriptUserLeft, script_users(view));
    warn(Reason::UserWithoutLogin, super::orphans::in_words(&view.observation.orphaned_users));
    warn(Reason::PasswordHasLineEnd, odd_passwords(view));
    warn(Reason::StepFails, failing(&view.observation.failing));
    warn(Reason::LoginsDiffer, spec_login::first(view, Reason::LoginsDiffer));
    warn(Reason::OpenToAll, crate::decide::balancers::in_words(view.observation, true));
    warn(Reason::NotRouted, routing::not_routed(view));
    if let Some((kind, why)) = view.observation.unwatched.first_key_value() {
        let message = Message::with_remedy(
            format!("{kind} objects are not watched, so changes are seen late: {why}"),
            "apply the ClusterRole for this operator version, or check the API server",
        );
        warn(Reason::NotWatched, Some(message));
    }
    warnings.extend(growth::warnings(view.observation));
    warnings
}

pub fn single_replica(group: &Group) -> Option<String> {
    let message = "the group has no second copy, and after a restart it opens only while the \
                   operator runs; for production, set spec.synchronous.replicas to 3";
    (group.replicas.len() == 1).then(|| message.into())
}

/// A sentence about replicas with the same image and different versions of SQL Server.
fn mixed_versions(view: &View<'_>) -> Option<Message> {
    let updated = view.observation.wanted().filter(|(_, replica)| !replica.pod.outdated);
    let versions: BTreeMap<_, _> = updated
        .filter_map(|(name, replica)| Some((&replica.facts()?.server.version, name)))
        .collect();
    let (older, behind) = versions.first_key_value()?;
    let (newer, ahead) = versions.last_key_value()?;
    let image = &view.observation.group.pods.image;
    let cause = format!(
        "{behind} runs SQL Server {older}, and {ahead} runs {newer}: the tag of {image} has moved"
    );
    let remedy = "pin the newer digest in spec.image (tag@sha256:..), which restarts the pods";
    (older != newer).then(|| Message::with_remedy(cause, remedy))
}

/// Microsoft supports different versions in a group only while an update goes on (SQL Server docs,
/// "Upgrade availability group replicas").
const MAX_MIXED_VERSION_SECONDS: i64 = 24 * 3_600;

/// A sentence about an update that has left different versions in the group for more than a day.
fn long_mixed(view: &View<'_>) -> Option<Message> {
    let servers = || view.observation.answers().map(|facts| &facts.server);
    let versions: BTreeSet<_> = servers().map(|server| &server.version).collect();
    let older = *versions.first()?;
    let newer = *versions.last()?;
    let since =
        servers().filter(|server| server.version == *newer).map(|server| server.started).min()?
            / 1_000;
    (older != newer && view.observation.at / 1_000 - since > MAX_MIXED_VERSION_SECONDS).then(|| {
        Message::with_remedy(
            format!(
                "the group has run SQL Server {older} and {newer} side by side since {}, which \
                 Microsoft supports only during an update",
                utc(since)
            ),
            "finish the update (see condition Ready)",
        )
    })
}

/// Pods restart for a renewed certificate two weeks before the old one expires. One that is still
/// served this many seconds before its end needs a person.
const CERTIFICATE_WARNING_SECONDS: i64 = 10 * 24 * 3_600;

/// A sentence about the server certificate that expires first, if that is soon.
fn certificate_ends(view: &View<'_>) -> Option<Message> {
    let pods = view.observation.replicas.iter().map(|(name, replica)| (name, &replica.pod));
    let (ends, name, is_renewed) = pods
        .filter_map(|(name, pod)| Some((pod.certificate_ends?, name, pod.old_certificate)))
        .min()?;
    let remedy = match is_renewed {
        true => "let its pod restart, see status.update",
        false => "renew it in the spec.tls.secretName Secret",
    };
    let expires_soon = ends - view.observation.at / 1_000 < CERTIFICATE_WARNING_SECONDS;
    let ends = utc(ends);
    let cause =
        format!("the certificate of {name} is valid until {ends}, after which connections fail");
    expires_soon.then(|| Message::with_remedy(cause, remedy))
}

fn script_users(view: &View<'_>) -> Option<Message> {
    let primary = view.observation.primary().filter(|_| view.observation.upgrade.is_none())?;
    let left = primary.databases.iter().flat_map(|(database, facts)| {
        let users =
            facts.users.iter().flat_map(BTreeMap::keys).filter(|user| user.starts_with(RUNNER));
        users.map(move |user| format!("{user} in {database}"))
    });
    Some(Message::with_remedy(
        format!("an upgrade script left user {} without a login", list(left)?),
        "transfer its objects to dbo with ALTER AUTHORIZATION, regrant their permissions, and DROP \
         USER",
    ))
}

fn delayed_durability(view: &View<'_>) -> Option<Message> {
    let databases = view.observation.primary()?.databases.iter();
    let delayed = databases.filter(|(_, facts)| facts.in_group && facts.delays_durability);
    Some(Message::with_remedy(
        format!(
            "with delayed durability, {} can acknowledge commits that no replica has, and a \
             failover loses them",
            list(delayed.map(|(name, _)| name))?
        ),
        "ALTER DATABASE .. SET DELAYED_DURABILITY = DISABLED",
    ))
}

/// Free space is rounded to 1, 5 or 10 %, so that the status does not keep changing.
fn nearly_full(view: &View<'_>) -> Option<Message> {
    let (replica, volume) = view.observation.fullest_volume.as_ref()?;
    let percent =
        [1, 5, 10].into_iter().find(|percent| volume.free < volume.size / 100 * percent)?;
    Some(Message::with_remedy(
        format!(
            "a volume of {replica} has less than {percent} % free space, and writes stop when it \
             is full"
        ),
        "raise size or maxSize in spec.storage, and check log backups",
    ))
}

fn untrimmed(view: &View<'_>) -> Option<Message> {
    let replica = view.observation.backups.untrimmed.as_ref()?;
    let cause = format!("old backup history cannot be deleted from msdb on {replica}");
    let remedy = "correct that, or run sp_delete_backuphistory there regularly";
    Some(Message::with_remedy(cause, remedy))
}

fn odd_passwords(view: &View<'_>) -> Option<Message> {
    Some(Message::with_remedy(
        format!(
            "the password of {} has a newline or byte order mark, so it is refused when typed",
            list(&view.observation.odd_passwords)?
        ),
        "create its Secret with --from-literal, or from a file without one",
    ))
}

/// Kubernetes uses the limit as the request if no request is set.
fn asks_for_cpu(resources: &serde_json::Value) -> bool {
    ["/requests/cpu", "/limits/cpu"].iter().any(|pointer| resources.pointer(pointer).is_some())
}

/// A step that has failed for this long will probably not succeed by itself. Failures that pass are
/// over within seconds, because the operator repeats the step.
const FAILURE_REPORT_THRESHOLD: Duration = Duration::from_secs(30);

/// A sentence about the steps that fail again and again, with their last errors.
pub fn failing(steps: &[Failing]) -> Option<Message> {
    let lasting: Vec<_> =
        steps.iter().filter(|failing| failing.lasting >= FAILURE_REPORT_THRESHOLD).collect();
    let sentence =
        |failing: &&Failing| format!("{}: {} fails: {}", failing.of, failing.step, failing.short());
    let sentences = lasting.iter().map(sentence).collect::<Vec<_>>().join("; ");
    let known = REMEDIES
        .iter()
        .find(|(error, _)| lasting.iter().any(|failing| failing.number == Some(*error)));
    (!lasting.is_empty()).then(|| match known {
        Some((_, remedy)) => Message::with_remedy(sentences, *remedy),
        None => format!("{sentences}. Quorate retries until you resolve this").into(),
    })
}

/// For errors whose texts do not say what to do.
const REMEDIES: [(i32, &str); 3] = [
    (15118, "put a password that SQL Server's policy accepts into the Secret of that login"),
    (
        15517,
        "the owner of a database has no login on this instance; create that login, or, if you \
         trust the code in the database, run ALTER AUTHORIZATION ON DATABASE::[name] TO \
         [quorate_admin]",
    ),
    (
        1475,
        "take a log backup of the database; if no restore will need it: BACKUP LOG [name] TO DISK \
         = N'NUL'",
    ),
];
