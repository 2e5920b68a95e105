//! Shared bookmarks appear in both bookmark protocols (XEP-0402 and XEP-0048), follow group
//! membership, and leave a user's own alone.

use serde_json::{Value, json};

use crate::harness::user::pubsub;
use crate::harness::{Checked, Element, TestNode, User, localpart, message};

const NODE: &str = "urn:xmpp:bookmarks:1";
const SPARK: &str = "http://jivesoftware.com/jeps/bookmarks";

fn storage(content: &str) -> String {
    let storage = format!("<storage xmlns='storage:bookmarks'>{content}</storage>");
    format!("<query xmlns='jabber:iq:private'>{storage}</query>")
}

#[derive(Clone, Copy, Debug)]
enum Protocol {
    Pep,
    PrivateStorage,
}

/// A group with a shared bookmark, and a user who is not yet a member.
struct Team<'a> {
    node: &'a TestNode,
    ann: User,
    group: String,
    room: String,
}

impl<'a> Team<'a> {
    fn new(node: &'a TestNode) -> Self {
        let team = Self {
            node,
            ann: node.online(),
            group: node.create_group(&[]),
            room: node.create_room("admin"),
        };
        team.share("Team");
        team
    }

    fn share(&self, name: &str) {
        let path = format!("/bookmarks/{}", self.room);
        let bookmark = json!({"name": name, "groups": [self.group]});
        self.node.api().put(&path, bookmark).ok();
    }

    fn set_member(&self, is_member: bool) {
        let method = if is_member { "POST" } else { "DELETE" };
        let path = format!("/users/{}/groups/{}", self.ann.name, self.group);
        self.node.openfire().call(method, &path, Value::Null).ok();
    }

    /// Saves a bookmark for the room, as the user's client would.
    fn write(&self, protocol: Protocol, name: &str) {
        match protocol {
            Protocol::Pep => self.publish(name, ""),
            Protocol::PrivateStorage => self.store(name),
        }
    }

    fn publish(&self, name: &str, extensions: &str) {
        let request = format!(
            "<publish node='{NODE}'><item id='{}'>\
             <conference xmlns='{NODE}' name='{name}' autojoin='true'>\
             <nick>Me</nick>{extensions}</conference></item></publish>",
            self.room
        );
        self.ann.change("", &pubsub(&request));
    }

    fn store(&self, name: &str) {
        let bookmark = format!(
            "<conference jid='{}' name='{name}' autojoin='true'><nick>Me</nick></conference>",
            self.room
        );
        self.ann.change("", &storage(&bookmark));
    }

    fn stored(&self) -> Element {
        self.ann.ask("get", "", &storage(""))
    }

    /// Asserts that both protocols show only the room's bookmark, with this name, or none at all.
    #[track_caller]
    fn assert_bookmark(&self, name: Option<&str>) {
        let room = name.map(|_| self.room.as_str());
        let request = pubsub(&format!("<items node='{NODE}'/>"));
        let (published, stored) = (self.ann.ask("get", "", &request), self.stored());
        assert_eq!(published.attrs_of("item", "id"), room.as_slice());
        assert_eq!(published.attrs_of("conference", "name"), name.as_slice());
        assert_eq!(stored.attrs_of("conference", "jid"), room.as_slice());
        assert_eq!(stored.attrs_of("conference", "name"), name.as_slice());
    }

    /// Waits for the next notification, which must have only this event for the room.
    #[track_caller]
    fn expect_event(&self, event: &str) {
        let notification = self.ann.expect(message().having("event"));
        let items = notification.one("items");
        assert_eq!(items.children.len(), 1, "{items:?}");
        assert_eq!(items.one(event).attr("id"), self.room);
    }
}

#[test]
fn a_bookmark_follows_membership_and_ends_with_its_room() {
    let node = TestNode::start();
    let (team, outsider) = (Team::new(&node), node.online());
    team.set_member(true);
    team.expect_event("item");
    team.assert_bookmark(Some("Team"));

    team.share("Crew");
    team.expect_event("item");
    team.assert_bookmark(Some("Crew"));

    team.set_member(false);
    team.expect_event("retract");
    team.assert_bookmark(None);

    team.set_member(true);
    team.expect_event("item");
    team.assert_bookmark(Some("Crew"));

    let path = format!("/chatrooms/{}", localpart(&team.room));
    node.openfire().delete(&path).ok();
    team.expect_event("retract");
    team.assert_bookmark(None);

    for stanza in outsider.settle() {
        assert!(!stanza.source.contains(&team.room), "{stanza:?}");
    }
    let listed = node.api().get("/bookmarks").with_status(200);
    assert_eq!(listed["bookmarks"], json!([]));
}

#[test]
fn spark_joins_the_room_and_no_client_can_remove_the_bookmark() {
    let node = TestNode::start();
    let team = Team::new(&node);
    team.set_member(true);
    team.ann.change("", &storage(""));
    let retract = format!(
        "<retract node='{NODE}'><item id='{}'/></retract>",
        team.room
    );
    let reply = team.ann.ask("set", "", &pubsub(&retract));
    assert_eq!(reply.error(), Some("not-allowed"));
    let stored = team.stored();
    let bookmark = stored.one("conference");
    assert_eq!(bookmark.attr("autojoin"), "true");
    assert_eq!(bookmark.children[0].name, "shared_bookmark");
    assert_eq!(bookmark.children[0].namespace, SPARK);
}

#[test]
fn what_a_client_writes_back_lasts_as_long_as_the_membership() {
    let node = TestNode::start();
    for protocol in [Protocol::Pep, Protocol::PrivateStorage] {
        println!("case: {protocol:?}");
        let team = Team::new(&node);
        team.set_member(true);
        team.write(protocol, "Renamed");
        team.assert_bookmark(Some("Renamed"));
        team.share("Crew");
        team.assert_bookmark(Some("Crew"));
        assert_eq!(team.stored().one("nick").text, "Me");
        team.set_member(false);
        team.assert_bookmark(None);
        team.write(protocol, "Own");
        team.assert_bookmark(Some("Own"));
    }
}

#[test]
fn an_own_bookmark_for_the_same_room_is_left_alone() {
    let node = TestNode::start();
    for protocol in [Protocol::Pep, Protocol::PrivateStorage] {
        println!("case: {protocol:?}");
        let team = Team::new(&node);
        team.write(protocol, "Own");
        team.set_member(true);
        team.assert_bookmark(Some("Own"));
        team.write(protocol, "Still mine");
        team.set_member(false);
        team.assert_bookmark(Some("Still mine"));
    }
}

#[test]
fn a_published_bookmark_is_kept_although_it_still_has_the_mark_of_a_shared_one() {
    let node = TestNode::start();
    let team = Team::new(&node);
    let mark = format!("<extensions><shared_bookmark xmlns='{SPARK}'/></extensions>");
    team.publish("Own", &mark);
    team.assert_bookmark(Some("Own"));
}

#[test]
fn a_bad_request_gets_its_error_and_changes_nothing() {
    const INVALID: (u16, &str) = (400, "IllegalArgumentException");
    const NO_USER: (u16, &str) = (404, "UserNotFoundException");
    const NO_GROUP: (u16, &str) = (404, "GroupNotFoundException");
    const NO_ROOM: (u16, &str) = (404, "RoomNotFoundException");
    const NO_BOOKMARK: (u16, &str) = (404, "SharedBookmarkNotFoundException");
    const NOT_PERSISTENT: (u16, &str) = (409, "RoomNotPersistentException");
    let node = TestNode::start();
    node.create_user("ann");
    for room in [
        json!({"roomName": "tea", "persistent": true, "membersOnly": true}),
        json!({"roomName": "brief", "persistent": false}),
    ] {
        node.openfire().post("/chatrooms", room).ok();
    }
    let unknown_field = json!({"everyone": true, "autoJoin": false});
    let remote_user = json!({"users": ["ann@partner.example"]});
    let api = node.api();
    for (method, room, body, error) in [
        ("PUT", "tea", json!({}), INVALID),
        ("PUT", "tea", unknown_field, INVALID),
        ("PUT", "tea", json!({"groups": ["Nobody"]}), NO_GROUP),
        ("PUT", "tea", json!({"users": ["nobody"]}), NO_USER),
        ("PUT", "tea", remote_user, NO_USER),
        ("PUT", "no room", json!({"everyone": true}), INVALID),
        ("PUT", "coffee", json!({"everyone": true}), NO_ROOM),
        ("PUT", "brief", json!({"everyone": true}), NOT_PERSISTENT),
        ("GET", "tea", Value::Null, NO_BOOKMARK),
        ("DELETE", "tea", Value::Null, NO_BOOKMARK),
    ] {
        let path = format!("/bookmarks/{room}");
        println!("case: {method} {path} {body}");
        api.call(method, &path, body).fails(error);
        assert_eq!(api.get("/bookmarks").ok()["bookmarks"], json!([]));
        assert_eq!(api.get("/communication-rules").ok()["rules"], json!([]));
    }
}

#[test]
fn a_bookmark_without_a_name_has_that_of_its_room() {
    let node = TestNode::start();
    let mut team = Team::new(&node);
    for (room, title, expected) in [("staff", "Staff room", "Staff room"), ("tea", "", "tea")] {
        let body =
            json!({"roomName": room, "naturalName": title, "description": "", "persistent": true});
        node.openfire().call("POST", "/chatrooms", body).ok();
        team.room = team.room.replacen(localpart(&team.room), room, 1);
        let path = format!("/bookmarks/{room}");
        node.api()
            .put(&path, json!({"users": [team.ann.name]}))
            .ok();
        team.assert_bookmark(Some(expected));
        node.api().call("DELETE", &path, Value::Null).ok();
    }
}
