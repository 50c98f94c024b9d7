//! Behaviour that follows what was seen on a real engine. The comments in the code of the stand-in
//! name the sources.

use std::{fs, path::Path};

/// Folders whose comments name such sources.
const FOLDERS: [&str; 4] = ["src/group", "src/store", "src/views", "src/instance"];
/// A comment that names a source contains one of these marks.
const MARKS: [&str; 2] = ["een (", "(seen "];

fn sources() -> Vec<(String, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let files = FOLDERS.iter().flat_map(|folder| fs::read_dir(root.join(folder)).unwrap());
    let files = files
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|e| e == "rs"));
    let mut found: Vec<_> = files
        .map(|path| {
            (
                path.strip_prefix(root).unwrap().display().to_string(),
                fs::read_to_string(&path).unwrap(),
            )
        })
        .collect();
    found.sort();
    found
}

/// The text of each comment, without its line breaks.
fn comments(text: &str) -> Vec<String> {
    let mut found = vec![String::new()];
    for line in text.lines().map(str::trim) {
        let words =
            line.strip_prefix("//").map(|words| words.trim_start_matches(['/', '!']).trim());
        match (words, found.last_mut()) {
            (Some(""), _) | (None, _) => found.push(String::new()),
            (Some(words), Some(last)) => *last = format!("{last} {words}").trim().to_string(),
            (Some(_), None) => {}
        }
    }
    found
}

/// The table.
pub fn section() -> String {
    let mut text = String::from(
        "\n(E): on a group of cluster type EXTERNAL, (N): NONE, (W): on a Windows cluster. The \
         sources are named in `src/switches.rs`.\n\n| What | Where |\n|---|---|\n",
    );
    for (path, source) in sources() {
        for comment in comments(&source)
            .iter()
            .filter(|comment| MARKS.iter().any(|mark| comment.contains(mark)))
        {
            text.push_str(&format!("| {} | `{path}` |\n", comment.replace('|', "\\|")));
        }
    }
    text
}
