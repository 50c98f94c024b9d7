//! Updates of Quorate itself: from a release to the version of this tree.
//!
//! `QUORATE_RELEASED` names the folder in which the lab has built the release.
//! `cargo lab test --only versions` runs these tests.

use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};
use std::{env, fs};

use quorate::model::format::Format;

use crate::install::{SERVER_SIDE, deploy};
use crate::shop::*;
use crate::support::*;

/// Longer than the time between two passes of a group at rest.
const WATCHED: Duration = Duration::from_secs(35);
/// A pause between two writes, in seconds, that load alone does not explain. The fastest change of
/// the primary is longer.
const GAP: f64 = 2.0;

struct Version {
    source: PathBuf,
    program: PathBuf,
    /// The tag of its image.
    tag: String,
}

impl Version {
    fn released() -> Self {
        let folder = PathBuf::from(
            env::var_os("QUORATE_RELEASED").expect("QUORATE_RELEASED names no folder"),
        );
        let tag = folder.file_name().unwrap().to_str().unwrap().to_owned();
        Self { source: folder.join("source"), program: folder.join("quorate"), tag }
    }

    fn of_this_tree() -> Self {
        Self {
            source: env!("CARGO_MANIFEST_DIR").into(),
            program: env!("CARGO_BIN_EXE_quorate").into(),
            tag: "dev".into(),
        }
    }

    /// Applies the example of this version, and waits for the group.
    fn apply_example(&self) {
        let example =
            fs::read_to_string(self.source.join("deploy/examples/three-synchronous.yaml")).unwrap();
        apply(&format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {NAMESPACE}}}}}"));
        apply(&with_the_stand_in(&example));
        wait_for_condition(240, &GROUP, "Ready", "True");
    }

    /// Installs this version over the one that runs. Neither a writer nor the instances may notice.
    fn replace_the_operator(&self) {
        sql("orders", "DROP TABLE IF EXISTS dbo.ledger");
        let mut writer = Writer::start();
        let instances = containers();
        let election = epoch(&group());
        deploy(&self.source, &self.tag, SERVER_SIDE);
        // The status may still be that of the other version, so the new leader is asked.
        wait_until(120, "the new operator finds the group healthy", || {
            let said = attempt(
                Command::new(&self.program).args(["explain", "orders", "-n", NAMESPACE]),
                None,
            )?;
            if said.contains("Healthy") { Ok(()) } else { Err(said) }
        });
        wait_for_condition(60, &GROUP, "Ready", "True");
        let began = Instant::now();
        while began.elapsed() < WATCHED {
            let group = group();
            let status = &group["status"];
            assert!(condition(&group, "Ready") == "True" && status["update"].is_null(), "{status}");
            std::thread::sleep(Duration::from_secs(1));
        }
        writer.wait_for_more("writes under the new operator");
        assert_eq!(containers(), instances, "no instance has restarted");
        assert_eq!(epoch(&group()), election, "there was no election");
        let failed: Vec<_> = writer
            .answers()
            .into_iter()
            .filter(|(outcome, ..)| outcome != "acknowledged")
            .collect();
        assert!(failed.is_empty(), "{failed:?}");
        let report = writer.check("another operator", "orders");
        println!("writes while quorate:{} took over: {report}", self.tag);
        assert!(longest_outage(&report) < GAP, "{report}");

        writer.resume();
        let killed = kill_the_primary(writer);
        wait_for_condition(120, &GROUP, "Ready", "True");
        // Its next pod is made by this version, on the volume that the other one has prepared.
        kubectl(&["delete", "pod", "-n", NAMESPACE, &killed]);
        let pod = wait_for_condition(180, &["pod", "-n", NAMESPACE, &killed], "Ready", "True");
        assert_eq!(text(&pod, "/spec/initContainers/0/image"), format!("quorate:{}", self.tag));
        wait_for_condition(120, &GROUP, "Ready", "True");
    }
}

/// The ids of the containers of SQL Server. One that has restarted has another id.
fn containers() -> String {
    let ids = "--output=jsonpath={.items[*].status.containerStatuses[0].containerID}";
    let ids = kubectl(&["get", "pods", "-n", NAMESPACE, "-l", "quorate.dev/group=orders", ids]);
    assert_eq!(ids.split(' ').count(), 3, "{ids}");
    ids
}

#[test]
#[ignore = "needs a new lab"]
fn an_update_is_not_noticed_and_the_group_of_a_release_fails_over_afterwards() {
    let release = Version::released();
    // The README of the first release says to apply on the client's side.
    let readme = fs::read_to_string(release.source.join("README.md")).unwrap();
    deploy(
        &release.source,
        &release.tag,
        if readme.contains("kubectl apply -k deploy") { "" } else { SERVER_SIDE },
    );
    release.apply_example();
    Version::of_this_tree().replace_the_operator();
    wait_for(60, "every instance is migrated", &GROUP, |group| {
        (0..3)
            .all(|at| group["status"]["replicas"][at]["format"] == Format::CURRENT.number)
            .then_some(())
    });
}
