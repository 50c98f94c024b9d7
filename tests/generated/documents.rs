//! What the plugin prints for a program arrives byte for byte on its real standard output. The
//! cluster is a port on this machine that has one group.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    path::Path,
    process::Command,
};

/// Pieces of text that a filter or a YAML writer may change.
const PIECES: [&str; 16] = [
    "a",
    "\t",
    "\n",
    "\n\n",
    " ",
    "  ",
    "\r\n",
    "\u{1b}[2J",
    "\u{85}",
    "\u{a0}",
    "\u{2028}",
    "\u{feff}",
    "# ",
    ": ",
    "\n---\n",
    "é€",
];

/// Each pair of pieces at the start, in the middle and at the end of a text.
fn texts() -> impl Iterator<Item = String> {
    let pairs = PIECES.iter().flat_map(|one| PIECES.map(|other| format!("{one}{other}")));
    pairs.flat_map(|it| [format!("{it}x\ny"), format!("x\ny{it}z\n"), format!("x\ny{it}")])
}

fn group() -> Value {
    let env = texts()
        .step_by(13)
        .zip(0..)
        .map(|(value, at)| json!({ "name": format!("V{at}"), "value": value }));
    json!({
        "apiVersion": "quorate.dev/v1alpha1", "kind": "AvailabilityGroup",
        "metadata": { "name": "orders-v2", "namespace": "shop", "uid": "1" },
        "spec": {
            "acceptEula": true, "image": "sqlservr:1", "synchronous": { "replicas": 3 },
            "databases": [{ "name": "orders" }], "storage": { "size": "1Gi" },
            "resources": { "limits": { "memory": "2Gi" } }, "pod": { "env": Vec::from_iter(env) },
            "stageOf": { "group": "orders", "database": "orders" }, "tls": { "names": ["db.example.com"] },
            "logins": [{ "name": "shop", "connectionSecret": "shop-db" }],
            "backup": { "store": { "endpoint": "s3.example.com", "bucket": "backups", "secretName": "store" } },
        },
    })
}

/// The manifests that a command prints.
fn printed(folder: &Path, arguments: &str) -> Result<Vec<Value>, String> {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "c",
        "clusters": [{ "name": "c", "cluster": { "server": format!("http://{}", listener.local_addr().unwrap()) } }],
        "contexts": [{ "name": "c", "context": { "cluster": "c", "namespace": "shop" } }],
    });
    fs::write(folder.join(".kubeconfig"), kubeconfig.to_string()).unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let request: String = lines.take_while(|line| !line.is_empty()).collect();
            let body = match request.contains("availabilitygroups/orders-v2") {
                true => group(),
                false => json!({ "metadata": {}, "items": [group()] }),
            };
            write!(stream, "HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{body}").unwrap();
        }
    });
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(arguments.split(' ')).current_dir(folder).env_clear();
    let output = command.env("KUBECONFIG", ".kubeconfig").output().unwrap();
    if !output.status.success() {
        let said = String::from_utf8(output.stderr).unwrap();
        return Err(said.split_whitespace().collect::<Vec<_>>().join(" "));
    }
    Ok(serde_saphyr::from_multiple(str::from_utf8(&output.stdout).unwrap()).unwrap())
}

#[test]
fn migrations_and_the_values_of_a_spec_keep_every_byte() {
    let folder = tempfile::tempdir().unwrap();
    let files = texts().flat_map(|text| {
        [
            format!("SELECT N'{text}';"),
            format!(
                "SELECT 1; /*\n{text}*/{}",
                &text[text.trim_end_matches(['\t', '\n', ' ']).len()..]
            ),
        ]
    });
    let files = files.chain([
        "\tSELECT 1;\n".into(),
        "\n\n SELECT 1;\n".into(),
        "\u{feff}SELECT 1;\n".into(),
    ]);
    let files: Vec<_> =
        (1..).zip(files).map(|(at, text): (u32, String)| (format!("V{at}__a.sql"), text)).collect();
    files.iter().for_each(|(name, text)| fs::write(folder.path().join(name), text).unwrap());
    let manifests = printed(folder.path(), "print-upgrade orders-v2 --migrations .").unwrap();
    for (name, text) in files {
        let binary =
            || BASE64_STANDARD.decode(manifests[1]["binaryData"][&name].as_str().unwrap()).unwrap();
        let stored = manifests[1]["data"][&name].as_str().map_or_else(binary, Into::into);
        assert_eq!(String::from_utf8(stored).unwrap(), text);
    }
    let restored = printed(folder.path(), "restore orders-v2 --into copy").unwrap();
    for made in [&manifests[0], &restored[0]] {
        assert_eq!(made["spec"]["pod"], group()["spec"]["pod"]);
    }
}

#[test]
fn subfolders_decide_the_order_or_are_refused_by_name() {
    for (paths, listed, outcome) in [
        ("1.1/01_add 1.1/02_set 1.2/01_raise", "", Ok("01_add 02_set 01_raise")),
        ("up/0001_a up/0002_b runFirstAfterUp/0001_c", "", Err("runFirstAfterUp/ and up/")),
        ("up/0001_create rollback/0001_drop", "", Err("rollback/ says that its files may undo")),
        ("up/1_a down/1_a", " --file up/1_a.sql", Ok("up_1_a")),
        ("Script0001_AddChoice Script0002_AddDropDownValues", "", Ok("")),
    ] {
        let folder = tempfile::tempdir().unwrap();
        for path in paths.split(' ').map(|path| folder.path().join(format!("{path}.sql"))) {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "SELECT 1;").unwrap();
        }
        match (
            printed(folder.path(), &format!("print-upgrade orders-v2 --migrations .{listed}")),
            outcome,
        ) {
            (Ok(manifests), Ok(order)) => {
                let files =
                    manifests[2]["spec"]["script"]["configMap"]["files"].as_array().cloned();
                let files =
                    files.iter().flatten().map(|it| it.as_str().unwrap().replace(".sql", ""));
                assert_eq!(Vec::from_iter(files).join(" "), order);
            }
            (Err(said), Err(words)) => assert!(said.contains(words), "{said}"),
            (other, _) => panic!("{paths}: {:?}", other.err()),
        }
    }
}

#[test]
fn a_statement_that_a_group_refuses_is_found_before_the_upgrade() {
    for (script, refused) in [
        ("ALTER DATABASE [o]]x] SET SINGLE_USER WITH ROLLBACK IMMEDIATE;", Some("SINGLE_USER")),
        ("alter database current\nset /* a */ recovery simple", Some("RECOVERY SIMPLE")),
        (
            "IF 1 = 1 BEGIN ALTER DATABASE [$(d)] SET ANSI_NULLS ON, DISABLE_BROKER END",
            Some("DISABLE_BROKER"),
        ),
        ("ALTER DATABASE\"a b\"MODIFY NAME=c", Some("MODIFY NAME")),
        (
            "ALTER DATABASE orders SET RECOVERY FULL, AUTO_CLOSE OFF; ALTER DATABASE orders SET MULTI_USER",
            None,
        ),
        (
            "ALTER DATABASE orders SET QUERY_STORE (MAX_PLANS_PER_QUERY = 5, OPERATION_MODE = READ_WRITE)",
            None,
        ),
        ("ALTER DATABASE orders SET AUTO_SHRINK OFF\nSELECT a, online FROM t", None),
        ("PRINT 'ALTER DATABASE a SET OFFLINE' -- ALTER DATABASE a SET OFFLINE", None),
        ("CREATE PROCEDURE p AS ALTER DATABASE other SET OFFLINE;", None),
    ] {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("1.sql"), script).unwrap();
        let said =
            printed(folder.path(), "print-upgrade orders-v2 --migrations . --variable d=orders")
                .err();
        let is_right =
            |said: &String| said.contains(refused.unwrap()) && said.contains("error 1468");
        assert!(
            said.is_some() == refused.is_some() && said.iter().all(is_right),
            "{script}: {said:?}"
        );
    }
}

#[test]
fn a_group_that_is_restored_under_its_own_name_keeps_all_by_which_clients_reach_it() {
    let folder = tempfile::tempdir().unwrap();
    let mut manifests = printed(folder.path(), "restore orders-v2 --into orders-v2").unwrap();
    assert!(manifests[0]["spec"].as_object_mut().unwrap().remove("restoreFrom").is_some());
    assert_eq!(manifests[0]["spec"], group()["spec"]);
}
