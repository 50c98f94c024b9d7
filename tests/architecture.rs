//! Checks the shape of the source: which module uses which, and forbidden words.

#![allow(clippy::panic, clippy::unwrap_used)]

#[path = "architecture/imports.rs"]
mod imports;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

fn sources(folder: &str) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    let mut folders = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join(folder)];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let text = fs::read_to_string(&path).unwrap();
                // The modules of the policy's crate count as those of `src`, which exports them.
                let path = path.strip_prefix(env!("CARGO_MANIFEST_DIR")).unwrap();
                let inner = path.strip_prefix("src/policy").ok().filter(|it| it.iter().count() > 1);
                found.push((inner.map_or(path.into(), |it| Path::new("src").join(it)), text));
            }
        }
    }
    found.sort();
    found
}

/// Asserts that no line contains one of these words. `apart` selects lines that are exempt.
fn nowhere(words: &[&str], texts: &[(PathBuf, String)], apart: impl Fn(&str) -> bool) {
    let mut wrong = Vec::new();
    for (path, text) in texts {
        for (number, line) in text.lines().enumerate().filter(|(_, line)| !apart(line)) {
            let found = words.iter().filter(|word| line.contains(**word));
            wrong.extend(found.map(|word| format!("{}:{} has {word}", path.display(), number + 1)));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// The module to which a file of `src` belongs: `decide` for `src/policy/decide/failover/gate.rs`.
fn module(path: &Path) -> String {
    let second = path.components().nth(1).unwrap().as_os_str().to_string_lossy().into_owned();
    second.trim_end_matches(".rs").to_string()
}

#[test]
fn every_module_uses_only_those_below_it() {
    let allowed: BTreeMap<&str, &[&str]> = BTreeMap::from([
        ("model", &[] as &[&str]),
        ("decide", &["model"] as &[&str]),
        ("resources", &["model"]),
        ("api", &["model"]),
        ("text", &[]),
        ("sql", &["model", "decide", "text"]),
        ("store", &["model", "decide", "sql", "text"]),
        ("backup", &["model", "decide", "sql", "store", "text"]),
        ("assess", &["api", "model", "decide", "sql"]),
        ("leader", &[]),
        ("k8s", &["model", "api", "leader"]),
        ("telemetry", &["decide"]),
        (
            "controller",
            &["api", "decide", "k8s", "leader", "model", "resources", "sql", "telemetry", "text"],
        ),
        (
            "cli",
            &[
                "api",
                "assess",
                "text",
                "backup",
                "controller",
                "decide",
                "leader",
                "model",
                "resources",
                "selftest",
                "sql",
                "store",
                "telemetry",
            ],
        ),
        ("selftest", &["api", "model", "resources"]),
        ("writer", &[]),
        ("policy", &[]),
        ("main", &[]),
        ("lib", &[]),
    ]);
    let mut wrong = Vec::new();
    for (path, text) in sources("src") {
        let module = module(&path);
        let below = allowed
            .get(module.as_str())
            .unwrap_or_else(|| panic!("{} is a new module: say what it may use", path.display()));
        for used in
            imports::paths(&path, &text).into_iter().filter_map(|used| used.path.into_iter().next())
        {
            if used != module && !below.contains(&used.as_str()) {
                wrong.push(format!("{} uses {used}", path.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "arrows that point the wrong way:\n{}", wrong.join("\n"));
}

#[test]
fn no_file_or_folder_uses_one_that_uses_it() {
    let files = sources("src");
    for depth in 1..files.iter().map(|(path, _)| path.iter().count()).max().unwrap() {
        assert_eq!(imports::circles(&files, depth), BTreeMap::new());
    }
}

#[test]
fn folders_can_form_a_circle_although_their_files_do_not() {
    let files = [
        ("src/a/x.rs", "use crate::b::y::Y;"),
        ("src/b/y.rs", "use crate::a::z::Z;"),
        ("src/a/z.rs", ""),
    ];
    let files = files.map(|(path, text)| (path.into(), text.into()));
    assert_eq!([1, 2].map(|depth| imports::circles(&files, depth).len()), [2, 0]);
}

/// A type of the API may have the name of its parsed form. Each layer has its `Error`, and each
/// table its `Reason`.
#[test]
fn no_two_types_share_a_name() {
    let mut homes: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let files = sources("src");
    for (path, text) in files.iter().filter(|(path, _)| !path.starts_with("src/api/v1alpha1")) {
        for line in text.lines() {
            let mut words = line
                .split([' ', '<', '(', ';', ':'])
                .skip_while(|word| ["", "pub"].contains(word) || word.ends_with(')'));
            if let (Some("struct" | "enum" | "trait"), Some(name)) = (words.next(), words.next()) {
                homes.entry(name).or_default().push(path);
            }
        }
    }
    homes.retain(|name, paths| paths.len() > 1 && !["Error", "Reason"].contains(name));
    assert_eq!(homes, BTreeMap::new());
}

#[test]
fn a_circle_is_found_however_its_imports_are_written() {
    let root = ("src/a/mod.rs", "mod b; mod c; pub use c::C;");
    for (b, c, is_circle) in [
        ("use super::c::C;", "use super::b::B;", true),
        ("use super::C;", "fn f() { crate::a::b::f() }", true),
        ("use super::{c::{self, D}};", "use super::b;\nfn f() { b::f() }", true),
        ("use crate::a::c as other;\nfn f() { other::f() }", "use super::b::*;", true),
        ("use super::C;", "// super::b::B\n#[cfg(test)]\nuse super::b::B;", false),
    ] {
        let files = [root, ("src/a/b.rs", b), ("src/a/c.rs", c)]
            .map(|(path, text)| (path.into(), text.into()));
        assert_eq!(!imports::circles(&files, 2).is_empty(), is_circle, "{b} {c}");
    }
}

#[test]
fn pure_modules_know_no_clock_no_chance_and_no_input_or_output() {
    let words = [
        "async ",
        "tokio",
        "kube::Client",
        "Instant::now",
        "SystemTime",
        "Timestamp::now",
        "rand::",
        "tracing",
        "std::fs",
        "std::net",
    ];
    let pure = |path: &Path| {
        matches!(module(path).as_str(), "model" | "decide" | "resources" | "assess" | "selftest")
            || path.ends_with("leader/rules.rs")
    };
    let pure: Vec<_> = sources("src").into_iter().filter(|(path, _)| pure(path)).collect();
    let comment = |line: &str| line.trim_start().starts_with("//");
    nowhere(&words, &pure, comment);
}

/// `Message` keeps a remedy apart from its cause until it is printed.
#[test]
fn no_rule_writes_a_remedy_into_a_text() {
    let mut texts = [sources("src/policy"), sources("src/backup")].concat();
    texts.retain(|(path, _)| !path.ends_with("model/message.rs"));
    for (_, text) in &mut texts {
        text.truncate(text.find("#[cfg(test)]").unwrap_or(text.len()));
    }
    nowhere(&["To fix", ". To \\", "; also:"], &texts, |_| false);
}

#[test]
fn the_repository_speaks_of_the_product_alone() {
    let words = ["issue #", "TODO", "FIXME", "XXX"];
    let all = ["src", "tests"]
        .into_iter()
        .flat_map(sources)
        .filter(|(path, _)| !path.ends_with("architecture.rs"));
    nowhere(&words, &all.collect::<Vec<_>>(), |_| false);
}

/// The paths of Markdown files that a line names. Paths with a placeholder in braces do not count.
fn documents(line: &str) -> impl Iterator<Item = &str> {
    let words = line.split(|c: char| !(c.is_alphanumeric() || "/_.-{}".contains(c)));
    let paths =
        words.map(|word| word.trim_matches('.').trim_start_matches("/../").trim_start_matches('/'));
    paths.filter(|path| path.ends_with(".md") && !path.contains('{'))
}

#[test]
fn every_document_that_the_source_names_is_there() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut wrong = Vec::new();
    for (path, text) in ["src", "tests"].into_iter().flat_map(sources) {
        let beside =
            |name: &str| path.ancestors().any(|folder| root.join(folder).join(name).exists());
        for (number, line) in text.lines().enumerate() {
            let missing = documents(line).filter(|name| !beside(name));
            wrong.extend(
                missing.map(|name| format!("{}:{} names {name}", path.display(), number + 1)),
            );
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// A name says what is limited, and in which way: `LEASE_RETRY_DELAY`, `MAX_OPEN_CALLS`.
#[test]
fn durations_and_limits_have_a_subject_and_a_role() {
    let roles = ["TIMEOUT", "DELAY", "INTERVAL", "PERIOD", "WINDOW", "AGE", "MARGIN", "THRESHOLD"];
    let units = ["KIB", "MIB", "GIB"];
    let numbers = ["u32", "u64", "usize", "i64", "f64"];
    let mut wrong = Vec::new();
    for (path, text) in sources("src").iter().filter(|(path, _)| !path.ends_with("tests.rs")) {
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        for line in code.lines().filter(|line| !line.trim_start().starts_with("//")) {
            let Some((_, constant)) = line.split_once("const ") else { continue };
            let Some((name, rest)) = constant.split_once(": ") else { continue };
            let Some((kind, _)) = rest.split_once(" =") else { continue };
            let last_word = name.rsplit_once('_').map(|(_, word)| word.trim_end_matches('S'));
            let is_good = if kind.contains("Duration") {
                last_word.is_some_and(|word| roles.contains(&word))
            } else {
                !numbers.contains(&kind) || last_word.is_some() || units.contains(&name)
            };
            if !is_good {
                wrong.push(format!("{}: {name}", path.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "durations end in one of {roles:?}: {wrong:#?}");
}
