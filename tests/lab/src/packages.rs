//! The Debian packages that the lab needs. It only adds packages to a machine, and never removes or
//! upgrades one.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::error::{AtPath as _, Error, Result};
use crate::progress::Progress;
use crate::{install, shell};

const APT: &str = "/usr/bin/apt-get";
const INSTALL: [&str; 3] = ["install", "--no-install-recommends", "--no-upgrade"];

/// A file that shows that the package is installed, and the name of the package.
const NEEDED: [(&str, &str); 7] = [
    ("/usr/lib/cni/ptp", "containernetworking-plugins"),
    ("/usr/sbin/nft", "nftables"),
    ("/usr/sbin/iptables-nft", "iptables"),
    ("/bin/ip", "iproute2"),
    ("/usr/bin/nsenter", "util-linux"),
    ("/sbin/sysctl", "procps"),
    ("/bin/mount", "mount"),
];

fn missing(exists: impl Fn(&str) -> bool) -> Vec<&'static str> {
    NEEDED.iter().filter(|(file, _)| !exists(file)).map(|(_, package)| *package).collect()
}

/// Installs missing packages, or names them in an error if they cannot be installed here.
pub(crate) fn ensure(progress: Progress) -> Result<()> {
    install(&missing(|file| Path::new(file).exists()), progress)
}

pub(crate) fn install(packages: &[&str], progress: Progress) -> Result<()> {
    if packages.is_empty() {
        return Ok(());
    }
    let list = packages.join(" ");
    if !Path::new(APT).exists() {
        return Err(Error::refused(format!("please install these programs first: {list}")));
    }
    if !rustix::process::geteuid().is_root() {
        return Err(Error::refused(format!(
            "please install these packages first: apt-get install {list}"
        )));
    }
    with_package_lists(&format!("installing Debian's {list}"), progress, || {
        let added = additions(apt(), packages)?;
        if added.is_empty() {
            return Ok(());
        }
        progress.say(format!("going to install these Debian packages: {}", added.join(" ")));
        let mut command = apt();
        command.args(INSTALL).args(["--yes", "--no-remove"]).args(packages);
        // A machine that has just started may be installing its own updates.
        command.arg("--option=DPkg::Lock::Timeout=300");
        // On Ubuntu, needrestart would restart services of the machine afterwards.
        command.env("DEBIAN_FRONTEND", "noninteractive").env("NEEDRESTART_SUSPEND", "1");
        shell::output(&mut command).map(drop)
    })
}

fn apt() -> Command {
    let mut command = Command::new(APT);
    command.arg("--quiet");
    command
}

/// After a failure it reads the package lists again, because they may be old or missing.
///
/// Apt is never stopped for a failure elsewhere: that could leave a package half installed.
fn with_package_lists(what: &str, progress: Progress, work: impl Fn() -> Result<()>) -> Result<()> {
    install::retried(what, progress, || {
        work().or_else(|_| shell::output(apt().arg("update")).and_then(|_| work()))
    })
}

/// What apt would add for these packages, with their dependencies. Fails if it would change an
/// installed package: `--no-upgrade` protects only those that are named.
fn additions(mut apt: Command, packages: &[&str]) -> Result<Vec<String>> {
    let plan = shell::output(apt.args(INSTALL).arg("--simulate").args(packages))?;
    let mut added = Vec::new();
    let mut changes = Vec::new();
    for line in plan.lines() {
        // The form is `Inst NAME [INSTALLED VERSION] (NEW VERSION ..)`.
        match line.split(' ').collect::<Vec<_>>().as_slice() {
            ["Inst", name, version, ..] if version.starts_with('(') => {
                added.push((*name).to_owned())
            }
            ["Inst", name, ..] => changes.push(format!("upgrade {name}")),
            ["Remv" | "Purg", name, ..] => changes.push(format!("remove {name}")),
            _ => {}
        }
    }
    if changes.is_empty() {
        return Ok(added);
    }
    let list = packages.join(" ");
    Err(Error::refused(format!(
        "to install {list}, apt would {}. The lab changes no installed package; if you agree, \
         run: apt-get install {list}",
        changes.join(", ")
    )))
}

/// The directory with containerd and runc for the nodes. Installing them would start a service, and
/// remove Docker, whose package `containerd.io` conflicts with both.
pub(crate) fn runtime(progress: Progress) -> Result<PathBuf> {
    let programs = ["containerd", "containerd-shim-runc-v2", "ctr", "runc"];
    unpacked(&["containerd", "runc"], &programs, progress)
}

/// Debian's static BusyBox, which is a shell for images.
pub(crate) fn busybox(progress: Progress) -> Result<PathBuf> {
    program("busybox-static", "busybox", progress)
}

/// The first process of pods. With `-P` it only sleeps and collects dead children, as in Podman.
pub(crate) fn pause(progress: Progress) -> Result<PathBuf> {
    program("catatonit", "catatonit", progress)
}

/// A program of a Debian package that is not installed.
pub(crate) fn program(package: &str, program: &str, progress: Progress) -> Result<PathBuf> {
    Ok(unpacked(&[package], &[program], progress)?.join(program))
}

/// A directory with programs of Debian packages that are only unpacked into the cache.
fn unpacked(packages: &[&str], programs: &[&str], progress: Progress) -> Result<PathBuf> {
    let list = packages.join(" ");
    let folder = install::once(&packages.join("-"), &programs.join(" "), |folder| {
        progress.say(format!("going to unpack these Debian packages into the cache: {list}"));
        let all = folder.join("all");
        let found = folder.join("bin");
        [&all, &found].into_iter().try_for_each(|it| fs::create_dir_all(it).at(it))?;
        with_package_lists(&format!("downloading Debian's {list}"), progress, || {
            shell::output(apt().arg("download").args(packages).current_dir(&all)).map(drop)
        })?;
        let files: Vec<_> = fs::read_dir(&all).at(&all)?.flatten().map(|it| it.path()).collect();
        for file in files.iter().filter(|file| file.extension().is_some_and(|it| it == "deb")) {
            shell::output(Command::new("dpkg-deb").arg("--extract").arg(file).arg(&all))?;
        }
        for program in programs {
            // The folder differs between versions of Debian, and the other ones may have a link.
            let places = ["bin", "usr/bin", "usr/sbin"].map(|it| all.join(it).join(program));
            let place = places.iter().find(|place| place.is_file() && !place.is_symlink());
            let place = place.ok_or_else(|| {
                Error::refused(format!("there is no program {program} in Debian's {list}"))
            })?;
            fs::rename(place, found.join(program)).at(place)?;
        }
        fs::remove_dir_all(&all).at(&all)
    })?;
    Ok(folder.join("bin"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_absent_is_asked_for() {
        assert!(missing(|_| true).is_empty());
        assert_eq!(missing(|file| file != "/usr/sbin/nft"), ["nftables"]);
    }

    /// Writes apt's files for a machine that has Docker and an outdated library. Returns its
    /// configuration.
    fn machine_with_docker(root: &Path) -> PathBuf {
        let installed = [
            "containerd.io\nProvides: containerd, runc\nConflicts: containerd, runc\nReplaces: \
             containerd, runc",
            "docker-ce\nDepends: containerd.io",
            "libold",
        ];
        let mut offered = missing(|_| false);
        offered.extend(["containerd", "runc", "libold", "libnew"]);
        offered.extend(["adds\nDepends: libnew, libold", "upgrades\nDepends: libold (>= 2)"]);
        let list = |packages: &[&str], fields: &str| -> String {
            packages
                .iter()
                .map(|package| format!("Package: {package}\nArchitecture: all\n{fields}\n\n"))
                .collect()
        };
        fs::create_dir_all(root).unwrap();
        fs::write(
            root.join("status"),
            list(&installed, "Version: 1\nStatus: install ok installed"),
        )
        .unwrap();
        fs::write(root.join("Packages"), list(&offered, "Version: 2\nFilename: none.deb\nSize: 1"))
            .unwrap();
        let settings =
            r#"Dir "@"; Dir::State::status "@/status"; APT::Sources::With { "@/Packages"; };"#;
        fs::write(root.join("apt.conf"), settings.replace('@', root.to_str().unwrap())).unwrap();
        root.join("apt.conf")
    }

    #[test]
    fn packages_are_added_beside_docker_and_none_is_removed_or_upgraded() {
        if !Path::new(APT).exists() {
            return eprintln!("skipped: this machine has no apt");
        }
        let root = std::env::temp_dir().join(format!("quorate-lab-apt-{}", std::process::id()));
        let configuration = machine_with_docker(&root);
        let plan = |packages: &[&str]| {
            let mut apt = apt();
            apt.env("APT_CONFIG", &configuration);
            additions(apt, packages).map_err(|error| error.to_string())
        };
        assert_eq!(plan(&missing(|_| false)).unwrap().len(), NEEDED.len());
        assert_eq!(plan(&["adds"]).unwrap(), ["libnew", "adds"]);
        assert_eq!(plan(&["libold", "libnew"]).unwrap(), ["libnew"]);
        for (package, change) in
            [("runc", "remove docker-ce, remove containerd.io"), ("upgrades", "upgrade libold")]
        {
            let refusal = plan(&[package]).unwrap_err();
            assert!(
                refusal.contains(change)
                    && refusal.ends_with(&format!("apt-get install {package}")),
                "{refusal}"
            );
        }
        fs::remove_dir_all(&root).unwrap();
    }
}
