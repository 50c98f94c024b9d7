//! In which namespaces a Secret has changed, or a ConfigMap of a group. A group at rest reads its Secrets again only then.
//!
//! The watches deliver metadata, begin at the present moment, and keep no object. Without them, groups read every half minute.

use super::{backoff::pause_of_watch, unwatched::api};
use crate::{api::Kind, resources};
use futures::{StreamExt as _, TryStreamExt as _};
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::{
    Api, Client, ResourceExt as _,
    api::{ListParams, WatchEvent, WatchParams},
    core::PartialObjectMeta as Meta,
};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// After this time a change is assumed, because an event may have been lost.
const TRUSTED: Duration = Duration::from_secs(30 * 60);
/// Every watch begins again after this many seconds.
const WATCH_SECONDS: u32 = 25;
/// A watch that has not ended after this time is dead.
const DEAD: Duration = Duration::from_secs(30);

#[derive(Default)]
struct Known {
    /// Since when each kind has been watched without a gap.
    watched: BTreeMap<String, Instant>,
    /// The last change in each namespace.
    changed: BTreeMap<String, Instant>,
}

#[derive(Clone, Default)]
pub struct SecretChanges(Arc<Mutex<Known>>);

impl SecretChanges {
    /// Whether it is known that nothing has changed in a namespace since a moment.
    pub fn none_since(&self, namespace: &str, moment: Instant) -> bool {
        let known = self.0.lock();
        let is_watched = |kind: &str| known.watched.get(kind).is_some_and(|since| *since < moment);
        let is_unchanged = known.changed.get(namespace).is_none_or(|at| *at < moment);
        moment.elapsed() < TRUSTED && is_watched("Secret") && is_watched("ConfigMap") && is_unchanged
    }

    /// Runs the watches for ever.
    pub async fn run(self, client: Client, namespace: Option<String>) {
        let all = WatchParams::default().timeout(WATCH_SECONDS);
        let ours = all.clone().labels(resources::GROUP);
        let secrets = self.follow(api::<Meta<Secret>>(&client, namespace.as_deref()), all);
        tokio::join!(secrets, self.follow(api::<Meta<ConfigMap>>(&client, namespace.as_deref()), ours));
    }

    async fn follow<K: Kind + Send + 'static>(&self, api: Api<K>, params: WatchParams) {
        let kind = K::kind(&()).into_owned();
        let mut version = None;
        let mut failures = 0;
        loop {
            let error = match timeout(DEAD, self.watch(&api, &params, &mut version)).await {
                Ok(Ok(())) => {
                    failures = 0;
                    self.0.lock().changed.retain(|_, at| at.elapsed() < TRUSTED);
                    sleep(pause_of_watch(0, None)).await;
                    continue;
                }
                ended => ended.ok().and_then(Result::err),
            };
            if failures == 0 {
                tracing::info!(kind, ?error, "not watched: each group reads its Secrets every half minute");
            }
            version = None;
            self.0.lock().watched.remove(&kind);
            sleep(pause_of_watch(failures, error.as_ref())).await;
            failures += 1;
        }
    }

    /// Watches from a version, or from now on, until the API server ends the call.
    async fn watch<K: Kind + Send + 'static>(
        &self,
        api: &Api<K>,
        params: &WatchParams,
        version: &mut Option<String>,
    ) -> kube::Result<()> {
        if version.is_none() {
            *version = api.list(&ListParams::default().limit(1)).await?.metadata.resource_version;
            self.0.lock().watched.insert(K::kind(&()).into(), Instant::now());
        }
        let mut events = api.watch(params, version.as_deref().unwrap_or_default()).await?.boxed();
        while let Some(event) = events.try_next().await? {
            *version = match event {
                WatchEvent::Added(object) | WatchEvent::Modified(object) | WatchEvent::Deleted(object) => {
                    self.0.lock().changed.insert(object.namespace().unwrap_or_default(), Instant::now());
                    object.resource_version()
                }
                WatchEvent::Bookmark(bookmark) => Some(bookmark.metadata.resource_version),
                WatchEvent::Error(status) => return Err(kube::Error::Api(status)),
            };
        }
        Ok(())
    }
}
