//! Which line of backups a group writes to, and which ones a restore reads.

use super::{
    chain::{Chain, second},
    due::{BackupHistory, Primary},
    receipt::{Receipt, StoredObject, short},
};
use crate::{
    decide::diagnose::list,
    model::{
        GroupName, GroupRole, Message,
        group_role::RoleRecord,
        line::{Line, LineNote, LineRecord, Owner, Predecessor, Retirement},
    },
};
use jiff::{SignedDuration, Timestamp};
use std::{cmp::Reverse, collections::BTreeMap};

/// The folder of the records, in that of the group.
pub const RECORDS: &str = "lines";
/// So many lines are named in a message, and in the status.
pub const MAX_LINES: usize = 10;
/// A line without a backup for so long is no longer written: the longest interval is an hour.
const INACTIVE_LINE_THRESHOLD: SignedDuration = SignedDuration::from_hours(2);

/// The lines that a restore may read, the newest first, each with the last moment that it may take
/// from there.
pub type History = Vec<(String, Option<Timestamp>)>;

/// All lines in the folder of a group.
#[derive(Clone, Debug, Default)]
pub struct Lines(BTreeMap<String, Line>);

impl Lines {
    pub fn entry(&mut self, name: &str) -> &mut Line {
        self.0.entry(name.into()).or_insert_with(|| Line { name: name.into(), ..Line::default() })
    }

    pub fn add_record(&mut self, name: &str, record: LineRecord) {
        let line = self.entry(name);
        line.record = Some(record);
        line.is_withheld = false;
    }

    pub fn add_note(&mut self, name: &str, note: LineNote) {
        let line = self.entry(name);
        match note {
            LineNote::Retirement(new) => line.retirement = line.retirement.max(Some(new)),
            LineNote::Predecessor(new) => line.predecessor = Some(new),
        }
    }

    /// The note that a line lacks while its group has this role. `predecessor` is the group that
    /// its `spec.stageOf` names.
    pub fn missing_note(
        &self,
        name: &str,
        role: RoleRecord,
        predecessor: Option<&GroupName>,
    ) -> Option<LineNote> {
        let line = self.get(name)?;
        let since = Timestamp::from_second(role.since).ok()?;
        let is_retired = role.is_left();
        if is_retired != line.retired().is_some() {
            // The latest note counts, also if a clock was set back.
            let after_last = line.retirement.map(|last| last.since + SignedDuration::from_secs(1));
            let since = after_last.map_or(since, |earliest| earliest.max(since));
            return Some(LineNote::Retirement(Retirement { since, is_retired }));
        }
        let group = predecessor.filter(|_| role.name == GroupRole::Production)?;
        // A retired line is of an earlier stage of this name.
        let history = self.ancestry(Some(line));
        let is_own = |other: &&Line| {
            other.namespace() == line.namespace()
                || history.iter().any(|(name, _)| *name == other.name)
        };
        let own = || self.0.values().filter(is_own).filter(|other| other.retired().is_none());
        if own()
            .any(|line| line.predecessor.as_ref().is_some_and(|earlier| earlier.group == *group))
        {
            return None;
        }
        // A group that was restored since its switch has its role for a shorter time.
        let began = own().filter_map(Line::began).min();
        let until = began.map_or(since, |began| second(began).min(since));
        Some(LineNote::Predecessor(Predecessor { group: group.clone(), until }))
    }

    /// When users left the newest line of a namespace. `None`: they did not, or it has none.
    pub fn left(&self, namespace: &str) -> Option<Timestamp> {
        self.last_in(namespace)?.retired()
    }

    /// Whether the store has this line, and the namespace has no backups in a later one.
    pub fn ends_with(&self, namespace: &str, name: &str) -> bool {
        let is_later = |line: &Line, named: &Line| {
            line.namespace() == Some(namespace)
                && line.written.is_some()
                && number(line) > number(named)
        };
        self.get(name).is_some_and(|named| !self.0.values().any(|line| is_later(line, named)))
    }

    /// The line that a namespace began last.
    pub fn last_in(&self, namespace: &str) -> Option<&Line> {
        let own = self.0.values().filter(|line| line.namespace() == Some(namespace));
        own.max_by_key(|line| number(line))
    }

    /// The lines whose logins count for a history, the newest first: those that took over from it after
    /// it had ended, and then its own.
    pub fn with_successors(&self, history: &History) -> History {
        let Some(last) = history.first().and_then(|(name, _)| self.get(name)) else {
            return history.clone();
        };
        let mut later = self.newest();
        later.retain(|line| {
            line.namespace() == last.namespace()
                && line.began() > last.last_written().max(last.began())
                && self.ancestry(Some(line)).iter().any(|(name, _)| *name == last.name)
        });
        later.iter().map(|line| (line.name.clone(), None)).chain(history.clone()).collect()
    }

    /// The group that had the users before a history began, and the namespace of both.
    pub fn predecessor(&self, history: &History) -> Option<(String, Predecessor)> {
        let mut lines = history.iter().filter_map(|(name, _)| self.get(name));
        lines.find_map(|line| Some((line.namespace()?.into(), line.predecessor.clone()?)))
    }

    /// The history of the group of this namespace that users left at `until`.
    pub fn before(&self, namespace: &str, until: Timestamp) -> History {
        let mut all = self.newest();
        all.retain(|line| line.namespace().is_none_or(|its| its == namespace));
        all.retain(|line| line.began().is_some_and(|began| began <= until));
        let last = last_of(&all, follows).first().copied().filter(|line| !line.is_withheld);
        let until = last.and_then(Line::retired).map_or(until, |retired| retired.min(until));
        let limited = |(name, its): (String, Option<Timestamp>)| {
            (name, Some(its.map_or(until, |its| its.min(until))))
        };
        self.ancestry(last).into_iter().map(limited).collect()
    }

    /// The lines of the group that users left at `until`. There are none if a group of this name
    /// has had users since.
    pub fn given_up(&self, namespace: &str, until: Timestamp) -> Vec<&Line> {
        let mut all = self.newest();
        all.retain(|line| line.namespace() == Some(namespace));
        let has_had_users = |line: &&Line| match line.retirement {
            Some(last) => !last.is_retired && last.since > until,
            None => line.began().is_none_or(|began| began > until),
        };
        if all.iter().any(has_had_users) { Vec::new() } else { all }
    }

    /// Takes one object of a listing of the group's folder.
    pub fn add_object(&mut self, object: &StoredObject) {
        let [line, _, name] = *object.name.split('/').collect::<Vec<_>>() else { return };
        let Some(at) = (StoredObject { name: name.into(), ..*object }).written() else { return };
        let line = self.entry(line);
        line.written =
            Some(line.written.map_or((at, at), |(first, last)| (first.min(at), last.max(at))));
    }

    pub fn get(&self, name: &str) -> Option<&Line> {
        self.0.get(name)
    }

    pub fn have_backups(&self) -> bool {
        self.0.values().any(|line| line.written.is_some())
    }

    /// All lines, the most recently written first.
    pub fn newest(&self) -> Vec<&Line> {
        let mut all: Vec<_> = self.0.values().collect();
        all.sort_by_key(|line| Reverse(line.last_written().or(line.began())));
        all
    }

    /// The line that this object began last.
    pub fn own(&self, owner: &Owner) -> Option<&Line> {
        self.0.values().filter(|line| line.is_of(owner)).max_by_key(|line| number(line))
    }

    pub fn next_number(&self) -> u32 {
        // The numbers of withheld records are not known.
        let withheld = self.0.values().filter(|line| line.is_withheld).count() as u32;
        let highest = self.0.values().map(number).max().unwrap_or_default();
        highest.saturating_add(withheld).saturating_add(1)
    }

    /// A line with a withheld record that may be meant in place of the `chosen` one. One that ended
    /// before this namespace began the chosen one is not.
    pub fn in_doubt(&self, chosen: Option<&Line>, namespace: &str) -> Option<&Line> {
        let is_foreign = chosen.and_then(Line::namespace).is_some_and(|its| its != namespace);
        let began = chosen.and_then(Line::began);
        let mut withheld = self.0.values().filter(|line| line.is_withheld);
        withheld.find(|line| is_foreign || line.written.is_some() && line.last_written() >= began)
    }

    /// What a restore for this object reads. `is_standing`: its manifest is meant for every later
    /// disaster, too. Errors: a sentence that lists the lines.
    pub fn history(
        &self,
        owner: &Owner,
        named: Option<&str>,
        is_standing: bool,
    ) -> Result<History, Message> {
        // A retired line is read to its end if the user names it, or if this group writes it.
        let whole = |line: Option<&Line>| {
            let mut history = self.ancestry(line);
            history.iter_mut().take(1).for_each(|(_, until)| *until = None);
            history
        };
        let Some(name) = named else {
            let line = self.meant(owner)?;
            let is_foreign =
                |line: &&Line| line.namespace().is_some_and(|it| it != owner.namespace);
            if let Some(foreign) = line.filter(is_foreign).filter(|_| is_standing) {
                return Err(Message::with_remedy(
                    format!(
                        "namespace {} has no backups, but there is line {foreign}",
                        owner.namespace
                    ),
                    format!("to copy its data, set restoreFrom.line to \"{}\"", foreign.name),
                ));
            }
            let is_own = line.is_some_and(|line| line.is_of(owner));
            return Ok(if is_own { whole(line) } else { self.ancestry(line) });
        };
        let Some(line) = self.get(name) else {
            return Err(Message::with_remedy(
                format!("there is no backup line {name}"),
                format!(
                    "correct restoreFrom.line (--line) or store.path; lines found: {}",
                    listed(&self.newest())
                ),
            ));
        };
        let mut later = self.newest();
        later
            .retain(|other| other.namespace() == Some(&owner.namespace) && other.written.is_some());
        later.retain(|other| {
            other.parent().is_some_and(|parent| parent.line == name)
                && other.began() > line.last_written()
        });
        if is_standing && !later.is_empty() {
            return Err(Message::with_remedy(
                format!(
                    "backup line {name} continues in {}, so the setting may be left over from an \
                     earlier restore",
                    listed(&later)
                ),
                "remove restoreFrom.line, or reapply the group without orCreate",
            ));
        }
        Ok(whole(Some(line)))
    }

    /// The object's own line, or else the one line of its namespace that no other has followed.
    /// Lines of other namespaces count only if it has none.
    fn meant(&self, owner: &Owner) -> Result<Option<&Line>, Message> {
        if let Some(own) = self.own(owner) {
            return Ok(Some(own));
        }
        let is_here = |line: &Line| line.namespace() == Some(&owner.namespace);
        let mut all = self.newest();
        all.retain(|line| line.written.is_some());
        if all.iter().any(|line| is_here(line)) {
            all.retain(|line| is_here(line) || line.record.is_none());
        } else if self.0.values().any(is_here) && all.iter().any(|line| line.record.is_some()) {
            return Err(format!(
                "namespace {} has no backups left; to restore another group's data, set \
                 restoreFrom.line (--line) to one of {}",
                owner.namespace,
                listed(&all)
            )
            .into());
        }
        // A line without a record may be ours. That another namespace has begun one since does not
        // end it.
        let is_foreign = |later: &Line, earlier: &Line| {
            earlier.record.is_none() && later.record.is_some() && !is_here(later)
        };
        match last_of(&all, |later, earlier| follows(later, earlier) && !is_foreign(later, earlier))
            .as_slice()
        {
            [] => Ok(None),
            [one] => Ok(Some(one)),
            several => Err(Message::with_remedy(
                "several backup lines match",
                format!("set restoreFrom.line (--line) to one of {}", listed(several)),
            )),
        }
    }

    /// A line, those that served its namespace before it, and what it shares with the line of which
    /// it is a copy.
    fn ancestry(&self, line: Option<&Line>) -> History {
        let mut history = History::new();
        let mut next = line.map(|line| (line, None));
        while let Some((line, until)) =
            next.filter(|(line, _)| history.iter().all(|(name, _)| *name != line.name))
        {
            // A retired group goes on taking backups, which lack what users wrote elsewhere.
            history.push((line.name.clone(), until.into_iter().chain(line.retired()).min()));
            let parent =
                line.parent().and_then(|parent| Some((self.get(&parent.line)?, parent.at)));
            let earlier: Vec<_> =
                self.0.values().filter(|earlier| follows(line, earlier)).collect();
            next = match (last_of(&earlier, follows).as_slice(), parent) {
                ([one], None) => Some((*one, until)),
                ([one], Some((parent, _))) if follows(one, parent) => Some((*one, until)),
                (_, Some((parent, _))) if follows(line, parent) => Some((parent, until)),
                (_, Some((parent, Some(at)))) => {
                    Some((parent, Some(until.map_or(at, |until| at.min(until)))))
                }
                _ => None,
            };
            // It may be another group's.
            next = next.filter(|(line, _)| !line.is_withheld);
        }
        history
    }
}

fn number(line: &Line) -> u32 {
    line.record.as_ref().map_or(0, |record| record.number)
}

/// Whether a line has taken the place of another: it is not known to be of another namespace, and
/// began after that one's end.
fn follows(later: &Line, earlier: &Line) -> bool {
    let is_after = earlier.last_written().or(earlier.began()) < later.began();
    match (&later.record, &earlier.record) {
        (Some(new), Some(old)) => {
            new.number > old.number
                && (new.owner == old.owner
                    || new.owner.namespace == old.owner.namespace && is_after)
        }
        (_, None) => is_after,
        (None, Some(_)) => false,
    }
}

/// Those lines that none of the others follows.
fn last_of<'a>(lines: &[&'a Line], follows: impl Fn(&Line, &Line) -> bool) -> Vec<&'a Line> {
    lines.iter().copied().filter(|line| !lines.iter().any(|later| follows(later, line))).collect()
}

fn listed(lines: &[&Line]) -> String {
    list(lines.iter().take(MAX_LINES))
        .unwrap_or_else(|| "(none: this group has no backup line)".into())
}

/// The lines that others write beside this one.
pub fn written_beside<'a>(
    own: &'a Line,
    all: &'a [Line],
    now: Timestamp,
) -> impl Iterator<Item = &'a Line> {
    let is_written =
        move |last| Some(last) > own.began() && now.duration_since(last) < INACTIVE_LINE_THRESHOLD;
    all.iter().filter(move |other| {
        other.name != own.name
            && !follows(own, other)
            && other.last_written().is_some_and(is_written)
    })
}

/// The name of a line that branches off. Two pods of one group arrive at the same.
pub fn name_of(record: &LineRecord) -> String {
    short(&format!("{} {} {}", record.life, record.owner.uid, record.number))
}

/// Whether a folder has backups that the primary knows nothing of, because its volumes went back.
/// `None`: the database does not say where its log stands. `now` is by the pod's clock.
///
/// A primary that was cut off leaves such backups, too, but its successor was running when they
/// were taken.
pub fn is_ahead(
    chain: &Chain,
    primary: &Primary,
    database: &BackupHistory,
    now: Timestamp,
) -> Option<bool> {
    let counts = |receipt: &&Receipt| {
        let age = primary.now.duration_since(receipt.began).max(now.duration_since(receipt.stored));
        age.as_secs_f64() > primary.uptime.as_secs_f64()
            && primary.forced.is_none_or(|forced| forced <= receipt.files.epoch)
    };
    if chain.newest().filter(counts).any(|receipt| receipt.files.epoch > primary.epoch) {
        return Some(true);
    }
    let Some(log) = chain.last_log().filter(counts) else { return Some(false) };
    Some(database.backed_up? < log.last)
}
