//! The kinds of test that only `cargo lab test --long` runs.

use std::fs;
use std::path::PathBuf;

use super::{Tier, in_real_time, in_simulated_time, mutants, on_two_clusters, prepare, run::Run};
use crate::cargo::{Build, Profile};
use crate::drivers::Driver;
use crate::error::{AtPath as _, Result};
use crate::ip_family::IpFamily;
use crate::layout::{Layout, Region};
use crate::release::{self, Release};
use crate::{binaries, cluster, demo_import, images, lint, parallel, platforms, product, store};

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub(super) enum Part {
    /// Try the lab itself, long faults, clones, stages and two clusters
    Faults,
    /// Install from the folder of a release
    Release,
    /// Install the last commit with `cargo install --git`
    CargoInstall,
    /// Try IPv6, dual stack, network and admission policies, and the engines of Flux and Argo CD
    Platforms,
    /// Try four database drivers, and back up to Azurite
    Drivers,
    /// Run the self-test: to its end, interrupted, and on engines that are broken
    Selftest,
    /// Run the demo of an import
    Import,
    /// Play the stories that wait out long timers, or repeat others with twins or at other moments
    Stories,
    /// Play the table of states and acts
    States,
    /// Play the journeys on engines that differ from the stand-in
    Differences,
    /// Search deeply for sequences of events that lose a commit
    Search,
    /// Check the format, and lint what needs nothing compiled
    Lint,
}

impl Part {
    pub(super) fn needs_cluster(self) -> bool {
        !matches!(
            self,
            Self::Stories | Self::States | Self::Differences | Self::Search | Self::Lint
        )
    }
}

pub(super) fn only(run: &Run<'_>, part: Part) -> Result<()> {
    match part {
        Part::Lint => run.step("linters", || lint::all(run.progress)),
        Part::Stories => long_stories(run),
        Part::States => states(run),
        Part::Differences => differences(run),
        Part::Search => deep_search(run),
        Part::Faults => faults(run, &prepare(run)?),
        Part::Release => try_release(run, &trial_release(run)?, &prepare(run)?),
        Part::CargoInstall => try_installed(run, cargo_install(run)?, &prepare(run)?),
        Part::Platforms => platforms(run, &prepare(run)?),
        Part::Selftest => selftest(run, &prepare(run)?),
        Part::Drivers => drivers(run, &prepare(run)?),
        Part::Import => prepare(run).and_then(|_| import(run)),
    }
}

/// Runs `--all` and every part. The lab never waits for work that does not need it.
pub(super) fn all(run: &Run<'_>, images: &[PathBuf]) -> Result<()> {
    let with_these_images = || {
        on_two_clusters(run, images, Tier::All)?;
        in_real_time(run, Tier::All)?;
        import(run)?;
        drivers(run, images)?;
        selftest(run, images)?;
        platforms(run, images)?;
        faults(run, images)
    };
    let other_operators = || {
        parallel::take_only_idle_time();
        Ok((trial_release(run)?, cargo_install(run)?))
    };
    let on_the_lab = || {
        let ((), (release, installed)) = parallel::both(with_these_images, other_operators)?;
        try_release(run, &release, images)?;
        try_installed(run, installed, images)
    };
    let without_the_lab = || {
        in_simulated_time(run, Tier::All)?;
        long_stories(run)?;
        states(run)?;
        differences(run)?;
        deep_search(run)?;
        // Last, because it changes the source in the copy of the tree.
        mutants::kill(run, "")
    };
    parallel::both(on_the_lab, without_the_lab).map(drop)
}

/// Runs the cluster tests whose names begin with one of these, in the east.
fn modules(run: &Run<'_>, names: &[&str]) -> Result<()> {
    let mut tests = run.on_a_cluster(Region::East)?;
    tests.args(["--filterset", &format!("test(/^({})/)", names.join("|"))]);
    let what = format!("cluster tests ({})", names.join(" "));
    run.step(&what, || run.count(&mut tests, "modules"))
}

fn faults(run: &Run<'_>, images: &[PathBuf]) -> Result<()> {
    platforms::build(run.progress)?;
    run.on_a_new_lab(cluster::up, images, || {
        modules(run, &["ground::"])?;
        cluster::up_with_twin(run.layout, run.progress)?;
        product::install(run.layout, run.progress)?;
        parallel::both(
            || run.cluster_tests(Region::East, "faults-east", &[]),
            || run.cluster_tests(Region::West, "faults-west", &[]),
        )?;
        modules(run, &["two_clusters::"])
    })
}

fn import(run: &Run<'_>) -> Result<()> {
    run.on_a_new_lab(cluster::up, &[], || {
        run.step("demo of an import", || {
            demo_import::run(run.layout, Profile::Optimized, run.progress)
        })
    })
}

fn drivers(run: &Run<'_>, images: &[PathBuf]) -> Result<()> {
    run.step("drivers", || run.choose_drivers(&Driver::ALL))?;
    run.on_a_new_lab(cluster::up, images, || {
        product::install(run.layout, run.progress)?;
        modules(run, &["applications::drivers::", "azure::"])
    })
}

fn selftest(run: &Run<'_>, images: &[PathBuf]) -> Result<()> {
    let store = images::store(&store::program(run.progress)?)?;
    run.on_a_new_lab(cluster::up_with_twin, &[images, &[store]].concat(), || {
        product::install(run.layout, run.progress)?;
        parallel::both(
            || run.cluster_tests(Region::East, "selftest-east", &[]),
            || run.cluster_tests(Region::West, "selftest-west", &[]),
        )
        .map(drop)
    })
}

fn platforms(run: &Run<'_>, images: &[PathBuf]) -> Result<()> {
    let programs = run.step("the programs of platforms", || platforms::build(run.progress))?;
    run.set("QUORATE_GITOPS", programs.join("gitops"));
    for family in [IpFamily::Ipv6, IpFamily::Dual] {
        let up = |layout: &Layout, progress| {
            family.choose(layout).and_then(|()| cluster::up(layout, progress))
        };
        run.on_a_new_lab(up, images, || {
            product::install(run.layout, run.progress)?;
            modules(run, &["ipv6::"])
        })?;
    }
    // Otherwise both clusters would load it at the same time.
    let store = images::store(&store::program(run.progress)?)?;
    run.on_a_new_lab(cluster::up_with_twin, &[images, &[store]].concat(), || {
        product::install(run.layout, run.progress)?;
        parallel::both(
            || run.cluster_tests(Region::East, "platforms-east", &[]),
            || run.cluster_tests(Region::West, "platforms-west", &[]),
        )
        .map(drop)
    })
}

fn trial_release(run: &Run<'_>) -> Result<Release> {
    let release = Release {
        version: "0.0.0".into(),
        image: "lab.local/quorate".into(),
        folder: run.logs.join("release"),
        ..Release::default()
    };
    run.step("writing the release", || release::write(&release, run.progress))?;
    Ok(release)
}

/// Runs tests that install an operator themselves, from this image.
fn with_operator(run: &Run<'_>, image: PathBuf, tests: &str, images: &[PathBuf]) -> Result<()> {
    run.on_a_new_lab(cluster::up, &[images, &[image]].concat(), || modules(run, &[tests]))
}

pub(super) fn try_release(run: &Run<'_>, release: &Release, images: &[PathBuf]) -> Result<()> {
    run.set("QUORATE_RELEASE", fs::canonicalize(&release.folder).at(&release.folder)?);
    with_operator(run, release.archive(), "release::", images)
}

fn cargo_install(run: &Run<'_>) -> Result<PathBuf> {
    run.step("cargo install", || Build::of_the_tree()?.installed(run.progress))
}

fn try_installed(run: &Run<'_>, program: PathBuf, images: &[PathBuf]) -> Result<()> {
    run.set("QUORATE_REPOSITORY", binaries::workspace()?);
    with_operator(run, images::other_operator("installed", &program)?, "install::", images)
}

fn long_stories(run: &Run<'_>) -> Result<()> {
    let programs = run.compile_all()?;
    run.tests(&programs, "long", &["--run-ignored=only"])?;
    let mut recordings = run.nextest(&programs, "run")?;
    recordings.arg("releases::").env("QUORATE_LONG", "1");
    run.step("every recording", || run.count(&mut recordings, "default"))
}

fn states(run: &Run<'_>) -> Result<()> {
    run.tests(&run.compile_all()?, "states", &["--run-ignored=only"])
}

fn differences(run: &Run<'_>) -> Result<()> {
    run.tests(&run.compile_all()?, "differences", &["--run-ignored=only"])
}

fn deep_search(run: &Run<'_>) -> Result<()> {
    run.tests(&run.compile_all()?, "search", &["--run-ignored=only"])
}
