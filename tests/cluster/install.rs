//! Ways to install Quorate from its source, and the first thing that a user does with any
//! installation.

use std::path::Path;

use crate::shop::*;
use crate::support::*;

/// The options of `kubectl apply` in `docs/guides/clusters.md`.
pub(crate) const SERVER_SIDE: &str = "--server-side --force-conflicts";

/// Applies a copy of `deploy/` with another tag of the image, and waits until only this image runs
/// as the operator.
pub(crate) fn deploy(source: &Path, tag: &str, options: &str) {
    let copy = tempfile::tempdir().unwrap();
    shell(&format!(
        "cd '{copy}'; cp -r '{source}/deploy' '{source}/crds' .
         sed -i 's/newTag: .*/newTag: \"{tag}\"/' deploy/base/kustomization.yaml
         kubectl apply {options} --kustomize deploy
         kubectl rollout status deployment/quorate -n {SYSTEM} --timeout=180s",
        copy = copy.path().display(),
        source = source.display(),
    ));
    let image = format!("quorate:{tag}");
    wait_until(60, &format!("only {image} runs"), || {
        let images = kubectl(&[
            "get",
            "pods",
            "-n",
            SYSTEM,
            "--output=jsonpath={.items[*].spec.containers[0].image}",
        ]);
        if images.split(' ').all(|running| running == image) { Ok(()) } else { Err(images) }
    });
}

/// Applies the first manifest of the README, and kills the primary of its group under a writer.
pub(crate) fn try_the_readmes_manifest() {
    let (_, rest) = include_str!("../../README.md").split_once("```yaml\n").unwrap();
    let (manifest, _) = rest.split_once("```").unwrap();
    let _namespace = Namespace::new(NAMESPACE);
    apply(&with_the_stand_in(manifest));
    wait_for_condition(240, &GROUP, "Ready", "True");
    kill_the_primary(Writer::start());
}

/// The lab has run `cargo install --git` with `QUORATE_REPOSITORY`, and has put that program into
/// the image `quorate:installed`.
#[test]
#[ignore = "needs the lab"]
fn with_the_program_that_cargo_installs_a_killed_primary_loses_no_row() {
    let clone = tempfile::tempdir().unwrap();
    let folder = clone.path().display();
    shell(&format!("git clone --quiet --depth=1 \"file://$QUORATE_REPOSITORY\" '{folder}'"));
    deploy(clone.path(), "installed", SERVER_SIDE);
    try_the_readmes_manifest();
}
