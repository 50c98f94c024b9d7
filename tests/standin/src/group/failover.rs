//! FAILOVER, which runs on the replica that becomes primary.

use super::{
    config::{Copy, ReplicaConfig},
    dial,
    roles::{Crown, Group, Role, State},
    transport::{self, Frame},
};
use crate::{
    errors::{Message, SqlResult},
    faults::FailoverEngine,
    instance::Shared,
    version,
};
use futures::{StreamExt, stream::FuturesUnordered};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// Time for which a candidate waits for promises before it asks again.
const PROMISE_TIMEOUT: Duration = Duration::from_secs(3);
/// Time after which the candidate gives up and stays RESOLVING.
const PROMISED_WITHIN: Duration = Duration::from_secs(45);

struct Accepted {
    /// Number of the statement. A later statement cancels this one.
    intent: u64,
    force: bool,
    /// Sequence number of the configuration that makes this replica primary.
    number: i64,
}

/// FAILOVER and FORCE_FAILOVER_ALLOW_DATA_LOSS.
///
/// The statement returns first. Then the role is RESOLVING with PENDING_FAILOVER, and then PRIMARY:
/// seen (W), error logs of lab. This takes 1 to 3 s, or 6 s under load: seen (E), nocentino L34,
/// L38. FAILOVER works no matter what the views show about synchronization, and whether or not the
/// old primary is alive: seen (E), agent, nocentino L13, L30.
///
/// Without a cluster manager, only FORCE_FAILOVER_ALLOW_DATA_LOSS works, and the session does not
/// need to act for a cluster manager (documented, "Fail over the primary replica on a read-scale
/// availability group").
pub async fn failover(
    shared: &Arc<Shared>,
    group: &Arc<Group>,
    force: bool,
    external: bool,
) -> SqlResult<()> {
    let unmanaged = group.state().committed.unmanaged;
    if unmanaged && !force {
        let text = format!(
            "Cannot failover an availability replica for availability group '{}' since it has \
             NONE cluster type. Only force failover is supported in this version of SQL Server.",
            group.name
        );
        return Err(Message::new(47_122, 16, text));
    }
    if !external && !unmanaged {
        return Err(Message::new(
            47_104,
            16,
            format!(
                "This operation cannot be performed on the availability group '{}' because it has \
                 EXTERNAL cluster type. Use the cluster management tools to perform the operation.",
                group.name
            ),
        ));
    }
    let switches = shared.faults.get();
    if switches.refuses_failover {
        return Err(refused(&group.name));
    }
    let open = shared.identity.endpoint().is_some_and(|endpoint| endpoint.started);
    if !open && shared.faults.get().failover_needs_endpoint {
        return Err(not_brought_online(&group.name));
    }
    let mut accepted = {
        let mut state = group.state();
        check(group, &state, force)?;
        if state.copy.config.replicas.len() == 1 && !force && !switches.lone_replica_fails_over {
            return Err(refused(&group.name));
        }
        (state.pending_failover, state.asked) = (true, None);
        state.intent += 1;
        Accepted { intent: state.intent, force, number: next_number(&state) }
    };
    tracing::info!(
        group = group.name,
        force,
        "the local replica is preparing to become the primary replica (41074)"
    );
    let (instance, target) = (shared.clone(), group.clone());
    shared.spawn(async move {
        let takes = instance.between(instance.faults.get().failover_takes);
        sleep(takes / 8).await;
        if let Err(error) = change(&instance, &target, &mut accepted, takes * 7 / 8).await {
            let mut state = target.state();
            if state.intent == accepted.intent {
                state.pending_failover = false;
            }
            drop(state);
            tracing::error!(group = target.name, %error, "the local replica did not become primary (41181)");
        }
    });
    Ok(())
}

/// The high half of the number counts promotions.
fn next_number(state: &State) -> i64 {
    (state.copy.config.major().max(state.copy.promised >> 32) + 1) << 32
}

/// Everything between the acceptance of the statement and the new role.
async fn change(
    shared: &Arc<Shared>,
    group: &Arc<Group>,
    accepted: &mut Accepted,
    takes: Duration,
) -> SqlResult<()> {
    let begun = Instant::now();
    let asks =
        shared.faults.get().failover == FailoverEngine::MajorityBeforePromotion && !accepted.force;
    // As soon as this replica disconnects, a living primary removes it from the synchronized
    // replicas. The primary is therefore asked for its promise before that.
    let mut agreed = !asks || ask(shared, group, accepted).await?;
    still(group, &group.state(), accepted)?;
    group.turn(Role::Resolving, None)?;
    while !agreed {
        if begun.elapsed() > PROMISED_WITHIN {
            return Err(refused(&group.name));
        }
        sleep(PROMISE_TIMEOUT / 3).await;
        agreed = ask(shared, group, accepted).await?;
    }
    sleep(takes.saturating_sub(begun.elapsed())).await;
    promote(group, accepted)
}

/// Asks the voters for promises, each time with a new number. This replica promises first. From
/// then on it accepts no lower number.
async fn ask(shared: &Arc<Shared>, group: &Arc<Group>, accepted: &mut Accepted) -> SqlResult<bool> {
    {
        let mut state = group.state();
        still(group, &state, accepted)?;
        accepted.number = next_number(&state);
        let number = accepted.number;
        group.persist(&mut state, |copy| copy.promised = number)?;
    }
    match promised(shared, group, accepted.number).await {
        Some(false) => Err(refused(&group.name)),
        answer => Ok(answer.is_some()),
    }
}

/// Checks whether an accepted FAILOVER is still valid. A configuration that this replica accepted
/// since may rule it out.
fn still(group: &Group, state: &State, accepted: &Accepted) -> SqlResult<()> {
    if state.intent != accepted.intent {
        return Err(cancelled(&group.name));
    }
    let overtaken =
        state.copy.config.number >= accepted.number || state.copy.promised > accepted.number;
    if !accepted.force && (overtaken || !state.copy.ready(&group.me)) {
        Err(refused(&group.name))
    } else {
        Ok(())
    }
}

/// Checks for errors that refuse a failover at once.
fn check(group: &Arc<Group>, state: &State, force: bool) -> SqlResult<()> {
    let name = &group.name;
    let own = state.copy.config.replicas.get(&group.me);
    if own.is_some_and(|own| own.availability_mode == 4) {
        return Err(Message::new(
            47_109,
            16,
            format!(
                "Availability group '{name}' cannot failover to this replica. Configuration-only \
                 replica cannot become primary. An attempt to fail over an availability group \
                 failed. The replica is a configuration-only replica and cannot become a primary \
                 replica."
            ),
        ));
    }
    if state.role == Role::Primary {
        return Err(Message::new(
            41_122,
            16,
            format!(
                "Cannot failover availability group '{name}' to this instance of SQL Server. The \
                 local availability replica is already the primary replica of the availability \
                 group. To failover this availability group to another instance of SQL Server, \
                 run the failover command on that instance of SQL Server. If local instance of \
                 SQL Server is intended to host the primary replica of the availability group, \
                 then no action is required."
            ),
        ));
    }
    if state.pending_failover {
        return Err(Message::new(
            41_113,
            16,
            format!(
                "Cannot failover availability group '{name}' to this instance of SQL Server \
                 because a failover command is already pending on the local replica of this \
                 availability group. Wait for the pending failover command to complete before \
                 issuing another command on the local replica of this availability group."
            ),
        ));
    }
    let shared = group.instance()?;
    let (last, by_major) = (&state.copy.config.version, !shared.faults.get().older_builds_refused);
    if version::is_newer(last, &shared.config.version, by_major) {
        let text = format!(
            "The availability replica for availability group '{name}' on this instance of SQL \
             Server cannot become the primary replica. The last-known primary availability \
             replica is of a higher version than the local availability replica."
        );
        return Err(Message::new(41_191, 16, text));
    }
    let synchronous = own.is_some_and(|own| own.availability_mode == 1);
    let set_aside = state.set_aside && !shared.faults.get().offline_secondary_fails_over;
    let lags = |link: &super::config::Link| {
        !link.primary && link.config.replicas.values().any(|side| side.availability_mode == 0)
    };
    let lags = state.copy.config.links.values().any(lags)
        && !shared.faults.get().asynchronous_side_fails_over;
    if force || synchronous && !set_aside && !lags && state.copy.ready(&group.me) {
        Ok(())
    } else {
        Err(refused(name))
    }
}

/// Error 41131: seen (W) as an error of severity 16, support article 2847723.
fn not_brought_online(name: &str) -> Message {
    let text = format!(
        "Failed to bring availability group '{name}' online. The operation timed out. If this is \
         a Windows Server Failover Clustering (WSFC) availability group, verify that the local \
         WSFC node is online. Then verify that the availability group resource exists in the WSFC \
         cluster. If the problem persists, you might need to drop the availability group and \
         create it again."
    );
    Message::new(41_131, 16, text)
}

/// Error 41149.
pub fn cancelled(name: &str) -> Message {
    Message::new(
        41_149,
        16,
        format!(
            "Operation on the availability group '{name}' has been cancelled or terminated, \
             either because of a connection timeout or cancellation by user. This is an \
             informational message. No user action is required."
        ),
    )
}

/// Error 41142.
fn refused(name: &str) -> Message {
    Message::new(
        41_142,
        16,
        format!(
            "The availability replica for availability group '{name}' on this instance of SQL \
             Server cannot become the primary replica. One or more databases are not synchronized \
             or have not joined the availability group. If the availability replica uses the \
             asynchronous-commit mode, consider performing a forced manual failover (with \
             possible data loss). Otherwise, once all local secondary databases are joined and \
             synchronized, you can perform a planned manual failover to this secondary replica \
             (without data loss). For more information, see SQL Server Books Online."
        ),
    )
}

/// Asks every other voter for a promise. `Some(true)`: a majority has promised. `Some(false)`: a
/// voter has accepted a higher number than this replica. `None`: too few voters answered.
async fn promised(shared: &Arc<Shared>, group: &Arc<Group>, number: i64) -> Option<bool> {
    let config = group.state().copy.config.clone();
    let voters = config.voters();
    let mut votes = usize::from(voters.contains(group.me.as_str()));
    let others = voters.iter().filter(|voter| **voter != group.me);
    let addresses =
        others.filter_map(|voter| config.replicas.get(*voter).and_then(ReplicaConfig::address));
    let mut answers: FuturesUnordered<_> = addresses
        .map(|(host, port)| {
            let ask = Frame::Promise { group: group.name.clone(), number };
            async move {
                let asking = async {
                    let mut session = dial::call(shared, &host, port, &ask).await?;
                    transport::receive(&mut session.stream).await
                };
                timeout(PROMISE_TIMEOUT, asking).await
            }
        })
        .collect();
    while votes < config.majority() {
        if let Ok(Ok(Frame::Promised { granted, accepted })) = answers.next().await? {
            if accepted > config.number {
                return Some(false);
            }
            votes += usize::from(granted);
        }
    }
    Some(true)
}

/// Promotes the replica: the new number is written to disk, and then the role changes.
fn promote(group: &Arc<Group>, accepted: &Accepted) -> SqlResult<()> {
    let switches = group.instance()?.faults.get();
    let engine = switches.failover;
    let (number, force) = (accepted.number, accepted.force);
    {
        let mut state = group.state();
        still(group, &state, accepted)?;
        state.loses_a_commit = switches.loses_a_commit;
        let me = group.me.clone();
        group.persist(&mut state, |copy| {
            copy.config.number = number;
            copy.promised = copy.promised.max(number);
            copy.committed = true;
            copy.in_force = None;
            if force {
                forget_others(copy, &me);
            }
        })?;
    }
    super::backups::promoted(&*group.instance()?, group, force)?;
    group.become_primary(Crown::Promoted {
        hold: engine == FailoverEngine::MajorityBeforeAcknowledging && !force,
    })
}

/// Applies a forced failover to the configuration. The other replicas have to suspend their
/// databases until a user resumes them. They count in configuration commits again when they have
/// connected.
///
/// Databases that are suspended on this replica stay suspended: seen (N), lab.
fn forget_others(copy: &mut Copy, me: &str) {
    let others: BTreeSet<String> = copy
        .config
        .replicas
        .iter()
        .filter(|(name, replica)| *name != me && replica.holds_data())
        .map(|(name, _)| name.clone())
        .collect();
    for database in copy.config.databases.values_mut() {
        database.synchronized = BTreeSet::from([me.to_string()]);
        database.pending_suspend.clone_from(&others);
    }
    for (name, replica) in &mut copy.config.replicas {
        replica.joined = name == me;
    }
}
