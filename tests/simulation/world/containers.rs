//! What runs in containers: SQL Server, the script of a staged upgrade, backups and restores, and
//! applications, which only wait.

use super::{
    cluster::{Container, ContainerHost},
    sql_host::{SqlHost, variable, version},
};
use futures::{FutureExt, future::BoxFuture};
use quorate::{
    backup::{self, BackupMetrics, World},
    model::backup::{JobOutcome, ORDER},
    sql::{
        Dial, Secret, Servers, Stream, Target,
        script::{self, Order, ParsedScript},
    },
};
use serde_json::Value;
use standin::{net::SharedNetwork, sim::SimNet};
use std::{
    collections::BTreeMap,
    future::{pending, ready},
    io,
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};
use tokio::sync::watch;

/// The image of SQL Server, without its tag.
const SQL_SERVER: &str = "mcr.microsoft.com/mssql/server:";
/// The image of a tool that a user runs instead of a script.
pub const TOOL: &str = "tool:1";
/// The exit code of a script that failed.
const FAILED: i32 = 1;

#[derive(Default)]
struct Scripts {
    /// Channels that ask the runs to stop, by the UID of the pod.
    stop: BTreeMap<String, watch::Sender<bool>>,
    words: BTreeMap<String, String>,
}

/// Runs the processes of all containers. Clones share their state.
#[derive(Clone)]
pub struct Containers {
    sql: SqlHost,
    net: SimNet,
    scripts: Arc<Mutex<Scripts>>,
    /// The metrics of the backup pod that has looked at its primary last.
    pub metrics: BackupMetrics,
    /// The namespaces whose backup pods only wait, because their instances are no stand-ins.
    pub without_backups: Arc<OnceLock<NamespaceFilter>>,
}

type NamespaceFilter = fn(&str) -> bool;

impl Containers {
    pub fn new(sql: SqlHost, net: SimNet) -> Self {
        Self {
            sql,
            net,
            scripts: Arc::default(),
            metrics: BackupMetrics::default(),
            without_backups: Arc::default(),
        }
    }

    async fn script(self, container: Container, stop: watch::Receiver<bool>) -> i32 {
        let ended = match self.order(&container) {
            Err(why) => Err(why),
            Ok((script, order)) => {
                let (dialer, history) =
                    (Way(self.net.host(&container.host())), self.sql.history().clone());
                let mut say = |line: &str| history.note(container.host(), line.to_owned());
                let dialer = Arc::new(dialer);
                let run = async {
                    if let Some(id) = values(&container, "wait").pop() {
                        script::wait(dialer.clone(), order.target(), &id, stop.clone(), &mut say)
                            .await?;
                    }
                    script::run(&*dialer, &script, &order, stop, &mut say).await
                };
                run.await
            }
        };
        let (code, words) = ended.map_or_else(|why| (FAILED, why), |slowest| (0, slowest));
        self.scripts.lock().unwrap().words.insert(container.uid, words);
        code
    }

    /// Runs `quorate stage wait` or `quorate stage watchdog`.
    async fn stage(
        self,
        container: Container,
        mut stop: watch::Receiver<bool>,
    ) -> Result<(), String> {
        let argument = |name: &str| argument(&container, name);
        let authorities = self.file(&container, &argument("authorities")?)?.into();
        let secret = Secret::new(String::from_utf8_lossy(
            &self.file(&container, &argument("password-file")?)?,
        ));
        let dialer = Arc::new(Way(self.net.host(&container.host())));
        let mut say = |line: &str| self.sql.history().note(container.host(), line.to_owned());
        if let Ok(id) = argument("id") {
            let target =
                script::target(argument("host")?, 1433, authorities, argument("login")?, secret);
            return script::wait(dialer, target, &id, stop, &mut say).await;
        }
        let until = argument("until")?.parse().unwrap();
        let watchdog = quorate::sql::watchdog::Watchdog {
            hosts: values(&container, "host"),
            authorities,
            secret,
            until,
        };
        tokio::select! {
            biased;
            _ = stop.changed() => Err("stopped".into()),
            () = watchdog.run(dialer, &say) => Ok(()),
        }
    }

    /// Reads the order from the arguments of the container and the files in its volumes.
    fn order(&self, container: &Container) -> Result<(ParsedScript, Order), String> {
        let argument = |name: &str| argument(container, name);
        let folder = volume_at(container, &argument("folder")?)?;
        let given = values(container, "variable");
        let given = given
            .iter()
            .filter_map(|it| it.split_once('='))
            .map(|(name, value)| (name.into(), value.into()));
        let script = ParsedScript::read(
            self.files(container, &folder)?,
            &values(container, "file"),
            &given.collect(),
            values(container, "baseline").first().map(String::as_str),
        )
        .map_err(|faults| format!("{faults:?}"))?;
        if argument("sha256")? != script.sha256 {
            return Err("nothing was run: the files changed after the upgrade started".into());
        }
        let password = self.file(container, &argument("password-file")?)?;
        let authorities = self.file(container, &argument("authorities")?)?;
        let links: Result<_, _> =
            values(container, "link").into_iter().map(TryInto::try_into).collect();
        let number = |text: String| text.parse().map_err(|error| format!("{text}: {error}"));
        Ok((
            script,
            Order {
                host: argument("host")?,
                port: 1433,
                authorities: authorities.into(),
                login: argument("login")?,
                password: Secret::new(String::from_utf8_lossy(&password)),
                database: argument("database")?
                    .try_into()
                    .map_err(|error| format!("--database: {error}"))?,
                barrier: argument("barrier")?,
                attempt: argument("attempt")?,
                completion: argument("completion")?,
                links: links.map_err(|error| format!("--link: {error}"))?,
                within: Duration::from_secs(number(argument("timeout")?)?),
                batch_within: None,
            },
        ))
    }

    /// Runs `quorate pod`, and beside it the instance of a drill.
    async fn backup(self, container: Container, mut stop: watch::Receiver<bool>) -> i32 {
        let order = variable(&container.object["spec"]["containers"][0], ORDER);
        let mut order: Value = serde_json::from_str(&order).unwrap();
        let mut instance = pending().boxed();
        if let Some(sidecar) = sidecar(&container) {
            // The simulated network has no loopback address.
            order["instances"][0]["address"] = sidecar.host().into();
            instance = self.sql.start(&sidecar);
        }
        let (all, own, pod) = (self.clone(), container.clone(), container.host());
        let (clock, history) = (self.sql.api().clock(), self.sql.history().clone());
        let world = World {
            dialer: Arc::new(Way(self.net.host(&pod))),
            read: Arc::new(move |path| all.file(&own, path)),
            now: Arc::new(move || clock.now()),
            say: Arc::new(move |line| history.note(pod.clone(), line.to_owned())),
            metrics: self.metrics.clone(),
        };
        let run = backup::run(serde_json::from_value(order).unwrap(), world);
        let run = run.map(|outcome| serde_json::to_string(&outcome).unwrap()).boxed();
        let words = tokio::select! {
            biased;
            _ = stop.changed() => return FAILED,
            code = instance => return code,
            words = run => words,
        };
        let outcome = serde_json::from_str(&words).unwrap();
        self.scripts.lock().unwrap().words.insert(container.uid, words);
        if matches!(outcome, JobOutcome::Failed(_)) { FAILED } else { 0 }
    }

    /// An image whose tag ends with `-arm64` does not run on the nodes.
    fn print_version(&self, container: &Container) -> i32 {
        let image = container.object["spec"]["containers"][0]["image"].as_str().unwrap_or_default();
        let (code, words) = match image.ends_with("-arm64") {
            true => (FAILED, "exec /opt/mssql/bin/sqlservr: exec format error".to_owned()),
            false if !self.sql.faults().get().prints_version => {
                (FAILED, standin::version::NO_LICENCE.to_owned())
            }
            false => (0, format!("sqlservr\n  Version {}\n  Build Type release\n", version(image))),
        };
        self.scripts.lock().unwrap().words.insert(container.uid.clone(), words);
        code
    }

    /// Runs a user's own tool. It finds the stage by its environment variables and creates the
    /// table of the new version there.
    async fn tool(self, container: Container) -> i32 {
        let ended = async {
            let variable = |name: &str| {
                let all = container.object["spec"]["containers"][0]["env"]
                    .as_array()
                    .into_iter()
                    .flatten();
                let mut values =
                    all.filter(|it| it["name"] == name).filter_map(|it| it["value"].as_str());
                values.next().map(str::to_owned).ok_or_else(|| format!("{name} is not set"))
            };
            let server = variable("QUORATE_SERVER")?;
            let (host, port) = server.split_once(',').ok_or("QUORATE_SERVER names no port")?;
            let password = self.file(&container, &variable("QUORATE_PASSWORD_FILE")?)?;
            let target = Target {
                key: "tool".into(),
                host: host.into(),
                address: None,
                port: port.parse().map_err(|error| format!("{port}: {error}"))?,
                authorities: self.file(&container, &variable("QUORATE_AUTHORITIES_FILE")?)?.into(),
                login: variable("QUORATE_LOGIN")?,
                password: Secret::new(String::from_utf8_lossy(&password)),
                database: Some(variable("QUORATE_DATABASE")?),
                program: "tool",
                kept: false,
            };
            let servers = Servers::new(Arc::new(Way(self.net.host(&container.host()))));
            let table = "CREATE TABLE dbo.invoice (id bigint NOT NULL PRIMARY KEY)";
            servers
                .run(&target, table, Duration::from_secs(10))
                .await
                .map_err(|error| error.to_string())
        };
        let Err(why) = ended.await else { return 0 };
        self.scripts.lock().unwrap().words.insert(container.uid, why);
        FAILED
    }

    /// Reads a file in a volume of the container.
    fn file(&self, container: &Container, path: &str) -> Result<Vec<u8>, String> {
        let (folder, key) = path.rsplit_once('/').unwrap_or_default();
        let volume = volume_at(container, folder)?;
        if volume["secret"]["items"]
            .as_array()
            .is_some_and(|items| items.iter().all(|item| item["path"] != key))
        {
            return Err(format!("{path} does not exist"));
        }
        match volume["secret"]["secretName"].as_str() {
            Some(secret) => self.sql.secret(&container.namespace, secret, key),
            None => self
                .files(container, &volume)?
                .remove(key)
                .ok_or_else(|| format!("{path} does not exist")),
        }
    }

    /// The files of a mounted ConfigMap.
    fn files(
        &self,
        container: &Container,
        volume: &Value,
    ) -> Result<BTreeMap<String, Vec<u8>>, String> {
        let Some(name) = volume["configMap"]["name"].as_str() else { return Ok(BTreeMap::new()) };
        let map = self.sql.api().find("configmaps", &container.namespace, name);
        let map = map.ok_or_else(|| format!("configmap {name} not found"))?;
        let map = serde_json::from_value(Value::clone(&map)).map_err(|error| error.to_string())?;
        Ok(quorate::api::files_of(map))
    }
}

/// The values of a flag of the container.
fn values(container: &Container, name: &str) -> Vec<String> {
    let arguments =
        container.object["spec"]["containers"][0]["args"].as_array().into_iter().flatten();
    arguments
        .filter_map(|it| it.as_str()?.strip_prefix(&format!("--{name}=")).map(str::to_owned))
        .collect()
}

fn argument(container: &Container, name: &str) -> Result<String, String> {
    values(container, name).pop().ok_or_else(|| format!("--{name} is not given"))
}

/// The init container in which a user's own Job waits, as if it were the only container.
fn waiter(container: &Container) -> Option<Container> {
    let mut object = (*container.object).clone();
    let spec = object["spec"]["initContainers"]
        .as_array()?
        .iter()
        .find(|it| it["name"] == "quorate-wait")?
        .clone();
    object["spec"]["containers"][0] = spec;
    Some(with_namespace(&Container { object: object.into(), ..container.clone() }))
}

/// The connection of a script to its instance.
struct Way(SharedNetwork);

impl Dial for Way {
    fn dial<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Stream>> {
        async move { Ok(Box::new(self.0.dial(host, port).await?) as Stream) }.boxed()
    }
}

/// The volume that is mounted at a folder of the container.
fn volume_at(container: &Container, folder: &str) -> Result<Value, String> {
    let spec = &container.object["spec"];
    let named = |list: &Value, key: &str, value: &Value| {
        let mut found = list.as_array().into_iter().flatten().filter(|it| it[key] == *value);
        found.next().cloned().ok_or_else(|| format!("no volume is at {folder}"))
    };
    let mount = named(&spec["containers"][0]["volumeMounts"], "mountPath", &folder.into())?;
    named(&spec["volumes"], "name", &mount["name"])
}

/// Whether the server only prints its version and ends, as `PAL_PROGRAM_INFO=1` asks of it.
fn prints_its_version(container: &Container) -> bool {
    let env = container.object["spec"]["containers"][0]["env"].as_array().into_iter().flatten();
    env.into_iter()
        .any(|variable| variable["name"] == "PAL_PROGRAM_INFO" && variable["value"] == "1")
}

/// The instance of a drill, as if it had a pod of its own.
fn sidecar(container: &Container) -> Option<Container> {
    let mut object = (*container.object).clone();
    let spec = object["spec"]["initContainers"]
        .as_array()?
        .iter()
        .find(|it| it["restartPolicy"] == "Always")?
        .clone();
    object["spec"]["containers"][0] = spec;
    Some(Container {
        pod: format!("{}-sql", container.pod),
        object: object.into(),
        ..container.clone()
    })
}

/// Replaces `$(NAME)` in arguments and variables, if NAME is the namespace by the downward API.
fn with_namespace(container: &Container) -> Container {
    let mut env = container.object["spec"]["containers"][0]["env"].as_array().into_iter().flatten();
    let variable = env.find(|it| it["valueFrom"]["fieldRef"]["fieldPath"] == "metadata.namespace");
    let Some(name) = variable.and_then(|it| it["name"].as_str()) else { return container.clone() };
    let expand = |part: &str| part.replace(&format!("$({name})"), &container.namespace);
    let text = container.object.to_string().split("$$").map(expand).collect::<Vec<_>>().join("$");
    Container { object: Arc::new(serde_json::from_str(&text).unwrap()), ..container.clone() }
}

fn is_sql_server(container: &Container) -> bool {
    container.object["spec"]["containers"][0]["image"]
        .as_str()
        .is_some_and(|image| image.starts_with(SQL_SERVER))
}

impl ContainerHost for Containers {
    fn volume_has_grown(&self) {
        self.sql.volume_has_grown();
    }

    fn delete_volume(&self, claim: &str) {
        self.sql.delete_volume(claim);
    }

    fn prepare(&self, container: &Container) -> BoxFuture<'static, Result<(), String>> {
        if is_sql_server(container) && !prints_its_version(container) {
            return self.sql.prepare(container);
        }
        // The kubelet starts no container before its Secrets exist.
        let volumes = container.object["spec"]["volumes"].as_array().into_iter().flatten();
        let needed = volumes.filter(|volume| volume["secret"]["optional"] != true);
        let mut secrets = needed.filter_map(|volume| volume["secret"]["secretName"].as_str());
        let missing = secrets
            .find(|name| self.sql.api().find("secrets", &container.namespace, name).is_none());
        if let Some(waiter) = waiter(container).filter(|_| missing.is_none()) {
            return self.clone().stage(waiter, watch::channel(false).1).boxed();
        }
        ready(missing.map_or(Ok(()), |name| Err(format!("secret {name} not found")))).boxed()
    }

    fn start(&self, container: &Container) -> BoxFuture<'static, i32> {
        if prints_its_version(container) {
            return ready(self.print_version(container)).boxed();
        }
        if is_sql_server(container) {
            return self.sql.start(container);
        }
        let container = &with_namespace(container);
        let spec = &container.object["spec"]["containers"][0];
        if spec["image"] == TOOL {
            return self.clone().tool(container.clone()).boxed();
        }
        let command = spec["args"][0].as_str().unwrap_or_default();
        let only_waits = spec["args"][1] == "backup"
            && self.without_backups.get().is_some_and(|is_listed| is_listed(&container.namespace));
        if only_waits || !["script", "stage", "pod"].contains(&command) {
            return pending().boxed();
        }
        let (stop, stopped) = watch::channel(false);
        self.scripts.lock().unwrap().stop.insert(container.uid.clone(), stop);
        match command {
            "script" => self.clone().script(container.clone(), stopped).boxed(),
            "stage" => self
                .clone()
                .stage(container.clone(), stopped)
                .map(|ended| ended.map_or(FAILED, |()| 0))
                .boxed(),
            _ => self.clone().backup(container.clone(), stopped).boxed(),
        }
    }

    fn stop(&self, container: &Container) {
        self.sql.stop(container);
        if let Some(stop) = self.scripts.lock().unwrap().stop.get(&container.uid) {
            stop.send_replace(true);
        }
    }

    fn kill(&self, container: &Container) {
        if is_sql_server(container) {
            self.sql.kill(container);
        } else if let Some(sidecar) = sidecar(container) {
            self.sql.kill(&sidecar);
        }
    }

    fn last_words(&self, container: &Container) -> Option<String> {
        let words = self.scripts.lock().unwrap().words.get(&container.uid).cloned();
        words.or_else(|| self.sql.last_words(container))
    }
}
