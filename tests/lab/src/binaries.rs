//! The programs of the cluster, and the cache in which they are.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use sha2::{Digest as _, Sha256};

use crate::error::{AtPath as _, Error, Result};
use crate::progress::Progress;
use crate::{install, python};

/// Kubernetes and what the lab needs beside it, as conda-forge has built them.
const PACKAGES: [&str; 8] = [
    "actionlint==1.7.12",
    "coredns==1.8.4",
    "etcd==3.4.16",
    "go-sqlcmd==1.10.0",
    "kubernetes-client==1.34.3",
    "kubernetes-helm==4.2.0",
    "kubernetes-node==1.34.3",
    "kubernetes-server==1.34.3",
];
const NEXTEST: &str = "cargo-nextest==0.9.132";
/// The installer for packages of conda-forge.
const INSTALLER: &str = "py-rattler==0.30.2";
const INSTALL: &str = include_str!("../programs/kubernetes.py");

#[derive(Debug, Clone)]
pub(crate) struct Binaries {
    /// Directory with one entry for each program.
    pub(crate) programs: PathBuf,
}

impl Binaries {
    pub(crate) fn program(&self, name: &str) -> PathBuf {
        self.programs.join(name)
    }
}

/// The cache directory: `$QUORATE_CACHE`, `$XDG_CACHE_HOME/quorate` or `~/.cache/quorate`.
pub(crate) fn cache() -> Result<PathBuf> {
    let variable =
        |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let directory = variable("QUORATE_CACHE")
        .or_else(|| Some(variable("XDG_CACHE_HOME")?.join("quorate")))
        .or_else(|| Some(variable("HOME")?.join(".cache/quorate")))
        .ok_or_else(|| {
            Error::refused("set QUORATE_CACHE or HOME: the lab keeps what it builds there")
        })?;
    if directory.is_relative() {
        return Err(Error::refused(format!(
            "the cache directory must be absolute, not {}",
            directory.display()
        )));
    }
    fs::create_dir_all(&directory).at(&directory)?;
    Ok(directory)
}

/// The first 16 hexadecimal digits of a hash over named parts. Each name and each text is hashed
/// with its length, so that different parts never look the same.
pub(crate) fn fingerprint<'a>(parts: impl IntoIterator<Item = (&'a str, &'a [u8])>) -> String {
    let mut hash = Sha256::new();
    for (name, text) in parts {
        for piece in [name.as_bytes(), text] {
            hash.update(piece.len().to_le_bytes());
            hash.update(piece);
        }
    }
    hash.finalize().iter().take(8).map(|byte| format!("{byte:02x}")).collect()
}

/// Installs [`PACKAGES`], unless they are in the cache.
pub(crate) fn packaged(progress: Progress) -> Result<Binaries> {
    from_conda_forge("Kubernetes", &PACKAGES, progress)
}

pub(crate) fn nextest(progress: Progress) -> Result<PathBuf> {
    Ok(from_conda_forge("nextest", &[NEXTEST], progress)?.program("cargo-nextest"))
}

fn from_conda_forge(name: &str, packages: &[&str], progress: Progress) -> Result<Binaries> {
    let folder = install::once(&name.to_lowercase(), &packages.join(" "), |folder| {
        let python = python::environment("rattler", INSTALLER, progress)?;
        let what = &format!("installing {name}");
        progress.say(what);
        let mut command = Command::new(python.join("python"));
        command.args(["-c", INSTALL]).arg(folder).args(packages);
        // A package that has arrived stays here, also if the installer dies.
        command.env("RATTLER_CACHE_DIR", cache()?.join("conda"));
        install::download(&mut command, folder, what, progress)
    })?;
    Ok(Binaries { programs: folder.join("bin") })
}

/// The source tree from which this program was built. It is searched from the working directory
/// upwards, and then at the place where the program was compiled.
pub(crate) fn workspace() -> Result<PathBuf> {
    let is_tree = |directory: &Path| directory.join("tests/lab/Cargo.toml").is_file();
    let here = std::env::current_dir().unwrap_or_default();
    if let Some(tree) = here.ancestors().find(|directory| is_tree(directory)) {
        return Ok(tree.to_path_buf());
    }
    let compiled = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2);
    compiled.filter(|directory| is_tree(directory)).map(Path::to_path_buf).ok_or_else(|| {
        Error::refused("run this inside the source tree of Quorate: it has to build the images")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fingerprint_tells_apart_what_concatenation_would_not() {
        let one = fingerprint([("a", b"bc".as_slice())]);
        assert_eq!(one.len(), 16);
        assert_eq!(one, fingerprint([("a", b"bc".as_slice())]));
        for other in [
            fingerprint([("ab", b"c".as_slice())]),
            fingerprint([("a", b"b".as_slice()), ("", b"c")]),
        ] {
            assert_ne!(one, other);
        }
    }
}
