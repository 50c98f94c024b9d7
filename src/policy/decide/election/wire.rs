//! Converts an [`Election`] to its written form and back.

use super::{Cause, Election, Leadership, OldPrimary, Phase};
use crate::model::{ReplicaName, SequenceNumber, election::WrittenElection};
use std::{
    collections::{BTreeMap, BTreeSet},
    convert::identity,
    error::Error,
};

impl From<Election> for WrittenElection {
    fn from(election: Election) -> Self {
        let primary = election.primary().to_string();
        let state = election.state().into();
        let (unsettled, old_primary, number, last) = match election.phase {
            Phase::Open { last, unsettled, old_primary } => {
                (unsettled.is_some(), Some(old_primary), None, last)
            }
            Phase::Elected { number, last, old_primary, .. } => {
                (true, Some(old_primary), number, last)
            }
            Phase::Settled(last) => (false, None, None, last),
        };
        let Cause { planned, request, from, target, forced, again, unhealthy } = election.cause;
        let text = |name: ReplicaName| name.to_string();
        Self {
            epoch: election.epoch.cast_signed(),
            serial: Some(election.serial.cast_signed()).filter(|serial| *serial > 0),
            former_primaries: by_text(election.former_primaries, identity),
            changing_voters: election.changing_voters.into_iter().map(text).collect(),
            group_id: election.group_id,
            volumes: by_text(election.volumes, identity),
            progress: election.progress,
            state,
            previous: unsettled.then(|| text(last.primary)),
            primary,
            process: last.process,
            old_primary: old_primary.map(|old| old.to_string()),
            number: number.map(|number| number.0),
            followers: last.followers.into_iter().map(text).collect(),
            refused: by_text(election.refused, |number| number.0),
            voters: election.voters.into_iter().map(text).collect(),
            commit_quorum: election.commit_quorum.cast_signed(),
            bootstrapping: election.bootstrapping,
            planned,
            request,
            from: from.map(text),
            target: target.map(text),
            forced,
            again,
            unhealthy,
            left_behind: by_text(election.left_behind, u64::cast_signed),
            resumable: election.resumable.into_iter().map(text).collect(),
            suspended: election.suspended.into_iter().map(text).collect(),
            partial_copies: by_text(election.partial_copies, |copies| copies),
            starts_endpoint_first: election.starts_endpoint_first,
            follows_primary: election.follows_primary,
            times: election.times,
            twin: election.twin,
            cloned: election.cloned,
            cutover: election.cutover,
            role: election.role,
            awaited_tail: election.awaited_tail,
            candidates: election.candidates.into_iter().map(text).collect(),
            restarted: election.restarted,
            retirement: election.retirement,
            removed: by_text(election.removed, identity),
            ..Self::default()
        }
    }
}

/// Rewrites a record of format 1, which always has `primaryStandsDown`. That format counts its
/// voters in another way, so no replica is promoted on the strength of its count: unless the
/// candidate is primary already, they are counted again.
fn from_format_1(mut wire: WrittenElection) -> WrittenElection {
    let Some(stands_down) = wire.primary_stands_down else { return wire };
    wire.left_behind.extend(wire.apart.take().unwrap_or_default());
    if wire.state == "Settled" {
        return wire;
    }
    let old_primary = match wire.state.as_str() {
        "Open" if stands_down && wire.planned && wire.previous.is_none() => OldPrimary::HandsOver,
        "Elected" if wire.previous.is_none() => OldPrimary::AtRest,
        _ => OldPrimary::CutOff,
    };
    wire.old_primary = Some(old_primary.to_string());
    wire.followers.extend(wire.previous_followers.take().unwrap_or_default());
    wire.number = wire.number.filter(|_| wire.forced.is_some());
    // Void also stands for a record that was older than the instances, as after
    // [`Election::raised`].
    if ["Void", "Elected"].contains(&wire.state.as_str()) {
        wire.state = "Elected".into();
        wire.previous.get_or_insert_with(|| wire.primary.clone());
    }
    wire
}

/// Before format 5 a record does not list the primary from which its election cuts the voters off.
fn with_former_primary(mut wire: WrittenElection) -> WrittenElection {
    let is_cut_off = wire.old_primary == Some(OldPrimary::CutOff.to_string());
    if wire.serial.is_none() && is_cut_off && !wire.bootstrapping {
        let name = wire.previous.clone().unwrap_or_else(|| wire.primary.clone());
        wire.former_primaries.entry(name).or_insert(wire.process.clone().unwrap_or_default());
    }
    wire
}

type Wrong = Box<dyn Error>;

fn by_text<T, U>(map: BTreeMap<ReplicaName, T>, write: fn(T) -> U) -> BTreeMap<String, U> {
    map.into_iter().map(|(name, value)| (name.to_string(), write(value))).collect()
}

fn by_name<T, U>(
    map: BTreeMap<String, T>,
    read: fn(T) -> Result<U, Wrong>,
) -> Result<BTreeMap<ReplicaName, U>, Wrong> {
    map.into_iter().map(|(name, value)| Ok((ReplicaName::new(name)?, read(value)?))).collect()
}

fn names(texts: impl IntoIterator<Item = String>) -> Result<BTreeSet<ReplicaName>, Wrong> {
    texts.into_iter().map(|text| Ok(ReplicaName::new(text)?)).collect()
}

impl TryFrom<WrittenElection> for Election {
    type Error = Wrong;

    fn try_from(wire: WrittenElection) -> Result<Self, Wrong> {
        let wire = with_former_primary(from_format_1(wire));
        let name = |text: String| ReplicaName::new(text);
        let primary = name(wire.primary)?;
        let previous = wire.previous.map(name).transpose()?;
        let last = Leadership {
            primary: previous.clone().unwrap_or_else(|| primary.clone()),
            process: wire.process,
            followers: names(wire.followers)?,
        };
        let old_primary = wire.old_primary.map(|old| old.parse()).transpose()?;
        let phase = match (wire.state.as_str(), previous, old_primary) {
            ("Open", previous, Some(old_primary)) => {
                Phase::Open { unsettled: previous.map(|_| primary), last, old_primary }
            }
            ("Elected", Some(_), Some(old_primary)) => Phase::Elected {
                candidate: primary,
                number: wire.number.map(SequenceNumber),
                last,
                old_primary,
            },
            ("Settled", None, _) => Phase::Settled(last),
            _ => return Err("its state contradicts fields previous and oldPrimary".into()),
        };
        let from = wire.from.map(name).transpose()?;
        let target = wire.target.map(name).transpose()?;
        Ok(Self {
            epoch: wire.epoch.try_into()?,
            serial: wire.serial.unwrap_or_default().try_into()?,
            former_primaries: by_name(wire.former_primaries, Ok)?,
            changing_voters: names(wire.changing_voters)?,
            group_id: wire.group_id,
            volumes: by_name(wire.volumes, Ok)?,
            progress: wire.progress,
            phase,
            voters: names(wire.voters)?,
            commit_quorum: wire.commit_quorum.try_into()?,
            bootstrapping: wire.bootstrapping,
            cause: Cause {
                planned: wire.planned,
                request: wire.request,
                from,
                target,
                forced: wire.forced,
                again: wire.again,
                unhealthy: wire.unhealthy,
            },
            refused: by_name(wire.refused, |number| Ok(SequenceNumber(number)))?,
            left_behind: by_name(wire.left_behind, |epoch| Ok(epoch.try_into()?))?,
            resumable: names(wire.resumable)?,
            suspended: names(wire.suspended)?,
            partial_copies: by_name(wire.partial_copies, Ok)?,
            starts_endpoint_first: wire.starts_endpoint_first,
            follows_primary: wire.follows_primary,
            times: wire.times,
            twin: wire.twin,
            cloned: wire.cloned,
            cutover: wire.cutover,
            role: wire.role,
            awaited_tail: wire.awaited_tail,
            candidates: names(wire.candidates)?,
            restarted: wire.restarted,
            retirement: wire.retirement,
            removed: by_name(wire.removed, Ok)?,
        })
    }
}
