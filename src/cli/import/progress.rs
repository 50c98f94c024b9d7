//! Progress bars. Where standard error is no terminal, each part of the work gets one line.

use crate::cli::exit::print_progress;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

pub(super) const BYTES: &str = "{decimal_bytes}/{decimal_total_bytes}, {eta} left";
pub(super) const PERCENT: &str = "{percent}%, {elapsed}";
pub(super) const COUNT: &str = "{pos}/{len} replicas, {elapsed}";

pub(super) fn bar(what: &str, length: u64, numbers: &str) -> ProgressBar {
    print_progress(what);
    let style = ProgressStyle::with_template(&format!("  {{wide_bar}} {numbers}"));
    let style = style.unwrap_or_else(|_| ProgressStyle::default_bar());
    ProgressBar::new(length).with_style(style).with_finish(ProgressFinish::AndClear)
}
