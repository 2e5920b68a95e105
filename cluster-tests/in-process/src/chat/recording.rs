//! The property `conversation.recordAll` (`docs/guides/recording.md`), and the life of attachments.

use hearth_base::clock::DAY;
use hearth_service::backup::BackupReader;

use super::support::*;
use crate::harness::Clock;

pub(super) const RECORD_ALL: &str = "conversation.recordAll";

pub(super) fn hint(name: &str) -> String {
    format!("<{name} xmlns='urn:xmpp:hints'/>")
}

/// Everything that the compliance search finds.
pub(super) fn found(api: &ChatApi) -> Value {
    super::compliance_search::search(api, json!({"start": "2020-01-01"}))
}

/// The records of the node's tables, as a backup has them.
pub(super) fn stored(node: &TestNode) -> String {
    let backup = node.api().get("/backup").body;
    let records = BackupReader::open(&backup[..]).unwrap();
    format!("{:?}", Vec::from_iter(records.map(Result::unwrap)))
}

fn files(api: &ChatApi) -> Value {
    api.get("/files").ok()["files"].clone()
}

#[test]
fn only_the_search_shows_what_is_only_recorded_until_an_administrator_erases_it() {
    let (node, api) = start();
    node.set_property(RECORD_ALL, "true");
    let (ann, bob, position) = (node.online(), node.online(), api.position());
    let (to, room) = (jid(&bob.name), node.create_room(&ann.jid));
    ann.message_with_id(&to, "first", &body("secret 1"))
        .message(&to, &correction("secret 2", "first"))
        .retract(&to, "first")
        .send(&format!(
            "<message to='{to}' type='headline'>{}</message>",
            body("secret 3")
        ))
        .message_with_id(&to, "hinted", &(body("secret 4") + &hint("no-store")))
        .message(&to, &reactions("hinted", "x"))
        .settle();
    assert!(bob.received().contains(&"secret 3".to_owned()));
    api.send(&ann.name, &room, "secret 5");
    api.delete(&archive_path(&room)).ok();
    api.query("from", &ann.name).upload("a.txt").ok();

    assert_json!(
        pick_each(&found(&api), &["body", "retracted"]),
        [
            ["secret 1", true],
            ["secret 2", true],
            ["secret 3", false],
            ["secret 4", false],
            ["secret 5", false]
        ]
    );
    for shown in [
        api.events(&position),
        api.updates().events(&position),
        api.conversations(&ann.name),
        api.archived(&bob.name),
    ] {
        assert!(!mentions(&shown, "secret"), "{shown}");
    }
    assert!(!format!("{:?}", bob.archive("")).contains("secret"));

    let (erase, path) = (
        api.query("messages", true),
        format!("/users/{}/erasure", ann.name),
    );
    erase
        .key(&node.create_key(&["privacy:write"]).1)
        .post(&path, Value::Null)
        .with_status(403);
    erase.post(&path, Value::Null).ok();
    assert_json!(found(&api), []);
    assert_json!(files(&api), []);
}

#[test]
fn the_search_shows_the_reason_and_the_author_of_an_invitation() {
    let (node, api) = start();
    node.set_property(RECORD_ALL, "true");
    let (ann, bob) = (node.online(), node.online());
    let (from, to) = (jid(&ann.name), jid(&bob.name));
    let invite = format!("<invite from='{from}'><reason>two</reason></invite>");
    let direct = "<x xmlns='jabber:x:conference' jid='room@muc.example' reason='one'/>";
    ann.message(&to, direct)
        .message(
            &to,
            &format!("<x xmlns='http://jabber.org/protocol/muc#user'>{invite}</x>{direct}"),
        )
        .settle();
    assert_eq!(
        found(&api).each("body"),
        json!([
            "Invitation: one",
            format!("Invitation by {from}: two\nInvitation: one")
        ])
    );
}

#[test]
fn recorded_files_outlive_their_account_until_the_retention_ends() {
    let clock = Clock::exclusive();
    let (node, api) = start();
    node.set_retention("conversation.maxAge", "10");
    node.set_retention("xmpp.upload.days", "1");
    let ann = node.account();
    for is_on in ["true", "false"] {
        node.set_property(RECORD_ALL, is_on);
        api.query("from", &ann).upload(is_on).ok();
    }
    delete_user(&node, &ann);
    for (days, names) in [
        (0, json!(["false", "true"])),
        (9, json!(["true"])),
        (2, json!([])),
    ] {
        clock.advance(days * DAY);
        node.run_worker("file-retention");
        assert_eq!(files(&api).each("name"), names);
    }
}

#[test]
fn only_administrators_change_the_record_or_remove_attachments_within_a_retention() {
    let (node, api) = start();
    let (_, key) = node.create_key(&["properties:write", "users:write"]);
    let set = |name: &str, value: &str| {
        node.openfire()
            .key(&key)
            .post("/system/properties", json!({"key": name, "value": value}))
    };
    set(RECORD_ALL, "true").with_status(403);
    set("xmpp.upload.days", "30").ok();
    node.set_retention("conversation.maxAge", "90");
    set("xmpp.upload.days", "1").with_status(403);
    api.upload("a.txt").ok();
    node.run_worker("state-checks");
    let warning = "messages are kept for 90 days, but their attachments for 30 days";
    eventually("the finding", || {
        mentions(&api.get("/cluster").ok(), warning)
    });
    let file = format!("/files/{}", files(&api)[0]["id"]);
    api.key(&key).delete(&file).with_status(403);
    api.delete(&file).ok();
}

#[test]
fn pausing_the_archive_of_a_room_is_audited() {
    let node = TestNode::start();
    let owner = node.user();
    let (room, mut audit) = (node.create_room(&owner.jid), Audit::follow(&node));
    for value in ["0", "0", "1"] {
        let form = form(
            "http://jabber.org/protocol/muc#roomconfig",
            "muc#roomconfig_enablearchiving",
            value,
        );
        owner.change(
            &room,
            &format!("<query xmlns='http://jabber.org/protocol/muc#owner'>{form}</query>"),
        );
    }
    let expected =
        ["paused", "resumed"].map(|verb| format!("{verb} the archive of MUC room {room}"));
    assert_eq!(audit.summaries(), json!(expected));
}
