//! The calls about one object. Their errors name it.

use super::{Error, Kube};
use crate::api::Kind;
use kube::{
    Api, Resource, ResourceExt as _,
    api::{
        ApiResource, DeleteParams, DynamicObject, ListParams, Patch, PatchParams, PostParams,
        Preconditions,
    },
    core::{GroupVersionKind, PartialObjectMeta},
};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::fmt::Debug;

/// The address of an object, which need not exist.
pub(super) struct Object<'a, K = DynamicObject> {
    kube: &'a Kube,
    pub api: Api<K>,
    resource: ApiResource,
    pub name: String,
    /// Kind, namespace and name, for messages.
    pub what: String,
}

impl Kube {
    pub(super) fn named<K: Kind>(&self, namespace: &str, name: &str) -> Object<'_, K> {
        let what = format!("{} {namespace}/{name}", K::kind(&()));
        Object {
            kube: self,
            api: Api::namespaced(self.client.clone(), namespace),
            resource: ApiResource::erase::<K>(&()),
            name: name.into(),
            what,
        }
    }

    pub(super) fn of<K: Kind>(&self, object: &K) -> Object<'_, K> {
        self.named(&object.namespace().unwrap_or_default(), &object.name_any())
    }

    pub(super) fn of_manifest(&self, manifest: &Value) -> Object<'_> {
        let [version, kind, name, namespace] =
            ["/apiVersion", "/kind", "/metadata/name", "/metadata/namespace"]
                .map(|pointer| text(manifest, pointer).unwrap_or_default());
        let (group, version) = version.split_once('/').unwrap_or(("", version));
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind));
        let api = Api::namespaced_with(self.client.clone(), namespace, &resource);
        let what = format!("{kind} {namespace}/{name}");
        Object { kube: self, api, resource, name: name.into(), what }
    }

    pub(super) async fn list<K: Kind>(
        &self,
        namespace: &str,
        what: &str,
        params: &ListParams,
    ) -> Result<Vec<K>, Error> {
        let api = Api::namespaced(self.client.clone(), namespace);
        Ok(self.read(Some(namespace), what, api.list(params)).await?.items)
    }

    /// An object as it is now. `None`: it does not exist.
    pub async fn get<K: Kind>(&self, namespace: &str, name: &str) -> Result<Option<K>, Error> {
        self.named(namespace, name).get().await
    }

    /// The same for a kind that the operator may only list.
    pub async fn find<K: Kind>(&self, namespace: &str, name: &str) -> Result<Option<K>, Error> {
        let object = self.named::<K>(namespace, name);
        let params = kube::api::ListParams::default().fields(&format!("metadata.name={name}"));
        Ok(self.read(Some(namespace), &object.what, object.api.list(&params)).await?.items.pop())
    }
}

impl<K: Resource + Clone + Debug + DeserializeOwned> Object<'_, K> {
    pub async fn write<T>(&self, call: impl Future<Output = kube::Result<T>>) -> Result<T, Error> {
        if let Some(recent) = &self.kube.recent {
            recent.before_write(&self.resource.kind, &self.name);
        }
        self.kube.write(self.api.namespace(), &self.what, call).await
    }

    pub async fn get(&self) -> Result<Option<K>, Error> {
        self.read(Box::pin(self.api.get_opt(&self.name))).await
    }

    pub async fn metadata(&self) -> Result<Option<PartialObjectMeta<K>>, Error> {
        self.read(Box::pin(self.api.get_metadata_opt(&self.name))).await
    }

    /// A client that remembers objects reads the whole object in place of `call`.
    async fn read<T: DeserializeOwned>(
        &self,
        call: impl Future<Output = kube::Result<Option<T>>>,
    ) -> Result<Option<T>, Error> {
        let namespace = self.api.namespace();
        let Some(recent) = &self.kube.recent else {
            return self.kube.read(namespace, &self.what, call).await;
        };
        let found = match recent.get(&self.resource.kind, &self.name) {
            Some(known) => known,
            None => {
                let api = self.untyped();
                let call = Box::pin(api.get_opt(&self.name));
                let found = self.kube.read(namespace, &self.what, call).await?;
                let found = found.map(serde_json::to_value).transpose()?;
                recent.put(&self.resource.kind, &self.name, found.clone());
                found
            }
        };
        Ok(found.map(serde_json::from_value).transpose()?)
    }

    fn untyped(&self) -> Api<DynamicObject> {
        let namespace = self.api.namespace().unwrap_or_default();
        Api::namespaced_with(self.kube.client.clone(), namespace, &self.resource)
    }

    /// Runs a write whose answer is the new object.
    async fn change(
        &self,
        call: impl Future<Output = kube::Result<DynamicObject>>,
    ) -> Result<(), Error> {
        let new = self.write(call).await?;
        if let Some(recent) = &self.kube.recent {
            recent.put(&self.resource.kind, &self.name, Some(serde_json::to_value(new)?));
        }
        Ok(())
    }

    /// Server-side apply, which takes fields from other managers.
    pub async fn apply(&self, manager: &str, fields: &Value) -> Result<(), Error> {
        let params = PatchParams { dry_run: self.kube.is_dry_run, ..strict(manager) };
        self.change(Box::pin(self.untyped().patch(&self.name, &params, &Patch::Apply(fields))))
            .await
    }

    /// The same for the status. Returns the new object. That it was deleted meanwhile is no refusal.
    pub async fn apply_status(&self, manager: &str, fields: &Value) -> Result<K, Error> {
        let call = async {
            match self.api.patch_status(&self.name, &strict(manager), &Patch::Apply(fields)).await {
                Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
                answer => answer.map(Some),
            }
        };
        self.write(call).await?.ok_or_else(|| Error::Retry(format!("{} is gone", self.what)))
    }

    pub async fn merge(&self, patch: &Value) -> Result<(), Error> {
        let params = PatchParams { dry_run: self.kube.is_dry_run, ..PatchParams::default() };
        self.change(Box::pin(self.untyped().patch(&self.name, &params, &Patch::Merge(patch)))).await
    }

    /// The UID makes sure that it is the object that was read.
    pub async fn delete(&self, uid: Option<&str>, params: DeleteParams) -> Result<(), Error> {
        let params = params
            .preconditions(Preconditions { uid: uid.map(Into::into), resource_version: None });
        self.write(self.api.delete(&self.name, &params)).await.map(drop)
    }
}

impl Object<'_> {
    pub async fn json(&self) -> Result<Option<Value>, Error> {
        Ok(self.get().await?.map(serde_json::to_value).transpose()?)
    }

    pub async fn create(&self, params: &PostParams, manifest: Value) -> Result<(), Error> {
        let dry_run = params.dry_run || self.kube.is_dry_run;
        let params = PostParams { dry_run, ..params.clone() };
        let object = serde_json::from_value(manifest)?;
        let call = Box::pin(self.api.create(&params, &object));
        if dry_run { self.write(call).await.map(drop) } else { self.change(call).await }
    }
}

fn strict(manager: &str) -> PatchParams {
    PatchParams::apply(manager).force().validation_strict()
}

/// The text at a JSON pointer.
pub(super) fn text<'a>(object: &'a Value, pointer: &str) -> Option<&'a str> {
    object.pointer(pointer)?.as_str()
}
