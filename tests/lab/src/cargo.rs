//! How this source tree is compiled, and where the results are.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::error::{AtPath as _, Error, Result};
use crate::progress::Progress;
use crate::{binaries, install, shell, tree};

/// The compiler's name for the architecture of the images.
pub(crate) const TARGET: &str = "x86_64-unknown-linux-gnu";

/// Static linking, and the build folder that all clones share.
const SETTINGS: &str = ".cargo/lab.toml";

/// The options with which tests and their images are compiled. The first one optimizes Quorate and
/// the stand-in, and lets Clippy compile.
const FOR_TESTS: [&str; 4] = [
    "--config=.cargo/optimized.toml",
    "--locked",
    "--workspace",
    "--features=quorate-simulation/mimalloc",
];

/// The options for a program that is compiled once, and as quickly as possible.
pub(crate) const UNOPTIMIZED: [&str; 2] =
    ["--config=profile.dev.debug=false", "--config=profile.dev.incremental=false"];

/// How the programs in images are compiled.
#[derive(Clone, Copy)]
pub(crate) enum Profile {
    /// As quickly as possible, for a demo.
    Unoptimized,
    /// As for the tests, which share the work.
    Optimized,
}

/// How a program gets the C library.
#[derive(Clone, Copy)]
pub(crate) enum Linked {
    /// For an image that has nothing else.
    Statically,
    /// For a person's machine. A static program may crash there when it looks up a host name.
    Dynamically,
}

#[derive(Clone)]
pub(crate) struct Build {
    tree: PathBuf,
    target: PathBuf,
}

impl Build {
    pub(crate) fn of_the_tree() -> Result<Self> {
        binaries::workspace().map(Self::at)
    }

    /// Compiles in the copy that all clones share.
    pub(crate) fn of_the_copy(progress: Progress) -> Result<Self> {
        let copy = tree::copy(progress)?;
        let target = copy.join("target");
        Ok(Self::new(copy, target))
    }

    /// Compiled programs are in `$CARGO_TARGET_DIR`, or in the folder `target` of the tree.
    pub(crate) fn at(tree: PathBuf) -> Self {
        let target = std::env::var_os("CARGO_TARGET_DIR").filter(|value| !value.is_empty());
        let target = tree.join(target.unwrap_or_else(|| "target".into()));
        Self::new(tree, target)
    }

    pub(crate) fn new(tree: PathBuf, target: PathBuf) -> Self {
        Self { tree, target }
    }

    pub(crate) fn tree(&self) -> &Path {
        &self.tree
    }

    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("cargo");
        command.args(arguments.first());
        self.settings(&mut command).args(arguments.iter().skip(1));
        command
    }

    /// Lets Cargo, or a program that takes its options, compile as `.cargo/lab.toml` says.
    fn settings<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        command.arg("--config").arg(self.tree.join(SETTINGS));
        command.current_dir(&self.tree).env("CARGO_TARGET_DIR", &self.target)
    }

    /// The same for tests and their images.
    pub(crate) fn for_tests<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        self.settings(command).args(FOR_TESTS)
    }

    /// Downloads the libraries of all platforms, which `cargo metadata` reads.
    pub(crate) fn fetch(&self, progress: Progress) -> Result<()> {
        let mut command = self.command(&["fetch", "--locked"]);
        install::download(&mut command, &binaries::cache()?, "downloading crates", progress)
    }

    /// Builds the test `engine` as the other tests are, and copies it to `directory`.
    pub(crate) fn questions(&self, directory: &Path, progress: Progress) -> Result<PathBuf> {
        self.fetch(progress)?;
        let mut command = Command::new("cargo");
        self.for_tests(command.arg("test")).args(["--test=engine", "--no-run"]);
        let log = directory.join("questions.log");
        compile(&mut command, &log, "compiling the questions", progress)?;
        // The line is like `Executable tests/engine/main.rs (PATH)`.
        let named = |line: &String| {
            let (_, path) = line.trim().strip_prefix("Executable ")?.split_once(" (")?;
            Some(self.tree.join(path.strip_suffix(')')?))
        };
        let program = shell::lines(&log).iter().find_map(named);
        let unnamed = || Error::refused(format!("{} names no program", log.display()));
        stripped(&program.ok_or_else(unnamed)?, directory)
    }

    /// Builds `quorate`, `sqlservr` and `lab`, and copies them to `directory`.
    pub(crate) fn programs(
        &self,
        profile: Profile,
        directory: &Path,
        progress: Progress,
    ) -> Result<[PathBuf; 3]> {
        self.fetch(progress)?;
        let mut command = Command::new("cargo");
        command.arg("build");
        let lab = match profile {
            Profile::Unoptimized => {
                self.settings(&mut command).args(["--locked", "--bin=quorate", "--bin=sqlservr"]);
                command.args(UNOPTIMIZED);
                std::env::current_exe().at(Path::new("/proc/self/exe"))?
            }
            Profile::Optimized => {
                // With `--examples`, libraries have the features that the tests ask for.
                self.for_tests(&mut command).args(["--profile=test", "--bins", "--examples"]);
                self.built("debug/lab")
            }
        };
        compile(&mut command, &directory.join("build.log"), "compiling Quorate", progress)?;
        Ok([
            self.program("debug/quorate", directory)?,
            self.program("debug/sqlservr", directory)?,
            stripped(&lab, directory)?,
        ])
    }

    /// A command that compiles as for production.
    pub(crate) fn for_production(&self, arguments: &[&str]) -> Command {
        let mut command = self.command(arguments);
        // Messages of Rust libraries name their source files. The folder that these are in is left
        // out.
        let home = std::env::var("CARGO_HOME").unwrap_or_else(|_| "/cargo".into());
        // This replaces the flags of `.cargo/lab.toml`, so that both kinds of program share their
        // libraries.
        command.env("CARGO_ENCODED_RUSTFLAGS", format!("--remap-path-prefix={home}=/cargo"));
        command
    }

    /// The program `quorate`, compiled for production and not for tests.
    pub(crate) fn production(&self, linked: Linked, progress: Progress) -> Result<PathBuf> {
        let directory = binaries::cache()?.join("production");
        fs::create_dir_all(&directory).at(&directory)?;
        // Without the package, libraries would have the features of the stand-in and the lab, too.
        let mut command = self.for_production(&[
            "rustc",
            "--release",
            "--locked",
            "--package=quorate",
            "--bin=quorate",
        ]);
        if let Linked::Statically = linked {
            command.args(["--", "-Ctarget-feature=+crt-static"]);
        }
        shell::long_job(
            &mut command,
            &directory.join("build.log"),
            "building quorate, which takes minutes",
            progress,
        )?;
        self.program("release/quorate", &directory)
    }

    /// The program that `cargo install --git` makes of the last commit, outside the tree.
    pub(crate) fn installed(&self, progress: Progress) -> Result<PathBuf> {
        let root = binaries::cache()?.join("installed");
        fs::create_dir_all(&root).at(&root)?;
        let url = format!("file://{}", self.tree.display());
        let mut command = self.for_production(&["install", "--locked", "--git", &url, "quorate"]);
        // Cargo does not look for changes in its own Git checkouts. Without a value for this commit,
        // it would install whichever Quorate the shared build folder holds.
        let commit =
            shell::output(Command::new("git").args(["rev-parse", "HEAD"]).current_dir(&self.tree))?;
        command
            .arg(format!("--config=env.QUORATE_TREE.value='{}'", commit.trim()))
            .current_dir(&root)
            .env("CARGO_INSTALL_ROOT", &root)
            .env("CARGO_TARGET_DIR", root.join("target"));
        shell::long_job(
            &mut command,
            &root.join("build.log"),
            "cargo install, which takes minutes",
            progress,
        )?;
        Ok(root.join("bin/quorate"))
    }

    fn built(&self, path: &str) -> PathBuf {
        self.target.join(TARGET).join(path)
    }

    /// Copies the program that was compiled last to `directory`.
    pub(crate) fn program(&self, path: &str, directory: &Path) -> Result<PathBuf> {
        stripped(&self.built(path), directory)
    }
}

/// Runs a command that compiles. If that fails, the error has the compiler's first message.
pub(crate) fn compile(
    command: &mut Command,
    log: &Path,
    what: &str,
    progress: Progress,
) -> Result<()> {
    shell::long_job(command, log, what, progress).map_err(|error| match error {
        Error::Command { .. } => first_message(log, "error").unwrap_or(error),
        other => other,
    })
}

/// The compiler's first message of this level in a log.
pub(crate) fn first_message(log: &Path, level: &str) -> Option<Error> {
    let lines = shell::lines(log).into_iter().skip_while(|line| !line.starts_with(level));
    let message: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    let remedy = format!("To fix: remove the cause, and run this again. See {}", log.display());
    (!message.is_empty()).then(|| Error::refused(format!("{}\n{remedy}", message.join("\n"))))
}

/// Copies a program to `directory`, without the parts that only a debugger reads.
fn stripped(program: &Path, directory: &Path) -> Result<PathBuf> {
    let copy = directory.join(program.file_name().unwrap_or_default());
    shell::output(Command::new("strip").arg("-o").arg(&copy).arg(program))?;
    Ok(copy)
}
