//! The copies that the Job of an upgrade has restored on a stage (SQL Server docs, "Prepare a
//! secondary database for an Always On availability group"). Nothing here takes a backup or seeds a
//! copy when SQL Server refuses, because production is fenced meanwhile.

use super::{
    Batch, RunAs, Unbuildable,
    discard::{drop_after, is, only_as_judged, vacate},
    leads, mark, only_where_it_follows, only_where_it_leads,
};
use crate::{
    decide::{
        distributed::{Mark, TransferredCopy},
        proof::Proof,
    },
    model::{DatabaseName, GroupName, Lsn, name::literal},
    sql::{
        error::guard,
        position::END,
        statement::{
            backup_login::mark_as_restored,
            database, owner,
            role::{indented, locked, refuse_if, refuse_unless},
        },
    },
};

/// Recovery also converts a database of an older version.
const RECOVERY_TIMEOUT_SECONDS: u64 = 12 * 3_600;

/// What follows SELECT or DELETE to name the report of this upgrade's Job.
fn report(database: &DatabaseName, upgrade: &str) -> String {
    format!(
        "FROM master.dbo.quorate_backup WHERE name = {} AND CHARINDEX({}, report) > 0",
        database.literal(),
        literal(&format!("\"transfer\":{{\"upgrade\":\"{upgrade}\""))
    )
}

fn only_transferred(database: &DatabaseName, upgrade: &str) -> String {
    refuse_unless(
        &format!("EXISTS (SELECT 1 {})", report(database, upgrade)),
        guard::NOT_A_STAGE,
        &format!("this upgrade did not restore database {database}"),
    )
}

fn block(condition: &str, lines: &[String]) -> String {
    format!("IF {condition}\nBEGIN\n{}\nEND;", indented(lines))
}

/// It takes no lock, because an election must not wait for the recovery.
pub(super) fn recover(
    group: &GroupName,
    TransferredCopy { database, upgrade }: &TransferredCopy,
    end: Lsn,
    enables_broker: bool,
) -> Vec<Batch> {
    let recovery = [
        refuse_unless(
            &is(database, &format!("{END} = N'{end}'")),
            guard::CHANGED,
            &format!("database {database} does not end with production's last log backup"),
        ),
        database::recover(database, true, enables_broker),
    ];
    let lines = [
        only_where_it_leads(group),
        only_transferred(database, upgrade),
        block(&is(database, "d.state = 1 AND d.replica_id IS NULL"), &recovery),
    ];
    vec![
        Batch::new(RunAs::Admin, lines.join("\n")).within(RECOVERY_TIMEOUT_SECONDS),
        Batch::new(RunAs::Admin, owner::in_group(database)).within(60),
    ]
}

/// They are written before ADD DATABASE, after which a commit would wait for the secondaries. The
/// mark of the stage comes last, because the policy takes it as the sign that everything is done.
pub(super) fn marks(
    TransferredCopy { database, upgrade }: &TransferredCopy,
    token: &str,
    is_rehearsal: bool,
) -> Result<Vec<Batch>, Unbuildable> {
    let guards = [only_transferred(database, upgrade)];
    let marks = is_rehearsal.then_some(Mark::Barrier).into_iter().chain([Mark::Stage]);
    marks.map(|mark| mark::guarded(&guards, database, mark, token)).collect()
}

/// Seeding mode 0 is AUTOMATIC, and availability mode 4 is CONFIGURATION_ONLY.
pub(super) fn add(
    group: &GroupName,
    TransferredCopy { database, upgrade }: &TransferredCopy,
) -> Batch {
    let would_seed = format!(
        "EXISTS (SELECT 1 FROM sys.availability_replicas AS r JOIN sys.availability_groups AS g ON \
         g.group_id = r.group_id WHERE g.name = {} AND r.seeding_mode = 0 AND r.availability_mode \
         <> 4)",
        group.literal()
    );
    let addition = [
        refuse_if(&would_seed, guard::BUSY, "a replica still has automatic seeding"),
        mark_as_restored(database),
        format!("ALTER AVAILABILITY GROUP {} ADD DATABASE {};", group.quoted(), database.quoted()),
    ];
    let lines = [
        only_where_it_leads(group),
        only_transferred(database, upgrade),
        block(&is(database, "d.replica_id IS NULL"), &addition),
    ];
    Batch::new(RunAs::Admin, lines.join("\n")).within(60)
}

pub(super) fn join(
    group: &GroupName,
    TransferredCopy { database, upgrade }: &TransferredCopy,
) -> Batch {
    let join = format!(
        "ALTER DATABASE {} SET HADR AVAILABILITY GROUP = {};",
        database.quoted(),
        group.quoted()
    );
    let lines = [
        only_where_it_follows(group),
        only_transferred(database, upgrade),
        block(&is(database, "d.state = 1 AND d.replica_id IS NULL"), &[join]),
        block(&is(database, "d.replica_id IS NOT NULL"), &[mark_as_restored(database)]),
    ];
    locked(RunAs::Admin, &lines).within(30)
}

/// The report is the proof, because a database whose copies have not joined may be unreadable
/// (error 988).
pub(super) fn drop(group: &GroupName, proof: &Proof, upgrade: &str) -> Vec<Batch> {
    let database = &proof.copy.database;
    let lines = vec![
        only_transferred(database, upgrade),
        refuse_unless(
            &format!("({} OR {})", leads(group), is(database, "d.replica_id IS NULL")),
            guard::CHANGED,
            &format!("the copy of database {database} is in the group"),
        ),
        only_as_judged(proof),
        vacate(group, database),
    ];
    let forget = format!(
        "IF DB_ID({}) IS NULL\n    DELETE {};",
        database.literal(),
        report(database, upgrade)
    );
    vec![drop_after(lines, database), Batch::new(RunAs::Admin, forget)]
}
