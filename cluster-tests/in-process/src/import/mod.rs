//! Repeated imports: an import adds only what no earlier import has stored.
//!
//! The samples are stores of 0.5, whose imports left no receipt. Unless a test says otherwise, it has imported [`company`].

pub(crate) mod company;
mod histories;

use std::collections::BTreeSet;

use hearth_base::clock::DAY;
use serde_json::{Value, json};

use self::company::{Options, company, import, observe, send};
use crate::harness::{Checked, Clock, Json, TestNode, jid};

const SECRET: &str = "plugin.userservice.secret";

fn whole(node: &TestNode, options: Options) -> Value {
    import(node, &company(), options)
}

fn has(node: &TestNode, fact: &str) -> bool {
    observe(node).contains(fact)
}

fn left_out(result: &Value) -> BTreeSet<&str> {
    let tallies = result["kinds"].as_object().unwrap().values();
    let removals = tallies.flat_map(|tally| tally["removals"].items());
    removals.map(|removal| removal[0].str()).collect()
}

fn import_secret(node: &TestNode, options: Options) -> Value {
    let property = json!({"key": SECRET, "value": "from the dump", "replaces": true});
    import(node, &[json!({"property": property})], options)
}

fn is_secret_revived(node: &TestNode) -> bool {
    let revived = import_secret(node, Options::CHECK)["revived"].to_string();
    revived.contains("value of plugin")
}

fn check_rotated_secret(node: &TestNode) {
    let result = import_secret(node, Options::default());
    assert_eq!(
        left_out(&result),
        ["value of plugin.userservice.secret"].into()
    );

    let result = import_secret(node, Options::REPLACE);
    assert_eq!(result["kinds"]["properties"]["replaced"], 1);
}

#[test]
fn a_replaced_api_secret_returns_only_with_replace() {
    let node = TestNode::start();
    node.set_property(SECRET, "initial");
    let result = import_secret(&node, Options::default());
    assert_eq!(result["kinds"]["properties"]["replaced"], 1);

    node.set_property(SECRET, "rotated");
    check_rotated_secret(&node);
    assert!(!is_secret_revived(&node));
}

/// In the first sample, only the secret was imported, and then rotated. In the second, it was imported again with `--replace`.
#[test]
fn without_a_receipt_a_replaced_api_secret_returns_only_with_replace() {
    check_rotated_secret(&TestNode::on_sample("5/import-rotated-secret"));

    // Without a receipt, that looks like the work of a release that revived it unasked.
    let node = TestNode::on_sample("5/import-revived-secret");
    assert!(is_secret_revived(&node));
}

/// In the sample, ann was deleted after the import.
#[test]
fn without_a_receipt_a_presumption_is_reported_and_can_be_overruled() {
    let node = TestNode::on_sample("5/import-deleted-user");

    let mut newer = company();
    newer.push(json!({"property": {"key": "example.later", "value": "x", "replaces": false}}));
    let result = import(&node, &newer, Options::default());
    let reason = &result["kinds"]["properties"]["removals"][0];
    assert_eq!(reason[0], "property example.later");
    assert!(reason[1].str().contains("--assume-new"), "{reason}");

    import(&node, &newer, Options::ASSUME_NEW);
    assert!(has(&node, "property|example.later"));
    assert!(!has(&node, "user|ann"), "the audit log shows its deletion");
}

/// The company, with bob as an administrator.
fn with_administrator() -> Vec<Value> {
    let admins = [jid("admin"), jid("bob")].join(",");
    let property = json!({"key": "admin.authorizedJIDs", "value": admins, "replaces": false});
    [company(), vec![json!({"property": property})]].concat()
}

/// In the sample, `with_administrator` was imported. Then bob's role, his membership of Sales, dora's lockout and cem's vCard
/// were removed.
#[test]
fn without_a_receipt_no_option_revives_what_the_audit_log_shows_as_removed() {
    let node = TestNode::on_sample("5/import-removed-parts");
    let before = (observe(&node), node.api().get("/rights").ok());

    import(&node, &with_administrator(), Options::ASSUME_NEW);
    assert_eq!((observe(&node), node.api().get("/rights").ok()), before);
}

/// The sample continues `import-removed-parts`: bob was added again by replacing the whole group and the whole list of
/// administrators, and the import was repeated. Such an edit names no member, and so looks like the work of a release that
/// revived the membership.
#[test]
fn without_a_receipt_a_check_reports_what_has_returned_after_its_removal() {
    let node = TestNode::on_sample("5/import-revived-parts");

    let revived = import(&node, &with_administrator(), Options::CHECK)["revived"].to_string();
    assert!(revived.contains("member bob@"), "{revived}");
    assert!(revived.contains("entry bob@"), "{revived}");
}

/// The sample has the same history as the new node.
#[test]
fn replacing_keeps_later_bans_and_restores_no_removed_avatar() {
    let photo = "<PHOTO><TYPE>image/png</TYPE><BINVAL>cGljdHVyZQ==</BINVAL></PHOTO>";
    let xml = format!("<vCard xmlns='vcard-temp'><FN>Dora</FN>{photo}</vCard>");
    let mut lines = company();
    lines.push(json!({"vcard": {"username": "dora", "xml": xml}}));
    let vcard = |node: &TestNode| {
        let client = node.openfire().accept("application/xml");
        client.get("/users/dora/vcard").text()
    };

    let new = TestNode::start();
    import(&new, &lines, Options::default());
    assert!(vcard(&new).contains("cGljdHVyZQ=="));
    new.api().delete("/users/dora/avatar").ok();
    new.openfire()
        .post("/chatrooms/tea/outcasts/dora", Value::Null)
        .ok();

    for node in [new, TestNode::on_sample("5/import-later-ban")] {
        import(&node, &lines, Options::REPLACE);

        let vcard = vcard(&node);
        assert!(vcard.contains("Dora") && !vcard.contains("cGljdHVyZQ=="));
        let room = node.openfire().get("/chatrooms/tea").ok();
        assert_eq!(room["outcasts"], json!([jid("dora")]));
    }
}

/// In the sample, the import has stopped before the rooms. Then ann was deleted, and bob has left Sales.
#[test]
fn an_import_that_was_interrupted_without_a_receipt_is_finished() {
    let node = TestNode::on_sample("5/import-interrupted");

    let result = whole(&node, Options::REPLACE);
    assert!(result["warnings"][0].str().contains("interrupted"));
    assert!(has(&node, "room|tea") && has(&node, "property|example.colour"));
    assert!(!has(&node, "user|ann") && !has(&node, "member|Sales|bob"));
}

/// The sample has the same history as the new node.
#[test]
fn after_the_audit_log_has_expired_only_a_receipt_decides() {
    let clock = Clock::exclusive();
    let new = TestNode::start();
    whole(&new, Options::default());
    new.openfire().delete("/users/ann").ok();
    let old = TestNode::on_sample("5/import-deleted-user");

    clock.advance(3 * DAY);
    for (node, has_receipt) in [(new, true), (old, false)] {
        node.set_retention("securityAudit.daystolive", "1");
        node.run_worker("audit-retention");

        let response = send(&node, &company(), None, Options::default());
        assert_eq!(response.status == 200, has_receipt, "{}", response.text());
        assert_eq!(response.text().contains("--assume-new"), !has_receipt);
        assert!(!has(&node, "user|ann"));
    }
}

#[test]
fn messages_of_an_erased_author_are_not_added_to_another_archive() {
    let node = TestNode::start();
    let message = |from: &str, text: &str| {
        let stanza = format!("<message type='chat'><body>{text}</body></message>");
        let at = hearth_base::clock::Timestamp::now().millis() - 60_000;
        json!({"message": {"at": at, "from": jid(from), "to": jid("late"), "stanza": stanza, "waits": false}})
    };
    let lines = [message("bob", "kept"), message("ann", "erased")];
    node.create_user("ann");
    node.create_user("bob");
    import(&node, &lines, Options::default());

    let erasure = node.api().query("messages", true);
    erasure.post("/users/ann/erasure", Value::Null).ok();
    node.create_user("late");
    let result = import(&node, &lines, Options::default());

    assert_eq!(result["kinds"]["messages"]["removed"], 1);
    let archive = node.api().get("/users/late/messages").ok();
    assert_eq!(archive["messages"].each("body"), json!(["kept"]));
}
