//! A demo on one screen: a shop moves from a server outside Quorate into a group, whose primary is
//! then killed.

use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::cargo::Profile;
use crate::demo::{check, installed, rows, watched, write_with};
use crate::error::Result;
use crate::faults::{self, Blow};
use crate::layout::Layout;
use crate::product::{ORDERS, SHOP};
use crate::progress::Progress;
use crate::shell::{self, Look};
use crate::source::{self, Backup};
use crate::{product, store};

pub(crate) fn run(layout: &Layout, profile: Profile, progress: Progress) -> Result<()> {
    installed(layout, store::with_cluster, profile, progress, story)
}

fn story(layout: &Layout, progress: Progress) -> Result<()> {
    source::start(layout, progress)?;
    progress.say("sql1 is a server outside Quorate; the shop begins to take orders there");
    write_with(layout, source::writer(layout)?, progress, |more| follow(layout, progress, more))?;
    progress.say("the shop has stopped; on sql1: BACKUP LOG orders TO URL = .. WITH NORECOVERY");
    let began = Instant::now();
    watched(layout, progress, |layout, _| source::cut_over(layout))?;
    let seconds = began.elapsed().as_secs_f64();
    let primary = watched(layout, progress, lose_primary)?;
    let runs = format!("SELECT server FROM dbo.runs WHERE server = N'{primary}'");
    shell::wait_until(90, "the job to run on the new primary", || {
        sleep(Duration::from_secs(1));
        let rows = shell::output(source::moved_client(layout, "sql", "reports")?.arg(&runs))?;
        Ok(Look::when(rows.contains(&primary), "no run"))
    })?;
    println!(
        "\n{seconds:.1} s after the tail-log backup began, the group took writes, with \
              synchronized copies. Then its primary was killed."
    );
    println!("{}", rows(&check(layout, ORDERS)?));
    println!("Logins shop and reports got in with their old passwords.");
    println!("Job Invoices runs on the new primary, {primary}.");
    println!("\nThe cluster is yours. Try:");
    println!("  cargo lab kubectl describe ag {ORDERS} -n {SHOP}    # what was imported");
    println!("`cargo lab down --purge` removes it all.");
    Ok(())
}

fn follow(layout: &Layout, progress: Progress, more_writes: &dyn Fn() -> Result<()>) -> Result<()> {
    let back_up = |backup| {
        progress.say(format!("sql1 wrote {}", source::back_up(layout, backup)?));
        more_writes()
    };
    [Backup::Full, Backup::Differential, Backup::Log].into_iter().try_for_each(back_up)?;
    progress.say("kubectl quorate assess --server sql1 --user sa --server-objects objects.yaml");
    let manifest = source::assess(layout, progress)?;
    manifest.lines().for_each(|line| progress.say(format!("  {line}")));
    progress.say("applying both, with backups, and a stand-in whose restored copies can join");
    watched(layout, progress, |layout, progress| source::follow(layout, &manifest, progress))?;
    progress.say("the group follows the backups of sql1");
    [Backup::Log; 2].into_iter().try_for_each(back_up)
}

/// Returns the next primary.
fn lose_primary(layout: &Layout, progress: Progress) -> Result<String> {
    let first = product::wait_for_group(layout, 60)?;
    progress.say(format!("the shop goes on at {ORDERS}-rw, with its old login"));
    write_with(layout, source::moved_client(layout, "writer", "shop")?, progress, |more_writes| {
        faults::strike(layout, SHOP, &first, None, Blow::Kill)?;
        progress.say(format!("killed the container of {first}"));
        shell::wait_until(120, "another primary", || {
            let group = product::group(layout)?;
            let primary = group.pointer("/status/primary");
            Ok(Look::when(primary.is_some_and(|it| *it != first), format!("{primary:?}")))
        })?;
        more_writes()
    })?;
    product::wait_for_group(layout, 180)
}
