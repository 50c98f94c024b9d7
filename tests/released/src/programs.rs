//! Starts the programs of the last release.

use crate::{
    Dial, Options, Pod, Process, Release,
    last::{api, backup, controller, leader::End, sql, telemetry::http},
};
use futures::{FutureExt, TryFutureExt, future::BoxFuture};
use serde_json::Value;
use std::{io, sync::Arc};

struct Dialer(Dial);

impl sql::Dial for Dialer {
    fn dial<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<sql::Stream>> {
        self.0(host.into(), port).map_ok(|stream| Box::new(stream) as _).boxed()
    }
}

impl Release {
    pub fn crds(self) -> Vec<Value> {
        assert_eq!(self, Self::LAST, "only the last release is compiled");
        api::crds().unwrap().into_iter().map(|(_, crd)| crd).collect()
    }

    /// `quorate run`, until `stop`.
    pub fn operator(self, options: Options, stop: BoxFuture<'static, ()>) -> Process {
        let options = controller::Options {
            watch_client: options.client.clone(),
            lease_client: options.client.clone(),
            client: options.client,
            workers: tokio::runtime::Handle::current(),
            dialer: Arc::new(Dialer(options.dial)),
            identity: options.identity,
            namespace: None,
            lease_namespace: "default".into(),
            prepare_image: self.image(),
            updates_at_once: 3,
            health: Arc::default(),
            wall: options.wall,
            random: options.random,
            new_key: options.new_key,
        };
        Process {
            health_port: http::router(options.health.clone()),
            has_lost_lease: controller::run(options, stop).map(|end| end == End::Lost).boxed(),
        }
    }

    /// `quorate pod`. Returns its termination message.
    pub fn backup_pod(self, order: Value, pod: Pod) -> BoxFuture<'static, String> {
        let Pod { dial, read, now, say } = pod;
        let dialer = Arc::new(Dialer(dial));
        let world = backup::World { dialer, read, now, say, metrics: Default::default() };
        let outcome = backup::run(serde_json::from_value(order).unwrap(), world);
        outcome.map(|outcome| serde_json::to_string(&outcome).unwrap()).boxed()
    }
}
