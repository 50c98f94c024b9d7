//! Keeps the logins and jobs of the stage as production's primary has them, until the switch
//! (docs/design/upgrades.md, "Logins").

use super::{
    Action, Instance, LinkProbe, LinkStep, Record, UpgradeStep,
    view::{UpgradeView, at},
};
use crate::{
    decide::{
        diagnose::list,
        managed::{MAX_CHANGES_PER_RECONCILE, job, principal::LoginComparison},
    },
    model::{
        managed::{ObjectChange, Permission, Principals, Securable, has_name},
        passwords::{self, GRANTED, SEPARATOR},
        upgrade::Approval,
    },
};

/// Whether the logins are compared in this step.
pub fn are_logins_followed(record: &Record) -> bool {
    (record.step <= UpgradeStep::ReadyForUpgrade || record.step == UpgradeStep::Switching)
        && !record.cutover.has_switched()
}

/// Whether this pass may close the fence or switch users, so that it needs the logins as they are
/// now.
pub fn are_logins_decisive(record: &Record) -> bool {
    record.is_starting() || record.step == UpgradeStep::Switching && record.allows(Approval::Switch)
}

/// A replica beside production's primary.
struct Comparison<'a> {
    at: Instance,
    logins: LoginComparison<'a>,
    jobs: Vec<ObjectChange>,
}

fn comparisons<'a>(view: &UpgradeView<'a>) -> Vec<Comparison<'a>> {
    let read = |facts: &'a LinkProbe| facts.objects.as_ref()?.as_ref().ok();
    let group = view.stage;
    let compare = |(name, facts)| {
        group.claim(&view.observation.desired.uid).filter(|_| are_logins_followed(view.record))?;
        let production = read(view.production.primary_facts()?)?;
        let here = read(facts)?;
        let logins = LoginComparison {
            source: production.logins.as_ref()?,
            here: here.logins.as_ref()?,
            databases: facts.databases.keys().collect(),
            with_rights: true,
        };
        let has_databases =
            view.record.inputs.databases.iter().all(|name| facts.databases.contains_key(name));
        let specs = [&view.production.objects.spec, &group.objects.spec];
        let jobs =
            job::for_stage(specs, production, here, view.record.step == UpgradeStep::Switching)
                .filter(|_| has_databases);
        Some(Comparison { at: at(group, name), logins, jobs: jobs.unwrap_or_default() })
    };
    group.answering().filter_map(compare).collect()
}

/// The next statements for the stage.
pub fn steps(view: &UpgradeView<'_>) -> Vec<Action> {
    let mut steps = Vec::new();
    for comparison in comparisons(view) {
        for change in comparison.steps().into_iter().take(MAX_CHANGES_PER_RECONCILE) {
            steps.push(Action::Sql(comparison.at.clone(), LinkStep::Managed(change)));
        }
    }
    steps
}

/// Tells the stage which access production's spec has taken away, so that listing it again gives it
/// back. A stage need not list production's logins, so omitting one takes nothing away.
pub fn inherit_access(view: &UpgradeView<'_>) -> Vec<Action> {
    let entries =
        Vec::from_iter(taken_away(view).map(|(name, version)| format!("{name} {version}")));
    if entries.is_empty() {
        return vec![];
    }
    let change = || LinkStep::Managed(ObjectChange::InheritAccess(entries.join(SEPARATOR)));
    view.stage.answering().map(|(name, _)| Action::Sql(at(view.stage, name), change())).collect()
}

/// Says why the stage is not known to let in whom production does.
pub fn differ(view: &UpgradeView<'_>) -> Option<String> {
    if let Some(silent) = list(view.stage.silent()) {
        return Some(format!(
            "cannot compare the logins of {silent} with production's: no response"
        ));
    }
    for (name, facts) in view.production.primary().into_iter().chain(view.stage.answering()) {
        if let Some(Err(why)) = &facts.objects {
            return Some(format!("cannot read the logins of {name}: {why}"));
        }
    }
    let all = comparisons(view);
    let relisted = || listed_again(view, all.first()?.logins.here);
    all.iter().find_map(Comparison::needs_a_person).or_else(relisted).or_else(|| pending(view))
}

fn taken_away<'a>(view: &UpgradeView<'a>) -> impl Iterator<Item = (&'a str, &'a str)> {
    let production = view.production.primary_facts();
    let found = production.and_then(|facts| facts.objects.as_ref()?.as_ref().ok());
    let entries = found.into_iter().flat_map(|found| passwords::entries(&found.access));
    entries.filter(|(_, version)| *version != GRANTED)
}

/// The switch would enable a login that has left production's spec, if the stage still lists it.
fn listed_again(view: &UpgradeView<'_>, stage: &Principals) -> Option<String> {
    let logins = taken_away(view).filter_map(|(name, _)| passwords::login_of(name));
    let names = list(logins.filter(|login| has_name(&stage.in_spec, login)))?;
    (!view.observation.desired.allowed_differences.contains("logins")).then(|| {
        format!(
            "login {names} has left spec.logins of {}, but {} lists it and would enable it; remove \
             it there, too, or add logins to spec.allowedDifferences",
            view.production.name, view.stage.name
        )
    })
}

/// Names a statement that the stage still needs.
fn pending(view: &UpgradeView<'_>) -> Option<String> {
    Some(format!(
        "the logins or jobs of {} do not match production yet: {}",
        view.stage.name,
        steps(view).first()?.title()
    ))
}

/// The end of a message that says in what the stage's logins stay different. It may be empty.
pub fn remarks(view: &UpgradeView<'_>) -> String {
    let all = comparisons(view);
    let Some(Comparison { logins, .. }) = all.first() else { return String::new() };
    let stage = &view.stage.name;
    let of_spec = list(&logins.here.in_spec)
        .map(|names| format!("; spec.logins of {stage} sets the password of {names}"));
    let lost = list(logins.lost_access().take(5)).map(|lost| {
        format!("; {stage} lacks {lost}: create and GRANT that with its spec.serverObjects.scripts")
    });
    of_spec.into_iter().chain(lost).collect()
}

impl Comparison<'_> {
    /// Jobs come last, because they have owners and run in databases.
    fn steps(&self) -> Vec<ObjectChange> {
        Some(self.logins.changes())
            .filter(|changes| !changes.is_empty())
            .unwrap_or_else(|| self.jobs.clone())
    }

    /// A difference that no statement of the operator ends, with its remedy.
    fn needs_a_person(&self) -> Option<String> {
        let Instance { replica, group, .. } = &self.at;
        let LoginComparison { here, source: production, .. } = self.logins;
        if let Some(login) = self.logins.conflict() {
            return Some(format!(
                "login {login} on {replica} differs from production in SID or name; remove it \
                 from spec.logins of AvailabilityGroup {group}, so production's is copied"
            ));
        }
        let enabled = |of: &Principals, name| of.others.get(name) == Some(&false);
        let others =
            production.others.keys().chain(here.others.keys().filter(|name| !production.has(name)));
        let logins = others.filter(|name| enabled(here, *name) != enabled(production, *name));
        let permissions = here.permissions.symmetric_difference(&production.permissions);
        let permissions = permissions.filter(|permission| {
            matches!(permission.on, Securable::Other(_))
                && self.logins.is_shared(&permission.grantee)
        });
        let logins = logins.map(|name| format!("login {name}"));
        let what = list(logins.chain(permissions.map(Permission::to_string)))?;
        Some(format!(
            "{replica} differs from production's primary in what Quorate cannot copy: {what}; \
             match that on every replica of {group}"
        ))
    }
}
