//! How much work a story may cause. It is counted in statements that instances get, so that it is
//! the same on every machine.

use super::history::History;
use std::cell::Cell;

/// The statements of a story that names no other budget.
const USUAL: u64 = 60_000;

thread_local! {
    // A test has a thread of its own, also if it plays several worlds.
    static LIMIT: Cell<u64> = const { Cell::new(USUAL) };
    static SPENT: Cell<u64> = const { Cell::new(0) };
}

/// Gives the story that calls it a budget of this many statements. Take half as many again as it
/// needs.
pub fn budget(statements: u64) {
    LIMIT.set(statements);
}

/// Counts the statements of a batch.
pub fn spend(batch: &str, history: &History) {
    let before = SPENT.get();
    SPENT.set(before + batch.matches(';').count().max(1) as u64);
    let limit = LIMIT.get();
    if (before..SPENT.get()).contains(&limit) && applies() {
        history.break_rule(format!(
            "the story has used up its budget of {limit} statements. To fix: find out what waits \
             or probes more than before, or begin the story with budget(..)"
        ));
    }
}

/// Budgets keep `cargo lab test --all` short. They are not for more cases, other seeds, the
/// stories that are ignored there, or a mutant, which has to die of an assertion.
pub fn applies() -> bool {
    let runs_ignored = std::env::args().any(|word| word.ends_with("-ignored"));
    let is_mutant = std::env::var_os("QUORATE_MUTANT").is_some();
    !super::is_long() && !super::has_other_seeds() && !runs_ignored && !is_mutant
}

pub fn spent() -> u64 {
    SPENT.get()
}
