//! An S3 server for backups: versitygw in a pod, with a private certificate authority.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use serde_json::json;

use crate::error::{AtPath as _, Error, Result};
use crate::layout::Layout;
use crate::progress::Progress;
use crate::shell::{self, Look};
use crate::{binaries, cluster, images, kubectl, pki};

pub(crate) const NAMESPACE: &str = "store";
const HOST: &str = "s3.store.svc";
const SECRET: &str = "shop-backups";
/// Keys of Amazon have `/` and `+`, too.
const KEY: [(&str, &str); 2] =
    [("accessKeyId", "LAB"), ("secretAccessKey", "key/of+TheLab0123456789")];

/// Builds the server, unless it is there. Tests cannot, because the lab's network leads nowhere.
pub(crate) fn program(progress: Progress) -> Result<PathBuf> {
    Ok(binaries::of_a_cluster(progress)?.with(&["s3"], progress)?.program("s3"))
}

/// Starts the server unless it runs, and gives a namespace the Secret for it. Returns the `store`
/// for a spec.
pub(crate) fn offer(layout: &Layout, namespace: &str, progress: Progress) -> Result<String> {
    let directory = layout.pki().join("store");
    pki::make_private(&directory, HOST)?;
    let secret = |namespace: &str, name: &str, files: &[&str]| {
        let mut data = BTreeMap::from(KEY.map(|(name, text)| (name, text.to_owned())));
        for file in files {
            data.insert(file, fs::read_to_string(directory.join(file)).at(&directory)?);
        }
        let metadata = json!({"name": name, "namespace": namespace});
        let secret =
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data});
        let namespace =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}});
        kubectl::apply(layout, &format!("{namespace}\n{secret}"))
    };
    if kubectl::output(layout, &["get", "pod/s3", "--namespace", NAMESPACE, "--ignore-not-found"])?
        .is_empty()
    {
        secret(NAMESPACE, "s3", &["tls.crt", "tls.key"])?;
        cluster::load(layout, &images::store(&program(progress)?)?, progress)?;
        // A new namespace takes no pod until it has its service account.
        shell::wait_until(30, "the pod of the S3 server to be accepted", || {
            let applied = kubectl::apply(layout, include_str!("../config/store.yaml"));
            Ok(Look::when(applied.is_ok(), format!("{applied:?}")))
        })?;
    }
    kubectl::output(
        layout,
        &["wait", "pod/s3", "--namespace", NAMESPACE, "--for=condition=Ready", "--timeout=90s"],
    )?;
    secret(namespace, SECRET, &["ca.crt"])?;
    Ok(format!("{{endpoint: \"{HOST}:9000\", bucket: backups, secretName: {SECRET}}}"))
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
