//! Times journeys on the lab, and counts their requests.

use std::process::Command;
use std::time::Instant;

use crate::error::Result;
use crate::layout::Layout;
use crate::progress::Progress;
use crate::{kubectl, parallel, shell, store};

const HEADER: &str = "| Journey | Seconds | Kubernetes | Store |";

pub(super) struct Meter<'a> {
    layout: &'a Layout,
    progress: Progress,
    pub(super) rows: Vec<String>,
}

impl<'a> Meter<'a> {
    pub(super) fn new(layout: &'a Layout, progress: Progress) -> Self {
        Self { layout, progress, rows: vec![HEADER.into()] }
    }

    /// Adds the row of a journey. One that fails has a row, too, and the next ones are still tried.
    pub(super) fn measure(&mut self, name: &str, journey: &mut Command) -> Result<bool> {
        let before = self.requests()?;
        let began = Instant::now();
        let outcome = shell::output(journey);
        let seconds = began.elapsed().as_secs_f64();
        parallel::go_on()?;
        let after = self.requests()?;
        let [kubernetes, store] =
            [(after.0, before.0), (after.1, before.1)].map(|(now, then)| now.saturating_sub(then));
        let failed = if outcome.is_ok() { "" } else { "failed after " };
        let row = format!("| {name} | {failed}{seconds:.2} | {kubernetes} | {store} |");
        self.progress.say(&row);
        if let Err(error) = &outcome {
            self.progress.say(error.to_string());
        }
        self.rows.push(row);
        Ok(outcome.is_ok())
    }

    /// The operator's requests to Kubernetes, without its watches and its Lease, and all requests
    /// to the store.
    fn requests(&self) -> Result<(usize, usize)> {
        let counts = |line: &&String| !line.contains("/leases") && !line.contains("watch=true");
        let audited = shell::lines(&self.layout.log("audit"));
        let served =
            kubectl::output(self.layout, &["logs", "s3", "--namespace", store::NAMESPACE])?;
        Ok((audited.iter().filter(counts).count(), served.lines().count()))
    }
}
