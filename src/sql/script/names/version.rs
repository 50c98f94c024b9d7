//! The numbers in the names of files, and sorting by them.

/// The remedy for a name whose meaning is in doubt.
pub const LIST: &str = "list the files to run, in order, in spec.script.configMap.files";

pub fn stem(name: &str) -> &str {
    name.rsplit_once('.').map_or(name, |(stem, _)| stem)
}

/// A number of any length: how many digits it has without leading zeros, and those digits.
pub type Number = (usize, String);

pub fn number(digits: &str) -> Option<Number> {
    let significant = digits.trim_start_matches('0');
    (!digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit()))
        .then(|| (significant.len(), significant.into()))
}

/// Sorts names by their keys. `faults` are those that were found before.
pub fn sorted<K: Ord>(
    mut running: Vec<(K, &str)>,
    mut faults: Vec<String>,
) -> Result<Vec<&str>, Vec<String>> {
    running.sort();
    for ((key, first), (next, second)) in running.iter().zip(running.iter().skip(1)) {
        if key == next && !first.eq_ignore_ascii_case(second) {
            faults.push(format!("{second}: {first} has the same version: renumber one, or {LIST}"));
        }
    }
    if faults.is_empty() {
        Ok(running.into_iter().map(|(_, name)| name).collect())
    } else {
        Err(faults)
    }
}
