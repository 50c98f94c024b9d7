//! Runs the containers of SQL Server. Each is a stand-in in this process, on the simulated network,
//! and its disk outlives it.

use super::{
    apiserver::ApiServer,
    cluster::{Container, ContainerHost},
    history::History,
    names::qualified,
    sql_door::{Door, Watched},
};
use futures::{FutureExt, future::BoxFuture};
use quorate::model::quantity;
use serde_json::Value;
use standin::{
    faults::Faults,
    instance::{self, Disk, volume::Volume},
    server::{Server, ServerOptions},
    sim::SimNet,
    tds::{self, Encryption, TlsSettings},
};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, OnceLock},
};
use tokio::sync::Notify;

pub const PORT: u16 = 1433;
/// The exit code after SIGTERM.
const STOPPED: i32 = 0;
/// The exit code of an instance that cannot start.
const FAILED: i32 = 1;

struct Process {
    host: String,
    container: Container,
    server: Option<Server>,
    stop: Arc<Notify>,
}

/// Runs something else in place of the instance of a container. `None`: this container gets an
/// instance.
type Substitute = dyn Fn(&Container, &TlsSettings) -> Option<BoxFuture<'static, ()>> + Send + Sync;

struct Inner {
    substitute: OnceLock<Box<Substitute>>,
    collation: OnceLock<&'static str>,
    api: ApiServer,
    history: History,
    net: SimNet,
    faults: Faults,
    door: Door,
    seed: u64,
    /// Disks, by the name of their claim.
    disks: Mutex<BTreeMap<String, Disk>>,
    /// Pods whose disks were deleted for good.
    destroyed: Mutex<Vec<String>>,
    /// Processes, by the UID of their pod.
    processes: Mutex<BTreeMap<String, Process>>,
    /// Why a process could not start, by the UID of its pod.
    words: Mutex<BTreeMap<String, String>>,
}

/// Runs instances. Clones share them.
#[derive(Clone)]
pub struct SqlHost(Arc<Inner>);

impl SqlHost {
    /// A host without instances. All future instances share these faults.
    pub fn new(api: ApiServer, history: History, net: SimNet, faults: Faults, seed: u64) -> Self {
        let (disks, processes, words) = (Mutex::default(), Mutex::default(), Mutex::default());
        let door = Door::new(api.clone(), history.clone());
        Self(Arc::new(Inner {
            substitute: OnceLock::new(),
            collation: OnceLock::new(),
            api,
            history,
            net,
            faults,
            door,
            seed,
            disks,
            destroyed: Mutex::default(),
            processes,
            words,
        }))
    }

    /// Gives all future instances another collation.
    pub fn set_collation(&self, collation: &'static str) {
        self.0.collation.set(collation).unwrap();
    }

    pub fn collation(&self) -> &'static str {
        self.0.collation.get().unwrap_or(&quorate::model::group::DEFAULT_COLLATION)
    }

    pub fn api(&self) -> &ApiServer {
        &self.0.api
    }

    pub fn history(&self) -> &History {
        &self.0.history
    }

    /// The switches that all instances share.
    pub fn faults(&self) -> &Faults {
        &self.0.faults
    }

    pub fn substitute(&self, by: Box<Substitute>) {
        assert!(self.0.substitute.set(by).is_ok());
    }

    pub fn door(&self) -> &Door {
        &self.0.door
    }

    /// The running server of a pod.
    pub fn server(&self, pod: &str) -> Option<Server> {
        let processes = self.0.processes.lock().unwrap();
        processes
            .values()
            .filter(|process| process.host == pod)
            .find_map(|process| process.server.clone())
    }

    /// The UID of the pod whose process has this host.
    pub fn process(&self, host: &str) -> Option<String> {
        let processes = self.0.processes.lock().unwrap();
        processes.iter().find(|(_, process)| process.host == host).map(|(uid, _)| uid.clone())
    }

    /// The running server of the pod with this UID, even if that pod is gone.
    pub fn server_of(&self, uid: &str) -> Option<Server> {
        self.0.processes.lock().unwrap().get(uid)?.server.clone()
    }

    /// Gives the host of a process another name, so that a new pod can have the old one.
    pub fn rename(&self, uid: &str, to: &str) {
        let mut processes = self.0.processes.lock().unwrap();
        let process = processes.get_mut(uid).unwrap();
        self.0.net.rename(&process.host, to);
        process.host = to.into();
    }

    /// Ends the process on a host whose kubelet has lost track of it.
    pub fn kill_orphan(&self, host: &str) {
        let Some(uid) = self.process(host) else { return };
        let container = self.0.processes.lock().unwrap()[&uid].container.clone();
        self.kill(&container);
    }

    /// The host of a container, which may have been renamed.
    fn host_of(&self, container: &Container) -> String {
        let processes = self.0.processes.lock().unwrap();
        processes.get(&container.uid).map_or_else(|| container.host(), |it| it.host.clone())
    }

    fn disk(&self, container: &Container) -> Disk {
        self.disk_of(&qualified(
            &container.namespace,
            container.claims.get("data").unwrap_or(&container.uid),
        ))
    }

    pub fn disk_of(&self, claim: &str) -> Disk {
        self.0.disks.lock().unwrap().entry(claim.into()).or_insert_with(Disk::memory).clone()
    }

    pub fn files_of(&self, claim: &str) -> BTreeMap<String, Vec<u8>> {
        let Disk::Memory(disk) = self.disk_of(claim) else { unreachable!() };
        disk.files()
    }

    /// Claim, name and content of every file.
    pub fn files(&self) -> Vec<(String, String, Vec<u8>)> {
        let mut all = Vec::new();
        for (claim, disk) in self.0.disks.lock().unwrap().iter() {
            let Disk::Memory(disk) = disk else { unreachable!() };
            all.extend(disk.files().into_iter().map(|(name, bytes)| (claim.clone(), name, bytes)));
        }
        all
    }

    /// Deletes the disk of a pod for good. The next instance of that name makes other identifiers
    /// than this one did.
    pub fn destroy(&self, pod: &str) {
        self.wipe(pod);
        self.0.destroyed.lock().unwrap().push(pod.into());
    }

    fn lives(&self, pod: &str) -> u64 {
        self.0.destroyed.lock().unwrap().iter().filter(|name| *name == pod).count() as u64
    }

    /// Deletes the disk of a pod, so that its next container finds an empty one.
    pub fn wipe(&self, pod: &str) {
        self.0
            .disks
            .lock()
            .unwrap()
            .retain(|claim, _| ![format!("data-{pod}"), format!("log-{pod}")].contains(claim));
    }

    /// One value of a Secret.
    pub fn secret(&self, namespace: &str, name: &str, key: &str) -> Result<Vec<u8>, String> {
        let secret = self
            .0
            .api
            .find("secrets", namespace, name)
            .ok_or_else(|| format!("secret {name} not found"))?;
        let text = secret["data"][key]
            .as_str()
            .ok_or_else(|| format!("secret {name} has no key {key}"))?;
        decode(text).ok_or_else(|| format!("secret {name}: {key} is not base64"))
    }

    fn tls(&self, container: &Container) -> Result<TlsSettings, String> {
        let volumes = container.object["spec"]["volumes"].as_array().cloned().unwrap_or_default();
        let name = volumes
            .iter()
            // Pods of format 1 have the second name.
            .filter(|volume| volume["name"] == "tls" || volume["name"] == "certificate")
            .find_map(|volume| volume["secret"]["secretName"].as_str())
            .ok_or("the pod mounts no certificate")?;
        let part = |key: &str| self.secret(&container.namespace, name, key);
        TlsSettings::from_pem(&part("tls.crt")?, &part("tls.key")?)
            .map_err(|error| error.to_string())
    }

    fn password(&self, container: &Container) -> Result<String, String> {
        let env = container.object["spec"]["containers"][0]["env"]
            .as_array()
            .cloned()
            .unwrap_or_default();
        let own = env
            .iter()
            .find(|entry| entry["name"] == "MSSQL_SA_PASSWORD")
            .ok_or("MSSQL_SA_PASSWORD is not set")?;
        let from = &own["valueFrom"]["secretKeyRef"];
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let bytes = self.secret(&container.namespace, &text(&from["name"]), &text(&from["key"]))?;
        String::from_utf8(bytes).map_err(|error| error.to_string())
    }

    /// Gives an instance's volumes the capacity of their claims.
    fn expand_volumes(&self, container: &Container, server: &Server) {
        for (name, volume) in [("data", Volume::Data), ("log", Volume::Log)] {
            let find = |claim: &String| {
                self.0.api.find("persistentvolumeclaims", &container.namespace, claim)
            };
            let claim = container.claims.get(name).and_then(find).unwrap_or_default();
            let mut volumes = container.object["spec"]["volumes"].as_array().into_iter().flatten();
            let ephemeral = volumes.find(|it| it["name"] == name).and_then(|it| {
                it["ephemeral"]["volumeClaimTemplate"]["spec"]["resources"]["requests"]["storage"].as_str()
            });
            let size = claim["status"]["capacity"]["storage"]
                .as_str()
                .or(ephemeral)
                .and_then(quantity::parse);
            server.instance.shared().expand(volume, size.unwrap_or_default() as i64);
        }
    }

    async fn run(self, container: Container, stop: Arc<Notify>) -> Result<(), String> {
        let (tls, sa_password) = (self.tls(&container)?, self.password(&container)?);
        if let Some(other) = self.0.substitute.get().and_then(|by| by(&container, &tls)) {
            other.await;
            return Ok(());
        }
        // The stand-in's program ends if a switch in `mssql.conf` has a wrong value. One switch
        // stands for all here.
        let mut settings =
            container.object["spec"]["initContainers"][0]["args"].as_array().into_iter().flatten();
        if let Some(value) =
            settings.find_map(|it| it.as_str()?.strip_prefix("--set=standin.catches_up_in="))
        {
            value.parse::<f64>().map_err(|_| format!("'{value}' is not a number of seconds"))?;
        }
        let network = self.0.net.host(&container.host());
        let spec = &container.object["spec"]["containers"][0];
        let (edition, engine_edition) = instance::edition(&variable(spec, "MSSQL_PID"))?;
        let mix = |sum: u64, byte: u8| sum.wrapping_mul(31).wrapping_add(u64::from(byte));
        let config = instance::Config {
            server_name: container.pod.clone(),
            version: version(spec["image"].as_str().unwrap_or_default()).into(),
            edition: edition.into(),
            engine_edition,
            hadr_enabled: true,
            log_folder: container.claims.get("log").map(|claim| instance::LogFolder {
                path: format!("{}/", variable(spec, "MSSQL_LOG_DIR")),
                disk: self.disk_of(&qualified(&container.namespace, claim)),
            }),
            disk: self.disk(&container),
            collation: self.collation().into(),
            seed: self.0.seed
                ^ container
                    .host()
                    .bytes()
                    .fold(container.restart + (self.lives(&container.host()) << 32), mix),
        };
        let uptime =
            u64::try_from(self.0.api.clock().elapsed().as_millis()).unwrap_or_default() + 600_000;
        let wall = self.0.api.clock().now().as_microsecond();
        let (network, faults) = (network.clone(), self.0.faults.clone());
        let options =
            ServerOptions { config, network: network.clone(), faults, sa_password, uptime, wall };
        let server = Server::start(options).await.map_err(|error| error.to_string())?;
        let mut settings =
            container.object["spec"]["initContainers"][0]["args"].as_array().into_iter().flatten();
        let leaves_agent_off = server.catalog.read().created == wall
            && spec["command"]
                .to_string()
                .contains("master.mdf ] || export MSSQL_AGENT_ENABLED=false");
        if settings.any(|it| it == "--set=sqlagent.enabled=true") && !leaves_agent_off {
            server.start_agent();
        }
        if let Some(zone) = spec["env"].as_array().unwrap().iter().find(|it| it["name"] == "TZ") {
            server.set_time_zone(zone["value"].as_str().unwrap());
        }
        let prepared =
            container.object["spec"]["initContainers"][0]["args"].as_array().into_iter().flatten();
        server.trust(
            prepared
                .filter_map(|it| it.as_str()?.strip_prefix("--trust="))
                .collect::<String>()
                .as_bytes(),
        );
        let listener = network.listen(PORT).await.map_err(|error| error.to_string())?;
        if let Some(process) = self.0.processes.lock().unwrap().get_mut(&container.uid) {
            process.server = Some(server.clone());
        }
        self.expand_volumes(&container, &server);
        let watched = Watched::new(server.clone(), &container.host(), self.0.door.clone());
        let stop = async {
            tokio::select! {
                () = stop.notified() => {}
                () = server.shut_down.notified() => {}
            }
        };
        tds::listen(Arc::new(watched), listener, Some(tls), Encryption::Required, stop).await;
        server.shut_down_cleanly().await;
        Ok(())
    }
}

impl ContainerHost for SqlHost {
    fn prepare(&self, container: &Container) -> BoxFuture<'static, Result<(), String>> {
        let ready = self.tls(container).and_then(|_| self.password(container)).map(drop);
        async move { ready }.boxed()
    }

    fn start(&self, container: &Container) -> BoxFuture<'static, i32> {
        let stop = Arc::new(Notify::new());
        let process = Process {
            host: container.host(),
            container: container.clone(),
            server: None,
            stop: stop.clone(),
        };
        self.0.processes.lock().unwrap().insert(container.uid.clone(), process);
        let (host, container, net) = (self.clone(), container.clone(), self.0.net.clone());
        async move {
            let ended = host.clone().run(container.clone(), stop).await;
            // The name of a killed orphan belongs to another process.
            if host.0.processes.lock().unwrap().contains_key(&container.uid) {
                net.kill(&host.host_of(&container));
            }
            if let Err(why) = &ended {
                host.0.history.note(container.host(), format!("does not start: {why}"));
                host.0.words.lock().unwrap().insert(container.uid.clone(), why.clone());
            }
            if ended.is_ok() { STOPPED } else { FAILED }
        }
        .boxed()
    }

    fn stop(&self, container: &Container) {
        if let Some(process) = self.0.processes.lock().unwrap().get(&container.uid) {
            process.stop.notify_one();
        }
    }

    fn kill(&self, container: &Container) {
        let host = self.host_of(container);
        let process = self.0.processes.lock().unwrap().remove(&container.uid);
        if let Some(Process { server: Some(server), .. }) = process {
            server.instance.crash();
        }
        // A host without power cannot reset its connections.
        if self.0.net.is_up(&host) {
            self.0.net.kill(&host);
        }
    }

    fn volume_has_grown(&self) {
        for process in self.0.processes.lock().unwrap().values() {
            process.server.iter().for_each(|it| self.expand_volumes(&process.container, it));
        }
    }

    fn delete_volume(&self, claim: &str) {
        self.0.disks.lock().unwrap().remove(claim);
        self.0.destroyed.lock().unwrap().extend(claim.strip_prefix("data-").map(String::from));
    }

    fn last_words(&self, container: &Container) -> Option<String> {
        self.0.words.lock().unwrap().get(&container.uid).cloned()
    }
}

pub fn variable(container: &Value, name: &str) -> String {
    let env = container["env"].as_array().into_iter().flatten();
    let value = env.filter(|entry| entry["name"] == name).find_map(|entry| entry["value"].as_str());
    value.unwrap_or_default().to_owned()
}

/// The product version that belongs to the tag of an image. `2017-GA` is the first release of 2017,
/// which does not know configuration-only replicas.
pub fn version(image: &str) -> &'static str {
    let tag = image.rsplit(':').next().unwrap_or_default();
    match tag.split('-').next().unwrap_or_default() {
        "2017" if tag.starts_with("2017-GA") => "14.0.1000.169",
        "2017" => "14.0.3456.2",
        "2019" => "15.0.4385.2",
        "2025" if tag.contains("-CU3") || tag.contains("-CU10") => "17.0.4025.3",
        "2025" => "17.0.1000.7",
        _ if tag.contains("-CU24") || tag.contains("-CU27") => "16.0.4245.2",
        _ if tag.contains("-CU16") => "16.0.4165.4",
        _ if tag.contains("-CU17") => "16.0.4175.1",
        _ if tag.contains("-CU18") => "16.0.4185.3",
        _ => "16.0.4225.2",
    }
}

/// Decodes base64 (RFC 4648) with padding.
fn decode(text: &str) -> Option<Vec<u8>> {
    let (mut bits, mut count, mut out) = (0_u32, 0, Vec::new());
    for c in text.bytes().filter(|c| *c != b'=') {
        let value = match c {
            b'A'..=b'Z' => c - b'A',
            b'a'..=b'z' => c - b'a' + 26,
            b'0'..=b'9' => c - b'0' + 52,
            b'+' => 62,
            b'/' => 63,
            _ => return None,
        };
        bits = bits << 6 | u32::from(value);
        count += 6;
        if count >= 8 {
            count -= 8;
            out.push((bits >> count & 0xff) as u8);
        }
    }
    Some(out)
}
