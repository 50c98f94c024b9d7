//! The leading operator, as commands on a person's machine find and ask it.

use super::{KubeSession, cluster::Cluster, session::in_words};
use crate::controller::LEASE;
use k8s_openapi::{api::coordination::v1::Lease, jiff::Timestamp};
use kube::Api;
use std::{
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{Ipv4Addr, TcpStream},
    process::Stdio,
    time::Duration,
};

/// The namespace in which `deploy/` installs the operator.
pub const SYSTEM: &str = "quorate-system";
/// The operator closes a connection to its health port before this time.
const HEALTH_PORT_TIMEOUT: Duration = Duration::from_secs(20);

/// No more bytes of an answer are read.
const MAX_ANSWER_BYTES: u64 = 64 << 20;

/// The environment variable in which a person names the namespace of the operator.
const CHOSEN: &str = "QUORATE_OPERATOR_NAMESPACE";

/// The operator that has renewed the Lease last.
pub struct Leader {
    pub renewed: Timestamp,
    pub namespace: String,
    pod: String,
}

/// Finds the operator for the groups of a namespace. The error says where it has looked.
///
/// An operator for one namespace may run there. But the users of a namespace can write any Lease in
/// it, so that one counts only if the cluster is known to have no other, or if the person says so.
pub async fn leader(session: &KubeSession) -> Result<Leader, String> {
    let chosen = std::env::var(CHOSEN).ok().filter(|chosen| !chosen.is_empty());
    let places = chosen.as_deref().map_or(vec![SYSTEM, &session.namespace], |chosen| vec![chosen]);
    let failed = |why: String| {
        format!("the operator's Lease {why}; if it runs in another namespace, set {CHOSEN}")
    };
    for &place in &places {
        let lease = Api::<Lease>::namespaced(session.client.clone(), place).get_opt(LEASE).await;
        let lease = lease
            .map_err(|error| failed(format!("cannot be read in {place} ({})", in_words(&error))))?;
        let Some(lease) = lease else { continue };
        let spec = lease.spec.unwrap_or_default();
        let renewed =
            spec.renew_time.ok_or_else(|| failed(format!("in {place} was never renewed")))?.0;
        // The name of a process is that of its pod, and a number after an underscore.
        let pod =
            spec.holder_identity.unwrap_or_default().split('_').next().unwrap_or_default().into();
        return Ok(Leader { renewed, namespace: place.into(), pod });
    }
    Err(failed(format!("was not found in {}", places.join(" or "))))
}

impl Leader {
    /// Whether it has renewed its Lease within a minute. It does so every few seconds.
    pub fn runs(&self, now: Timestamp) -> bool {
        now.as_second() - self.renewed.as_second() <= 60
    }

    /// Gets a page that the operator shows only inside its pod. That needs the right to create
    /// `pods/portforward` there.
    pub fn page(&self, cluster: &Cluster, path: &str) -> Result<String, String> {
        let mut command = cluster.kubectl(&self.namespace);
        command.args([
            "port-forward",
            "--address=127.0.0.1",
            &format!("pod/{}", self.pod),
            ":http",
        ]);
        let forward =
            command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let mut forward = forward.map_err(|error| format!("cannot start kubectl: {error}"))?;
        // Its first line is `Forwarding from 127.0.0.1:40123 -> 8080`.
        let line =
            forward.stdout.as_mut().and_then(|stdout| BufReader::new(stdout).lines().next()?.ok());
        let port = line.and_then(|line| line.split_once(':')?.1.split(' ').next()?.parse().ok());
        let answer = port.map(|port| get(port, path));
        let _ = forward.kill();
        let stderr = forward.wait_with_output().map(|ended| ended.stderr).unwrap_or_default();
        let failed =
            |why: &str| format!("cannot query pod {}/{}: {}", self.namespace, self.pod, why.trim());
        let answer =
            answer.transpose().map_err(|error| failed(&error.to_string()))?.unwrap_or_default();
        match answer.split_once("\r\n\r\n") {
            Some((head, body)) if head.split(' ').nth(1) == Some("200") => Ok(body.into()),
            Some((_, "")) => Err(failed("its version of Quorate is too old")),
            Some((_, why)) => Err(why.trim().into()),
            None => Err(failed(&String::from_utf8_lossy(&stderr))),
        }
    }
}

fn get(port: u16, path: &str) -> io::Result<String> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    let mut answer = String::new();
    stream.set_read_timeout(Some(HEALTH_PORT_TIMEOUT))?;
    write!(stream, "GET {path} HTTP/1.0\r\n\r\n")?;
    stream.take(MAX_ANSWER_BYTES).read_to_string(&mut answer).map(|_| answer)
}
