//! Texts that take long to make, and that all stories share.

use std::{
    fs::{self, File},
    io::{self, Write as _},
};

/// Each story may be a process of its own, so the text is a file beside their program. It is made
/// again after that was compiled.
pub fn text(name: &str, make: impl FnOnce() -> String) -> String {
    let program = std::env::current_exe().unwrap();
    let path = program.with_extension(name);
    let mut file = File::options().read(true).append(true).create(true).open(&path).unwrap();
    file.lock().unwrap();
    let changed = |path| fs::metadata(path).unwrap().modified().unwrap();
    if changed(&path) < changed(&program) {
        file.set_len(0).unwrap();
    }
    let mut text = io::read_to_string(&file).unwrap();
    if text.is_empty() {
        text = make();
        file.write_all(text.as_bytes()).unwrap();
    }
    text
}
