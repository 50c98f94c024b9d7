//! How full the volumes of a group are: for warnings, to expand them, and before a replica gets a
//! new image.

use super::{ReadContext, Reader};
use crate::{
    controller::{
        connect::instances::{Instances, query},
        runtime::background::{Background, ROUTINE_READ_INTERVAL},
    },
    decide::observation::{LargeLog, Replica, Volume},
    model::{ReplicaName, claim},
    sql::{Error, space},
};
use std::{collections::BTreeMap, time::Duration};

/// How often a replica is asked while it waits for a new image, or for room.
const AWAITED_SPACE_READ_INTERVAL: Duration = Duration::from_secs(10);
/// How often secondaries are asked while there is much room. They mostly fill like their primary,
/// and it costs a login.
const SECONDARY_SPACE_READ_INTERVAL: Duration = Duration::from_mins(5);

#[derive(Clone, Default)]
struct ReplicaSpace {
    /// The volume of the system databases.
    system: Option<Volume>,
    fullest: Option<Volume>,
    log: Option<Volume>,
    large_logs: Vec<LargeLog>,
    /// Why the instance does not tell.
    error: Option<String>,
    /// Whether an error had suspended a copy before this was read.
    is_of_suspended: bool,
}

/// What a replica is asked for beside the usual.
#[derive(Clone, Copy)]
struct SpaceQuestions {
    is_primary: bool,
    log_volume: bool,
    large_logs: bool,
    is_suspended: bool,
}

#[derive(Default)]
pub struct FreeSpace(BTreeMap<ReplicaName, Background<ReplicaSpace>>);

impl Reader for FreeSpace {
    async fn read(&mut self, context: ReadContext<'_>) {
        let ReadContext { observation, failures, instances, .. } = context;
        let image = &observation.group.pods.image;
        let awaits_image =
            |replica: &Replica| replica.pod.outdated && replica.pod.image.as_ref() != Some(image);
        let primary = observation.settled_primary().cloned();
        let is_short = self.fullest().is_some_and(|(_, volume)| volume.free < volume.size / 5);
        let claims = claim::all(&observation.group);
        let grows =
            |volume| claims.iter().any(|claim| claim.volume == volume && claim.max_size.is_some());
        let mut of_primary = None;
        let mut of_update = None;
        self.0.retain(|name, _| observation.replicas.contains_key(name));
        for (name, replica) in &observation.replicas {
            let is_primary = primary.as_ref() == Some(name);
            let group = replica.facts().and_then(|facts| facts.group.as_ref());
            let is_suspended =
                group.is_some_and(|it| it.databases.values().any(|copy| copy.suspended_by_server));
            let interval = match primary {
                _ if awaits_image(replica) || is_suspended => AWAITED_SPACE_READ_INTERVAL,
                None => continue,
                Some(_) if is_primary || is_short => ROUTINE_READ_INTERVAL,
                Some(_) => SECONDARY_SPACE_READ_INTERVAL,
            };
            let reader = self.0.entry(name.clone()).or_default();
            let last = reader.get().cloned().unwrap_or_default();
            let interval =
                if is_suspended && !last.is_of_suspended { Duration::ZERO } else { interval };
            // One failure must not last until the status reports it.
            let has_failed = is_primary && last.error.is_some();
            let interval =
                if has_failed { interval.min(AWAITED_SPACE_READ_INTERVAL) } else { interval };
            let asked = SpaceQuestions {
                is_suspended,
                is_primary,
                log_volume: grows(claim::LOG),
                large_logs: is_primary && (is_short || grows(claim::DATA) || grows(claim::LOG)),
            };
            if replica.facts().is_some() {
                reader.ask(interval, || ask(instances.clone(), name.clone(), asked, last)).await;
            }
            let Some(space) = reader.get() else { continue };
            for (volume, found) in [(claim::DATA, space.system), (claim::LOG, space.log)] {
                let Some(found) = found.filter(|_| grows(volume)) else { continue };
                let entry = |bytes| Some((claim::name(volume, name), u64::try_from(bytes).ok()?));
                observation.space.used.extend(found.size.checked_sub(found.free).and_then(entry));
                observation.space.totals.extend(entry(found.size));
            }
            if awaits_image(replica) {
                let system = space.system.map(|volume| (name.clone(), volume));
                observation.update.volumes.extend(system);
                let unknown = || format!("{name} does not report it; check that 1 GiB is free");
                of_update =
                    space.error.clone().or(space.system.is_none().then(unknown)).or(of_update);
            }
            let fullest = space.fullest.filter(|_| is_suspended && space.is_of_suspended);
            observation.space.of_suspended.extend(fullest.map(|volume| (name.clone(), volume)));
            if is_primary {
                of_primary.clone_from(&space.error);
                observation.space.large_logs.clone_from(&space.large_logs);
            }
        }
        observation.fullest_volume = self.fullest();
        failures.work("reading free disk space", of_primary);
        failures.work("checking free disk space for the update", of_update);
    }
}

impl FreeSpace {
    fn fullest(&self) -> Option<(ReplicaName, Volume)> {
        let all =
            self.0.iter().filter_map(|(name, space)| Some((name.clone(), space.get()?.fullest?)));
        all.min_by_key(|(_, volume)| volume.free.saturating_mul(100) / volume.size.max(1))
    }
}

/// An instance that does not answer keeps its last values, because a full volume may be why.
async fn ask(
    instances: Instances,
    replica: ReplicaName,
    asked: SpaceQuestions,
    last: ReplicaSpace,
) -> Option<ReplicaSpace> {
    // Each connection takes memory, so only the probes of a primary are spared the wait.
    let run = async |text: &str| match asked.is_primary {
        true => instances.query_aside(&replica, text).await,
        false => instances.run(&replica, &query(text)).await,
    };
    let mut queries = vec![space::VOLUME.to_owned(), space::FULLEST_VOLUME.into()];
    queries.extend(asked.log_volume.then(space::log_volume));
    queries.extend(asked.large_logs.then(|| space::LARGE_LOGS.into()));
    // A second batch would keep the connection of an idle group from being closed.
    let mut answer = run(&queries.join("\n")).await;
    // A database that cannot be opened may cause a refusal of any query but the first.
    if answer.as_ref().is_err_and(is_refusal) {
        answer = run(space::VOLUME).await;
        for query in queries.iter().skip(1) {
            let Ok(sets) = &mut answer else { break };
            sets.push(run(query).await.ok().and_then(|mut rows| rows.pop()).unwrap_or_default());
        }
    }
    match answer {
        Ok(sets) => {
            let volume = |index: usize| space::read_volume(sets.get(index)?);
            let logs = sets.last().filter(|_| asked.large_logs);
            Some(ReplicaSpace {
                system: volume(0),
                fullest: volume(1).or(volume(0)),
                log: volume(2).filter(|_| asked.log_volume),
                large_logs: logs.map(|rows| space::read_large_logs(rows)).unwrap_or_default(),
                error: None,
                is_of_suspended: asked.is_suspended,
            })
        }
        Err(error) if is_refusal(&error) => {
            let error = Some(format!("{replica}: {error}"));
            Some(ReplicaSpace { error, is_of_suspended: asked.is_suspended, ..last })
        }
        Err(_) => None,
    }
}

pub(super) fn is_refusal(error: &Error) -> bool {
    error.number().is_some() && !error.is_login_refused() && !error.is_right_missing()
}
