//! The availability tables (docs/design/promotion.md, section 7) on the cluster.
//! `cargo lab test --long` runs them.
//!
//! A test freezes the replicas that a cell of the table counts as lost. Each cell uses the group
//! that the previous one left. Clients write through the Service.

use std::thread::sleep;
use std::time::Duration;

use crate::shop::*;
use crate::support::*;

/// The longest time in seconds until SQL Server has noticed silence (its session timeout is 10 s)
/// and Quorate has acted.
const NOTICED: u64 = 40;
/// Writes count as blocked if none is acknowledged for this long.
const BLOCKED: Duration = Duration::from_secs(15);

/// What clients observe after replicas are lost.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Seen {
    /// Another primary takes over and accepts writes.
    Moved,
    /// Another primary takes over, and answers with error 988 until the old one is back as a
    /// secondary.
    MovedAndBlocked,
    /// Writes go on. If the primary is lost as well, no replica is promoted.
    Written,
    /// Every access gets error 988. If the primary is lost as well, no replica is promoted.
    Refused,
    /// Reads go on, and writes wait. If the primary is lost as well, no replica is promoted.
    ReadOnly,
    /// There is no primary, and no replica is promoted.
    Nobody,
}

/// Which replicas are lost.
#[derive(Clone, Copy, Debug)]
enum Out {
    Primary,
    Secondary,
    Witness,
    AllButPrimary,
}

/// A Ready group with this many synchronous replicas, with or without a configuration-only one.
struct Table {
    pods: Vec<&'static str>,
    _namespace: Namespace,
    _healed: Healed,
}

impl Table {
    fn new(replicas: usize, witness: bool) -> Self {
        let guards = (Namespace::new(NAMESPACE), Healed);
        let manifest = manifest().replace("{replicas: 3}", &format!("{{replicas: {replicas}}}"));
        let witness = if witness { "\n  configurationOnly: {replicas: 1}" } else { "" };
        apply(&format!("{}{witness}\n", manifest.trim_end()));
        wait_for_condition(180, &GROUP, "Ready", "True");
        let pods = ["orders-0", "orders-1", "orders-2"].into_iter().take(replicas);
        let pods = pods.chain((!witness.is_empty()).then_some("orders-c-0")).collect();
        Self { pods, _namespace: guards.0, _healed: guards.1 }
    }

    fn quorum(&self, value: u64) {
        patch(&format!("{{\"requiredSynchronizedSecondariesToCommit\":{value}}}"));
        wait_for(120, &format!("commit quorum {value}"), &GROUP, |group| {
            (text(group, "/status/quorum") == value.to_string()
                && condition(group, "Ready") == "True")
                .then_some(())
        });
    }

    fn who(&self, out: Out, primary: &str) -> Vec<&'static str> {
        let others = self.pods.iter().copied().filter(|pod| *pod != primary);
        match out {
            Out::Primary => self.pods.iter().copied().filter(|pod| *pod == primary).collect(),
            Out::Secondary => others.filter(|pod| *pod != "orders-c-0").take(1).collect(),
            Out::Witness => vec!["orders-c-0"],
            Out::AllButPrimary => others.collect(),
        }
    }

    fn cell(&self, quorum: u64, out: Out, seen: Seen) {
        let name = format!("{out:?} out of {:?} with commit quorum {quorum}: {seen:?}", self.pods);
        println!("{name}");
        self.quorum(quorum);
        let primary = text(&group(), "/status/primary").to_owned();
        let mut writer = Some(Writer::start());
        if seen == Seen::ReadOnly {
            // A writer that waits for its commit would block the readers of the same rows.
            writer.take().unwrap().finish(&name);
        }
        let mut frozen = self.who(out, &primary);
        frozen.iter().for_each(|pod| fault("freeze", NAMESPACE, pod));
        self.expect(seen, &primary, writer.as_ref());
        if matches!(seen, Seen::Written | Seen::Refused | Seen::ReadOnly) {
            let last = self.who(Out::Primary, &primary);
            last.iter().for_each(|pod| fault("freeze", NAMESPACE, pod));
            frozen.extend(last);
            if frozen.len() == self.pods.len() {
                nobody_is_reached();
            } else {
                failover_is_blocked();
            }
        }
        frozen.iter().for_each(|pod| fault("thaw", NAMESPACE, pod));
        wait_for_condition(300, &GROUP, "Ready", "True");
        if let Some(writer) = writer {
            writer.wait_for_more("writes with everybody back");
            writer.finish(&name);
        }
        sql("orders", "DROP TABLE dbo.ledger");
    }

    fn expect(&self, seen: Seen, primary: &str, writer: Option<&Writer>) {
        match seen {
            Seen::Moved => {
                wait_for_another_primary(primary);
                writer.unwrap().wait_for_more("writes on the new primary");
            }
            Seen::MovedAndBlocked => {
                wait_for_another_primary(primary);
                says("Available", "False", "CommitQuorumLost");
                is_blocked(writer.unwrap());
                readers_are_refused();
            }
            Seen::Written => {
                says("FailoverReady", "False", "TooFewAnswers");
                sleep(Duration::from_secs(15));
                writer.unwrap().wait_for_more("writes go on");
                says("Available", "True", "Healthy");
            }
            Seen::Refused => {
                says("Available", "False", "CommitQuorumLost");
                is_blocked(writer.unwrap());
                readers_are_refused();
            }
            Seen::ReadOnly => {
                says("Available", "False", "ConfigurationQuorumLost");
                assert!(read().is_ok(), "{:?}", read());
            }
            Seen::Nobody => failover_is_blocked(),
        }
    }
}

/// Reads like a client that connects to the Service for writers.
fn read() -> Result<String, String> {
    try_sql_as(("sa", &password()), "orders", "SELECT COUNT(*) FROM dbo.ledger")
}

/// The primary's own lease expires some seconds after the last secondary was lost.
fn readers_are_refused() {
    wait_until(15, "error 988 for readers", || match read() {
        Err(error) if error.contains("988") => Ok(()),
        other => Err(other),
    });
}

fn says(kind: &str, status: &str, wanted: &str) {
    wait_for(NOTICED, &format!("{kind}={status}: {wanted}"), &GROUP, |group| {
        (condition(group, kind) == status && reason(group, kind) == wanted).then_some(())
    });
}

fn is_blocked(writer: &Writer) {
    // After this time, writes that were under way when the condition changed have their answer.
    sleep(Duration::from_secs(2));
    let before = writer.acknowledged();
    sleep(BLOCKED);
    assert_eq!(writer.acknowledged(), before, "a row was acknowledged");
}

fn failover_is_blocked() {
    says("FailoverBlocked", "True", "TooFewAnswers");
    nobody_is_promoted(" sequence numbers seen");
}

/// Frozen pods still run. If none answers, Quorate cannot tell that from being cut off itself.
fn nobody_is_reached() {
    says("Available", "Unknown", "CannotConnect");
    nobody_is_promoted("cannot reach any instance");
}

fn nobody_is_promoted(why: &str) {
    let before = epoch(&group());
    sleep(Duration::from_secs(30));
    let group = group();
    assert_eq!(epoch(&group), before, "{}", group["status"]);
    let told = group["status"].to_string();
    assert!(told.contains(why) && told.contains("unreachable since"), "{told}");
}

#[test]
#[ignore = "needs the lab"]
fn three_synchronous_replicas() {
    let table = Table::new(3, false);
    table.cell(0, Out::Primary, Seen::Moved);
    table.cell(1, Out::Primary, Seen::Moved);
    table.cell(2, Out::Primary, Seen::MovedAndBlocked);
    table.cell(0, Out::Secondary, Seen::Written);
    table.cell(1, Out::Secondary, Seen::Written);
    table.cell(2, Out::Secondary, Seen::Refused);
    table.cell(0, Out::AllButPrimary, Seen::ReadOnly);
    table.cell(1, Out::AllButPrimary, Seen::Refused);
    table.cell(2, Out::AllButPrimary, Seen::Refused);
}

#[test]
#[ignore = "needs the lab"]
fn two_synchronous_replicas() {
    let table = Table::new(2, false);
    table.cell(0, Out::Primary, Seen::Nobody);
    table.cell(1, Out::Primary, Seen::MovedAndBlocked);
    table.cell(0, Out::Secondary, Seen::Written);
    table.cell(1, Out::Secondary, Seen::Refused);
}

/// SQL Server refuses commit quorum 1 next to a configuration-only replica (error 47108). The
/// stories also cover a server that accepts it, as a table in the documentation says.
#[test]
#[ignore = "needs the lab"]
fn two_synchronous_replicas_and_a_configuration_only_one() {
    let table = Table::new(2, true);
    table.cell(0, Out::Primary, Seen::Moved);
    table.cell(0, Out::Secondary, Seen::Written);
    table.cell(0, Out::Witness, Seen::Written);
    table.cell(0, Out::AllButPrimary, Seen::ReadOnly);
    patch("{\"requiredSynchronizedSecondariesToCommit\":1}");
    says("CommitQuorumMet", "False", "Refused");
}
