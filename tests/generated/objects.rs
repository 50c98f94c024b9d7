//! The objects of the examples, as they are applied. Review a change with `cargo insta`, or look at
//! the diff.

use quorate::{
    model::{DatabaseName, Group, Mode, upgrade::ScriptOrder},
    resources::{self, upgrade::ScriptRun},
};
use serde_json::{Value, json};

fn group(name: &str) -> Group {
    let (_, mut manifest) =
        super::deploy::examples().into_iter().find(|(file, _)| file == name).unwrap();
    manifest["metadata"]["uid"] = "0e6c2f0a-5a55-4a39-9d3c-1f6a3f2b7c11".into();
    quorate::api::parse(&serde_json::from_value(manifest).unwrap(), "quorate:dev").unwrap()
}

fn yaml(objects: &[Value]) -> String {
    objects
        .iter()
        .map(|object| quorate::api::to_yaml(object).unwrap())
        .collect::<Vec<_>>()
        .join("---\n")
}

#[test]
fn stateful_sets_of_two_replicas_and_a_configuration_only_one() {
    insta::assert_snapshot!(yaml(&resources::stateful_sets(&group(
        "two-plus-configuration-only.yaml"
    ))));
}

#[test]
fn services_and_budget_of_three_synchronous_replicas() {
    let group = group("three-synchronous.yaml");
    let mut objects = resources::services(&group);
    objects.push(resources::disruption_budget(&group));
    objects.extend(
        resources::route(&group, group.first(), quorate::model::Writers::Primary)
            .into_iter()
            .take(2),
    );
    insta::assert_snapshot!(yaml(&objects));
}

/// The Jobs that run the script of an upgrade: Quorate's own, and that from a user's template.
fn script_jobs(stage: &Group) -> [Value; 2] {
    let (_, upgrade) = super::deploy::examples_of("RollingUpgrade").remove(0);
    let desired = quorate::api::parse_upgrade(&serde_json::from_value(upgrade).unwrap()).unwrap();
    let order = ScriptOrder {
        database: DatabaseName::new("orders").unwrap(),
        barrier: "token".into(),
        completion: "done".into(),
        hash: "0".into(),
        links: vec![],
        lent: None,
        waits: Some("id".into()),
    };
    let run = ScriptRun { desired: &desired, attempt: 1, stage, login: "script", order: &order };
    let pod = json!({
        "initContainers": [{ "name": "first", "image": "tools:1" }], "containers": [{ "name": "migrate", "image": "flyway:1" }],
    });
    let template =
        json!({ "ttlSecondsAfterFinished": 0, "template": { "metadata": null, "spec": pod } });
    let own = resources::upgrade::own::job(&run, template.as_object().unwrap(), None);
    [resources::upgrade::script_job(&run, "files", &[], &Default::default(), None), own]
}

/// The operator takes a missing Job for one that has to be started, and would run the script again.
#[test]
fn kubernetes_does_not_delete_the_job_of_a_script() {
    for job in script_jobs(&group("three-synchronous.yaml")) {
        assert!(job["spec"].get("ttlSecondsAfterFinished").is_none(), "{job}");
    }
}

#[test]
fn a_job_of_the_user_pulls_its_images_and_waits_before_any_of_its_containers_runs() {
    let [_, job] = script_jobs(&group("three-synchronous.yaml"));
    let inits = job["spec"]["template"]["spec"]["initContainers"].as_array().unwrap();
    let all = |field: &str| inits.iter().map(|it| it[field].as_str().unwrap()).collect::<Vec<_>>();
    assert_eq!(
        all("name"),
        ["quorate-copy", "quorate-pull-0", "quorate-pull-1", "quorate-wait", "first"]
    );
    assert_eq!(all("image"), ["quorate:dev", "tools:1", "flyway:1", "quorate:dev", "tools:1"]);
}

/// A NetworkPolicy lets the script in by this label.
#[test]
fn the_pod_of_a_script_has_the_label_of_its_upgrade_even_if_its_template_has_no_metadata() {
    for job in script_jobs(&group("three-synchronous.yaml")) {
        assert!(
            job["spec"]["template"]["metadata"]["labels"]["quorate.dev/upgrade"].is_string(),
            "{job}"
        );
    }
}

#[test]
fn pods_name_a_user_and_its_groups_unless_the_cluster_chooses_them() {
    let mut group = group("three-synchronous.yaml");
    let hash = resources::revision(&group.pods, Mode::Synchronous);
    for chosen in [false, true] {
        group.pods.cluster_chooses_user = chosen;
        assert_eq!(
            resources::revision(&group.pods, Mode::Synchronous),
            hash,
            "no running pod restarts for it"
        );
        let [script, _] = script_jobs(&group);
        let image_check = resources::image_check(&group, Mode::Synchronous, "n1");
        for object in [resources::stateful_sets(&group).remove(0), image_check, script] {
            let context = &object["spec"]["template"]["spec"]["securityContext"];
            assert_eq!(context["runAsNonRoot"], true, "{object}");
            for field in ["runAsUser", "runAsGroup", "fsGroup"] {
                assert_eq!(context.get(field).is_none(), chosen, "{field}: {object}");
            }
        }
    }
}

#[test]
fn the_memory_of_the_backup_pod_follows_the_size_of_its_catalogue() {
    for (seconds, days, databases, limit) in [
        (300, 14, 1, "512Mi"),
        (300, 30, 100, "1536Mi"),
        (30, 14, 17, "1536Mi"),
        (300, 365, 20, "2560Mi"),
    ] {
        let mut group = group("backup.yaml");
        group.databases = vec![group.databases[0].clone(); databases];
        let policy = &mut group.backups.backup.as_mut().unwrap().policy;
        policy.log_interval = std::time::Duration::from_secs(seconds);
        policy.retention_days = days;
        let deployment =
            resources::backup::deployment(&group, group.backups.backup.as_ref().unwrap(), true);
        assert_eq!(
            deployment["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"]["memory"],
            limit
        );
    }
}
