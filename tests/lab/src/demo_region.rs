//! A demo on one screen, with two clusters: orders are taken in the east, the east loses its power,
//! and one manifest later they are taken in the west. The east returns and follows.

use crate::cargo::Profile;
use crate::demo::{check, installed, outage, rows, watched, write};
use crate::error::{Error, Result};
use crate::layout::{Layout, Region};
use crate::product::SHOP;
use crate::progress::Progress;
use crate::shell::{self, Look};
use crate::wan::{self, Wan};
use crate::{cluster, kubectl, product};

const EAST: &str = "orders-east";
const WEST: &str = "orders-west";

pub(crate) fn run(layout: &Layout, progress: Progress) -> Result<()> {
    let [east, west] = &Region::ALL.map(|region| layout.of(region));
    let up = |layout: &Layout, progress| {
        cluster::up_with_twin(layout, progress)?;
        wan::act(layout, Wan::Heal, progress)
    };
    installed(east, up, Profile::Unoptimized, progress, |_, progress| {
        watched(west, progress, |_, progress| {
            watched(east, progress, |_, progress| meet(east, west, progress))?;
            write(east, EAST, progress, |_| cluster::power_off(east, progress))?;
            progress.say("the east region lost power: nodes, control plane and operator");
            take_over(west, progress)?;
            come_back(east, progress)
        })?;
        let summary = check(west, WEST)?;
        println!(
            "\nThe east lost power. The west accepted writes {:.1} s after the east's last one.",
            outage(&summary)
        );
        println!("{}", rows(&summary));
        println!("\nThe clusters are yours. Try:");
        println!("  cargo lab kubectl describe ag {EAST} -n {SHOP}    # how it rejoined");
        println!(
            "  cargo lab --region west kubectl quorate failover {WEST} --to-twin -n {SHOP}    # \
             fail back"
        );
        println!("  cargo lab wan cut    # then `wan heal`");
        println!("`cargo lab down --purge` removes it all.");
        Ok(())
    })
}

/// The group of a region in the example, with synchronous commits.
fn manifest(group: &str) -> Result<String> {
    let example = product::read_example("twins")?
        .replace("twin: {card:", "twin: {commit: Synchronous, card:");
    let own = example.split("---\n").find(|object| object.contains(&format!("{{name: {group},")));
    own.map(str::to_owned)
        .ok_or_else(|| Error::refused(format!("the example of twins has no group {group}")))
}

fn meet(east: &Layout, west: &Layout, progress: Progress) -> Result<()> {
    product::apply_in_shop(east, &manifest(EAST)?)?;
    product::apply_in_shop(west, &manifest(WEST)?)?;
    progress.say(
        "applied deploy/examples/twins.yaml with commit Synchronous, one group in each cluster",
    );
    exchange_cards((east, EAST), (west, WEST))?;
    progress.say("exchanged the groups' connection details (`kubectl quorate card`)");
    wait(west, &format!("ag/{WEST}"), "condition=Ready")?;
    wait(east, &format!("ag/{EAST}"), "condition=TwinFollows")?;
    progress.say("the east replicates to the west; a client writes in the east");
    Ok(())
}

pub(crate) fn exchange_cards(one: (&Layout, &str), other: (&Layout, &str)) -> Result<()> {
    for ((from, group), (to, _)) in [(one, other), (other, one)] {
        let mut card = String::new();
        shell::wait_until(180, &format!("the card of {group}"), || {
            card = kubectl::output(from, &["quorate", "card", group, "-n", SHOP])?;
            Ok(Look::Done)
        })?;
        shell::feed(kubectl::command(to)?.args(["apply", "-n", SHOP, "--filename=-"]), &card)?;
    }
    Ok(())
}

fn take_over(west: &Layout, progress: Progress) -> Result<()> {
    wait(west, &format!("ag/{WEST}"), "jsonpath={.status.twin.evidence[0]}")?;
    let lines = "-o=jsonpath={range .status.twin.evidence[*]}{@}{\"\\n\"}{end}";
    progress
        .say(format!("status.twin.evidence of {WEST} shows what a forced failover would lose:"));
    let evidence = kubectl::output(west, &["get", "ag", WEST, "-n", SHOP, lines])?;
    evidence.lines().for_each(|line| progress.say(format!("    {line}")));
    kubectl::apply(west, &failover(WEST))?;
    progress.say("applied a forced Failover in the west:");
    failover(WEST).lines().for_each(|line| progress.say(format!("    {line}")));
    wait(west, &format!("failover/{WEST}"), "condition=Succeeded")?;
    progress.say("the west is the leader; a client writes there");
    write(west, WEST, progress, |_| Ok(()))
}

fn come_back(east: &Layout, progress: Progress) -> Result<()> {
    progress.say("the east has power again");
    cluster::power_on(east, progress)?;
    let becomes = |reason: &str| {
        let ready =
            format!("jsonpath={{.status.conditions[?(@.type==\"Ready\")].reason}}={reason}");
        wait(east, &format!("ag/{EAST}"), &ready)
    };
    watched(east, progress, |east, progress| {
        becomes("Superseded")?;
        kubectl::apply(east, &failover(EAST))?;
        progress.say(
            "the east sees that the west leads, and refuses writes; applied a Failover to make it \
             the follower",
        );
        becomes("Following")
    })?;
    progress.say("the west replicates to the east");
    Ok(())
}

/// Makes the west the leader. The east may discard a commit that only it has: no client was told of
/// that one.
fn failover(group: &str) -> String {
    format!(
        "apiVersion: quorate.dev/v1alpha1\nkind: Failover\nmetadata: {{name: {group}, namespace: \
         {SHOP}}}\nspec:\n  availabilityGroup: {group}\n  mode: Forced\n  leader: {WEST}\n  \
         expectedEra: 1\n  acceptDataLoss: I accept data loss in {group}\n{}",
        if group == EAST { "  resumeDatabases: true\n" } else { "" }
    )
}

pub(crate) fn wait(layout: &Layout, object: &str, what: &str) -> Result<()> {
    kubectl::output(
        layout,
        &["wait", object, "-n", SHOP, &format!("--for={what}"), "--timeout=240s"],
    )
    .map(drop)
}
