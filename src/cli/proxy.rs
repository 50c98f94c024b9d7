//! Chooses the proxy for a cluster as kubectl does.

use hyper::Uri;
use hyper_util::client::proxy::matcher::Matcher;
use kube::config::{Config, KubeConfigOptions, Kubeconfig};
use std::{env, process::Command};

const NO_PROXY: [&str; 2] = ["NO_PROXY", "no_proxy"];

/// This program with a `NO_PROXY` that the client library can read. `None`: it can read the present
/// one. `NO_PROXY=$NO_PROXY,x` leaves an empty entry, and Windows adds `<local>`. kubectl skips
/// both, but the library refuses them, and a process cannot safely change its own environment.
pub(super) fn with_readable_exemptions() -> Option<Command> {
    let is_odd = |entry: &str| entry.trim().is_empty() || entry.trim().starts_with('<');
    let lists = NO_PROXY.map(|name| (name, env::var(name).unwrap_or_default()));
    if !lists.iter().any(|(_, list)| !list.is_empty() && list.split(',').any(is_odd)) {
        return None;
    }
    let mut command = Command::new(env::current_exe().ok()?);
    command.args(env::args_os().skip(1));
    for (name, list) in lists {
        command.env(name, Vec::from_iter(list.split(',').filter(|it| !is_odd(it))).join(","));
    }
    Some(command)
}

/// The `proxy-url` of the chosen cluster.
pub(super) fn named_in(file: &Kubeconfig, options: &KubeConfigOptions) -> Option<Uri> {
    let context = options.context.as_ref().or(file.current_context.as_ref());
    let context = file.contexts.iter().find(|it| Some(&it.name) == context);
    let name = options.cluster.as_ref().or_else(|| Some(&context?.context.as_ref()?.cluster))?;
    let cluster = file.clusters.iter().find(|it| it.name == *name)?.cluster.as_ref()?;
    cluster.proxy_url.as_ref()?.parse().ok()
}

/// A proxy that the kubeconfig has `named` is used whatever `NO_PROXY` says. That of the environment
/// is not used for this machine, or for a cluster that `NO_PROXY` names.
pub(super) fn choose(config: &Config, named: Option<Uri>) -> Option<Uri> {
    let cluster = &config.cluster_url;
    let is_local = matches!(cluster.host(), Some("localhost" | "127.0.0.1" | "[::1]"));
    let is_exempt = is_local || Matcher::from_env().intercept(cluster).is_none();
    named.or_else(|| config.proxy_url.clone().filter(|_| !is_exempt))
}
