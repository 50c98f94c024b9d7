//! Read-only helpers about a group and its twin, shared by all decisions in this module.
//!
//! The *twin record* (`status.election.twin`) says which group leads. A *link* is the distributed
//! availability group (AG) between the two. In table `master.dbo.quorate_twin`, each operator
//! publishes a *row* with its twin record, and a *heartbeat* with its progress. The other operator
//! reads both over SQL.

use crate::{
    decide::{
        Observation,
        diagnose::View,
        distributed::{ClientSession, LinkFacts, Mark},
        observation::twin::{Given, Heartbeat, Learned, OwnInstance, Reading},
    },
    model::{
        DatabaseName, GroupName, Message, Mode, ReplicaName, Role, Slot, backup,
        name::hash,
        twin::{Card, LOGIN, TwinRecord, TwinState, link_number},
    },
};
use std::{collections::BTreeMap, time::Duration};

/// The state and heartbeat read from the twin's table `quorate_twin` count as current for this
/// long. The heartbeat is written and read every five seconds.
const MAX_READING_AGE: Duration = Duration::from_secs(15);

pub fn record(observation: &Observation) -> Option<&TwinRecord> {
    observation.record.as_ref()?.twin.as_deref()
}

/// Whether the group has a twin: `spec.twin` is set, or was removed while the status still records
/// the pairing.
pub fn is_involved(observation: &Observation) -> bool {
    observation.twin_spec().is_some()
        || record(observation).is_some_and(|record| record.state != TwinState::Alone)
}

/// Whether the group's twin state lets clients write. A new group that the spec names as first
/// leader may be replacing a lost group. So if it has the twin's connection card, it must contact
/// the twin before it creates any database.
pub fn takes_writes(observation: &Observation) -> bool {
    match (record(observation), observation.twin_spec()) {
        (Some(record), _) => record.state.takes_writes(),
        (None, Some(twin)) => {
            let is_first = twin.first_leader == observation.group.name
                && (observation.twin.given == Given::Missing || observation.is_importing());
            (observation.has_had_databases() || is_first) && !is_successor(observation)
        }
        (None, None) => true,
    }
}

/// Whether this group is a re-created first leader (`spec.twin.firstLeader`) whose twin has taken
/// over the lead.
fn is_successor(observation: &Observation) -> bool {
    let theirs = observation.twin.reading.as_ref().and_then(|reading| reading.row.record.as_ref());
    observation.twin_spec().is_some_and(|spec| spec.first_leader == observation.group.name)
        && theirs.is_some_and(|theirs| {
            theirs.twin == observation.group.name
                && theirs.state.leads()
                && theirs.state != TwinState::Alone
        })
}

/// The latest connection card (address, CA, password hash) that the twin itself has published. A
/// copy cached on the instances is ignored once a user has put a different card into the Secret.
pub fn learned(observation: &Observation) -> Option<Learned> {
    let given = match &observation.twin.given {
        Given::Card(card) => Some(hash(&serde_json::to_string(card).unwrap_or_default())),
        _ => None,
    };
    let primary = observation.primary_name().and_then(|name| observation.twin.instances.get(name));
    let rows = primary
        .into_iter()
        .chain(observation.twin.instances.values())
        .filter_map(|instance| instance.row.as_ref());
    let mut stored = rows.filter_map(|row| row.learned.as_ref());
    let stored = stored.find(|learned| given.as_ref().is_none_or(|given| *given == learned.after));
    let Some(reading) = &observation.twin.reading else { return stored.cloned() };
    let after = given.or_else(|| Some(stored?.after.clone())).unwrap_or_default();
    Some(Learned { after, card: reading.row.card.clone() })
}

/// The twin's connection card (address, CA, password hash) to use: the one that the twin itself
/// published, or else the one in the user's Secret.
pub fn card(observation: &Observation) -> Option<Card> {
    match (learned(observation), &observation.twin.given) {
        (Some(learned), _) => Some(learned.card),
        (None, Given::Card(card)) => Some(card.clone()),
        (None, _) => None,
    }
}

/// The state and heartbeat that the twin publishes in `master.dbo.quorate_twin`, if the last query
/// of that table succeeded and is recent.
pub fn reading(observation: &Observation) -> Option<&Reading> {
    let reading = observation.twin.reading.as_ref()?;
    (observation.twin.silence.is_none() && reading.age <= MAX_READING_AGE).then_some(reading)
}

/// Why the two groups cannot be twins.
pub fn refused(observation: &Observation) -> Option<Message> {
    let spec = observation.twin_spec()?;
    let card = card(observation)?;
    let own = &observation.group.name;
    let name = card.name;
    let secret = &spec.card;
    if name == *own {
        return Some(Message::with_remedy(
            format!(
                "the card in Secret {secret} is also named {own}, but twins need different names"
            ),
            "put the other group's card there",
        ));
    }
    if let Some(record) = record(observation).filter(|record| record.state != TwinState::Alone) {
        let known = &record.twin;
        return (*known != name).then(|| {
            Message::with_remedy(
                format!("Secret {secret} has the card of {name}, but the twin is {known}"),
                format!("put the card of {known} there"),
            )
        });
    }
    let first = spec.first_leader == *own;
    let row = reading(observation).map(|reading| &reading.row);
    if !first && spec.first_leader != name || row.is_some_and(|row| row.first == first) {
        return Some(Message::with_remedy(
            format!("spec.twin.firstLeader must be the same on both sides, {own} or {name}"),
            "remove spec.twin where it is wrong, and add it again",
        ));
    }
    let follows = row.is_some_and(|row| row.record.is_some()) || !first;
    let has_data = record(observation).is_none() && follows && observation.has_had_databases();
    has_data.then(|| match is_successor(observation) {
        true => Message::with_remedy(
            format!(
                "{name} leads, so Service {own}-rw is closed, and {own} has databases of its own"
            ),
            "save what was written here, then delete this group and its volumes and reapply it",
        ),
        false => Message::with_remedy(
            format!("{own} would follow {name}, and {own} has databases of its own"),
            "remove spec.twin, or delete this group and its volumes and reapply it",
        ),
    })
}

/// The databases on a primary that an upgrade has marked as superseded, each with the name of that
/// upgrade.
pub fn superseded(own: &OwnInstance) -> impl Iterator<Item = (&DatabaseName, String)> {
    own.facts.databases.keys().filter_map(|name| {
        let mark = own.facts.marks(name)?.of(Mark::Superseded)?;
        Some((name, mark.chars().take_while(char::is_ascii_graphic).take(40).collect()))
    })
}

/// A view of a group that has been paired with a twin: the observation of this reconcile, and the
/// twin record, which says which twin leads.
#[derive(Clone, Copy)]
pub struct Pair<'a> {
    pub view: View<'a>,
    pub observation: &'a Observation,
    pub record: &'a TwinRecord,
}

impl<'a> Pair<'a> {
    pub fn of(view: &View<'a>) -> Option<Self> {
        let record = view.record.twin.as_deref()?;
        Some(Self { view: *view, observation: view.observation, record })
    }

    pub fn observed(observation: &'a Observation) -> Option<Self> {
        Self::of(&View::of(observation)?)
    }

    /// The name of this group.
    pub fn name(&self) -> &'a GroupName {
        &self.observation.group.name
    }

    pub fn primary(&self) -> &'a ReplicaName {
        self.view.record.primary()
    }

    pub fn leads(&self) -> bool {
        self.record.state.leads()
    }

    pub fn is_following(&self) -> bool {
        self.record.state == TwinState::Following
    }

    pub fn has_twin(&self) -> bool {
        self.record.state != TwinState::Alone
    }

    /// This group's primary, if no election is running and the primary serves.
    pub fn own(&self) -> Option<&'a OwnInstance> {
        let serves = self.view.record.is_settled() && self.view.primary_serves();
        let own = self.observation.twin.instances.get(self.primary())?;
        (serves && own.facts.leads()).then_some(own)
    }

    /// Like [`Self::own`], but only if the primary was probed in this reconcile, after the last
    /// statement sent to it. New statements must be planned from such a probe.
    pub fn fresh_primary(&self) -> Option<&'a OwnInstance> {
        self.own().filter(|own| own.is_fresh)
    }

    /// The distributed AGs between the twins that exist on the primary. Each comes with the counter
    /// `n` from its name `quorate_twin_<n>`, the name, and its state.
    pub fn links(&self) -> impl Iterator<Item = (i64, &'a GroupName, &'a LinkFacts)> + use<'a> {
        let links = self.own().into_iter().flat_map(|own| &own.facts.links);
        links.filter_map(|(name, link)| Some((link_number(name)?, name, link)))
    }

    /// The current distributed AG between the twins, as named in the twin record, if it exists on
    /// the primary.
    pub fn link(&self) -> Option<(&'a GroupName, &'a LinkFacts)> {
        self.links()
            .find(|(number, ..)| *number == self.record.link)
            .map(|(_, name, link)| (name, link))
    }

    /// Whether this group has `role` in the current distributed AG.
    pub fn has_role(&self, role: Role) -> bool {
        self.link().is_some_and(|(_, link)| link.role == role)
    }

    pub fn is_connected(&self) -> bool {
        self.link().is_some_and(|(_, link)| match link.role {
            Role::Primary => {
                link.members.get(&self.record.twin).is_some_and(|twin| twin.connected == Some(true))
            }
            Role::Secondary => link.connected,
            Role::Resolving => false,
        })
    }

    /// Whether this group leads a synchronous distributed AG, and the follower has every
    /// acknowledged commit.
    pub fn is_synchronized(&self) -> bool {
        self.link().is_some_and(|(_, link)| {
            let has =
                |name| link.databases.get(name).is_some_and(|copy| copy.state == "SYNCHRONIZED");
            self.is_connected() && link.has_mode(Mode::Synchronous) && self.databases().all(has)
        })
    }

    /// The databases of the group, as its primary knows them.
    pub fn databases(&self) -> impl Iterator<Item = &'a DatabaseName> + use<'a> {
        self.view.primary().into_iter().flat_map(|own| own.databases.keys())
    }

    pub fn has_databases(&self) -> bool {
        self.databases().next().is_some()
    }

    /// The twin record that the other group publishes, if it was read recently and the two groups
    /// name each other.
    pub fn twin_record(&self) -> Option<&'a TwinRecord> {
        let row = &reading(self.observation)?.row;
        row.record.as_ref().filter(|theirs| {
            row.card.name == self.record.twin && theirs.twin == self.observation.group.name
        })
    }

    /// The other group's twin record and heartbeat. A recent heartbeat shows that the other group
    /// has a serving primary and a running operator.
    pub fn twin_heartbeat(&self) -> Option<(&'a TwinRecord, &'a Heartbeat)> {
        let reading =
            reading(self.observation).filter(|reading| reading.heartbeat_age <= MAX_READING_AGE)?;
        self.twin_record().zip(reading.heartbeat.as_ref())
    }

    /// The other twin's heartbeat, if that twin's state (such as Leading) passes the predicate
    /// `state`, and both twins agree on the era and the distributed AG.
    pub fn heartbeat_if(&self, state: impl Fn(TwinState) -> bool) -> Option<&'a Heartbeat> {
        let (theirs, heartbeat) = self.twin_heartbeat()?;
        (state(theirs.state) && theirs.era == self.record.era && theirs.link == self.record.link)
            .then_some(heartbeat)
    }

    /// The other twin's heartbeat, if that twin is in `state`. See [`Self::heartbeat_if`].
    pub fn twin_is(&self, state: TwinState) -> Option<&'a Heartbeat> {
        self.heartbeat_if(|theirs| theirs == state)
    }

    /// Whether the twin is known to run as the leader, by its heartbeat or by a connected
    /// distributed AG.
    pub fn twin_runs(&self) -> bool {
        let leads = self.twin_record().is_none_or(|theirs| theirs.state.leads());
        leads
            && (self.twin_heartbeat().is_some()
                || self.has_role(Role::Secondary) && self.is_connected())
    }

    /// The sessions on the primary by session ID, except those of Quorate's twin and backup logins.
    /// These are the clients that the fence (a logon trigger) is meant to keep out.
    pub fn writers(&self) -> BTreeMap<i64, &'a ClientSession> {
        let sessions = self.own().into_iter().flat_map(|own| &own.facts.sessions);
        let others = sessions
            .filter(|(_, session)| ![LOGIN, backup::LOGIN].contains(&session.login.as_str()));
        others.map(|(id, session)| (*id, session)).collect()
    }

    /// Whether the logon trigger on the primary refuses new client sessions.
    pub fn is_fenced(&self) -> bool {
        self.fresh_primary()
            .is_some_and(|own| own.facts.fence.as_ref().is_some_and(|fence| fence.enabled))
    }

    /// Whether no client can commit any more: the logon trigger refuses new sessions, and every
    /// remaining session is rolling back.
    pub fn is_quiesced(&self) -> bool {
        let is_closed = self.is_fenced() || self.fresh_primary().is_some() && !self.has_databases();
        is_closed && self.writers().values().all(|session| session.rolling_back)
    }

    /// The name of the upgrade that has switched this group's users to a new version, or is about
    /// to.
    pub fn superseded_by(&self) -> Option<String> {
        match &self.observation.upgrade {
            Some(upgrade) if upgrade.slot == Slot::Production && upgrade.switched => {
                Some(upgrade.name.clone())
            }
            _ => Some(superseded(self.own()?).next()?.1),
        }
    }

    /// Whether this group is a stage whose databases an upgrade is dropping for another attempt.
    pub fn is_being_emptied(&self) -> bool {
        self.observation.upgrade.as_ref().is_some_and(|upgrade| upgrade.emptying)
    }

    /// Whether this group has been in its current twin state, such as Following, for at least
    /// `time`.
    pub fn has_lasted(&self, time: Duration) -> bool {
        // The absolute difference is used, so that setting the clock back cannot prolong a
        // handover, during which clients are locked out.
        u128::from(self.observation.at.abs_diff(self.record.since)) >= time.as_millis()
    }

    pub fn to(&self, state: TwinState) -> TwinRecord {
        self.record.to(state, self.observation.at)
    }
}
