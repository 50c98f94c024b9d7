//! What the lab needs from a machine and cannot install.

use std::process::{Command, Stdio};

struct Requirement {
    /// A line for `sh` that succeeds if it is met.
    probe: &'static str,
    cause: &'static str,
    remedy: &'static str,
}

const CLUSTER: [Requirement; 7] = [
    Requirement {
        probe: r#"test "$(uname -sm)" = "Linux x86_64""#,
        cause: "this is not an x86-64 Linux machine",
        remedy: "use a virtual machine with Debian or Ubuntu.",
    },
    Requirement {
        probe: r#"test "$(id -u)" = 0"#,
        cause: "the cluster needs network namespaces and mounts, which only root can create",
        remedy: r#"run it as root: sudo env "HOME=$HOME" "PATH=$PATH" cargo lab .."#,
    },
    Requirement {
        probe: "command -v apt-get",
        cause: "the cluster needs Debian packages, and there is no apt-get",
        remedy: "use a machine with Debian or Ubuntu.",
    },
    Requirement {
        probe: "unshare --net --mount true",
        cause: "root may not create network and mount namespaces here",
        remedy: "use a virtual machine, or a container with --privileged.",
    },
    Requirement {
        probe: "test -w /sys/fs/cgroup/cgroup.procs || test -w /sys/fs/cgroup/pids/cgroup.procs",
        cause: "the nodes need control groups, and /sys/fs/cgroup is not writable",
        remedy: "use a virtual machine, or a container with --privileged.",
    },
    Requirement {
        probe: "python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))'",
        cause: "the installer of Kubernetes needs Python 3.10 or later as python3",
        remedy: "apt-get install python3",
    },
    Requirement {
        probe: r#"test "$(df --output=avail --block-size=1G "${CARGO_HOME:-$HOME}" | tail -1)" -ge 8"#,
        cause: "the disk with Cargo's home has less than 8 GiB free",
        remedy: "free some space, or set CARGO_HOME and QUORATE_CACHE to folders on another disk.",
    },
];

const GO: Requirement = Requirement {
    probe: "go version",
    cause: "the S3 server is compiled from Go, and there is no go on the PATH",
    remedy: "install Go 1.26 or later. `cargo lab demo` alone works without it.",
};

/// The requirements of a command line of the lab.
fn of(words: &[&str]) -> Vec<&'static Requirement> {
    match words {
        _ if words.contains(&"--help") || words.contains(&"-h") => vec![],
        ["--region", _, rest @ ..] => of(rest),
        ["bench" | "install" | "test" | "tiers", ..] | ["demo", "disaster" | "import"] => {
            CLUSTER.iter().chain([&GO]).collect()
        }
        ["demo" | "prepare" | "up", ..] => CLUSTER.iter().collect(),
        _ => vec![],
    }
}

/// Fails with the cause and the remedy of the first requirement that is not met.
pub(crate) fn check(words: &[&str]) -> Result<(), String> {
    for Requirement { probe, cause, remedy } in of(words) {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", probe]).stdout(Stdio::null()).stderr(Stdio::null());
        if !command.status().is_ok_and(|status| status.success()) {
            return Err(format!("{cause}\nTo fix: {remedy}"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_needs_only_what_it_uses() {
        for (line, cluster, go) in [
            ("demo", true, false),
            ("demo upgrade", true, false),
            ("demo disaster", true, true),
            ("--region west up", true, false),
            ("test --all", true, true),
            ("test --help", false, false),
            ("kubectl get pods", false, false),
            ("image quorate.tar", false, false),
        ] {
            let needed = of(&line.split(' ').collect::<Vec<_>>());
            let has = |probe: &str| needed.iter().any(|it| it.probe.contains(probe));
            assert_eq!((has("id -u"), has("go version")), (cluster, go), "{line}");
        }
    }
}
