//! One run of tests. Cargo-nextest selects, schedules and limits them, by the profiles in
//! `.config/nextest.toml`. The lab gives them their programs and their cluster.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use super::report::{self, Report};
use crate::cargo::{self, Build, Profile};
use crate::drivers::{self, Driver};
use crate::error::{AtPath as _, Error, Result};
use crate::layout::{Layout, Region};
use crate::progress::Progress;
use crate::{binaries, cli, cluster, images, kubectl, packages, product, python, shell};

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
        let logs = binaries::cache()?.join("logs");
        let build = Build::of_the_copy(progress)?;
        let _ = fs::remove_dir_all(&logs);
        fs::create_dir_all(&logs).at(&logs)?;
        let run = Self {
            layout,
            progress,
            build,
            logs,
            settings: Mutex::default(),
            report: Mutex::default(),
        };
        let outcome = run.build.fetch(progress).and_then(|()| work(&run));
        let has_passed = locked(&run.report).print(outcome.as_ref().err(), progress);
        Ok(i32::from(!has_passed))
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

    /// Compiles these targets. A warning of Clippy is a failure.
    pub(super) fn compile(&self, targets: &[&str]) -> Result<()> {
        let mut command = Command::new("cargo");
        self.build.for_tests(command.args(["build", "--profile=test"])).args(targets);
        let log = self.logs.join("build.log");
        let what = format!("compiling {}", targets.join(" "));
        self.step(&what, || cargo::compile(&mut command, &log, "compiling tests", self.progress))?;
        cargo::first_message(&log, "warning").map_or(Ok(()), Err)
    }

    /// Builds the images and the tests that run on a cluster.
    pub(super) fn images(&self) -> Result<Vec<PathBuf>> {
        let images =
            self.step("images", || images::workspace(Profile::Optimized, self.progress))?;
        self.compile(&["--test=cluster"])?;
        // With these two files nextest does not start Cargo, which may be busy then.
        let mut list = self.nextest("list")?;
        list.args(["--test=cluster", "--list-type=binaries-only", "--message-format=json"]);
        let metadata = self.build.command(&["metadata", "--locked", "--format-version=1"]);
        for (mut command, name) in [(list, "binaries.json"), (metadata, "metadata.json")] {
            let file = self.logs.join(name);
            fs::write(&file, shell::output(&mut command)?).at(&file)?;
        }
        Ok(images)
    }

    fn nextest_program(&self) -> Result<PathBuf> {
        Ok(binaries::packaged(self.progress)?.program("cargo-nextest"))
    }

    /// A command of nextest that compiles what it needs.
    pub(super) fn nextest(&self, verb: &str) -> Result<Command> {
        let mut command = Command::new(self.nextest_program()?);
        self.build.for_tests(command.args(["nextest", verb])).arg("--offline");
        command.envs(NO_TRUST_STORE).envs(locked(&self.settings).iter());
        Ok(command)
    }

    /// Runs the tests of a profile that need no cluster.
    pub(super) fn tests(&self, profile: &str, arguments: &[&str]) -> Result<()> {
        let what = format!("tests ({profile})");
        self.step(&what, || self.count(self.nextest("run")?.args(arguments), profile))
    }

    /// A command of nextest that runs tests in the network of a cluster.
    pub(super) fn on_a_cluster(&self, region: Region) -> Result<Command> {
        let mut command = cli::inside(&self.layout.of(region), &[self.nextest_program()?.into()])?;
        command.args(["nextest", "run", "--run-ignored=only", "--test-threads=1"]);
        command.arg("--success-output=final");
        command.arg("--binaries-metadata").arg(self.logs.join("binaries.json"));
        command.arg("--cargo-metadata").arg(self.logs.join("metadata.json"));
        command.current_dir(self.build.tree()).envs(locked(&self.settings).iter());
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
        self.build.tree().join("target/nextest").join(profile).join("junit.xml")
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
