//! The Go programs in `tests/lab/platforms`: the engines of Flux and Argo CD, and an enforcer of
//! network policies.

use std::path::PathBuf;

use crate::error::Result;
use crate::progress::Progress;
use crate::{binaries, go, install};

/// Builds and lints the programs, and returns their folder. Only the first time takes minutes, and
/// needs the network.
pub(crate) fn build(progress: Progress) -> Result<PathBuf> {
    let cache = binaries::cache()?;
    let folder = cache.join("platforms/");
    let source = binaries::workspace()?.join("tests/lab/platforms");
    let build = ["build", "-ldflags=-s -w", "-o", &folder.to_string_lossy()];
    for arguments in [build.as_slice(), &["vet"]] {
        let mut command = go::command(&source, arguments);
        install::download(&mut command, &cache, "building tests/lab/platforms", progress)?;
    }
    Ok(folder)
}
