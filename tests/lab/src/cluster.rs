//! The whole cluster: how it is started and stopped, and its status.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::thread;

use rustix::process::Signal;
use serde_json::Value;

use crate::binaries::{self, Binaries};
use crate::control_plane::{self, Component};
use crate::error::{AtPath as _, Error, Result};
use crate::ip_family::IpFamily;
use crate::layout::{CGROUP, Layout, NODES, Node, Region, WAN};
use crate::processes::{self, Memory};
use crate::progress::Progress;
use crate::shell::{self, Look};
use crate::{cgroups, images, kubectl, network, node, packages, pki, wan};

/// Installs everything from elsewhere that a cluster and the images need, unless it is there.
pub(crate) fn install(progress: Progress) -> Result<Binaries> {
    must_be_root()?;
    packages::ensure(progress)?;
    packages::runtime(progress)?;
    packages::busybox(progress)?;
    packages::pause(progress)?;
    binaries::packaged(progress)
}

/// Starts the cluster of a region from nothing, after a stop, or from the remains of a crash.
pub(crate) fn up(layout: &Layout, progress: Progress) -> Result<()> {
    prepare(layout, &install(progress)?, progress)?;
    link(&packages::runtime(progress)?, &layout.runtime())?;
    power_on(layout, progress)
}

/// Starts the clusters of both regions, and the network between them.
pub(crate) fn up_with_twin(layout: &Layout, progress: Progress) -> Result<()> {
    must_be_root()?;
    packages::ensure(progress)?;
    IpFamily::of(layout).needs_ipv4("a second cluster")?;
    wan::up()?;
    Region::ALL.into_iter().try_for_each(|region| up(&layout.of(region), progress))
}

/// Starts a cluster whose files are there.
pub(crate) fn power_on(layout: &Layout, progress: Progress) -> Result<()> {
    let region = layout.region();
    if !layout.kubeconfig().exists() {
        return needs(region);
    }
    let family = IpFamily::of(layout);
    network::up(region, family)?;
    if network::exists(WAN) {
        wan::plug(region)?;
    }
    progress.say("certificates and networks are there");
    let since = jiff::Timestamp::now();
    control_plane::start(layout, Component::Etcd)?;
    control_plane::start(layout, Component::KubeApiserver)?;
    thread::scope(|scope| -> Result<()> {
        let nodes: Vec<_> =
            region.nodes().map(|node| scope.spawn(move || node::power_on(layout, node))).collect();
        shell::wait_until(60, "the API server", || Ok(Look::when(is_ready(layout)?, "not ready")))?;
        progress.say("API server ready");
        control_plane::start(layout, Component::KubeControllerManager)?;
        control_plane::start(layout, Component::KubeScheduler)?;
        kubectl::apply(
            layout,
            &include_str!("../config/base.yaml").replace("@DNS@", &family.first(&region.dns())),
        )?;
        control_plane::start(layout, Component::Provisioner)?;
        for node in nodes {
            node.join().map_err(|_| Error::refused("starting a node failed"))??;
        }
        Ok(())
    })?;
    for node in region.nodes() {
        node::start_kubelet(layout, node)?;
    }
    progress.say("containerd, kubelet and kube-proxy run on all nodes");
    shell::wait_until(60, "all nodes to be Ready", || nodes_ready(layout, since))?;
    progress.say(format!("{NODES} nodes Ready"));
    shell::wait_until(60, "CoreDNS", || dns_ready(layout))?;
    progress.say(format!("CoreDNS ready; the cluster of the {region} is up"));
    Ok(())
}

pub(crate) fn must_be_root() -> Result<()> {
    if rustix::process::geteuid().is_root() {
        return Ok(());
    }
    Err(Error::refused("the lab makes network namespaces and mounts: run it as root"))
}

/// Fails, and says what to do, unless the cluster of a region has power.
pub(crate) fn needs(region: Region) -> Result<()> {
    must_be_root()?;
    Err(Error::refused(match region {
        _ if network::is_on(region) => return Ok(()),
        _ if network::exists(WAN) => {
            format!("the {region} is off; start it with `cargo lab region on {region}`")
        }
        Region::East => "the lab is not up; start it with `cargo lab up`".to_owned(),
        Region::West => "the west is not up; start it with `cargo lab up --twin`".to_owned(),
    }))
}

/// The clusters that have power.
pub(crate) fn running(layout: &Layout) -> impl Iterator<Item = Layout> {
    Region::ALL.into_iter().filter(|region| network::is_on(*region)).map(|region| layout.of(region))
}

fn prepare(layout: &Layout, binaries: &Binaries, progress: Progress) -> Result<()> {
    for directory in [layout.root().join("log"), layout.root().join("pid"), layout.images()] {
        fs::create_dir_all(&directory).at(&directory)?;
    }
    link(&binaries.programs, &layout.programs())?;
    shell::put(&layout.audit(), include_str!("../config/audit.yaml"))?;
    pki::make(&layout.pki(), layout.region())?;
    node::make_mount_points(layout)?;
    for image in images::base(binaries, progress)? {
        keep(layout, &image)?;
    }
    Ok(())
}

pub(crate) fn link(target: &Path, name: &Path) -> Result<()> {
    if fs::read_link(name).is_ok_and(|old| old == target) {
        return Ok(());
    }
    let new = name.with_extension("new");
    let _ = fs::remove_file(&new);
    std::os::unix::fs::symlink(target, &new).at(&new)?;
    fs::rename(&new, name).at(name)
}

/// Adds an archive to those that every node must have, under the name of its image. Returns its new
/// path.
fn keep(layout: &Layout, archive: &Path) -> Result<PathBuf> {
    let name = images::name_of(archive)?;
    let short: String =
        name.chars().map(|c| if c.is_ascii_alphanumeric() || c == '.' { c } else { '-' }).collect();
    let file = layout.images().join(format!("{short}.tar"));
    link(&fs::canonicalize(archive).at(archive)?, &file)?;
    Ok(file)
}

/// Loads an image on every node that is on, in both regions. The other nodes get it when they are
/// switched on.
pub(crate) fn load(layout: &Layout, archive: &Path, progress: Progress) -> Result<()> {
    let name = images::name_of(archive)?;
    let file = keep(layout, &images::into_cache(archive)?)?;
    thread::scope(|scope| {
        let on = Node::all().filter(|node| node::init(layout, *node).is_some());
        let jobs: Vec<_> = on
            .map(|node| {
                let file = &file;
                scope.spawn(move || node::load(layout, node, file))
            })
            .collect();
        jobs.into_iter()
            .try_for_each(|job| job.join().map_err(|_| Error::refused("loading failed"))?)
    })?;
    progress.say(format!("loaded {name}"));
    Ok(())
}

pub(crate) fn is_ready(layout: &Layout) -> Result<bool> {
    Ok(kubectl::output(layout, &["get", "--raw=/readyz", "--request-timeout=2s"])? == "ok")
}

pub(crate) fn items(value: &Value) -> &[Value] {
    value.get("items").and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

pub(crate) fn condition_is_true(object: &Value, kind: &str) -> bool {
    let conditions = object.pointer("/status/conditions").and_then(Value::as_array);
    conditions.is_some_and(|list| {
        list.iter().any(|condition| {
            condition.get("type").is_some_and(|it| it == kind)
                && condition.get("status").is_some_and(|it| it == "True")
        })
    })
}

/// Whether all nodes are Ready and have renewed their leases after `since`. After a restart with
/// the old data, nodes are still shown as Ready for some seconds.
fn nodes_ready(layout: &Layout, since: jiff::Timestamp) -> Result<Look> {
    let leases =
        kubectl::json(layout, &["get", "leases", "--namespace=kube-node-lease", "--output=json"])?;
    let renewed = |lease: &&Value| {
        let time = lease.pointer("/spec/renewTime").and_then(Value::as_str);
        time.and_then(|time| time.parse::<jiff::Timestamp>().ok()).is_some_and(|time| time > since)
    };
    let fresh = items(&leases).iter().filter(renewed).count();
    let nodes = kubectl::json(layout, &["get", "nodes", "--output=json"])?;
    let ready = items(&nodes).iter().filter(|node| condition_is_true(node, "Ready")).count();
    let all = usize::from(NODES);
    Ok(Look::when(
        fresh >= all && ready >= all,
        format!("{ready} Ready, {fresh} with a fresh lease"),
    ))
}

pub(crate) fn dns_ready(layout: &Layout) -> Result<Look> {
    let dns = kubectl::json(
        layout,
        &["get", "deployment", "--namespace=kube-system", "coredns", "--output=json"],
    )?;
    let ready = dns.pointer("/status/readyReplicas").and_then(Value::as_u64).unwrap_or_default();
    Ok(Look::when(ready >= 2, format!("{ready} of 2 replicas ready")))
}

/// Takes the power from the nodes and the control plane of a cluster. The cables are unplugged
/// first, so that nobody outside sees one part outlive another.
pub(crate) fn power_off(layout: &Layout, progress: Progress) -> Result<()> {
    let region = layout.region();
    for cable in [wan::CABLE, network::DRIVER_CABLE] {
        network::unplug(region, cable);
    }
    thread::scope(|scope| {
        let nodes: Vec<_> =
            region.nodes().map(|node| scope.spawn(move || node::power_off(layout, node))).collect();
        let parts: Vec<_> = control_plane::ALL
            .iter()
            .map(|part| scope.spawn(|| control_plane::stop(layout, *part, Signal::KILL)))
            .collect();
        let mut jobs = nodes.into_iter().chain(parts);
        jobs.try_for_each(|job| job.join().map_err(|_| Error::refused("stopping failed"))?)
    })?;
    if network::is_on(region) { remove(region.namespace(), progress) } else { Ok(()) }
}

/// Deletes a namespace, and ends the processes that are left in it.
fn remove(namespace: &str, progress: Progress) -> Result<()> {
    for pid in network::processes(namespace) {
        if pid != i32::try_from(std::process::id()).unwrap_or_default() {
            progress.say(format!(
                "ending process {pid} ({}), left in {namespace}",
                processes::name(pid)
            ));
            shell::end(pid, Signal::KILL, std::time::Duration::ZERO)?;
        }
    }
    network::delete(namespace)
}

/// Stops everything in both regions and removes it, including what a crash has left.
pub(crate) fn down(layout: &Layout, purge: bool, progress: Progress) -> Result<()> {
    must_be_root()?;
    Region::ALL.into_iter().try_for_each(|region| power_off(&layout.of(region), progress))?;
    network::all().iter().try_for_each(|namespace| remove(namespace, progress))?;
    cgroups::remove(CGROUP);
    node::remove_mount_points(layout);
    let _ = fs::remove_file(layout.cuts());
    if purge && layout.lab().exists() {
        fs::remove_dir_all(layout.lab()).at(layout.lab())?;
    }
    progress.say(if purge {
        "the lab is down, its data removed"
    } else {
        "the lab is down; its data is kept"
    });
    Ok(())
}

/// Every process of the cluster, including those of pods.
fn everything(layout: &Layout) -> BTreeSet<i32> {
    let parents = processes::parents();
    let parts = control_plane::ALL.iter().filter_map(|part| control_plane::pid(layout, *part));
    let roots = parts.chain(layout.region().nodes().filter_map(|node| node::init(layout, node)));
    roots.flat_map(|pid| processes::family(&parents, pid)).collect()
}

/// Memory of the whole cluster, including its pods.
pub(crate) fn memory(layout: &Layout) -> Memory {
    everything(layout).into_iter().map(processes::memory).sum()
}

/// Prints nodes, components, process ids and memory.
pub(crate) fn status(layout: &Layout) -> Result<()> {
    if network::all().is_empty() {
        println!("the lab is down");
        return Ok(());
    }
    let parents = processes::parents();
    let mib = |kib: u64| kib / 1024;
    println!("{:<28}{:>8}{:>10}{:>10}", "COMPONENT", "PID", "RSS MiB", "PSS MiB");
    let line = |name: &str, pid: Option<i32>, family: &BTreeSet<i32>| {
        let memory: Memory = family.iter().map(|pid| processes::memory(*pid)).sum();
        let pid = pid.map_or_else(|| "off".to_owned(), |pid| pid.to_string());
        println!("{name:<28}{pid:>8}{:>10}{:>10}", mib(memory.resident), mib(memory.proportional));
    };
    for part in control_plane::ALL {
        let pid = control_plane::pid(layout, part);
        let family = pid.map(|pid| processes::family(&parents, pid)).unwrap_or_default();
        line(part.name(), pid, &family);
    }
    for node in layout.region().nodes() {
        let pid = node::init(layout, node);
        let family = pid.map(|pid| processes::family(&parents, pid)).unwrap_or_default();
        line(&format!("node {node}, all of it"), pid, &family);
        for service in pid.map(|pid| processes::children(&parents, pid)).unwrap_or_default() {
            let name = processes::name(service);
            if name.starts_with("kube") || name == "containerd" {
                line(&format!("  {name}"), Some(service), &BTreeSet::from([service]));
            }
        }
    }
    let everything = everything(layout);
    let sum: Memory = everything.iter().map(|pid| processes::memory(*pid)).sum();
    println!(
        "{:<36}{:>10}{:>10}",
        format!("{} processes", everything.len()),
        mib(sum.resident),
        mib(sum.proportional)
    );
    let cuts = fs::read_to_string(layout.cuts()).unwrap_or_default().lines().count();
    if cuts > 0 {
        println!("{cuts} paths are cut; `cargo lab heal` restores them");
    }
    if network::exists(WAN) {
        let (region, other) = (layout.region(), layout.region().other());
        println!("this is the {region}; `cargo lab --region {other} status` shows the {other}");
    }
    print!(
        "{}",
        kubectl::output(layout, &["get", "nodes", "--request-timeout=5s"])
            .unwrap_or_else(|error| format!("{error}\n"))
    );
    Ok(())
}
