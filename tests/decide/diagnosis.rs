//! Kubernetes, webhooks and SQL Server write into causes. Their words change no advice.

use crate::three;
use quorate_policy::decide::{Reason, decide_refused, report::report};

#[test]
fn the_words_of_a_webhook_neither_suppress_a_remedy_nor_become_one() {
    let observation = three().observe();
    let diagnosis = |words: &str| {
        let plan = decide_refused(&observation, Reason::NameTaken, words.into());
        report(&observation, &plan).diagnosis
    };
    let usual = diagnosis("admission webhook denied the request").remedy;
    assert!(usual.is_some());
    for words in [
        "denied: see kubectl describe constraint",
        "denied. To continue, ask the platform team",
        "denied. To fix: delete the namespace",
        "denied; also: the label is missing",
    ] {
        let diagnosis = diagnosis(words);
        assert_eq!((diagnosis.causes, diagnosis.remedy), (vec![words.into()], usual.clone()));
    }
}
