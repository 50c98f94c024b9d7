//! A real Kubernetes cluster of three nodes on one machine. It needs no container engine, and it
//! has no connection to other networks.
//!
//! ```text
//! cargo lab up                       build what is missing, start the cluster
//! cargo lab kubectl get nodes        kubectl against it
//! cargo lab status                   components, process ids, memory
//! cargo lab exec -- CMD              any command in the cluster's network, with its DNS and KUBECONFIG
//! cargo lab load all                 images of quorate, the stand-in and the lab, built from this tree
//! cargo lab store NS                 an S3 server for backups, and its Secret in a namespace
//! cargo lab fault kill POD -n NS     kill, freeze or thaw a container
//! cargo lab node off n2              switch a node off; on, freeze, thaw
//! cargo lab cut n1 n2; cargo lab heal
//! cargo lab component kill kube-apiserver
//! cargo lab logs n1/kubelet
//! cargo lab down --purge
//! ```
//!
//! That cluster is the one of the east. A second one, in the west, has its own control plane,
//! certificates and nodes.
//!
//! ```text
//! cargo lab up --twin                both clusters; contexts east and west
//! cargo lab --region west status     any command for the west: kubectl, exec, fault, component, ..
//! cargo lab wan cut --port 5022      cut the path between them; one-way east west, delay 40, heal
//! cargo lab region off east          a whole cluster loses its power; on
//! ```
//!
//! Kubernetes, etcd and CoreDNS come from conda-forge, containerd and runc from Debian. They are
//! unpacked in a cache directory: `$QUORATE_CACHE`, `$XDG_CACHE_HOME/quorate` or
//! `~/.cache/quorate`. Debian's network plugins and tools are installed if they are missing
//! ([`packages`]). The state of the running cluster is in `/var/lib/quorate-lab`
//! (`$QUORATE_LAB_STATE`).
//!
//! A node is a set of namespaces whose first process is this program (`node_init`). Killing that
//! process switches the node off. [`layout`] shows names and addresses.

/// The folder of this clone (`.cargo/lab.toml`). Clones share a folder of compiled code. Because
/// of this constant, a clone does not use the program that another clone has compiled.
const _: Option<&str> = option_env!("QUORATE_TREE");

mod archive;
mod balancers;
mod bench;
mod binaries;
mod cargo;
mod cgroups;
mod cli;
mod client;
mod cluster;
mod components;
mod contents;
mod control_plane;
mod delay;
mod demo;
mod demo_disaster;
mod demo_import;
mod demo_region;
mod demo_update;
mod demo_upgrade;
mod drivers;
mod error;
mod faults;
mod go;
mod images;
mod install;
mod ip_family;
mod kubectl;
mod layout;
mod lint;
mod lock;
mod network;
mod node;
mod node_init;
mod packages;
mod parallel;
mod peer;
mod pki;
mod platforms;
mod plugin;
mod power;
mod processes;
mod product;
mod progress;
mod python;
mod questions;
mod quirk;
mod release;
mod shell;
mod shop;
mod source;
mod storage;
mod store;
mod test;
mod tree;
mod wan;

use std::process::ExitCode;

use clap::Parser as _;

fn main() -> ExitCode {
    match cli::run(cli::Cli::parse()) {
        Ok(code) => ExitCode::from(u8::try_from(code).unwrap_or(1)),
        Err(error) => {
            eprintln!("lab: {error}");
            if let Some(remedy) = error.remedy() {
                eprintln!("To fix: {remedy}");
            }
            ExitCode::FAILURE
        }
    }
}
