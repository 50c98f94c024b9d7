//! Quorate on the lab: its images, its installation and the example group.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::json;

use crate::cargo::Profile;
use crate::error::{AtPath as _, Error, Result};
use crate::layout::Layout;
use crate::progress::Progress;
use crate::shell::{self, Look};
use crate::{binaries, cluster, images, kubectl};

pub(crate) const SYSTEM: &str = "quorate-system";
/// Namespace and name of the example group.
pub(crate) const SHOP: &str = "shop";
pub(crate) const ORDERS: &str = "orders";

/// Builds all images of the tree and loads them on the nodes.
pub(crate) fn load_images(layout: &Layout, progress: Progress) -> Result<()> {
    images::workspace(Profile::Optimized, progress)?
        .iter()
        .try_for_each(|archive| cluster::load(layout, archive, progress))
}

/// Loads an archive, or an image of this tree by its name.
pub(crate) fn load(layout: &Layout, image: &str, progress: Progress) -> Result<()> {
    let file = Path::new(image);
    if file.is_file() {
        cluster::needs(layout.region())?;
        return cluster::load(layout, file, progress);
    }
    let names = [
        ("quorate", images::QUORATE),
        ("sqlservr", images::STANDIN),
        ("sqlservr", images::NEWER),
        ("sqlservr", images::NEXT_MAJOR),
        ("lab", images::LAB),
    ];
    let chosen: Vec<&str> = names
        .iter()
        .filter(|(short, long)| image == "all" || image == *short || image == *long)
        .map(|(_, long)| *long)
        .collect();
    if chosen.is_empty() {
        return Err(Error::refused(format!(
            "{image:?} is neither a file nor one of quorate, sqlservr, lab, all"
        )));
    }
    cluster::needs(layout.region())?;
    let archives: Vec<PathBuf> = images::workspace(Profile::Optimized, progress)?;
    for archive in archives {
        if chosen.contains(&images::name_of(&archive)?.as_str()) {
            cluster::load(layout, &archive, progress)?;
        }
    }
    Ok(())
}

/// Installs Quorate in each cluster that has power, and gives the lab's kubectl the plugin.
pub(crate) fn install(layout: &Layout, progress: Progress) -> Result<()> {
    install_plugin(layout)?;
    cluster::running(layout).try_for_each(|layout| deploy(&layout, progress))
}

pub(crate) fn install_plugin(layout: &Layout) -> Result<()> {
    put_on_path(layout, &images::program("quorate")?, "kubectl-quorate")
}

/// Makes a program available to commands that run in the lab's network.
pub(crate) fn put_on_path(layout: &Layout, program: &Path, name: &str) -> Result<()> {
    let plugins = layout.plugins();
    fs::create_dir_all(&plugins).at(&plugins)?;
    // A program that is running can be replaced, but not overwritten.
    let new = plugins.join("new");
    fs::copy(program, &new).at(program)?;
    fs::rename(&new, plugins.join(name)).at(&new)
}

/// Applies `deploy/` and waits for the operator's pods.
pub(crate) fn deploy(layout: &Layout, progress: Progress) -> Result<()> {
    let deploy = binaries::workspace()?.join("deploy");
    if !deploy.join("kustomization.yaml").exists() {
        return Err(Error::refused(format!("{} has no kustomization.yaml", deploy.display())));
    }
    kubectl::output(
        layout,
        &[
            "apply",
            "--server-side",
            "--force-conflicts",
            "--kustomize",
            &deploy.display().to_string(),
        ],
    )?;
    // The tag of the image stays the same, so the pod template does not change. Pods with an older
    // image therefore have to be replaced here.
    let pods = ["delete", "pods", "--namespace", SYSTEM, "--all", "--wait=false"];
    kubectl::output(layout, &pods)?;
    wait_for_operator(layout)?;
    progress.say(format!(
        "Quorate is installed in the {}: two pods, one of them leads",
        layout.region()
    ));
    Ok(())
}

/// Runs another build as the operator, until the next [`deploy`].
pub(crate) fn replace_operator(east: &Layout, program: &Path, progress: Progress) -> Result<()> {
    cluster::load(east, &images::other_operator("other", program)?, progress)?;
    let container = json!({
        "name": "quorate",
        "image": "quorate:other",
        "env": [{"name": "QUORATE_IMAGE", "value": "quorate:other"}],
    });
    let patch = json!({"spec": {"template": {"spec": {"containers": [container]}}}}).to_string();
    cluster::running(east).try_for_each(|layout| {
        kubectl::output(
            &layout,
            &["patch", "deployment/quorate", "--namespace", SYSTEM, "--patch", &patch],
        )?;
        wait_for_operator(&layout)
    })
}

/// Waits until both pods of the operator are ready. An error has its last words.
pub(crate) fn wait_for_operator(layout: &Layout) -> Result<()> {
    let rollout =
        ["rollout", "status", "deployment/quorate", "--namespace", SYSTEM, "--timeout=60s"];
    kubectl::output(layout, &rollout).map(drop).map_err(|error| {
        let said = ["logs", "--namespace", SYSTEM, "deployment/quorate", "--tail=5"];
        let said = kubectl::output(layout, &said).unwrap_or_default();
        Error::refused(format!("{error}\nits last words:\n{said}"))
    })
}

/// Applies the example with three synchronous replicas, which run on the stand-in, with `more`
/// lines in its spec.
pub(crate) fn example(layout: &Layout, more: &str) -> Result<()> {
    apply_in_shop(layout, &(read_example("three-synchronous")? + more))
}

/// Creates the namespace of the examples, and applies a manifest.
pub(crate) fn apply_in_shop(layout: &Layout, manifest: &str) -> Result<()> {
    // If the namespace is still being deleted, the new objects would be deleted with it.
    shell::wait_until(180, "an earlier namespace of the example to be gone", || {
        let phase =
            ["get", "namespace", SHOP, "--ignore-not-found", "--output=jsonpath={.status.phase}"];
        let phase = kubectl::output(layout, &phase)?;
        Ok(Look::when(phase != "Terminating", phase))
    })?;
    let namespace = format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {SHOP}}}}}");
    kubectl::apply(layout, &namespace)?;
    kubectl::apply(layout, manifest)
}

/// The example of a staged upgrade on the stand-in. Only its start has to be approved.
pub(crate) fn upgrade() -> Result<String> {
    let manifest = read_example("staged-upgrade")?;
    let shipped = "start: Manual, switch: Manual, retire: Manual";
    Ok(manifest.replace(shipped, "start: Manual, switch: Automatic, retire: Automatic"))
}

pub(crate) fn group(layout: &Layout) -> Result<serde_json::Value> {
    kubectl::json(
        layout,
        &["get", "availabilitygroup", "--namespace", SHOP, ORDERS, "--output=json"],
    )
}

/// Waits until the group is Ready. Returns its primary.
pub(crate) fn wait_for_group(layout: &Layout, seconds: u64) -> Result<String> {
    let mut primary = String::new();
    shell::wait_until(seconds, "the group to be Ready", || {
        let group = group(layout)?;
        let seen = group.pointer("/status/conditions").map(ToString::to_string).unwrap_or_default();
        primary = group
            .pointer("/status/primary")
            .and_then(|name| name.as_str())
            .unwrap_or_default()
            .to_owned();
        Ok(Look::when(cluster::condition_is_true(&group, "Ready") && !primary.is_empty(), seen))
    })?;
    Ok(primary)
}

/// Reads an example and adapts it to the lab: it runs on the stand-in, and it reserves no whole
/// processors, which the machine does not have.
pub(crate) fn read_example(name: &str) -> Result<String> {
    let file = binaries::workspace()?.join(format!("deploy/examples/{name}.yaml"));
    let example = fs::read_to_string(&file)
        .at(&file)?
        .replace("requests: {cpu: \"2\", ", "requests: {cpu: 50m, ")
        .replace("limits: {cpu: \"2\", ", "limits: {");
    Ok(with_image(&example, "mssql", images::STANDIN))
}

/// Replaces every image whose name contains `part`, whatever the indentation, list mark or comment
/// of its line is.
fn with_image(manifest: &str, part: &str, image: &str) -> String {
    let line = |line: &str| match line.split_once("image:") {
        Some((before, old)) if before.trim_matches([' ', '-']).is_empty() && old.contains(part) => {
            format!("{before}image: {image}\n")
        }
        _ => format!("{line}\n"),
    };
    manifest.lines().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_named_image_is_replaced() {
        let manifest = "spec:\n  image: mcr.microsoft.com/mssql/server:2022 # pinned\n  - image: \
                        other:1\n  note: image: mssql\n";
        let replaced = "spec:\n  image: lab.local/x:1\n  - image: other:1\n  note: image: mssql\n";
        assert_eq!(with_image(manifest, "mssql", "lab.local/x:1"), replaced);
    }
}
