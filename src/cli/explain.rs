//! `kubectl quorate explain`: prints the plan for an observation, in words for people.

use super::{
    cluster::Cluster,
    names::CommandEffect,
    operator::leader,
    screen::{as_paragraph, wrapped},
};
use crate::{
    api::AvailabilityGroup,
    decide::{
        self, Observation, Plan, Step,
        backup::import::{end::last_backup, next::next, state::ImportObservation},
        diagnose::list,
        lane::Needs,
        observation::Behind,
        report,
        saved::{self, Saved},
        upgrade::{self, Action, UpgradeObservation},
    },
    model::{backup_set::BackupSet, condition::ConditionType, format::Format},
};
use serde_json::Value;
use std::{
    fmt::{Display, Write},
    fs, io,
    path::Path,
};

/// Has the leading operator observe a group now, and explains the observation.
pub(super) fn of_group(cluster: &Cluster, name: &str, json: bool) -> Result<String, String> {
    if name.ends_with(".json") {
        return Err(format!(
            "{name} is no group. To fix: pass a saved observation as --file {name}"
        ));
    }
    let observation = cluster.with_group(name, CommandEffect::Reads, async |session, name| {
        session.find::<AvailabilityGroup>(name).await?;
        let namespace = &session.namespace;
        let path = format!("/debug/next/{namespace}/{name}");
        let page = leader(&session).await?.page(&session.client, &path).await;
        page.map_err(|why| {
            format!("{why}. For the reported status: kubectl quorate why {name} -n {namespace}")
        })
    })?;
    explain(&observation, json).map_err(|why| format!("the operator's answer {why}"))
}

/// Explains a saved observation.
pub(super) fn of_file(file: &Path, json: bool) -> Result<String, String> {
    let (name, text) = match file.as_os_str() == "-" {
        true => ("standard input".into(), io::read_to_string(io::stdin())),
        false => (file.display().to_string(), fs::read_to_string(file)),
    };
    let observation = text.map_err(|error| format!("{name}: {error}"))?;
    explain(&observation, json).map_err(|error| format!("{name} {error}"))
}

/// Describes what Quorate would do. Fails if the text is not an observation that this version can
/// read.
pub fn explain(observation: &str, json: bool) -> Result<String, saved::Error> {
    let (saved, format) = read(observation)?;
    let mut text = match &saved {
        Saved::Group(group) if json => serde_json::to_string_pretty(&decide::decide(group))?,
        Saved::Group(group) => in_words(group, &decide::decide(group)),
        Saved::Upgrade(upgrade) if json => serde_json::to_string_pretty(&upgrade::decide(upgrade))?,
        Saved::Upgrade(upgrade) => upgrade_in_words(upgrade, &upgrade::decide(upgrade)),
        Saved::Import(import) if json => serde_json::to_string_pretty(&import_steps(import))?,
        Saved::Import(import) => {
            import_steps(import).iter().map(|line| as_paragraph(line)).collect()
        }
    };
    if format != Format::CURRENT && !json {
        let _ = writeln!(
            text,
            "\nThis was saved in format {}. That version may have decided differently.",
            format.number
        );
    }
    Ok(text)
}

/// YAML is converted to JSON first, because code that parses every type of an observation from YAML
/// would make up a tenth of the program.
fn read(text: &str) -> Result<(Saved, Format), saved::Error> {
    if text.trim_start().starts_with('{') {
        return saved::read(text);
    }
    let value: Value =
        serde_saphyr::from_str(text).map_err(|error| saved::Error::Invalid(error.to_string()))?;
    saved::read(&value.to_string())
}

fn in_words(observation: &Observation, plan: &Plan) -> String {
    let mut out = String::new();
    let report = report::report(observation, plan);
    let epoch = match &observation.record {
        Some(record) => {
            format!("epoch {}, {}, primary {}", record.epoch, record.state(), record.primary())
        }
        None => "no election record".into(),
    };
    let _ = writeln!(out, "{}/{}: {epoch}", observation.group.namespace, observation.group.name);
    for replica in &report.replicas {
        let number = replica.sequence_number.as_deref().unwrap_or("-");
        let role = replica.role.as_deref().unwrap_or_default();
        let _ = writeln!(out, "  {:<20} {role:<10} sequence number {number}", replica.name);
        out.extend(replica.message.iter().map(|message| wrapped("    ", message)));
    }
    let primary = report.primary.as_ref().and_then(|primary| observation.member(primary));
    for (database, copies) in primary.iter().flat_map(|primary| &primary.databases) {
        for (replica, Behind { send_queue, redo_queue, .. }) in &copies.behind {
            let queues = format!("{send_queue} KiB to send, {redo_queue} KiB to redo");
            out += &wrapped("  ", &format!("{database} on {replica}: {queues}"));
        }
    }
    // A plan with nothing to wait for does not make the group ready.
    let ready = report.conditions.into_iter().find(|found| found.kind == ConditionType::Ready);
    let (reason, message) = match (&observation.spec_error, ready) {
        (_, Some(ready)) if !plan.reason.is_idle() && ready.reason == plan.reason => {
            (ready.reason, ready.message)
        }
        _ if !plan.reason.is_idle() => (plan.reason, plan.message.clone()),
        (Some(error), _) => (decide::Reason::InvalidSpec, error.into()),
        (None, Some(ready)) if ready.reason != plan.reason => (ready.reason, ready.message),
        (None, _) => (plan.reason, plan.message.clone()),
    };
    out + &decision(&Plan { reason, message, ..plan.clone() }, reason.explained(), step_in_words)
}

fn upgrade_in_words(observation: &UpgradeObservation, plan: &upgrade::Plan) -> String {
    let desired = &observation.desired;
    let attempt = observation.record.as_ref().map_or(1, |record| record.attempt);
    let step = plan.upgrade_step(observation.record.as_ref());
    let head = format!("{}/{}: attempt {attempt}, step {step}\n", desired.namespace, desired.name);
    head + &decision(plan, plan.reason.explained(), upgrade_step_in_words)
}

/// What each copy gets next, and whether its database may be cut over.
fn import_steps(import: &ImportObservation) -> Vec<String> {
    let mut lines = Vec::new();
    for name in &import.order.databases {
        for (replica, copy) in import.copies(name) {
            let what = match next(import, name, copy).sets {
                Ok(sets) => list(sets.iter().map(BackupSet::title))
                    .map_or_else(|| "nothing to restore".into(), |sets| format!("restore {sets}")),
                Err(problem) => problem.message.to_string(),
            };
            lines.push(format!("{name} on {replica}: {what}"));
        }
        lines.push(match last_backup(import, name) {
            Ok(Some(last)) => format!("{name} may be cut over after {}", last.title()),
            Ok(None) => format!("{name} waits for its last backup"),
            Err(problem) => format!("{name} may not be cut over: {}", problem.message),
        });
    }
    lines
}

fn upgrade_step_in_words(step: &Action) -> String {
    match step {
        Action::Sql(at, _) => format!("{}: {}", at.replica, step.title()),
        _ => step.title(),
    }
}

/// What was decided and why, the steps of the chain by waves, and the lanes.
fn decision<S, R: Display>(
    plan: &Plan<S, R>,
    [cause, does, person]: [&str; 3],
    in_words: fn(&S) -> String,
) -> String {
    let message = if plan.message.is_empty() { &"no problems".into() } else { &plan.message };
    let mut out = format!("\n{}", as_paragraph(&format!("{}: {message}", plan.reason)));
    out.extend([wrapped("  Cause: ", cause), wrapped("  Quorate: ", does)]);
    // The general advice may contradict that of the message.
    if message.remedies().next().is_none() {
        out += &wrapped("  You: ", person);
    }
    if plan.is_empty() {
        out += "nothing to do\n";
    }
    for (number, wave) in (1..).zip(&plan.chain) {
        for step in wave {
            out += &wrapped(&format!("  {number}. "), &in_words(step));
        }
    }
    for lane in &plan.lanes {
        let needs = match lane.needs {
            Needs::Nothing => "nothing",
            Needs::Objects => "the applied objects",
            Needs::Record => "the record",
            Needs::Chain => "all numbered steps",
        };
        out += &wrapped("  ", &format!("lane {} (needs {needs})", lane.name));
        for step in &lane.steps {
            out += &wrapped("    - ", &in_words(step));
        }
    }
    out + &format!("recheck in {} ms\n", plan.recheck.as_millis())
}

/// Describes one step in one line.
fn step_in_words(step: &Step) -> String {
    match step {
        Step::Record(record) => {
            let (state, primary) = (record.state(), record.primary());
            format!("record epoch {} {state}, primary {primary}", record.epoch)
        }
        Step::StoreEpoch { replica, epoch } => format!("{replica} stores epoch {epoch}"),
        Step::StopEndpoint { replica, epoch, although_connected } => {
            let unless =
                if *although_connected { "" } else { ", unless it is connected to a primary" };
            format!("{replica} stores epoch {epoch} and stops its endpoint{unless}")
        }
        Step::Offline { replica, epoch } => format!("{replica} goes OFFLINE (epoch {epoch})"),
        Step::StartEndpoint { replica, deny, .. } => {
            let deny: Vec<_> = deny.iter().map(|name| name.as_str()).collect();
            format!("{replica} starts its endpoint; it denies [{}]", deny.join(", "))
        }
        Step::Follow { replica, epoch }
        | Step::FollowEarly { replica, epoch }
        | Step::FollowAgain { replica, epoch } => {
            format!("{replica} becomes secondary (epoch {epoch})")
        }
        Step::Failover { replica, epoch, number, force, .. } => {
            let verb = if *force { "FORCE_FAILOVER_ALLOW_DATA_LOSS" } else { "FAILOVER" };
            format!("{verb} on {replica} if epoch is {epoch} and number is {number}")
        }
        Step::MigratePod(replica) => format!("label pod {replica} with the hash of its settings"),
        Step::SetOwners | Step::NoteOnlyCopies { .. } => step.title(),
        Step::CheckPlacement(_) => "test the spec's pod placement".into(),
        Step::CheckImage(replica) => format!("test spec.image on the node of {replica}"),
        Step::DeletePod(replica) => format!("delete pod {replica} to restart it"),
        Step::SetCommitQuorum { replica, value, .. } => {
            format!("commit quorum {value} on {replica}")
        }
        Step::Route(Some(replica)) => format!("route traffic to {replica}"),
        Step::SetFence { replica, fence: None, .. } => {
            format!("drop the logon trigger on {replica}")
        }
        Step::SetFence { replica, open: true, .. } => {
            format!("prepare a logon trigger on {replica}")
        }
        Step::SetFence { replica, .. } => {
            format!("block writers on {replica} with a logon trigger")
        }
        Step::SetStageFence { replica, .. } => {
            format!("set who may log in to the stage on {replica}")
        }
        Step::EndSessions { replica } | Step::EndWriters { replica } => {
            format!("kill client sessions on {replica}")
        }
        Step::SetUpgrade(None) => "leave the upgrade".into(),
        Step::SetUpgrade(Some(upgrade)) => format!("join RollingUpgrade {}", upgrade.name),
        Step::Route(None) => "route traffic to no replica".into(),
        Step::Label { replica, role, readable } => {
            format!("label {replica} {role}{}", if *readable { ", readable" } else { "" })
        }
        Step::SetReadiness { replica, ready } => {
            format!("{replica} is {}", if *ready { "ready" } else { "not ready" })
        }
        Step::EmitEvent { reason, message } => format!("event {reason}: {message}"),
        Step::UpdateFailoverStatus { request, message, .. } => {
            format!("answer Failover {request}: {message}")
        }
        Step::ImportPartner { replica, partner, .. } => {
            format!("{replica} imports the certificate of {partner}")
        }
        Step::KeepCertificate { replica, .. } => {
            format!("save the public certificate of {replica}")
        }
        Step::CreateDatabase { replica, database } => {
            format!("create database {database} on {replica}")
        }
        Step::AddDatabase { replica, database } => {
            format!("add database {database} to the group on {replica}")
        }
        Step::EnsureLogin { replica, login, .. } => format!("login {login} on {replica}"),
        Step::EnsureUsers { replica, login, .. } => format!("users of {login} on {replica}"),
        Step::AddReplica { primary, replica, mode } => {
            format!("{primary} adds {replica} as {}", mode.keyword())
        }
        Step::RemoveReplica { primary, replica } => format!("{primary} removes {replica}"),
        Step::SetMode { primary, replica, mode, .. } => {
            format!("{primary} makes {replica} {}", mode.keyword())
        }
        other => match other.instance() {
            Some(replica) => format!("{replica}: {}", other.title()),
            None => other.title(),
        },
    }
}
