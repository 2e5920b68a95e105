//! Who owns the files of a data directory. The service has a user of its own, and root runs
//! commands on its directory.

use std::fs;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::Path;

use cluster_tests::{Node, skip};

use super::support::{failure_message, state, stored_state};

/// The user `nobody`.
const SERVICE_UID: u32 = 65_534;

/// The paths in a directory tree that the service user does not own.
fn foreign(dir: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for file in fs::read_dir(dir).unwrap() {
        let file = file.unwrap();
        if file.metadata().unwrap().uid() != SERVICE_UID {
            found.push(file.path().display().to_string());
        }
        if file.file_type().unwrap().is_dir() {
            found.extend(foreign(&file.path()));
        }
    }
    found
}

#[test]
#[ignore = "needs root"]
fn files_created_by_root_belong_to_the_owner_of_the_directory() {
    let dir = tempfile::tempdir().unwrap();
    if let Err(why) = chown(dir.path(), Some(SERVICE_UID), Some(SERVICE_UID)) {
        return skip(format!("only root can do this ({why})"));
    }
    Node::start_on(dir.path()).stop();
    assert_eq!(foreign(dir.path()), [""; 0], "after serving");
    stored_state(dir.path());
    assert_eq!(foreign(dir.path()), [""; 0], "after `hearth state`");
    // A command that fails has written something, too.
    fs::remove_file(dir.path().join("node.json")).unwrap();
    fs::write(dir.path().join("node.json"), "{}").unwrap();
    failure_message(state(dir.path()));
    assert_eq!(foreign(dir.path()), [""; 0], "after a refusal");
}
