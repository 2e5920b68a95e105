//! A user or a group that has returned to the directory gets its data back.

use super::*;
use crate::harness::directory::{Directory, Entries};
use crate::harness::user::contents;

fn sync(node: &TestNode) {
    let api = node.api().query("confirm", true);
    api.post("/directory/renewal", Value::Null).ok();
}

/// Deletes the directory's user `rae` and its group `Sales`, which have a contact, a message and an affiliation.
fn after_deletion() -> (TestNode, Directory, Backup, Entries, String) {
    let node = node_with(&["bob"]);
    let entries = Entries {
        users: [(0, "rae".to_owned())].into(),
        groups: [(0, ("Sales".to_owned(), [0].into()))].into(),
        ..Entries::default()
    };
    let directory = Directory::start(&node, entries.clone());
    sync(&node);

    befriend(&node, "rae", "bob");
    write(&node, "bob", "rae", "before the leave");
    let room = node.create_room_with(
        "admin",
        json!({"membersOnly": true, "memberGroups": ["Sales"]}),
    );
    let backup = Backup::of(&node);

    *directory.entries() = Entries::default();
    sync(&node);
    delete_users(&node, &["rae"]);
    node.openfire().delete("/groups/Sales").ok();
    (node, directory, backup, entries, room)
}

#[test]
fn a_returned_entry_gets_the_data_of_its_deleted_account_or_group() {
    for name in ["rae", "renamed"] {
        let (node, directory, backup, mut entries, room) = after_deletion();
        entries.users.insert(0, name.to_owned());
        *directory.entries() = entries;
        sync(&node);

        let report = backup.undelete(&node, &Selection::Missing);
        assert_eq!(
            report.counts(Status::Undeleted),
            "1 user, 1 group",
            "{report}"
        );
        let rae = node.log_in(name, "r");
        assert_eq!(contacts(&node, name), ["bob"]);
        assert_eq!(contents(&rae.archive("")), ["before the leave"]);
        rae.join(&room, "rae");

        let again = backup.undelete(&node, &Selection::Missing);
        assert_eq!(again.counts(Status::Undeleted), "nothing");
    }
}

#[test]
fn another_entry_with_the_name_gets_nothing() {
    let (node, directory, backup, _, _) = after_deletion();
    directory.entries().users.insert(1, "rae".to_owned());
    directory
        .entries()
        .groups
        .insert(1, ("Sales".to_owned(), [1].into()));
    sync(&node);

    let report = backup.undelete(&node, &Selection::Missing);
    assert_eq!(
        report.counts(Status::Skipped),
        "1 user, 1 group",
        "{report}"
    );
    assert!(contacts(&node, "rae").is_empty());
}
