//! Runs all checks of the project with one command.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use crate::binaries::{self, Binaries};
use crate::cargo::{Build, TARGET, UNOPTIMIZED};
use crate::error::{AtPath as _, Error, Result};
use crate::layout::Layout;
use crate::progress::Progress;
use crate::release::Release;
use crate::{cgroups, cli, cluster, images, kubectl, mutants, packages, product, python, release, shell};

/// The database driver reads the trust store of the machine for every connection. No test needs the trust store, so it is
/// replaced by an empty one.
const TESTS: [&str; 5] = [
    "test",
    "--locked",
    "--workspace",
    "--config=env.SSL_CERT_FILE='/dev/null'",
    "--config=env.SSL_CERT_DIR='/nonexistent'",
];
const PROGRAMS: [&str; 2] = ["--bins", "--example=lab"];
/// Cargo has no way to leave out one program of tests. These patterns together match every name.
const STORIES: &str = "--test=st*";
const NOT_STORIES: [&str; 2] = ["--test=[!s]*", "--test=s[!t]*"];
/// Time between two messages about the number of tests that have ended.
const EVERY: Duration = Duration::from_secs(60);
/// Parts that took less time are not listed at the end.
const SHORT: Duration = Duration::from_secs(10);
/// Number of lines that are repeated at the end for each failure.
const SAID: usize = 4;

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
struct Tally {
    passed: u64,
    failed: u64,
}

impl Tally {
    /// Adds the numbers of a line such as `test result: ok. 5 passed; 0 failed; 1 ignored; ..`. Any other line changes
    /// nothing.
    fn add(&mut self, line: &str) {
        let Some(rest) = line.trim_start().strip_prefix("test result: ") else { return };
        let number = |word: &str| {
            let part = rest.split(['.', ';']).map(str::trim).find_map(|part| part.strip_suffix(word));
            part.and_then(|number| number.trim().parse::<u64>().ok()).unwrap_or_default()
        };
        self.passed += number("passed");
        self.failed += number("failed");
    }
}

/// How long the tests of a program took, from its last line: `test result: ..; finished in 1.05s`.
fn finished_in(line: &str) -> Option<Duration> {
    let seconds = line.rsplit_once("finished in ")?.1.strip_suffix('s')?;
    Duration::try_from_secs_f64(seconds.parse().ok()?).ok()
}

/// Finds in the output why tests failed. That is the messages of the failed tests and the summary, or else the first
/// error or warning of the compiler.
fn story(text: &str) -> String {
    let from =
        ["\nfailures:\n", "\nerror", "\nwarning: "].into_iter().find_map(|begin| text.find(begin)).unwrap_or_default();
    let (before, summary) = text.split_at(from);
    let lines: Vec<_> = before.lines().collect();
    let failed = lines.iter().enumerate().filter(|(_, line)| line.contains("panicked at"));
    let said = failed.flat_map(|(at, _)| lines.iter().skip(at).take(SAID));
    // A story prints its whole history first. The lines with the reason are therefore put before it.
    let why = summary.lines().filter(|line| line.starts_with("failed: "));
    said.copied().chain(why).chain(summary.lines().take(200)).collect::<Vec<_>>().join("\n")
}

#[derive(Clone)]
struct Run<'a> {
    build: Build,
    logs: PathBuf,
    /// Environment variables for the tests.
    settings: Vec<(&'static str, OsString)>,
    long: bool,
    layout: &'a Layout,
    progress: Progress,
    tally: Tally,
    /// How long everything took: the steps, and indented below them the programs whose tests ran.
    parts: Vec<(String, Duration)>,
}

/// Runs everything and stops at the first failure.
pub(crate) fn run(layout: &Layout, long: bool, cluster_only: bool, progress: Progress) -> Result<i32> {
    counted(layout, long, progress, |run| {
        let cache = binaries::cache()?;
        run.settings.push(("QUORATE_PYTHON", python::interpreter(&cache, progress)?.into()));
        run.settings.push(("QUORATE_PROMTOOL", packages::promtool(&cache)?.into()));
        let folder = run.logs.join("release");
        let _ = fs::remove_dir_all(&folder);
        let release =
            Release { version: "0.0.0".into(), image: "lab.local/quorate".into(), folder, ..Release::default() };
        // The Rust compiler leaves a processor idle for minutes while it waits for single crates. The programs of the
        // cluster and the release are built during that time.
        run.both(|run| if cluster_only { Ok(()) } else { run.compile() }, |run| run.write(&release))?;
        if !cluster_only {
            let command = run.cargo(&[TESTS.as_slice(), &PROGRAMS, &NOT_STORIES].concat());
            run.step("tests without the cluster", |run| run.tests(command, "tests", false))?;
        }
        run.workflows(&binaries::ensure(progress)?)?;
        let images = run.images()?;
        let on_the_lab = |run: &mut Run<'_>| {
            run.try_release(&release, &images)?;
            run.on_a_new_lab(&images, Run::with_cluster)
        };
        // Tests on the cluster mostly wait. The stories have a simulated clock, so they can do with what is left.
        match cgroups::idle() {
            _ if cluster_only => on_the_lab(run),
            Some(idle) => run.both(on_the_lab, |run| run.stories(Some(&idle))),
            None => run.stories(None).and_then(|()| on_the_lab(run)),
        }?;
        if long && !cluster_only { mutants::run(None, progress) } else { Ok(()) }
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
    let mut run = Run { build, logs, settings, long, layout, progress, tally: Tally::default(), parts: vec![] };
    let outcome = work(&mut run);
    for (what, took) in run.parts.iter().filter(|(_, took)| *took >= SHORT) {
        progress.say(format!("took {:>5} s: {what}", took.as_secs()));
    }
    if let Err(error) = &outcome {
        eprintln!("lab: {error}");
        // A failure that is not a test counts as one, such as a wrong format or a crash without any result.
        run.tally.failed = run.tally.failed.max(1);
    }
    progress.say("done");
    println!("{} passed, {} failed", run.tally.passed, run.tally.failed);
    Ok(i32::from(outcome.is_err()))
}

impl Run<'_> {
    fn cargo(&self, arguments: &[&str]) -> Command {
        let mut command = self.build.command(arguments);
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
        match (one, other.unwrap_or_else(|_| Err(Error::refused("a part of the tests ended without a word")))) {
            (Err(one), Err(other)) => Err(Error::refused(format!("{one}\n\n{other}"))),
            (one, other) => one.and(other),
        }
    }

    /// Checks the format, runs the unit tests, and compiles all others.
    fn compile(&mut self) -> Result<()> {
        let mut format = self.cargo(&["fmt", "--all", "--check"]);
        let log = self.logs.join("format.log");
        self.step("format", |run| shell::long_job(&mut format, &log, "format", run.progress))?;
        // The tests inside the libraries run for seconds, but their code takes minutes to optimize.
        let units = ["test", "--locked", "--lib", "--package=quorate", "--package=quorate-standin"];
        let command = self.cargo(&[units.as_slice(), &UNOPTIMIZED].concat());
        self.step("unit tests", |run| run.tests(command, "unit-tests", false))?;
        // The benchmark is compiled, so that it keeps working, and does not run.
        let compile = self.cargo(&[TESTS.as_slice(), &PROGRAMS, &["--test=*", "--bench=groups", "--no-run"]].concat());
        self.step("compiling tests", |run| run.tests(compile, "build", false))
    }

    /// Runs the stories, in a control group if its list of processes is given.
    fn stories(&mut self, group: Option<&Path>) -> Result<()> {
        let mut command = self.cargo(&[TESTS.as_slice(), &[STORIES]].concat());
        if let Some(group) = group {
            let runner = format!(r#"['sh', '-c', 'echo 0 > "$0" && exec "$@"', '{}']"#, group.display());
            command.arg(format!("--config=target.{TARGET}.runner={runner}"));
        }
        self.step("stories", |run| run.tests(command, "stories", false))
    }

    /// Workflows cannot run here. They are checked in the way GitHub reads them.
    fn workflows(&mut self, built: &Binaries) -> Result<()> {
        self.progress.say("workflows");
        let directory = binaries::workspace()?.join(".github/workflows");
        let files = fs::read_dir(&directory).at(&directory)?.filter_map(|file| Some(file.ok()?.path()));
        shell::output(Command::new(built.program("actionlint")).args(files))?;
        let mut chart = self.cargo(&["test", "--locked", "--workspace", "--test=generated", "--", "chart::"]);
        chart.env("QUORATE_HELM", built.program("helm")).env("QUORATE_KUBECTL", built.program("kubectl"));
        self.step("the Helm chart", |run| run.tests(chart, "chart", false))
    }

    fn write(&mut self, release: &Release) -> Result<()> {
        self.step("writing the release", |run| release::write(release, run.progress))
    }

    /// The images for the lab. They are built before a cluster competes for the processors.
    fn images(&mut self) -> Result<Vec<PathBuf>> {
        self.step("images", |run| images::with_cluster_tests(run.progress))
    }

    fn try_release(&mut self, release: &Release, images: &[PathBuf]) -> Result<()> {
        self.settings.push(("QUORATE_RELEASE", fs::canonicalize(&release.folder).at(&release.folder)?.into()));
        self.on_a_new_lab(&[images, &[release.archive()]].concat(), |run| {
            run.step("tests of the release", |run| run.cluster_tests("release", &["release::"]))
        })
    }

    fn on_a_new_lab(&mut self, images: &[PathBuf], tests: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        cluster::down(self.layout, true, self.progress)?;
        let up = self.step("the cluster", |run| {
            cluster::up(run.layout, run.progress)?;
            images.iter().try_for_each(|image| cluster::load(run.layout, image, run.progress))
        });
        let outcome = up.and_then(|()| tests(self));
        if outcome.is_err() {
            self.keep_evidence();
        }
        cluster::down(self.layout, true, self.progress)?;
        outcome
    }

    fn with_cluster(&mut self) -> Result<()> {
        let ground = if self.long { ["ground::", "manifests::"].as_slice() } else { &["manifests::"] };
        self.step("tests of manifests", |run| run.cluster_tests("ground", ground))?;
        product::install(self.layout, self.progress)?;
        self.step("tests of Quorate on the lab", |run| {
            run.cluster_tests(
                "group",
                &["backup::", "group::", "platforms::", "twins::", "updates::", "upgrade::", "verbs::"],
            )
        })?;
        let long = ["long::", "tables::", "window::"];
        if !self.long {
            return Ok(());
        }
        self.step("long tests on the lab", |run| run.cluster_tests("long", &long))?;
        cluster::up_with_twin(self.layout, self.progress)?;
        product::install(self.layout, self.progress)?;
        self.step("tests on two clusters", |run| run.cluster_tests("two-clusters", &["two_clusters::"]))
    }

    fn cluster_tests(&mut self, name: &str, modules: &[&str]) -> Result<()> {
        let line = "cargo test --locked --offline --workspace --test cluster --";
        let options = "--ignored --nocapture --test-threads=1";
        let words = line.split(' ').chain(options.split(' ')).chain(modules.iter().copied()).map(OsString::from);
        let mut command = cli::inside(self.layout, &words.collect::<Vec<_>>())?;
        self.build.environment(&mut command);
        command.envs(self.settings.clone());
        self.tests(command, &format!("cluster-{name}"), true)
    }

    /// Runs tests and counts them. Their output goes to a log, and also to the terminal if `shown` is true. A warning
    /// of the compiler is a failure.
    fn tests(&mut self, mut command: Command, name: &str, shown: bool) -> Result<()> {
        let path = self.logs.join(format!("{name}.log"));
        let mut log = File::create(&path).at(&path)?;
        let (output, end) = io::pipe().at(&path)?;
        command.stdin(Stdio::null()).stdout(end.try_clone().at(&path)?).stderr(end);
        let mut child = command.spawn().map_err(|source| shell::start_error(&command, source))?;
        // The output ends when the last program that can write to it has ended. This program must therefore not keep
        // its end open.
        drop(command);
        let mut lines = BufReader::new(output);
        let mut bytes = Vec::new();
        let (mut program, mut of, mut ended, mut told) = (String::new(), String::new(), 0_u32, Instant::now());
        let mut warned = false;
        while lines.read_until(b'\n', &mut bytes).at(&path)? > 0 {
            log.write_all(&bytes).at(&path)?;
            let line = String::from_utf8_lossy(&bytes).trim_end().to_owned();
            self.tally.add(&line);
            // Cargo prints this after a package with warnings.
            warned |= line.starts_with("warning: `") && line.contains(" generated ");
            if let Some(running) = line.trim_start().strip_prefix("Running ") {
                program = running.split(" (").next().unwrap_or_default().to_owned();
            } else if let Some(took) = finished_in(&line).filter(|_| line.starts_with("test result: ")) {
                self.parts.push((format!("  {program}"), took));
            }
            if shown {
                println!("           {line}");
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
        Err(Error::refused(format!("{name} failed; the whole output is in {}\n{}", path.display(), story(&text))))
    }

    /// Saves what is needed to find the cause of a failure before the cluster is gone.
    fn keep_evidence(&self) {
        let directory = self.logs.join("cluster-evidence");
        let _ = fs::remove_dir_all(&directory);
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
        for (file, arguments) in
            [("objects.yaml", objects.as_slice()), ("events.txt", &events), ("operator.log", &operator)]
        {
            let text = kubectl::output(self.layout, arguments).unwrap_or_else(|error| error.to_string());
            let _ = fs::write(directory.join(file), text);
        }
        let copy = Command::new("cp").arg("--recursive").arg(self.layout.root().join("log")).arg(&directory).status();
        if copy.is_ok() {
            self.progress.say(format!("objects, events and logs are kept in {}", directory.display()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_test_said_when_it_failed_stands_before_the_summary() {
        let text = "running 1 test\ntest a ...    2.0 s  Ready\n\nthread 'a' panicked at tests/a.rs:1:2:\n3 acknowledged rows are lost\n\
                    note: x\n\npods\nevents\nFAILED\n\nfailures:\n\nfailures:\n    a\n";
        let told = story(text);
        assert!(told.starts_with("thread 'a' panicked at tests/a.rs:1:2:\n3 acknowledged rows are lost\n"), "{told}");
        assert!(told.ends_with("\nfailures:\n    a") && !told.contains("events"), "{told}");
        assert!(story("   Compiling a\nerror[E0308]: mismatched types").contains("E0308"));
        assert!(story("   Compiling a\nwarning: unused variable: `b`\n").starts_with("\nwarning: unused"));
    }

    #[test]
    fn the_time_of_a_program_is_in_its_last_line() {
        let line = "test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured; 0 filtered out; finished in 61.25s";
        assert_eq!(finished_in(line), Some(Duration::from_millis(61_250)));
        assert_eq!(finished_in("test a ... ok"), None);
    }

    #[test]
    fn results_of_all_binaries_are_summed() {
        let mut tally = Tally::default();
        for line in [
            "running 3 tests",
            "test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured; 0 filtered out; finished in 0.01s",
            "test a_test_that_says_test_result ... ok",
            "test result: FAILED. 12 passed; 2 failed; 0 ignored; 0 measured; 0 filtered out; finished in 1.00s",
        ] {
            tally.add(line);
        }
        assert_eq!(tally, Tally { passed: 15, failed: 2 });
    }
}
