//! Which cluster the plugin asks, and as whom. Each cluster is a port on this machine that answers
//! with the request it got.

use serde_json::json;
use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    path::Path,
    process::Command,
};

fn cluster(folder: &Path, name: &'static str, current: &str, code: u16) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": current,
        "clusters": [{ "name": name, "cluster": { "server": format!("http://{}", listener.local_addr().unwrap()) } }],
        "users": [{ "name": name, "user": { "token": format!("of-{name}") } }],
        "contexts": [{ "name": name, "context": { "cluster": name, "user": name, "namespace": format!("in-{name}") } }],
    });
    fs::write(folder.join(name), kubeconfig.to_string()).unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let request: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            let message = format!(
                "{name} got {}; kubectl get pods; kubectl quorate why orders",
                request.join(" ")
            );
            let body =
                json!({ "kind": "Status", "status": "Failure", "code": code, "message": message });
            write!(stream, "HTTP/1.1 {code} No\r\nconnection: close\r\n\r\n{body}").unwrap();
        }
    });
}

#[test]
fn the_plugin_chooses_cluster_user_and_namespace_as_kubectl_does() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    cluster(folder, "expired", "", 401);
    cluster(folder, "east", "east", 403);
    cluster(folder, "west", "west", 403);
    for (arguments, words) in [
        ("status", "context east: east got GET /apis/quorate.dev/v1alpha1/namespaces/in-east/"),
        (
            "--context west status",
            "context west: west got GET /apis/quorate.dev/v1alpha1/namespaces/in-west/",
        ),
        (
            "-n status --request-timeout 1m why orders",
            "/namespaces/status/availabilitygroups/orders",
        ),
        ("-n first status -n last", "/namespaces/last/"),
        ("why availabilitygroup.quorate.dev/orders", "/availabilitygroups/orders "),
        ("-A status", "/v1alpha1/availabilitygroups"),
        ("status --kubeconfig=west", "west got"),
        ("status --cluster west", "west got GET /apis/quorate.dev/v1alpha1/namespaces/in-east/"),
        ("status --user west", "Bearer of-west"),
        ("status --as ann", "impersonate-user: ann"),
        ("status --as ann --as-group a --as-group b", "impersonate-group: a impersonate-group: b"),
        (
            "status --context west",
            "kubectl --context=west get pods; kubectl quorate --context=west why orders",
        ),
        ("status --context expired", "rejected your credentials; log in again"),
        ("status --context north", "context north: "),
        ("status --kubeconfig missing", "no kubeconfig at missing"),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.args(arguments.split(' ')).current_dir(folder).env_clear();
        let output = command.env("KUBECONFIG", "missing:expired::east:west").output().unwrap();
        let said = String::from_utf8(output.stderr)
            .unwrap()
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ");
        assert!(output.status.code() == Some(1) && said.contains(words), "{arguments}: {said}");
    }
}

/// The proxy is such a port, too. Nothing listens at the cluster's own address.
#[test]
fn the_plugin_chooses_a_proxy_as_kubectl_does() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    cluster(folder, "east", "east", 403);
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}", proxy.local_addr().unwrap());
    let mut named: serde_json::Value =
        serde_json::from_slice(&fs::read(folder.join("east")).unwrap()).unwrap();
    named["clusters"][0]["cluster"]["proxy-url"] = address.as_str().into();
    fs::write(folder.join("named"), named.to_string()).unwrap();
    // It hangs up at once.
    std::thread::spawn(move || proxy.incoming().for_each(drop));
    for (kubeconfig, exempt, is_direct) in [
        ("east", ",example.com", true),
        ("east", "example.com,", true),
        ("east", "example.com,<local>", true),
        ("named", "127.0.0.0/8", false),
        ("named", ",127.0.0.1", false),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.arg("status").current_dir(folder).env_clear().env("KUBECONFIG", kubeconfig);
        let output = command.env("HTTPS_PROXY", &address).env("NO_PROXY", exempt).output().unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.code() == Some(1) && !said.contains("NO_PROXY"), "{exempt}: {said}");
        assert_eq!(said.contains("east got"), is_direct, "{kubeconfig} {exempt}: {said}");
    }
}
