//! The systemd service: its settings, and the notifications that a node sends.

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process::{Command, Output};
use std::time::Duration;

use cluster_tests::node::{Launched, binary, serve};
use cluster_tests::wait_for;

use super::{file, program, text};

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
/// `systemd-analyze` gives a service 0 to 100 points, and 100 is unprotected.
const MAX_EXPOSURE: &str = "14";

fn listen(path: &Path) -> UnixDatagram {
    let manager = UnixDatagram::bind(path).unwrap();
    manager.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    manager
}

fn receive(manager: &UnixDatagram) -> String {
    let mut message = [0; 100];
    let length = manager.recv(&mut message).unwrap();
    String::from_utf8(message[..length].to_vec()).unwrap()
}

#[test]
fn systemd_gets_ready_watchdog_and_stopping_notifications() {
    let dir = tempfile::tempdir().unwrap();
    let socket = dir.path().join("notify");
    let manager = listen(&socket);
    let data = dir.path().join("data");
    let mut command = serve(&data);
    command
        .env("NOTIFY_SOCKET", &socket)
        .env("WATCHDOG_USEC", "300000");
    let launched = Launched::new(command, &data);
    assert_eq!(receive(&manager), "READY=1");
    let node = launched.wait_until_serving();
    assert_eq!(node.anonymous_client().get("/system/readiness").status, 200);
    for _ in 0..3 {
        assert_eq!(receive(&manager), "WATCHDOG=1");
    }
    assert!(node.stop().success());
    let last = std::iter::repeat_with(|| receive(&manager)).find(|said| said != "WATCHDOG=1");
    assert_eq!(last.unwrap(), "STOPPING=1");
}

#[test]
fn a_node_that_waits_for_others_is_not_ready_and_has_the_secret_from_systemd() {
    let dir = tempfile::tempdir().unwrap();
    let socket = dir.path().join("notify");
    let manager = listen(&socket);
    std::fs::write(dir.path().join("cluster-secret"), "a secret of the cluster").unwrap();
    let mut command = serve(&dir.path().join("data"));
    command
        .args(["--cluster-listen", "127.0.0.1:0"])
        .args(["--cluster-advertise", "127.0.0.1:1"])
        .args(["--cluster-seeds", "127.0.0.1:1,127.0.0.1:2"])
        .args(["--cluster-bootstrap-expect", "2"])
        .env("CREDENTIALS_DIRECTORY", dir.path())
        .env("NOTIFY_SOCKET", &socket);
    let waiting = Launched::new(command, dir.path());
    wait_for("the node to wait for another", WAIT_TIMEOUT, || {
        let log = waiting.log();
        log.contains("waiting for").then_some(()).ok_or(log)
    });
    manager.set_nonblocking(true).unwrap();
    assert!(manager.recv(&mut [0; 100]).is_err());
}

#[test]
fn the_journal_gets_no_secret() {
    let dir = tempfile::tempdir().unwrap();
    let (data, journal) = (dir.path().join("data"), dir.path().join("journal"));
    let output = File::create(&journal).unwrap();
    let metadata = output.metadata().unwrap();
    let mut command = serve(&data);
    command
        .env_remove("HEARTH_ADMIN_PASSWORD")
        .env(
            "JOURNAL_STREAM",
            format!("{}:{}", metadata.dev(), metadata.ino()),
        )
        .stdout(output);
    let _node = Launched::new(command, &data).wait_until_serving();
    let kept = data.join("secrets.toml");
    let said = std::fs::read_to_string(journal).unwrap();
    assert_eq!(
        said,
        format!("Generated secrets; stored in {}\n", kept.display())
    );
    assert!(
        std::fs::read_to_string(kept)
            .unwrap()
            .contains("admin_password")
    );
}

/// The units of the package.
const UNITS: [&str; 4] = [
    "hearth.service",
    "hearth-backup-follow.service",
    "hearth-backup.service",
    "hearth-backup.timer",
];

/// Writes the units with the binary of this test, since the package is not installed here.
fn units(dir: &Path) -> Vec<std::path::PathBuf> {
    let write = |name: &str| {
        let (unit, installed) = (dir.join(name), text(&format!("deploy/{name}")));
        let is_service = name.ends_with(".service");
        assert_eq!(installed.contains("ExecStart=/usr/bin/hearth "), is_service);
        let here = installed.replace("/usr/bin/hearth", &binary().display().to_string());
        std::fs::write(&unit, here).unwrap();
        unit
    };
    UNITS.iter().map(|name| write(name)).collect()
}

fn said(output: &Output) -> String {
    [&output.stdout, &output.stderr]
        .map(|text| String::from_utf8_lossy(text).into_owned())
        .concat()
}

#[test]
#[ignore = "needs systemd"]
fn systemd_accepts_every_setting_of_the_units() {
    let Some(analyze) = program("systemd-analyze", "systemd") else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let verified = Command::new(analyze)
        .args(["verify", "--man=no", "--recursive-errors=no"])
        .args(units(dir.path()))
        .output()
        .unwrap();
    assert!(
        verified.status.success() && !UNITS.iter().any(|unit| said(&verified).contains(unit)),
        "{}",
        said(&verified)
    );
}

#[test]
#[ignore = "needs systemd"]
fn the_services_have_no_unneeded_privileges() {
    let Some(analyze) = program("systemd-analyze", "systemd") else {
        return;
    };
    let rated = Command::new(analyze)
        .args(["security", "--offline=true", "--no-pager"])
        .args(["--threshold", MAX_EXPOSURE])
        .arg(file("deploy/hearth.service"))
        .arg(file("deploy/hearth-backup.service"))
        .arg(file("deploy/hearth-backup-follow.service"))
        .output()
        .unwrap();
    assert!(rated.status.success(), "{}", said(&rated));
}
