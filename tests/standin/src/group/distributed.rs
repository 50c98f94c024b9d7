//! Distributed availability groups, whose two replicas are availability groups themselves.
//!
//! Each side has its own configuration, which only statements on that side change. The databases
//! are those of the primary side's group (SQL Server docs, "Distributed availability groups").

use super::{
    config::{Config, Copy, ReplicaConfig},
    forward::change_hands,
    membership,
    roles::{Group, Role},
    sides::{align, change_side, give_up, refresh},
};
use crate::{
    ddl::{GroupOptions, GroupStatement, ReplicaOptions},
    errors::{Message, SqlResult},
    instance::Shared,
    tsql::parse::not_supported,
};
use sha1::{Digest, Sha1};
use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
};
use tokio::time::sleep;
use uuid::Uuid;

/// Error 19510.
pub fn not_found(name: &str) -> Message {
    let text = format!(
        "Distributed availability group '{name}' not found. Rerun the command with an existing \
         distributed availbility group."
    );
    Message::new(19_510, 16, text)
}

/// Error 19512.
pub fn not_distributed(name: &str) -> Message {
    let text = format!(
        "The requested operation only applies to distributed availability group, and is not \
         supported on the specified availability group '{name}'. Please make sure you are \
         specifying the correct availability group name."
    );
    Message::new(19_512, 16, text)
}

/// Error 19497.
pub fn conflicting() -> Message {
    let text = "Conflicting option spec provided. DISTRIBUTED option cannot be combined with any \
                other availability group options.";
    Message::new(19_497, 16, text)
}

/// CREATE .. WITH (DISTRIBUTED). This side becomes the primary one. Errors: 19498, 19497, 19509.
pub fn create(
    shared: &Arc<Shared>,
    name: &str,
    exists: bool,
    options: &GroupOptions,
    members: Vec<(String, ReplicaOptions)>,
) -> SqlResult<()> {
    if !options.distributed {
        let text =
            "To create a distributed availability group, please specify the DISTRIBUTED option.";
        return Err(Message::new(19_498, 16, text));
    }
    if *options != (GroupOptions { distributed: true, ..GroupOptions::default() }) {
        return Err(conflicting());
    }
    if exists {
        let text = format!(
            "Cannot create a distributed availability group '{name}'. An availability group with \
             the same name already exists."
        );
        return Err(Message::new(19_509, 16, text));
    }
    add(shared, name, members, true)
}

/// JOIN. This side becomes the secondary one. Errors: 19502, 19503, 19511.
pub fn join(
    shared: &Arc<Shared>,
    name: &str,
    exists: bool,
    members: Vec<(String, ReplicaOptions)>,
) -> SqlResult<()> {
    if exists {
        let text = format!(
            "Cannot create a distributed availability replica for availability group '{name}'. An \
             availability replica of the specified availability group already exists on this \
             instance of SQL Server. Verify that the specified availability group name is correct \
             and unique, then retry the operation. To remove the existing availability replica, \
             run DROP AVAILABILITY GROUP command."
        );
        return Err(Message::new(19_502, 16, text));
    }
    add(shared, name, members, false)
}

/// Finds the local group among the two members. Errors: 19501, 19507, 41190.
fn local_member(
    shared: &Shared,
    name: &str,
    members: &BTreeMap<String, ReplicaConfig>,
) -> SqlResult<Arc<Group>> {
    let here: Vec<_> = members
        .keys()
        .filter_map(|member| shared.group(member))
        .filter(|g| !g.distributed)
        .collect();
    let [member] = here.as_slice() else {
        let text = "None of the specified availability groups exist locally. Please check your \
                    DDL and make sure there is one availability group exist locally.";
        return Err(Message::new(19_501, 16, text));
    };
    let same = |link: &Arc<Group>| link.state().copy.config.replicas.keys().eq(members.keys());
    if shared.links_of(&member.name).iter().any(same) {
        let text = format!(
            "Cannot create a distributed availability replica for availability group '{name}'. \
             There is an already existing distributed availability group on top of the same \
             replicas."
        );
        return Err(Message::new(19_507, 16, text));
    }
    if member.state().role != Role::Primary {
        return Err(member.not_primary("CREATE-AVAILABILITY GROUP"));
    }
    Ok(member.clone())
}

/// Checks the local group that JOIN makes the secondary side. It needs no GRANT CREATE ANY
/// DATABASE: seen (N, 2025, in CI), DocteurAtomic/sqlserver-hadr, module 14.
fn may_join(name: &str, member: &Arc<Group>) -> SqlResult<()> {
    let local = &member.name;
    let databases = !member.state().copy.config.databases.is_empty();
    if member.forwards.load(Ordering::SeqCst) {
        let text = format!(
            "Cannot create a distributed availability replica for availability group '{name}'. \
             Local availability group is participating in a distributed availability group as \
             secondary."
        );
        return Err(Message::new(19_503, 16, text));
    }
    if databases {
        let text = format!(
            "Cannot join distributed availability group '{name}'. The local availability group \
             '{local}' contains one or more databases. Remove all the databases or create an \
             empty availability group to join a distributed availability group."
        );
        return Err(Message::new(19_511, 16, text));
    }
    Ok(())
}

/// The id of a distributed group or of one of its members. Both sides show the same ids (seen (N),
/// KubeDB, page "dag_cluster"). Neither side asks the other, so the stand-in assumes that the ids
/// are made from the names.
fn id_of(names: &[&str]) -> Uuid {
    let hash: [u8; 20] = Sha1::digest(names.join("/").to_lowercase()).into();
    let [first @ .., _, _, _, _] = hash;
    uuid::Builder::from_sha1_bytes(first).into_uuid()
}

fn add(
    shared: &Arc<Shared>,
    name: &str,
    given: Vec<(String, ReplicaOptions)>,
    primary: bool,
) -> SqlResult<()> {
    let mut members = BTreeMap::new();
    for (member, options) in given {
        // A member that is a local group gets the name as that group writes it.
        let own = shared.group(&member).map(|group| group.name.clone());
        let config = ReplicaConfig {
            id: id_of(&[name, &member]),
            ..member_config(shared, &member, &options)?
        };
        members.insert(own.unwrap_or(member), config);
    }
    if members.len() != 2 {
        return Err(not_supported("A distributed availability group of anything but two groups"));
    }
    let member = local_member(shared, name, &members)?;
    if !primary {
        may_join(name, &member)?;
    }
    if let Some(own) = members.get_mut(&member.name) {
        own.joined = true;
    }
    let config = Config {
        number: 1 << 32 | 1,
        id: id_of(&[name]),
        name: name.into(),
        replicas: members,
        databases: BTreeMap::new(),
        commit_quorum: 0,
        db_failover: false,
        failure_condition_level: 0,
        health_check_timeout: 0,
        automated_backup_preference: 0,
        external_lease: false,
        unmanaged: false,
        basic: false,
        distributed: true,
        links: BTreeMap::new(),
        version: String::new(),
        listener: None,
    };
    shared.add_group(
        name,
        Copy { member: Some(member.name.clone()), ..Copy::new(config, primary) },
    )?;
    refresh(shared, &member);
    if !primary {
        change_hands(shared, &member);
    }
    align(shared, &member);
    member.reconcile();
    Ok(())
}

/// The configuration of a member, as CREATE and JOIN describe it. Errors: 19499, 41196.
fn member_config(
    shared: &Arc<Shared>,
    name: &str,
    options: &ReplicaOptions,
) -> SqlResult<ReplicaConfig> {
    // Only a forced failover is possible here, so the mode is MANUAL whatever the statement says.
    let plain = ReplicaOptions { failover_mode: Some("MANUAL".into()), ..options.clone() };
    let config = super::valid::replica_config(shared, (name, true), name, &plain)?;
    if config.address().is_none() {
        let text = format!(
            "The specified listener URL '{}' is invalid. Reenter the command specifying the \
             correct URL. For information about specifying the endpoint URL for an availability \
             replica, see SQL Server Books Online.",
            config.endpoint_url
        );
        return Err(Message::new(19_499, 16, text));
    }
    Ok(config)
}

/// Runs a statement on a distributed group of this instance. `external`: the session acts for a
/// cluster manager.
pub async fn alter(
    shared: &Arc<Shared>,
    link: &Arc<Group>,
    statement: GroupStatement,
    external: bool,
) -> SqlResult<()> {
    let member = shared.group(&link.me).filter(|member| member.state().role == Role::Primary);
    // Only the member's primary has a replica of the distributed group: seen (N), lab.
    if link.state().copy.is_dropped || member.is_none() && statement == GroupStatement::Drop {
        return Err(super::statements::not_there(&link.name));
    }
    if statement == GroupStatement::Drop {
        if shared.faults.get().drop_reaches_other_side {
            link.state().is_being_dropped = true;
            link.touch();
            sleep(std::time::Duration::from_millis(20)).await;
        }
        return drop_side(shared, link);
    }
    let member = member.ok_or_else(|| link.not_primary("ALTER AVAILABILITY GROUP"))?;
    match statement {
        GroupStatement::Failover => Err(Message::new(
            19_504,
            16,
            format!(
                "Cannot failover a distributed availability replica for availability group '{}'. \
                 Only force failover is supported in this version of SQL Server.",
                link.name
            ),
        )),
        GroupStatement::ForceFailover
            if !external && shared.faults.get().forced_side_needs_session_key =>
        {
            // Refused in the same way as on an ordinary group.
            super::failover::failover(shared, link, true, false).await
        }
        GroupStatement::ForceFailover => force(shared, link, &member),
        GroupStatement::SetRoleSecondary => {
            step_down(shared, link, &member);
            Ok(())
        }
        GroupStatement::Set(_) if !shared.faults.get().quorum_of_a_link_holds => Ok(()),
        GroupStatement::Set(options) => membership::set(shared, link, options).await,
        GroupStatement::ModifyGroups(groups) => modify(link, &member, groups),
        _ => Err(not_supported("This statement on a distributed availability group")),
    }
}

/// MODIFY AVAILABILITY GROUP ON. It changes the configuration of this side only. Errors: 19508.
fn modify(
    link: &Arc<Group>,
    member: &Arc<Group>,
    groups: Vec<(String, ReplicaOptions)>,
) -> SqlResult<()> {
    let mut config = link.state().copy.config.clone();
    for (name, options) in groups {
        let Some(found) =
            config.replicas.iter_mut().find(|(known, _)| known.eq_ignore_ascii_case(&name))
        else {
            let text = format!(
                "'ALTER AVAILABILITY GROUP MODIFY AVAILABILITY GROUP' command failed. Participant \
                 availability replica '{name}' not found in the distributed availability group \
                 '{}'.",
                link.name
            );
            return Err(Message::new(19_508, 16, text));
        };
        match options.availability_mode.as_deref() {
            Some("SYNCHRONOUS_COMMIT") => found.1.availability_mode = 1,
            Some("ASYNCHRONOUS_COMMIT") => found.1.availability_mode = 0,
            Some(_) => {
                return Err(not_supported(
                    "CONFIGURATION_ONLY in a distributed availability group",
                ));
            }
            None => {}
        }
        let seeding_mode = found.1.seeding_mode;
        membership::apply(&options, found.1);
        // As in an ordinary group, only a change of the mode starts a refused seeding again.
        if found.1.seeding_mode != seeding_mode {
            link.state().refused.remove(found.0);
        }
    }
    {
        let mut state = link.state();
        let replicas = config.replicas;
        if state.role == Role::Primary {
            link.propose(&mut state, |config| {
                config.replicas = replicas;
                Ok(())
            })?;
        } else {
            link.persist(&mut state, |copy| copy.config.replicas = replicas)?;
            state.committed = state.copy.config.clone();
            // The other side learns of the change in a new session.
            state.again += 1;
        }
    }
    link.drop_sessions();
    member.reconcile();
    Ok(())
}

/// FORCE_FAILOVER_ALLOW_DATA_LOSS. This side becomes the primary one, with everything that is
/// hardened here.
fn force(shared: &Arc<Shared>, link: &Arc<Group>, member: &Arc<Group>) -> SqlResult<()> {
    if link.state().role == Role::Primary {
        return Err(Message::new(
            41_122,
            16,
            format!(
                "Cannot failover availability group '{}' to this instance of SQL Server. The \
                 local availability replica is already the primary replica of the availability \
                 group. To failover this availability group to another instance of SQL Server, \
                 run the failover command on that instance of SQL Server. If local instance of \
                 SQL Server is intended to host the primary replica of the availability group, \
                 then no action is required.",
                link.name
            ),
        ));
    }
    later(shared, link, member, true);
    Ok(())
}

/// SET (ROLE = SECONDARY). After it there is no primary side until the other side is promoted.
fn step_down(shared: &Arc<Shared>, link: &Arc<Group>, member: &Arc<Group>) {
    if link.state().copy.was_primary {
        later(shared, link, member, false);
    }
}

/// Changes the side after the statement has returned. A later statement cancels the change.
fn later(shared: &Arc<Shared>, link: &Arc<Group>, member: &Arc<Group>, primary: bool) {
    let asked = Some(if primary { Role::Primary } else { Role::Secondary });
    let intent = {
        let mut state = link.state();
        if state.asked == asked {
            // A repeated statement does not start the change again.
            return;
        }
        state.asked = asked;
        state.intent += 1;
        state.intent
    };
    tracing::info!(
        group = link.name,
        primary,
        "the local side is preparing to change its role (41075)"
    );
    let (delay, owner) = (shared.role_delay(), shared.clone());
    let (shared, link, member) = (shared.clone(), link.clone(), member.clone());
    owner.spawn(async move {
        sleep(delay).await;
        {
            let mut state = link.state();
            if state.intent != intent {
                return;
            }
            state.asked = None;
        }
        if let Err(error) = change_side(&shared, &link, &member, primary) {
            tracing::error!(group = link.name, %error, "the local side did not change its role (41181)");
        }
    });
}

/// Follows a DROP on the other side.
pub(super) fn lose_other_side(shared: &Arc<Shared>, link: &Arc<Group>) {
    let (instance, link) = (shared.clone(), link.clone());
    shared.spawn(async move {
        sleep(std::time::Duration::from_secs(10)).await;
        let is_there = instance.group(&link.name).is_some_and(|it| Arc::ptr_eq(&it, &link));
        let is_following = link.state().role == Role::Secondary;
        if is_there
            && is_following
            && let Err(error) = drop_side(&instance, &link)
        {
            tracing::error!(group = link.name, %error, "the distributed group was not dropped");
        }
    });
}

/// DROP removes the distributed group from this instance only. On the secondary side, the databases
/// become RESTORING. On the primary side, nothing changes for them.
fn drop_side(shared: &Arc<Shared>, link: &Arc<Group>) -> SqlResult<()> {
    let (primary, local) = {
        let state = link.state();
        (state.copy.was_primary, state.copy.local.iter().cloned().collect::<Vec<_>>())
    };
    link.end();
    let member = shared.group(&link.me);
    if !primary {
        give_up(shared, link, local)?;
    }
    shared.remove_group(&link.name)?;
    if let Some(member) = member {
        refresh(shared, &member);
        if !primary {
            change_hands(shared, &member);
        }
        member.reconcile();
    }
    Ok(())
}
