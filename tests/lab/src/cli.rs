//! The command line. `--help` shows the doc comments of the commands and their arguments.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::Command as Process;

use clap::{Args, Parser, Subcommand, ValueEnum};
use quorate_writer::rows::RowWriter;

use crate::cargo::Profile;
use crate::client::Sql;
use crate::components::Action;
use crate::error::Result;
use crate::faults::{Blow, End};
use crate::ip_family::IpFamily;
use crate::layout::{DRIVER, Layout, Node, Region};
use crate::lock::Lock;
use crate::power::NodeAction;
use crate::progress::Progress;
use crate::quirk::{Quirk, State};
use crate::shop::{Shop, Visitor};
use crate::wan::Wan;
use crate::{
    bench, client, cluster, components, delay, demo, demo_disaster, demo_import, demo_region,
    demo_update, demo_upgrade, faults, images, kubectl, lock, network, node_init, peer, power,
    product, quirk, release, shell, storage, store, test, wan,
};

#[derive(Debug, Parser)]
#[command(
    name = "lab",
    bin_name = "cargo lab",
    version,
    about = "A real Kubernetes cluster of three nodes on one machine, or two of them"
)]
pub(crate) struct Cli {
    /// Target cluster; west exists after `up --twin`
    #[arg(long, env = "QUORATE_LAB_REGION", default_value = "east")]
    region: Region,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Build what is missing and start the cluster, unless it is up
    Up {
        /// Also start the west cluster. The two connect only through load balancers
        #[arg(long)]
        twin: bool,
        /// IP family of a new cluster. Load balancers and `cut` need ipv4, the default
        #[arg(long, conflicts_with = "twin")]
        ip_family: Option<IpFamily>,
    },
    /// Only install the programs that a cluster needs
    Prepare,
    /// Stop all clusters and clean up after crashes
    Down {
        /// Remove their data, too: objects, volumes and loaded images
        #[arg(long)]
        purge: bool,
    },
    /// Show components, process ids, memory and nodes
    Status,
    /// Run kubectl against the cluster
    #[command(disable_help_flag = true)]
    Kubectl {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Run a command in the cluster's network, with the cluster's DNS and with KUBECONFIG set
    Exec {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true, required = true)]
        command: Vec<OsString>,
    },
    /// Show the log of a component: kube-apiserver, etcd, .. or n1/kubelet, n1/containerd,
    /// n1/kube-proxy
    Logs {
        component: String,
        /// Show new lines as they are written
        #[arg(short, long)]
        follow: bool,
    },
    /// Run a demo: loss of a primary, all volumes or a region; a rolling update; a staged
    /// upgrade; or an import
    Demo {
        #[arg(default_value = "failover")]
        story: Story,
    },
    /// Check the format, and run Clippy, the rules and the cheap stories; needs no root
    Test(test::Choice),
    /// Play the random tests with new seeds for some time
    Seeds(test::seeds::Seeds),
    /// Write the list of slow stories from the times of the last `test --all`
    Tiers,
    /// Mutation tests: remove one part of the protocol at a time and check that tests fail
    Mutants {
        /// Run only mutants whose description contains this text
        words: Option<String>,
    },
    /// Build and load the images of this tree, and install Quorate with deploy/ in each cluster
    /// that is up
    Install,
    /// Start an S3 server for backups, give a namespace its Secret, and print the `store` for a
    /// spec
    Store {
        namespace: String,
        /// Start Azurite instead
        #[arg(long)]
        azure: bool,
    },
    /// Benchmark the lab, failovers and the operator's resource use; deletes an existing lab and
    /// its data
    Bench(bench::Bench),
    /// Load an image on all nodes: an archive made by `docker save`, or quorate, sqlservr, lab or
    /// all, built from this tree
    Load { image: String },
    /// Write the operator's image to a file, for `kind load image-archive` or `docker load`
    Image { file: PathBuf },
    /// Build a release folder and test it on a new lab; deletes an existing lab and its data
    Release {
        #[command(flatten)]
        release: release::Release,
        /// Only write the folder; that needs no root
        #[arg(long)]
        no_test: bool,
    },
    /// Kill, freeze or thaw a container of a pod
    #[command(subcommand)]
    Fault(Fault),
    /// Switch a node on or off, freeze it or thaw it
    Node { action: NodeAction, node: Node },
    /// Power a cluster's nodes and control plane off or on
    Region { state: State, region: Region },
    /// Cut, delay or heal the network between the clusters
    #[command(subcommand)]
    Wan(Wan),
    /// Drop all packets between two endpoints
    Cut {
        /// n1, cp (control plane), t (driver), rest, an IPv4 address or range, or NAMESPACE/POD
        a: End,
        b: End,
        /// Drop only packets from A to B
        #[arg(long)]
        one_way: bool,
    },
    /// Undo every `cut`
    Heal,
    /// Turn a simulated quirk of real clusters on or off
    Quirk { quirk: Quirk, state: State },
    /// Stop, start, kill, freeze or thaw a component: etcd, kube-apiserver, .. or n1/kubelet, ..;
    /// or refresh all clients of the API server
    Component {
        action: Action,
        /// Not needed for refresh
        name: Option<String>,
    },
    /// Write unique rows through a connection and record them in a ledger; --check compares the
    /// ledger with the table
    Writer(Box<RowWriter>),
    /// Run one batch of T-SQL and print its first result as JSON
    Sql(Box<Sql>),
    /// Serve a few bytes, as the workload of the lab's own tests
    #[command(hide = true)]
    Serve {
        #[arg(default_value_t = 8080)]
        port: u16,
        #[arg(default_value = "/data/lines")]
        file: PathBuf,
    },
    /// Fetch HOST:PORT/PATH
    #[command(hide = true)]
    Get { url: String },
    /// Serve the sample shop application for staged upgrades
    #[command(hide = true)]
    Shop(Box<Shop>),
    /// Send orders to a shop until interrupted
    #[command(hide = true)]
    Visit(Visitor),
    #[command(hide = true)]
    NodeInit { node: Node },
    #[command(hide = true)]
    Provisioner,
    #[command(hide = true)]
    Throttle,
    #[command(hide = true)]
    Delay,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Story {
    Failover,
    Update,
    Upgrade,
    Disaster,
    Region,
    Import,
}

#[derive(Debug, Subcommand)]
enum Fault {
    /// Send SIGKILL to the main process of the container
    Kill(Target),
    /// Send SIGSTOP to all processes of the container
    Freeze(Target),
    /// Send SIGCONT to all processes of the container
    Thaw(Target),
}

#[derive(Debug, Args)]
struct Target {
    pod: String,
    #[arg(short, long, default_value = "default")]
    namespace: String,
    /// The first container of the pod, if not given
    #[arg(short, long)]
    container: Option<String>,
}

/// Runs one command. Returns its exit code.
pub(crate) fn run(cli: Cli) -> Result<i32> {
    let (layout, progress) = (Layout::from_environment(cli.region), Progress::start());
    match cli.command {
        Command::Up { twin: true, .. } => {
            locked("up").and_then(|_lock| cluster::up_with_twin(&layout, progress))?
        }
        Command::Up { ip_family, .. } => {
            let _lock = locked("up")?;
            ip_family.unwrap_or_else(|| IpFamily::of(&layout)).choose(&layout)?;
            cluster::up(&layout, progress)?;
        }
        Command::Prepare => drop(cluster::install(progress)?),
        Command::Down { purge } => {
            locked("down").and_then(|_lock| cluster::down(&layout, purge, progress))?
        }
        Command::Demo { story } => {
            locked("demo").and_then(|_lock| show(&layout, story, progress))?
        }
        Command::Test(choice) => {
            let lock = choice.needs_cluster().then(|| locked("test")).transpose()?;
            return test::run(&layout, &choice, lock, progress);
        }
        Command::Seeds(options) => return test::seeds::run(&layout, &options, progress),
        Command::Tiers => test::tiers::choose(progress)?,
        Command::Mutants { words } => return test::mutants(&layout, words.as_deref(), progress),
        Command::Install => {
            cluster::needs(layout.region())?;
            product::load_images(&layout, progress)?;
            cluster::load(&layout, &images::exporter(progress)?, progress)?;
            store::program(progress)?;
            product::install(&layout, progress)?;
        }
        Command::Bench(options) => {
            let _lock = locked("bench")?;
            bench::run(&layout, &options, progress)?;
        }
        Command::Store { namespace, azure } => {
            let offer = if azure { store::offer_azure } else { store::offer };
            println!("store: {}", offer(&layout, &namespace, progress)?)
        }
        Command::Status => cluster::status(&layout)?,
        Command::Kubectl { arguments } => {
            return shell::interactive(kubectl::command(&layout)?.args(arguments));
        }
        Command::Exec { command } => return exec(&layout, &command),
        Command::Logs { component, follow } => {
            return components::logs(&layout, &component, follow);
        }
        Command::Load { image } => product::load(&layout, &image, progress)?,
        Command::Image { file } => images::write(&file, progress)?,
        Command::Release { release, no_test: true } => release::write(&release, progress)?,
        Command::Release { release, .. } => {
            return locked("release").and_then(|_lock| test::release(&layout, &release, progress));
        }
        Command::Fault(fault) => strike(&layout, fault, progress)?,
        Command::Node { action, node } => power::node(&layout, action, node, progress)?,
        Command::Region { state, region } => power::region(&layout.of(region), state, progress)?,
        Command::Wan(fault) => wan::act(&layout, fault, progress)?,
        Command::Cut { a, b, one_way } => {
            cluster::needs(layout.region())?;
            faults::cut(&layout, a, b, one_way)?;
            progress.say("cut");
        }
        Command::Heal => {
            faults::heal(&layout)?;
            progress.say("healed: nothing is cut");
        }
        Command::Quirk { quirk, state } => quirk::turn(&layout, quirk, state, progress)?,
        Command::Component { action, name } => {
            components::act(&layout, action, name.as_deref(), progress)?
        }
        Command::Sql(sql) => return client::sql(*sql),
        Command::Writer(writer) => return client::writer(&writer),
        Command::Serve { port, file } => peer::serve(port, &file)?,
        Command::Get { url } => peer::get(&url)?,
        Command::Shop(shop) => shop.serve()?,
        Command::Visit(visitor) => visitor.visit()?,
        Command::NodeInit { node } => node_init::run(&layout, node)?,
        Command::Provisioner => storage::run(&layout)?,
        Command::Throttle => quirk::throttle(&layout),
        Command::Delay => delay::run(&layout)?,
    }
    Ok(0)
}

fn locked(command: &str) -> Result<Lock> {
    cluster::must_be_root()?;
    Lock::take(&lock::path(), command)
}

fn show(layout: &Layout, story: Story, progress: Progress) -> Result<()> {
    match story {
        Story::Failover => demo::run(layout, progress),
        Story::Disaster => demo_disaster::run(layout, progress),
        Story::Import => demo_import::run(layout, Profile::Unoptimized, progress),
        Story::Region => demo_region::run(layout, progress),
        Story::Update => demo_update::run(layout, progress),
        Story::Upgrade => demo_upgrade::run(layout, progress),
    }
}

/// A command that uses the network and the DNS of the cluster. Everything else is as on the
/// machine.
pub(crate) fn inside(layout: &Layout, command: &[OsString]) -> Result<Process> {
    cluster::needs(layout.region())?;
    let resolver = layout.root().join("driver-resolv.conf");
    let dns = IpFamily::of(layout).first(&layout.region().dns());
    shell::put(
        &resolver,
        &format!(
            "nameserver {dns}\nsearch svc.cluster.local cluster.local\noptions timeout:1 \
             attempts:3\n"
        ),
    )?;
    // Only the root mount becomes private. Namespaces that `lab node on` creates from within have
    // to stay visible outside.
    let script = "mount --make-private / && mount --bind \"$0\" /etc/resolv.conf && exec \"$@\"";
    let mut process = network::inside(DRIVER, "unshare");
    process
        .args(["--mount", "--propagation=unchanged", "sh", "-c", script])
        .arg(resolver)
        .args(command);
    process.envs(kubectl::environment(layout)).envs(layout.environment()).env("QUORATE_LAB", "1");
    Ok(process)
}

fn exec(layout: &Layout, command: &[OsString]) -> Result<i32> {
    shell::interactive(&mut inside(layout, command)?)
}

fn strike(layout: &Layout, fault: Fault, progress: Progress) -> Result<()> {
    cluster::needs(layout.region())?;
    let (target, blow, done) = match fault {
        Fault::Kill(target) => (target, Blow::Kill, "killed"),
        Fault::Freeze(target) => (target, Blow::Freeze, "froze"),
        Fault::Thaw(target) => (target, Blow::Thaw, "thawed"),
    };
    let pids =
        faults::strike(layout, &target.namespace, &target.pod, target.container.as_deref(), blow)?;
    progress.say(format!("{done} {}/{}, processes {pids:?}", target.namespace, target.pod));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(arguments: &[&str]) -> String {
        Cli::try_parse_from(["lab"].iter().chain(arguments)).unwrap_err().to_string()
    }

    #[test]
    fn wrong_arguments_are_named() {
        for (arguments, part) in [
            (vec!["node", "off", "n9"], "there is no node"),
            (vec!["node", "explode", "n1"], "explode"),
            (vec!["cut", "n1"], "<B>"),
            (vec!["cut", "n1", "moon"], "is no end of a cut"),
            (vec!["fault", "kill"], "<POD>"),
            (vec!["exec"], "<COMMAND>"),
            (vec!["region", "off", "north"], "east, west"),
            (vec!["wan", "one-way", "east"], "<TO>"),
            (vec!["wan", "delay", "0"], "1..=10000"),
            (vec!["bench", "--runs", "0"], "--runs"),
            (vec!["bench", "--events", "kill,flood"], "node-short-timeout"),
            (vec!["fly"], "fly"),
        ] {
            let text = refusal(&arguments);
            assert!(text.contains(part), "{arguments:?}: {text}");
        }
    }
}
