//! How many cases a search or a random test tries.

/// `quick` after an edit, `thorough` in `cargo lab test`, whose optimized settings ask for it, and
/// `long` with `QUORATE_LONG`.
pub fn cases<T>(quick: T, thorough: T, long: T) -> T {
    let is_set = |name| std::env::var_os(name).is_some();
    if is_set("QUORATE_LONG") {
        long
    } else if is_set("QUORATE_THOROUGH") {
        thorough
    } else {
        quick
    }
}
