//! Completes the result, and writes it without the user's names.

use super::{arguments::SelftestArguments, running::RunningTest};
use crate::{
    cli::report::report,
    selftest::{anonymous::UserNames, junit::junit, result::SelftestResult, scratch::store_spec},
};
use k8s_openapi::api::{authentication::v1::SelfSubjectReview, core::v1::Event};
use kube::{
    Api,
    api::{ListParams, PostParams},
};
use serde_json::{Value, json};
use std::{fs, path::Path};

/// The newest lines of a log that are kept, so that the file can be attached to an issue.
const MAX_LOG_LINES: usize = 1_000;

/// Collects events, logs and objects, before they are deleted with the groups.
pub async fn collect(test: &mut RunningTest<'_>) {
    let run = test.scratch.name.clone();
    let warnings = ListParams::default().fields("type=Warning");
    let events = test.session.api::<Event>().list(&warnings).await;
    let is_ours = |event: &Event| event.involved_object.name.iter().any(|name| name.contains(&run));
    let reasons = events.into_iter().flatten().filter(is_ours).filter_map(|event| event.reason);
    test.result.warnings.extend(reasons);
    let version = test.session.client.apiserver_version().await;
    // What follows the numbers may name a company's own build.
    let numbers = |text: String| text.split(['-', '+']).next().map(String::from);
    test.result.kubernetes = version.ok().and_then(|info| numbers(info.git_version));
    let mut failed = test.result.steps.iter().filter_map(|step| step.group.as_ref());
    if !failed.any(|group| group.starts_with(&run)) {
        return;
    }
    // A Forbidden error has the user's name, which has to be replaced, too.
    let reviews = Api::<SelfSubjectReview>::all(test.session.client.clone());
    let review = reviews.create(&PostParams::default(), &SelfSubjectReview::default()).await;
    test.user = review.ok().and_then(|own| own.status?.user_info?.username).unwrap_or_default();
    for group in [Some(&test.group), test.troubled.as_ref()].into_iter().flatten() {
        let Ok(bundle) = Box::pin(report(test.session.clone(), group, &run)).await else {
            continue;
        };
        for (name, text) in bundle.files {
            // The operator's other lines are about the user's groups.
            let is_shared = name.starts_with("operator/");
            let lines = text.lines().filter(|line| !is_shared || line.contains(&run));
            let lines: Vec<_> = lines.collect();
            let dropped =
                if name.ends_with(".log") { lines.len().saturating_sub(MAX_LOG_LINES) } else { 0 };
            let text = lines.split_at(dropped).1.join("\n");
            if !text.is_empty() {
                test.result.report.insert(format!("{group}/{name}"), text);
            }
        }
    }
}

/// The result with a numbered word in place of each name.
fn anonymous(test: &RunningTest<'_>, wanted: &SelftestArguments) -> SelftestResult {
    let mut result = test.result.clone();
    let scratch = &test.scratch;
    let mut names = UserNames::default();
    [&scratch.namespace, &test.user].into_iter().for_each(|name| names.add(name));
    let images = [&wanted.like, &wanted.image, &wanted.from_image];
    images.into_iter().flatten().for_each(|name| names.add(name));
    names.add_all(&json!(scratch.labels), true);
    names.add_objects(&scratch.chosen);
    names.add_objects(&json!(scratch.store.as_ref().map(store_spec)));
    for (_, text) in result.report.iter().filter(|(name, _)| name.ends_with(".yaml")) {
        match serde_saphyr::from_str::<Value>(text) {
            Ok(objects) => names.add_objects(&objects),
            // Its names are not known.
            Err(_) => {
                return SelftestResult { report: Default::default(), ..without_messages(result) };
            }
        }
    }
    let mut remove = names.remover();
    for step in &mut result.steps {
        step.message = step.message.as_deref().map(&mut remove);
        let lines = step.error_logs.values_mut().chain(step.copies.values_mut()).flatten();
        lines.chain(&mut step.refused_statements).for_each(|line| *line = remove(line));
    }
    result.report = result.report.iter().map(|(name, text)| (remove(name), remove(text))).collect();
    result
}

fn without_messages(mut result: SelftestResult) -> SelftestResult {
    for step in &mut result.steps {
        step.message = None;
        step.refused_statements.clear();
        step.copies.clear();
        step.error_logs.clear();
    }
    result
}

pub fn write(
    test: &RunningTest<'_>,
    wanted: &SelftestArguments,
    file: &Path,
) -> Result<(), String> {
    let result = anonymous(test, wanted);
    let json = serde_json::to_string_pretty(&result).map_err(|error| error.to_string())?;
    let xml = wanted.junit.as_deref().map(|file| (file, junit(&result)));
    for (file, text) in [(file, json + "\n")].into_iter().chain(xml) {
        fs::write(file, text).map_err(|error| format!("{}: {error}", file.display()))?;
    }
    Ok(())
}
