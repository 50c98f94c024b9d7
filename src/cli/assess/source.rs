//! How `assess` reaches a server: its address, the password and the certificate.

use crate::{
    sql::{Dial, Error, Secret, Target, assess::SourceReader},
    text,
};
use std::{
    fs,
    io::{IsTerminal as _, stdin},
    net::Ipv6Addr,
    path::{Path, PathBuf},
};

#[derive(Debug, clap::Args)]
pub struct SourceArguments {
    /// The SQL Server to read: HOST, HOST,PORT or HOST:PORT
    #[arg(short = 'S', long, value_name = "HOST", value_parser = address)]
    server: (String, u16),
    /// A SQL login; only a sysadmin sees everything
    #[arg(short = 'U', long, value_name = "LOGIN")]
    user: String,
    /// File with its password; by default $SQLCMDPASSWORD, or a prompt
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// The CA of the server's certificate, if this machine does not trust it
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Accept any certificate, and so send the password to whoever answers
    #[arg(short = 'C', long, conflicts_with = "ca_file")]
    trust_server_certificate: bool,
}

impl SourceArguments {
    pub fn reader<'a>(&self, dialer: &'a dyn Dial) -> Result<SourceReader<'a>, String> {
        let (host, port) = self.server.clone();
        let authorities = self.ca_file.as_deref().map(read).transpose()?;
        if authorities
            .as_ref()
            .is_some_and(|it| !text::certificates(it).contains("BEGIN CERTIFICATE"))
        {
            return Err("--ca-file has no certificate. To fix: pass a PEM or DER file".into());
        }
        let target = Target {
            key: host.clone(),
            host,
            address: None,
            port,
            authorities: authorities.unwrap_or_default().into(),
            login: self.user.clone(),
            password: Secret::new(self.password()?),
            // The login's default database may be offline.
            database: Some("master".into()),
            program: "quorate assess",
            kept: true,
        };
        Ok(SourceReader::new(dialer, target, self.trust_server_certificate))
    }

    fn password(&self) -> Result<String, String> {
        if let Some(file) = &self.password_file {
            let bytes = read(file)?;
            let text = text::unicode(&bytes)
                .ok_or("the password is not text. To fix: save it as UTF-8")?;
            return Ok(text.trim_end_matches(['\r', '\n']).into());
        }
        let prompt = || rpassword::prompt_password(format!("Password of {}: ", self.user)).ok();
        let given = std::env::var("SQLCMDPASSWORD").ok().filter(|it| !it.is_empty());
        let password = given.or_else(|| stdin().is_terminal().then(prompt)?);
        Ok(password.ok_or(
            "cannot prompt for the password. To fix: pass --password-file, or set \
                    SQLCMDPASSWORD",
        )?)
    }

    /// Why the first query has failed, with the remedy.
    pub fn explain(&self, error: &Error) -> String {
        let (host, port) = &self.server;
        let (cause, remedy) = match error {
            Error::Untrusted(_) => (
                "its certificate is from an unknown CA, has expired or names another host".into(),
                "use the name in the certificate and pass its CA as --ca-file; for SQL Server's \
                 self-signed certificate, pass --trust-server-certificate",
            ),
            Error::Retry(why) | Error::Lost(why) => (
                why.clone(),
                "check host, port and firewall, and that the server has TCP/IP and TLS 1.2 enabled",
            ),
            Error::Refused(refusal) => (
                refusal.to_string(),
                "check the password, and use a SQL login on SQL Server 2008 or later",
            ),
        };
        format!("cannot read {host},{port}: {}. To fix: {remedy}", cause.trim_end_matches('.'))
    }
}

fn read(file: &Path) -> Result<Vec<u8>, String> {
    fs::read(file)
        .map_err(|error| format!("cannot read {}: {error}. To fix: check the path", file.display()))
}

/// Reads a server as connection strings name it.
fn address(text: &str) -> Result<(String, u16), &'static str> {
    let text = text.trim().to_lowercase();
    let text = text.strip_prefix("tcp:").unwrap_or(&text).trim_start_matches('/');
    let is_ipv6 = |host: &str| host.trim_matches(['[', ']']).parse::<Ipv6Addr>().is_ok();
    let (host, port) = match text.rsplit_once([',', ':']).filter(|_| !is_ipv6(text)) {
        Some(parts) => parts,
        None if text.contains('\\') => {
            return Err("a named instance needs its port. To fix: write HOST,PORT");
        }
        None => (text, "1433"),
    };
    let host = match host.split('\\').next().unwrap_or_default().trim_matches([' ', '[', ']']) {
        "." | "(local)" => "localhost",
        host => host,
    };
    let is_name =
        !host.is_empty() && host.chars().all(|c| c.is_alphanumeric() || "-_.".contains(c));
    let port = port.trim().parse().ok().filter(|port| *port != 0 && (is_name || is_ipv6(host)));
    Ok((host.into(), port.ok_or("it is no TCP address. To fix: write HOST or HOST,PORT")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_written_as_in_a_connection_string() {
        for (text, host, port) in [
            ("SQL1", "sql1", 1433),
            (" TCP:sql1.shop.example, 1500", "sql1.shop.example", 1500),
            ("sql1:1500", "sql1", 1500),
            ("sql1\\shop,1500", "sql1", 1500),
            ("(local)", "localhost", 1433),
            ("::1", "::1", 1433),
            ("::1,1500", "::1", 1500),
            ("tcp:[::1]:1500", "::1", 1500),
        ] {
            assert_eq!(address(text), Ok((host.into(), port)), "{text}");
        }
        for text in ["", "sql1,", "sql1,0", "sql1:70000", "sql1\\shop", "np:sql1", "a b", ",1"] {
            assert!(address(text).is_err_and(|it| it.contains("To fix")), "{text}");
        }
    }
}
