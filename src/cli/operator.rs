//! The leading operator, as commands on a person's machine find and ask it.

use super::{
    KubeSession,
    session::{in_words, with_causes},
};
use crate::controller::LEASE;
use http::{Request, header::HOST};
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper_util::rt::TokioIo;
use k8s_openapi::{
    api::{coordination::v1::Lease, core::v1::Pod},
    jiff::Timestamp,
};
use kube::{Api, Client};
use std::{error::Error, time::Duration};

/// The namespace in which `deploy/` installs the operator.
pub const SYSTEM: &str = "quorate-system";
/// The operator closes a connection to its health port before this time.
const HEALTH_PORT_TIMEOUT: Duration = Duration::from_secs(20);

/// No more bytes of an answer are read.
const MAX_ANSWER_BYTES: usize = 64 << 20;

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
            .map_err(|error| failed(format!("cannot be read in {place} ({})", in_words(error))))?;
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

    /// Gets a page that the operator shows only inside its pod. That needs the rights to get and
    /// create `pods/portforward` there.
    pub async fn page(&self, client: &Client, path: &str) -> Result<String, String> {
        let pods = Api::namespaced(client.clone(), &self.namespace);
        let failed = |why| format!("cannot query pod {}/{}: {why}", self.namespace, self.pod);
        let answer = tokio::time::timeout(HEALTH_PORT_TIMEOUT, get(&pods, &self.pod, path)).await;
        let answer = answer.map_err(|_| failed("it does not answer".into()))?;
        let (is_found, text) = answer.map_err(|error| failed(with_causes(&*error)))?;
        if is_found { Ok(text) } else { Err(text.trim().into()) }
    }
}

/// Whether a page of a pod's health port exists, and its text.
async fn get(
    pods: &Api<Pod>,
    pod: &str,
    path: &str,
) -> Result<(bool, String), Box<dyn Error + Send + Sync>> {
    let containers = pods.get(pod).await?.spec.into_iter().flat_map(|spec| spec.containers);
    let mut ports = containers.flat_map(|container| container.ports).flatten();
    let port = ports.find(|port| port.name.as_deref() == Some("http")).ok_or("no port http")?;
    let port = u16::try_from(port.container_port)?;
    let mut forwarder = pods.portforward(pod, &[port]).await?;
    let stream = forwarder.take_stream(port).ok_or("the port is not forwarded")?;
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    tokio::spawn(connection);
    let request = Request::get(path).header(HOST, "localhost").body(Empty::<&[u8]>::new())?;
    let (head, body) = sender.send_request(request).await?.into_parts();
    let bytes = Limited::new(body, MAX_ANSWER_BYTES).collect().await?.to_bytes();
    Ok((head.status.is_success(), String::from_utf8(bytes.into())?))
}
