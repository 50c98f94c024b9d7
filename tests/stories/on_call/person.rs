//! Somebody who reads the screen, and types what it says.

use super::faults::cordon;
use crate::stage::Stage;
use clap::Parser;
use quorate::cli::{
    KubeSession, change, diagnosis::SCREEN_HEIGHT, failover::failover, force::force,
    plugin::PluginCommand, rebuild::rebuild, status, why::paragraph,
};
use serde_json::Value;

const WRITE: &str = "IF OBJECT_ID(N'dbo.probe') IS NULL CREATE TABLE dbo.probe (id int); \
                     INSERT INTO dbo.probe VALUES (1);";
const READ: &str = "SELECT COUNT(*) FROM sys.objects;";

/// What `kubectl quorate status orders` prints.
pub struct Screen {
    pub text: String,
}

/// A sentence, and the command below it.
struct Advice {
    sentence: String,
    command: Option<String>,
}

impl Screen {
    pub fn of(stage: &Stage) -> Self {
        let group = serde_json::from_value(stage.group().as_ref().clone()).unwrap();
        let now = stage.plane.clock.now();
        let text = status::screen(&group, now);
        let top = |text: &str| text.lines().take(3).collect::<Vec<_>>().join("\n");
        assert_eq!(top(&paragraph(&group, now).0), top(&text));
        Self { text }
    }

    fn advice(&self) -> Vec<Advice> {
        let mut all: Vec<Advice> = Vec::new();
        let lines = self.text.lines().skip(4).take_while(|line| !line.is_empty());
        for line in lines.take_while(|line| !line.starts_with("In progress")) {
            match all.last_mut() {
                _ if line.starts_with("To fix:") || line.starts_with("Only if") => {
                    all.push(Advice { sentence: line.into(), command: None });
                }
                Some(last) if line.starts_with("    kubectl") => {
                    last.command = Some(line.trim().into())
                }
                Some(last) => last.sentence += &line[1..],
                None => {}
            }
        }
        all
    }

    /// Checks its form, and its first line against what a new client gets.
    pub async fn is_true(&self, stage: &Stage) {
        let text = &self.text;
        stage.plane.history.note("screen", format!("\n{text}"));
        let first = text.lines().next().unwrap();
        let diagnosis = &stage.group()["status"]["diagnosis"];
        stage.check(diagnosis["outage"] != true || text.lines().count() <= SCREEN_HEIGHT, text);
        stage.check(text.lines().nth(2).unwrap().contains("NO BACKUPS"), text);
        let remedies = self.advice().iter().filter(|it| it.sentence.starts_with("To fix")).count();
        stage.check(remedies <= 1 && text.matches("exceeded quota").count() <= 1, text);
        if let Some(command) = diagnosis["remedy"]["command"].as_str()
            && !stage.is_ready()
        {
            stage.check(stage.message("Ready").contains(command), "the condition has the remedy");
            let events = stage.events("ActionRequired");
            stage.check(events.iter().any(|it| it.contains(command)), "an event has the remedy");
        }

        let works = async |service: &str, batch| {
            stage
                .connection("client", &format!("orders-{service}.shop.svc"))
                .run(batch)
                .await
                .is_ok()
        };
        let writes = works("rw", WRITE).await;
        let reads = works("rw", READ).await || works("ro", READ).await;
        let holds = (writes || !first.contains("can write and"))
            && (!writes || !first.contains("CANNOT WRITE"))
            && (reads || !(first.contains("can read") || first.contains("and read")))
            && (!reads || !first.contains("cannot read"));
        let has_changed = !Self::of(stage).text.starts_with(first);
        stage.check(holds || has_changed, &format!("writes: {writes}, reads: {reads}, {first}"));
    }
}

#[derive(Parser)]
struct Plugin {
    #[command(subcommand)]
    command: PluginCommand,
}

pub struct Person<'a> {
    stage: &'a Stage,
    is_in_a_hurry: bool,
    /// Whether a remedy that was followed has named a loss.
    pub has_accepted_loss: bool,
    has_waited: bool,
}

pub fn session(stage: &Stage) -> KubeSession {
    KubeSession { client: stage.plane.api.client("person"), namespace: "shop".into() }
}

impl<'a> Person<'a> {
    pub fn new(stage: &'a Stage, is_in_a_hurry: bool) -> Self {
        Self { stage, is_in_a_hurry, has_accepted_loss: false, has_waited: false }
    }

    pub async fn follows(&mut self, screen: &Screen) {
        let all = screen.advice();
        // The simulated cluster does not evict the pods of a tainted node.
        let hurried =
            all.last().filter(|it| self.is_in_a_hurry && !it.sentence.contains("for good"));
        let Advice { sentence, command } = hurried.or(all.first()).unwrap();
        self.stage.plane.history.note("person", format!("{sentence} {command:?}"));
        self.has_accepted_loss |= sentence.contains("lose any") || sentence.contains("discards");
        let done = match command {
            Some(command) => self.types(command).await,
            None if sentence.contains("if it persists") && !self.has_waited => {
                self.has_waited = true;
                Ok(())
            }
            None => self.does(sentence),
        };
        self.stage.check(done.is_ok(), &format!("{sentence} {command:?}: {done:?}"));
    }

    fn does(&self, sentence: &str) -> Result<(), String> {
        let stage = self.stage;
        let words: Vec<_> = sentence.split([' ', ',']).collect();
        match words[2..] {
            ["wait", "for", ..] => {}
            ["start", "node", node, ..] => stage.node_on(node),
            ["start", "the", "node", ..] => {
                stage.cluster.nodes().iter().for_each(|it| stage.node_on(it))
            }
            ["repair", "the", "network", .., "Quorate", "and", pod] => stage.heal("operator", pod),
            _ => return Err("a person cannot tell what to do".into()),
        }
        Ok(())
    }

    pub async fn types(&self, line: &str) -> Result<(), String> {
        let stage = self.stage;
        let api = &stage.plane.api;
        let words = shlex::split(line).unwrap();
        let words: Vec<_> = words.iter().map(String::as_str).collect();
        match words[1..] {
            ["quorate", ..] => return self.plugin(&words[1..]).await.map(drop),
            ["edit", "resourcequota", "team", "-n", "shop"] => api.set_policy(None),
            ["uncordon", ref nodes @ ..] => {
                nodes.iter().for_each(|node| cordon(stage, node, false))
            }
            ["delete", "pod", pod, "--grace-period=30", "-n", "shop"] => {
                api.remove("person", "pods", "shop", pod, Some(30));
            }
            ["patch", "ag", "orders", "-n", "shop", "--type", "merge", "-p", patch] => {
                let patch: Value = serde_json::from_str(patch).unwrap();
                let fields = patch["spec"].as_object().unwrap().clone();
                stage.change(|spec| spec.as_object_mut().unwrap().extend(fields));
            }
            _ => return Err("this command changes nothing".into()),
        }
        Ok(())
    }

    async fn plugin(&self, words: &[&str]) -> Result<String, String> {
        let session = session(self.stage);
        assert!(words.windows(2).any(|it| it == ["-n", "shop"]), "{words:?}");
        match Plugin::try_parse_from(words).map_err(|error| error.to_string())?.command {
            PluginCommand::Failover { group, to, immediate, .. } => {
                failover(session, &group, to, immediate).await
            }
            PluginCommand::Force { group, to, .. } => {
                force(session, &group, to.unwrap(), |_: &str, phrase: &str| Ok(phrase.into())).await
            }
            PluginCommand::Rebuild { group, pod, .. } => {
                rebuild(
                    session,
                    &group,
                    &pod,
                    |_: &str, phrase: &str| Ok(phrase.into()),
                    self.stage.plane.clock.now(),
                )
                .await
            }
            PluginCommand::Resume(it) => change::pause(session, &it.group, false).await,
            PluginCommand::Sql { on: Some(pod), query: Some(query), .. } => {
                self.stage.as_administrator(&pod, &query).await.map(|_| String::new())
            }
            other => Err(format!("not a remedy: {other:?}")),
        }
    }
}
