//! When a node refuses to start: one line, an exit code, and no changes.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};

use cluster_tests::Node;
use cluster_tests::node::{DOMAIN, binary, listen_options, serve};

use super::support::{failure_message, files, state, stored_state};

/// A command that serves with these arguments alone.
fn bare(data: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(binary());
    command
        .args(["serve", "--data-dir"])
        .arg(data)
        .args(arguments);
    command
        .env("HEARTH_ADMIN_PASSWORD", "p")
        .env("HEARTH_API_SECRET", "s")
        .env_remove("HEARTH_LOG");
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped());
    command
}

fn on_free_ports(data: &Path, arguments: &[&str]) -> Command {
    let mut command = bare(data, arguments);
    command.args(listen_options());
    command
}

#[test]
fn a_directory_in_use_is_refused() {
    let node = Node::start();

    // Paused, so that every change would come from the second process.
    node.pause();
    let before = files(node.data());
    assert!(failure_message(serve(node.data())).contains("is in use by another process"));
    assert!(failure_message(state(node.data())).contains("is in use by another process"));
    assert!(files(node.data()) == before, "nothing is changed");

    node.resume();
    assert_eq!(
        node.client().get("/users/admin").status,
        200,
        "the first process keeps serving"
    );
    assert!(node.stop().success());
}

#[test]
fn a_port_in_use_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let data = dir.path().join("data");
    let output = failure_message(bare(&data, &["--rest-listen", &address]));
    assert!(
        output.contains(&format!("cannot listen on {address}")),
        "{output}"
    );
    assert!(!data.exists(), "nothing is made");
}

#[test]
fn an_unusable_certificate_is_refused_before_anything_is_created() {
    let dir = tempfile::tempdir().unwrap();
    let (cert, key) = (dir.path().join("cert.pem"), dir.path().join("key.pem"));
    let (file, data) = (dir.path().join("hearth.toml"), dir.path().join("data"));
    fs::write(&cert, "no certificate").unwrap();
    fs::write(&file, format!("[xmpp]\ncert = {cert:?}\nkey = {key:?}\n")).unwrap();
    let mut check = Command::new(binary());
    check.args(["config", "check", "--config"]).arg(&file);
    check.stdout(Stdio::null()).stderr(Stdio::piped());
    for command in [bare(&data, &["--config", file.to_str().unwrap()]), check] {
        let output = failure_message(command);
        assert!(output.contains("cannot read the key"), "{output}");
        assert!(output.contains("key.pem: No such file"), "{output}");
    }
    fs::write(&key, "no key").unwrap();
    let output = failure_message(bare(&data, &["--config", file.to_str().unwrap()]));
    assert!(output.contains("no certificate found in"), "{output}");
    assert!(!data.exists(), "nothing is made");
}

/// These errors are detected after the node has started its threads for XMPP clients.
#[test]
fn a_console_or_metrics_port_in_use_is_reported_in_one_line() {
    let dir = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let file = dir.path().join("hearth.toml");
    for section in ["console", "metrics"] {
        fs::write(&file, format!("[{section}]\nlisten = \"{address}\"\n")).unwrap();
        let mut command = serve(&dir.path().join("data"));
        command.arg("--config").arg(&file);
        let output = failure_message(command);
        assert!(
            output.contains(&address) && output.contains("in use"),
            "{output}"
        );
    }
}

#[test]
fn a_bad_configuration_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let (file, data) = (dir.path().join("hearth.toml"), dir.path().join("data"));
    let assert_refused = |text: &str, words: &str| {
        fs::write(&file, text).unwrap();
        let output = failure_message(bare(&data, &["--config", file.to_str().unwrap()]));
        assert!(
            output.contains("hearth.toml:2") && output.contains(words),
            "{output}"
        );
    };
    assert_refused("[rest]\nworkerz = 3\n", "workerz");
    assert_refused("[rest]\nlisten = \"nowhere\"\n", "rest.listen");
    assert_refused("[limits]\nbody_bytes = 0\n", "limits.body_bytes");
    assert_refused("[log]\nfilter = 3\n", "log.filter");
    let absent = dir.path().join("absent.toml");
    assert!(
        failure_message(bare(&data, &["--config", absent.to_str().unwrap()]))
            .contains("absent.toml")
    );
    let mut filter = bare(&data, &[]);
    filter.env("HEARTH_LOG", "hearth=oops");
    assert!(failure_message(filter).contains("HEARTH_LOG"));
    let mut empty = bare(&data, &[]);
    empty.env("HEARTH_ADMIN_PASSWORD", "");
    assert!(failure_message(empty).contains("HEARTH_ADMIN_PASSWORD is empty"));
    assert!(!data.exists(), "nothing is made");
}

#[test]
fn a_data_directory_that_cannot_be_created_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("file");
    fs::write(&file, "in the way").unwrap();
    for data in [
        file.join("data"),
        file.clone(),
        Path::new("/proc/hearth").to_owned(),
    ] {
        let output = failure_message(on_free_ports(&data, &[]));
        assert!(
            output.contains("cannot open the data directory")
                && output.contains(data.to_str().unwrap()),
            "{output}"
        );
    }
    assert_eq!(fs::read(&file).unwrap(), b"in the way");
}

#[test]
fn a_domain_other_than_the_stored_one_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    Node::start_on(dir.path()).stop();
    let before = stored_state(dir.path());
    let output = failure_message(on_free_ports(dir.path(), &["--domain", "other.example"]));
    assert!(
        output.contains(&format!(
            "belongs to the domain {DOMAIN}, not to other.example"
        )),
        "{output}"
    );
    assert_eq!(stored_state(dir.path()), before);
    // Without `--domain` the stored one is used.
    let node = Node::spawn(on_free_ports(dir.path(), &[]), dir.path());
    assert!(
        node.log().contains(&format!(r#""domain":"{DOMAIN}""#)),
        "{}",
        node.log()
    );
}

#[test]
fn a_log_without_its_identity_is_refused_and_the_reverse() {
    let dir = tempfile::tempdir().unwrap();
    Node::start_on(dir.path()).stop();
    let identity = dir.path().join("node.json");
    let kept = fs::read_to_string(&identity).unwrap();

    fs::remove_file(&identity).unwrap();
    assert!(failure_message(serve(dir.path())).contains("its node.json is missing"));
    assert!(!identity.exists(), "no new one is made");

    let cluster = kept.find("cluster_id").unwrap() + r#"cluster_id": ""#.len();
    let mut other = kept.clone();
    let digit = if &kept[cluster..=cluster] == "0" {
        "1"
    } else {
        "0"
    };
    other.replace_range(cluster..=cluster, digit);
    fs::write(&identity, other).unwrap();
    assert!(failure_message(serve(dir.path())).contains("belongs to another one"));

    fs::write(&identity, &kept).unwrap();
    let (log, aside) = (dir.path().join("log"), dir.path().join("aside"));
    fs::rename(&log, &aside).unwrap();
    assert!(failure_message(serve(dir.path())).contains("its log is gone"));
    assert!(!log.exists(), "no new one is made");

    fs::rename(&aside, &log).unwrap();
    assert!(Node::start_on(dir.path()).stop().success());
}

#[test]
fn the_state_command_refuses_an_empty_directory() {
    let dir = tempfile::tempdir().unwrap();
    assert!(failure_message(state(dir.path())).contains("is not a data directory"));
    assert!(files(dir.path()).is_empty(), "looking at it makes nothing");
}
