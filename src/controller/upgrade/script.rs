//! Reads and checks the script of an upgrade.

use crate::{
    controller::shared::Shared,
    decide::upgrade::observation::ScriptFacts,
    model::{
        name::hash,
        upgrade::{DesiredUpgrade, Script},
    },
    sql::script::ParsedScript,
};
use serde_json::Value;
use std::sync::Arc;

type Checked = (ScriptFacts, Option<Arc<ParsedScript>>);

/// Parses each version of a ConfigMap once.
#[derive(Default)]
pub struct ScriptReader {
    /// The spec's script and the version of its ConfigMap, and what they gave.
    last: Option<((Script, String), Checked)>,
}

impl ScriptReader {
    pub async fn read(&mut self, shared: &Shared, desired: &DesiredUpgrade) -> Checked {
        let without_files = match &desired.script {
            Script::Files { config_map, files, variables, baseline, .. } => {
                match shared.kube.files(&desired.namespace, config_map).await {
                    Ok(Some((found, version))) => {
                        let (files, variables) = (files.clone(), variables.clone());
                        let baseline = baseline.clone();
                        let parse = move || {
                            checked(ParsedScript::read(
                                found,
                                &files,
                                &variables,
                                baseline.as_deref(),
                            ))
                        };
                        return self.once((desired.script.clone(), version), parse).await;
                    }
                    Ok(None) => ScriptFacts::Wrong(format!(
                        "ConfigMap {config_map} does not exist; apply it"
                    )),
                    Err(error) => ScriptFacts::Unknown(error.to_string()),
                }
            }
            Script::Nothing => ScriptFacts::Ready(String::new()),
            Script::Job(template) => {
                let template = Value::Object(template.clone());
                flaw(&template).map_or_else(
                    || ScriptFacts::Ready(hash(&template.to_string())),
                    |flaw| ScriptFacts::Wrong(flaw.into()),
                )
            }
        };
        (without_files, None)
    }

    /// A large script takes a second, for which no other group's reconcile should wait.
    async fn once(
        &mut self,
        inputs: (Script, String),
        parse: impl FnOnce() -> Checked + Send + 'static,
    ) -> Checked {
        if let Some((_, checked)) = self.last.as_ref().filter(|(known, _)| *known == inputs) {
            return checked.clone();
        }
        match tokio::task::spawn_blocking(parse).await {
            Ok(checked) => self.last.insert((inputs, checked)).1.clone(),
            Err(error) => (ScriptFacts::Unknown(error.to_string()), None),
        }
    }
}

fn checked(parsed: Result<ParsedScript, Vec<String>>) -> Checked {
    match parsed {
        Ok(script) => (ScriptFacts::Ready(script.sha256.clone()), Some(Arc::new(script))),
        Err(faults) => (ScriptFacts::Wrong(faults.join("; ")), None),
    }
}

/// What the template of a Job lacks. The user has to name the service account, so that the Job
/// never runs with the default one by mistake.
fn flaw(template: &Value) -> Option<&'static str> {
    let containers = template.pointer("/template/spec/containers").and_then(Value::as_array);
    let account = template.pointer("/template/spec/serviceAccountName").and_then(Value::as_str);
    if containers.is_none_or(Vec::is_empty) {
        Some("job.template has no template.spec.containers; add a container")
    } else if account.is_none_or(str::is_empty) {
        Some("job.template has no template.spec.serviceAccountName; set it")
    } else {
        None
    }
}
