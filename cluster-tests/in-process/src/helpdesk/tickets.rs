use cluster_tests::node::PASSWORD as ADMIN_PASSWORD;
use serde_json::json;

use super::Desk;
use crate::harness::directory::{Directory, Entries};
use crate::harness::{Checked, Json, TestNode, body, jid, localpart};

fn room_bodies(node: &TestNode, room: &str) -> String {
    let page = node
        .api()
        .query("limit", 100)
        .get(&format!("/rooms/{}/messages", localpart(room)));
    page.ok()["messages"].each("body").to_string()
}

#[test]
fn a_spammer_is_banned_with_their_messages() {
    let node = TestNode::start();
    let room = node.create_room("admin");
    let [spammer, bystander] = [(); 2].map(|()| node.online());
    spammer.join(&room, "sam");
    bystander.join(&room, "ben");

    // The room's history has fewer messages than this.
    bystander.say(&room, "hello", &body("good morning"));
    for number in 0..30 {
        spammer.say(&room, &number.to_string(), &body("buy now"));
    }
    bystander.settle();

    let mut desk = Desk::new(&node);
    desk.open(&format!("room?name={room}"))
        .submit("role", &[("nick", "sam"), ("role", "ban")])
        .says("Also remove 30 messages");
    desk.submit("ban", &[("reason", "spam")])
        .says("Nothing was changed")
        .says("Also remove 30 messages");
    desk.submit("ban", &[("messages", "on")])
        .says("Banned from")
        .says("Removed 30 messages");
    desk.open(&format!("room?name={room}&tab=words"))
        .says("notices of a removal")
        .lacks("[removed a message]");

    let left = room_bodies(&node, &room);
    assert!(
        left.contains("good morning") && !left.contains("buy now"),
        "{left}"
    );
    assert_eq!(
        bystander
            .settle()
            .iter()
            .filter(|stanza| stanza.has("retract"))
            .count(),
        30
    );
    desk.open(&format!("user?name={}&join={room}", spammer.name))
        .says("The user is banned");
}

#[test]
fn an_author_is_banned_from_the_archive_and_their_messages_are_removed_later() {
    let node = TestNode::start();
    let room = node.create_room("admin");
    let spammer = node.online();
    spammer.join(&room, "sam");
    spammer.say(&room, "spam", &body("buy now"));

    let archive = format!("messages?room={room}");
    let mut desk = Desk::new(&node);
    desk.open(&archive)
        .submit("ban", &[])
        .says(&format!("Ban {} from", spammer.name));
    desk.submit("ban", &[]).says("Banned from");
    assert!(room_bodies(&node, &room).contains("buy now"));

    desk.open(&archive)
        .submit("ban", &[])
        .says(&format!("Remove the messages of {} from", spammer.name))
        .says("already banned");
    desk.submit("ban", &[]).says("Removed 1 message");
    assert!(!room_bodies(&node, &room).contains("buy now"));
}

#[test]
fn one_message_is_removed_from_either_list() {
    let node = TestNode::start();
    let room = node.create_room("admin");
    let author = node.online();
    author.join(&room, "sam");

    let mut desk = Desk::new(&node);
    for page in [
        format!("room?name={room}&tab=words"),
        format!("messages?room={room}"),
    ] {
        author.say(&room, &node.unique("id"), &body("oops"));
        desk.open(&page)
            .submit("remove-message", &[])
            .says("cannot be undone");
        desk.submit("remove-message", &[])
            .says("The message was removed");
        assert!(!room_bodies(&node, &room).contains("oops"));
    }
}

#[test]
fn a_team_moves_in_one_change_and_its_group_is_renamed() {
    let node = TestNode::start();
    let [ann, bob, cem] = [(); 3].map(|()| node.account());
    node.openfire()
        .post(
            "/groups",
            json!({"name": "Old", "members": [ann, bob, cem]}),
        )
        .ok();
    node.openfire()
        .post("/groups", json!({"name": "New", "admins": [ann]}))
        .ok();
    let room = node.create_room_with(
        "admin",
        json!({"membersOnly": true, "memberGroups": ["New"]}),
    );

    let mut desk = Desk::new(&node);
    desk.open(&format!("group?name=Old&find={bob}"))
        .says(&jid(&bob))
        .lacks(&format!("{} member", jid(&cem)));
    let moved = [
        ("step", "move"),
        ("target", "New"),
        ("member", &jid(&ann)),
        ("member", &jid(&bob)),
    ];
    desk.submit("selection", &moved)
        .says("2 users left the group Old, and 1 user joined New");
    desk.submit("selection", &moved)
        .says("no current member is selected");
    desk.open("audit")
        .says(&format!("now member: {}", jid(&bob)));

    desk.open("group?name=New")
        .submit("rename", &[("to", "Old")])
        .says("Nothing was changed");
    desk.submit("rename", &[("to", "Newer")])
        .says("was renamed to Newer");

    let group = node.openfire().get("/groups/Newer").ok();
    assert_eq!(
        json!([group["admins"], group["members"]]),
        json!([[jid(&ann)], [jid(&bob)]])
    );
    node.log_in(&bob, "desk").join(&room, "bob");
}

#[test]
fn only_an_administrator_renames_a_group_into_or_out_of_the_role() {
    let node = TestNode::start();
    let clerk = node.account();
    node.api()
        .put(
            &format!("/users/{clerk}/rights"),
            json!({"scopes": ["groups:write"]}),
        )
        .ok();
    node.openfire()
        .post("/groups", json!({"name": "Clerks", "members": [clerk]}))
        .ok();
    node.openfire()
        .post("/groups", json!({"name": "Admins"}))
        .ok();

    let mut desk = Desk::new(&node);
    desk.browser.log_in(&clerk, cluster_tests::xmpp::PASSWORD);
    for (from, to, role) in [
        ("Admins", "Former", "Admins"),
        ("Clerks", "Future", "Future"),
    ] {
        let entries = Entries {
            groups: [(0, (role.to_owned(), [].into()))].into(),
            ..Entries::default()
        };
        Directory::briefly(&node, entries, || {
            node.set_property("provider.group.groupBasedAdminProvider.groupName", role);
        });
        desk.open(&format!("group?name={from}"))
            .submit("rename", &[("to", to)])
            .says("administrator");
        assert_eq!(desk.status, 409);
    }
}

#[test]
fn a_lost_phone_is_signed_out_with_the_new_password() {
    let node = TestNode::start();
    let phone = node.online();
    let name = &phone.name;

    let mut desk = Desk::new(&node);
    desk.open(&format!("user?name={name}"))
        .submit("password", &[("password", "after the loss")]);
    desk.says("1 session is still open");

    let token = node
        .api()
        .post(
            &format!("/users/{name}/logins"),
            json!({"name": "tablet", "seconds": 3600}),
        )
        .ok();
    desk.submit(
        "password",
        &[("password", "after the loss"), ("sign-out", "on")],
    )
    .says("1 session was closed")
    .lacks("still");
    assert!(node.try_log_in(name, token["password"].str()).is_none());
    assert_eq!(
        node.openfire().get(&format!("/sessions/{name}")).ok()["sessions"],
        json!([])
    );
}

#[test]
fn an_ended_login_keeps_the_form_without_its_secrets() {
    let node = TestNode::start();
    let mut desk = Desk::new(&node);
    let stale = desk.open("new-user").html.clone();
    desk.submit("logout", &[]);

    let typed = [
        ("username", "tom"),
        ("name", "Tom Berg"),
        ("password", "never echoed"),
    ];
    desk.html.clone_from(&stale);
    desk.submit("create", &typed).says("Your session has ended");

    let hidden = |html: &str, name: &str| {
        html.split(&format!("name=\"{name}\" value=\""))
            .nth(1)
            .unwrap()
            .split('"')
            .next()
            .unwrap()
            .to_owned()
    };
    for (password, status) in [("wrong", 401), (ADMIN_PASSWORD, 200)] {
        let [to, draft] =
            ["to", "draft"].map(|name| hidden(&desk.html, name).replace("&amp;", "&"));
        let response = desk.browser.send(
            "login",
            &[
                ("name", "admin"),
                ("password", password),
                ("to", &to),
                ("draft", &draft),
            ],
        );
        assert_eq!(desk.show(response).status, status);
    }
    assert!(desk.html.contains("value=\"Tom Berg\"") && !desk.html.contains("never echoed"));
    assert_eq!(node.openfire().get("/users/tom").status, 404);

    // Another tab still has the form of the first login.
    desk.html = stale;
    desk.submit("create", &typed)
        .says("from an earlier session");
    assert!(desk.html.contains("value=\"Tom Berg\""));
    desk.submit("create", &typed)
        .says("The user tom was created");

    let summaries = node.openfire().get("/logs/security").ok()["logs"]
        .each("summary")
        .to_string();
    assert_eq!(
        summaries.matches("Failed").count(),
        1,
        "only the wrong password: {summaries}"
    );
}

#[test]
fn the_search_finds_groups_in_any_case_and_rooms_by_their_titles() {
    let node = TestNode::start();
    node.openfire()
        .post("/groups", json!({"name": "Team 1"}))
        .ok();
    node.openfire().post("/chatrooms", json!({"roomName": "bob\\27s", "naturalName": "Quarterly Planning", "persistent": true})).ok();

    let mut desk = Desk::new(&node);
    desk.open("find?q=team").says("Team 1");
    desk.open("find?q=planning").says("bob's@conference");
    desk.open("find?q=undelete").says("Backup and export");
    desk.open("rooms").says("bob's").lacks("\\27");
}
