//! A connection to SQL Server as an application opens it, with short time limits.

use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};
use tiberius::{AuthMethod, Client, ColumnData, Config, EncryptionLevel};
use tokio::{net::TcpStream, time::timeout};
use tokio_util::compat::{Compat, TokioAsyncWriteCompatExt as _};

pub type Connection = Client<Compat<TcpStream>>;

/// The SQL Server instance, and how to connect to it.
#[derive(Clone, Debug, Default, Args, Serialize, Deserialize)]
pub struct SqlEndpoint {
    /// Name or address of the service
    #[arg(long)]
    pub host: String,
    #[arg(long, default_value_t = 1433)]
    pub port: u16,
    #[arg(long, default_value = "master")]
    pub database: String,
    #[arg(long, default_value = "sa")]
    pub user: String,
    /// File with the password; without it, the password is read from the environment
    #[arg(long)]
    pub password_file: Option<PathBuf>,
    #[arg(
        long,
        env = "LAB_PASSWORD",
        hide_env_values = true,
        default_value = "",
        hide_default_value = true
    )]
    pub password: String,
    /// The server's CA (PEM); without it, any certificate is accepted
    #[arg(long)]
    pub ca: Option<PathBuf>,
    /// The same as text, in place of a file
    #[arg(skip)]
    pub ca_text: Option<String>,
    /// Connect with ApplicationIntent=ReadOnly, and follow a redirection
    #[arg(long)]
    pub read_only: bool,
    /// Name that the certificate must have, if it is not the host
    #[arg(long)]
    pub server_name: Option<String>,
    /// Connect timeout in milliseconds; the kernel retries only after 1 s, and a Service without
    /// endpoints may not respond (ICMP rejections are limited to one a second)
    #[arg(long, default_value_t = 250)]
    pub connect_timeout: u64,
    /// Login timeout in milliseconds
    #[arg(long, default_value_t = 1000)]
    pub login_timeout: u64,
    /// Query timeout in milliseconds; a row that times out counts as unknown
    #[arg(long, default_value_t = 2000)]
    pub answer_timeout: u64,
}

impl SqlEndpoint {
    pub fn config(&self) -> Result<Config, String> {
        let mut config = Config::new();
        config.host(&self.host);
        config.port(self.port);
        config.database(&self.database);
        config.application_name("quorate writer");
        config.readonly(self.read_only);
        config.encryption(EncryptionLevel::Required);
        let password = match &self.password_file {
            Some(file) => read(file)?.trim_end_matches(['\r', '\n']).to_owned(),
            None => self.password.clone(),
        };
        if password.is_empty() {
            return Err("give the password in --password-file or in LAB_PASSWORD".into());
        }
        config.authentication(AuthMethod::sql_server(&self.user, password));
        let from_file = self.ca.as_deref().map(read).transpose()?;
        match self.ca_text.clone().or(from_file) {
            Some(pem) => config.trust_cert_ca_bundle(pem.into_bytes()),
            None => config.trust_cert(),
        }
        if let Some(name) = &self.server_name {
            config.hostname_in_certificate(name);
        }
        config.handshake_timeout(Some(Duration::from_millis(self.login_timeout)));
        config.command_timeout(Some(Duration::from_millis(self.answer_timeout)));
        Ok(config)
    }

    pub async fn connect(&self, config: &Config) -> Result<Connection, String> {
        self.try_connect(config).await?.map_err(|error| error.to_string())
    }

    /// The outer error says that no answer came.
    pub async fn try_connect(
        &self,
        config: &Config,
    ) -> Result<tiberius::Result<Connection>, String> {
        match self.log_in(config.clone(), &self.host, self.port).await? {
            Err(tiberius::error::Error::Routing { host, port }) => {
                let mut config = config.clone();
                config.host(&host);
                config.port(port);
                self.log_in(config, &host, port).await
            }
            other => Ok(other),
        }
    }

    async fn log_in(
        &self,
        config: Config,
        host: &str,
        port: u16,
    ) -> Result<tiberius::Result<Connection>, String> {
        let limit = Duration::from_millis(self.connect_timeout);
        // The name is resolved for every connection, as clients of a service do it.
        let stream = timeout(limit, TcpStream::connect((host, port))).await;
        let stream = stream
            .map_err(|_| "no connection in time".to_owned())?
            .map_err(|error| error.to_string())?;
        stream.set_nodelay(true).map_err(|error| error.to_string())?;
        let limit = Duration::from_millis(self.login_timeout);
        let login = timeout(limit, Client::connect(config, stream.compat_write())).await;
        match login {
            Err(_) => Err("no login in time".to_owned()),
            // The connection was cut, or the driver's own timeout came first.
            Ok(Err(error @ tiberius::error::Error::Io { .. })) => Err(error.to_string()),
            Ok(answer) => Ok(answer),
        }
    }

    pub async fn batch(
        &self,
        connection: &mut Connection,
        text: String,
    ) -> Result<Vec<tiberius::Row>, tiberius::error::Error> {
        let limit = Duration::from_millis(self.answer_timeout);
        let answer = timeout(limit, async {
            connection.simple_query(text).await?.into_first_result().await
        })
        .await;
        answer.unwrap_or_else(|_| {
            let kind = std::io::ErrorKind::TimedOut;
            Err(tiberius::error::Error::Io { kind, message: "no answer in time".to_owned() })
        })
    }
}

fn read(file: &Path) -> Result<String, String> {
    fs::read_to_string(file).map_err(|error| format!("{}: {error}", file.display()))
}

pub fn row_as_json(row: tiberius::Row) -> Vec<serde_json::Value> {
    row.into_iter().map(|value| value_as_json(&value)).collect()
}

fn value_as_json(value: &ColumnData<'_>) -> serde_json::Value {
    match value {
        ColumnData::Bit(value) => json!(value),
        ColumnData::U8(value) => json!(value),
        ColumnData::I16(value) => json!(value),
        ColumnData::I32(value) => json!(value),
        ColumnData::I64(value) => json!(value),
        ColumnData::F32(value) => json!(value),
        ColumnData::F64(value) => json!(value),
        ColumnData::String(value) => json!(value),
        ColumnData::Guid(value) => json!(value.map(|guid| guid.to_string())),
        other => json!(format!("{other:?}")),
    }
}
