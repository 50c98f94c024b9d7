//! Finds the cluster of a command in the way of kubectl.

use super::{
    KubeSession,
    exit::print_progress,
    names::{self, CommandEffect, FoundGroup},
    proxy, screen,
    session::in_words,
};
use kube::{
    Client,
    config::{Config, KubeConfigOptions, Kubeconfig},
};
use std::{env, path::PathBuf, process::Command, time::Duration};

/// Time limit for connecting to the API server.
const API_CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The cluster and the namespace, as for kubectl.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "kubectl options")]
pub struct Cluster {
    /// Namespace of the group; defaults to the context's
    #[arg(short, long, value_name = "NAME")]
    namespace: Option<String>,
    /// Kubeconfig context to use
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// Kubeconfig file; defaults to $KUBECONFIG or ~/.kube/config
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<String>,
    /// Kubeconfig cluster to use
    #[arg(long, value_name = "NAME")]
    cluster: Option<String>,
    /// Kubeconfig user to use
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// User or service account to impersonate
    #[arg(long = "as", value_name = "NAME")]
    as_user: Option<String>,
    /// Group to impersonate; repeatable
    #[arg(long, value_name = "NAME", requires = "as_user")]
    as_group: Vec<String>,
    /// Timeout for API server requests; 0 means none
    #[arg(long, value_name = "TIME", default_value = "20s", value_parser = time_limit)]
    request_timeout: Duration,
}

pub(super) fn time_limit(text: &str) -> Result<Duration, &'static str> {
    let with_unit = || text.parse::<jiff::SignedDuration>().ok()?.try_into().ok();
    let in_seconds = text.parse().ok().map(Duration::from_secs);
    in_seconds.or_else(with_unit).ok_or("expected a duration such as 30s or 2m")
}

impl Cluster {
    /// The namespace on the command line.
    pub fn named_namespace(&self) -> Option<&str> {
        self.namespace.as_deref()
    }

    /// Does some work in the namespace. An error names the context.
    pub fn with<T, F: Future<Output = Result<T, String>>>(
        &self,
        work: impl FnOnce(KubeSession) -> F,
    ) -> Result<T, String> {
        screen::set_kubectl_options(&self.options());
        let kubeconfig = self.read_kubeconfig()?;
        let context = self.context.clone().or_else(|| kubeconfig.as_ref()?.current_context.clone());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(in_words)?;
        let answer = runtime.block_on(async { work(self.session(kubeconfig).await?).await });
        // A name lookup that hangs must not delay the exit.
        runtime.shutdown_timeout(Duration::from_millis(100));
        answer.map_err(|error| {
            context.map(|context| format!("context {context}: {error}")).unwrap_or(error)
        })
    }

    /// The same for the group to which `argument` resolves. Prints a note first if that has another
    /// name, or is not online.
    pub fn with_group<T>(
        &self,
        argument: &str,
        effect: CommandEffect,
        work: impl AsyncFnOnce(KubeSession, &str) -> Result<T, String>,
    ) -> Result<T, String> {
        self.with(async |session| {
            let FoundGroup { name, note } = names::group(&session, argument, effect).await?;
            note.iter().for_each(|note| print_progress(note));
            work(session, &name).await
        })
    }

    /// Merges those of the files that exist. `None`: there is none, and the command runs in a pod.
    fn read_kubeconfig(&self) -> Result<Option<Kubeconfig>, String> {
        let paths: Vec<PathBuf> = match (&self.kubeconfig, env::var_os("KUBECONFIG")) {
            (Some(file), _) => vec![file.into()],
            (None, Some(list)) if !list.is_empty() => env::split_paths(&list).collect(),
            (None, _) => vec![env::home_dir().unwrap_or_default().join(".kube/config")],
        };
        let mut merged: Option<Kubeconfig> = None;
        for path in paths.iter().filter(|path| !matches!(path.try_exists(), Ok(false))) {
            let next = Kubeconfig::read_from(path).and_then(|mut next| {
                next.current_context.take_if(|name| name.is_empty());
                merged.unwrap_or_default().merge(next)
            });
            merged =
                Some(next.map_err(|error| format!("{}: {}", path.display(), in_words(error)))?);
        }
        let needs_file = [&self.kubeconfig, &self.context, &self.cluster, &self.user]
            .into_iter()
            .any(Option::is_some);
        if merged.is_none() && (needs_file || env::var_os("KUBERNETES_SERVICE_HOST").is_none()) {
            let paths: Vec<_> = paths.iter().map(|path| path.to_string_lossy()).collect();
            return Err(format!("no kubeconfig at {}; pass --kubeconfig", paths.join(" or ")));
        }
        Ok(merged)
    }

    async fn session(&self, kubeconfig: Option<Kubeconfig>) -> Result<KubeSession, String> {
        let options = KubeConfigOptions {
            context: self.context.clone(),
            cluster: self.cluster.clone(),
            user: self.user.clone(),
        };
        let named_proxy = kubeconfig.as_ref().and_then(|file| proxy::named_in(file, &options));
        let mut config = match kubeconfig {
            Some(file) => Config::from_custom_kubeconfig(file, &options).await.map_err(in_words)?,
            None => Config::incluster().map_err(in_words)?,
        };
        if self.as_user.is_some() {
            config.auth_info.impersonate = self.as_user.clone();
            config.auth_info.impersonate_groups = Some(self.as_group.clone());
        }
        config.proxy_url = proxy::choose(&config, named_proxy);
        // A repeated request could be carried out twice.
        config.default_retry = false;
        config.connect_timeout = Some(API_CONNECT_TIMEOUT);
        config.read_timeout = Some(self.request_timeout).filter(|limit| !limit.is_zero());
        let namespace = self.namespace.clone().unwrap_or_else(|| config.default_namespace.clone());
        Ok(KubeSession { client: Client::try_from(config).map_err(in_words)?, namespace })
    }

    /// The options with which kubectl reaches the same cluster as the same user.
    fn options(&self) -> Vec<String> {
        let all = [
            ("kubeconfig", self.kubeconfig.as_slice()),
            ("context", self.context.as_slice()),
            ("cluster", self.cluster.as_slice()),
            ("user", self.user.as_slice()),
            ("as", self.as_user.as_slice()),
            ("as-group", self.as_group.as_slice()),
        ];
        all.into_iter()
            .flat_map(|(name, values)| values.iter().map(move |value| format!("--{name}={value}")))
            .collect()
    }

    /// A call of kubectl for the same cluster, without its arguments.
    pub fn kubectl(&self, namespace: &str) -> Command {
        let mut command = Command::new("kubectl");
        command.args(["--namespace", namespace]).args(self.options());
        command
    }
}
