//! A list filters every path that a stanza can take.

use std::time::Duration;

use serde_json::{Value, json};

use super::session::{Session, contacts};
use super::{ALLOW_REST, INVISIBLE, NONE, deny, deny_at, list};
use crate::harness::user::{MUC, pubsub};
use crate::harness::{Checked, Clock, DOMAIN, Element, TestNode, presence};

/// The error for a sender whom the recipient's list denies.
const DENIED: &str = "service-unavailable";

#[test]
fn spark_logs_in_as_invisible() {
    let clock = Clock::exclusive();
    let node = TestNode::start();
    let (desk, ben) = contacts(&node);
    desk.log_out();
    ben.drain();
    let spark = Session::log_in(&node, "amy", "Spark");
    let missing = spark.get("<list name='invisible'/>");
    assert_eq!(missing.unwrap_err(), "item-not-found");
    spark.activate("invisible", INVISIBLE);
    spark.send("<presence/>");
    let contact = spark.expect(presence().from(&ben.full_jid));
    assert_eq!(contact.get("type"), None);

    spark
        .tell(&format!("<presence to='{}'/>", ben.jid))
        .unwrap();
    assert_eq!(ben.presence_of(&spark), NONE);
    ben.send(&format!("<presence type='probe' to='{}'/>", spark.jid));
    assert_eq!(ben.presence_of(&spark), ["unavailable"]);
    let tablet = Session::log_in(&node, "ben", "tablet");
    tablet.send("<presence/>");
    assert_eq!(tablet.presence_of(&spark), NONE);
    let seconds_offline = || -> u64 {
        let reply = ben.request("get", &spark.jid, "<query xmlns='jabber:iq:last'/>");
        reply.unwrap().one("query").attr("seconds").parse().unwrap()
    };
    clock.advance(Duration::from_secs(2));
    assert_ne!(seconds_offline(), 0);

    spark.say(&ben.full_jid, "psst").unwrap();
    assert_eq!(ben.bodies(), ["psst"]);
    ben.say(&spark.jid, "hello").unwrap();
    assert_eq!(spark.bodies(), ["hello"]);

    spark.set("<active/>").unwrap();
    assert_eq!(ben.presence_of(&spark), ["available"]);
    assert_eq!(seconds_offline(), 0);
    spark.set("<active name='invisible'/>").unwrap();
    assert_eq!(ben.presence_of(&spark), ["unavailable"]);
    spark.log_out();
    assert_eq!(ben.presence_of(&spark), NONE);
}

#[test]
fn sparks_privacy_page_blocks_and_unblocks_a_contact() {
    let node = TestNode::start();
    let (amy, ben) = contacts(&node);
    amy.activate("rules", ALLOW_REST);
    let items = deny_at(2, "jid", &ben.jid, "<message/><presence-out/>") + ALLOW_REST;
    amy.set(&list("rules", &items)).unwrap();
    // An error would make Spark show the contact as offline.
    amy.send_presence("unavailable", &ben).unwrap();
    assert_eq!(ben.presence_of(&amy), ["unavailable"]);
    assert_eq!(ben.say(&amy.jid, "hello").unwrap_err(), DENIED);
    amy.set(&list("rules", ALLOW_REST)).unwrap();
    assert_eq!(ben.presence_of(&amy), ["available"]);
}

#[test]
fn a_new_subscriber_learns_nothing_of_an_invisible_session() {
    let node = TestNode::start();
    let (amy, ben) = (Session::new(&node, "amy"), Session::new(&node, "ben"));
    amy.activate("rules", INVISIBLE);
    ben.send_presence("subscribe", &amy).unwrap();
    amy.send_presence("subscribed", &ben).unwrap();
    let group = json!({"name": "crew", "shared": true, "members": ["amy", "ben"], "admins": []});
    node.openfire().post("/groups", group).ok();
    for stanza in ben.drain() {
        assert_ne!(stanza.get("from"), Some(&*amy.full_jid), "{stanza:?}");
    }
}

#[test]
fn directed_presence_ends_when_a_list_denies_it() {
    let node = TestNode::start();
    let (amy, ben) = (Session::new(&node, "amy"), Session::new(&node, "ben"));
    amy.send(&format!("<presence to='{}'/>", ben.jid));
    assert_eq!(ben.expect(presence().from(&amy.full_jid)).get("type"), None);
    amy.activate("rules", INVISIBLE);
    assert_eq!(ben.presence_of(&amy), ["unavailable"]);
}

#[test]
fn the_default_list_guards_offline_storage_and_the_archive() {
    let node = TestNode::start();
    let (amy, ben) = contacts(&node);
    let cas = Session::new(&node, "cas");
    amy.make_default("rules", &deny("subscription", "none", ""));
    assert_eq!(amy.say(&cas.jid, "outgoing").unwrap_err(), "not-acceptable");
    amy.log_out();
    assert_eq!(cas.say(&amy.jid, "from a stranger").unwrap_err(), DENIED);
    cas.send_presence("subscribe", &amy).unwrap();
    let vcard = cas.request("get", &amy.jid, "<vCard xmlns='vcard-temp'/>");
    assert_eq!(vcard.unwrap_err(), DENIED);
    ben.say(&amy.jid, "from a contact").unwrap();

    let amy = Session::log_in(&node, "amy", "desk");
    amy.activate("open", ALLOW_REST);
    amy.send("<presence/>");
    let received = amy.drain();
    let bodies: Vec<_> = received.iter().filter_map(Element::body).collect();
    assert_eq!(bodies, ["from a contact"]);
    for stanza in &received {
        assert_ne!(stanza.get("type"), Some("subscribe"), "{stanza:?}");
    }
    amy.request("set", "", "<query xmlns='urn:xmpp:mam:2'/>")
        .unwrap();
    assert_eq!(amy.bodies(), ["from a contact"]);
    // The active list replaces the default list.
    cas.say(&amy.jid, "again").unwrap();
}

#[test]
fn group_items_follow_the_roster() {
    let node = TestNode::start();
    let (amy, ben) = contacts(&node);
    let move_ben_to = |group| {
        let item = format!("<item jid='{}'><group>{group}</group></item>", ben.jid);
        let request = format!("<query xmlns='jabber:iq:roster'>{item}</query>");
        amy.request("set", "", &request).unwrap();
    };
    move_ben_to("Work");
    amy.activate("rules", &deny("group", "Work", ""));
    assert_eq!(amy.presence_of(&ben), ["unavailable"]);
    assert_eq!(ben.presence_of(&amy), ["unavailable"]);
    assert_eq!(ben.say(&amy.jid, "hello").unwrap_err(), DENIED);

    move_ben_to("Friends");
    assert_eq!(amy.presence_of(&ben), ["available"]);
    assert_eq!(ben.presence_of(&amy), ["available"]);
    ben.say(&amy.jid, "hello").unwrap();

    // The list stays editable although its group is gone.
    amy.activate("rules", &deny("group", "Work", "<presence-out/>"));
    move_ben_to("Work");
    assert_eq!(ben.presence_of(&amy), ["unavailable"]);
}

#[test]
fn group_and_subscription_items_match_shared_groups() {
    let node = TestNode::start();
    let (amy, ben) = contacts(&node);
    let cas = Session::new(&node, "cas");
    let group =
        json!({"name": "sales", "displayName": "SALES", "shared": true, "members": ["amy", "cas"]});
    node.api().post("/groups", group).ok();
    amy.activate("rules", &deny("subscription", "none", ""));
    cas.say(&amy.jid, "hello").unwrap();
    amy.activate(
        "rules",
        &deny("group", "SALES", "<message/><presence-out/>"),
    );
    assert_eq!(cas.presence_of(&amy), ["unavailable"]);
    assert_eq!(cas.say(&amy.jid, "hello").unwrap_err(), DENIED);
    assert_eq!(ben.presence_of(&amy), NONE);

    let membership = "/users/ben/groups/sales";
    node.openfire().post(membership, Value::Null).ok();
    assert_eq!(ben.presence_of(&amy), ["unavailable"]);
    node.openfire().delete(membership).ok();
    // Leaving a shared group also repeats the presence of its members who remain contacts.
    let mut types = ben.presence_of(&amy);
    types.dedup();
    assert_eq!(types, ["available"]);
}

#[test]
fn invitations_and_private_messages_of_rooms_are_filtered() {
    let node = TestNode::start();
    let (amy, ben) = contacts(&node);
    let phone = Session::log_in(&node, "amy", "phone").available();
    let hall = json!({"roomName": "hall", "persistent": true});
    node.openfire().post("/chatrooms", hall).ok();
    let room = format!("hall@conference.{DOMAIN}");
    let join = |nick| format!("<presence to='{room}/{nick}'><x xmlns='{MUC}'/></presence>");
    ben.tell(&join("ben")).unwrap();
    let invitation = format!(
        "<message to='{room}'><x xmlns='{MUC}#user'><invite to='{}'/></x></message>",
        amy.jid
    );
    let invited = || {
        ben.tell(&invitation).unwrap();
        [&amy, &phone].map(|session| session.drain().iter().any(|one| one.has("invite")))
    };
    assert_eq!(invited(), [true, true]);
    amy.activate("rules", &deny("jid", &ben.jid, "<message/>"));
    assert_eq!(invited(), [false, false]);
    amy.activate("rules", &deny("subscription", "none", "<message/>"));
    assert_eq!(invited(), [false, true]);

    amy.tell(&join("amy")).unwrap();
    assert_eq!(ben.say(&format!("{room}/amy"), "psst").unwrap_err(), DENIED);
    let to_all = format!("<message type='groupchat' to='{room}'><body>to all</body></message>");
    ben.tell(&to_all).unwrap();
    assert_eq!(amy.bodies(), ["to all"]);
}

#[test]
fn pubsub_notifications_count_as_messages() {
    let node = TestNode::start();
    let (amy, ben) = contacts(&node);
    let is_notified = || {
        amy.drain();
        let publish = "<publish node='news'><item><entry xmlns='urn:example'/></item></publish>";
        ben.request("set", &ben.jid, &pubsub(publish)).unwrap();
        amy.drain().iter().any(|one| one.has("entry"))
    };
    assert!(!is_notified());
    let subscribe = format!("<subscribe node='news' jid='{}'/>", amy.full_jid);
    amy.request("set", &ben.jid, &pubsub(&subscribe)).unwrap();
    assert!(is_notified());
    amy.activate("rules", &deny("jid", &ben.jid, "<message/>"));
    assert!(!is_notified());
}
