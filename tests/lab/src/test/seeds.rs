//! `cargo lab seeds`: plays the random tests with one new seed after another.

use std::time::Instant;

use jiff::SignedDuration;

use super::run::Run;
use crate::error::{Error, Result};
use crate::layout::Layout;
use crate::progress::Progress;
use crate::tree;

#[derive(Debug, clap::Args)]
pub(crate) struct Seeds {
    /// How long new seeds are begun, such as 20m or 8h
    #[arg(long = "for", value_name = "TIME")]
    time: SignedDuration,
    /// The first seed; by default it follows from the clock
    #[arg(long, value_name = "SEED")]
    from: Option<u64>,
    /// Play only tests whose name contains one of these words
    names: Vec<String>,
}

/// Ends at the first seed that fails. Returns the exit code.
pub(crate) fn run(layout: &Layout, options: &Seeds, progress: Progress) -> Result<i32> {
    Run::reported(layout, progress, |run| {
        let programs =
            run.compile("seeds", &["--test=stories", "--test=decide", "--test=outside"])?;
        tree::release();
        let began = Instant::now();
        let first = options.from.unwrap_or(jiff::Timestamp::now().as_second().unsigned_abs());
        for seed in (first..).take_while(|_| began.elapsed() < options.time.unsigned_abs()) {
            progress.say(format!("seed {seed}"));
            let mut tests = run.nextest(&programs, "run")?;
            tests.arg("--run-ignored=all").args(&options.names);
            run.count(tests.env("QUORATE_SEED", seed.to_string()), "seeds")?;
            run.has_passed("seeds").map_err(|error| {
                Error::refused(format!(
                    "{error}\nTo replay: QUORATE_SEED={seed} cargo lab test NAME"
                ))
            })?;
        }
        Ok(())
    })
}
