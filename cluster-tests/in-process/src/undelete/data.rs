//! What returns with an account and with a room.

use hearth_base::clock::{DAY, Timestamp};

use super::*;
use crate::harness::user::{contents, pubsub};
use crate::harness::{Clock, body, eventually, iq};

#[test]
fn an_account_returns_with_its_password_profile_and_later_messages() {
    let node = node_with(&["ann", "bob"]);
    let ann = node.log_in("ann", "r");
    let private = |text| {
        format!("<query xmlns='jabber:iq:private'><note xmlns='urn:n'>{text}</note></query>")
    };
    ann.change("", "<vCard xmlns='vcard-temp'><FN>Ann A</FN><PHOTO><TYPE>image/png</TYPE><BINVAL>iVBORw0KGgo=</BINVAL></PHOTO></vCard>");
    ann.change("", &private("milk"));
    let large = "k".repeat(3000);
    ann.change(
        "",
        &pubsub(&format!(
            "<publish node='urn:k'><item id='1'><key xmlns='urn:k'>{large}</key></item></publish>"
        )),
    );
    let backup = Backup::of(&node);
    write(&node, "bob", "ann", "her first message");
    delete_users(&node, &["ann"]);

    backup.undelete(&node, &only("/users/ann"));
    let ann = node.log_in("ann", "r");
    let vcard = ann.ask("get", "", "<vCard xmlns='vcard-temp'/>");
    assert_eq!(vcard.one("FN").text, "Ann A");
    assert_eq!(vcard.one("BINVAL").text.trim(), "iVBORw0KGgo=");
    assert_eq!(ann.ask("get", "", &private("")).one("note").text, "milk");
    assert_eq!(
        ann.ask("get", "", &pubsub("<items node='urn:k'/>"))
            .one("key")
            .text,
        large
    );
    let (hers, his) = (ann.archive(""), node.log_in("bob", "r").archive(""));
    assert_eq!(
        [contents(&hers), contents(&his)],
        [["her first message"]; 2]
    );
}

#[test]
fn online_contacts_and_the_change_feed_learn_of_the_return() {
    let node = node_with(&["ann", "bob"]);
    befriend(&node, "ann", "bob");
    let backup = Backup::of(&node);
    delete_users(&node, &["ann"]);
    let bob = node.log_in("bob", "r");
    bob.ask("get", "", "<query xmlns='jabber:iq:roster'/>");
    let start = node.api().query("wait", 0).get("/changes").ok();

    backup.undelete_missing(&node);
    let push = bob.expect(iq().of_type("set"));
    assert_eq!(push.one("item").attr("jid"), jid("ann"));
    assert_eq!(push.one("item").attr("subscription"), "both");
    let changes = node
        .api()
        .query("after", start["next"].str())
        .get("/changes")
        .ok();
    assert_has(&changes.to_string(), &["created", "ann", "roster", "bob"]);
}

#[test]
fn a_contact_at_another_server_is_asked_for_its_presence_again() {
    let node = node_with(&["ann"]);
    let item = json!({"jid": "far@elsewhere.example", "subscriptionType": 3});
    node.openfire().post("/users/ann/roster", item).ok();
    let backup = Backup::of(&node);
    delete_users(&node, &["ann"]);

    backup.undelete_missing(&node);
    let roster = node
        .log_in("ann", "r")
        .ask("get", "", "<query xmlns='jabber:iq:roster'/>");
    let attributes = ["subscription", "approved"].map(|name| roster.one("item").attr(name));
    assert_eq!(attributes, ["none", "true"]);
}

#[test]
fn a_room_returns_without_what_was_retracted_or_erased() {
    let node = TestNode::start();
    let (ann, bob) = (node.online(), node.online());
    let rooms = [&ann, &bob].map(|user| {
        let room = node.create_room("admin");
        ann.join(&room, "ann");
        bob.join(&room, "bob");
        user.message(&room, &format!("<subject>by {}</subject>", user.name))
            .settle();
        room
    });
    let room = &rooms[0];
    ann.say(room, "1", &body("kept"));
    let regretted = ann.say(room, "2", &body("secret of Ann"));
    bob.say(room, "3", &body("secret of Bob"));
    let backup = Backup::of(&node);
    ann.retract(room, &regretted).settle();
    ann.say(room, "4", &body("later"));
    for room in &rooms {
        node.openfire().delete(&room_path(room)).ok();
    }
    erase(&node, &bob.name);

    assert_has(
        &backup.undelete_missing(&node),
        &["does not return: the subject"],
    );
    let cid = node.online();
    let history = cid.join(room, "cid");
    assert_eq!(
        Vec::from_iter(history.iter().filter_map(|one| one.body())),
        ["kept", "later"]
    );
    let archive = format!("{:?}", cid.archive(room));
    assert_has(&archive, &["kept", "later"]);
    assert!(!archive.contains("secret"), "{archive}");
    let subject = |room| node.openfire().get(&room_path(room)).ok()["subject"].to_string();
    assert_has(&subject(room), &[&ann.name]);
    assert!(!subject(&rooms[1]).contains(&bob.name));
}

#[test]
fn expired_messages_and_expired_or_removed_files_do_not_return() {
    let clock = Clock::exclusive();
    let node = node_with(&["ann", "bob"]);
    node.set_retention("conversation.maxAge", "30");
    node.set_retention("xmpp.upload.days", "30");
    write(&node, "bob", "ann", "old");
    upload(&node, "ann", "old");
    clock.advance(20 * DAY);
    write(&node, "bob", "ann", "new");
    upload(&node, "ann", "new");
    upload(&node, "ann", "removed");
    let backup = Backup::of(&node);
    let remove_newest = || {
        node.api()
            .delete(&format!("/files/{}", files(&node)[0]["id"]))
            .ok()
    };
    remove_newest();
    delete_users(&node, &["ann"]);
    clock.advance(12 * DAY);
    node.run_worker("archive-retention");
    node.run_worker("file-retention");

    assert_has(
        &backup.undelete_missing(&node),
        &["it has expired", "an administrator has removed it"],
    );
    assert_eq!(contents(&node.log_in("ann", "r").archive("")), ["new"]);
    assert_eq!(files(&node).each("name"), json!(["new"]));
    remove_newest();
    backup.undelete_missing(&node);
    assert_eq!(files(&node), json!([]));
}

#[test]
fn an_undeleted_account_can_be_erased_from_the_audit_log() {
    let node = node_with(&["ann"]);
    node.openfire()
        .put(
            "/users/ann",
            json!({"username": "ann", "email": "ann@private.example"}),
        )
        .ok();
    let backup = Backup::of(&node);
    delete_users(&node, &["ann"]);
    backup.undelete_missing(&node);

    let has_email = || {
        node.openfire()
            .get("/logs/security")
            .text()
            .contains("private.example")
    };
    assert!(has_email());
    erase(&node, "ann");
    assert!(!has_email());
}

#[test]
fn a_room_with_unreadable_messages_does_not_stop_the_accounts() {
    let node = node_with(&["ann"]);
    let room = node.create_room("admin");
    write(&node, "admin", &room, "lost");
    let backup = Backup::of(&node);
    delete_users(&node, &["ann"]);
    node.openfire().delete(&room_path(&room)).ok();
    node.disk().damage(hearth_store::Keyspace::Archive);

    let report = backup
        .try_undelete(&node.api(), &Selection::Missing)
        .unwrap();
    assert_eq!(report.counts(Status::Undeleted), "1 user");
    assert_has(
        &report.to_string(),
        &["failed\n    the archive cannot be read"],
    );
}

#[test]
fn files_return_to_their_undeleted_account() {
    for config in ["", "[cluster]\nformat = 7"] {
        let node = TestNode::configured(config);
        node.create_user("ann");
        node.set_property("conversation.maxAge", "0");
        upload(&node, "ann", "contract");
        let (before, backup) = (files(&node), Backup::of(&node));

        delete_users(&node, &["ann"]);
        assert_ne!(files(&node), before);
        backup.undelete_missing(&node);
        assert_eq!(files(&node), before);
    }
}

#[test]
fn an_erasure_after_an_undeletion_deletes_all_files_of_that_account_and_no_others() {
    let node = node_with(&["ann"]);
    upload(&node, "ann", "of the first Ann");
    delete_users(&node, &["ann"]);
    let deleted = Timestamp::now();
    eventually("a later time", || Timestamp::now() > deleted);

    node.create_user("ann");
    let backup = Backup::of(&node);
    upload(&node, "ann", "newer than the backup");
    delete_users(&node, &["ann"]);

    backup.undelete_missing(&node);
    erase(&node, "ann");
    assert_eq!(files(&node).each("name"), json!(["of the first Ann"]));
}
