//! The screen of an outage, as the README and the guide show it.

use super::{Case, faults::Fault, next_screen, with_faults};
use std::{fs, path::Path};

/// Times differ from run to run.
fn without_times(text: &str) -> String {
    let is_time = |word: &str| word.starts_with("20") && word.contains('T') && word.contains('Z');
    let words = text.split(' ').map(|word| if is_time(word) { &word[20..] } else { word });
    words.collect::<Vec<_>>().join(" ")
}

#[tokio::test(start_paused = true)]
async fn the_manual_shows_the_real_screen_of_an_outage() {
    let case = Case::of(&[(Fault::Quota, "orders-0"), (Fault::Quota, "orders-2")]);
    let stage = with_faults(&case, 11_120).await;
    stage.pass(crate::stage::seconds(40)).await;
    let screen = next_screen(&stage).await.unwrap().text;
    for file in ["README.md", "docs/guides/failover.md"] {
        let text = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).unwrap();
        let is_shown = without_times(&text).contains(&without_times(&screen));
        assert!(is_shown, "{file} has to show:\n{screen}");
    }
}
