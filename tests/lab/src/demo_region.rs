//! A demo on one screen: orders are taken in the east, the east loses its power, and one manifest later they are taken in
//! the west. The east returns and follows.
//!
//! The lab has one cluster, so a region is one of its nodes, and both share the operator.

use crate::demo::{check, installed, outage, rows, watched, write};
use crate::error::{Error, Result};
use crate::layout::{Layout, Node};
use crate::product::SHOP;
use crate::progress::Progress;
use crate::{kubectl, node, product};

const EAST: &str = "orders-east";
const WEST: &str = "orders-west";

pub(crate) fn run(layout: &Layout, progress: Progress) -> Result<()> {
    installed(layout, progress, |layout, progress| {
        product::apply_in_shop(layout, &manifest()?)?;
        progress.say("applied deploy/examples/twins.yaml with commit Synchronous; node n3 is the east, n2 the west");
        watched(layout, progress, story)?;
        let summary = check(layout, WEST)?;
        println!("\nThe east lost its power. The west took orders {:.1} s after the last one there.", outage(&summary));
        println!("{}", rows(&summary));
        println!("\nThe cluster is yours. Try:");
        println!("  cargo lab kubectl get ag,failovers -n {SHOP} -o wide");
        println!("  cargo lab kubectl describe ag {EAST} -n {SHOP}    # how it came to follow");
        println!("`cargo lab down --purge` removes it all.");
        Ok(())
    })
}

/// The example, with each group on one node and without load balancers, which the lab does not have.
fn manifest() -> Result<String> {
    let mut manifest = product::read_example("twins")?.replace("LoadBalancer", "ClusterIP");
    for (node, twin) in [("n3", WEST), ("n2", EAST)] {
        let pod = format!("pod: {{nodeSelector: {{kubernetes.io/hostname: {node}}}}}");
        let card = format!("card: {twin}-card");
        manifest =
            manifest.replace(&format!("twin: {{{card}"), &format!("{pod}\n  twin: {{commit: Synchronous, {card}"));
    }
    Ok(manifest)
}

fn story(layout: &Layout, progress: Progress) -> Result<()> {
    let east: Node = "n3".parse().map_err(Error::Refused)?;
    wait(layout, &format!("ag/{WEST}"), "condition=Ready")?;
    wait(layout, &format!("ag/{EAST}"), "condition=TwinFollows")?;
    progress.say("the west follows the east; a client orders in the east");
    write(layout, EAST, progress, |_| node::power_off(layout, east))?;
    progress.say("the east has lost its power");
    let changed = change(layout, progress);
    node::power_on(layout, east)?;
    node::start_kubelet(layout, east)?;
    changed?;
    progress.say("the east has power again");
    wait(layout, &format!("ag/{EAST}"), "jsonpath={.status.conditions[?(@.type==\"Ready\")].reason}=Following")?;
    progress.say("the east follows the west");
    Ok(())
}

fn change(layout: &Layout, progress: Progress) -> Result<()> {
    wait(layout, &format!("ag/{WEST}"), "jsonpath={.status.twin.evidence[0]}")?;
    let lines = "-o=jsonpath={range .status.twin.evidence[*]}{@}{\"\\n\"}{end}";
    progress.say(format!("status.twin.evidence of {WEST} says what a forced change would lose:"));
    let evidence = kubectl::output(layout, &["get", "ag", WEST, "-n", SHOP, lines])?;
    evidence.lines().for_each(|line| progress.say(format!("    {line}")));
    kubectl::apply(layout, &format!("{}---\n{}", failover(WEST), failover(EAST)))?;
    progress.say("applied a forced Failover for each region:");
    failover(WEST).lines().for_each(|line| progress.say(format!("    {line}")));
    wait(layout, &format!("failover/{WEST}"), "condition=Succeeded")?;
    progress.say("the west leads; a client orders there");
    write(layout, WEST, progress, |_| Ok(()))
}

/// Makes the west the leader. The east may discard a commit that only it has: no client was told of that one.
fn failover(group: &str) -> String {
    format!(
        "apiVersion: quorate.dev/v1alpha1\nkind: Failover\nmetadata: {{name: {group}, namespace: {SHOP}}}\nspec:\n  \
         availabilityGroup: {group}\n  mode: Forced\n  leader: {WEST}\n  expectedEra: 1\n  \
         acceptDataLoss: I accept data loss in {group}\n{}",
        if group == EAST { "  resumeDatabases: true\n" } else { "" }
    )
}

fn wait(layout: &Layout, object: &str, what: &str) -> Result<()> {
    kubectl::output(layout, &["wait", object, "-n", SHOP, &format!("--for={what}"), "--timeout=240s"]).map(drop)
}
