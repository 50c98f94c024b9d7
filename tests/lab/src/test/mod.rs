//! `cargo lab test`: what runs in which tier, and in which order.
//!
//! | File | What it does |
//! |---|---|
//! | [`run`] | has cargo-nextest run tests, with and without a cluster |
//! | [`report`] | says what passed, and where the time went |
//! | [`long`] | the kinds of test that only `--long` runs |
//! | [`seeds`] | tries more seeds |
//! | [`tiers`] | says which tests run when |
//! | [`targets`] | finds the program that has a test |
//! | [`mutants`] | checks that tests fail when a safeguard is removed |

mod long;
mod mutants;
mod report;
mod run;
pub(crate) mod seeds;
mod targets;
pub(crate) mod tiers;

use std::path::PathBuf;
use std::time::SystemTime;
use std::{env, fs};

use crate::drivers::Driver;
use crate::error::Result;
use crate::layout::{Layout, Region};
use crate::lock::Lock;
use crate::progress::Progress;
use crate::release::Release;
use crate::{cargo, cluster, images, lint, parallel, product, store, tree};
use long::Part;
use run::Run;
use tiers::Tier;

#[derive(Debug, clap::Args)]
#[group(multiple = false)]
pub(crate) struct Choice {
    /// Run only tests whose name contains one of these words, or the tests of a program such as
    /// `decide`; needs no cluster
    names: Vec<String>,
    /// Run everything that `.ci/run` does, and the slow tests
    #[arg(long)]
    all: bool,
    /// Run every kind of test once: `--all`, and each part of `--only`
    #[arg(long)]
    long: bool,
    /// Run what else has to pass before a merge: tests on a cluster, tests and linters that need
    /// other programs, and the slow stories that read recordings or kill mutants
    #[arg(long)]
    cluster: bool,
    /// Run only one part of `--long`
    #[arg(long, value_name = "PART")]
    only: Option<Part>,
}

impl Choice {
    pub(crate) fn needs_cluster(&self) -> bool {
        self.all || self.long || self.cluster || self.only.is_some_and(Part::needs_cluster)
    }
}

/// Runs tests. Returns the exit code. `lab` is the lock of the cluster, if the choice needs one.
pub(crate) fn run(
    layout: &Layout,
    choice: &Choice,
    mut lab: Option<Lock>,
    progress: Progress,
) -> Result<i32> {
    Run::reported(layout, progress, |run| match *choice {
        Choice { only: Some(part), .. } => long::only(run, part),
        Choice { cluster: true, .. } => with_clusters(run, Tier::Cluster, lab.take()),
        Choice { long: true, .. } => long::all(run, &prepare(run)?),
        Choice { all: true, .. } => with_clusters(run, Tier::All, lab.take()),
        _ if choice.names.is_empty() => quick(run),
        _ => named(run, &choice.names),
    })
}

fn quick(run: &Run<'_>) -> Result<()> {
    run.step("the format", || lint::format(run.progress))?;
    run.compile_all()?;
    parallel::both(|| in_real_time(run, Tier::Quick), || in_simulated_time(run, Tier::Quick))
        .map(drop)
}

fn named(run: &Run<'_>, names: &[String]) -> Result<()> {
    let (filter, targets) = targets::of(run.build.tree(), names)?;
    let programs = run.compile("named", &targets)?;
    // Tests that write files do that in the copy of the tree.
    let writes =
        ["QUORATE_REGENERATE", "INSTA_UPDATE"].into_iter().any(|name| env::var_os(name).is_some());
    let began = SystemTime::now();
    if !writes {
        tree::release();
    }
    if run.has_tests(&programs, &format!("({filter}) & {}", tiers::NEED_PROGRAMS))? {
        run.install_tools()?;
    }
    let mut options = vec!["--filterset", &filter];
    // The longest searches and stories run only by their names.
    options.extend(
        (!names.iter().any(|name| targets::is_program(name))).then_some("--run-ignored=all"),
    );
    options.extend(writes.then_some("--ignore-default-filter"));
    run.tests(&programs, "named", &options)?;
    if writes { tree::copy_back(began, run.progress) } else { Ok(()) }
}

/// Writes a release and tries it.
pub(crate) fn release(layout: &Layout, release: &Release, progress: Progress) -> Result<i32> {
    Run::reported(layout, progress, |run| {
        run.step("writing the release", || crate::release::write(release, progress))?;
        long::try_release(run, release, &prepare(run)?)?;
        run.step("compiling it in another folder", || crate::release::reproduce(progress))
    })
}

pub(crate) fn mutants(layout: &Layout, words: Option<&str>, progress: Progress) -> Result<i32> {
    Run::reported(layout, progress, |run| mutants::kill(run, words.unwrap_or_default()))
}

/// Installs, lints and builds whatever a cluster needs, before one competes for the processors.
/// Returns the images.
fn prepare(run: &Run<'_>) -> Result<Vec<PathBuf>> {
    prepare_for(run, Tier::All)
}

fn prepare_for(run: &Run<'_>, tier: Tier) -> Result<Vec<PathBuf>> {
    let others = || {
        run.step("linters", || lint::all(run.progress))?;
        run.install_tools()?;
        run.choose_drivers(&[Driver::Python])?;
        cluster::install(run.progress)?;
        if tier == Tier::All {
            store::program(run.progress)?;
        }
        images::exporter(run.progress)
    };
    let (mut images, exporter) = parallel::both(|| run.images(), others)?;
    images.push(exporter);
    Ok(images)
}

fn with_clusters(run: &Run<'_>, tier: Tier, lab: Option<Lock>) -> Result<()> {
    let images = prepare_for(run, tier)?;
    let on_time = || {
        on_two_clusters(run, &images, tier)?;
        drop(lab);
        in_real_time(run, tier)
    };
    parallel::both(on_time, || in_simulated_time(run, tier)).map(drop)
}

fn in_real_time(run: &Run<'_>, tier: Tier) -> Result<()> {
    let filter = tiers::filter(run.build.tree(), tier)?;
    run.tests(&run.compile_all()?, "real-time", &["--filterset", &filter])
}

/// The compiler and tests with a simulated clock can do with the processor time that others leave.
fn in_simulated_time(run: &Run<'_>, tier: Tier) -> Result<()> {
    parallel::take_only_idle_time();
    let mut tests = run.nextest(&run.compile_all()?, "run")?;
    tests.args(["--filterset", &tiers::filter(run.build.tree(), tier)?]);
    if tier == Tier::All {
        let _ = fs::remove_file(tiers::times()?);
        let runner =
            format!("CARGO_TARGET_{}_RUNNER", cargo::TARGET.to_uppercase().replace('-', "_"));
        tests.env(runner, run.build.tree().join(".cargo/timed"));
        tests.env("QUORATE_TIMES", tiers::times()?);
    }
    run.step("tests (simulated)", || run.count(&mut tests, "simulated"))
}

fn on_two_clusters(run: &Run<'_>, images: &[PathBuf], tier: Tier) -> Result<()> {
    let chosen = ["--filterset", &tiers::cluster_filter(run.build.tree(), tier)?];
    let with_quorate = |region: Region| {
        product::deploy(&run.layout.of(region), run.progress)?;
        run.cluster_tests(region, region.name(), &chosen)
    };
    run.on_a_new_lab(cluster::up_with_twin, images, || {
        let west = || {
            run.cluster_tests(Region::West, "manifests", &chosen)?;
            with_quorate(Region::West)
        };
        parallel::both(|| with_quorate(Region::East), west)?;
        // It finds rights that none of the others has used, so all of them have to run first.
        if tier == Tier::All { run.cluster_tests(Region::East, "verbs", &[]) } else { Ok(()) }
    })
}
