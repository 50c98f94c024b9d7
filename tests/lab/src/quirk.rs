//! Peculiarities of real clusters, which this cluster has only while they are turned on.

use std::fs;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

use clap::ValueEnum;
use rustix::process::Signal;

use crate::components::{self, Action};
use crate::control_plane::{self, Component};
use crate::error::{AtPath as _, Result};
use crate::ip_family::IpFamily;
use crate::layout::Layout;
use crate::progress::Progress;
use crate::{cluster, faults, kubectl, network, node, platforms, shell};

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Quirk {
    /// Node loss is detected after 40 s instead of 4, and pods are evicted after 5 minutes instead
    /// of 5 s
    RealTimes,
    /// There is no default storage class, as on new clusters of EKS
    NoDefaultClass,
    /// A new volume is ready a minute after its pod was scheduled
    SlowVolumes,
    /// New volumes belong to no node: they follow their pod to another node within minutes, like
    /// the disks of clouds
    MovingVolumes,
    /// Each node is in its own zone
    Zones,
    /// An unresponsive admission webhook blocks changes to Services
    DeadWebhook,
    /// The API server takes up to two seconds to respond
    SlowApi,
    /// SQL Server's ports are blocked, as in default-deny clusters
    DeniedTraffic,
    /// A policy adds a label to each Service and StatefulSet that is written
    ChangingPolicy,
    /// The usual rules of Kyverno, Gatekeeper and AKS's safeguards are enforced: owners, unique
    /// selectors, probes, limits, a label `team`, no `latest`, and restricted pods
    StrictPolicies,
    /// NetworkPolicies are enforced, on each node until it is switched off
    NetworkPolicies,
}

impl Quirk {
    /// The quirk is on while this file exists.
    fn mark(self, layout: &Layout) -> PathBuf {
        let name =
            self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default();
        layout.root().join(format!("quirk-{name}"))
    }

    pub(crate) fn is_on(self, layout: &Layout) -> bool {
        self.mark(layout).exists()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum State {
    On,
    Off,
}

pub(crate) fn turn(layout: &Layout, quirk: Quirk, state: State, progress: Progress) -> Result<()> {
    cluster::needs(layout.region())?;
    let mark = quirk.mark(layout);
    match state {
        State::On => fs::write(&mark, "").at(&mark)?,
        State::Off => drop(fs::remove_file(&mark)),
    }
    let on = state == State::On;
    match quirk {
        // The provisioner reads these quirks itself.
        Quirk::SlowVolumes | Quirk::MovingVolumes => {}
        Quirk::SlowApi if on => control_plane::start(layout, Component::Throttle)?,
        Quirk::SlowApi => {
            control_plane::stop(layout, Component::Throttle, Signal::KILL)?;
            components::act(layout, Action::Thaw, Some("kube-apiserver"), progress)?;
        }
        Quirk::RealTimes => {
            // These are killed. An API server that is asked to stop removes its address from the
            // Service `kubernetes`, and pods could not find it for minutes.
            for part in ["kube-apiserver", "kube-controller-manager"] {
                components::act(layout, Action::Kill, Some(part), progress)?;
                components::act(layout, Action::Start, Some(part), progress)?;
            }
            components::act(layout, Action::Refresh, None, progress)?;
        }
        Quirk::NoDefaultClass => {
            let default = format!("storageclass.kubernetes.io/is-default-class={}", !on);
            kubectl::output(layout, &["annotate", "--overwrite", "storageclass", "lab", &default])?;
        }
        Quirk::Zones => {
            for (node, zone) in layout.region().nodes().zip(["a", "b", "c"]) {
                let label = match state {
                    State::On => format!("topology.kubernetes.io/zone={zone}"),
                    State::Off => "topology.kubernetes.io/zone-".to_owned(),
                };
                kubectl::output(
                    layout,
                    &["label", "--overwrite", "node", &node.to_string(), &label],
                )?;
            }
        }
        Quirk::DeniedTraffic => faults::refresh(layout)?,
        Quirk::NetworkPolicies => network_policies(layout, on, progress)?,
        Quirk::DeadWebhook => {
            let webhook = include_str!("../config/dead-webhook.yaml")
                .replace("@NOBODY@", &layout.region().unused());
            objects(layout, &webhook, on)?;
        }
        Quirk::StrictPolicies => {
            objects(layout, include_str!("../config/strict-policies.yaml"), on)?;
            // The API server reads its policies once a second.
            sleep(Duration::from_secs(3));
        }
        Quirk::ChangingPolicy => {
            objects(layout, include_str!("../config/changing-policy.yaml"), on)?
        }
    }
    progress.say(if on { "on" } else { "off" });
    Ok(())
}

/// The enforcer would ask for its packets with nftables, but not every kernel has a queue there.
fn network_policies(layout: &Layout, on: bool, progress: Progress) -> Result<()> {
    IpFamily::of(layout).needs_ipv4("this quirk")?;
    let name = "network-policies";
    let program = platforms::build(progress)?.join(name);
    let rule = if on {
        "-A FORWARD -m conntrack --ctstate NEW -j NFQUEUE --queue-num 100"
    } else {
        "-F FORWARD"
    };
    for node in layout.region().nodes() {
        cluster::link(&program, &layout.node(node).join(name))?;
        node::want(layout, node, name, on)?;
        shell::output(network::inside(&node.namespace(), "iptables-nft").args(rule.split(' ')))?;
    }
    Ok(())
}

fn objects(layout: &Layout, manifest: &str, on: bool) -> Result<()> {
    if on {
        return kubectl::apply(layout, manifest);
    }
    let file = layout.root().join("quirk.yaml");
    fs::write(&file, manifest).at(&file)?;
    kubectl::output(
        layout,
        &["delete", "--ignore-not-found", "--filename", &file.display().to_string()],
    )
    .map(drop)
}

/// Lets the API server run for only a fifth of the time, until this process is ended.
pub(crate) fn throttle(layout: &Layout) -> ! {
    loop {
        for (signal, time) in [(Signal::STOP, 1_600), (Signal::CONT, 400)] {
            if let Some(pid) = control_plane::pid(layout, Component::KubeApiserver) {
                shell::signal(pid, signal);
            }
            sleep(Duration::from_millis(time));
        }
    }
}
