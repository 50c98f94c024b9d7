//! Instances that repeat the answers of another group under their own name. A stand-in needs 5 MiB
//! and parses every query, so 3,000 of them would leave the operator no processor. The operator
//! sees no difference while the group is at rest: it logs in over TLS and gets the same rows.

use crate::{stage::Stage, world::sql_host::PORT};
use futures::FutureExt as _;
use quorate::sql::probe::DIAGNOSTICS;
use standin::{
    errors::Message,
    server::Server,
    tds::{self, Backend, Encryption, Identity, LoginRequest, SqlSession},
    value::{Output, Parameter, Value},
};
use std::{
    collections::HashMap,
    future::pending,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

/// How long an answer is repeated before the model is asked again.
const FRESH: Duration = Duration::from_millis(500);
/// The columns of the operator's table that differ from group to group.
const OWN: [&str; 2] = ["passwords", "settled"];
/// A batch without these only reads.
const WRITING_VERBS: [&str; 7] =
    ["ALTER ", "BACKUP ", "CREATE ", "DELETE ", "DROP ", "INSERT ", "UPDATE "];

/// A replica of the group whose answers are repeated.
struct Model {
    group: String,
    identity: Identity,
    /// How long its health check took, and the answer.
    diagnostics: (Duration, Vec<Output>),
    session: tokio::sync::Mutex<<Server as Backend>::Session>,
    answers: Mutex<HashMap<String, (Instant, Vec<Output>)>>,
}

impl Model {
    async fn answer(&self, database: &str, sql: &str) -> Vec<Output> {
        let (enter, sql) = (format!("USE [{database}]"), format!("{sql} -- {database}"));
        let mut session = self.session.lock().await;
        if let Some((_, known)) =
            self.answers.lock().unwrap().get(&sql).filter(|(at, _)| at.elapsed() < FRESH)
        {
            return known.clone();
        }
        let mut answer = Vec::new();
        session.batch(&enter, vec![], &mut drop).await;
        session.batch(&sql, vec![], &mut |output| answer.push(output)).await;
        self.answers.lock().unwrap().insert(sql, (Instant::now(), answer.clone()));
        answer
    }
}

#[derive(Clone)]
struct Echo {
    model: Arc<Model>,
    group: String,
    /// The database of the session.
    database: String,
    /// What the operator has written into [`OWN`].
    stored: Arc<Mutex<HashMap<&'static str, String>>>,
}

/// From now on, the groups for which `echoes` holds repeat the answers of the group `model`, which
/// has to stay at rest.
pub async fn start(stage: &Stage, model: &str, echoes: fn(&str) -> bool) {
    let password =
        String::from_utf8(stage.host.secret(model, &format!("{model}-admin"), "password").unwrap())
            .unwrap();
    let mut models = HashMap::new();
    for ordinal in ["-0", "-1", "-2"] {
        let server = stage.host.server(&format!("{model}{ordinal}")).unwrap();
        let request = LoginRequest {
            user: "sa".into(),
            password: password.clone(),
            ..LoginRequest::default()
        };
        let mut session = server.login(request).await.unwrap();
        let began = Instant::now();
        let mut answer = Vec::new();
        session.batch(DIAGNOSTICS, vec![], &mut |output| answer.push(output)).await;
        let diagnostics = (began.elapsed(), answer);
        let made = Model {
            group: model.into(),
            identity: server.identity(),
            diagnostics,
            session: session.into(),
            answers: Mutex::default(),
        };
        models.insert(ordinal, Arc::new(made));
    }
    stage.containers.without_backups.set(echoes).unwrap();
    let net = stage.net.clone();
    stage.host.substitute(Box::new(move |container, tls| {
        let group = Some(container.namespace.clone()).filter(|group| echoes(group))?;
        let model = models[container.pod.strip_prefix(&group)?].clone();
        let (echo, network, tls) = (
            Echo { model, group, database: "master".into(), stored: Arc::default() },
            net.host(&container.pod),
            tls.clone(),
        );
        let serve = async move {
            let listener = network.listen(PORT).await.unwrap();
            tds::listen(Arc::new(echo), listener, Some(tls), Encryption::Required, pending()).await;
        };
        Some(serve.boxed())
    }));
}

impl Echo {
    fn as_own(&self, mut output: Output) -> Output {
        if let Output::Rows { columns, rows } = &mut output {
            let stored = self.stored.lock().unwrap();
            for (value, column) in rows.iter_mut().flat_map(|row| row.iter_mut().zip(&*columns)) {
                let Value::Text(text) = value else { continue };
                *text = stored
                    .get(column.name.as_str())
                    .cloned()
                    .unwrap_or_else(|| text.replace(&self.model.group, &self.group));
            }
        }
        output
    }

    /// Carries out a write to one of [`OWN`]. Returns whether the batch has one.
    fn store(&self, sql: &str) -> bool {
        let text_after = |start: &str| Some(sql.split_once(start)?.1.split_once('\'')?.0);
        let mut stored = self.stored.lock().unwrap();
        OWN.into_iter().any(|column| {
            if let Some(more) = text_after(&format!("SET {column} = ISNULL({column}, N'') + N'")) {
                stored.entry(column).or_default().push_str(more);
            } else if let Some(value) = text_after(&format!("SET {column} = N'")) {
                stored.insert(column, value.into());
            } else {
                return false;
            }
            true
        })
    }
}

fn refusal() -> Message {
    Message::new(50_000, 16, "this instance only repeats the answers of another one")
}

impl Backend for Echo {
    type Session = Self;

    fn identity(&self) -> Identity {
        self.model.identity.clone()
    }

    async fn login(&self, request: LoginRequest) -> Result<Self, Message> {
        let database = Some(request.database).filter(|name| !name.is_empty());
        Ok(Self { database: database.unwrap_or(self.database.clone()), ..self.clone() })
    }
}

impl SqlSession for Echo {
    async fn batch<'a>(
        &'a mut self,
        sql: &'a str,
        _: Vec<Parameter>,
        out: &'a mut (dyn FnMut(Output) + Send),
    ) {
        let writes = !sql.starts_with("SELECT") && WRITING_VERBS.iter().any(|it| sql.contains(it));
        if !writes && !sql.starts_with(DIAGNOSTICS) {
            let of_model = sql.replace(&self.group, &self.model.group);
            let answer = self.model.answer(&self.database, &of_model).await;
            return answer.into_iter().for_each(|output| out(self.as_own(output)));
        }
        if sql.starts_with(DIAGNOSTICS) {
            let (takes, answer) = &self.model.diagnostics;
            tokio::time::sleep(*takes).await;
            answer.iter().cloned().for_each(&mut *out);
        } else if !self.store(sql) {
            return out(Output::Message(refusal()));
        }
        // The last line is the query by which the operator learns that a batch has ended.
        let confirmation = sql.lines().last().unwrap_or_default();
        self.model.answer(&self.database, confirmation).await.into_iter().for_each(out);
    }

    async fn procedure<'a>(
        &'a mut self,
        _: &'a str,
        _: Vec<Parameter>,
        out: &'a mut (dyn FnMut(Output) + Send),
    ) {
        out(Output::Message(refusal()));
    }

    async fn begin(&mut self) -> Result<(), Message> {
        Err(refusal())
    }

    async fn commit(&mut self) -> Result<(), Message> {
        Err(refusal())
    }

    async fn rollback(&mut self) -> Result<(), Message> {
        Err(refusal())
    }

    async fn reset(&mut self) {}

    fn database(&self) -> String {
        self.database.clone()
    }

    fn spid(&self) -> u16 {
        51
    }
}
