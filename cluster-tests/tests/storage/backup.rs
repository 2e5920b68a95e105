//! Creating, verifying and restoring backups from the command line.

use std::fs;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use cluster_tests::node::{SECRET, binary};
use cluster_tests::xmpp::{self, Server};
use cluster_tests::{Client, Node, Response, wait_for};
use serde_json::Value;

use super::support::{copy, stored_state};

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
/// An age key, made for this test.
const IDENTITY: &str = "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX";

fn hearth(words: &[&str]) -> Command {
    let mut command = Command::new(binary());
    command.args(words).env_clear().stdin(Stdio::null());
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// A path as an argument.
fn path_arg(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// Runs a command that must succeed. Returns its output.
#[track_caller]
fn run_ok(mut command: Command) -> String {
    let Output {
        status,
        stdout,
        stderr,
    } = command.output().unwrap();
    let stderr = String::from_utf8_lossy(&stderr);
    assert!(status.success() && stderr.is_empty(), "{status}: {stderr}");
    String::from_utf8(stdout).unwrap()
}

/// Runs a command that must fail. Returns its one-line error.
#[track_caller]
fn run_failing(mut command: Command) -> String {
    let output = command.output().unwrap();
    let printed = String::from_utf8(output.stderr).unwrap();
    assert!(!output.status.success() && output.stdout.is_empty());
    assert_eq!(printed.lines().count(), 1, "{printed}");
    printed
}

fn back_up(node: &Node, words: &[&str]) -> Value {
    let mut command = hearth(&["backup", "--json", "--data-dir", path_arg(node.data())]);
    command.args(words);
    serde_json::from_str(&run_ok(command)).unwrap()
}

fn verify(file: &Path) -> Value {
    serde_json::from_str(&run_ok(hearth(&[
        "backup",
        "verify",
        "--json",
        path_arg(file),
    ])))
    .unwrap()
}

fn restore(file: &Path, to: &Path) {
    let printed = run_ok(hearth(&[
        "restore",
        path_arg(file),
        "--data-dir",
        path_arg(to),
    ]));
    assert!(printed.contains("new cluster"), "{printed}");
}

/// Asserts a 2xx status.
#[track_caller]
fn assert_success(response: Response) -> Response {
    assert!((200..300).contains(&response.status), "{}", response.text());
    response
}

/// Fills a node with data of every kind, and returns a backup of it.
fn sample(node: &Node) -> Vec<u8> {
    let client = node.client();
    for (path, body) in [
        (
            "/users",
            r#"{"username":"u0","name":"Ann","password":"secret","properties":[{"key":"floor","value":"2"}]}"#,
        ),
        (
            "/users",
            r#"{"username":"u1","email":"bob@example.org","password":"secret"}"#,
        ),
        (
            "/groups",
            r#"{"name":"Crew","description":"We","shared":false}"#,
        ),
        ("/users/u0/groups/Crew", ""),
        (
            "/users/u0/roster",
            r#"{"jid":"u1@example.org","nickname":"Bob","subscriptionType":3}"#,
        ),
        (
            "/chatrooms",
            r#"{"roomName":"tea","naturalName":"Tea","description":"Tea","persistent":true}"#,
        ),
        ("/system/properties", r#"{"key":"colour","value":"green"}"#),
        ("/lockouts/u1", ""),
    ] {
        client.body("POST", path, body).assert_status(201);
    }
    client.delete("/lockouts/u1").assert_status(200);
    let log = node.log();
    let tls = log.lines().find_map(|line| {
        let (_, rest) = line.split_once("serving XMPP clients on ")?;
        rest.split_once(" (tls)")?.0.parse().ok()
    });
    let server = Server::new(tls.unwrap(), &node.data().join("xmpp-cert.pem"));
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let mut ann = xmpp::Client::log_in(&server, 0).await.unwrap();
        for n in 0..5 {
            let text = format!("<message to='u1@example.org' type='chat' id='m{n}'><body>message {n}</body></message>");
            ann.send(&text).await.unwrap();
        }
        // The ping is answered after the messages have been processed.
        ann.send("<iq type='get' id='p' to='example.org'><ping xmlns='urn:xmpp:ping'/></iq></stream:stream>").await.unwrap();
        ann.incoming.until("</stream:stream>").await.unwrap();
    });
    wait_for("the client to leave", WAIT_TIMEOUT, || {
        let sessions = client.clone().json().get("/sessions").text();
        if sessions.contains("u0") {
            Err(sessions)
        } else {
            Ok(())
        }
    });
    assert_success(client.absolute("GET", "/hearth/v1/backup", None)).body
}

/// The API's responses for everything that [`sample`] created.
fn responses(client: &Client) -> Vec<String> {
    let client = client.clone().json();
    let paths = [
        "/users",
        "/users/u0",
        "/users/u0/groups",
        "/users/u0/roster",
        "/users/u1/roster",
        "/groups/Crew",
        "/chatrooms",
        "/chatrooms/tea",
        "/chatservices",
        "/system/properties",
        "/logs/security?limit=1000",
    ];
    let response = |path: &&str| assert_success(client.get(path)).text();
    paths.iter().map(response).collect()
}

#[test]
fn a_restored_node_gives_the_same_responses_and_has_the_same_checksum() {
    let dir = tempfile::tempdir().unwrap();
    let (file, restored) = (dir.path().join("b"), dir.path().join("restored"));
    let (old, looked_at) = (dir.path().join("old"), dir.path().join("looked-at"));
    let node = Node::start_on(&old);
    fs::write(&file, sample(&node)).unwrap();
    let before = responses(&node.client());
    node.kill();
    copy(&old, &looked_at);
    let summary = verify(&file);
    assert_eq!(summary["checksum"], stored_state(&looked_at).checksum);
    assert_eq!(
        (&summary["users"], &summary["messages"], &summary["domain"]),
        (&3.into(), &5.into(), &"example.org".into())
    );
    restore(&file, &restored);
    copy(&restored, &dir.path().join("again"));
    assert_eq!(
        summary["checksum"],
        stored_state(&dir.path().join("again")).checksum
    );
    let node = Node::start_on(&restored);

    // The only difference is the newest entry of the audit log.
    let (mut before, mut after) = (before, responses(&node.client()));
    let [old_log, mut new_log] = [&mut before, &mut after].map(|responses| {
        let log: Value = serde_json::from_str(&responses.pop().unwrap()).unwrap();
        log["logs"].as_array().unwrap().clone()
    });
    let rewind = format!(
        "restored the cluster from a backup, with the data up to {}",
        summary["time"].as_str().unwrap()
    );
    assert_eq!(new_log.remove(0)["summary"], rewind);
    assert_eq!((after, new_log), (before, old_log));

    node.client()
        .body("POST", "/system/properties", r#"{"key":"new","value":"1"}"#)
        .assert_status(201);
    assert!(node.stop().success());
}

/// Stops the writers, even if the test fails early.
struct Stop<'s>(&'s AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Writers write increasing counters. The backup must contain everything acknowledged before it
/// began, may contain a little more, and nothing written after it ended.
#[test]
fn a_backup_under_load_has_all_that_was_acknowledged_before() {
    const WRITERS: usize = 8;
    let dir = tempfile::tempdir().unwrap();
    let (backups, restored) = (dir.path().join("backups"), dir.path().join("restored"));
    fs::create_dir(&backups).unwrap();
    let node = Node::start();
    let (stop, counts) = (
        AtomicBool::new(false),
        [const { AtomicU64::new(0) }; WRITERS],
    );
    let key = |writer: usize, n: u64| format!("w{writer}.{n}");
    let write = |writer: usize| {
        let client = node.client();
        while !stop.load(Ordering::Relaxed) {
            let n = counts[writer].load(Ordering::SeqCst) + 1;
            let body = format!(r#"{{"key":"{}","value":"{n}"}}"#, key(writer, n));
            client
                .body("POST", "/system/properties", &body)
                .assert_status(201);
            counts[writer].store(n, Ordering::SeqCst);
        }
    };
    let acknowledged = || counts.each_ref().map(|count| count.load(Ordering::SeqCst));
    let (before, after, summary) = std::thread::scope(|scope| {
        let _stop = Stop(&stop);
        (0..WRITERS).for_each(|writer| drop(scope.spawn(move || write(writer))));
        wait_for("some writes", WAIT_TIMEOUT, || {
            let min = acknowledged().into_iter().min();
            min.filter(|min| *min > 5)
                .ok_or_else(|| "too few".to_owned())
        });
        let before = acknowledged();
        let summary = back_up(&node, &["--keep", "1", path_arg(&backups)]);
        let after = acknowledged();
        (before, after, summary)
    });
    let file = PathBuf::from(summary["file"].as_str().unwrap());
    assert_eq!(file.parent(), Some(&*backups));
    let mode = fs::metadata(&file).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    assert_eq!(verify(&file)["checksum"], summary["checksum"]);
    let metrics = node.client().absolute("GET", "/metrics", None).text();
    let last = metrics
        .lines()
        .find_map(|line| line.strip_prefix("hearth_last_backup_time_seconds "));
    assert!(last.unwrap().parse::<f64>().unwrap() > 1e9);

    restore(&file, &restored);
    let restored = Node::start_on(&restored);
    let properties = restored.client().json().get("/system/properties").text();
    for writer in 0..WRITERS {
        let has = |n: u64| properties.contains(&format!("\"{}\"", key(writer, n)));
        let (min, max) = (before[writer], after[writer] + 1);
        assert!((1..=min).all(has), "{writer} had {min} before");
        let end = (1..).find(|n| !has(*n)).unwrap();
        assert!(end - 1 <= max && !(end..max + 20).any(has), "{writer}");
    }
}

#[test]
fn an_invalid_backup_is_refused_with_the_cause() {
    let dir = tempfile::tempdir().unwrap();
    let (good, bad, to) = (
        dir.path().join("good"),
        dir.path().join("bad"),
        dir.path().join("to"),
    );
    let node = Node::start();
    back_up(&node, &[path_arg(&good)]);
    let bytes = fs::read(&good).unwrap();
    let changed = |at: usize| {
        let mut bytes = bytes.clone();
        bytes[at] ^= 1;
        bytes
    };
    for (content, cause) in [
        (bytes[..bytes.len() / 2].to_vec(), "is truncated"),
        (bytes[..bytes.len() - 1].to_vec(), "is truncated"),
        (changed(0), "not a backup"),
        (changed(9), "damaged"),
        (changed(40), "damaged"),
        (changed(bytes.len() / 2), "damaged"),
        (changed(bytes.len() - 20), "damaged"),
        (b"age-encryption.org/v1\n".to_vec(), "--identity"),
    ] {
        fs::write(&bad, content).unwrap();
        for command in [
            hearth(&["backup", "verify", path_arg(&bad)]),
            hearth(&["restore", path_arg(&bad), "--data-dir", path_arg(&to)]),
        ] {
            let printed = run_failing(command);
            assert!(
                printed.contains(cause) && printed.contains(path_arg(&bad)),
                "{printed}"
            );
            assert!(!to.exists());
        }
    }
    let printed = run_failing(hearth(&[
        "restore",
        path_arg(&good),
        "--data-dir",
        path_arg(node.data()),
    ]));
    assert!(printed.contains("is not empty"), "{printed}");
}

#[test]
fn an_encrypted_backup_opens_with_its_key_alone() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("encrypted");
    let node = Node::start();
    let identity: age::x25519::Identity = IDENTITY.parse().unwrap();
    let recipient = identity.to_public().to_string();
    let summary = back_up(&node, &["--recipient", &recipient, path_arg(&file)]);
    let bytes = fs::read(&file).unwrap();
    assert!(!bytes.windows(8).any(|part| part == b"HRTHBKUP"));
    let with = |key: &str| {
        let named = dir.path().join("key");
        fs::write(&named, key).unwrap();
        hearth(&[
            "backup",
            "verify",
            path_arg(&file),
            "--json",
            "--identity",
            path_arg(&named),
        ])
    };
    let read: Value = serde_json::from_str(&run_ok(with(IDENTITY))).unwrap();
    assert_eq!(read["checksum"], summary["checksum"]);
    let other = age::x25519::Identity::generate().to_string();
    let printed = run_failing(with(age::secrecy::ExposeSecret::expose_secret(&other)));
    assert!(printed.contains("another key"), "{printed}");
    fs::write(&file, &bytes[..bytes.len() - 9]).unwrap();
    let printed = run_failing(with(IDENTITY));
    assert!(printed.contains("damaged or cut off"), "{printed}");
}

#[test]
#[ignore = "long"]
fn a_node_that_dies_leaves_no_backup() {
    let dir = tempfile::tempdir().unwrap();
    let (data, backups) = (dir.path().join("data"), dir.path().join("backups"));
    fs::create_dir(&backups).unwrap();
    let node = Node::start_on(&data);
    let mut rng = super::support::SeededRng::new("a node that dies");
    let mut noise = || format!("{:016x}", rng.below(u64::MAX));
    for n in 0..400 {
        let value: String = (0..1000).map(|_| noise()).collect();
        let body = format!(r#"{{"key":"noise{n}","value":"{value}"}}"#);
        node.client()
            .body("POST", "/system/properties", &body)
            .assert_status(201);
    }
    let words = ["backup", "--data-dir", path_arg(&data), path_arg(&backups)];
    let process = hearth(&words).spawn().unwrap();
    wait_for("the backup to begin", WAIT_TIMEOUT, || {
        let begun = fs::metadata(backups.join(".hearth.unfinished"));
        begun
            .ok()
            .filter(|file| file.len() > 0)
            .ok_or_else(|| "nothing".to_owned())
    });
    node.kill();
    let ended = process.wait_with_output().unwrap();
    let printed = String::from_utf8(ended.stderr).unwrap();
    assert!(!ended.status.success() && !printed.is_empty(), "{printed}");
    assert_eq!(fs::read_dir(&backups).unwrap().count(), 0);
}

#[test]
fn a_backup_goes_through_a_pipe() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start();
    let data = path_arg(node.data());
    let output = hearth(&["backup", "--data-dir", data, "-"])
        .output()
        .unwrap();
    assert!(output.status.success());
    let to = dir.path().join("to");
    let mut command = hearth(&["restore", "-", "--data-dir", path_arg(&to)]);
    let mut process = command.stdin(Stdio::piped()).spawn().unwrap();
    let mut stdin = process.stdin.take().unwrap();
    stdin.write_all(&output.stdout).unwrap();
    drop(stdin);
    assert!(process.wait().unwrap().success());
    assert!(stored_state(&to).users == 1);
}

#[test]
fn an_api_key_needs_the_backup_scope() {
    let node = Node::start();
    let key = |name: &str, scope: &str| {
        let body = format!(r#"{{"name":"{name}","scopes":["{scope}"],"expires":null}}"#);
        let body = Some(("application/json", body.as_bytes()));
        node.client().absolute("POST", "/hearth/v1/keys", body)
    };
    key("no", "backup:write").assert_status(400);
    for (name, scope, status) in [("few", "cluster:write", 403), ("all", "backup:read", 200)] {
        let made: Value = serde_json::from_str(&assert_success(key(name, scope)).text()).unwrap();
        let client = Client::new(&node.address);
        let client = client.header("Authorization", made["key"].as_str().unwrap());
        for method in ["GET", "POST"] {
            let response = client.absolute(method, "/hearth/v1/backup", None);
            assert_eq!(response.status, status, "{name}, {method}");
        }
    }
    let log = node.client().json().get("/logs/security").text();
    assert!(log.contains("read a backup of everything") && log.contains("API key all"));
    assert!(!log.contains(SECRET));
}

/// The backup of a format in the repository.
fn released(format: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("released");
    folder.join(format).join("backup")
}

/// There is one backup for each released format, with the data from [`sample`].
#[test]
fn backups_of_every_format_are_restored() {
    for format in ["1", "2", "3", "4", "5", "6", "7"] {
        let dir = tempfile::tempdir().unwrap();
        let file = released(format);
        assert_eq!(verify(&file)["format"].to_string(), format);
        let data = dir.path().join("data");
        restore(&file, &data);
        let node = Node::start_on(&data);
        let client = node.client().json();
        for (path, parts) in [
            ("/users/u0", &["Ann", "floor"][..]),
            ("/users/u0/groups", &["Crew"]),
            ("/users/u0/roster", &["u1@example.org", "Bob"]),
            ("/chatrooms/tea", &["Tea"]),
            ("/system/properties/colour", &["green"]),
        ] {
            let response = assert_success(client.get(path)).text();
            assert!(
                parts.iter().all(|part| response.contains(part)),
                "{response}"
            );
        }
        let audit = client.absolute("GET", "/hearth/v1/audit/verification", None);
        assert!(audit.text().contains("\"intact\":true"));
    }
}

/// Run this after a release. `HEARTH_FORMAT` names the format.
#[test]
#[ignore = "writes a file of the repository"]
fn write_backup() {
    let format = std::env::var("HEARTH_FORMAT").unwrap();
    let node = Node::configured(&format!("[cluster]\nformat = {format}\n"));
    let file = released(&format);
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    fs::write(&file, sample(&node)).unwrap();
    assert_eq!(verify(&file)["format"].to_string(), format);
}
