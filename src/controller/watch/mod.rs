//! Watches that fill the stores and wake up the loops. They decide nothing: a reconcile reads what
//! it needs.

pub mod cache;
pub mod claim;
pub mod errors;
pub mod nodes;
pub mod objects;
pub mod pod;
pub mod pod_errors;
pub mod snapshot;
pub mod versions;

use super::runtime::{
    backoff::pause_of_watch,
    wakeups::{Key, Wakeups},
};
use crate::{
    api::{AvailabilityGroup, Backup, Failover, GroupRequest, Kind, RollingUpgrade},
    resources,
};
use cache::{Cache, WatchedChange, Writer};
use claim::WatchedClaim;
use errors::{Unwatched, api};
use futures::{
    StreamExt,
    future::{BoxFuture, join3},
    stream::BoxStream,
};

use k8s_openapi::api::{
    apps::v1::Deployment, batch::v1::Job, core::v1::Node, networking::v1::NetworkPolicy,
    policy::v1::PodDisruptionBudget,
};
use kube::{
    Api, Client, Resource,
    core::{ApiResource, DeserializeGuard, PartialObjectMeta as Meta},
    runtime::watcher,
};
use objects::{Guarded, Owned, WatchedGroup, WatchedService, stripped};
use pod::WatchedPod;
use serde::de::DeserializeOwned;
use std::{fmt::Debug, pin::pin, sync::Arc, time::Duration};
use tokio::{
    sync::Notify,
    time::{Instant, sleep, sleep_until, timeout},
};

/// Every watch begins again after this many seconds. The operator notices a dead one five seconds
/// later.
const WATCH_TIMEOUT_SECONDS: u32 = 25;

/// Objects in one page of a list. Each object may have 1.5 MB, and a usual one takes 30 to 100 KB
/// while it is read.
const MAX_PAGE_OBJECTS: u32 = 25;
/// A list begins again if a page takes longer.
const PAGE_TIMEOUT: Duration = Duration::from_secs(30);

/// How long the operator relies on events alone for its own kinds. After this time the watch begins
/// with a list again, so that an event which was lost in a proxy or by a bug of a cache causes no
/// longer delay.
const OWN_KIND_RELIST_INTERVAL: Duration = Duration::from_secs(120);
/// The same for other kinds. For a list, the API server reads all their objects, whoever they
/// belong to.
const OTHER_KIND_RELIST_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// Loops that miss events get another list only this long after the last one began. The time
/// doubles while they keep asking: events are also late when the API server is overloaded, and each
/// list makes that worse.
const MIN_RELIST_DELAY: Duration = Duration::from_secs(5);
/// It doubles up to this time.
const MAX_RELIST_DELAY: Duration = Duration::from_secs(40);

/// How long the start waits for the lists without which a failover works.
const OPTIONAL_LIST_TIMEOUT: Duration = Duration::from_secs(2);

/// The objects that the watches have observed.
pub struct Stores {
    again: Arc<Notify>,
    /// Kinds of objects that the operator cannot watch.
    pub unwatched: Unwatched,
    pub groups: Cache<WatchedGroup>,
    /// Pods of groups.
    pub pods: Cache<WatchedPod>,
    /// Services of groups.
    pub services: Cache<WatchedService>,
    /// Volume claims of groups.
    pub claims: Cache<WatchedClaim>,
    /// Their StatefulSets, disruption budgets, NetworkPolicies and Deployments.
    owned: [Cache<Owned>; 4],
    /// Their Jobs, of which only the versions are read here.
    pub jobs: Cache<Owned>,
    pub failovers: Cache<DeserializeGuard<Failover>>,
    pub backups: Cache<DeserializeGuard<Backup>>,
    pub nodes: Cache<Node>,
    /// Staged upgrades, without their content. A reconcile reads the upgrade on which it works, so
    /// that what one tenant writes there cannot hide the upgrades of others.
    pub upgrades: Cache<Meta<RollingUpgrade>>,
}

/// Starts the watches. Returns the stores, and the work that fills them. `upgrades` wakes up
/// the loops of staged upgrades.
pub fn start(
    client: &Client,
    namespace: Option<&str>,
    wakeups: &Wakeups,
    upgrades: &Wakeups,
) -> (Stores, BoxFuture<'static, ()>) {
    let any = watcher::Config::default();
    let ours = watcher::Config::default().labels(resources::GROUP);
    let mut watches = Watches::new(client, namespace);
    let kind = ApiResource::erase::<AvailabilityGroup>(&());
    let groups = namespace.map_or_else(
        || Api::all_with(client.clone(), &kind),
        |namespace| Api::namespaced_with(client.clone(), namespace, &kind),
    );
    let groups =
        watches.follow(kind.kind, groups, &any, WatchedGroup::new, on_group(wakeups, upgrades));
    let pods = watches.namespaced(&ours, WatchedPod::new, on_pod(wakeups));
    let services = watches.namespaced(
        &ours,
        WatchedService::new,
        on_owned(wakeups, |service: &WatchedService| &service.owned),
    );
    let claims = watches.namespaced(&ours, WatchedClaim::new, on_claim(wakeups));
    let drift = || on_owned(wakeups, |owned: &Owned| owned);
    let owned = [
        watches.namespaced(&ours, Owned::of_set, drift()),
        watches.namespaced::<Meta<PodDisruptionBudget>, _>(&ours, Owned::new, drift()),
        watches.namespaced::<Meta<NetworkPolicy>, _>(&ours, Owned::new, drift()),
        watches.namespaced::<Meta<Deployment>, _>(&ours, Owned::new, drift()),
    ];
    let jobs = watches.namespaced::<Meta<Job>, _>(&ours, Owned::new, on_job(wakeups));
    let failovers = watches.namespaced(&any, stripped, on_request::<Failover>(wakeups));
    let backups = watches.namespaced(&any, stripped, on_request::<Backup>(wakeups));
    let upgrades = watches.namespaced(&any, stripped, on_upgrade(upgrades));
    // An operator for one namespace has no right to read nodes. There it notices only by the
    // silence of an instance that its container has ended.
    let nodes = match namespace {
        None => watches.follow(
            "Node".into(),
            Api::all(client.clone()),
            &any,
            nodes::stripped,
            on_node(wakeups, &pods),
        ),
        Some(_) => Writer::new(nodes::stripped).store(),
    };
    let Watches { again, unwatched, work, .. } = watches;
    let stores = Stores {
        again,
        unwatched,
        groups,
        pods,
        services,
        claims,
        owned,
        jobs,
        failovers,
        backups,
        nodes,
        upgrades,
    };
    (stores, Box::pin(async move { drop(futures::future::join_all(work).await) }))
}

impl Stores {
    /// Waits until each store was filled once. Returns false if the watches have ended.
    pub async fn ready(&self) -> bool {
        let all = self.groups.is_listed().await
            && self.pods.is_listed().await
            && self.services.is_listed().await
            && self.failovers.is_listed().await;
        let owned = futures::future::join_all(self.owned.iter().map(Cache::is_listed));
        let _ = timeout(
            OPTIONAL_LIST_TIMEOUT,
            join3(self.nodes.is_listed(), self.claims.is_listed(), owned),
        )
        .await;
        all
    }

    /// A text that changes when an object that the operator applies for a group is edited or
    /// deleted. `None`: not all kinds were listed.
    pub fn versions_of(&self, group: &Key) -> Option<String> {
        let is_ours = |owned: &Owned| owned.group.as_ref() == Some(group);
        let services = self.services.within(&group.0, |service| is_ours(&service.owned));
        let others: Vec<_> =
            self.owned.iter().flat_map(|all| all.within(&group.0, is_ours)).collect();
        let all =
            services.iter().map(|service| &service.owned).chain(others.iter().map(Arc::as_ref));
        let versions: Vec<_> = all.map(|owned| &owned.version).collect();
        self.owned.iter().all(Cache::was_listed).then(|| format!("{versions:?}"))
    }

    /// Whether the watch of a kind has delivered this resource version of an object. `None` stands
    /// for an object that does not exist.
    pub fn shows_version(
        &self,
        kind: &str,
        namespace: &str,
        name: &str,
        version: Option<&str>,
    ) -> bool {
        let [sets, budgets, policies, deployments] = &self.owned;
        match kind {
            "Pod" => self.pods.shows_version(namespace, name, version),
            "Service" => self.services.shows_version(namespace, name, version),
            "PersistentVolumeClaim" => self.claims.shows_version(namespace, name, version),
            "StatefulSet" => sets.shows_version(namespace, name, version),
            "PodDisruptionBudget" => budgets.shows_version(namespace, name, version),
            "NetworkPolicy" => policies.shows_version(namespace, name, version),
            "Deployment" => deployments.shows_version(namespace, name, version),
            _ => false,
        }
    }

    /// The StatefulSet of this name, if it belongs to a group.
    pub fn set(&self, namespace: &str, name: &str) -> Option<Arc<Owned>> {
        let [sets, ..] = &self.owned;
        sets.get(namespace, name)
    }

    /// Makes every watch begin with a list again.
    pub fn list_again(&self) {
        self.again.notify_waiters();
    }

    /// A staged upgrade as the watch delivered it last.
    pub fn upgrade(&self, key: &Key) -> Option<Arc<Meta<RollingUpgrade>>> {
        self.upgrades.get(&key.0, &key.1)
    }

    pub fn has_group(&self, key: &Key) -> bool {
        self.groups.get(&key.0, &key.1).is_some()
    }

    /// A group as the watch delivered it last.
    pub fn group(&self, key: &Key) -> Option<Guarded> {
        self.groups.get(&key.0, &key.1)?.parse()
    }
}

/// The watches that were started so far, and what they share.
struct Watches<'a> {
    client: &'a Client,
    namespace: Option<&'a str>,
    /// Makes every watch begin with a list again.
    again: Arc<Notify>,
    unwatched: Unwatched,
    work: Vec<BoxFuture<'static, ()>>,
}

impl<'a> Watches<'a> {
    fn new(client: &'a Client, namespace: Option<&'a str>) -> Self {
        Self {
            client,
            namespace,
            again: Arc::default(),
            unwatched: Unwatched::default(),
            work: Vec::new(),
        }
    }

    /// Follows the objects of a kind in the operator's namespace, or in all.
    fn namespaced<K: Kind + Send + 'static, V: Clone + Send + Sync + 'static>(
        &mut self,
        config: &watcher::Config,
        keep: fn(K) -> V,
        on_change: impl FnMut(WatchedChange<'_, V>) + Send + 'static,
    ) -> Cache<V> {
        self.follow(K::kind(&()).into(), api(self.client, self.namespace), config, keep, on_change)
    }

    /// Returns a store with what `keep` takes from each object. `on_change` hears of its changes.
    fn follow<
        K: Resource + Clone + DeserializeOwned + Debug + Send + 'static,
        V: Clone + Send + Sync + 'static,
    >(
        &mut self,
        kind: String,
        api: Api<K>,
        config: &watcher::Config,
        keep: fn(K) -> V,
        mut on_change: impl FnMut(WatchedChange<'_, V>) + Send + 'static,
    ) -> Cache<V> {
        let mut writer = Writer::new(keep);
        let store = writer.store();
        let config = config.clone().timeout(WATCH_TIMEOUT_SECONDS).page_size(MAX_PAGE_OBJECTS);
        let again = self.again.clone();
        let unwatched = self.unwatched.clone();
        let every = match kind.as_str() {
            // `readers/lost_events.rs` asks for a list when one is needed.
            "Pod" => Duration::MAX,
            _ if api.resource_url().starts_with("/apis/quorate.dev/") => OWN_KIND_RELIST_INTERVAL,
            _ => OTHER_KIND_RELIST_INTERVAL,
        };
        let work = async move {
            let mut soonest = MIN_RELIST_DELAY;
            loop {
                let began = Instant::now();
                let asked = timeout(every, again.notified());
                let until = async {
                    let _ = asked.await;
                    sleep_until(began + soonest).await;
                };
                let events = watcher(api.clone(), config.clone()).boxed();
                list_and_watch(&kind, events, until, &unwatched, |event| {
                    writer.take(event, &mut on_change)
                })
                .await;
                soonest = if began.elapsed() < OWN_KIND_RELIST_INTERVAL {
                    MAX_RELIST_DELAY.min(soonest * 2)
                } else {
                    MIN_RELIST_DELAY
                };
            }
        };
        self.work.push(Box::pin(work));
        store
    }
}

/// Passes events on until another list is due. A list that makes progress is never cut off.
async fn list_and_watch<K>(
    kind: &str,
    mut events: BoxStream<'_, watcher::Result<watcher::Event<K>>>,
    until: impl Future<Output = ()>,
    unwatched: &Unwatched,
    mut take: impl FnMut(watcher::Event<K>),
) {
    unwatched.begins(kind);
    let mut until = pin!(until);
    let mut is_listing = true;
    let mut failures = 0;
    let mut logged = String::new();
    loop {
        let event = tokio::select! {
            biased;
            () = &mut until, if !is_listing => return,
            () = sleep(PAGE_TIMEOUT), if is_listing => return,
            // A watch that has begun again shows that only by the lack of errors.
            () = sleep(PAGE_TIMEOUT), if failures > 0 => {
                failures = 0;
                unwatched.listed(kind);
                continue;
            }
            event = events.next() => event,
        };
        let error = match event {
            Some(Ok(event)) => {
                is_listing = matches!(event, watcher::Event::Init | watcher::Event::InitApply(_));
                if !is_listing {
                    failures = 0;
                    logged.clear();
                    unwatched.listed(kind);
                }
                take(event);
                continue;
            }
            Some(Err(error)) => error,
            None => return,
        };
        // The API server has forgotten the watch's resource version, which is ordinary. The watcher
        // lists again.
        if matches!(&error, watcher::Error::WatchError(status) if status.code == 410) {
            sleep(pause_of_watch(0, None)).await;
            continue;
        }
        // A missing right fails at each attempt, and is logged once.
        if std::mem::replace(&mut logged, error.to_string()) != logged {
            tracing::warn!(kind, %error, "not watched: changes are seen late or not at all");
        }
        unwatched.failed(kind, &error);
        let refusal = match &error {
            watcher::Error::InitialListFailed(error) | watcher::Error::WatchStartFailed(error) => {
                Some(error)
            }
            _ => None,
        };
        sleep(pause_of_watch(failures, refusal)).await;
        failures += 1;
    }
}

/// Starts the loop of a new object, and wakes up that of one whose `version` has changed or that
/// was deleted.
fn wake<'a, V, T: PartialEq>(
    wakeups: &Wakeups,
    change: &WatchedChange<'a, V>,
    version: impl Fn(&'a V) -> T,
) {
    if change.now.is_none() {
        wakeups.notify(change.key);
    } else if change.affects(version) {
        wakeups.enqueue(change.key.clone());
    }
}

/// A status that the operator itself writes wakes up no group. Only a new object, another spec,
/// another upgrade or a deletion does. Upgrades are woken up by every event about a group that
/// takes part in one, and by a group that becomes Ready, for which Preflight may wait.
fn on_group(
    wakeups: &Wakeups,
    upgrades: &Wakeups,
) -> impl FnMut(WatchedChange<'_, WatchedGroup>) + use<> {
    let wakeups = wakeups.clone();
    let upgrades = upgrades.clone();
    move |change| {
        if change.now.is_some_and(|group| group.upgrade.is_some())
            || change.affects(|group| group.is_ready)
        {
            upgrades.notify_all();
        }
        wake(&wakeups, &change, |group| (&group.version, &group.upgrade, &group.refresh));
    }
}

/// Only a new upgrade, another spec or a deletion wakes up its loop. What the loop itself writes
/// does not.
fn on_upgrade(wakeups: &Wakeups) -> impl FnMut(WatchedChange<'_, Meta<RollingUpgrade>>) + use<> {
    let wakeups = wakeups.clone();
    move |change| {
        wake(&wakeups, &change, |upgrade| (&upgrade.metadata.uid, upgrade.metadata.generation))
    }
}

fn on_pod(wakeups: &Wakeups) -> impl FnMut(WatchedChange<'_, WatchedPod>) + use<> {
    let wakeups = wakeups.clone();
    move |change| {
        change.last().iter().flat_map(|pod| &pod.group).for_each(|group| wakeups.notify(group))
    }
}

fn on_job(wakeups: &Wakeups) -> impl FnMut(WatchedChange<'_, Owned>) + use<> {
    let wakeups = wakeups.clone();
    move |change| {
        change.last().iter().flat_map(|job| &job.group).for_each(|group| wakeups.notify(group))
    }
}

fn on_claim(wakeups: &Wakeups) -> impl FnMut(WatchedChange<'_, WatchedClaim>) + use<> {
    let wakeups = wakeups.clone();
    move |change| {
        if change.affects(|claim| &claim.facts)
            && let Some(WatchedClaim { group: Some(group), .. }) = change.last()
        {
            wakeups.notify(group);
        }
    }
}

/// Makes the loop of a group apply its objects again when one of them was deleted, or when any
/// client changed its content.
fn on_owned<V>(
    wakeups: &Wakeups,
    owned: fn(&V) -> &Owned,
) -> impl FnMut(WatchedChange<'_, V>) + use<V> {
    let wakeups = wakeups.clone();
    move |change| {
        if change.before.is_some() && change.affects(|object| &owned(object).version) {
            let group = change.last().and_then(|object| owned(object).group.as_ref());
            group.into_iter().for_each(|group| wakeups.drift(group));
        }
    }
}

/// Wakes up the group that a `Failover` or a `Backup` names.
fn on_request<K: GroupRequest>(
    wakeups: &Wakeups,
) -> impl FnMut(WatchedChange<'_, DeserializeGuard<K>>) + use<K> {
    let wakeups = wakeups.clone();
    move |change| {
        if let Some(DeserializeGuard(Ok(request))) = change.last() {
            wakeups.notify(&(change.key.0.clone(), request.group_name().into()));
        }
    }
}

/// Wakes up the groups on a node when it stops reporting, reports again, shuts down, or has another
/// zone.
fn on_node(
    wakeups: &Wakeups,
    pods: &Cache<WatchedPod>,
) -> impl FnMut(WatchedChange<'_, Node>) + use<> {
    let wakeups = wakeups.clone();
    let pods = pods.clone();
    move |change| {
        if change
            .affects(|node| (nodes::is_heard_of(node), nodes::shuts_down(node), nodes::zone(node)))
        {
            let here = pods.all(|pod| pod.facts.node.as_ref() == Some(&change.key.1));
            here.iter().flat_map(|pod| &pod.group).for_each(|group| wakeups.notify(group));
        }
    }
}

#[cfg(test)]
mod tests;
