//! Repeated imports: an import adds only what no earlier import has stored.

pub(crate) mod company;
mod histories;

use std::collections::BTreeSet;

use hearth_base::clock::DAY;
use serde_json::{Value, json};

use self::company::{Options, company, import, observe, send};
use crate::harness::{Checked, Clock, Json, TestNode, jid};

/// A cluster that stores no receipts, like those of 0.4 and 0.5.
const FORMAT_5: &str = "[cluster]\nformat = 5";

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

#[test]
fn a_replaced_api_secret_returns_only_with_replace() {
    for config in ["", FORMAT_5] {
        let node = TestNode::configured(config);
        let secret = |value: &str| {
            let property =
                json!({"key": "plugin.userservice.secret", "value": value, "replaces": true});
            [json!({"property": property})]
        };
        let outcome = |options| import(&node, &secret("from the dump"), options);
        node.set_property("plugin.userservice.secret", "initial");
        assert_eq!(
            outcome(Options::default())["kinds"]["properties"]["replaced"],
            1
        );

        node.set_property("plugin.userservice.secret", "rotated");
        let result = outcome(Options::default());
        assert_eq!(
            left_out(&result),
            ["value of plugin.userservice.secret"].into()
        );

        let result = outcome(Options::REPLACE);
        assert_eq!(result["kinds"]["properties"]["replaced"], 1);

        // Without a receipt, that looks like the work of a release that revived it unasked.
        let revived = outcome(Options::CHECK)["revived"].to_string();
        assert_eq!(revived.contains("value of plugin"), config == FORMAT_5);
    }
}

#[test]
fn without_a_receipt_a_presumption_is_reported_and_can_be_overruled() {
    let node = TestNode::configured(FORMAT_5);
    whole(&node, Options::default());
    node.openfire().delete("/users/ann").ok();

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

#[test]
fn without_a_receipt_no_option_revives_what_the_audit_log_shows_as_removed() {
    let node = TestNode::configured(FORMAT_5);
    let admins = [jid("admin"), jid("bob")].join(",");
    let mut lines = company();
    lines.push(
        json!({"property": {"key": "admin.authorizedJIDs", "value": admins, "replaces": false}}),
    );
    import(&node, &lines, Options::default());

    node.api().delete("/users/bob/rights").ok();
    for path in [
        "/users/bob/groups/Sales",
        "/lockouts/dora",
        "/users/cem/vcard",
    ] {
        node.openfire().delete(path).ok();
    }
    let before = (observe(&node), node.api().get("/rights").ok());

    import(&node, &lines, Options::ASSUME_NEW);
    assert_eq!((observe(&node), node.api().get("/rights").ok()), before);

    // An edit that names no member looks like the work of a release that revived the membership.
    let group = json!({"name": "Sales", "members": ["ann", "bob"]});
    node.openfire().put("/groups/Sales", group).ok();
    node.set_property("admin.authorizedJIDs", &admins);
    import(&node, &lines, Options::default());

    let revived = import(&node, &lines, Options::CHECK)["revived"].to_string();
    assert!(revived.contains("member bob@"), "{revived}");
    assert!(revived.contains("entry bob@"), "{revived}");
}

#[test]
fn replacing_keeps_later_bans_and_restores_no_removed_avatar() {
    for config in ["", FORMAT_5] {
        let node = TestNode::configured(config);
        let photo = "<PHOTO><TYPE>image/png</TYPE><BINVAL>cGljdHVyZQ==</BINVAL></PHOTO>";
        let xml = format!("<vCard xmlns='vcard-temp'><FN>Dora</FN>{photo}</vCard>");
        let mut lines = company();
        lines.push(json!({"vcard": {"username": "dora", "xml": xml}}));
        import(&node, &lines, Options::default());

        let openfire = node.openfire();
        let vcard = || {
            let client = openfire.clone().accept("application/xml");
            client.get("/users/dora/vcard").text().to_owned()
        };
        assert!(vcard().contains("cGljdHVyZQ=="));
        node.api().delete("/users/dora/avatar").ok();
        openfire
            .post("/chatrooms/tea/outcasts/dora", Value::Null)
            .ok();

        import(&node, &lines, Options::REPLACE);

        assert!(vcard().contains("Dora") && !vcard().contains("cGljdHVyZQ=="));
        let room = openfire.get("/chatrooms/tea").ok();
        assert_eq!(room["outcasts"], json!([jid("dora")]));
    }
}

#[test]
fn an_import_that_was_interrupted_without_a_receipt_is_finished() {
    let node = TestNode::configured(FORMAT_5);
    let lines = company();
    let before_rooms = lines.iter().position(|line| line.get("room").is_some());
    send(&node, &lines, before_rooms, Options::default()).ok();
    node.openfire().delete("/users/ann").ok();
    node.openfire().delete("/users/bob/groups/Sales").ok();

    let result = whole(&node, Options::REPLACE);
    assert!(result["warnings"][0].str().contains("interrupted"));
    assert!(has(&node, "room|tea") && has(&node, "property|example.colour"));
    assert!(!has(&node, "user|ann") && !has(&node, "member|Sales|bob"));
}

#[test]
fn after_the_audit_log_has_expired_only_a_receipt_decides() {
    for (config, has_receipt) in [("", true), (FORMAT_5, false)] {
        let clock = Clock::exclusive();
        let node = TestNode::configured(config);
        whole(&node, Options::default());
        node.openfire().delete("/users/ann").ok();

        clock.advance(3 * DAY);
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
