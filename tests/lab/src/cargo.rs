//! How this source tree is compiled, and where the results are.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::binaries;
use crate::error::{AtPath as _, Result};
use crate::progress::Progress;
use crate::shell;

/// The compiler's name for the architecture of the images.
pub(crate) const TARGET: &str = "x86_64-unknown-linux-gnu";

/// Static linking, and the build folder that all clones share.
pub(crate) const SETTINGS: &str = ".cargo/lab.toml";

/// The option with which Quorate and the stand-in are optimized, and Clippy compiles.
pub(crate) const OPTIMIZED: &str = "--config=.cargo/optimized.toml";

/// Options for tests that run only for seconds: Quorate and the stand-in are compiled as fast as
/// possible.
pub(crate) const UNOPTIMIZED: [&str; 3] = [
    "--config=profile.dev.package.quorate-policy.opt-level=0",
    "--config=profile.dev.package.quorate.opt-level=0",
    "--config=profile.dev.package.quorate-standin.opt-level=0",
];

/// Removes the variables that `cargo run` has set for this program. Build scripts that read them
/// would otherwise run again every time.
pub(crate) fn without_our_package(command: &mut Command) {
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(&name);
        }
    }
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

    /// Works for a copy of the tree, too. Compiled programs are in `$CARGO_TARGET_DIR`, or in the
    /// folder `target` of the tree.
    pub(crate) fn at(tree: PathBuf) -> Self {
        let target = std::env::var_os("CARGO_TARGET_DIR").filter(|value| !value.is_empty());
        let target = tree.join(target.unwrap_or_else(|| "target".into()));
        Self::new(tree, target)
    }

    pub(crate) fn new(tree: PathBuf, target: PathBuf) -> Self {
        Self { tree, target }
    }

    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("cargo");
        command.args(arguments.first());
        // Released commits have these settings in `.cargo/config.toml`.
        let settings = self.tree.join(SETTINGS);
        if settings.exists() {
            command.arg("--config").arg(settings);
        }
        command.args(arguments.iter().skip(1));
        self.environment(&mut command);
        command
    }

    /// A command that compiles for tests and their images. The first argument is Cargo's
    /// subcommand.
    pub(crate) fn optimized(&self, arguments: &[&str]) -> Command {
        let mut command = self.command(arguments.get(..1).unwrap_or_default());
        // A later `--config` among the arguments overrides the file.
        command.arg(OPTIMIZED).args(arguments.iter().skip(1));
        command
    }

    /// Prepares a command that runs cargo. It compiles as `.cargo/lab.toml` says, and compiles
    /// nothing twice.
    pub(crate) fn environment(&self, command: &mut Command) {
        command.current_dir(&self.tree).env("CARGO_TARGET_DIR", &self.target);
        for name in ["RUSTFLAGS", "CARGO_ENCODED_RUSTFLAGS", "CARGO_BUILD_TARGET"] {
            command.env_remove(name);
        }
        without_our_package(command);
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

    /// Copies the program that was compiled last to `directory`, without the parts that only a
    /// debugger reads.
    pub(crate) fn program(&self, path: &str, directory: &Path) -> Result<PathBuf> {
        let built = self.target.join(TARGET).join(path);
        let copy = directory.join(built.file_name().unwrap_or_default());
        shell::output(Command::new("strip").arg("-o").arg(&copy).arg(&built))?;
        Ok(copy)
    }
}
