//! Builds container images without a container engine. Each has one layer. The archive is an OCI
//! image layout and has the manifest of `docker save` as well, so that containerd, kind, Docker and
//! skopeo read it.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::json;

use crate::archive::{Tar, gzip, sha256};
use crate::binaries::{self, Binaries};
use crate::cargo::{Build, Linked, Profile};
use crate::error::{AtPath as _, Error, Result};
use crate::progress::Progress;
use crate::{contents, packages, shell};

/// The name that `deploy/` uses.
pub(crate) const QUORATE: &str = "quorate:dev";
pub(crate) const STANDIN: &str = "lab.local/sqlservr:dev";
/// The stand-in as the next cumulative update, for tests and a demo of updates.
pub(crate) const NEWER: &str = "lab.local/sqlservr:next";
const NEWER_VERSION: &str = "STANDIN_VERSION=16.0.4255.1";
/// The stand-in as the next major version.
pub(crate) const NEXT_MAJOR: &str = "lab.local/sqlservr:2025";
const NEXT_MAJOR_VERSION: &str = "STANDIN_VERSION=17.0.1000.7";
pub(crate) const LAB: &str = "lab.local/lab:dev";
/// On real instances, FAILOVER was seen to take 1 to 3 s, and the stories draw a time from this
/// range. The lab uses the middle, because its tests measure Quorate and not chance.
pub(crate) const FAILOVER_TAKES: Duration = Duration::from_secs(2);
/// The scripts at the first start of a newer version take minutes on real instances. The lab shows
/// them for a moment.
const SCRIPTS: &str = "STANDIN_UPGRADE_TAKES=5000";
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
/// The user of SQL Server's own image. The other images use it, too. Images name it as a number,
/// because Kubernetes cannot tell from a name that it is not root.
const USER: u64 = 10001;

/// The contents of one image.
struct Recipe<'a> {
    /// The name with its tag.
    name: &'a str,
    binary: &'a Path,
    /// Path of the binary in the image, without the leading slash.
    path: &'a str,
    /// What follows the binary on its command line.
    arguments: &'a [&'a str],
    /// Directories to which the user of the image may write.
    writable: &'a [&'a str],
    /// Further programs: their path in the image, and on this machine.
    tools: &'a [(&'a str, PathBuf)],
    /// Further files: their path and their text.
    texts: &'a [(&'a str, String)],
    /// Only images for users are compressed. It takes seconds.
    compressed: bool,
}

impl<'a> Recipe<'a> {
    /// An image with one program, and nothing else.
    fn new(name: &'a str, binary: &'a Path, path: &'a str) -> Self {
        Self {
            name,
            binary,
            path,
            arguments: &[],
            writable: &[],
            tools: &[],
            texts: &[],
            compressed: false,
        }
    }
}

/// Archives of the images without which no pod can run.
pub(crate) fn base(binaries: &Binaries, progress: Progress) -> Result<[PathBuf; 2]> {
    let init = packages::pause(progress)?;
    let pause = Recipe { arguments: &["-P"], ..Recipe::new("lab.local/pause:1", &init, "pause") };
    let coredns = binaries.program("coredns");
    let dns = Recipe::new("lab.local/coredns:1", &coredns, "coredns");
    let cache = binaries::cache()?;
    Ok([archive(&pause, &cache)?, archive(&dns, &cache)?])
}

/// The archive of the image of the S3 server.
pub(crate) fn store(program: &Path) -> Result<PathBuf> {
    archive(&Recipe::new("lab.local/s3:1", program, "s3"), &binaries::cache()?)
}

/// The archive of an image with Debian's exporter, for `deploy/examples/exporter.yaml`.
pub(crate) fn exporter(progress: Progress) -> Result<PathBuf> {
    let name = "prometheus-sql-exporter";
    let program = packages::program(name, name, progress)?;
    with_libraries("lab.local/sql-exporter:1", &program, "sql_exporter", &[])
}

/// The archive of an image with this machine's Node.js, and the scripts in Azurite's folder.
pub(crate) fn azurite(folder: &Path) -> Result<PathBuf> {
    let scripts = |folder: &Path| {
        let filter = ["-type", "f", "-regex", r".*\.[cm]?js\(on\)?", "-printf", r"%P\n"];
        shell::output(Command::new("find").arg("-L").arg(folder).args(filter))
    };
    let mut files = BTreeMap::new();
    // Debian keeps parts of Node.js itself in the second one.
    for (from, to) in [(folder, "azurite"), (Path::new("/usr/share/nodejs"), "usr/share/nodejs")] {
        if from.exists() {
            files.extend(
                scripts(from)?.lines().map(|file| (format!("{to}/{file}"), from.join(file))),
            );
        }
    }
    let files: Vec<_> = files.iter().map(|(to, from)| (to.as_str(), from.clone())).collect();
    let node = shell::output(Command::new("node").args(["--print", "process.execPath"]))?;
    with_libraries("lab.local/azurite:1", Path::new(node.trim()), "node", &files)
}

/// The archive of the image `quorate:TAG` with another build of the operator.
pub(crate) fn other_operator(tag: &str, program: &Path) -> Result<PathBuf> {
    with_libraries(&format!("quorate:{tag}"), program, "usr/local/bin/quorate", &[])
}

/// The archive of an image with a program at `path`, and the shared libraries that it needs.
fn with_libraries(
    name: &str,
    program: &Path,
    path: &str,
    files: &[(&str, PathBuf)],
) -> Result<PathBuf> {
    let needed = shell::output(Command::new("ldd").arg(program))?;
    let libraries: Vec<_> = needed.lines().filter_map(library).collect();
    let libraries = libraries.iter().map(|(to, from)| (to.as_str(), from.clone()));
    let tools: Vec<_> = libraries.chain(files.iter().cloned()).collect();
    archive(&Recipe { tools: &tools, ..Recipe::new(name, program, path) }, &binaries::cache()?)
}

/// For a line of `ldd`: where the file belongs in an image, and where it is on this machine.
///
/// The machine may find a library through `ld.so.conf`. An image has only the standard folders.
fn library(line: &str) -> Option<(String, PathBuf)> {
    match line.split_whitespace().collect::<Vec<_>>().as_slice() {
        [name, "=>", path, _] => Some((format!("lib/x86_64-linux-gnu/{name}"), path.into())),
        [loader, _] => Some((loader.strip_prefix('/')?.into(), loader.into())),
        _ => None,
    }
}

/// Builds the programs of this tree, which are static, and their images.
pub(crate) fn workspace(profile: Profile, progress: Progress) -> Result<Vec<PathBuf>> {
    let cache = binaries::cache()?;
    let directory = cache.join("programs");
    fs::create_dir_all(&directory).at(&directory)?;
    let build = Build::of_the_copy(progress)?;
    let [quorate, standin, lab] = build.programs(profile, &directory, progress)?;
    // SQL Server's own image has these, too. sqlcmd needs the loader, but no library.
    let loader = "lib64/ld-linux-x86-64.so.2";
    let tools = [
        ("bin/sh", packages::busybox(progress)?),
        ("opt/mssql-tools18/bin/sqlcmd", binaries::packaged(progress)?.program("sqlcmd")),
        (loader, Path::new("/").join(loader)),
    ];
    let server = |name| Recipe {
        writable: &["var/opt/mssql"],
        tools: &tools,
        ..Recipe::new(name, &standin, "opt/mssql/bin/sqlservr")
    };
    [
        Recipe::new(QUORATE, &quorate, "usr/local/bin/quorate"),
        server(STANDIN),
        server(NEWER),
        server(NEXT_MAJOR),
        Recipe { writable: &["data"], ..Recipe::new(LAB, &lab, "lab") },
    ]
    .iter()
    .map(|recipe| archive(recipe, &cache))
    .collect()
}

/// A program in the images that were built last: `quorate` or `lab`.
pub(crate) fn program(name: &str) -> Result<PathBuf> {
    Ok(binaries::cache()?.join("programs").join(name))
}

/// Writes the operator's image to a file for `kind load image-archive` or `docker load`.
pub(crate) fn write(file: &Path, progress: Progress) -> Result<()> {
    release(QUORATE, file, progress)?;
    progress.say(format!("{QUORATE} is in {}", file.display()));
    Ok(())
}

/// Writes the image of a release to a file. Returns the digest by which a registry will know it.
pub(crate) fn release(name: &str, file: &Path, progress: Progress) -> Result<String> {
    let program = Build::of_the_tree()?.production(Linked::Statically, progress)?;
    // Scanners find nothing in a static program, but they read a list that lies in its image.
    let texts = [
        ("licenses/LICENSES.txt", contents::licenses()?),
        ("licenses/quorate.cdx.json", contents::list(split(name).1)?),
    ];
    let recipe = Recipe {
        texts: &texts,
        compressed: true,
        ..Recipe::new(name, &program, "usr/local/bin/quorate")
    };
    let (archive, digest) = packed(&recipe)?;
    fs::write(file, archive).at(file)?;
    Ok(digest)
}

/// Returns the name of the image in an archive. Fails if the file is not an archive of an image.
pub(crate) fn name_of(file: &Path) -> Result<String> {
    let wrong =
        |why: &str| Error::refused(format!("{} is not an image archive: {why}", file.display()));
    let mut archive = tar::Archive::new(File::open(file).at(file)?);
    for entry in archive.entries().map_err(|error| wrong(&error.to_string()))? {
        let mut entry = entry.map_err(|error| wrong(&error.to_string()))?;
        if entry.path().is_ok_and(|path| path.ends_with("manifest.json")) {
            let mut text = String::new();
            entry.read_to_string(&mut text).map_err(|error| wrong(&error.to_string()))?;
            let manifest: serde_json::Value =
                serde_json::from_str(&text).map_err(|error| wrong(&error.to_string()))?;
            return match manifest.pointer("/0/RepoTags/0").and_then(|name| name.as_str()) {
                Some(name) => Ok(name.to_owned()),
                None => {
                    Err(wrong("it has no name; give one with `docker tag` before `docker save`"))
                }
            };
        }
    }
    Err(wrong("there is no manifest.json in it"))
}

/// Copies an archive to the cache under the hash of its content, so that a changed archive with the
/// same name is loaded again.
pub(crate) fn into_cache(file: &Path) -> Result<PathBuf> {
    let images = binaries::cache()?.join("images");
    if file.parent() == Some(images.as_path()) {
        return Ok(file.to_path_buf());
    }
    fs::create_dir_all(&images).at(&images)?;
    let digest: String = sha256(&fs::read(file).at(file)?).chars().take(16).collect();
    let copy = images.join(format!("loaded-{digest}.tar"));
    if !copy.exists() {
        let partial = copy.with_extension(format!("partial{}", std::process::id()));
        fs::copy(file, &partial).at(file)?;
        fs::rename(&partial, &copy).at(&copy)?;
    }
    Ok(copy)
}

/// Writes the archive of an image to the cache.
fn archive(recipe: &Recipe<'_>, cache: &Path) -> Result<PathBuf> {
    let images = cache.join("images");
    fs::create_dir_all(&images).at(&images)?;
    let (archive, digest) = packed(recipe)?;
    let digest: String = digest.chars().skip("sha256:".len()).take(16).collect();
    let file = images.join(format!("{}-{digest}.tar", recipe.name.replace(['/', ':'], "-")));
    if !file.exists() {
        let partial = file.with_extension(format!("partial{}", std::process::id()));
        fs::write(&partial, archive).at(&partial)?;
        fs::rename(&partial, &file).at(&file)?;
    }
    Ok(file)
}

/// A part of an image, stored under its hash.
struct Blob<'a> {
    kind: &'static str,
    bytes: &'a [u8],
}

impl Blob<'_> {
    fn digest(&self) -> String {
        format!("sha256:{}", sha256(self.bytes))
    }

    fn path(&self) -> String {
        format!("blobs/sha256/{}", sha256(self.bytes))
    }

    /// How other parts refer to this one.
    fn descriptor(&self) -> serde_json::Value {
        json!({"mediaType": self.kind, "digest": self.digest(), "size": self.bytes.len()})
    }
}

/// The archive of an image, and the digest by which a registry knows it.
fn packed(recipe: &Recipe<'_>) -> Result<(Vec<u8>, String)> {
    let binary = fs::read(recipe.binary).at(recipe.binary)?;
    let layer = layer(recipe, &binary)?;
    let unpacked = format!("sha256:{}", sha256(&layer));
    let layer = match recipe.compressed {
        true => Blob { kind: "application/vnd.oci.image.layer.v1.tar+gzip", bytes: &gzip(&layer)? },
        false => Blob { kind: "application/vnd.oci.image.layer.v1.tar", bytes: &layer },
    };
    let even = format!("STANDIN_FAILOVER_TAKES={}", FAILOVER_TAKES.as_millis());
    let mut variables = vec!["PATH=/usr/local/bin:/bin:/opt/mssql/bin:/"];
    variables.extend(
        [even.as_str(), SCRIPTS]
            .into_iter()
            .filter(|_| [STANDIN, NEWER, NEXT_MAJOR].contains(&recipe.name)),
    );
    variables.extend((recipe.name == NEWER).then_some(NEWER_VERSION));
    variables.extend((recipe.name == NEXT_MAJOR).then_some(NEXT_MAJOR_VERSION));
    let program = format!("/{}", recipe.path);
    let entrypoint = [&[program.as_str()], recipe.arguments].concat();
    let config = json!({
        "architecture": "amd64",
        "os": "linux",
        "created": "1970-01-01T00:00:00Z",
        "config": {
            "Entrypoint": entrypoint,
            "User": format!("{USER}:{USER}"),
            "WorkingDir": "/",
            "Env": variables,
            "Labels": {
                "org.opencontainers.image.title": recipe.path.rsplit('/').next(),
                "org.opencontainers.image.version": split(recipe.name).1,
            },
        },
        "rootfs": {"type": "layers", "diff_ids": [unpacked]},
        "history": [{"created": "1970-01-01T00:00:00Z", "created_by": "lab"}],
    })
    .to_string();
    let config =
        Blob { kind: "application/vnd.oci.image.config.v1+json", bytes: config.as_bytes() };
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": MANIFEST,
        "config": config.descriptor(),
        "layers": [layer.descriptor()],
    })
    .to_string();
    let manifest = Blob { kind: MANIFEST, bytes: manifest.as_bytes() };
    let index = index(recipe.name, &manifest);
    let docker =
        json!([{"Config": config.path(), "RepoTags": [recipe.name], "Layers": [layer.path()]}])
            .to_string();

    let mut whole = Tar::new();
    whole.file("oci-layout", br#"{"imageLayoutVersion":"1.0.0"}"#, 0o644)?;
    whole.file("index.json", index.as_bytes(), 0o644)?;
    whole.file("manifest.json", docker.as_bytes(), 0o644)?;
    for blob in [&manifest, &config, &layer] {
        whole.file(&blob.path(), blob.bytes, 0o644)?;
    }
    Ok((whole.finish()?, manifest.digest()))
}

/// Repository and tag in the name of an image.
fn split(name: &str) -> (&str, &str) {
    name.rsplit_once(':').unwrap_or((name, "latest"))
}

/// Lists an image under its tag and under its digest. A node that has loaded it then finds it by
/// either one.
fn index(name: &str, manifest: &Blob<'_>) -> String {
    let name = full_name(name);
    let (repository, tag) = split(&name);
    let names = [
        json!({"io.containerd.image.name": name, "org.opencontainers.image.ref.name": tag}),
        json!({"io.containerd.image.name": format!("{repository}@{}", manifest.digest())}),
    ];
    let manifests = names.map(|annotations| {
        json!({
            "mediaType": MANIFEST,
            "digest": manifest.digest(),
            "size": manifest.bytes.len(),
            "platform": {"architecture": "amd64", "os": "linux"},
            "annotations": annotations,
        })
    });
    json!({"schemaVersion": 2, "manifests": manifests}).to_string()
}

/// The name under which containerd stores an image. Kubernetes uses the same one, also if a pod has
/// the short name.
fn full_name(name: &str) -> String {
    match name.split_once('/') {
        Some((host, _)) if host.contains(['.', ':']) || host == "localhost" => name.into(),
        Some(_) => format!("docker.io/{name}"),
        None => format!("docker.io/library/{name}"),
    }
}

fn layer(recipe: &Recipe<'_>, binary: &[u8]) -> Result<Vec<u8>> {
    let mut layer = Tar::new();
    // Parent directories come before their children. Each occurs once, and the order is always the
    // same.
    let mut directories: BTreeMap<String, (u32, u64)> = BTreeMap::new();
    let mut with_parents = |path: &str, mode: u32, owner: u64| {
        for parent in
            Path::new(path).ancestors().skip(1).filter(|parent| !parent.as_os_str().is_empty())
        {
            directories.entry(parent.to_string_lossy().into_owned()).or_insert((0o755, 0));
        }
        directories.insert(path.to_owned(), (mode, owner));
    };
    with_parents("etc", 0o755, 0);
    with_parents("tmp", 0o1777, 0);
    for path in recipe.writable {
        with_parents(path, 0o770, USER);
    }
    let others = recipe
        .tools
        .iter()
        .map(|(path, _)| *path)
        .chain(recipe.texts.iter().map(|(path, _)| *path));
    for (parent, _) in others.chain([recipe.path]).filter_map(|path| path.rsplit_once('/')) {
        with_parents(parent, 0o755, 0);
    }
    for (path, (mode, owner)) in &directories {
        layer.directory(path, *mode, *owner)?;
    }
    let passwd = format!("root:x:0:0::/:/\nmssql:x:{USER}:{USER}::/:/\n");
    layer.file("etc/passwd", passwd.as_bytes(), 0o644)?;
    layer.file("etc/group", format!("root:x:0:\nmssql:x:{USER}:\n").as_bytes(), 0o644)?;
    for (path, text) in recipe.texts {
        layer.file(path, text.as_bytes(), 0o644)?;
    }
    layer.file(recipe.path, binary, 0o755)?;
    for (path, tool) in recipe.tools {
        layer.file(path, &fs::read(tool).at(tool)?, 0o755)?;
    }
    layer.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recipe(binary: &Path) -> Recipe<'_> {
        Recipe {
            writable: &["var/opt/mssql"],
            ..Recipe::new(STANDIN, binary, "opt/mssql/bin/sqlservr")
        }
    }

    #[test]
    fn a_layer_holds_parents_first_and_is_the_same_every_time() {
        let recipe = recipe(Path::new("unused"));
        let bytes = layer(&recipe, b"program").unwrap();
        assert_eq!(bytes, layer(&recipe, b"program").unwrap());
        assert_ne!(bytes, layer(&recipe, b"other").unwrap());
        let mut archive = tar::Archive::new(bytes.as_slice());
        let seen: Vec<(String, u32, u64)> = archive
            .entries()
            .unwrap()
            .map(|entry| {
                let entry = entry.unwrap();
                let header = entry.header();
                let path = entry.path().unwrap().to_string_lossy().into_owned();
                (path, header.mode().unwrap(), header.uid().unwrap())
            })
            .collect();
        let paths: Vec<&str> = seen.iter().map(|(path, ..)| path.as_str()).collect();
        let place = |path: &str| paths.iter().position(|seen| *seen == path).unwrap();
        assert!(place("opt/") < place("opt/mssql/"));
        assert!(place("opt/mssql/bin/") < place("opt/mssql/bin/sqlservr"));
        assert!(seen.contains(&("var/opt/mssql/".to_owned(), 0o770, USER)));
        assert!(seen.contains(&("opt/mssql/bin/sqlservr".to_owned(), 0o755, 0)));
        assert!(paths.contains(&"etc/passwd"));
    }

    #[test]
    fn an_archive_says_its_name_and_anything_else_is_refused() {
        let directory =
            std::env::temp_dir().join(format!("quorate-lab-image-{}", std::process::id()));
        fs::create_dir_all(&directory).unwrap();
        let binary = directory.join("binary");
        fs::write(&binary, b"program").unwrap();
        let file = archive(&recipe(&binary), &directory).unwrap();
        assert_eq!(name_of(&file).unwrap(), STANDIN);
        assert!(name_of(&binary).unwrap_err().to_string().contains("not an image archive"));
        assert!(name_of(&directory.join("absent")).unwrap_err().to_string().contains("absent"));
        fs::remove_dir_all(&directory).unwrap();
    }
}
