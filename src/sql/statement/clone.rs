//! Statements for an instance whose volume was copied from another namespace.
//!
//! Microsoft's way out of a group that cannot come online is the same: drop it, recover the
//! databases, and create it again (support article 2857849).

use super::{
    Batch, Context, RunAs,
    name::{LINK, PARTNER},
    role::{drop_all, endpoint_state, epoch_not_newer, locked, note, refuse_unless, store_settled},
    setup, twin,
};
use crate::{
    decide::Election,
    model::{DatabaseName, Group, ReplicaName, name::literal},
    sql::error::guard,
};

/// A query for the address of a replica in the group `g`. It has no row if the address is in the
/// own namespace.
pub(in crate::sql) fn other_url(group: &Group, replica: &ReplicaName) -> String {
    format!(
        "SELECT r.endpoint_url FROM sys.availability_replicas AS r WHERE r.group_id = g.group_id \
         AND r.replica_server_name = {} AND r.endpoint_url NOT LIKE {}",
        replica.literal(),
        literal(&format!("%.{}.svc:%", group.namespace))
    )
}

/// The availability group goes last, because the policy takes it as the sign that something is
/// left.
pub(super) fn leave_original(
    replica: &ReplicaName,
    record: &Election,
    context: &Context<'_>,
) -> Vec<Batch> {
    let group = &context.group.name;
    let is_copied = format!(
        "EXISTS (SELECT 1 FROM sys.availability_groups AS g WHERE g.name = {} AND EXISTS ({}))",
        group.literal(),
        other_url(context.group, replica)
    );
    let guarded = |lines: &[String]| {
        let guards = [
            epoch_not_newer(group, record.epoch),
            refuse_unless(
                &is_copied,
                guard::CHANGED,
                "it has no availability group of another namespace",
            ),
        ];
        locked(RunAs::Admin, &[&guards, lines].concat()).within(60)
    };
    let trusted =
        format!("sys.certificates AS o WHERE o.name LIKE N'{PARTNER}%' OR o.name LIKE N'{LINK}%'");
    vec![
        guarded(&[endpoint_state("STOPPED"), drop_all("CERTIFICATE", &trusted)]),
        setup::rotate(replica, context),
        twin::forget(),
        store_settled(record, context),
        guarded(&[
            note(group, "follows = NULL, promoted = NULL, offline = NULL"),
            super::role::drop_links(group),
            format!("ALTER AVAILABILITY GROUP {} OFFLINE;", group.quoted()),
            format!("DROP AVAILABILITY GROUP {};", group.quoted()),
        ]),
    ]
}

/// Recovery redoes the log, which may take as long as it does when an instance starts.
pub(super) fn recover(database: &DatabaseName, epoch: u64, context: &Context<'_>) -> Batch {
    let recover = format!("RESTORE DATABASE {} WITH RECOVERY;", database.quoted());
    locked(RunAs::Admin, &[epoch_not_newer(&context.group.name, epoch), recover]).within(3_600)
}

/// The instance has this epoch only from when it left the original's group until it joins the
/// clone's.
pub(super) fn drop_copy(database: &DatabaseName, epoch: u64, context: &Context<'_>) -> Batch {
    let is_left = format!(
        "EXISTS (SELECT 1 FROM sys.databases AS d CROSS JOIN master.dbo.quorate AS q WHERE d.name \
         = {} AND d.state = 1 AND d.replica_id IS NULL AND q.name = {} AND q.epoch = {epoch})",
        database.literal(),
        context.group.name.literal()
    );
    let lines = [
        refuse_unless(
            &is_left,
            guard::CHANGED,
            "the copy has changed since it left the source group",
        ),
        format!("DROP DATABASE {};", database.quoted()),
    ];
    locked(RunAs::Admin, &lines).within(60)
}
