//! Watches the SQL connections to all instances of a story.
//!
//! It logs each batch of the operator and counts it as an effect. If the batch changes a role, it
//! also checks the batch against the recorded election.

use super::{
    apiserver::ApiServer,
    budget,
    effects::{Effects, Verdict},
    history::History,
    liar::distort,
    names::split,
    random::Random,
};
use standin::{
    errors::Message,
    server::Server,
    tds::{Backend, Identity, LoginRequest, SqlSession},
    tsql::session::Session,
    value::{Output, Parameter},
};
use std::{
    future::{Future, pending},
    sync::{Arc, Mutex},
    time::Duration,
};

/// The error of batches that [`Door::refuse`] selects. The operator does not know this number.
pub const REFUSED: (i32, &str) = (9_987, "the administrator of this story does not want that");

/// The logins whose batches change something.
const ACTING: [&str; 3] = ["sa", "quorate_admin", "quorate_act"];

struct Inner {
    api: ApiServer,
    history: History,
    effects: Mutex<Option<Effects>>,
    /// Batches that contain this text take this long.
    slow: Mutex<Option<(&'static str, Duration)>>,
    has_slowed: Mutex<bool>,
    /// Batches of the operator that contain this text are refused.
    refused: Mutex<Option<&'static str>>,
    /// The only pod on which batches are slow or refused. `None`: all pods.
    faulty_pod: Mutex<Option<&'static str>>,
    /// The group whose instances give wrong answers, and the random numbers for them.
    liars: Mutex<Option<(&'static str, Random)>>,
}

/// The line of the history that uses up a refusal of FAILOVER.
const FORCED: &str = "is told to fail over by force";

/// The state that all instances of a story share.
#[derive(Clone)]
pub struct Door(Arc<Inner>);

impl Door {
    pub fn new(api: ApiServer, history: History) -> Self {
        Self(Arc::new(Inner {
            api,
            history,
            effects: Mutex::default(),
            slow: Mutex::default(),
            has_slowed: Mutex::default(),
            refused: Mutex::default(),
            faulty_pod: Mutex::default(),
            liars: Mutex::default(),
        }))
    }

    /// From now on, batches count as effects of this process.
    pub fn count_for(&self, effects: Effects) {
        *self.0.effects.lock().unwrap() = Some(effects);
    }

    /// From now on, batches that contain this text take this long.
    pub fn slow_down(&self, text: &'static str, takes: Duration) {
        *self.0.slow.lock().unwrap() = Some((text, takes));
    }

    /// Whether such a batch has arrived.
    pub fn has_slowed(&self) -> bool {
        *self.0.has_slowed.lock().unwrap()
    }

    /// From now on, batches of the operator that contain this text are refused with [`REFUSED`].
    /// `None`: no batch is refused.
    pub fn refuse(&self, text: impl Into<Option<&'static str>>) {
        *self.0.refused.lock().unwrap() = text.into();
    }

    /// From now on, batches are slow or refused only on this pod.
    pub fn only_on(&self, pod: &'static str) {
        *self.0.faulty_pod.lock().unwrap() = Some(pod);
    }

    /// From now on, the instances of this group give arbitrary answers.
    pub fn lies(&self, group: &'static str, seed: u64) {
        *self.0.liars.lock().unwrap() = Some((group, Random::new(seed)));
    }

    fn liar(&self, pod: &str) -> Option<Random> {
        let mut liars = self.0.liars.lock().unwrap();
        let (_, random) = liars.as_mut().filter(|(group, _)| *group == group_of(pod))?;
        Some(Random::new(random.next()))
    }

    fn next(&self, label: String) -> Verdict {
        let effects = self.0.effects.lock().unwrap().clone();
        effects.map_or(Verdict::Proceed, |effects| effects.next(label))
    }

    /// Whether a user has accepted data loss in a `Failover` that names this pod, or SQL Server has
    /// refused to promote the only replica of a group.
    fn accepted(&self, namespace: &str, pod: &str) -> bool {
        let requests = self.0.api.all("failovers", namespace);
        let group = self.0.api.find("availabilitygroups", namespace, group_of(pod));
        let is_alone = |it: &serde_json::Value| {
            it["status"]["replicas"].as_array().is_some_and(|all| all.len() == 1)
        };
        let was_refused = || {
            let lines = self.0.history.lines();
            let mut own = lines.iter().rev().filter(|line| line.who.ends_with(pod));
            let last = own.find(|line| line.what.contains("Msg 41142") || line.what == FORCED);
            last.is_some_and(|line| line.what != FORCED)
        };
        group.is_some_and(|it| is_alone(&it)) && was_refused()
            || requests.iter().any(|request| {
                request["spec"]["mode"] == "Forced" && request["spec"]["target"] == pod
            })
    }

    /// Checks that the upgrade has recorded an irreversible step before it sends the step to a link
    /// (docs/design/upgrades.md, invariant 7).
    fn judge_link(&self, namespace: &str, pod: &str, what: &str, link: &str) {
        let upgrades = self.0.api.all("rollingupgrades", namespace);
        // The link of an earlier attempt may be dropped at any time.
        let upgrade = upgrades.iter().find(|upgrade| {
            let uid = upgrade["metadata"]["uid"].as_str().unwrap_or_default();
            let number = upgrade["status"]["record"]["link"].as_u64();
            link == number.map_or_else(|| uid.into(), |number| format!("{uid}-{number}"))
                || what != "DROP" && link.starts_with(uid)
        });
        let record = upgrade.map(|upgrade| upgrade["status"]["record"].clone()).unwrap_or_default();
        let given_up = !record["failure"].is_null();
        // If the upgrade was deleted, its record is gone, and there is nothing to compare with.
        let may = record.is_null()
            || if given_up { what == "DROP" } else { record["terminating"] == true };
        if !may {
            self.0
                .history
                .break_rule(format!("{what} of link {link} on {pod}, but recorded is {record}"));
        }
    }

    /// Checks that a FAILOVER follows a recorded election, and that a forced one was requested
    /// (docs/design/promotion.md, section 8, invariants 3 and 4). Returns whether the instance has
    /// to refuse the batch.
    fn judge(&self, host: &str, sql: &str) -> bool {
        let (pod, namespace) = split(host);
        if let Some(link) = link_after(sql, "DROP AVAILABILITY GROUP [") {
            self.judge_link(namespace, pod, "DROP", link);
        }
        let force = sql.contains("FORCE_FAILOVER_ALLOW_DATA_LOSS");
        if let Some(link) = link_after(sql, "ALTER AVAILABILITY GROUP [").filter(|_| force) {
            self.judge_link(namespace, pod, "FORCE", link);
            return false;
        }
        if force && sql.contains("[quorate_twin_") {
            let group =
                self.0.api.find("availabilitygroups", namespace, group_of(pod)).unwrap_or_default();
            let record = &group["status"]["election"]["twin"];
            if record["led"] != record["era"] {
                self.0.history.break_rule(format!(
                    "{pod} takes over the link to its twin, but recorded is {record}"
                ));
            }
            return false;
        }
        if force && !self.accepted(namespace, pod) {
            self.0.history.break_rule(format!("a forced failover on {pod} that nobody asked for"));
        }
        if force {
            self.0.history.note(pod, FORCED);
        }
        if !force && !sql.contains(" FAILOVER;") {
            return false;
        }
        // If the group was deleted a moment ago, its record is gone, and there is nothing to
        // compare with.
        let Some(group) = self.0.api.find("availabilitygroups", namespace, group_of(pod)) else {
            return false;
        };
        let record = &group["status"]["election"];
        let epoch = number_after(sql, "q.epoch = ").unwrap_or_default();
        let recorded = record["epoch"].as_u64().unwrap_or_default();
        let elected = record["state"] == "Elected" || record["state"] == "Settled";
        if recorded < epoch || recorded == epoch && !(elected && record["primary"] == pod) {
            self.0.history.break_rule(format!(
                "FAILOVER on {pod} at epoch {epoch}, but recorded is {record}"
            ));
        }
        recorded > epoch
    }
}

/// An instance whose connections are watched.
pub struct Watched {
    server: Server,
    pod: String,
    door: Door,
}

impl Watched {
    pub fn new(server: Server, pod: &str, door: Door) -> Self {
        Self { server, pod: pod.into(), door }
    }
}

impl Backend for Watched {
    type Session = WatchedSession;

    fn identity(&self) -> Identity {
        self.server.identity()
    }

    async fn login(&self, request: LoginRequest) -> Result<WatchedSession, Message> {
        let acts = ACTING.contains(&request.user.as_str())
            && request.application.starts_with("quorate")
            && !["quorate-backup", "quorate-import", "quorate-watchdog"]
                .contains(&request.application.as_str());
        let inner = self.server.login(request).await?;
        Ok(WatchedSession { inner, acts, pod: self.pod.clone(), door: self.door.clone() })
    }
}

/// A session that is watched.
pub struct WatchedSession {
    inner: Session,
    acts: bool,
    pod: String,
    door: Door,
}

impl WatchedSession {
    async fn act(
        &mut self,
        sql: &str,
        parameters: Vec<Parameter>,
        out: &mut (dyn FnMut(Output) + Send),
    ) {
        let (what, history) = (summary(sql), self.door.0.history.clone());
        let verdict = self.door.next(format!("{}: {what}", self.pod));
        if verdict == Verdict::Withhold {
            history.note("fault", format!("the operator stopped before: {} {what}", self.pod));
            return pending().await;
        }
        history.note(format!("sql {}", self.pod), format!("-> {what}"));
        let void = self.door.judge(&self.pod, sql);
        let mut error = None;
        let mut hear = |output: Output| {
            if let Output::Message(message) = &output
                && message.is_error()
            {
                error = Some(message.to_string());
            }
            if verdict != Verdict::Swallow {
                out(output);
            }
        };
        self.inner.batch(sql, parameters, &mut hear).await;
        if void && error.is_none() {
            history.break_rule(format!(
                "the FAILOVER of an abandoned election took effect on {}",
                self.pod
            ));
        }
        history.note(
            format!("sql {}", self.pod),
            format!("<- {}", error.unwrap_or_else(|| "done".into())),
        );
        if verdict == Verdict::Swallow {
            history.note("fault", format!("the operator gets no answer from {}", self.pod));
            pending().await
        }
    }
}

impl SqlSession for WatchedSession {
    fn route(&self) -> Option<(String, u16)> {
        self.inner.route()
    }

    async fn batch<'a>(
        &'a mut self,
        sql: &'a str,
        parameters: Vec<Parameter>,
        out: &'a mut (dyn FnMut(Output) + Send),
    ) {
        budget::spend(sql, &self.door.0.history);
        let faulty_pod = *self.door.0.faulty_pod.lock().unwrap();
        let is_faulty = faulty_pod.is_none_or(|pod| pod == split(&self.pod).0);
        let slow = *self.door.0.slow.lock().unwrap();
        if let Some((_, takes)) = slow.filter(|(text, _)| is_faulty && sql.contains(text)) {
            *self.door.0.has_slowed.lock().unwrap() = true;
            tokio::time::sleep(takes).await;
        }
        let refused = *self.door.0.refused.lock().unwrap();
        if self.acts && is_faulty && refused.is_some_and(|text| sql.contains(text)) {
            self.door
                .0
                .history
                .note(format!("sql {}", self.pod), format!("refuses {}", summary(sql)));
            return out(Output::Message(Message::new(REFUSED.0, 16, REFUSED.1)));
        }
        let mut liar = self.door.liar(&self.pod);
        let mut say = |output: Output| match &mut liar {
            Some(random) => distort(output, random).into_iter().for_each(&mut *out),
            None => out(output),
        };
        if self.acts {
            self.act(sql, parameters, &mut say).await;
        } else {
            self.inner.batch(sql, parameters, &mut say).await;
        }
    }

    async fn procedure<'a>(
        &'a mut self,
        name: &'a str,
        parameters: Vec<Parameter>,
        out: &'a mut (dyn FnMut(Output) + Send),
    ) {
        self.inner.procedure(name, parameters, out).await;
    }

    async fn begin(&mut self) -> Result<(), Message> {
        self.inner.begin().await
    }

    async fn commit(&mut self) -> Result<(), Message> {
        self.inner.commit().await
    }

    async fn rollback(&mut self) -> Result<(), Message> {
        self.inner.rollback().await
    }

    async fn reset(&mut self) {
        self.inner.reset().await;
    }

    fn database(&self) -> String {
        self.inner.database()
    }

    fn spid(&self) -> u16 {
        self.inner.spid()
    }

    fn killed(&self) -> impl Future<Output = ()> + Send + 'static {
        self.inner.killed()
    }
}

/// The group to which an instance belongs, according to the name of its pod.
pub fn group_of(pod: &str) -> &str {
    let name = split(pod).0.trim_end_matches(|c: char| c.is_ascii_digit()).trim_end_matches('-');
    name.strip_suffix("-a").or_else(|| name.strip_suffix("-c")).unwrap_or(name)
}

/// The name of an upgrade's link after a mark: the UID of the upgrade, and one more word if the
/// link leads to another region.
fn link_after<'a>(text: &'a str, mark: &str) -> Option<&'a str> {
    text.split_once(mark)?.1.strip_prefix("quorate-")?.split(']').next()
}

fn number_after(text: &str, mark: &str) -> Option<u64> {
    let rest = text.split_once(mark)?.1;
    let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
    digits.parse().ok()
}

/// The verbs in a batch, for the history.
fn summary(sql: &str) -> String {
    let verbs = [
        "ALTER AVAILABILITY GROUP",
        "CREATE AVAILABILITY GROUP",
        "DROP AVAILABILITY GROUP",
        "CREATE DATABASE",
        "ALTER DATABASE",
        "BACKUP DATABASE",
        "CREATE LOGIN",
        "CREATE USER",
        "CREATE ENDPOINT",
        "ALTER ENDPOINT",
        "CREATE CERTIFICATE",
        "DENY CONNECT",
        "CREATE TRIGGER",
        "ENABLE TRIGGER",
        "DISABLE TRIGGER",
        "DROP TRIGGER",
        "EXEC sys.sp_addextendedproperty",
        "KILL ",
        "UPDATE master.dbo.quorate SET",
    ];
    let lines = sql.lines().filter_map(|line| {
        let at = verbs.iter().filter_map(|verb| line.find(verb)).min()?;
        Some(
            line[at..]
                .split(" AND ")
                .next()
                .unwrap_or_default()
                .chars()
                .take(72)
                .collect::<String>(),
        )
    });
    let found: Vec<_> = lines.collect();
    if found.is_empty() {
        sql.lines().next().unwrap_or_default().chars().take(72).collect()
    } else {
        found.join(" | ")
    }
}
