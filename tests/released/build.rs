//! Takes the source of the last release out of the repository's history, and makes a module of it.

use std::{env, error::Error, fs, path::Path, process::Command};

const COMMIT: &str = "20112db7";

/// Changes to the source. None touches what the release writes.
const CHANGES: [(&str, &str); 5] = [
    // Its two crates become one module.
    (
        "pub use quorate_policy::{decide, model};",
        "#[path = \"policy/decide/mod.rs\"]\npub mod decide;\n\
         #[path = \"policy/model/mod.rs\"]\npub mod model;",
    ),
    ("crate::", "crate::last::"),
    // Stories run none of its commands.
    ("pub mod cli;\n", ""),
    ("pub mod selftest;\n", ""),
    // Stories ask the health port without a socket.
    ("\nfn router(", "\npub fn router("),
];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    if env::var_os("CARGO_FEATURE_HISTORY").is_none() {
        return Ok(());
    }
    let out = env::var("OUT_DIR")?;
    let out = Path::new(&out);
    for file in git(&["ls-tree", "-r", "--full-tree", "--name-only", COMMIT, "src"])?.lines() {
        let source = git(&["show", &format!("{COMMIT}:{file}")])?;
        let source = CHANGES.iter().fold(source, |source, (old, new)| source.replace(old, new));
        let path = out.join(file);
        fs::create_dir_all(path.parent().unwrap_or(out))?;
        fs::write(path, source)?;
    }
    let root = out.join("src/lib.rs");
    let module = format!("#[allow(warnings, clippy::all)]\n#[path = {root:?}]\nmod last;\n");
    Ok(fs::write(out.join("last.rs"), module)?)
}

fn git(arguments: &[&str]) -> Result<String, Box<dyn Error>> {
    let output = Command::new("git").args(arguments).output()?;
    if !output.status.success() {
        let error = String::from_utf8_lossy(&output.stderr);
        return Err(format!(
            "{}; this needs the whole history: git fetch --unshallow",
            error.trim()
        )
        .into());
    }
    Ok(String::from_utf8(output.stdout)?)
}
