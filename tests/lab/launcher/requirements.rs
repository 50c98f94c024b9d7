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
    PYTHON,
    Requirement {
        probe: r#"test "$(df --output=avail --block-size=1G "${CARGO_HOME:-$HOME}" | tail -1)" -ge 8"#,
        cause: "the disk with Cargo's home has less than 8 GiB free",
        remedy: "free some space, or set CARGO_HOME and QUORATE_CACHE to folders on another disk.",
    },
];

const PYTHON: Requirement = Requirement {
    probe: "python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 15))'",
    cause: "the installer of nextest and Kubernetes needs Python 3.15 or later as python3, with \
            venv",
    remedy: "install Python 3.15 or later with its module venv, and put it first on the PATH.",
};

const GO: Requirement = Requirement {
    probe: r#"test "$(go version | cut -d. -f2 | cut -c-2)" -ge 27"#,
    cause: "the S3 server is compiled from Go, and there is no Go 1.27 on the PATH",
    remedy: "install Go 1.27 or later. `cargo lab demo` alone works without it.",
};

const NODE: Requirement = Requirement {
    probe: "node --eval 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)' && npm -v",
    cause: "Azurite needs Node.js 26 and npm, and they are not on the PATH",
    remedy: "install Node.js 26 or later, with npm.",
};

const JAVA: Requirement = Requirement {
    probe: "javac --release 25 --version && mvn --version",
    cause: "the JDBC client needs a JDK 25 and Maven, and they are not on the PATH",
    remedy: "install a JDK 25 or later, and Maven 3.10.",
};

/// The requirements of a command line of the lab.
fn of(words: &[&str]) -> Vec<&'static Requirement> {
    match words {
        _ if words.contains(&"--help") || words.contains(&"-h") => vec![],
        ["--region", _, rest @ ..] => of(rest),
        ["test", ..] if words.contains(&"--long") || words.contains(&"drivers") => {
            CLUSTER.iter().chain([&GO, &NODE, &JAVA]).collect()
        }
        ["release", ..] if words.contains(&"--no-test") => vec![&PYTHON],
        ["test", "--only", "stories" | "states" | "search"] | ["seeds" | "mutants", ..] => {
            vec![&PYTHON]
        }
        ["test", names @ ..] if names.iter().all(|name| !name.starts_with('-')) => vec![&PYTHON],
        ["release" | "test", ..] => CLUSTER.iter().chain([&GO, &NODE]).collect(),
        ["store", ..] if words.contains(&"--azure") => vec![&NODE],
        ["bench" | "install", ..] | ["demo", "disaster" | "import"] => {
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
        for (line, expected) in [
            ("demo", "id python3"),
            ("demo upgrade", "id python3"),
            ("demo disaster", "id python3 go"),
            ("--region west up", "id python3"),
            ("test", "python3"),
            ("test life::", "python3"),
            ("test --cluster", "id python3 go node"),
            ("test --all", "id python3 go node"),
            ("test --only drivers", "id python3 go node javac"),
            ("test --long", "id python3 go node javac"),
            ("release 0.1.0", "id python3 go node"),
            ("release 0.1.0 --no-test", "python3"),
            ("store shop --azure", "node"),
            ("test --help", ""),
            ("kubectl get pods", ""),
            ("image quorate.tar", ""),
        ] {
            let needed = of(&line.split(' ').collect::<Vec<_>>());
            let mut programs = vec!["id", "python3", "go", "node", "javac"];
            programs.retain(|name| needed.iter().any(|it| it.probe.contains(&format!("{name} "))));
            assert_eq!(programs.join(" "), expected, "{line}");
        }
    }
}
