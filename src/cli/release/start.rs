//! Creates the objects of a release, joins the release, or corrects it.
//!
//! The `RollingUpgrade` comes first. The stage is only created once the operator has found that
//! something is pending.

use super::{Release, ReleaseOutcome, ReleaseReport, follow::Follower, outcome::REQUEST};
use crate::{
    api::{AvailabilityGroup, RollingUpgrade},
    cli::{
        KubeSession,
        change::{MANAGER, applied_by},
        exit::print_progress,
        names::{self, main_database, versioned},
        next_version::{NextVersion, manifest_of, next_version},
        session::in_words,
        upgrade_facts::{database_name, is_switched, script_status, was_discarded},
    },
    decide::{diagnose::list, observation::upgrade::UpgradeStep},
    model::{GroupRole, name::hash},
};
use k8s_openapi::{api::core::v1::ConfigMap, jiff::Timestamp};
use kube::{
    Resource as _, ResourceExt as _,
    api::{DeleteParams, Patch, PatchParams, PostParams, Preconditions},
};
use serde_json::{Value, json};
use std::{
    fs,
    path::{Path, PathBuf},
};

/// Most files that a line of progress names.
const MAX_NAMED_FILES: usize = 10;

/// One run of the command.
struct ReleaseRun<'a> {
    release: &'a Release,
    session: &'a KubeSession,
    next: NextVersion,
    request: String,
    production: AvailabilityGroup,
    /// The stage of an earlier run.
    stage: Option<AvailabilityGroup>,
}

impl Release {
    pub(super) async fn start(
        &self,
        session: &KubeSession,
        mut production: AvailabilityGroup,
        mut upgrades: Vec<RollingUpgrade>,
    ) -> Result<ReleaseReport, String> {
        // The roles of the groups follow a switch a moment later.
        let open = loop {
            let name = production.name_any();
            let is_own = |it: &mut RollingUpgrade| it.spec.production.availability_group == name;
            let own = upgrades.extract_if(.., is_own).max_by_key(is_switched);
            match own {
                Some(done) if is_switched(&done) => {
                    production = session.find(&done.spec.stage.availability_group).await?;
                }
                open => break open,
            }
        };
        let refused = |why| Ok(ReleaseReport::without_upgrade(ReleaseOutcome::Refused, why));
        let next = match self.next_version(&production, open.as_ref()) {
            Ok(next) => next,
            Err(why) => return refused(why),
        };
        let stage: Option<AvailabilityGroup> = session.get(&next.stage.name_any()).await?;
        if open.is_none()
            && let Some(stage) = &stage
        {
            return refused(format!(
                "group {} exists, but no upgrade leads to it. To fix: delete it with its volumes if \
                 it is left from an earlier attempt, or choose another number with --to",
                stage.name_any()
            ));
        }
        let sha256 = self.files.as_ref().map(|files| &files.sha256);
        let arguments = &self.arguments;
        let asked =
            json!([sha256, arguments.image, arguments.script_database, arguments.max_pause]);
        let start = ReleaseRun {
            release: self,
            session,
            request: hash(&asked.to_string()),
            production,
            stage,
            next,
        };
        Box::pin(start.run(open)).await
    }

    /// Errors: why this command cannot release production.
    fn next_version(
        &self,
        production: &AvailabilityGroup,
        open: Option<&RollingUpgrade>,
    ) -> Result<NextVersion, String> {
        let name = production.name_any();
        if let Some(tool) = applied_by(&production.metadata) {
            return Err(format!(
                "{tool} applies {name} from Git, which would lack the new version. To fix: commit \
                 what print-upgrade writes, and run this command with --wait alone"
            ));
        }
        if production.spec.twin.is_some() {
            return Err(format!("{name} has a twin. To fix: use print-upgrade in each cluster"));
        }
        if names::role(production) == Some(GroupRole::Retired) {
            return Err(format!("{name} is retired. To fix: name the group that has the users"));
        }
        if let Some(open) = open.filter(|open| !open.annotations().contains_key(REQUEST)) {
            return Err(format!(
                "RollingUpgrade {} is open, and was applied from a manifest. To fix: go on with \
                 that manifest, or delete the upgrade and its stage",
                open.name_any()
            ));
        }
        let (base, version) = versioned(&name);
        // Another choice in a later release would find no history, and run every file again.
        let is_guess = main_database(production)
            .is_some_and(|(chosen, has_others)| has_others && !chosen.eq_ignore_ascii_case(base));
        if is_guess && self.files.is_some() && self.arguments.script_database.is_none() {
            return Err(format!(
                "{name} has several databases, and none is called {base}. To fix: name the one \
                 that the migrations are for with --script-database"
            ));
        }
        let mut wanted = self.arguments.of_group(&name);
        let of_open = open.map(|open| versioned(&open.name_any()).1);
        wanted.to = of_open.or(wanted.to.filter(|number| *number > version));
        next_version(production, &wanted, self.files.as_ref())
    }
}

impl ReleaseRun<'_> {
    async fn run(&self, open: Option<RollingUpgrade>) -> Result<ReleaseReport, String> {
        let waiting = self.release.arguments.waiting;
        let upgrade = match open {
            None => Box::pin(self.write(None)).await?,
            Some(open) => {
                // The operator would take a correction only afterwards, and first report this end.
                let mut last = Follower::new(self.session, open, None, waiting.timeout);
                let is_settled = |it: &Follower<'_>| {
                    let upgrade = &it.upgrade;
                    let step = names::step(upgrade);
                    step == UpgradeStep::RolledBack
                        || step != UpgradeStep::RollingBack
                            && (upgrade.spec.abort != Some(true)
                                || step == UpgradeStep::Preflight
                                || is_switched(upgrade))
                };
                if !last.until(is_settled).await? {
                    return Ok(ReleaseReport::of(ReleaseOutcome::Open, last.upgrade));
                }
                match self.joins(&last.upgrade) {
                    Ok(true) => last.upgrade,
                    Ok(false) => Box::pin(self.write(Some(&last.upgrade))).await?,
                    Err(ended) => return Ok(*ended),
                }
            }
        };
        let sha256 = self.release.files.as_ref().map(|files| files.sha256.clone());
        let mut follower = Follower::new(self.session, upgrade, sha256, waiting.timeout);
        let is_over =
            |it: &Follower<'_>| !self.is_own(&it.upgrade) || it.present() != ReleaseOutcome::Open;
        let is_compared = |it: &Follower<'_>| {
            let script = script_status(&it.upgrade);
            let is_known = script.is_none_or(|it| it.pending.is_some() || it.conflict.is_some());
            it.is_current() && is_known
        };
        follower.until(|it| is_over(it) || is_compared(it)).await?;
        if self.is_own(&follower.upgrade) && is_compared(&follower) {
            if let Some(ended) = Box::pin(self.go_on(&follower.upgrade)).await? {
                return Ok(ended);
            }
            if !waiting.wait {
                return Ok(ReleaseReport::of(ReleaseOutcome::Started, follower.upgrade));
            }
            follower.until(is_over).await?;
        }
        let is_own = self.is_own(&follower.upgrade);
        let outcome = if is_own { follower.present() } else { ReleaseOutcome::Replaced };
        Box::pin(self.end(outcome, follower.upgrade)).await
    }

    fn is_own(&self, upgrade: &RollingUpgrade) -> bool {
        upgrade.annotations().get(REQUEST) == Some(&self.request)
    }

    /// Whether the open upgrade is this release, and under way. Otherwise it has failed, and is
    /// corrected. Errors: it is neither.
    fn joins(&self, open: &RollingUpgrade) -> Result<bool, Box<ReleaseReport>> {
        let spec = &open.spec;
        let command = |verb: &str| {
            format!("kubectl quorate {verb} {} -n {}", database_name(open), self.session.namespace)
        };
        let rolled_back = || ReleaseReport::of(ReleaseOutcome::RolledBack, open.clone());
        if was_discarded(open)
            || spec.discard_stage_writes == Some(true) && spec.abort == Some(true)
        {
            return Err(rolled_back().into());
        }
        // A pipeline that repeats itself must not overrule the person who has aborted it.
        if spec.abort == Some(true) && self.is_own(open) {
            return Err(rolled_back().and(&format!("To try again: {}", command("retry"))).into());
        }
        let is_held = spec.read_only.as_ref().is_some_and(|it| it.start_deadline.is_some())
            && names::step(open) <= UpgradeStep::ReadyForUpgrade;
        let is_current = Follower::new(self.session, open.clone(), None, None).is_current();
        let has_failed = is_held
            || spec.abort == Some(true) && !is_switched(open)
            || is_current
                && matches!(
                    ReleaseOutcome::of(open),
                    ReleaseOutcome::Refused | ReleaseOutcome::RolledBack
                );
        if has_failed || self.stage.is_none() && names::step(open) == UpgradeStep::Preflight {
            return match self.other_image() {
                Some(why) => {
                    Err(ReleaseReport::without_upgrade(ReleaseOutcome::Refused, why).into())
                }
                None => Ok(false),
            };
        }
        if self.is_own(open) {
            return Ok(true);
        }
        let why = format!(
            "{} is under way with another script or other options. To fix: wait for it, or end it \
             with: {}",
            open.name_any(),
            command("abort")
        );
        Err(ReleaseReport::without_upgrade(ReleaseOutcome::Refused, why).into())
    }

    /// A stage restarts no pod while it takes part in an upgrade, so it keeps its first image.
    fn other_image(&self) -> Option<String> {
        let wanted = &self.next.stage.spec.image;
        let stage = self.stage.as_ref().filter(|stage| stage.spec.image != *wanted)?;
        let name = stage.name_any();
        Some(format!(
            "stage {name} of the failed release runs {}, and this one needs {wanted}. To fix: \
             delete RollingUpgrade {name}, and group {name} with its volumes",
            stage.spec.image
        ))
    }

    /// Creates the ConfigMap, and creates or corrects the upgrade. Nobody can edit that ConfigMap,
    /// or have prepared one of its name.
    async fn write(&self, open: Option<&RollingUpgrade>) -> Result<RollingUpgrade, String> {
        let session = self.session;
        let name = self.next.upgrade.name_any();
        let config_map = match &self.release.files {
            Some(files) => {
                let object = ConfigMap { immutable: Some(true), ..files.config_map.clone() };
                Some(session.create(&self.next.config_map_name, object).await?)
            }
            None => None,
        };
        let wanted = self.upgrade(config_map.as_deref());
        let api = session.api::<RollingUpgrade>();
        let written = match open {
            None => {
                let params = PostParams { field_manager: Some(MANAGER.into()), dry_run: false };
                api.create(&params, &wanted).await
            }
            Some(open) => {
                let patch = Patch::Merge(correction(open, &json!(wanted)));
                api.patch(&name, &PatchParams::apply(MANAGER), &patch).await
            }
        };
        let upgrade = written.map_err(in_words)?;
        if let Some(config_map) = config_map {
            let patch = json!({ "metadata": { "ownerReferences": [upgrade.owner_ref(&())] } });
            session.merge::<ConfigMap>(&config_map, patch).await?;
        }
        Ok(upgrade)
    }

    fn upgrade(&self, config_map: Option<&str>) -> RollingUpgrade {
        let arguments = &self.release.arguments;
        let mut upgrade = self.next.upgrade.clone();
        let seconds = arguments.max_pause.map(|it| it.as_secs().try_into().unwrap_or(i32::MAX));
        if let Some(script) = &mut upgrade.spec.script
            && let Some(files) = &mut script.config_map
        {
            files.name = config_map.unwrap_or_default().into();
            files.database = arguments.script_database.clone().or(files.database.take());
            script.timeout_seconds = seconds;
        }
        if seconds.is_some() {
            upgrade.spec.read_only.get_or_insert_default().maximum_seconds = seconds;
        }
        upgrade.annotations_mut().insert(REQUEST.into(), self.request.clone());
        upgrade.spec.approvals = None;
        upgrade
    }

    /// Applies the stage, now that the operator has compared the files with the database's history.
    /// Returns the end of a release that needs no stage.
    async fn go_on(&self, upgrade: &RollingUpgrade) -> Result<Option<ReleaseReport>, String> {
        if names::step(upgrade) > UpgradeStep::ReadyForUpgrade {
            return self.save_stage().map(|()| None);
        }
        let script = script_status(upgrade).cloned().unwrap_or_default();
        let is_empty = script.pending.unwrap_or_default() == 0
            && self.next.stage.spec.image == self.production.spec.image;
        let production = self.production.name_any();
        let ended = match script.conflict {
            Some(why) => Some((ReleaseOutcome::Refused, why)),
            // Its spec is refused, and the files were not compared.
            None if self.release.files.is_some() && script.pending.is_none() => return Ok(None),
            None => is_empty
                .then(|| (ReleaseOutcome::NothingPending, format!("{production} is up to date"))),
        };
        if let Some((outcome, message)) = ended {
            Box::pin(self.withdraw(upgrade, outcome)).await?;
            self.save_production()?;
            return Ok(Some(ReleaseReport::without_upgrade(outcome, message)));
        }
        let more = if script.files.len() > MAX_NAMED_FILES { ", and more" } else { "" };
        let files = list(script.files.iter().take(MAX_NAMED_FILES));
        files.inspect(|files| print_progress(&format!("To run: {files}{more}")));
        self.save_stage()?;
        let (stage, params) = (&self.next.stage, PatchParams::apply(MANAGER).force());
        let api = self.session.api::<AvailabilityGroup>();
        api.patch(&stage.name_any(), &params, &Patch::Apply(stage)).await.map_err(in_words)?;
        Ok(None)
    }

    fn manifest_file(&self, group: &AvailabilityGroup) -> Option<PathBuf> {
        Some(self.release.arguments.output_dir.as_ref()?.join(format!("{}.yaml", group.name_any())))
    }

    fn save_stage(&self) -> Result<(), String> {
        let path = self.manifest_file(&self.next.stage);
        path.map_or(Ok(()), |path| save(&path, &self.next.stage_manifest()?))
    }

    /// The run that has made this version may have been lost with its files.
    fn save_production(&self) -> Result<(), String> {
        let path = self.manifest_file(&self.production);
        let path = path.filter(|path| self.production.spec.stage_of.is_some() && !path.exists());
        path.map_or(Ok(()), |path| save(&path, &manifest_of(&self.production)?))
    }

    /// Deletes an upgrade that has no stage. One that has a stage stays, so that the next release
    /// can empty that stage and use it.
    async fn withdraw(
        &self,
        upgrade: &RollingUpgrade,
        outcome: ReleaseOutcome,
    ) -> Result<(), String> {
        let name = upgrade.name_any();
        if self.session.get::<AvailabilityGroup>(&self.next.stage.name_any()).await?.is_none() {
            let same = Preconditions { uid: upgrade.uid(), resource_version: None };
            let params = DeleteParams::background().preconditions(same);
            let deleted = self.session.api::<RollingUpgrade>().delete(&name, &params).await;
            return deleted.map(drop).map_err(in_words);
        }
        if outcome == ReleaseOutcome::Refused {
            return hold(self.session, upgrade).await.map(drop);
        }
        let patch =
            json!({ "metadata": { "annotations": { REQUEST: "" } }, "spec": { "abort": true } });
        self.session.merge::<RollingUpgrade>(&name, patch).await
    }

    async fn end(
        &self,
        outcome: ReleaseOutcome,
        upgrade: RollingUpgrade,
    ) -> Result<ReleaseReport, String> {
        let (database, namespace) = (database_name(&upgrade), &self.session.namespace);
        let advice = match outcome {
            ReleaseOutcome::Refused => hold(self.session, &upgrade).await?,
            ReleaseOutcome::RolledBack => {
                "Running this command again starts another attempt".into()
            }
            ReleaseOutcome::Switched => format!(
                "From now on, keep the manifest of {} (--output-dir writes it). To remove the old \
                 version: kubectl quorate retire {database} -n {namespace} --delete",
                self.next.stage.name_any()
            ),
            _ => return Ok(ReleaseReport::of(outcome, upgrade)),
        };
        Ok(ReleaseReport::of(outcome, upgrade).and(&advice))
    }
}

fn save(path: &Path, text: &str) -> Result<(), String> {
    let folder = path.parent().map_or(Ok(()), fs::create_dir_all);
    folder
        .and_then(|()| fs::write(path, text))
        .map_err(|error| format!("{}: {error}", path.display()))
}

/// Keeps a refused upgrade from starting by itself once the cause is gone, because nobody would
/// deploy its application then. Returns a sentence that says so.
pub(super) async fn hold(
    session: &KubeSession,
    upgrade: &RollingUpgrade,
) -> Result<String, String> {
    let past = upgrade.creation_timestamp();
    let patch = json!({ "spec": { "readOnly": { "startDeadline": past } } });
    session.merge::<RollingUpgrade>(&upgrade.name_any(), patch).await?;
    Ok("Writes have not stopped, and this release starts only when you run its command again"
        .into())
}

/// The merge patch that gives a failed upgrade this script and another attempt. Limits and queries
/// that a person has added stay.
fn correction(open: &RollingUpgrade, wanted: &Value) -> Value {
    let field = |pointer| wanted.pointer(pointer).cloned().unwrap_or_default();
    let mut script = field("/spec/script");
    if let Some(Value::Object(files)) = script.get_mut("configMap") {
        let old = open.spec.script.iter().flat_map(|it| &it.config_map);
        let old = old.flat_map(|it| it.variables.keys()).map(|name| (name.clone(), Value::Null));
        let new = files.get("variables").and_then(Value::as_object).cloned().unwrap_or_default();
        files.insert("variables".into(), old.chain(new).collect());
        files.entry("files").or_insert(Value::Null);
        files.entry("baseline").or_insert(Value::Null);
    }
    let mut read_only = serde_json::Map::from_iter([("startDeadline".to_owned(), Value::Null)]);
    read_only.extend(field("/spec/readOnly").as_object().cloned().unwrap_or_default());
    json!({
        "metadata": { "annotations": field("/metadata/annotations") },
        "spec": {
            "script": script, "readOnly": read_only, "abort": false,
            "retry": Timestamp::now().to_string(),
        },
    })
}
