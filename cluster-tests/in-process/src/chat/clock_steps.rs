//! A single node is its own majority, so its clock is cluster time. A step of that clock deletes nothing early.

use hearth_base::clock::DAY;

use super::compliance_search::search;
use super::support::*;
use crate::harness::{Api, Clock};

const CONFIRMATION: &str = "/cluster/time/confirmation";

/// Which of the message, the audit entry and the feed position are left.
type Kept = [bool; 3];
const ALL: Kept = [true; 3];
const NONE: Kept = [false; 3];

/// A node that keeps its messages and audit entries for 21 days, and its feed for the default seven.
struct Site {
    node: TestNode,
    api: ChatApi,
    user: String,
    position: String,
}

impl Site {
    fn new() -> Self {
        let (node, api) = start();
        node.run_worker("cluster-time");
        node.set_retention("conversation.maxAge", "21");
        node.set_retention("securityAudit.daystolive", "21");

        let position = node.api().get("/changes").ok()["next"].str().to_owned();
        let user = node.account();
        api.send(&user, &node.account(), "contract");
        Self {
            node,
            api,
            user,
            position,
        }
    }

    fn kept(&self) -> Kept {
        // The newest entries never expire.
        self.node.account();
        for kind in ["archive", "audit", "changes"] {
            self.node.run_worker(&format!("{kind}-retention"));
        }

        let messages = search(&self.api, json!({}));
        let audit = self.node.openfire().get("/logs/security").ok();
        let feed = self
            .node
            .api()
            .query("after", &self.position)
            .get("/changes");
        [
            messages.items().iter().any(|one| one["body"] == "contract"),
            audit["logs"]
                .items()
                .iter()
                .any(|one| one["summary"].str().ends_with(&self.user)),
            feed.status == 200,
        ]
    }

    fn warning(&self) -> String {
        self.node.run_worker("cluster-time");
        self.node.finding("cluster_time")
    }
}

#[test]
fn each_kind_of_data_lasts_as_long_as_configured() {
    let clock = Clock::exclusive();
    let site = Site::new();

    for (days, kept) in [(6, ALL), (2, [true, true, false]), (14, NONE)] {
        clock.advance(days * DAY);
        assert_eq!(site.kept(), kept);
        assert_eq!(site.warning(), "");
    }
}

#[test]
fn a_jump_expires_credentials_at_once_and_holds_deletions_for_a_day() {
    let clock = Clock::exclusive();
    let site = Site::new();
    let expires = hearth_base::clock::Timestamp::now()
        .later(20 * DAY)
        .to_stamp();
    let (_, key) = site
        .node
        .create_key_with(json!({"scopes": ["cluster:read"], "expires": expires}));

    clock.step_days(25);
    site.node.api().key(&key).get("/cluster").with_status(401);
    assert_eq!(site.kept(), ALL);
    assert!(site.warning().contains("deletions by age are held until"));

    clock.advance(DAY * 23 / 24);
    assert_eq!(site.kept(), ALL);
    clock.advance(DAY / 12);
    assert_eq!(site.kept(), NONE);
    assert_eq!(site.warning(), "");
}

#[test]
fn correcting_the_clock_ends_the_hold_and_loses_nothing() {
    let clock = Clock::exclusive();
    let site = Site::new();
    clock.step_days(400);
    assert_eq!(site.kept(), ALL);

    clock.step_days(-400);
    assert_eq!(site.warning(), "");
    clock.advance(2 * DAY);
    assert_eq!(site.kept(), ALL);
}

#[test]
fn only_an_administrator_can_confirm_the_time() {
    let clock = Clock::exclusive();
    let site = Site::new();
    let (_, key) = site.node.create_key(&["cluster:write"]);
    clock.step_days(25);

    let confirm = |api: Api| api.post(CONFIRMATION, Value::Null);
    confirm(site.node.api().key(&key)).with_status(403);
    confirm(site.node.api().query("dryRun", true)).ok();
    assert_eq!(site.kept(), ALL);

    confirm(site.node.api()).ok();
    assert_eq!(site.kept(), NONE);
    assert_eq!(site.warning(), "");
}

#[test]
fn what_is_written_under_a_clock_that_is_behind_expires_nothing_older() {
    let clock = Clock::exclusive();
    let site = Site::new();

    clock.step_days(-2000);
    for _ in 0..20 {
        site.api.send(&site.user, &site.node.account(), "misdated");
    }
    site.node.run_worker("cluster-time");

    clock.step_days(2000);
    site.node.api().post(CONFIRMATION, Value::Null).ok();
    assert_eq!(site.kept(), ALL);

    clock.advance(22 * DAY);
    assert_eq!(site.kept(), NONE);
}

/// In the sample, 0.6 has done what `Site::new` does, with ann as the sender. It has recorded no cluster time.
#[test]
fn after_an_upgrade_from_format_6_the_newest_message_caps_the_time() {
    let clock = Clock::exclusive();
    clock.step_days(25);
    let node = TestNode::on_sample("6/retention-cap");
    node.run_worker("cluster-time");
    let site = Site {
        api: ChatApi::new(&node),
        node,
        user: "ann".into(),
        position: "p2v5sm-10".into(),
    };

    assert_eq!(site.kept(), ALL);

    site.node.api().post(CONFIRMATION, Value::Null).ok();
    assert_eq!(site.kept(), NONE);
}
