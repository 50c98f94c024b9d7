//! One run of tests. Cargo-nextest selects, schedules and limits them, by the profiles in
//! `.config/nextest.toml`. The lab gives them their programs and their cluster.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use serde_json::Value;

use super::report::{self, Report};
use crate::cargo::{self, Build, Profile};
use crate::drivers::{self, Driver};
use crate::error::{AtPath as _, Error, Result};
use crate::layout::{Layout, Region};
use crate::progress::Progress;
use crate::{binaries, cli, cluster, images, kubectl, packages, product, python, shell, tree};

/// The database driver reads the trust store of the machine for every connection. No test needs
/// one, so it is empty.
const NO_TRUST_STORE: [(&str, &str); 2] =
    [("SSL_CERT_FILE", "/dev/null"), ("SSL_CERT_DIR", "/nonexistent")];

pub(super) struct Run<'a> {
    pub(super) layout: &'a Layout,
    pub(super) progress: Progress,
    pub(super) build: Build,
    pub(super) logs: PathBuf,
    /// Environment variables for the tests.
    settings: Mutex<BTreeMap<&'static str, OsString>>,
    report: Mutex<Report>,
    /// All test programs, once they are compiled.
    all_programs: Mutex<Option<Programs>>,
}

/// A folder with copies of compiled test programs. Nextest runs them without Cargo, so another
/// command may compile meanwhile.
#[derive(Clone)]
pub(super) struct Programs(PathBuf);

/// An empty folder for logs that no other command uses, and the lock that keeps it so.
fn own_logs() -> Result<(PathBuf, File)> {
    let all = binaries::cache()?.join("logs");
    fs::create_dir_all(&all).at(&all)?;
    for number in 1.. {
        let lock = all.join(format!("{number}.lock"));
        let lock = File::create(&lock).at(&lock)?;
        if lock.try_lock().is_ok() {
            let logs = all.join(number.to_string());
            let _ = fs::remove_dir_all(&logs);
            return fs::create_dir(&logs).at(&logs).map(|()| (logs, lock));
        }
    }
    Err(Error::refused("too many commands run at once"))
}

fn locked<T>(value: &Mutex<T>) -> MutexGuard<'_, T> {
    value.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<'a> Run<'a> {
    /// Does some work, prints its report, and returns the exit code.
    pub(super) fn reported(
        layout: &'a Layout,
        progress: Progress,
        work: impl FnOnce(&Self) -> Result<()>,
    ) -> Result<i32> {
        let (logs, _lock) = own_logs()?;
        let build = Build::of_the_copy(progress)?;
        let run = Self {
            layout,
            progress,
            build,
            logs,
            settings: Mutex::default(),
            report: Mutex::default(),
            all_programs: Mutex::default(),
        };
        let outcome = run.prepare().and_then(|()| work(&run));
        let _ = fs::remove_dir_all(run.logs.join("programs"));
        let has_passed = locked(&run.report).print(outcome.as_ref().err(), progress);
        Ok(i32::from(!has_passed))
    }

    /// Downloads the libraries, and writes the files that nextest needs beside the programs.
    fn prepare(&self) -> Result<()> {
        self.build.fetch(self.progress)?;
        let mut metadata = self.build.command(&["metadata", "--no-deps", "--format-version=1"]);
        let file = self.logs.join("metadata.json");
        fs::write(&file, shell::output(&mut metadata)?).at(&file)?;
        let file = self.build.tree().join(".config/nextest.toml");
        let profiles = fs::read_to_string(&file).at(&file)?;
        let file = self.logs.join("nextest.toml");
        fs::write(&file, format!("{profiles}\n[store]\ndir = {:?}\n", self.logs)).at(&file)
    }

    /// Runs one part. Its name is shown when it begins, and its duration in the report.
    pub(super) fn step<T>(&self, what: &str, work: impl FnOnce() -> Result<T>) -> Result<T> {
        self.progress.say(what);
        let began = Instant::now();
        let outcome = work();
        locked(&self.report).add_part(what, began.elapsed());
        outcome
    }

    /// Gives all later tests an environment variable.
    pub(super) fn set(&self, name: &'static str, value: impl Into<OsString>) {
        locked(&self.settings).insert(name, value.into());
    }

    /// Installs the programs without which tests would be skipped, and names them to the tests.
    pub(super) fn install_tools(&self) -> Result<()> {
        let packaged = binaries::packaged(self.progress)?;
        self.set("QUORATE_HELM", packaged.program("helm"));
        self.set("QUORATE_KUBECTL", packaged.program("kubectl"));
        self.set("QUORATE_PYTHON", python::interpreter(self.progress)?);
        self.set("QUORATE_AZURITE", drivers::azurite(self.progress)?);
        self.set("QUORATE_PROMTOOL", packages::program("prometheus", "promtool", self.progress)?);
        Ok(())
    }

    /// Builds the clients of these drivers, and names them to the tests.
    pub(super) fn choose_drivers(&self, chosen: &[Driver]) -> Result<()> {
        self.set("QUORATE_DRIVERS", drivers::commands(chosen, self.progress)?);
        Ok(())
    }

    /// Compiles everything, once. A warning of Clippy is a failure. From then on, other commands may
    /// use the copy of the tree.
    pub(super) fn compile_all(&self) -> Result<Programs> {
        let mut compiled = locked(&self.all_programs);
        if let Some(programs) = compiled.clone() {
            return Ok(programs);
        }
        let mut command = Command::new("cargo");
        self.build.for_tests(command.args(["build", "--profile=test", "--tests", "--benches"]));
        let log = self.logs.join("build.log");
        self.step("compiling", || cargo::compile(&mut command, &log, "compiling", self.progress))?;
        cargo::first_message(&log, "warning").map_or(Ok(()), Err)?;
        let programs = self.compile("all", &["--tests"])?;
        tree::release();
        Ok(compiled.insert(programs).clone())
    }

    /// Compiles the test programs that Cargo's options name, and copies them.
    pub(super) fn compile(&self, name: &str, targets: &[&str]) -> Result<Programs> {
        tree::copy(self.progress)?;
        let mut list = Command::new(binaries::nextest(self.progress)?);
        self.build.for_tests(list.args(["nextest", "list"])).args(targets);
        list.args(["--offline", "--list-type=binaries-only", "--message-format=json"]);
        let log = self.logs.join(format!("build-{name}.log"));
        let what = format!("test programs ({})", targets.join(" "));
        self.step(&what, || cargo::compile(&mut list, &log, "compiling", self.progress))?;
        let json = shell::lines(&log).into_iter().rfind(|line| line.starts_with('{'));
        let mut listed: Value = serde_json::from_str(&json.unwrap_or_default())
            .map_err(|source| Error::Json { what: "nextest list".into(), source })?;
        let folder = self.programs(name).0;
        fs::create_dir_all(&folder).at(&folder)?;
        let binaries = listed.get_mut("rust-binaries").and_then(Value::as_object_mut);
        for binary in binaries.into_iter().flat_map(|binaries| binaries.values_mut()) {
            let Some(path) = binary.get_mut("binary-path") else { continue };
            let compiled = PathBuf::from(path.as_str().unwrap_or_default());
            let copy = folder.join(compiled.file_name().unwrap_or_default());
            fs::copy(&compiled, &copy).at(&compiled)?;
            *path = copy.to_string_lossy().into();
        }
        let file = folder.join("binaries.json");
        fs::write(&file, listed.to_string()).at(&file)?;
        Ok(Programs(folder))
    }

    fn programs(&self, name: &str) -> Programs {
        Programs(self.logs.join("programs").join(name))
    }

    /// Builds the images and the tests that run on a cluster.
    pub(super) fn images(&self) -> Result<Vec<PathBuf>> {
        let images =
            self.step("images", || images::workspace(Profile::Optimized, self.progress))?;
        self.compile("cluster", &["--test=cluster"])?;
        Ok(images)
    }

    /// A command of nextest for these programs.
    pub(super) fn nextest(&self, programs: &Programs, verb: &str) -> Result<Command> {
        let mut command = Command::new(binaries::nextest(self.progress)?);
        self.with_programs(command.args(["nextest", verb]), programs).envs(NO_TRUST_STORE);
        Ok(command)
    }

    fn with_programs<'c>(&self, nextest: &'c mut Command, programs: &Programs) -> &'c mut Command {
        nextest.arg("--binaries-metadata").arg(programs.0.join("binaries.json"));
        nextest.arg("--cargo-metadata").arg(self.logs.join("metadata.json"));
        nextest.arg("--config-file").arg(self.logs.join("nextest.toml"));
        // The searches of tests/decide go to their usual bounds.
        nextest.env("QUORATE_THOROUGH", "1");
        nextest.current_dir(self.build.tree()).envs(locked(&self.settings).iter())
    }

    pub(super) fn has_tests(&self, programs: &Programs, filter: &str) -> Result<bool> {
        let mut list = self.nextest(programs, "list")?;
        list.args(["--message-format=oneline", "--run-ignored=all", "--filterset", filter]);
        Ok(!shell::output(&mut list)?.trim().is_empty())
    }

    /// Runs the tests of a profile that need no cluster.
    pub(super) fn tests(
        &self,
        programs: &Programs,
        profile: &str,
        arguments: &[&str],
    ) -> Result<()> {
        let mut tests = self.nextest(programs, "run")?;
        self.step(&format!("tests ({profile})"), || self.count(tests.args(arguments), profile))
    }

    /// A command of nextest that runs tests in the network of a cluster.
    pub(super) fn on_a_cluster(&self, region: Region) -> Result<Command> {
        let nextest = binaries::nextest(self.progress)?;
        let mut command = cli::inside(&self.layout.of(region), &[nextest.into()])?;
        command.args(["nextest", "run", "--run-ignored=only", "--test-threads=1"]);
        self.with_programs(command.arg("--success-output=final"), &self.programs("cluster"));
        Ok(command)
    }

    /// Runs the tests of a profile that need a cluster.
    pub(super) fn cluster_tests(
        &self,
        region: Region,
        profile: &str,
        arguments: &[&str],
    ) -> Result<()> {
        let what = format!("cluster tests ({profile})");
        self.step(&what, || self.count(self.on_a_cluster(region)?.args(arguments), profile))
    }

    /// The file in which nextest writes the results of a profile.
    pub(super) fn results(&self, profile: &str) -> PathBuf {
        self.logs.join(profile).join("junit.xml")
    }

    /// Runs nextest with a profile, and adds its results to the report. A failed test is told at
    /// once, but is no error, so that one run finds them all.
    pub(super) fn count(&self, nextest: &mut Command, profile: &str) -> Result<()> {
        let results = self.results(profile);
        let _ = fs::remove_file(&results);
        let log = self.unused_path(profile, ".log");
        let outcome =
            shell::long_job(nextest.env("NEXTEST_PROFILE", profile), &log, profile, self.progress);
        let tests = report::tests(&results);
        let has_failures = tests.iter().any(|test| test.has_failed);
        locked(&self.report).add_tests(tests);
        match outcome {
            Err(Error::Command { .. }) if has_failures => {
                let failure = format!(
                    "tests have failed; their whole output is in {}\n{}",
                    log.display(),
                    report::causes(&shell::lines(&log))
                );
                self.progress.say(&failure);
                locked(&self.report).failures.push(failure);
                Ok(())
            }
            Err(error @ Error::Command { .. }) => {
                Err(cargo::first_message(&log, "error").unwrap_or(error))
            }
            other => other,
        }
    }

    /// Fails unless every test has passed when the profile ran last.
    pub(super) fn has_passed(&self, profile: &str) -> Result<()> {
        match report::tests(&self.results(profile)).iter().find(|test| test.has_failed) {
            Some(test) => Err(Error::refused(format!("{} has failed", test.name))),
            None => Ok(()),
        }
    }

    /// A path among the logs. It has a number if an earlier part has used the name.
    fn unused_path(&self, name: &str, extension: &str) -> PathBuf {
        let first = self.logs.join(format!("{name}{extension}"));
        let others = (2..).map(|number| self.logs.join(format!("{name}-{number}{extension}")));
        std::iter::once(first.clone()).chain(others).find(|path| !path.exists()).unwrap_or(first)
    }

    /// Starts a lab with these images for some tests, and removes it afterwards.
    pub(super) fn on_a_new_lab(
        &self,
        up: impl FnOnce(&Layout, Progress) -> Result<()>,
        images: &[PathBuf],
        tests: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        cluster::down(self.layout, true, self.progress)?;
        let up = self.step("starting the lab", || {
            up(self.layout, self.progress)?;
            product::install_plugin(self.layout)?;
            // The clients of tests are the optimized ones.
            product::put_on_path(self.layout, &images::program("lab")?, "lab")?;
            images.iter().try_for_each(|image| cluster::load(self.layout, image, self.progress))
        });
        let failures = || locked(&self.report).failures.len();
        let before = failures();
        let outcome = up.and_then(|()| tests());
        let has_error = outcome.as_ref().is_err_and(|error| !matches!(error, Error::Stopped));
        if has_error || failures() > before {
            let folder = self.unused_path("cluster-evidence", "");
            cluster::running(self.layout).for_each(|layout| keep_evidence(&layout, &folder));
            self.progress.say(format!("objects, events and logs are kept in {}", folder.display()));
        }
        cluster::down(self.layout, true, self.progress)?;
        outcome
    }
}

/// Saves what is needed to find the cause of a failure before the cluster is gone.
fn keep_evidence(layout: &Layout, folder: &Path) {
    let directory = folder.join(layout.region().name());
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
        let text = kubectl::output(layout, arguments).unwrap_or_else(|error| error.to_string());
        let _ = fs::write(directory.join(file), text);
    }
    let logs = layout.root().join("log");
    let _ = Command::new("cp").arg("--recursive").arg(logs).arg(&directory).status();
}
