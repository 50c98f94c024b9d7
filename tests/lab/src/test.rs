//! Runs all checks of the project with one command.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use crate::binaries::{self, Binaries};
use crate::cargo::{Build, OPTIMIZED, SETTINGS, TARGET, UNOPTIMIZED};
use crate::drivers::{self, Driver};
use crate::error::{AtPath as _, Error, Result};
use crate::ip_family::IpFamily;
use crate::layout::{Layout, Region};
use crate::progress::Progress;
use crate::release::Release;
use crate::results::{Tally, finished_in, story};
use crate::{
    cgroups, cli, cluster, demo_import, history, images, kubectl, lint, mutants, packages,
    platforms, product, python, release, shell, store,
};

/// The database driver reads the trust store of the machine for every connection. No test needs the
/// trust store, so it is replaced by an empty one. Without `force`, that has no effect where the
/// variables are set already.
const TESTS: [&str; 7] = [
    "test",
    "--locked",
    "--workspace",
    "--config=env.SSL_CERT_FILE.value='/dev/null'",
    "--config=env.SSL_CERT_FILE.force=true",
    "--config=env.SSL_CERT_DIR.value='/nonexistent'",
    "--config=env.SSL_CERT_DIR.force=true",
];
const PROGRAMS: [&str; 2] = ["--bins", "--example=lab"];
/// Cargo has no way to leave out one program of tests. These patterns together match every name.
const STORIES: &str = "--test=st*";
const NOT_STORIES: [&str; 2] = ["--test=[!s]*", "--test=s[!t]*"];
/// Stories that only `--long` runs. They wait out long timers, or repeat other stories with twins or
/// with other seeds or moments.
const SLOW_STORIES: [&str; 20] = [
    "a_copy_that_the_new_link_refuses_is_restored_again_after_ten_minutes",
    "a_day_without_log_backups_is_warned_of_once",
    "a_failover_survives_a_crash_before_each_answer",
    "a_hand_over_between_twins_keeps_the_last_change",
    "a_hand_over_survives_a_crash_of_either_operator",
    "a_switchover_survives_a_crash_before_each_answer",
    "an_era_has_one_leader_and_only_superseded_eras_lose_rows",
    "an_operator_that_dies_in_an_update_before_an_answer",
    "an_operator_that_was_away_for_hours",
    "bring_up_survives_a_crash_before_each_answer",
    "failovers_cuts_and_dead_operators_in_either_region",
    "histories::part_2",
    "histories::part_3",
    "histories::part_4",
    "histories::part_5",
    "histories::part_6",
    "jobs_and_logins_follow_the_leader_of_twins",
    "jobs_and_logins_follow_through_failovers_and_updates",
    "jobs_run_on_one_side_of_an_upgrade_whether_it_succeeds_or_not",
    "the_leader_gets_a_new_version_only_after_its_follower",
];
/// Tests on a cluster mostly wait, so two clusters share them. Each part takes about ten minutes.
/// Only the east's may cut paths, take the power from a node or load an image, because these
/// commands touch the nodes of both.
const EAST: [&str; 4] = ["hibernation::", "backup::", "group::", "upgrade::"];
const WEST: [&str; 5] =
    ["applications::", "--skip=hibernation::", "platforms::", "twins::", "updates::"];
/// The folder beside the logs for the state of the clusters after a failure.
const EVIDENCE: &str = "cluster-evidence";
/// Time between two messages about the number of tests that have ended.
const EVERY: Duration = Duration::from_secs(60);
/// Parts that took less time are not listed at the end.
const SHORT: Duration = Duration::from_secs(10);

/// The parts that can run alone.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub(crate) enum Part {
    /// Install from the folder of a release
    Release,
    /// Install the last commit with `cargo install --git`
    CargoInstall,
    /// Update from each release to this version, and roll back to the latest; needs the Git history
    Versions,
    /// Try IPv6, dual stack, network policies, and the engines of Flux and Argo CD
    Platforms,
    /// Try four database drivers, sqlcmd, a sidecar and hibernation
    Drivers,
    /// Back up to Azurite in a cluster, and restore after a disaster
    Azure,
    /// Try the lab itself, long faults, clones, stages and two clusters
    Faults,
    /// Play the stories in which released operators take part; needs the Git history
    Operators,
    /// Play all stories, with every case and seed; takes hours
    Stories,
    /// Run the other tests that need no cluster, with every case and seed
    WithoutCluster,
    /// Lint the Python, Go and shell files
    Lint,
}

#[derive(Clone)]
struct Run<'a> {
    build: Build,
    logs: PathBuf,
    /// Environment variables for the tests.
    settings: Vec<(&'static str, OsString)>,
    layout: &'a Layout,
    progress: Progress,
    tally: Tally,
    /// How long everything took: the steps, and indented below them the programs whose tests ran.
    parts: Vec<(String, Duration)>,
}

/// Runs everything and stops at the first failure.
pub(crate) fn run(
    layout: &Layout,
    long: bool,
    cluster_only: bool,
    progress: Progress,
) -> Result<i32> {
    counted(layout, long, progress, |run| {
        run.install_tools()?;
        // The Rust compiler leaves a processor idle for minutes while it waits for single crates.
        // The programs of the cluster are built during that time.
        run.both(
            |run| if cluster_only { Ok(()) } else { run.compile() },
            |run| {
                run.step("Go programs", |run| store::program(run.progress))?;
                run.step("linters", |run| lint::run(run.progress))
            },
        )?;
        let images = run.images()?;
        let in_real_time = |run: &mut Run<'_>| {
            run.without_cluster(cluster_only)?;
            run.choose_drivers(if long { &Driver::ALL } else { &[Driver::Python] })?;
            let with_exporter = [images.as_slice(), &[images::exporter(progress)?]].concat();
            run.on_a_new_lab(cluster::up_with_twin, &with_exporter, Run::on_both_clusters)?;
            if long { run.on_a_new_lab(cluster::up, &images, Run::long_tests) } else { Ok(()) }
        };
        // The stories have a simulated clock, so they can do with the processor time that the
        // others leave.
        match cgroups::idle() {
            _ if cluster_only => in_real_time(run),
            Some(idle) => run.both(in_real_time, |run| run.stories(long, Some(&idle))),
            None => run.stories(long, None).and_then(|()| in_real_time(run)),
        }?;
        if long {
            run.try_trial_release(&images)?;
            run.try_azure(&images)?;
            run.try_platforms(&images)?;
            run.on_a_new_lab(cluster::up, &images, |run| {
                run.step("demo of an import", |run| demo_import::run(run.layout, run.progress))
            })?;
            run.try_versions(&images)?;
            run.try_cargo_install(&images)?;
        }
        if long && !cluster_only {
            run.stories_with_releases()?;
            mutants::run(None, progress)?;
        }
        Ok(())
    })
}

pub(crate) fn only(layout: &Layout, part: Part, progress: Progress) -> Result<i32> {
    counted(layout, true, progress, |run| {
        let images = match part {
            Part::Lint | Part::Operators | Part::Stories | Part::WithoutCluster => vec![],
            _ => run.images()?,
        };
        match part {
            Part::Lint => lint::run(progress),
            Part::Stories => {
                run.install_tools()?;
                run.stories(true, None)
            }
            Part::WithoutCluster => {
                run.install_tools()?;
                run.compile()?;
                run.without_cluster(false)
            }
            Part::Release => run.try_trial_release(&images),
            Part::CargoInstall => run.try_cargo_install(&images),
            Part::Faults => run.on_a_new_lab(cluster::up, &images, Run::long_tests),
            Part::Operators => run.stories_with_releases(),
            Part::Azure => run.try_azure(&images),
            Part::Drivers => run.try_drivers(&images),
            Part::Platforms => run.try_platforms(&images),
            Part::Versions => run.try_versions(&images),
        }
    })
}

/// Writes a release and tries it.
pub(crate) fn release(layout: &Layout, release: &Release, progress: Progress) -> Result<i32> {
    counted(layout, false, progress, |run| {
        run.write(release)?;
        let images = run.images()?;
        run.try_release(release, &images)?;
        run.step("compiling it in another folder", |_| release::reproduce(progress))
    })
}

/// Returns the exit code for some work. The last line on standard output has the number of tests.
fn counted(
    layout: &Layout,
    long: bool,
    progress: Progress,
    work: impl FnOnce(&mut Run<'_>) -> Result<()>,
) -> Result<i32> {
    let (build, logs) = (Build::of_the_tree()?, binaries::cache()?.join("logs"));
    fs::create_dir_all(&logs).at(&logs)?;
    let settings = if long { vec![("QUORATE_LONG", "1".into())] } else { vec![] };
    let mut run =
        Run { build, logs, settings, layout, progress, tally: Tally::default(), parts: vec![] };
    let outcome = work(&mut run);
    for (what, took) in run.parts.iter().filter(|(_, took)| *took >= SHORT) {
        progress.say(format!("took {:>5} s: {what}", took.as_secs()));
    }
    if let Err(error) = &outcome {
        eprintln!("lab: {error}");
        // A failure that is not a test counts as one, such as a wrong format or a crash without any
        // result.
        run.tally.failed = run.tally.failed.max(1);
    }
    progress.say("done");
    println!("{} passed, {} failed", run.tally.passed, run.tally.failed);
    Ok(i32::from(outcome.is_err()))
}

impl Run<'_> {
    fn cargo(&self, arguments: &[&str]) -> Command {
        let mut command = self.build.optimized(arguments);
        command.envs(self.settings.clone());
        command
    }

    /// Runs one step. Its name is shown when it begins, and its duration at the end of the run.
    fn step<T>(&mut self, what: &str, work: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.progress.say(what);
        let (began, at) = (Instant::now(), self.parts.len());
        let outcome = work(self);
        self.parts.insert(at, (what.into(), began.elapsed()));
        outcome
    }

    /// Does two things at the same time, and waits for the end of both.
    fn both(
        &mut self,
        one: impl FnOnce(&mut Self) -> Result<()>,
        other: impl FnOnce(&mut Self) -> Result<()> + Send,
    ) -> Result<()> {
        let mut beside = Self { tally: Tally::default(), parts: vec![], ..self.clone() };
        let (one, other) = thread::scope(|scope| {
            let other = scope.spawn(|| other(&mut beside));
            (one(self), other.join())
        });
        self.tally.passed += beside.tally.passed;
        self.tally.failed += beside.tally.failed;
        self.parts.extend(beside.parts);
        match (
            one,
            other.unwrap_or_else(|_| {
                Err(Error::refused("a part of the tests ended without a word"))
            }),
        ) {
            (Err(one), Err(other)) => Err(Error::refused(format!("{one}\n\n{other}"))),
            (one, other) => one.and(other),
        }
    }

    /// Installs the programs without which tests would be skipped, and names them to the tests.
    fn install_tools(&mut self) -> Result<()> {
        let cache = binaries::cache()?;
        self.settings.push(("QUORATE_PYTHON", python::interpreter(&cache, self.progress)?.into()));
        self.settings.push(("QUORATE_AZURITE", drivers::azurite(self.progress)?.into()));
        self.settings.push(("QUORATE_PROMTOOL", packages::promtool(&cache, self.progress)?.into()));
        Ok(())
    }

    /// Checks the format, runs the unit tests, and compiles all others.
    fn compile(&mut self) -> Result<()> {
        let mut format = Command::new("cargo");
        self.build.environment(format.args(["fmt", "--all", "--check"]));
        let log = self.logs.join("format.log");
        self.step("format", |run| shell::long_job(&mut format, &log, "format", run.progress))?;
        // Tests have no trust store, so they cannot download the packages of other platforms, which
        // `cargo metadata` reads.
        self.step("packages", |run| shell::output(&mut run.build.command(&["fetch", "--locked"])))?;
        // The tests inside the libraries run for seconds, but their code takes minutes to optimize.
        let units = [
            "test",
            "--locked",
            "--lib",
            "--package=quorate",
            "--package=quorate-policy",
            "--package=quorate-standin",
        ];
        let command = self.cargo(&[units.as_slice(), &UNOPTIMIZED].concat());
        self.step("unit tests", |run| run.tests(command, "unit-tests", None))?;
        // The benchmarks are compiled, so that they keep working, and do not run.
        let compile = self
            .cargo(&[TESTS.as_slice(), &PROGRAMS, &["--test=*", "--bench=*", "--no-run"]].concat());
        self.step("compiling tests", |run| run.tests(compile, "build", None))
    }

    /// Runs the stories, in a control group if its list of processes is given.
    fn stories(&mut self, long: bool, group: Option<&Path>) -> Result<()> {
        let mut command = self.cargo(&[TESTS.as_slice(), &[STORIES]].concat());
        if let Some(group) = group {
            let runner =
                format!(r#"['sh', '-c', 'echo 0 > "$0" && exec "$@"', '{}']"#, group.display());
            command.arg(format!("--config=target.{TARGET}.runner={runner}"));
        }
        if !long {
            command.arg("--").args(SLOW_STORIES.map(|name| format!("--skip={name}")));
        }
        self.step("stories", |run| run.tests(command, "stories", None))
    }

    /// Runs the stories in which released operators take part, but not those that write files into
    /// the tree.
    fn stories_with_releases(&mut self) -> Result<()> {
        let mut command = self.cargo(&TESTS);
        command.args(["--test=stories", "--features=quorate-released/history"]);
        command.args(["--", "--ignored", "releases::", "--skip=writes_the_recording"]);
        self.step("stories with released operators", |run| {
            run.tests(command, "stories-releases", None)
        })
    }

    fn without_cluster(&mut self, cluster_only: bool) -> Result<()> {
        if !cluster_only {
            let command = self.cargo(&[TESTS.as_slice(), &PROGRAMS, &NOT_STORIES].concat());
            self.step("tests without the cluster", |run| run.tests(command, "tests", None))?;
        }
        self.workflows(&binaries::packaged(self.progress)?.with(&["actionlint"], self.progress)?)
    }

    /// Workflows cannot run here. They are checked in the way GitHub reads them.
    fn workflows(&mut self, built: &Binaries) -> Result<()> {
        self.progress.say("workflows");
        let directory = binaries::workspace()?.join(".github/workflows");
        let files =
            fs::read_dir(&directory).at(&directory)?.filter_map(|file| Some(file.ok()?.path()));
        shell::output(Command::new(built.program("actionlint")).args(files))?;
        let mut chart =
            self.cargo(&["test", "--locked", "--workspace", "--test=generated", "--", "chart::"]);
        chart
            .env("QUORATE_HELM", built.program("helm"))
            .env("QUORATE_KUBECTL", built.program("kubectl"));
        self.step("the Helm chart", |run| run.tests(chart, "chart", None))
    }

    /// Writes a release and tries it. The folder of an earlier run is removed.
    fn try_trial_release(&mut self, images: &[PathBuf]) -> Result<()> {
        let folder = self.logs.join("release");
        let _ = fs::remove_dir_all(&folder);
        let release = Release {
            version: "0.0.0".into(),
            image: "lab.local/quorate".into(),
            folder,
            ..Release::default()
        };
        self.write(&release)?;
        self.try_release(&release, images)
    }

    fn write(&mut self, release: &Release) -> Result<()> {
        self.step("writing the release", |run| release::write(release, run.progress))
    }

    /// The images for the lab. They are built before a cluster competes for the processors.
    fn images(&mut self) -> Result<Vec<PathBuf>> {
        store::program(self.progress)?;
        self.step("images", |run| images::with_cluster_tests(run.progress))
    }

    fn try_release(&mut self, release: &Release, images: &[PathBuf]) -> Result<()> {
        self.settings.push((
            "QUORATE_RELEASE",
            fs::canonicalize(&release.folder).at(&release.folder)?.into(),
        ));
        self.on_a_new_lab(cluster::up, &[images, &[release.archive()]].concat(), |run| {
            run.step("tests of the release", |run| {
                run.cluster_tests(Region::East, "release", &["release::"])
            })
        })
    }

    fn try_cargo_install(&mut self, images: &[PathBuf]) -> Result<()> {
        let program = self.step("cargo install", |run| run.build.installed(run.progress))?;
        let image = images::other_operator("installed", &program)?;
        self.on_a_new_lab(cluster::up, &[images, &[image]].concat(), |run| {
            run.step("tests of the installed program", |run| {
                run.cluster_tests(Region::East, "install", &["install::"])
            })
        })
    }

    /// Builds the clients of these drivers, and names them to the tests.
    fn choose_drivers(&mut self, chosen: &[Driver]) -> Result<()> {
        let commands = self.step("drivers", |run| drivers::commands(chosen, run.progress))?;
        self.settings.push(("QUORATE_DRIVERS", commands.into()));
        Ok(())
    }

    fn try_drivers(&mut self, images: &[PathBuf]) -> Result<()> {
        self.choose_drivers(&Driver::ALL)?;
        let exporter = images::exporter(self.progress)?;
        self.on_a_new_lab(cluster::up, &[images, &[exporter]].concat(), |run| {
            product::install(run.layout, run.progress)?;
            run.step("tests of applications", |run| {
                run.cluster_tests(Region::East, "applications", &["applications::"])
            })
        })
    }

    fn try_azure(&mut self, images: &[PathBuf]) -> Result<()> {
        drivers::azurite(self.progress)?;
        self.on_a_new_lab(cluster::up, images, |run| {
            product::install(run.layout, run.progress)?;
            run.step("tests with Azurite", |run| {
                run.cluster_tests(Region::East, "azure", &["azure::"])
            })
        })
    }

    fn try_platforms(&mut self, images: &[PathBuf]) -> Result<()> {
        let programs =
            self.step("the programs of platforms", |run| platforms::build(run.progress))?;
        self.settings.push(("QUORATE_GITOPS", programs.join("gitops").into()));
        for (family, name, modules) in [
            (IpFamily::Ipv6, "ipv6", ["ipv6::"].as_slice()),
            (IpFamily::Dual, "dual-stack", &["ipv6::"]),
            (IpFamily::Ipv4, "gitops-and-policies", &["gitops::", "network_policies::"]),
        ] {
            let up = |layout: &Layout, progress| {
                family.choose(layout).and_then(|()| cluster::up(layout, progress))
            };
            self.on_a_new_lab(up, images, |run| {
                product::install(run.layout, run.progress)?;
                run.step(name, |run| run.cluster_tests(Region::East, name, modules))
            })?;
        }
        Ok(())
    }

    /// Updates each release. The last one then gets its group back, and also one that this version
    /// has made.
    fn try_versions(&mut self, images: &[PathBuf]) -> Result<()> {
        let [earlier @ .., last] = history::RELEASES;
        for commit in earlier {
            self.with_released(commit, "update", "versions::an_update", images)?;
        }
        self.with_released(last, "update-and-back", "versions::", images)?;
        self.with_released(last, "back", "versions::the_way_back", images)
    }

    fn with_released(
        &mut self,
        commit: &str,
        name: &str,
        tests: &str,
        images: &[PathBuf],
    ) -> Result<()> {
        let folder =
            self.step(&format!("release {commit}"), |run| history::build(commit, run.progress))?;
        let image = images::other_operator(commit, &folder.join("quorate"))?;
        self.settings.push(("QUORATE_RELEASED", folder.into()));
        let name = format!("{commit}-{name}");
        self.on_a_new_lab(cluster::up, &[images, &[image]].concat(), |run| {
            run.step(&name, |run| run.cluster_tests(Region::East, &name, &[tests]))
        })
    }

    fn on_a_new_lab(
        &mut self,
        up: impl FnOnce(&Layout, Progress) -> Result<()>,
        images: &[PathBuf],
        tests: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<()> {
        cluster::down(self.layout, true, self.progress)?;
        let up = self.step("the cluster", |run| {
            up(run.layout, run.progress)?;
            images.iter().try_for_each(|image| cluster::load(run.layout, image, run.progress))
        });
        let outcome = up.and_then(|()| tests(self));
        if outcome.is_err() {
            let _ = fs::remove_dir_all(self.logs.join(EVIDENCE));
            cluster::running(self.layout).for_each(|layout| self.keep_evidence(&layout));
        }
        cluster::down(self.layout, true, self.progress)?;
        outcome
    }

    fn on_both_clusters(&mut self) -> Result<()> {
        product::install_plugin(self.layout)?;
        let with_quorate = |run: &mut Self, region: Region, modules: &[&str]| {
            product::deploy(&run.layout.of(region), run.progress)?;
            run.step(&format!("tests in the {region}"), |run| {
                run.cluster_tests(region, region.name(), modules)
            })
        };
        self.both(
            |run| with_quorate(run, Region::East, &EAST),
            |run| {
                run.step("tests of manifests", |run| {
                    run.cluster_tests(Region::West, "manifests", &["manifests::"])
                })?;
                with_quorate(run, Region::West, &WEST)
            },
        )?;
        self.cluster_tests(Region::East, "verbs", &["verbs::"])
    }

    fn long_tests(&mut self) -> Result<()> {
        platforms::build(self.progress)?;
        self.step("tests of the lab itself", |run| {
            run.cluster_tests(Region::East, "ground", &["ground::"])
        })?;
        product::install(self.layout, self.progress)?;
        let long = ["clones::", "long::", "stages::", "tables::", "window::"];
        self.step("long tests on the lab", |run| run.cluster_tests(Region::East, "long", &long))?;
        cluster::up_with_twin(self.layout, self.progress)?;
        product::install(self.layout, self.progress)?;
        self.step("tests on two clusters", |run| {
            run.cluster_tests(Region::East, "two-clusters", &["two_clusters::"])
        })
    }

    fn cluster_tests(&mut self, region: Region, name: &str, modules: &[&str]) -> Result<()> {
        let line = format!(
            "cargo test --config={SETTINGS} {OPTIMIZED} --locked --offline --workspace --test \
             cluster --"
        );
        let options = "--ignored --nocapture --test-threads=1";
        let words = line
            .split(' ')
            .chain(options.split(' '))
            .chain(modules.iter().copied())
            .map(OsString::from);
        let mut command = cli::inside(&self.layout.of(region), &words.collect::<Vec<_>>())?;
        self.build.environment(&mut command);
        command.envs(self.settings.clone());
        self.tests(command, &format!("cluster-{name}"), Some(region))
    }

    /// Runs tests and counts them. Their output goes to a log, and also to the terminal if they run
    /// on the cluster of a region. A warning of the compiler is a failure.
    fn tests(&mut self, mut command: Command, name: &str, on: Option<Region>) -> Result<()> {
        let path = self.logs.join(format!("{name}.log"));
        let mut log = File::create(&path).at(&path)?;
        let (output, end) = io::pipe().at(&path)?;
        command.stdin(Stdio::null()).stdout(end.try_clone().at(&path)?).stderr(end);
        let mut child = command.spawn().map_err(|source| shell::start_error(&command, source))?;
        // The output ends when the last program that can write to it has ended. This program must
        // therefore not keep its end open.
        drop(command);
        let mut lines = BufReader::new(output);
        let mut bytes = Vec::new();
        let (mut program, mut of, mut ended, mut told) =
            (String::new(), String::new(), 0_u32, Instant::now());
        let mut warned = false;
        while lines.read_until(b'\n', &mut bytes).at(&path)? > 0 {
            log.write_all(&bytes).at(&path)?;
            let line = String::from_utf8_lossy(&bytes).trim_end().to_owned();
            self.tally.add(&line);
            // Cargo prints this after a package with warnings.
            warned |= line.starts_with("warning: `") && line.contains(" generated ");
            if let Some(running) = line.trim_start().strip_prefix("Running ") {
                program = running.split(" (").next().unwrap_or_default().to_owned();
            } else if let Some(took) =
                finished_in(&line).filter(|_| line.starts_with("test result: "))
            {
                self.parts.push((format!("  {program}"), took));
            }
            if let Some(region) = on {
                println!("{:>9}  {line}", region.name());
            } else if line.starts_with("test result: ") {
                self.progress.say(&line);
            } else if let Some(all) = line.strip_prefix("running ") {
                (of, ended) = (all.to_owned(), 0);
            } else if line.starts_with("test ") {
                ended += 1;
                if told.elapsed() > EVERY {
                    told = Instant::now();
                    self.progress.say(format!("... {ended} of {of}"));
                }
            }
            bytes.clear();
        }
        let status = child.wait().at(&path)?;
        if status.success() && !warned {
            return Ok(());
        }
        let text = fs::read(&path).unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        Err(Error::refused(format!(
            "{name} failed; the whole output is in {}\n{}",
            path.display(),
            story(&text)
        )))
    }

    /// Saves what is needed to find the cause of a failure before the cluster is gone.
    fn keep_evidence(&self, layout: &Layout) {
        let directory = self.logs.join(EVIDENCE).join(layout.region().name());
        let _ = fs::create_dir_all(&directory);
        let kinds = "pods,pvc,services,statefulsets,deployments,jobs,quorate,leases";
        let objects = ["get", kinds, "-A", "-o", "yaml"];
        let events = ["get", "events", "-A", "--sort-by=.lastTimestamp"];
        let operator = [
            "logs",
            "--namespace",
            product::SYSTEM,
            "--selector=app.kubernetes.io/name=quorate",
            "--tail=-1",
            "--prefix",
        ];
        for (file, arguments) in [
            ("objects.yaml", objects.as_slice()),
            ("events.txt", &events),
            ("operator.log", &operator),
        ] {
            let text = kubectl::output(layout, arguments).unwrap_or_else(|error| error.to_string());
            let _ = fs::write(directory.join(file), text);
        }
        let copy = Command::new("cp")
            .arg("--recursive")
            .arg(layout.root().join("log"))
            .arg(&directory)
            .status();
        if copy.is_ok() {
            self.progress
                .say(format!("objects, events and logs are kept in {}", directory.display()));
        }
    }
}
