//! `CONFORMANCE.md` lists what the stand-in supports of SQL Server. It is generated from the code
//! and its tests.

mod errors;
mod evidence;
mod seen;
mod source;
mod statements;
mod switches;
mod tokens;
mod unsupported;
mod views;

use std::{fs, path::Path};

const ABOUT: &str = "# What the stand-in supports

Generated from the code and its tests by `tests/conformance.rs`; `QUORATE_REGENERATE=1 cargo lab test conformance` writes it again.

- **supported**: the code has it and the tests named run or expect it.
- **variant**: the same, and a switch of `src/switches.rs` that speaks of it changes how it behaves.
- **columns only**: the view is there with the columns that it declares; nothing shows that its rows are right.
- **no test**: the code has it; no test of this package shows it.
- **not supported**: it is an error, 40517 (\"… is not supported by the stand-in\") or 208 for a view.

**Sources.** A statement, procedure, function or view does what its page in Microsoft's Transact-SQL reference says (learn.microsoft.com), a
message has number, severity and text of the tables of `sys.messages` there. Where people saw a real engine do something else, or something
that no page has, \"Seen on real engines\" says who saw what on which kind of group. Where nobody knows, or reports differ, there is a
switch, and \"Switches\" says what is known.
";

fn text() -> String {
    let source = source::read();
    let switches = switches::all();
    let parts = [
        ("Statements", statements::section(&source, &switches)),
        ("System procedures", unsupported::procedures(&source)),
        ("Not supported", unsupported::section(&source)),
        ("Views", views::section(&source)),
        ("Errors and information", errors::section(&source, &switches)),
        ("Seen on real engines", seen::section()),
        ("Switches", switches::section(&source, &switches)),
    ];
    let parts: Vec<_> =
        parts.iter().map(|(heading, text)| format!("\n## {heading}\n{text}")).collect();
    format!("{ABOUT}{}", parts.concat())
}

#[test]
fn the_list_is_what_code_and_tests_say() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("CONFORMANCE.md");
    let text = text();
    if std::env::var_os("QUORATE_REGENERATE").is_some() {
        fs::write(&file, &text).unwrap();
    }
    let there = fs::read_to_string(&file).unwrap_or_default();
    assert!(
        there == text,
        "CONFORMANCE.md is out of date: run QUORATE_REGENERATE=1 cargo lab test conformance"
    );
}
