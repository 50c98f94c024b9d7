//! The manifest of the Secret with logins and jobs, and its file.

use crate::{api, model::managed::ImportedObjects, sql::managed::imported};
use k8s_openapi::{ByteString, api::core::v1};
use kube::api::ObjectMeta;
use serde_json::json;
use std::{
    fs,
    io::{self, Write as _},
    path::Path,
};

const HEAD: &str = "# From kubectl quorate assess. It holds password hashes: do not commit it.\n";
/// The limit of Kubernetes, in bytes.
const MAX_SECRET_BYTES: usize = 1 << 20;

pub fn manifest(
    name: String,
    namespace: Option<String>,
    objects: ImportedObjects,
) -> Result<String, String> {
    let data = imported::encode(objects);
    if data.values().map(String::len).sum::<usize>() > MAX_SECRET_BYTES {
        return Err(
            "the logins and jobs exceed the 1 MiB of a Secret. To fix: move long job steps into \
             procedures, or leave out --server-objects and copy them with another tool"
                .into(),
        );
    }
    let secret = v1::Secret {
        metadata: ObjectMeta { name: Some(name), namespace, ..ObjectMeta::default() },
        data: Some(data.into_iter().map(|(key, text)| (key, ByteString(text.into()))).collect()),
        ..v1::Secret::default()
    };
    Ok(format!("{HEAD}{}", api::to_yaml(&json!(secret)).map_err(|error| error.to_string())?))
}

/// Only its owner may read the file. It replaces none but an earlier one of its kind.
pub fn write(file: &Path, manifest: &str) -> Result<(), String> {
    let replace = || {
        let is_earlier = || fs::read(file).is_ok_and(|it| it.starts_with(HEAD.as_bytes()));
        if fs::symlink_metadata(file).is_ok_and(|it| !it.is_file() || !is_earlier()) {
            return Err(io::Error::other("it exists, and is not from this command"));
        }
        let new = file.with_added_extension(std::process::id().to_string());
        let mut options = fs::File::options();
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let written =
            options.write(true).create_new(true).open(&new)?.write_all(manifest.as_bytes());
        written.and_then(|()| fs::rename(&new, file)).inspect_err(|_| drop(fs::remove_file(&new)))
    };
    replace().map_err(|error| {
        format!("cannot write {}: {error}. To fix: choose another file", file.display())
    })
}
