//! Writes the folder of a release. Nothing is published: the digest of the image is known before
//! anybody pushes it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use crate::archive::sha256;
use crate::binaries::{self, Binaries};
use crate::cargo::{Build, Linked};
use crate::error::{AtPath as _, Error, Result};
use crate::plugin::{self, Program};
use crate::progress::Progress;
use crate::{contents, images, questions, shell};

/// Manifests, the folders in `deploy/` from which they are made, and their first line.
const MANIFESTS: [(&str, &str, &str); 5] = [
    ("install.yaml", "", "kubectl apply --server-side -f install.yaml"),
    (
        "install-namespaced.yaml",
        "namespaced",
        "Quorate for one namespace: put yours in place of shop (three times), then kubectl apply \
         --server-side -f install-namespaced.yaml",
    ),
    (
        "policies.yaml",
        "policies",
        "Who may do what with groups. Both installations have it already. To apply it alone: \
         kubectl apply --server-side -f policies.yaml",
    ),
    (
        "monitoring.yaml",
        "monitoring",
        "For the Prometheus operator: kubectl apply -f monitoring.yaml",
    ),
    (
        "argocd-cm.patch.yaml",
        "argocd",
        "Not for kubectl apply: kubectl patch configmap argocd-cm -n argocd --type merge \
         --patch-file argocd-cm.patch.yaml",
    ),
];

#[derive(Debug, Default, clap::Args)]
pub(crate) struct Release {
    /// For example 0.1.0
    pub(crate) version: String,
    /// Where the image will be published, without a tag: ghcr.io/NAME/quorate
    #[arg(long)]
    pub(crate) image: String,
    /// A folder that does not exist yet
    #[arg(long, default_value = "release")]
    pub(crate) folder: PathBuf,
    /// A plugin binary built elsewhere: darwin/arm64=FILE
    #[arg(long, value_name = "OS/ARCH=FILE")]
    pub(crate) plugin: Vec<Program>,
    /// Where the files will be published; without it there is no manifest for krew
    #[arg(long)]
    pub(crate) url: Option<String>,
    /// Leave out the questions for a real SQL Server, which are long to compile
    #[arg(long)]
    pub(crate) no_questions: bool,
}

impl Release {
    /// The archive of the image.
    pub(crate) fn archive(&self) -> PathBuf {
        self.folder.join(archive(&self.version))
    }
}

/// Writes the image, the manifests and the chart with the image by its digest, the plugin,
/// examples, and checksums.
pub(crate) fn write(release: &Release, progress: Progress) -> Result<()> {
    let Release { version, image: repository, folder, .. } = release;
    let is_word = |word: &str| {
        !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
    };
    if !is_word(version) || repository.rsplit('/').next().is_none_or(|name| !is_word(name)) {
        return Err(Error::refused("write a version such as 0.1.0, and an image without a tag"));
    }
    if folder.exists() {
        return Err(Error::refused(format!(
            "{} exists already; remove it, or name another --folder",
            folder.display()
        )));
    }
    let programs = binaries::packaged(progress)?;
    let partial = PathBuf::from(format!("{}.partial", folder.display()));
    let _ = fs::remove_dir_all(&partial);
    fs::create_dir_all(&partial).at(&partial)?;
    let name = format!("{repository}:{version}");
    let digest = images::release(&name, &partial.join(archive(version)), progress)?;
    let readme = partial.join("README.md");
    let compiler = shell::output(Command::new("rustc").arg("--version"))?;
    let built = format!("\nCompiled by {}.\n", compiler.trim());
    fs::write(&readme, about(version, repository, &digest) + &built).at(&readme)?;
    manifests(&programs, &partial, &format!("{name}@{digest}"))?;
    let deploy = binaries::workspace()?.join("deploy");
    copy_all(&deploy.join("examples"), &partial.join("examples"))?;
    for (source, target) in
        [("kind.yaml", "kind.yaml"), ("monitoring/dashboard.json", "dashboard.json")]
    {
        fs::copy(deploy.join(source), partial.join(target)).at(&partial)?;
    }
    let mut plugins = release.plugin.clone();
    if !plugins.iter().any(|plugin| plugin.os == "linux" && plugin.arch == "amd64") {
        let file = Build::of_the_tree()?.production(Linked::Dynamically, progress)?;
        plugins.push(Program { os: "linux".into(), arch: "amd64".into(), file });
    }
    let licenses = contents::licenses()?;
    plugin::write(&plugins, &licenses, version, release.url.as_deref(), &partial)?;
    for (file, text) in [
        (format!("quorate-{version}.cdx.json"), contents::list(version)?),
        ("LICENSES.txt".into(), licenses),
    ] {
        let path = partial.join(file);
        fs::write(&path, text).at(&path)?;
    }
    if !release.no_questions {
        questions::write(&partial, progress)?;
    }
    chart(&programs, &partial, version, repository, &digest)?;
    checksums(&partial)?;
    fs::rename(&partial, folder).at(folder)?;
    progress.say(format!("{name}@{digest} and its manifests are in {}", folder.display()));
    Ok(())
}

/// Compiles the program again from a copy of the source in another folder. It has to have the same
/// bytes.
pub(crate) fn reproduce(progress: Progress) -> Result<()> {
    let (tree, copy) = (binaries::workspace()?, binaries::cache()?.join("reproduced"));
    let _ = fs::remove_dir_all(&copy);
    fs::create_dir_all(&copy).at(&copy)?;
    let source =
        [".cargo", "Cargo.toml", "Cargo.lock", "rust-toolchain.toml", "src", "tests", "benches"];
    shell::output(
        Command::new("cp").arg("--recursive").args(source).arg(&copy).current_dir(&tree),
    )?;
    let checksum = |tree: PathBuf| -> Result<String> {
        let program = Build::at(tree).production(Linked::Statically, progress)?;
        Ok(sha256(&fs::read(&program).at(&program)?))
    };
    match (checksum(tree)?, checksum(copy)?) {
        (here, there) if here == there => {
            progress.say(format!("compiled in two folders, the program is {here}"))
        }
        (here, there) => {
            return Err(Error::refused(format!(
                "the program is {here}, and in another folder {there}"
            )));
        }
    }
    Ok(())
}

/// What the folder is for.
fn about(version: &str, repository: &str, digest: &str) -> String {
    let archive = archive(version);
    format!(
        "# Quorate {version}\n\nThe first line of each manifest says how to apply it. `examples/` \
         has groups for different purposes.\n\nThe manifests name the image \
         `{repository}:{version}@{digest}`. To use a registry of your own, copy the image \
         there\nand write the new name into `install.yaml` (twice):\n\n```\nskopeo copy \
         --preserve-digests oci-archive:{archive}:{version} \
         docker://REGISTRY/quorate:{version}\nsed -i 's|{repository}:|REGISTRY/quorate:|' \
         install.yaml\n```\n\nWith Helm, in place of `install.yaml` (and `--set \
         image.repository=REGISTRY/quorate` for a registry of your own):\n\n```\nhelm install \
         quorate quorate-{version}.tgz --namespace quorate-system --create-namespace\n```\n\nFor \
         `kubectl quorate`, put the plugin into a folder of your PATH:\n\n```\nsudo tar -xf \
         kubectl-quorate-linux-amd64.tar.gz -C /usr/local/bin \
         kubectl-quorate\n```\n\nThen prove Quorate on your cluster:\n\n```\nkubectl quorate selftest \
         --accept-eula -n NAMESPACE\n```\n\n`engine/ask.sh` of the archive with the questions tests \
         Quorate's assumptions with Docker.\n`dashboard.json` is for Grafana; `monitoring.yaml` contains it, \
         too.\n`LICENSES.txt` has the licences of everything in the program, and \
         `quorate-{version}.cdx.json` lists its parts (CycloneDX).\n"
    )
}

fn archive(version: &str) -> String {
    format!("quorate-{version}.oci.tar")
}

fn manifests(programs: &Binaries, folder: &Path, image: &str) -> Result<()> {
    let deploy = binaries::workspace()?.join("deploy");
    for (file, source, head) in MANIFESTS {
        let made = shell::output(
            Command::new(programs.program("kubectl")).arg("kustomize").arg(deploy.join(source)),
        )?;
        let path = folder.join(file);
        fs::write(
            &path,
            format!("# {head}\n{}\n", made.replace(images::QUORATE, image).trim_end()),
        )
        .at(&path)?;
    }
    Ok(())
}

/// Packs the Helm chart. Its values name the image by digest.
fn chart(
    programs: &Binaries,
    folder: &Path,
    version: &str,
    repository: &str,
    digest: &str,
) -> Result<()> {
    let copy = folder.join("quorate");
    copy_all(&binaries::workspace()?.join("deploy/chart"), &copy)?;
    let file = copy.join("values.yaml");
    let values = fs::read_to_string(&file).at(&file)?;
    let named = values
        .replace("  repository: quorate\n", &format!("  repository: {repository}\n"))
        .replace("  tag: dev\n", &format!("  tag: {version}@{digest}\n"));
    fs::write(&file, named).at(&file)?;
    at_the_same_time(&copy)?;
    let mut helm = Command::new(programs.program("helm"));
    helm.args(["package", "--version", version, "--app-version", version, "--destination"])
        .arg(folder)
        .arg(&copy);
    shell::output(&mut helm)?;
    fs::remove_dir_all(&copy).at(&copy)
}

/// Copies a folder with all that it links to.
fn copy_all(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to).at(to)?;
    for file in fs::read_dir(from).at(from)?.filter_map(std::result::Result::ok) {
        let (source, target) = (file.path(), to.join(file.file_name()));
        if source.is_dir() {
            copy_all(&source, &target)?;
        } else {
            fs::copy(&source, &target).at(&source)?;
        }
    }
    Ok(())
}

/// Gives every file the same time, so that the archive of a release always has the same bytes.
fn at_the_same_time(path: &Path) -> Result<()> {
    if path.is_dir() {
        for file in fs::read_dir(path).at(path)?.filter_map(std::result::Result::ok) {
            at_the_same_time(&file.path())?;
        }
    }
    fs::File::open(path).and_then(|file| file.set_modified(SystemTime::UNIX_EPOCH)).at(path)
}

/// `sha256sum --check SHA256SUMS` tests a downloaded folder.
fn checksums(folder: &Path) -> Result<()> {
    let mut lines = Vec::new();
    for part in ["", "examples/"] {
        let directory = folder.join(part);
        let files = fs::read_dir(&directory).at(&directory)?.filter_map(std::result::Result::ok);
        for file in files.map(|entry| entry.path()).filter(|path| path.is_file()) {
            let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
            lines.push(format!("{}  {part}{name}\n", sha256(&fs::read(&file).at(&file)?)));
        }
    }
    lines.sort();
    let path = folder.join("SHA256SUMS");
    fs::write(&path, lines.concat()).at(&path)
}
