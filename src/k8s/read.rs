//! Uncached reads.

use super::{Error, Kube, URGENT_READ_RETRY_DELAY};
use crate::api::{AvailabilityGroup, RollingUpgrade};
use futures::{StreamExt as _, stream::FuturesUnordered};
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use std::collections::BTreeMap;
use tokio::time::sleep;

/// Type of the Secrets that contain the token of a service account. Their reader can act as that
/// account.
const TOKEN: &str = "kubernetes.io/service-account-token";
/// API group that only OpenShift has.
const OPENSHIFT: &str = "security.openshift.io";

/// The values of a Secret, or the files of a ConfigMap.
pub type Data = BTreeMap<String, Vec<u8>>;

pub(super) fn data(secret: Secret) -> Data {
    secret.data.unwrap_or_default().into_iter().map(|(key, value)| (key, value.0)).collect()
}

/// A value of a Secret, if it is text.
pub fn text(secret: &Data, key: &str) -> Option<String> {
    String::from_utf8(secret.get(key)?.clone()).ok()
}

/// A name becomes part of a URL without escaping, and may come from an invalid spec.
pub(super) fn check_name(kind: &str, name: &str) -> Result<(), Error> {
    let is_plain = |c: char| c.is_ascii_alphanumeric();
    if !name.starts_with(is_plain) || !name.chars().all(|c| is_plain(c) || "-.".contains(c)) {
        return Err(Error::Refused(format!("{name:?} is not a valid {kind} name")));
    }
    Ok(())
}

impl Kube {
    /// Whether the cluster chooses the user of each pod, and refuses pods that name another one.
    /// OpenShift does.
    ///
    /// This waits until the API server answers, because a wrong answer would change the pods of
    /// every group.
    pub async fn chooses_users(&self) -> bool {
        loop {
            match self.read(None, "API groups", self.client.list_api_groups()).await {
                Ok(found) => return found.groups.iter().any(|group| group.name == OPENSHIFT),
                Err(Error::Retry(_) | Error::Lost(_)) => sleep(URGENT_READ_RETRY_DELAY).await,
                Err(error) => {
                    tracing::warn!(%error, "assuming this cluster is not OpenShift");
                    return false;
                }
            }
        }
    }

    /// A group as it is now. `None`: it was deleted.
    pub async fn group(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<Option<AvailabilityGroup>, Error> {
        let group = self.named(namespace, name);
        // The read is sent again every second until one of the calls is answered, because an open
        // connection may lead to an API server that is gone.
        let answer = async {
            let mut calls = FuturesUnordered::from_iter([group.api.get_opt(name)]);
            loop {
                tokio::select! {
                    Some(answer) = calls.next() => return answer,
                    () = sleep(URGENT_READ_RETRY_DELAY) => calls.push(group.api.get_opt(name)),
                }
            }
        };
        self.read(Some(namespace), &group.what, answer).await
    }

    /// Whether the `RollingUpgrade` with this name and this UID exists.
    pub async fn has_upgrade(&self, namespace: &str, name: &str, uid: &str) -> Result<bool, Error> {
        let found = self.named::<RollingUpgrade>(namespace, name).metadata().await?;
        Ok(found.is_some_and(|found| found.uid().as_deref() == Some(uid)))
    }

    /// Data of a Secret. `None`: it does not exist.
    pub async fn secret(&self, namespace: &str, name: &str) -> Result<Option<Data>, Error> {
        Ok(self.versioned_secret(namespace, name).await?.map(|(data, _)| data))
    }

    /// The same, with its UID and resourceVersion as one text, which differs after every change.
    pub async fn versioned_secret(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<Option<(Data, String)>, Error> {
        self.whole_secret(namespace, name).await?.map(versioned).transpose()
    }

    /// A Secret with its metadata, apart from `managedFields`.
    pub async fn whole_secret(&self, namespace: &str, name: &str) -> Result<Option<Secret>, Error> {
        check_name("Secret", name)?;
        let mut secret = self.get::<Secret>(namespace, name).await?;
        secret.iter_mut().for_each(|secret| secret.metadata.managed_fields = None);
        Ok(secret)
    }
}

/// The data of a Secret that a spec may use, and its version.
pub fn versioned(secret: Secret) -> Result<(Data, String), Error> {
    if secret.type_.as_deref() == Some(TOKEN) {
        return Err(Error::Refused(format!(
            "Secret {}/{} is a service account token, which a spec may not use",
            secret.namespace().unwrap_or_default(),
            secret.name_any()
        )));
    }
    let version = format!(
        "{}/{}",
        secret.uid().unwrap_or_default(),
        secret.resource_version().unwrap_or_default()
    );
    Ok((data(secret), version))
}
