//! Settings: the `MSSQL_*` variables and `mssql.conf`, as SQL Server on Linux reads them (SQL
//! Server docs, "Configure SQL Server settings with environment variables" and "mssql-conf"), and
//! `STANDIN_*` variables for tests.

use standin::{
    faults::{CommitEnding, FailoverEngine, Faults, Switches},
    instance,
};
use std::{
    cell::RefCell,
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    str::FromStr,
    sync::Mutex,
    time::Duration,
};
use tracing_subscriber::fmt::{MakeWriter, format::Writer, time::FormatTime};

pub struct Settings {
    pub folder: PathBuf,
    /// The folder of the database files.
    pub data: PathBuf,
    pub host: String,
    /// The one address on which clients can connect. `None`: all.
    pub address: Option<String>,
    pub port: u16,
    pub sa_password: String,
    hadr: bool,
    pub agent: bool,
    collation: String,
    /// The folder for the log files of new databases.
    logs: Option<String>,
    edition: (&'static str, i32),
    version: String,
    /// `network.tlscert` and `network.tlskey` of `mssql.conf`.
    pub certificate: Option<(PathBuf, PathBuf)>,
    /// `network.forceencryption` of `mssql.conf`.
    pub force_encryption: bool,
    pub faults: Faults,
}

/// Reads `mssql.conf` into a map from `section.key` to the value.
fn parse(text: &str) -> BTreeMap<String, String> {
    let mut section = String::new();
    let mut values = BTreeMap::new();
    for line in text.lines().map(str::trim) {
        if let Some(name) = line.strip_prefix('[').and_then(|line| line.strip_suffix(']')) {
            section = name.trim().to_lowercase();
        } else if let Some((key, value)) =
            line.split_once('=').filter(|_| !line.starts_with(['#', ';']))
        {
            values.insert(
                format!("{section}.{}", key.trim().to_lowercase()),
                value.trim().to_string(),
            );
        }
    }
    values
}

fn switched_on(text: &str) -> bool {
    ["1", "true", "yes", "on"].iter().any(|word| word.eq_ignore_ascii_case(text.trim()))
}

/// Reads a switch that is on or off. Any other value is an error, so that no test silently runs
/// without the switch that it wants to set.
fn turn(
    variable: impl Fn(&str) -> Option<String>,
    name: &str,
    switch: &mut bool,
) -> Result<(), String> {
    let Some(value) = variable(name) else { return Ok(()) };
    *switch = match value.trim().to_lowercase().as_str() {
        "1" | "true" | "yes" | "on" => true,
        "0" | "false" | "no" | "off" => false,
        _ => return Err(format!("{name}: '{value}' is not on or off")),
    };
    Ok(())
}

fn number<T: FromStr>(
    variable: impl Fn(&str) -> Option<String>,
    name: &str,
    unit: &str,
) -> Result<Option<T>, String> {
    let Some(value) = variable(name) else { return Ok(None) };
    value
        .trim()
        .parse()
        .map(Some)
        .map_err(|_| format!("{name}: '{value}' is not a number of {unit}"))
}

/// Reads a range of milliseconds such as `1000-3000`, or a single number.
fn between(
    variable: impl Fn(&str) -> Option<String>,
    name: &str,
) -> Result<Option<(Duration, Duration)>, String> {
    let Some(value) = variable(name) else { return Ok(None) };
    let (from, to) = value.split_once('-').unwrap_or((&value, &value));
    match (
        from.trim().parse().map(Duration::from_millis),
        to.trim().parse().map(Duration::from_millis),
    ) {
        (Ok(from), Ok(to)) if from <= to => Ok(Some((from, to))),
        _ => Err(format!("{name}: '{value}' is not milliseconds, or from-to")),
    }
}

fn engine(name: &str) -> Result<FailoverEngine, String> {
    match name {
        "local" => Ok(FailoverEngine::Local),
        "majority-before-acknowledging" => Ok(FailoverEngine::MajorityBeforeAcknowledging),
        "majority-before-promotion" => Ok(FailoverEngine::MajorityBeforePromotion),
        _ => Err(format!(
            "STANDIN_FAILOVER: '{name}' is not local, majority-before-acknowledging or \
             majority-before-promotion"
        )),
    }
}

fn commit_ending(name: &str) -> Result<CommitEnding, String> {
    match name {
        "warning-then-kill" => Ok(CommitEnding::WarningThenKill),
        "warning-alone" => Ok(CommitEnding::WarningAlone),
        "shutdown-then-kill" => Ok(CommitEnding::ShutdownThenKill),
        "error-then-kill" => Ok(CommitEnding::ErrorThenKill),
        _ => Err(format!(
            "STANDIN_COMMIT_ENDING: '{name}' is not warning-then-kill, warning-alone, \
             shutdown-then-kill or error-then-kill"
        )),
    }
}

pub fn faults(variable: impl Fn(&str) -> Option<String>) -> Result<Faults, String> {
    let mut switches = Switches::default();
    if let Some(name) = variable("STANDIN_FAILOVER") {
        switches.failover = engine(&name)?;
    }
    if let Some(name) = variable("STANDIN_COMMIT_ENDING") {
        switches.commit_ending = commit_ending(&name)?;
    }
    for (name, switch) in switches.two_way() {
        turn(&variable, &format!("STANDIN_{}", name.to_uppercase()), switch)?;
    }
    if let Some(bytes) = number::<u64>(&variable, "STANDIN_FREE_BYTES", "bytes")? {
        switches.free_bytes = i64::try_from(bytes).unwrap_or(i64::MAX);
    }
    if let Some(seconds) = number(&variable, "STANDIN_RETURNS_BY_ITSELF", "seconds")? {
        switches.returns_by_itself = Some(Duration::from_secs(seconds));
    }
    if let Some(millis) = number(&variable, "STANDIN_ROLE_DELAY", "milliseconds")? {
        switches.role_delay = Duration::from_millis(millis);
    }
    if let Some(millis) = number(&variable, "STANDIN_RECOVERS_IN", "milliseconds")? {
        switches.recovers_in = Duration::from_millis(millis);
    }
    if let Some(seconds) = number(&variable, "STANDIN_CATCHES_UP_IN", "seconds")? {
        switches.catches_up_in = Duration::from_secs(seconds);
    }
    if let Some(seconds) = number::<u64>(&variable, "STANDIN_STUCK_41104", "seconds")? {
        switches.stuck_41104 = (seconds > 0).then(|| Duration::from_secs(seconds));
    }
    if let Some(seconds) = number::<u64>(&variable, "STANDIN_COMMITS_BY_ITSELF", "seconds")? {
        switches.commits_by_itself = (seconds > 0).then(|| Duration::from_secs(seconds));
    }
    if let Some(millis) = number(&variable, "STANDIN_SET_ROLE_AFTER_OFFLINE", "milliseconds")? {
        switches.set_role_after_offline = Duration::from_millis(millis);
    }
    for (name, switch) in [
        ("STANDIN_CONNECTS_AFTER", &mut switches.connects_after),
        ("STANDIN_FAILOVER_TAKES", &mut switches.failover_takes),
        ("STANDIN_LOOKS_TAKE", &mut switches.looks_take),
        ("STANDIN_ROLE_STATEMENTS_TAKE", &mut switches.role_statements_take),
        ("STANDIN_UPGRADE_TAKES", &mut switches.upgrade_takes),
        ("STANDIN_BACKUPS_TAKE", &mut switches.backups_take),
        ("STANDIN_LOG_BACKUPS_TAKE", &mut switches.log_backups_take),
        ("STANDIN_RESTORES_TAKE", &mut switches.restores_take),
    ] {
        *switch = between(&variable, name)?.unwrap_or(*switch);
    }
    if let Some(seconds) = number(&variable, "STANDIN_SEEDING_TAKES", "seconds")? {
        switches.seeding_takes = Duration::from_secs(seconds);
    }
    for (name, switch) in [
        ("STANDIN_DISK_RATE", &mut switches.disk_rate),
        ("STANDIN_LINK_RATE", &mut switches.link_rate),
        ("STANDIN_DISTRIBUTED_LINK_RATE", &mut switches.distributed_link_rate),
        ("STANDIN_REDO_RATE", &mut switches.redo_rate),
        ("STANDIN_UNDO_RATE", &mut switches.undo_rate),
    ] {
        *switch = number(&variable, name, "bytes a second")?.or(*switch);
    }
    if let Some(seconds) = number(&variable, "STANDIN_SHUTDOWN_TAKES", "seconds")? {
        switches.shutdown_takes = Duration::from_secs(seconds);
    }
    if let Some(seconds) = number(&variable, "STANDIN_CONVERSION_TAKES", "seconds")? {
        switches.conversion_takes = Duration::from_secs(seconds);
    }
    if let Some(seconds) = number(&variable, "STANDIN_AGENT_OBEYS_AFTER", "seconds")? {
        switches.agent_obeys_after = Duration::from_secs(seconds);
    }
    switches.object_holds = number(&variable, "STANDIN_OBJECT_HOLDS", "bytes")?;
    switches.clock_ahead = number(&variable, "STANDIN_CLOCK_AHEAD", "seconds")?.unwrap_or(0);
    switches.zone_ahead = number(&variable, "STANDIN_ZONE_AHEAD", "seconds")?.unwrap_or(0);
    Ok(Faults::new(switches))
}

/// Switches can also be set in `mssql.conf`, for example as `standin.catches_up_in`. A Kubernetes
/// manifest can then contain them, and overrides the variables of its image.
fn faults_with(
    file: &BTreeMap<String, String>,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Faults, String> {
    let unread = RefCell::new(file.clone());
    let in_file =
        |name: &str| unread.borrow_mut().remove(&name.to_lowercase().replacen('_', ".", 1));
    let faults = faults(|name| in_file(name).or_else(|| variable(name)))?;
    match unread.take().into_keys().find(|key| key.starts_with("standin.")) {
        Some(key) => Err(format!("mssql.conf: {key} is no switch; CONFORMANCE.md lists them")),
        None => Ok(faults),
    }
}

/// The version of the server: `STANDIN_VERSION`, or that of a cumulative update of 2022.
pub fn version(variable: impl Fn(&str) -> Option<String>) -> String {
    variable("STANDIN_VERSION").unwrap_or_else(|| "16.0.4225.2".into())
}

impl Settings {
    /// Reads the variables and `mssql.conf`. An error names the setting that is wrong.
    pub fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Self, String> {
        let folder =
            PathBuf::from(variable("STANDIN_ROOT").unwrap_or_else(|| "/var/opt/mssql".into()));
        let file = match fs::read_to_string(folder.join("mssql.conf")) {
            Ok(text) => parse(&text),
            Err(error) if error.kind() == io::ErrorKind::NotFound => BTreeMap::new(),
            Err(error) => return Err(format!("{}: {error}", folder.join("mssql.conf").display())),
        };
        let value = |name: &str, key: &str| {
            variable(name).filter(|v| !v.is_empty()).or_else(|| file.get(key).cloned())
        };
        let data = value("MSSQL_DATA_DIR", "filelocation.defaultdatadir")
            .map_or_else(|| folder.join("data"), PathBuf::from);
        let first_start = !data.join("catalog.json").exists();
        if first_start && value("ACCEPT_EULA", "eula.accepteula").is_none() {
            return Err(standin::version::NO_LICENCE.into());
        }
        let sa_password =
            variable("MSSQL_SA_PASSWORD").or_else(|| variable("SA_PASSWORD")).unwrap_or_default();
        if first_start && sa_password.chars().count() < 8 {
            return Err("MSSQL_SA_PASSWORD is missing or shorter than eight characters".into());
        }
        let port =
            value("MSSQL_TCP_PORT", "network.tcpport").map_or(Ok(1433), |text| text.parse::<u16>());
        let port = port.map_err(|_| "MSSQL_TCP_PORT is not a port".to_string())?;
        let certificate = match (file.get("network.tlscert"), file.get("network.tlskey")) {
            (Some(certificate), Some(key)) => Some((certificate.into(), key.into())),
            (None, None) => None,
            _ => {
                return Err("mssql.conf: network.tlscert and network.tlskey belong together".into());
            }
        };
        // What SQL Server does with a value that `mssql-conf` would refuse is not documented.
        let mut protocols =
            file.get("network.tlsprotocols").into_iter().flat_map(|list| list.split(','));
        if let Some(wrong) =
            protocols.find(|version| !["1.0", "1.1", "1.2", "1.3"].contains(&version.trim()))
        {
            return Err(format!(
                "mssql.conf: '{wrong}' in network.tlsprotocols is no version of TLS"
            ));
        }
        let host = variable("HOSTNAME").filter(|name| !name.is_empty());
        let host = host.or_else(|| {
            fs::read_to_string("/proc/sys/kernel/hostname").ok().map(|name| name.trim().into())
        });
        Ok(Self {
            data,
            host: host.unwrap_or_else(|| "localhost".into()),
            address: value("MSSQL_IP_ADDRESS", "network.ipaddress"),
            port,
            sa_password,
            hadr: value("MSSQL_ENABLE_HADR", "hadr.hadrenabled")
                .is_some_and(|text| switched_on(&text)),
            agent: value("MSSQL_AGENT_ENABLED", "sqlagent.enabled")
                .is_some_and(|text| switched_on(&text)),
            logs: value("MSSQL_LOG_DIR", "filelocation.defaultlogdir"),
            collation: value("MSSQL_COLLATION", "language.collation")
                .unwrap_or_else(|| "SQL_Latin1_General_CP1_CI_AS".into()),
            edition: standin::instance::edition(&variable("MSSQL_PID").unwrap_or_default())?,
            version: version(&variable),
            certificate,
            force_encryption: file
                .get("network.forceencryption")
                .is_some_and(|text| switched_on(text)),
            faults: faults_with(&file, &variable)?,
            folder,
        })
    }

    pub fn instance(&self) -> instance::Config {
        instance::Config {
            server_name: self.host.clone(),
            version: self.version.clone(),
            edition: self.edition.0.into(),
            engine_edition: self.edition.1,
            hadr_enabled: self.hadr,
            log_folder: self.logs.as_ref().map(|folder| instance::LogFolder {
                path: format!("{}/", folder.trim_end_matches('/')),
                disk: instance::Disk::Folder(folder.into()),
            }),
            disk: instance::Disk::Folder(self.data.clone()),
            collation: self.collation.clone(),
            seed: rand::random(),
        }
    }
}

pub fn uptime() -> u64 {
    let text = fs::read_to_string("/proc/uptime").unwrap_or_default();
    let seconds: f64 = text.split(' ').next().and_then(|word| word.parse().ok()).unwrap_or(1.0);
    (seconds * 1_000.0) as u64
}

/// The error log, which goes to stdout and to `log/errorlog`.
struct ErrorLog(Mutex<fs::File>);

impl io::Write for &ErrorLog {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        io::stdout().write_all(bytes)?;
        let mut file = self.0.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        file.write_all(bytes)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for ErrorLog {
    type Writer = &'a ErrorLog;
    fn make_writer(&'a self) -> Self::Writer {
        self
    }
}

struct Clock;

impl FormatTime for Clock {
    fn format_time(&self, writer: &mut Writer<'_>) -> std::fmt::Result {
        let now = jiff::Timestamp::now().to_zoned(jiff::tz::TimeZone::UTC);
        write!(writer, "{}", now.strftime("%Y-%m-%d %H:%M:%S%.2f"))
    }
}

/// Starts a new error log. The previous one is renamed to `errorlog.1`.
pub fn log_to(folder: &Path) -> io::Result<()> {
    let folder = folder.join("log");
    fs::create_dir_all(&folder)?;
    let path = folder.join("errorlog");
    if path.exists() {
        fs::rename(&path, folder.join("errorlog.1"))?;
    }
    let log = ErrorLog(Mutex::new(fs::File::create(path)?));
    let filter = tracing_subscriber::EnvFilter::try_from_env("STANDIN_LOG")
        .unwrap_or_else(|_| tracing_subscriber::EnvFilter::new("info"));
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_timer(Clock)
        .with_ansi(false)
        .with_target(false)
        .with_writer(log)
        .init();
    Ok(())
}

#[cfg(test)]
mod tests;
