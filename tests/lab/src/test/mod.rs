//! `cargo lab test`: what runs in which tier, and in which order.
//!
//! | File | What it does |
//! |---|---|
//! | [`run`] | has cargo-nextest run tests, with and without a cluster |
//! | [`report`] | says what passed, and where the time went |
//! | [`long`] | the kinds of test that only `--long` runs |
//! | [`seeds`] | tries more seeds |
//! | [`tiers`] | finds the stories that can wait for `--all` |
//! | [`mutants`] | checks that tests fail when a safeguard is removed |

mod long;
mod mutants;
mod report;
mod run;
pub(crate) mod seeds;
mod tiers;

use std::path::PathBuf;

use crate::drivers::Driver;
use crate::error::Result;
use crate::layout::{Layout, Region};
use crate::progress::Progress;
use crate::release::Release;
use crate::{cluster, images, lint, parallel, product, store};
use long::Part;
use run::Run;

#[derive(Debug, clap::Args)]
#[group(multiple = false)]
pub(crate) struct Choice {
    /// Run only tests whose name contains one of these words, and need no cluster
    names: Vec<String>,
    /// Add the tests that can wait until a piece of work is finished
    #[arg(long)]
    all: bool,
    /// Run every kind of test once: `--all`, and each part of `--only`
    #[arg(long)]
    long: bool,
    /// Run only the tests of `--all` that need a cluster
    #[arg(long)]
    cluster: bool,
    /// Run only one part of `--long`
    #[arg(long, value_name = "PART")]
    only: Option<Part>,
}

#[derive(Clone, Copy, PartialEq)]
enum Tier {
    BeforeMerge,
    All,
}

/// Runs tests. Returns the exit code.
pub(crate) fn run(layout: &Layout, choice: &Choice, progress: Progress) -> Result<i32> {
    Run::reported(layout, progress, |run| match *choice {
        Choice { only: Some(part), .. } => long::only(run, part),
        Choice { cluster: true, .. } => on_two_clusters(run, &prepare(run)?, Tier::All),
        Choice { long: true, .. } => long::all(run, &prepare(run)?),
        Choice { all: true, .. } => usual(run, Tier::All),
        _ if choice.names.is_empty() => usual(run, Tier::BeforeMerge),
        _ => {
            run.install_tools()?;
            let names: Vec<_> = choice.names.iter().map(String::as_str).collect();
            run.tests("named", &[names.as_slice(), &["--run-ignored=all"]].concat())
        }
    })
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

pub(crate) fn choose_tiers(layout: &Layout, progress: Progress) -> Result<i32> {
    Run::reported(layout, progress, tiers::choose)
}

/// Installs, lints and builds whatever a cluster needs, before one competes for the processors.
/// Returns the images.
fn prepare(run: &Run<'_>) -> Result<Vec<PathBuf>> {
    prepare_for(run, Tier::All)
}

fn prepare_for(run: &Run<'_>, tier: Tier) -> Result<Vec<PathBuf>> {
    let others = || {
        run.step("linters", || lint::run(run.progress))?;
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

fn usual(run: &Run<'_>, tier: Tier) -> Result<()> {
    let images = prepare_for(run, tier)?;
    parallel::both(|| in_real_time(run, &images, tier), || in_simulated_time(run, tier)).map(drop)
}

fn in_real_time(run: &Run<'_>, images: &[PathBuf], tier: Tier) -> Result<()> {
    on_two_clusters(run, images, tier)?;
    run.tests("real-time", &["--filterset", &tiers::filter(run, tier)?])
}

/// The compiler and tests with a simulated clock can do with the processor time that others leave.
fn in_simulated_time(run: &Run<'_>, tier: Tier) -> Result<()> {
    parallel::take_only_idle_time();
    run.compile(&["--tests", "--benches"])?;
    run.tests("simulated", &["--filterset", &tiers::filter(run, tier)?])
}

fn on_two_clusters(run: &Run<'_>, images: &[PathBuf], tier: Tier) -> Result<()> {
    let chosen = ["--filterset", &tiers::filter(run, tier)?];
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
