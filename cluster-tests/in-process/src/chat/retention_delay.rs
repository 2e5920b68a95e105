//! Nothing expires by default. A shorter retention applies after seven days, or once it is confirmed.

use hearth_base::clock::DAY;

use super::compliance_search::search;
use super::support::*;
use crate::harness::{Api, Clock};

const MAX_AGE: &str = "conversation.maxAge";
const FILE_DAYS: &str = "xmpp.upload.days";
const AUDIT_DAYS: &str = "securityAudit.daystolive";
const KEYS: [&str; 3] = [MAX_AGE, FILE_DAYS, AUDIT_DAYS];

/// A node with a message, a file and audit entries that are 400 days old.
struct Site {
    node: TestNode,
    api: ChatApi,
    sender: String,
}

impl Site {
    fn new(clock: &Clock) -> Self {
        let (node, api) = start();
        node.run_worker("archive-retention");
        let sender = node.account();
        api.send(&sender, &node.account(), "contract");
        api.query("from", &sender).upload("contract.txt").ok();

        clock.advance(400 * DAY);
        Self { node, api, sender }
    }

    /// Whether the message, the file and the oldest audit entry exist, in the order of [`KEYS`].
    fn kept(&self) -> [bool; 3] {
        for kind in ["archive", "file", "audit"] {
            self.node.run_worker(&format!("{kind}-retention"));
        }

        let audit = self.node.openfire().get("/logs/security").ok().to_string();
        [
            !search(&self.api, json!({})).items().is_empty(),
            self.api.get("/files").ok()["files"] != json!([]),
            audit.contains(&format!("created new user {}", self.sender)),
        ]
    }

    fn status(&self) -> Value {
        self.node.api().get("/cluster/retention").ok()
    }
}

#[test]
fn nothing_expires_by_default_and_files_outlive_their_sender() {
    let clock = Clock::exclusive();
    let site = Site::new(&clock);
    site.node
        .openfire()
        .delete(&format!("/users/{}", site.sender))
        .ok();
    assert_eq!(site.kept(), [true; 3]);
    assert_eq!(site.status()["messages"], 0);
}

#[test]
fn each_shorter_retention_is_announced_and_applies_after_seven_days() {
    let clock = Clock::exclusive();
    let site = Site::new(&clock);
    let mut kept = [true; 3];

    let announced = [
        "1 message, 0 files",
        "0 messages, 1 file",
        "audit entries for 300 days",
    ];
    for (index, key) in KEYS.into_iter().enumerate() {
        case(&key);
        site.node.set_property(key, "300");
        assert_eq!(site.kept(), kept);
        let finding = site.node.finding("pending_retention");
        let until = &site.status()["held"]["until"];
        assert!(
            finding.contains(announced[index]) && finding.contains(&until.str()[..16]),
            "{finding}"
        );

        clock.advance(6 * DAY);
        assert_eq!(site.kept(), kept);
        clock.advance(DAY);
        kept[index] = false;
        assert_eq!(site.kept(), kept);
        assert_eq!(site.node.finding("pending_retention"), "");
    }
}

#[test]
fn only_an_administrator_can_confirm_it() {
    let clock = Clock::exclusive();
    let site = Site::new(&clock);
    let (_, key) = site.node.create_key(&["cluster:write"]);
    let shorter = json!({MAX_AGE: "7", FILE_DAYS: "7", AUDIT_DAYS: "7"});
    site.node.api().patch("/properties", shorter).ok();

    let deletes = site.status()["deletes"].clone();
    assert_eq!([&deletes["messages"], &deletes["files"]], [&json!(1); 2]);
    assert_ne!(deletes["auditEntries"], 0);

    let confirm = |api: Api| api.post("/cluster/retention/confirmation", Value::Null);
    confirm(site.node.api().key(&key)).with_status(403);
    assert_eq!(
        confirm(site.node.api().query("dryRun", true)).ok()["deletes"],
        deletes
    );
    assert_eq!(site.kept(), [true; 3]);

    assert_eq!(confirm(site.node.api()).ok()["needsConfirmation"], false);
    assert_eq!(site.kept(), [false; 3]);
}

#[test]
fn deleting_a_parent_property_is_delayed_and_the_longer_retention_cancels_it() {
    let clock = Clock::exclusive();
    let (node, api) = start_configured("[xmpp]\narchive_days = 10");
    node.run_worker("archive-retention");
    node.set_property("conversation", "parent");
    node.set_property(MAX_AGE, "0");
    api.send(&node.account(), &node.account(), "contract");
    clock.advance(30 * DAY);

    let held = || node.api().get("/cluster/retention").ok()["held"].clone();
    node.openfire()
        .delete("/system/properties/conversation")
        .ok();
    node.run_worker("archive-retention");
    assert_eq!(held()["days"], 0);

    node.set_property(MAX_AGE, "0");
    assert_eq!(held(), Value::Null);
    clock.advance(8 * DAY);
    node.run_worker("archive-retention");
    assert_eq!(search(&api, json!({})).items().len(), 1);
}

#[test]
fn the_console_says_what_it_deletes_including_what_was_delayed_before() {
    let clock = Clock::exclusive();
    let site = Site::new(&clock);
    let mut console = site.node.console();
    let mut save = |shown: &str| {
        let fields = [("key", FILE_DAYS), ("value", "30"), ("retention", shown)];
        console
            .submit(&format!("setting?key={FILE_DAYS}"), "set", &fields)
            .text()
    };

    let files = "files for 30 days instead of forever";
    let question = save("");
    assert!(
        question.contains(files) && question.contains("0 messages, 1 file and"),
        "{question}"
    );

    site.node.set_property(MAX_AGE, "7");
    let question = save(files);
    assert!(question.contains("1 message, 1 file and"), "{question}");
    assert_eq!(site.kept(), [true; 3]);

    save(&format!("messages for 7 days instead of forever, {files}"));
    assert_eq!(site.kept(), [false, false, true]);
}
