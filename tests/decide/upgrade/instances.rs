//! The effect of each SQL step of an upgrade on the instances of the model.

use super::world::{PRODUCTION, SIDES, STAGE, World};
use quorate_policy::decide::distributed::Peer;
use quorate_policy::decide::distributed::{DropAs, Instance, LinkStep, Mark, Marks, trust_of};
use std::collections::BTreeSet;

impl World {
    pub fn place(&self, at: &Instance) -> (usize, usize) {
        let side = SIDES.iter().position(|name| at.group.as_str() == *name).unwrap();
        let ordinal = at.replica.ordinal() as usize;
        (side, ordinal)
    }

    /// Sends a step with its conditions. `false`: the instance refuses it or is down.
    pub fn tell(&mut self, at: &Instance, step: &LinkStep) -> bool {
        let (side, ordinal) = self.place(at);
        if !self.sides[side].nodes[ordinal].up {
            return false;
        }
        let leads = self.sides[side].primary == ordinal;
        match step {
            LinkStep::TrustPartner { partner, .. } => {
                self.trusts(side, ordinal).insert(key_of(partner));
            }
            LinkStep::CreateLink { link, .. } | LinkStep::JoinLink { link, .. } => {
                if !leads {
                    return false;
                }
                self.sides[side].link = Some(link.clone());
                if matches!(step, LinkStep::JoinLink { .. }) {
                    self.seeding = Some(5_000);
                }
            }
            LinkStep::SetLinkMode { .. } => self.sides[side].synchronous = leads,
            LinkStep::DropLink { link, .. }
                if !leads || self.sides[side].link.as_ref() != Some(link) => {}
            LinkStep::DropLink { as_what: DropAs::Leading, .. } => {
                if side == STAGE && !self.promoted {
                    return false;
                }
                self.sides[side].link = None;
            }
            LinkStep::DropLink { as_what, .. } => {
                if *as_what == DropAs::Abandoned {
                    if side != STAGE || self.promoted {
                        return false;
                    }
                    if self.has_databases(STAGE) {
                        self.sides[side].restoring = Some(true);
                    } else {
                        // The seeding ends with its link.
                        self.seeding = None;
                    }
                }
                self.sides[side].link = None;
            }
            LinkStep::Discard { mark, .. } => return self.discard(side, ordinal, mark.as_ref()),
            LinkStep::Promote { .. } => return leads && side == STAGE && self.promote(),
            LinkStep::Checkpoint { .. } | LinkStep::NoteMigrations { .. } => return leads,
            LinkStep::Resume { .. } => self.sides[side].suspended = false,
            LinkStep::WriteMark { mark, value, .. } => {
                return leads && self.mark(side, *mark, value);
            }
            LinkStep::KillSessions { .. } if side == STAGE => self.stage_session &= !leads,
            LinkStep::KillSessions { sessions, .. } => {
                self.sessions.retain(|id, _| !sessions.contains_key(id))
            }
            LinkStep::TakeOutCopy { .. }
            | LinkStep::DropLentCopy { .. }
            | LinkStep::CreateRunner { lent: true, .. } => {
                return self.tell_lent(at, step);
            }
            LinkStep::CreateRunner { .. } => return self.create_runner(side, leads),
            LinkStep::DropRunner { .. } => {
                self.runner &= !leads;
                self.lent.runner.take_if(|at| *at == ordinal);
            }
            LinkStep::ForgetPartner { partner, .. } => {
                self.trusts(side, ordinal).remove(&key_of(partner));
            }
            LinkStep::StepDown { .. }
            | LinkStep::SeedAgain { .. }
            | LinkStep::SetLinkAddresses { .. }
            | LinkStep::RequireTwin { .. }
            | LinkStep::JoinCopy { .. }
            | LinkStep::DropCopy { .. } => unreachable!("a step of twins"),
            LinkStep::Restored { .. } => unreachable!("this model has the link"),
            LinkStep::AllowContained => unreachable!("no instance of this model has the option"),
            LinkStep::PrepareRunner { .. } | LinkStep::Managed(_) => {}
        }
        true
    }

    /// SQL Server refuses the promotion while production still leads the link and is connected.
    fn promote(&mut self) -> bool {
        if self.has_link(PRODUCTION) {
            return false;
        }
        (self.sides[STAGE].writable, self.sides[STAGE].suspended) = (true, true);
        self.promoted = true;
        true
    }

    fn trusts(&mut self, side: usize, ordinal: usize) -> &mut BTreeSet<String> {
        &mut self.sides[side].nodes[ordinal].trusts
    }

    fn create_runner(&mut self, side: usize, leads: bool) -> bool {
        self.runner |= leads && self.sides[side].marks.stage.is_some();
        self.waiting.take_if(|_| self.runner);
        self.runner
    }

    fn mark(&mut self, side: usize, mark: Mark, value: &str) -> bool {
        let marks = &mut self.sides[side].marks;
        let place = match mark {
            Mark::Barrier => &mut marks.barrier,
            Mark::Stage => &mut marks.stage,
            Mark::Completion => &mut marks.completion,
            Mark::Superseded => &mut marks.superseded,
        };
        if self.sides[side].writable && place.as_deref() != Some(value) {
            *place = Some(value.into());
            self.sides[side].commits.insert(self.next);
            self.next += 1;
        }
        self.sides[side].writable
    }

    /// Drops the copy of one instance. When the last copy is gone, the stage is as it was before
    /// the upgrade.
    fn discard(&mut self, side: usize, ordinal: usize, mark: Option<&String>) -> bool {
        let stage = &mut self.sides[side];
        let leads = stage.primary == ordinal;
        let may = match mark {
            Some(_) => {
                side == STAGE && leads && self.promoted && stage.marks.stage.as_ref() == mark
            }
            None => stage.restoring.is_some_and(|all| all || !leads),
        };
        if side == PRODUCTION || !may || stage.link.is_some() {
            return false;
        }
        stage.restoring = stage.restoring.or(Some(false));
        stage.nodes[ordinal].discarded = true;
        if stage.nodes.iter().all(|node| node.discarded) {
            stage.nodes.iter_mut().for_each(|node| node.discarded = false);
            (stage.restoring, stage.writable, stage.suspended, stage.synchronous) =
                (None, false, false, false);
            (stage.commits, stage.marks) = (BTreeSet::new(), Marks::default());
            (self.seeding, self.promoted) = (None, false);
        }
        true
    }
}

fn key_of(partner: &Peer) -> String {
    trust_of(&partner.site, &partner.replica)
}
