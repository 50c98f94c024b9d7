//! Command lines that are stored in Jobs or typed by people, given to the program of this tree.

use std::{
    fs,
    os::unix::fs::symlink,
    path::Path,
    process::{Command, Stdio},
};

struct Ended {
    code: i32,
    stdout: String,
    stderr: String,
}

/// Runs the program in a folder. It knows no cluster, and reads the file `stdin` there, if there is
/// one.
fn quorate(folder: &Path, arguments: &str) -> Ended {
    let stdin = fs::File::open(folder.join("stdin")).map_or(Stdio::null(), Stdio::from);
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command
        .args(arguments.split(' '))
        .current_dir(folder)
        .env_clear()
        .env("KUBECONFIG", "no-cluster");
    let output = command.stdin(stdin).output().unwrap();
    Ended {
        code: output.status.code().unwrap(),
        stdout: String::from_utf8(output.stdout).unwrap(),
        stderr: String::from_utf8(output.stderr).unwrap(),
    }
}

/// Writes files as the kubelet mounts a Secret or a ConfigMap.
fn mount(folder: &Path, files: &[(&str, &str)]) {
    fs::create_dir_all(folder.join("..data")).unwrap();
    for (name, text) in files {
        fs::write(folder.join("..data").join(name), text).unwrap();
        symlink(format!("..data/{name}"), folder.join(name)).unwrap();
    }
}

#[test]
fn the_job_of_a_script_gets_as_far_as_its_instance_with_the_arguments_and_the_hash_of_format_1() {
    let pod = tempfile::tempdir().unwrap();
    let pod = pod.path();
    mount(&pod.join("script"), &[("a.sql", "SELECT 1")]);
    mount(&pod.join("credentials"), &[("password", "secret")]);
    mount(&pod.join("authorities"), &[("ca.crt", "")]);
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = silent.local_addr().unwrap().port();
    let arguments = format!(
        "script --folder=script \
         --sha256=9891dfb2cbe6462b3a1ba64cd45799734d79962ff885b975a7c2f32268352c38 \
         --host=127.0.0.1 --port={port} --authorities=authorities/ca.crt --login=runner \
         --password-file=credentials/password --database=orders --barrier=uid/1 --attempt=uid/1 \
         --completion=uid/1/done --timeout=1 --link=quorate-uid-chain --termination-log=last-words"
    );
    let ended = quorate(pod, &arguments);
    assert!(
        ended.code == 1 && ended.stdout.contains("127.0.0.1, database orders"),
        "{}{}",
        ended.stdout,
        ended.stderr
    );
}

#[test]
fn explain_takes_a_file_or_a_group() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    for file in ["seen.json", "seen", "stdin"] {
        fs::write(
            folder.join(file),
            super::text("tests/generated/observations/c68f967/ManualFailoverOnly.json"),
        )
        .unwrap();
    }
    fs::write(folder.join("orders"), "notes about the group").unwrap();
    fs::write(folder.join("newer"), r#"{"format": {"number": 99, "needs": 98}}"#).unwrap();
    for (arguments, code, words) in [
        ("--file seen.json", 0, "ManualFailoverOnly: "),
        ("--file -", 0, "ManualFailoverOnly: "),
        ("--file seen.json", 0, "saved in format 1"),
        ("--file seen.json --json", 0, "{\n  \"reason\": \"ManualFailoverOnly\""),
        ("--file missing.json", 2, "error: missing.json: "),
        ("--file orders", 2, "orders is not an observation"),
        ("--file newer", 2, "use a version with format 98 or later"),
        ("orders", 1, "no-cluster"),
        ("seen", 1, "no-cluster"),
    ] {
        let ended = quorate(folder, &format!("explain {arguments}"));
        let said = if code == 0 { &ended.stdout } else { &ended.stderr };
        assert!(
            ended.code == code && said.contains(words),
            "{arguments}: {}{}",
            ended.stdout,
            ended.stderr
        );
    }
}
