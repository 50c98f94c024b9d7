//! Deprecated forms of commands, translated into the present ones
//! (docs/reference/compatibility.md).

use super::{cluster::Cluster, exit::print_progress, explain};
use std::path::{Path, PathBuf};

/// `explain FILE`: the file that an argument means, unless it means a group. An argument that could
/// be both is a file only if that holds an observation and no cluster is named.
pub fn explained_file(argument: &str, cluster: &Cluster) -> Option<PathBuf> {
    let file = Path::new(argument);
    let may_be_group = argument.starts_with(|c: char| c.is_ascii_lowercase())
        && argument.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
    if cluster.is_named() || may_be_group && !explain::holds_observation(file) {
        return None;
    }
    print_progress(&format!(
        "warning: {argument} is read as a file. That is deprecated: use --file, or -n for a group"
    ));
    Some(file.into())
}

/// `prepare --certificate`: copies the certificate to the volume, and returns `settings` with those
/// that the flag implies. Pods of format 1 mount the Secret in their init container only, and name
/// no settings but those of the spec.
#[cfg(unix)]
pub fn prepare_certificate(
    from: &Path,
    to: &Path,
    settings: Vec<String>,
) -> Result<Vec<String>, String> {
    use std::fs;

    const DEFAULTS: [&str; 2] = ["network.tlsprotocols=1.2", "network.forceencryption=1"];
    const FIXED: [(&str, &str); 3] = [
        ("network.tlscert", "/var/opt/mssql/tls/tls.crt"),
        ("network.tlskey", "/var/opt/mssql/tls/tls.key"),
        ("hadr.hadrenabled", "1"),
    ];
    /// Only the user of SQL Server may read the files.
    const FILE_MODE: u32 = 0o400;

    for setting in &settings {
        let key = setting.split('=').next().unwrap_or_default();
        if FIXED.iter().any(|(fixed, _)| fixed.eq_ignore_ascii_case(key)) {
            return Err(format!(
                "--set {setting:?}: {key} is set by --certificate; omit one of them"
            ));
        }
    }
    let named = |path: &Path, error| format!("{}: {error}", path.display());
    let folder = to.join("tls");
    fs::create_dir_all(&folder).map_err(|error| named(&folder, error))?;
    for name in ["tls.crt", "tls.key"] {
        let source = from.join(name);
        let copy = folder.join(name);
        let bytes = fs::read(&source).map_err(|error| named(&source, error))?;
        super::prepare::write(&copy, &bytes, FILE_MODE).map_err(|error| named(&copy, error))?;
    }
    let fixed = FIXED.map(|(key, value)| format!("{key}={value}"));
    Ok(DEFAULTS.map(String::from).into_iter().chain(settings).chain(fixed).collect())
}
