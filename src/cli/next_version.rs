//! Derives the stage and the `RollingUpgrade` from the group that has the users.

use super::{
    migrations::{self, Migrations},
    names::{main_database, versioned},
    output::comments,
    screen::kubectl,
};
use crate::{
    api::{
        self, AvailabilityGroup, RollingUpgrade,
        fields::{self, CopyPurpose},
        v1alpha1::{
            AvailabilityGroupSpec, availability_group::StageOf, managed::Synchronization,
            pods::DeletionPolicy,
        },
    },
    decide::diagnose::list,
    model::{Group, GroupName, claim, name::MAX_SERVER_NAME_LENGTH, quantity},
    resources::{PROTECTION, card_name, service_hosts},
};
use kube::ResourceExt as _;
use serde_json::{Value, json};
use std::{collections::BTreeMap, path::PathBuf};

/// The labels and annotations that begin like this say who has applied an object, or what was done
/// to it. On the stage, some would have a tool prune it.
const BOOKKEEPING: [&str; 15] = [
    "app.kubernetes.io/instance",
    "app.kubernetes.io/managed-by",
    "applyset.kubernetes.io/",
    "argocd.argoproj.io/instance",
    "argocd.argoproj.io/tracking-id",
    "config.k8s.io/",
    "helm.sh/chart",
    "helm.sh/hook",
    "helm.toolkit.fluxcd.io/name",
    "kapp.k14s.io/",
    "kubectl.kubernetes.io/",
    "kustomize.toolkit.fluxcd.io/name",
    "meta.helm.sh/",
    "quorate.dev/",
    "velero.io/",
];
const GIB: f64 = 1_073_741_824.0;

#[derive(Debug, Default, clap::Args)]
pub struct UpgradeArguments {
    /// Production's AvailabilityGroup, or the name of its database
    pub group: String,
    /// Number of the new version; defaults to the next one, as in orders-v2 for orders
    #[arg(long, value_name = "NUMBER")]
    pub to: Option<u32>,
    /// SQL Server image of the new version. Without the options for migrations, there is no script
    #[arg(long, value_name = "IMAGE")]
    pub image: Option<String>,
    /// ConfigMap with the migration files; defaults to the upgrade's name with -sql
    #[arg(long, value_name = "NAME")]
    pub script: Option<String>,
    /// Folder with the migration files, which are checked and printed as that ConfigMap
    #[arg(long, value_name = "FOLDER")]
    pub migrations: Option<PathBuf>,
    /// Key of a file to run; repeatable. With it, only these files run, in this order
    #[arg(long, value_name = "NAME")]
    pub file: Vec<String>,
    /// Value of a variable in the files; repeatable
    #[arg(long, value_name = "NAME=VALUE", value_parser = assignment)]
    pub variable: Vec<(String, String)>,
    /// Last migration that the database had before Quorate ran its first one
    #[arg(long, value_name = "NAME")]
    pub baseline: Option<String>,
    /// Write two files there instead: the group, which stays, and the upgrade, which passes
    #[arg(long, value_name = "FOLDER")]
    pub output_dir: Option<PathBuf>,
    /// Name by which clients reach the online version; defaults to the one that they use now
    #[arg(long, value_name = "NAME")]
    pub database: Option<String>,
    /// Route only the application, and leave the database Services as they are
    #[arg(long, conflicts_with = "database", requires = "service")]
    pub no_database: bool,
    /// Service through which users reach the application
    #[arg(long, value_name = "NAME", requires_all = ["old_endpoint", "new_endpoint"])]
    pub service: Option<String>,
    /// Service of the application's current version
    #[arg(long, value_name = "NAME", requires = "new_endpoint")]
    pub old_endpoint: Option<String>,
    /// Service of the application's new version
    #[arg(long, value_name = "NAME", requires = "old_endpoint")]
    pub new_endpoint: Option<String>,
}

impl UpgradeArguments {
    /// Reads and checks the folder, if one is named.
    pub(super) fn read_migrations(&self) -> Result<Option<Migrations>, String> {
        let variables = self.variable.iter().cloned().collect();
        let baseline = self.baseline.as_ref();
        let read = |folder: &PathBuf| migrations::read(folder, &self.file, &variables, baseline);
        self.migrations.as_ref().map(read).transpose()
    }
}

pub(super) fn assignment(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("expected name=value")?;
    Ok((name.into(), value.into()))
}

pub struct NextVersion {
    pub stage: AvailabilityGroup,
    pub upgrade: RollingUpgrade,
    /// The ConfigMap that the upgrade names, if it has a script.
    pub config_map_name: String,
    /// What the stage costs, and what is left to do.
    notes: Vec<String>,
    /// Says in which database the migrations start, if there was a choice.
    pub remark: Option<String>,
}

impl NextVersion {
    pub fn stage_manifest(&self) -> Result<String, String> {
        Ok(comments(&self.notes) + &checked_yaml(&json!(self.stage))?)
    }
}

/// The manifest of a group that exists.
pub fn manifest_of(group: &AvailabilityGroup) -> Result<String, String> {
    let mut plain = AvailabilityGroup::new(&group.name_any(), group.spec.clone());
    plain.metadata.namespace = group.namespace();
    plain.metadata.labels = inherited(group.labels());
    plain.metadata.annotations = inherited(group.annotations());
    checked_yaml(&json!(plain))
}

pub fn checked_yaml(object: &Value) -> Result<String, String> {
    api::schema::check(object).map_err(|why| format!("the API server would refuse it: {why}"))?;
    api::to_yaml(object).map_err(|error| error.to_string())
}

/// Both clusters of a pair of twins derive the same names.
pub fn next_version(
    production: &AvailabilityGroup,
    wanted: &UpgradeArguments,
    files: Option<&Migrations>,
) -> Result<NextVersion, String> {
    let (_, version) = versioned(&wanted.group);
    let version = wanted.to.unwrap_or(version.saturating_add(1));
    let next = |name: &str| format!("{}-v{version}", versioned(name).0);
    let first_leader = production.spec.twin.as_ref().map(|twin| twin.first_leader.as_str());
    let name = next(first_leader.unwrap_or(&wanted.group));
    let present = production.spec.stage_of.as_ref().and_then(|stage| stage.database.clone());
    let database = wanted.database.clone().or(present.clone()).unwrap_or(wanted.group.clone());
    let database = (!wanted.no_database).then_some(database);
    let name_moves = database.as_ref() == Some(present.as_ref().unwrap_or(&wanted.group));
    if let Some(present) = present.filter(|name| Some(name) != database.as_ref()) {
        return Err(format!(
            "clients reach {} as {present}, and would stay on the old version; omit --database \
             and --no-database",
            wanted.group
        ));
    }
    let mut stage = AvailabilityGroup::new(
        &next(&wanted.group),
        stage_spec(production, database.clone(), &next)?,
    );
    if let Some(image) = &wanted.image {
        stage.spec.image = image.trim().into();
    }
    let mut own_secrets = Vec::new();
    // A Secret that moves with the users would lead the old application to the new schema.
    if wanted.old_endpoint.is_some() && !name_moves {
        for secret in stage.spec.logins.iter_mut().flat_map(|login| &mut login.connection_secret) {
            *secret = next(secret);
            own_secrets.push(secret.clone());
        }
    }
    stage.metadata.namespace = production.namespace();
    stage.metadata.labels = inherited(production.labels());
    stage.metadata.annotations = inherited(production.annotations());
    let group =
        api::parse(&stage, "").map_err(|errors| format!("the stage would be invalid: {errors}"))?;
    let script = wanted.script.clone().unwrap_or(format!("{name}-sql"));
    let (first_database, remark) = script_database(production);
    let has_script = wanted.image.is_none()
        || wanted.script.is_some()
        || wanted.migrations.is_some()
        || wanted.baseline.is_some()
        || !wanted.file.is_empty()
        || !wanted.variable.is_empty();
    let remark = remark.filter(|_| has_script);
    let files_to_run = json!({
        "name": script, "database": first_database, "files": files.map_or(&wanted.file, |files| &files.listed), "variables": BTreeMap::from_iter(wanted.variable.iter().cloned()),
        "baseline": files.map_or(&wanted.baseline, |files| &files.baseline),
    });
    let spec = json!({
        "production": { "availabilityGroup": wanted.group, "endpoint": wanted.old_endpoint },
        "stage": { "availabilityGroup": group.name, "endpoint": wanted.new_endpoint },
        "traffic": {
            "service": wanted.service, "database": database,
        },
        "script": has_script.then(|| json!({ "configMap": files_to_run })),
        "rehearsal": "First",
        "approvals": { "start": "Manual" },
    });
    let spec = serde_json::from_value(spec).map_err(|error| error.to_string())?;
    let mut upgrade = api::RollingUpgrade::new(&name, spec);
    upgrade.metadata.namespace = production.namespace();
    api::parse_upgrade(&upgrade)
        .map_err(|errors| format!("the upgrade would be invalid: {errors}"))?;
    let mut notes = vec![
        format!("Until you remove {}, the stage also takes {}.", wanted.group, cost(&group)),
        "SQL Server's licence may count those processors, too.".into(),
    ];
    notes.push(match files {
        Some(it) => format!(
            "The migrations run in this order, unless the database has had them: {}.",
            it.order.join(", ")
        ),
        None if has_script => format!("Put the migration files into ConfigMap {script}."),
        None => "There is no script. Compatibility levels stay as they are.".into(),
    });
    notes.extend(about_transport(production, &group, wanted.image.is_some()));
    notes.extend(remark.clone());
    if let Some(old) = wanted.old_endpoint.as_ref().filter(|_| database.is_some()) {
        notes.push(format!(
            "If {old} connects by spec.traffic.database, it can write into the new schema after \
             the switch."
        ));
    }
    if !own_secrets.is_empty() {
        notes.push(format!(
            "Give the new application Secret {}. The old one keeps its own, and stays on {}.",
            own_secrets.join(", "),
            wanted.group
        ));
    }
    notes.extend(to_do(production, &group));
    Ok(NextVersion { stage, upgrade, config_map_name: script, notes, remark })
}

/// Production's labels or annotations, as far as the stage gets them.
fn inherited(all: &BTreeMap<String, String>) -> Option<BTreeMap<String, String>> {
    let mut own = all.clone();
    own.retain(|key, _| key == PROTECTION || !BOOKKEEPING.iter().any(|it| key.starts_with(it)));
    Some(own).filter(|own| !own.is_empty())
}

/// The database in which the migrations start, and a remark if there was a choice.
fn script_database(production: &AvailabilityGroup) -> (Option<String>, Option<String>) {
    let Some((database, has_others)) = main_database(production) else { return (None, None) };
    let remark = format!(
        "The migrations start in database {database}. For another, change \
         spec.script.configMap.database of the upgrade."
    );
    (Some(database.clone()), has_others.then_some(remark))
}

/// Production's spec, without what was meant for that group alone.
fn stage_spec(
    production: &AvailabilityGroup,
    database: Option<String>,
    next: &dyn Fn(&str) -> String,
) -> Result<AvailabilityGroupSpec, String> {
    let name = production.name_any();
    let status = production.status.clone().unwrap_or_default();
    let copy = fields::copy(production, CopyPurpose::Stage, &next(&name));
    let mut spec: AvailabilityGroupSpec =
        serde_json::from_value(copy).map_err(|error| error.to_string())?;
    spec.stage_of = Some(StageOf { group: name.clone(), database, expire_backups: None });
    // After the switch, reverting its commit would otherwise delete the only copy of new writes.
    spec.storage.deletion_policy = spec.storage.deletion_policy.map(|_| DeletionPolicy::Retain);
    // The stage is a new group, and would have other defaults.
    if !production.follows_primary() {
        let objects = spec.server_objects.get_or_insert_default();
        objects.logins.get_or_insert(Synchronization::Ignore);
        objects.agent_jobs.get_or_insert(Synchronization::Ignore);
        for database in spec.logins.iter_mut().flat_map(|login| &mut login.databases) {
            database.roles.take_if(|roles| roles.is_empty());
        }
    }
    if let Some(objects) = &mut spec.server_objects {
        objects.reinstate = None;
    }
    spec.databases.iter_mut().for_each(|database| database.restore_from = None);
    // Production's ConfigMap with its CA goes when that is retired.
    let [old, new] = [&name, &next(&name)].map(|group| json!(format!("{group}-ca")));
    for volume in spec.pod.iter_mut().flat_map(|pod| &mut pod.volumes) {
        if let Some(name) = volume.0.get_mut("configMap").and_then(|map| map.get_mut("name"))
            && *name == old
        {
            *name = new.clone();
        }
    }
    if let Some(twin) = &mut spec.twin {
        let record = status.election.and_then(|election| election.twin);
        let record =
            record.ok_or(format!("{name} has not met its twin; see its condition TwinFollows"))?;
        twin.card = card_name(&next(record.twin.as_str()));
        twin.first_leader = next(if record.state.leads() { &name } else { record.twin.as_str() });
        twin.address = None;
    }
    Ok(spec)
}

/// What the pods of a group request.
fn cost(group: &Group) -> String {
    let disk: f64 = claim::all(group).iter().filter_map(|claim| quantity::parse(claim.size)).sum();
    format!(
        "{:.1} processors, {:.1} GiB of memory and {:.1} GiB of disk in {} pods",
        group.total("requests", "cpu").abs(),
        group.total("requests", "memory") / GIB,
        disk / GIB,
        group.replicas.len()
    )
}

/// What follows if no distributed availability group can connect the two groups.
fn about_transport(production: &AvailabilityGroup, stage: &Group, has_image: bool) -> Vec<String> {
    let old = production.name_any();
    let is_down = !stage.secondary_connections.serve_any_client(stage.data_replicas());
    let mut notes = Vec::new();
    if is_down {
        notes.push(format!(
            "The switch is downtime: {old} has no secondary that admits every client, so reads stop, too."
        ));
    }
    let subject = if is_down { "This upgrade" } else { "A new major version" };
    if (is_down || has_image) && production.spec.backup.is_none() {
        notes.push(format!("{subject} needs log backups. First set spec.backup of {old}."));
    }
    if (is_down || has_image) && production.spec.twin.is_some() {
        notes.push(format!("{subject} works in one region only. First remove spec.twin of {old}."));
    }
    notes
}

/// What the manifests cannot say.
fn to_do(production: &AvailabilityGroup, stage: &Group) -> Vec<String> {
    let old = production.name_any();
    let new = &stage.name;
    let mut notes = Vec::new();
    for replica in production.status.iter().flat_map(|status| &status.replicas) {
        notes.extend(list(&replica.unreplicated).map(|databases| {
            let replica = &replica.name;
            format!("Preflight waits while {replica} has {databases} outside the group.")
        }));
    }
    if production.spec.backup.is_none() {
        notes.push(format!(
            "{old} has no spec.backup, so {new} cannot be restored after a disaster."
        ));
    }
    if production.spec.storage.deletion_policy == Some(DeletionPolicy::Delete) {
        notes.push(format!(
            "{new} has deletionPolicy Retain, so that a revert keeps its data. Set Delete once {old} is gone."
        ));
    }
    let has_labels = |spec: &Value| {
        let mut labels = ["/pod/labels", "/metadata/labels"].into_iter();
        labels.any(|pointer| spec.pointer(pointer).is_some())
    };
    let spec = json!(production.spec);
    if has_labels(&spec) || spec.as_object().into_iter().flatten().any(|(_, it)| has_labels(it)) {
        notes.push(format!(
            "The pods of {new} have the labels of those of {old}. Change any by which a Service of yours selects."
        ));
    }
    if stage.pods.has_agent() && stage.replicas.keys().any(|name| name.is_too_long()) {
        notes.push(format!(
            "Rename {new}: Agent starts in no pod whose name exceeds \
             {MAX_SERVER_NAME_LENGTH} characters."
        ));
    }
    if let Some(secret) = &stage.pods.tls_secret {
        notes.push(format!(
            "The certificate in Secret {secret} also needs the host names of {new}."
        ));
    }
    let is_new = |name: &&GroupName| name.as_str() != old && production.spec.stage_of.is_none();
    if let Some(name) = stage.database_name().filter(is_new) {
        let hosts = service_hosts(name, &stage.namespace).join(", ");
        notes.push(format!(
            "The certificate of {old} needs these names, as in spec.tls.names: {hosts}."
        ));
    }
    if stage.database_name().is_none() && production.spec.services.is_some() {
        notes.push(format!("Check spec.services for ports and addresses that {old} still has."));
    }
    if let Some(twin) = &production.spec.twin {
        let card = kubectl(&format!("quorate card {new} -n {}", stage.namespace));
        notes.push(
            "This is for one cluster. Run the same command for the twin in the other one.".into(),
        );
        notes.push(format!("Then give that cluster this stage's card, and the reverse: {card}"));
        let own = format!("Give {new} an address of its own in spec.twin and spec.services.twin.");
        let has_settings = production.spec.services.as_ref().and_then(|all| all.twin.as_ref());
        notes.extend(
            (twin.address.is_some() || has_settings.is_some_and(|own| !own.annotations.is_empty()))
                .then_some(own),
        );
    }
    notes
}
