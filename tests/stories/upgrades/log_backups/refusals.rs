//! What Preflight refuses, and what SQL Server may refuse later.

use super::{
    NEWER_IMAGE, automatic, change, ends_on, has_one_chain, on_standard, protected, setup,
};
use crate::{
    stage::{Setup, Stage, budget, in_a_world_of_its_own, seconds, upgrade::SCRIPT},
    upgrades::{
        failure,
        printed::{self, OWN_NAME, comes_to, of},
    },
};
use serde_json::Value;
use standin::distortions::{Distortion, StatementFault};

/// Applies the manifests with this change of the stage, and checks what Preflight says.
async fn is_refused(stage: &Stage, of_stage: impl FnOnce(&mut Value), words: &[&str]) {
    let mut manifests = automatic(stage).await;
    of_stage(&mut manifests[0]["spec"]);
    printed::apply(stage, &manifests, SCRIPT);
    for words in words {
        printed::says(stage, &manifests[1], words).await;
    }
    assert_eq!(printed::status(stage, &manifests[1])["step"], "Preflight");
}

#[tokio::test(start_paused = true)]
async fn an_older_version_is_refused() {
    let (stage, _bucket) =
        protected(setup(11_210).spec(|it| it["image"] = NEWER_IMAGE.into())).await;
    let older = Setup::new(0).desired["spec"]["image"].clone();
    is_refused(&stage, |spec| spec["image"] = older, &["[VersionDiffers]", "cannot restore"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_lower_edition_is_refused() {
    let (stage, _bucket) = protected(setup(11_211)).await;
    is_refused(&stage, on_standard, &["[Edition]", "may lack features"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_trustworthy_database_is_refused() {
    let (stage, _bucket) = protected(setup(11_212)).await;
    let trust = "ALTER DATABASE orders SET TRUSTWORTHY ON";
    stage.as_administrator(&stage.primary(), trust).await.unwrap();
    is_refused(&stage, |_| {}, &["[OptionLostByRestore]"]).await;
}

#[tokio::test(start_paused = true)]
async fn standard_without_backups_is_told_to_set_them() {
    let stage = printed::with_login(Setup::new(11_213).spec(on_standard));
    printed::start(&stage).await;
    let (text, manifests) = stage.printed(of("orders")).await;
    assert!(text.contains("needs log backups. First set spec.backup of orders"), "{text}");
    printed::apply(&stage, &manifests, SCRIPT);
    printed::says(&stage, &manifests[1], "set spec.backup in both groups").await;
}

/// The rehearsal and the attempt both pass a log backup of the recovered copy to the others.
async fn refused_copies_are_cured(setup: Setup) {
    let (stage, bucket) = protected(setup).await;
    let user = printed::writer(&stage, 2, OWN_NAME);
    printed::writes(&stage, 2).await;
    stage.ledger.take_gap();
    let mut manifests = automatic(&stage).await;
    manifests[1]["spec"]["rehearsal"] = "First".into();
    printed::apply(&stage, &manifests, SCRIPT);
    comes_to(&stage, &manifests[1], "Succeeded").await;
    ends_on(&stage, "orders-v2", user).await;
    let gap = stage.ledger.take_gap();
    assert!(gap < seconds(30), "writes stopped for {gap:?}");
    assert!(!bucket.keys().concat().contains("join-"), "the log backup is still there");
}

/// The rehearsal finds the refusal while production serves. Without one, production reopens.
async fn copies_are_refused(setup: Setup) {
    let (stage, bucket) = protected(setup).await;
    let user = printed::writer(&stage, 2, OWN_NAME);
    printed::writes(&stage, 2).await;
    stage.ledger.take_gap();
    let fault = StatementFault::RefusedOnSecondary;
    let refusal = Distortion::Statement { label: "SET HADR AVAILABILITY GROUP", fault };
    stage.host.faults().distortions().active.push(refusal);
    let mut manifests = automatic(&stage).await;
    manifests[1]["spec"]["rehearsal"] = "First".into();
    printed::apply(&stage, &manifests, SCRIPT);
    let [_, mut upgrade] = manifests;
    comes_to(&stage, &upgrade, "Rehearsing").await;
    printed::says(&stage, &upgrade, "fails on orders-v2-").await;
    printed::says(&stage, &upgrade, "the script has not run").await;
    let gap = stage.ledger.take_gap();
    stage.check(gap < seconds(5), &format!("the rehearsal has stopped production for {gap:?}"));

    upgrade["spec"].as_object_mut().unwrap().remove("rehearsal");
    change(&stage, &mut upgrade, "abort", false.into());
    comes_to(&stage, &upgrade, "RolledBack").await;
    assert_eq!(failure(&stage), "CopiesRefused");
    ends_on(&stage, "orders", user).await;
    // An unknown error counts as a refusal after 30 s, before the log backup and after it.
    assert!(stage.ledger.take_gap() < seconds(2 * 30 + 20), "production has waited for more");
    has_one_chain(&stage).await;
    assert!(!bucket.keys().concat().contains("/orders-v2/orders"), "the stage was backed up");
}

#[test]
fn copies_that_refuse_to_join_get_a_log_backup_of_the_recovered_database() {
    budget(200_000);
    let setup = setup(11_214).switch(|it| it.restored_copies_join = false);
    in_a_world_of_its_own(refused_copies_are_cured(setup));
}

#[test]
fn that_backup_also_serves_a_database_that_cannot_be_added_without_one() {
    budget(200_000);
    in_a_world_of_its_own(refused_copies_are_cured(crate::imports::refusing(setup(11_215))));
}

#[test]
fn copies_that_are_refused_even_then_fail_the_rehearsal_and_the_attempt() {
    budget(200_000);
    in_a_world_of_its_own(copies_are_refused(setup(11_216)));
}
