//! Measures the lab and Quorate on this machine, and records the conditions. This is never a test.

mod failovers;
mod floor;
mod imports;
mod journeys;
mod placement;
mod upgrades;
pub(crate) mod writes;

use std::fs;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Instant;

use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use crate::cargo::Build;
use crate::error::{AtPath as _, Error, Result};
use crate::layout::Layout;
use crate::progress::Progress;
use crate::{binaries, cluster, kubectl, shell};

const ROUNDS: usize = 3;

#[derive(Debug, Args)]
pub(crate) struct Bench {
    /// Measure only one part
    #[arg(long, value_name = "PART")]
    only: Option<Part>,
    /// Group counts in ascending order; each group has three replicas
    #[arg(long, value_delimiter = ',', default_values_t = [1, 10, 100, 1_000])]
    groups: Vec<u16>,
    /// Numbers of databases, logins and jobs in the journeys. For each ten, they have six days of
    /// backups and 300 migrations
    #[arg(long, value_delimiter = ',', default_values_t = [10, 100], value_parser = clap::value_parser!(u8).range(2..=100))]
    sizes: Vec<u8>,
    /// What causes the failovers
    #[arg(long, value_delimiter = ',', default_value = "kill,switchover,node,node-short-timeout")]
    events: Vec<failovers::Event>,
    /// Numbers of regions over which upgrades run
    #[arg(long, value_delimiter = ',', default_values_t = [1, 2], value_parser = clap::value_parser!(u8).range(1..=2))]
    regions: Vec<u8>,
    /// Measure failovers, upgrades, journeys, and the restore with seeding, with this program as
    /// the operator, such as a build of an earlier commit
    #[arg(long, value_name = "FILE")]
    operator: Option<PathBuf>,
    /// Sizes of the database that is imported and restored
    #[arg(long, value_delimiter = ',', default_values_t = [10, 1_000], value_parser = clap::value_parser!(u16).range(1..=1_000))]
    megabytes: Vec<u16>,
    /// Old backup files in the folder that an import follows
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(..=1_000_000))]
    files: u32,
    /// Runs of each event and of each kind of upgrade, and new logs in that folder
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..))]
    runs: u16,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// The time and memory that the cluster needs
    Lab,
    /// Seconds without acknowledged writes
    Failovers,
    /// Seconds for which a staged upgrade makes production read-only
    Upgrades,
    /// Seconds for a cutover and for a restore, and the cost of following a large folder
    Imports,
    /// The operator's resource use by group count, without a cluster
    Groups,
    /// Seconds and requests of everyday work, and of the commands of the plugin
    Journeys,
}

/// The lab is down afterwards.
pub(crate) fn run(layout: &Layout, options: &Bench, progress: Progress) -> Result<()> {
    let text = |file: &str| fs::read_to_string(file).unwrap_or_default();
    let mut report = json!({
        "date": jiff::Zoned::now().to_string(),
        "cores": std::thread::available_parallelism().map_or(0, usize::from),
        "kernel": text("/proc/sys/kernel/osrelease").trim(),
        "memory_total_kib": text("/proc/meminfo").split_whitespace().nth(1).unwrap_or_default(),
    });
    let directory = binaries::workspace()?.join("target");
    fs::create_dir_all(&directory).at(&directory)?;
    let file = directory.join("bench.json");
    for part in
        Part::value_variants().iter().filter(|part| options.only.is_none_or(|only| only == **part))
    {
        let measured = match part {
            Part::Lab => lab(layout, progress)?,
            Part::Failovers => {
                json!({"failovers": failovers::measure(layout, options, progress)?})
            }
            Part::Upgrades => {
                let measure = |regions: &u8| upgrades::measure(layout, *regions, options, progress);
                json!({"upgrades": options.regions.iter().map(measure).collect::<Result<Vec<_>>>()?})
            }
            Part::Imports => json!({"imports": imports::measure(layout, options, progress)?}),
            Part::Journeys => json!({"journeys": journeys::measure(layout, options, progress)?}),
            Part::Groups => {
                cluster::down(layout, false, progress)?;
                progress.say("compiling a release build and measuring groups");
                let in_use = groups(&options.groups, Some("in-use"))?;
                json!({"groups": groups(&options.groups, None)?, "groups_in_use": in_use})
            }
        };
        if let (Value::Object(report), Value::Object(measured)) = (&mut report, measured) {
            report.extend(measured);
        }
        // A part that fails does not cost the results of those before it.
        fs::write(&file, format!("{report:#}\n")).at(&file)?;
    }
    println!("{report:#}");
    progress.say(format!("written to {}", file.display()));
    Ok(())
}

/// Measures a few times how long `up` from nothing and `down` take, and how much memory the cluster
/// needs.
fn lab(layout: &Layout, progress: Progress) -> Result<Value> {
    cluster::install(progress)?;
    let (mut up, mut down, mut call) = (vec![], vec![], vec![]);
    let mut memory = crate::processes::Memory::default();
    for round in 1..=ROUNDS {
        cluster::down(layout, true, progress)?;
        progress.say(format!("round {round} of {ROUNDS}"));
        up.push(timed(|| cluster::up(layout, progress))?);
        call.push(timed(|| kubectl::output(layout, &["get", "nodes"]).map(drop))?);
        memory = cluster::memory(layout);
        down.push(timed(|| cluster::down(layout, false, progress))?);
    }
    Ok(json!({
        "up_seconds": up,
        "down_seconds": down,
        "kubectl_get_nodes_seconds": call,
        "resident_mib": memory.resident / 1024,
        "proportional_mib": memory.proportional / 1024,
    }))
}

/// Measures what groups of three replicas cost the operator (`benches/groups`), with each of these
/// numbers of groups.
fn groups(counts: &[u16], variant: Option<&str>) -> Result<Value> {
    let build = Build::of_the_tree()?;
    let mut command =
        build.for_production(&["bench", "--quiet", "--locked", "--bench", "groups", "--"]);
    command.args(counts.iter().map(u16::to_string)).args(variant);
    command.stderr(Stdio::inherit());
    let report = shell::output(&mut command)?;
    serde_json::from_str(&report)
        .map_err(|source| Error::Json { what: "the benchmark of groups".into(), source })
}

fn timed(work: impl FnOnce() -> Result<()>) -> Result<f64> {
    let began = Instant::now();
    work()?;
    Ok((began.elapsed().as_secs_f64() * 100.0).round() / 100.0)
}

fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    let upper = values.get(values.len() / 2)?;
    let lower = values.get((values.len() - 1) / 2)?;
    Some(lower.midpoint(*upper))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_is_the_middle_run_or_between_the_two() {
        assert_eq!(median(vec![30.0, 2.0, 4.0]), Some(4.0));
        assert_eq!(median(vec![30.0, 2.0, 4.0, 3.0]), Some(3.5));
        assert_eq!(median(vec![]), None);
    }
}
