//! Uncached reads.

use super::{AGAIN, Error, Kube};
use crate::api::AvailabilityGroup;
use k8s_openapi::api::core::v1::Secret;
use kube::{
    Api, ResourceExt,
    api::{ApiResource, DynamicObject},
    core::GroupVersionKind,
};
use std::collections::BTreeMap;
use tokio::time::sleep;

/// Type of the Secrets that contain the token of a service account. Their reader can act as that account.
const TOKEN: &str = "kubernetes.io/service-account-token";
/// API group that only OpenShift has.
const OPENSHIFT: &str = "security.openshift.io";

impl Kube {
    /// Whether the cluster chooses the user of each pod, and refuses pods that name another one. OpenShift does.
    ///
    /// This waits until the API server answers, because a wrong answer would change the pods of every group.
    pub async fn chooses_users(&self) -> bool {
        let client = self.client();
        loop {
            match self.read(None, "API groups", client.list_api_groups()).await {
                Ok(found) => return found.groups.iter().any(|group| group.name == OPENSHIFT),
                Err(Error::Retry(_) | Error::Lost(_)) => sleep(AGAIN).await,
                Err(error) => {
                    tracing::warn!(%error, "this cluster counts as one that is not OpenShift");
                    return false;
                }
            }
        }
    }

    /// A group as it is now. `None`: it was deleted.
    pub async fn group(&self, namespace: &str, name: &str) -> Result<Option<AvailabilityGroup>, Error> {
        let api: Api<AvailabilityGroup> = Api::namespaced(self.client(), namespace);
        self.insist(api.namespace(), &format!("AvailabilityGroup {namespace}/{name}"), || api.get_opt(name)).await
    }

    /// Whether the `RollingUpgrade` with this name and this UID exists.
    pub async fn has_upgrade(&self, namespace: &str, name: &str, uid: &str) -> Result<bool, Error> {
        let kind = ApiResource::from_gvk(&GroupVersionKind::gvk("quorate.dev", "v1alpha1", "RollingUpgrade"));
        let api: Api<DynamicObject> = Api::namespaced_with(self.client(), namespace, &kind);
        let found = self
            .read(api.namespace(), &format!("RollingUpgrade {namespace}/{name}"), api.get_metadata_opt(name))
            .await?;
        Ok(found.is_some_and(|found| found.uid().as_deref() == Some(uid)))
    }

    /// Data of a Secret. `None`: it does not exist.
    pub async fn secret(&self, namespace: &str, name: &str) -> Result<Option<BTreeMap<String, Vec<u8>>>, Error> {
        Ok(self.versioned_secret(namespace, name).await?.map(|(data, _)| data))
    }

    /// The same, with its UID and resourceVersion as one text, which differs after every change.
    pub async fn versioned_secret(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<Option<(BTreeMap<String, Vec<u8>>, String)>, Error> {
        let api: Api<Secret> = Api::namespaced(self.client(), namespace);
        let what = format!("Secret {namespace}/{name}");
        let secret = self.read(api.namespace(), &what, api.get_opt(name)).await?;
        if secret.as_ref().is_some_and(|secret| secret.type_.as_deref() == Some(TOKEN)) {
            return Err(Error::Refused(format!("{what} is the token of a service account, which no spec may name")));
        }
        Ok(secret.map(|secret| {
            let version =
                format!("{}/{}", secret.uid().unwrap_or_default(), secret.resource_version().unwrap_or_default());
            (secret.data.unwrap_or_default().into_iter().map(|(key, value)| (key, value.0)).collect(), version)
        }))
    }
}
