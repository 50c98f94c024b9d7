//! Measures everyday work at several sizes: on the simulated clock, and on the lab.

mod everyday;
mod meter;
mod simulated;

use serde_json::{Map, Value, json};

use super::Bench;
use crate::cargo::Profile;
use crate::error::Result;
use crate::layout::Layout;
use crate::progress::Progress;
use crate::{cluster, demo, product, store};

/// The rows of the tables, by the number of databases, logins and jobs. With `--operator`, the lab
/// plays the journeys a second time, with that program as the operator and as the plugin.
pub(super) fn measure(layout: &Layout, options: &Bench, progress: Progress) -> Result<Value> {
    let mut tables = Map::new();
    for size in options.sizes.iter().copied() {
        let mut of_size = Map::new();
        of_size.insert("simulated".into(), json!(simulated::rows(size, progress)?));
        let other = options.operator.iter().map(|program| ("other_operator", Some(program)));
        for (name, program) in [("lab", None)].into_iter().chain(other) {
            cluster::down(layout, true, progress)?;
            demo::installed(
                layout,
                store::with_cluster,
                Profile::Optimized,
                progress,
                |lab, _| {
                    if let Some(program) = program {
                        product::replace_operator(lab, program, progress)?;
                        product::put_on_path(lab, program, "kubectl-quorate")?;
                    }
                    store::offer(lab, product::SHOP, progress)?;
                    of_size.insert(name.into(), json!(everyday::rows(lab, size.into(), progress)?));
                    Ok(())
                },
            )?;
        }
        tables.insert(size.to_string(), of_size.into());
    }
    cluster::down(layout, true, progress)?;
    Ok(tables.into())
}
