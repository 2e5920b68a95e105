//! The space of purged entries is reclaimed, and a crash during that loses no write.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use cluster_tests::power::Disk;
use cluster_tests::{Node, skip};
use serde_json::json;

use super::support::{serve_with, stored_state};

/// Replaces the large properties of one user again and again. So the log grows, and the state does
/// not.
struct Writer {
    data: PathBuf,
    written: u64,
}

impl Writer {
    fn new(data: &Path) -> (Self, Node) {
        let data = data.to_owned();
        let writer = Self { data, written: 1 };
        let node = writer.start();
        let user = r#"{"username":"heavy","password":"p"}"#;
        node.client()
            .body("POST", "/users", user)
            .assert_status(201);
        (writer, node)
    }

    fn start(&self) -> Node {
        // Between two snapshots, the file becomes large enough to be defragmented.
        let store = "snapshot_log_entries = 800\nkept_log_bytes = 0\n";
        Node::spawn(serve_with(&self.data, store), &self.data)
    }

    /// Writes until `is_done` returns true for sled's file.
    fn write_until(&mut self, node: &Node, mut is_done: impl FnMut(fs::Metadata) -> bool) {
        let value = "0123456789abcdef".repeat(240);
        let property = |i| json!({ "key": format!("k{i}"), "value": value });
        let properties: Vec<_> = (0..8).map(property).collect();
        let user = json!({ "username": "heavy", "properties": properties }).to_string();
        let (client, last) = (node.client(), self.written + 5000);
        while !is_done(self.file()) {
            assert!(self.written < last, "{} bytes", self.file().len());
            client.body("PUT", "/users/heavy", &user).assert_status(200);
            self.written += 1;
        }
    }

    fn file(&self) -> fs::Metadata {
        fs::metadata(self.data.join("log/db")).unwrap()
    }
}

/// Left alone, sled's file would keep the length that the log once had.
#[test]
#[ignore = "long"]
fn the_space_of_purged_entries_is_reclaimed() {
    let dir = tempfile::tempdir().unwrap();
    let (mut writer, node) = Writer::new(&dir.path().join("data"));
    let mut longest = 0;
    writer.write_until(&node, |file| {
        longest = file.len().max(longest);
        file.len() + (8 << 20) < longest && file.len() < longest / 2
    });
    node.kill();
    assert_eq!(stored_state(&writer.data).audited, writer.written);
}

/// Cuts the power during a copy, and just after the copy has replaced the file.
#[test]
#[ignore = "slow"]
fn power_cuts_while_the_file_is_replaced_lose_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let mut disk = match Disk::mount(&data) {
        Ok(disk) => disk,
        Err(why) => return skip(format!("no power can be cut here ({why})")),
    };
    let (mut writer, mut node) = Writer::new(&data);
    let mut before = writer.file().ino();
    for time in 0..20 {
        writer.write_until(&node, |file| {
            file.ino() != before || time % 2 == 0 && data.join("log/copy/db").exists()
        });
        node.kill();
        disk.lose_power();
        before = writer.file().ino();
        node = writer.start();
    }
    node.kill();
    assert_eq!(stored_state(&data).audited, writer.written);
}
