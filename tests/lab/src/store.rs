//! Servers for backups: versitygw (S3) or Azurite in a pod, with a private certificate authority.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::json;

use crate::error::{AtPath as _, Error, Result};
use crate::layout::Layout;
use crate::progress::Progress;
use crate::shell::{self, Look};
use crate::{cluster, drivers, go, images, install, kubectl, pki};

pub(crate) const NAMESPACE: &str = "store";
const HOST: &str = "s3.store.svc";
const AZURE_HOST: &str = "shop.store.svc";
const SECRET: &str = "shop-backups";
/// Keys of Amazon have `/` and `+`, too.
const KEY: [(&str, &str); 2] =
    [("accessKeyId", "LAB"), ("secretAccessKey", "key/of+TheLab0123456789")];

/// The versions of the S3 server, of which there is no ready-made package.
const SOURCE: [(&str, &str); 2] = [
    ("go.mod", include_str!("../programs/go.mod")),
    ("go.sum", include_str!("../programs/go.sum")),
];

/// Builds the server, unless it is there. Tests cannot, because the lab's network leads nowhere.
pub(crate) fn program(progress: Progress) -> Result<PathBuf> {
    let folder = install::once("s3", &SOURCE.map(|(_, text)| text).concat(), |folder| {
        SOURCE.iter().try_for_each(|(name, text)| fs::write(folder.join(name), text).at(folder))?;
        progress.say("building the S3 server");
        let mut command = go::command_for("tool", folder, &["build", "-ldflags=-s -w", "-o=s3"]);
        install::download(&mut command, folder, "building the S3 server", progress)
    })?;
    Ok(folder.join("s3"))
}

/// Starts the cluster, and builds the server for it.
pub(crate) fn with_cluster(layout: &Layout, progress: Progress) -> Result<()> {
    program(progress)?;
    cluster::up(layout, progress)
}

/// Starts the server unless it runs, and gives a namespace the Secret for it. Returns the `store`
/// for a spec.
pub(crate) fn offer(layout: &Layout, namespace: &str, progress: Progress) -> Result<String> {
    let directory = layout.pki().join("store");
    pki::make_private(&directory, HOST)?;
    secret(layout, (NAMESPACE, "s3"), &KEY, &directory, &["tls.crt", "tls.key"])?;
    let image = || images::store(&program(progress)?);
    start(layout, "pod/s3", image, include_str!("../config/store.yaml"), progress)?;
    secret(layout, (namespace, SECRET), &KEY, &directory, &["ca.crt"])?;
    Ok(format!("{{endpoint: \"{HOST}:9000\", bucket: backups, secretName: {SECRET}}}"))
}

/// That `store`, as JSON.
pub(crate) fn spec() -> serde_json::Value {
    json!({"endpoint": format!("{HOST}:9000"), "bucket": "backups", "secretName": SECRET})
}

/// The same as [`offer`] with Azurite.
pub(crate) fn offer_azure(layout: &Layout, namespace: &str, progress: Progress) -> Result<String> {
    let directory = layout.pki().join("azurite");
    pki::make_private(&directory, AZURE_HOST)?;
    secret(layout, (NAMESPACE, "azurite"), &[], &directory, &["tls.crt", "tls.key"])?;
    let image = || images::azurite(&drivers::azurite(progress)?);
    start(layout, "pod/azurite", image, include_str!("../config/azurite.yaml"), progress)?;
    let log = kubectl::output(layout, &["logs", "pod/azurite", "--namespace", NAMESPACE])?;
    let token = log.split_whitespace().find(|word| word.contains("sig="));
    let token = token.ok_or_else(|| Error::refused(format!("Azurite printed no token: {log}")))?;
    secret(layout, (namespace, "shop-sas"), &[("sasToken", token)], &directory, &["ca.crt"])?;
    Ok(format!(
        "{{provider: AzureBlob, endpoint: {AZURE_HOST}, bucket: backups, secretName: shop-sas}}"
    ))
}

/// Applies a Secret and its namespace.
fn secret(
    layout: &Layout,
    (namespace, name): (&str, &str),
    values: &[(&str, &str)],
    directory: &Path,
    files: &[&str],
) -> Result<()> {
    let mut data: BTreeMap<_, _> =
        values.iter().map(|&(key, text)| (key, text.to_owned())).collect();
    for file in files {
        data.insert(file, fs::read_to_string(directory.join(file)).at(directory)?);
    }
    let metadata = json!({"name": name, "namespace": namespace});
    let secret =
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data});
    let namespace =
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}});
    kubectl::apply(layout, &format!("{namespace}\n{secret}"))?;
    Ok(())
}

fn start(
    layout: &Layout,
    pod: &str,
    image: impl FnOnce() -> Result<PathBuf>,
    manifest: &str,
    progress: Progress,
) -> Result<()> {
    if kubectl::output(layout, &["get", pod, "--namespace", NAMESPACE, "--ignore-not-found"])?
        .is_empty()
    {
        cluster::load(layout, &image()?, progress)?;
        // A new namespace takes no pod until it has its service account.
        shell::wait_until(30, &format!("{pod} to be accepted"), || {
            let applied = kubectl::apply(layout, manifest);
            Ok(Look::when(applied.is_ok(), format!("{applied:?}")))
        })?;
    }
    let ready = ["wait", pod, "--namespace", NAMESPACE, "--for=condition=Ready", "--timeout=90s"];
    kubectl::output(layout, &ready).map(drop)
}

/// The bucket, as BACKUP names it.
pub(crate) fn url() -> String {
    format!("s3://{HOST}:9000/backups")
}

/// The statement that lets a SQL Server use the bucket.
pub(crate) fn credential() -> String {
    let key = KEY.map(|(_, text)| text).join(":");
    format!("CREATE CREDENTIAL [{}] WITH IDENTITY = N'S3 Access Key', SECRET = N'{key}'", url())
}

/// The folder on this machine that holds the bucket's files.
pub(crate) fn folder(layout: &Layout) -> Result<PathBuf> {
    let uid = kubectl::output(
        layout,
        &["get", "pod/s3", "-n", NAMESPACE, "-o=jsonpath={.metadata.uid}"],
    )?;
    let path = format!("kubelet/pods/{uid}/volumes/kubernetes.io~empty-dir/data/buckets/backups");
    let mut folders = layout.region().nodes().map(|node| layout.node(node).join(&path));
    folders.find(|it| it.exists()).ok_or_else(|| Error::refused("no node has the bucket"))
}
