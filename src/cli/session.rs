//! The requests that commands make in a namespace.

use crate::api::Kind;
use kube::{
    Api, Client, ResourceExt as _,
    api::{ListParams, Patch, PatchParams, PostParams},
};
use serde::Serialize;
use serde_json::Value;
use std::error::Error;

/// A client, and the namespace in which a command works.
#[derive(Clone)]
pub struct KubeSession {
    pub client: Client,
    pub namespace: String,
}

impl KubeSession {
    pub(super) fn api<K: Kind>(&self) -> Api<K> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    pub(super) async fn get<K: Kind>(&self, name: &str) -> Result<Option<K>, String> {
        self.api().get_opt(name).await.map_err(in_words)
    }

    /// An object by its name. It is an error if there is none.
    pub(super) async fn find<K: Kind>(&self, name: &str) -> Result<K, String> {
        self.get(name)
            .await?
            .ok_or_else(|| format!("namespace {} has no {} {name}", self.namespace, K::kind(&())))
    }

    pub(super) async fn list<K: Kind>(&self) -> kube::Result<Vec<K>> {
        Ok(self.api().list(&ListParams::default()).await?.items)
    }

    pub(super) async fn merge<K: Kind>(&self, name: &str, patch: Value) -> Result<(), String> {
        let params = PatchParams::default();
        self.api::<K>().patch(name, &params, &Patch::Merge(patch)).await.map(drop).map_err(in_words)
    }

    /// Creates a request under a new name that begins with that of its group. Returns the name.
    pub(super) async fn create<K: Kind + Serialize>(
        &self,
        group: &str,
        mut request: K,
    ) -> Result<String, String> {
        request.meta_mut().name = None;
        request.meta_mut().generate_name = Some(format!("{group}-"));
        let created = self.api().create(&PostParams::default(), &request).await;
        Ok(created.map_err(in_words)?.name_any())
    }
}

/// Takes `ag/orders`, and what `kubectl get -o name` prints.
pub(super) fn without_kind(argument: &str) -> &str {
    let is_kind = |kind: &str| {
        ["ag", "availabilitygroup", "rup", "rollingupgrade"]
            .contains(&kind.trim_end_matches(".quorate.dev").trim_end_matches('s'))
    };
    argument.split_once('/').filter(|(kind, _)| is_kind(kind)).map_or(argument, |(_, name)| name)
}

/// Treats an error with this HTTP status code as an empty answer.
pub(super) fn tolerating<T: Default>(code: u16, answer: kube::Result<T>) -> Result<T, String> {
    match answer {
        Err(kube::Error::Api(status)) if status.code == code => Ok(T::default()),
        answer => answer.map_err(in_words),
    }
}

/// An error with its causes, and a remedy if one is known.
pub fn in_words(error: impl Error + 'static) -> String {
    with_causes(&error)
}

/// The same for a boxed error.
pub(super) fn with_causes(error: &(dyn Error + 'static)) -> String {
    if let Some(kube::Error::Api(status)) = error.downcast_ref()
        && !status.message.is_empty()
    {
        let remedy = if status.code == 401 {
            ": the cluster rejected your credentials; log in again"
        } else {
            ""
        };
        return format!("{}{remedy}", status.message);
    }
    let mut causes = vec![error.to_string()];
    let mut next = error.source();
    while let Some(cause) = next {
        let text = cause.to_string();
        if !causes.iter().any(|known| known.contains(&text)) {
            causes.push(text);
        }
        next = cause.source();
    }
    let text = causes.join(": ");
    let remedy = if text.contains("CaUsedAsEndEntity") {
        ". The server's own certificate is marked as a CA, which kubectl accepts and Quorate does \
         not. To fix: give the server a certificate with CA:FALSE"
    } else if text.contains("NO_PROXY") {
        ". To fix: remove that entry; keep only host names, domains, addresses and address ranges"
    } else {
        ""
    };
    text + remedy
}
