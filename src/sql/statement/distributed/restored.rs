//! Recovers, adds, joins and drops restored copies (SQL Server docs, "Prepare a secondary database
//! for an Always On availability group", and "Availability database prerequisites and
//! restrictions"). The statements are the same for every [`CopyOwner`]; only the guards differ.

use super::{
    discard::{drop_after, is, only_as_judged, vacate},
    link::{leads, only_where_it_follows, only_where_it_leads},
};
use crate::{
    decide::step::RestoredStep,
    model::{DatabaseName, GroupName, Lsn, name::literal},
    sql::{
        error::guard,
        position::END,
        statement::{
            Batch, RunAs,
            backup_login::{mark, mark_as_restored, report_field},
            database,
            name::FENCE,
            owner,
            role::{epoch_not_newer, indented, locked, refuse_if, refuse_unless},
            session,
        },
    },
};

/// Recovery also upgrades a database of an older version, and undoes its open transactions.
const RECOVERY_TIMEOUT_SECONDS: u64 = 12 * 3_600;
const OUTSIDE_GROUP: &str = "d.replica_id IS NULL";
const RESTORING: &str = "d.state = 1 AND d.replica_id IS NULL";

/// For whom a copy was restored.
#[derive(Clone, Copy)]
pub enum CopyOwner<'a> {
    /// A restore or an import into a new group, whose record has this epoch.
    Cutover { epoch: u64 },
    /// The upgrade with this UID. The copy is recovered only if its log ends at `end`.
    Upgrade { uid: &'a str, end: Option<Lsn> },
}

impl CopyOwner<'_> {
    /// What follows SELECT or DELETE to name the report that marks the copy as this owner's.
    fn report(self, database: &DatabaseName) -> String {
        match self {
            Self::Cutover { .. } => mark(database),
            Self::Upgrade { uid, .. } => format!(
                "FROM master.dbo.quorate_backup WHERE name = {} AND {} = {}",
                database.literal(),
                report_field("Restoring.transfer.upgrade"),
                literal(uid)
            ),
        }
    }

    /// Refuses a database that this owner has not restored.
    pub fn only_own(self, database: &DatabaseName) -> String {
        let (number, message) = match self {
            Self::Cutover { .. } => (
                guard::TAKEN,
                format!("Quorate did not restore this {database}; drop or rename it"),
            ),
            Self::Upgrade { .. } => {
                (guard::NOT_A_STAGE, format!("this upgrade did not restore database {database}"))
            }
        };
        refuse_unless(&format!("EXISTS (SELECT 1 {})", self.report(database)), number, &message)
    }

    /// Refuses a step that was planned before the role changed.
    fn only_in_role(self, group: &GroupName, role: fn(&GroupName) -> String) -> String {
        match self {
            Self::Cutover { epoch } => epoch_not_newer(group, epoch),
            Self::Upgrade { .. } => role(group),
        }
    }
}

pub fn batches(
    group: &GroupName,
    database: &DatabaseName,
    step: &RestoredStep,
    owner: CopyOwner<'_>,
) -> Vec<Batch> {
    match step {
        RestoredStep::RecoverRestored { keep_cdc, enable_broker } => {
            recover(group, database, owner, database::recover(database, *keep_cdc, *enable_broker))
        }
        RestoredStep::AddRestored { backs_up_first } => {
            add(group, database, owner, *backs_up_first)
        }
        RestoredStep::JoinRestored => join(group, database, owner),
        RestoredStep::DropRestored(proof) => {
            let guards = match owner {
                CopyOwner::Cutover { epoch } => vec![
                    epoch_not_newer(group, epoch),
                    unchanged(
                        database,
                        &format!("{OUTSIDE_GROUP} AND (d.state = 1 OR {})", is_fenced()),
                    ),
                ],
                // A database whose copies have not joined may be unreadable (error 988).
                CopyOwner::Upgrade { .. } => vec![
                    refuse_unless(
                        &format!("({} OR {})", leads(group), is(database, OUTSIDE_GROUP)),
                        guard::CHANGED,
                        &format!("the copy of database {database} is in the group"),
                    ),
                    only_as_judged(proof),
                    vacate(group, database),
                ],
            };
            let forget = format!(
                "IF DB_ID({}) IS NULL\n    DELETE {};",
                database.literal(),
                owner.report(database)
            );
            let guards = [vec![owner.only_own(database)], guards].concat();
            vec![drop_after(guards, database), admin(&[forget])]
        }
    }
}

/// Takes no lock, because an election must not wait for the recovery.
fn recover(
    group: &GroupName,
    database: &DatabaseName,
    owner: CopyOwner<'_>,
    statement: String,
) -> Vec<Batch> {
    let mut recovery = match owner {
        CopyOwner::Cutover { .. } => {
            vec![unchanged(database, &is_fenced()), session::kill_all(&session::foreign())]
        }
        CopyOwner::Upgrade { end, .. } => vec![refuse_unless(
            &is(
                database,
                &format!("{END} = N'{}'", end.map(|end| end.to_string()).unwrap_or_default()),
            ),
            guard::CHANGED,
            &format!("database {database} does not end with production's last log backup"),
        )],
    };
    recovery.push(statement);
    let lines = [
        owner.only_in_role(group, only_where_it_leads),
        owner.only_own(database),
        block(&is(database, RESTORING), &recovery),
    ];
    vec![admin(&lines).within(RECOVERY_TIMEOUT_SECONDS)]
}

fn add(
    group: &GroupName,
    database: &DatabaseName,
    owner: CopyOwner<'_>,
    backs_up_first: bool,
) -> Vec<Batch> {
    let on_primary = owner.only_in_role(group, only_where_it_leads);
    let add =
        format!("ALTER AVAILABILITY GROUP {} ADD DATABASE {};", group.quoted(), database.quoted());
    if let CopyOwner::Upgrade { .. } = owner {
        // Seeding mode 0 is AUTOMATIC, and availability mode 4 is CONFIGURATION_ONLY.
        let would_seed = format!(
            "EXISTS (SELECT 1 FROM sys.availability_replicas AS r JOIN sys.availability_groups AS \
             g ON g.group_id = r.group_id WHERE g.name = {} AND r.seeding_mode = 0 AND \
             r.availability_mode <> 4)",
            group.literal()
        );
        let no_seeding =
            refuse_if(&would_seed, guard::BUSY, "a replica still has automatic seeding");
        let addition = [no_seeding, mark_as_restored(database), add];
        let addition = block(&is(database, OUTSIDE_GROUP), &addition);
        return vec![admin(&[on_primary, owner.only_own(database), addition]).within(60)];
    }
    let mut batches = vec![
        admin(&[on_primary.clone(), database::open_to_all(database)]).within(60),
        set_owner(database),
    ];
    if backs_up_first {
        batches.extend([back_up_again(database), database::chain(database)]);
    }
    // The mark stays until then, so that a replica which loses its role may drop the copy.
    batches.extend([admin(&[on_primary, add]).within(60), admin(&[mark_as_restored(database)])]);
    batches
}

pub(super) fn set_owner(database: &DatabaseName) -> Batch {
    admin(&[owner::in_group(database)]).within(60)
}

fn join(group: &GroupName, database: &DatabaseName, owner: CopyOwner<'_>) -> Vec<Batch> {
    let (quoted, group_quoted) = (database.quoted(), group.quoted());
    let join = format!("ALTER DATABASE {quoted} SET HADR AVAILABILITY GROUP = {group_quoted};");
    let (before, end_mark) = match owner {
        // A session from before the fence could write here after a promotion.
        CopyOwner::Cutover { .. } => {
            let sessions = format!("{} AND {}", session::foreign(), is_fenced());
            (Some(admin(&[session::kill_all(&sessions)])), format!("DELETE {};", mark(database)))
        }
        // The report stays, because a rollback drops only what the upgrade has restored.
        CopyOwner::Upgrade { .. } => (None, mark_as_restored(database)),
    };
    let lines = [
        owner.only_in_role(group, only_where_it_follows),
        owner.only_own(database),
        block(&is(database, RESTORING), &[join]),
        // The mark stays until the join shows, so that a join without effect can be repeated.
        block(&is(database, "d.replica_id IS NOT NULL"), &[end_mark]),
    ];
    before.into_iter().chain([locked(RunAs::Admin, &lines).within(30)]).collect()
}

/// Error 1475 also comes for a database that shows a log chain, and then asks for a log backup.
fn back_up_again(database: &DatabaseName) -> Batch {
    let has_chain = is(
        database,
        "d.recovery_model = 1 AND EXISTS (SELECT 1 FROM sys.database_recovery_status AS r WHERE \
         r.database_id = d.database_id AND r.last_log_backup_lsn IS NOT NULL)",
    );
    let backups = ["DATABASE", "LOG"]
        .map(|kind| format!("BACKUP {kind} {} TO DISK = N'NUL';", database.quoted()));
    admin(&[block(&has_chain, &backups)]).within(RECOVERY_TIMEOUT_SECONDS)
}

fn is_fenced() -> String {
    format!(
        "EXISTS (SELECT 1 FROM sys.server_triggers AS t WHERE t.name = {} AND t.is_disabled = 0)",
        literal(FENCE)
    )
}

fn unchanged(database: &DatabaseName, condition: &str) -> String {
    let changed = format!("database {database} has changed since it was restored");
    refuse_unless(&is(database, condition), guard::CHANGED, &changed)
}

fn block(condition: &str, lines: &[String]) -> String {
    format!("IF {condition}\nBEGIN\n{}\nEND;", indented(lines))
}

fn admin(lines: &[String]) -> Batch {
    Batch::new(RunAs::Admin, lines.join("\n"))
}
