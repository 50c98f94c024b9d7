//! The steps that upgrades and twins take on instances, with the conditions that each instance
//! checks itself.
//!
//! Every step may be sent twice: the second one finds its work done and does nothing.

use super::Mark;
use crate::{
    decide::{proof::Proof, repetition::Repetition, restored_step::RestoredStep},
    model::{
        DatabaseName, GroupName, Lsn, Mode, ReplicaName, group::ENDPOINT_PORT,
        managed::ObjectChange,
    },
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A replica of any group that takes part in an upgrade.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Instance {
    pub namespace: String,
    pub group: GroupName,
    pub replica: ReplicaName,
}

/// A replica of another group, as the names of its certificate and login identify it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Peer {
    /// Its namespace, or [`TWIN_SITE`].
    pub site: String,
    pub replica: ReplicaName,
}

/// The site of a twin's replicas. No namespace has a dot in its name.
pub const TWIN_SITE: &str = "twin.";

impl From<Instance> for Peer {
    fn from(instance: Instance) -> Self {
        Self { site: instance.namespace, replica: instance.replica }
    }
}

/// A member of a link, with its `LISTENER_URL`.
pub type Side = (GroupName, String);
/// Both members, the leading one first.
pub type Members = [Side; 2];

/// A group in this cluster. The Service of its primary follows every failover.
pub fn side(group: &GroupName, namespace: &str) -> Side {
    (group.clone(), format!("tcp://{}.{namespace}.svc:{ENDPOINT_PORT}", group.primary_service()))
}

/// What an instance loses together with the definition of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DropAs {
    /// Nothing. The instance is primary of its group, and its side leads the link. This is
    /// production, which stays as it is, or a stage that was promoted.
    Leading,
    /// The databases of a stage that is given up: they are RESTORING afterwards. The instance is
    /// primary of its group, its side is the secondary one, and the other side is not connected.
    Abandoned,
    /// A record names a newer link. The databases that came through this one are RESTORING
    /// afterwards.
    Outdated,
}

/// A restored copy on a stage. Statements refuse it unless its report names the upgrade.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TransferredCopy {
    pub database: DatabaseName,
    /// The UID of the upgrade.
    pub upgrade: String,
    /// The copy is recovered only if its log ends here.
    pub end: Option<Lsn>,
    /// Written in this order once the copy is recovered. After ADD DATABASE, a commit would wait for
    /// the secondaries.
    pub marks: Vec<(Mark, String)>,
}

/// One change on an instance.
#[derive(
    Clone, Debug, PartialEq, Serialize, Deserialize, strum::IntoStaticStr, strum::VariantNames,
)]
pub enum LinkStep {
    /// Import the public certificate of a replica of another group (DER, lower-case hex), with a
    /// login and a user, and let that replica connect.
    TrustPartner { partner: Peer, certificate: String },
    /// Turn `contained database authentication` on, before copies arrive from an instance that has
    /// it.
    AllowContained,
    /// Undo [`Self::TrustPartner`].
    ForgetPartner { partner: Peer },
    /// `CREATE AVAILABILITY GROUP .. WITH (DISTRIBUTED)` on the side that leads, with asynchronous
    /// commit and automatic seeding. Refused unless the instance is primary of its group, and if a
    /// link of that name has other members.
    CreateLink { link: GroupName, members: Members },
    /// `JOIN AVAILABILITY GROUP` on the side that follows, with the same members. Refused under the
    /// same conditions.
    JoinLink { link: GroupName, members: Members },
    /// `MODIFY AVAILABILITY GROUP` that makes both members synchronous or asynchronous. Each side
    /// has its own definition, so both sides need this step. Refused unless the instance is primary
    /// of its group.
    SetLinkMode { link: GroupName, members: BTreeSet<GroupName>, mode: Mode },
    /// Turn automatic seeding to the other side off and on, which repeats what has failed. Refused
    /// unless the instance is primary of its group.
    SeedAgain { link: GroupName, to: GroupName },
    /// `DROP AVAILABILITY GROUP` of a link, on a primary. Refused unless the roles are those
    /// that `as_what` describes.
    DropLink { link: GroupName, as_what: DropAs },
    /// `FORCE_FAILOVER_ALLOW_DATA_LOSS` on the forwarder, whose side leads from then on. Refused
    /// unless the link exists, the instance is primary of its group, and no database is REVERTING
    /// or INITIALIZING.
    Promote {
        link: GroupName,
        /// Refuse unless this side is secondary and disconnected, because two sides would lead.
        unless_connected: bool,
    },
    /// `SET (ROLE = SECONDARY)`
    StepDown { link: GroupName },
    /// On either side, for its own definition of the link.
    SetLinkAddresses { link: GroupName, members: Members },
    /// Whether every commit needs the other side.
    RequireTwin { link: GroupName, required: bool },
    /// `SET HADR AVAILABILITY GROUP` for a copy that was restored from backups.
    JoinCopy { link: GroupName, database: DatabaseName },
    /// Drop a follower's copy, so that it can be re-created. Refused while a link is defined.
    DropCopy { proof: Proof },
    /// `SET HADR RESUME`, if a forced failover left this copy suspended. Other copies are not
    /// changed.
    Resume { database: DatabaseName },
    /// `CHECKPOINT`, which writes to the log of a database.
    Checkpoint { database: DatabaseName },
    /// Write an extended property of a database. Refused unless the instance is primary of its
    /// group, and the database is in that group and writable.
    WriteMark {
        database: DatabaseName,
        mark: Mark,
        /// At most 3500 characters.
        value: String,
    },
    /// Enter these files in a database's history of migrations, unless they are there. Refused like
    /// `WriteMark`.
    NoteMigrations { database: DatabaseName, attempt: String, files: Vec<String> },
    /// Drop a copy that belongs to an attempt that was given up, after removing it from the stage's
    /// group. Refused while a link is defined on the instance.
    Discard {
        proof: Proof,
        /// The value of [`Mark::Stage`] in a copy that was promoted. The instance then has to be
        /// the primary of its group. `None`: the copy has to be RESTORING and in no group.
        mark: Option<String>,
    },
    /// `SET HADR OFF` and `RESTORE .. WITH RECOVERY`: a secondary's copy leaves its group and
    /// becomes writable. It then gets the marks that a script looks for. Refused unless the
    /// instance is a secondary of its group, and the database belongs to that group.
    TakeOutCopy {
        database: DatabaseName,
        /// The value of [`Mark::Barrier`] and [`Mark::Stage`].
        mark: String,
    },
    /// Drop such a copy. Refused if it is in a group.
    DropLentCopy {
        proof: Proof,
        /// The value of [`Mark::Stage`] in it. `None`: it has none, and the group has to have a
        /// database of this name.
        mark: Option<String>,
    },
    /// Recover, add, join or drop a copy that the Job of an upgrade has restored.
    Restored { copy: TransferredCopy, step: RestoredStep },
    /// Give a stage one of production's logins or jobs.
    Managed(ObjectChange),
    /// Create the login that the script uses, and make it a member of `db_owner` in each database.
    /// Refused unless the instance is primary of its group, and each database is writable and
    /// carries this mark of a stage. The caller adds the password when it builds the batch.
    CreateRunner {
        /// Identifies the attempt. [`runner`] makes the login's name from it.
        attempt: String,
        /// The databases, with the value of [`Mark::Stage`] in each.
        databases: BTreeMap<DatabaseName, String>,
        /// The instance is lent to a rehearsal. It is no primary then, and each database has to be
        /// outside the group.
        lent: bool,
    },
    /// Create that login without any right, so that its pod can wait.
    PrepareRunner { attempt: String },
    /// End the sessions of that login, then drop it. Its user is dropped in each database that is
    /// writable here, and what the user owned goes to `dbo`.
    DropRunner { attempt: String, databases: BTreeSet<DatabaseName> },
    /// `KILL` sessions. A session is only ended if it is still the one that was observed, and not
    /// the operator's own.
    KillSessions {
        /// Session numbers with [`super::facts::ClientSession::since`].
        sessions: BTreeMap<i64, String>,
    },
}

/// Prefix of the login that a script uses.
pub const RUNNER: &str = "quorate_script_";

/// The text that identifies an attempt in the name of its login.
pub fn attempt(upgrade: &str, number: u32) -> String {
    format!("{upgrade}_{number}")
}

/// Name of the login that the script of an attempt uses.
pub fn runner(attempt: &str) -> String {
    format!("{RUNNER}{attempt}")
}

impl LinkStep {
    /// The name of the step, for metric labels and logs.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Managed(change) => change.into(),
            Self::Restored { step, .. } => step.into(),
            _ => self.into(),
        }
    }

    pub const fn repetition(&self) -> Repetition {
        match self {
            Self::CreateLink { .. }
            | Self::JoinLink { .. }
            | Self::SetLinkMode { .. }
            | Self::DropLink { .. }
            | Self::Promote { .. }
            | Self::StepDown { .. }
            | Self::SetLinkAddresses { .. }
            | Self::RequireTwin { .. }
            | Self::JoinCopy { .. }
            | Self::Resume { .. } => Repetition::UntilSeen,
            Self::SeedAgain { .. } => Repetition::Remedy,
            Self::Checkpoint { .. } => Repetition::EverySecond,
            Self::Restored { step, .. } => step.repetition(),
            _ => Repetition::AtOnce,
        }
    }

    /// `Some` for a step that drops a copy.
    pub fn proof(&self) -> Option<&Proof> {
        match self {
            Self::Discard { proof, .. }
            | Self::DropLentCopy { proof, .. }
            | Self::DropCopy { proof } => Some(proof),
            Self::Restored { step, .. } => step.proof(),
            _ => None,
        }
    }

    /// What the step does, in words that may stand before "fails".
    pub fn title(&self) -> String {
        match self {
            Self::AllowContained => "allowing contained databases".into(),
            Self::TrustPartner { partner, .. } => {
                format!("importing the certificate of {}", partner.replica)
            }
            Self::ForgetPartner { partner, .. } => {
                format!("removing the certificate of {}", partner.replica)
            }
            Self::CreateLink { .. } => "creating the distributed availability group".into(),
            Self::JoinLink { .. } => "joining the distributed availability group".into(),
            Self::SetLinkMode { mode, .. } => {
                format!("making the distributed availability group {}", mode.keyword())
            }
            Self::SeedAgain { to, .. } => format!("seeding {to} again"),
            Self::DropLink { link, .. } => format!("dropping distributed AG {link}"),
            Self::StepDown { .. } => "becoming the follower".into(),
            Self::SetLinkAddresses { .. } => "updating distributed AG addresses".into(),
            Self::RequireTwin { .. } => "setting whether commits need the twin".into(),
            Self::JoinCopy { database, .. } => {
                format!("joining the restored {database} to the distributed AG")
            }
            Self::Promote { .. } => "failing over the distributed availability group".into(),
            Self::Resume { database, .. } => format!("resuming database {database}"),
            Self::Checkpoint { database } => format!("CHECKPOINT in database {database}"),
            Self::WriteMark { database, .. } => {
                format!("writing an extended property of database {database}")
            }
            Self::NoteMigrations { database, .. } => {
                format!("writing the history of migrations of database {database}")
            }
            Self::Restored { copy, step } => step.title(&copy.database),
            Self::Discard { proof, .. } | Self::DropCopy { proof } => {
                format!("dropping the copy of database {}", proof.copy.database)
            }
            Self::TakeOutCopy { database, .. } => {
                format!("removing the copy of {database} from the group")
            }
            Self::DropLentCopy { proof, .. } => {
                format!("dropping the rehearsal's copy of database {}", proof.copy.database)
            }
            Self::Managed(change) => change.title(),
            Self::CreateRunner { .. } | Self::PrepareRunner { .. } => {
                "creating the script login".into()
            }
            Self::DropRunner { .. } => "dropping the script login".into(),
            Self::KillSessions { .. } => "ending sessions".into(),
        }
    }
}

const LINK_PREFIX: &str = "quorate-";

/// The name of the link of an upgrade's attempt. Secondaries keep listing a link that was dropped,
/// so no name is used twice.
pub fn link_name(uid: &str, attempt: u32) -> GroupName {
    // A real UID is short and consists of plain characters, but a status can contain any text in
    // its place.
    let uid: String = uid.chars().filter(char::is_ascii_graphic).take(64).collect();
    let suffix = if attempt > 1 { format!("-{attempt}") } else { String::new() };
    GroupName::new(format!("{LINK_PREFIX}{uid}{suffix}"))
        .unwrap_or_else(|_| unreachable!("a name of plain letters"))
}

/// Whether any attempt of this upgrade has made the link.
pub fn is_link_of(uid: &str, link: &GroupName) -> bool {
    let suffix = link.as_str().strip_prefix(link_name(uid, 1).as_str());
    suffix.is_some_and(|suffix| {
        suffix.is_empty() || suffix.strip_prefix('-').is_some_and(|it| it.parse::<u32>().is_ok())
    })
}

/// Whether any upgrade has made the link.
pub fn is_link_of_upgrade(link: &GroupName) -> bool {
    let uid = link.as_str().strip_prefix(LINK_PREFIX).and_then(|rest| rest.get(..36));
    uid.is_some_and(|uid| {
        uid.chars().all(|c| c.is_ascii_hexdigit() || c == '-') && is_link_of(uid, link)
    })
}
