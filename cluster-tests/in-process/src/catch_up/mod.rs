//! What a client gets that has slept through changes of presence, rosters, rooms and PEP nodes.

mod histories;
mod phone;

use serde_json::{Value, json};

use self::phone::{MOOD, Phone};
use crate::harness::user::pubsub;
use crate::harness::{
    Checked, Element, TestNode, User, body, eventually, jid, localpart, presence,
};

/// A phone, and a colleague who is in its shared group `Staff` and in its room.
fn office(node: &TestNode) -> (Phone<'_>, User, String) {
    let (colleague, room) = (node.online(), node.create_room("admin"));
    node.create_user("ann");
    let group = json!({"name": "Staff", "shared": true, "members": ["ann", colleague.name]});
    node.api().post("/groups", group).with_status(201);
    colleague.join(&room, "Colleague");
    let mut phone = Phone::log_in(node, "ann", &room);
    wait(&mut phone, |phone| phone.view.presence.len() == 2);
    (phone, colleague, room)
}

#[track_caller]
fn wait(phone: &mut Phone, holds: impl Fn(&Phone) -> bool) {
    eventually("the phone's view", || {
        phone.sync();
        holds(phone)
    });
}

/// The stanzas that the phone gets for what happens while it sleeps.
fn missed(phone: &mut Phone, witness: &User, meanwhile: impl FnOnce()) -> Vec<Element> {
    phone.sleep();
    let seen = phone.received.len();
    meanwhile();
    witness.settle();
    phone.sync();
    phone.received[seen..phone.received.len() - 1].to_vec()
}

fn set_member(node: &TestNode, method: &str, name: &str) {
    node.openfire()
        .call(method, &format!("/users/{name}/groups/Staff"), Value::Null)
        .ok();
}

#[test]
fn contacts_and_occupants_who_came_and_went_cause_no_stanza() {
    let node = &TestNode::start();
    let (mut phone, colleague, room) = office(node);
    let missed = missed(&mut phone, &colleague, || {
        let temp = node.account();
        set_member(node, "POST", &temp);
        let visitor = node.log_in(&temp, "web").available();
        visitor.join(&room, "Temp");
        visitor.close();
        colleague.expect(presence().from(&visitor.full_jid).of_type("unavailable"));
        set_member(node, "DELETE", &temp);
    });
    assert!(missed.is_empty(), "{missed:?}");
}

#[test]
fn a_session_outlasts_more_changes_than_it_could_queue() {
    let node = &TestNode::start();
    let (mut phone, _colleague, _) = office(node);
    phone.sleep();
    let partners = (0..2500).map(|n| format!("p{n}@partner.example"));
    let members = Vec::from_iter(partners.chain([jid("ann")]));
    node.api()
        .put(
            "/groups/Staff",
            json!({"name": "Staff", "shared": true, "members": members}),
        )
        .ok();
    (0..120).for_each(|n| set_member(node, "DELETE", &format!("p{n}@partner.example")));
    wait(&mut phone, |phone| {
        (phone.view.roster.len(), phone.view.presence.len()) == (2380, 1)
    });
}

#[test]
fn a_group_change_does_not_reveal_a_hidden_session() {
    let node = &TestNode::start();
    let (mut phone, colleague, _) = office(node);
    let hidden = node.online();
    hidden.change(
        "",
        &format!(
            "<block xmlns='urn:xmpp:blocking'><item jid='{}'/></block>",
            jid("ann")
        ),
    );
    for method in ["POST", "DELETE"] {
        let missed = missed(&mut phone, &colleague, || {
            set_member(node, method, &hidden.name)
        });
        assert_eq!(Vec::from_iter(missed.iter().map(|one| &one.name)), ["iq"]);
    }
}

#[test]
fn the_newest_pep_item_and_the_reason_for_a_ban_arrive() {
    let node = &TestNode::start();
    let (mut phone, colleague, room) = office(node);
    let missed = missed(&mut phone, &colleague, || {
        for mood in ["calm", "busy"] {
            let item = format!("<item id='current'><mood xmlns='{MOOD}'>{mood}</mood></item>");
            colleague.change(
                "",
                &pubsub(&format!("<publish node='{MOOD}'>{item}</publish>")),
            );
        }
        affiliate(node, &room, "outcasts", &colleague.name);
    });
    let [ban, event] = &missed[..] else {
        panic!("{missed:?}")
    };
    assert!(ban.matches(&presence().of_type("unavailable").code(301)));
    assert_eq!(event.one("mood").text, "busy");
}

fn affiliate(node: &TestNode, room: &str, role: &str, name: &str) {
    let path = format!("/chatrooms/{}/{role}/{name}", localpart(room));
    node.openfire().post(&path, Value::Null).ok();
}

#[test]
fn visitors_who_wrote_or_were_banned_are_not_left_out() {
    let node = &TestNode::start();
    let (mut phone, colleague, room) = office(node);
    let (author, outcast) = (node.user(), node.user());
    affiliate(node, &room, "admins", "ann");
    wait(&mut phone, |phone| {
        phone
            .received
            .iter()
            .any(|one| one.source.contains("moderator"))
    });
    let missed = missed(&mut phone, &colleague, || {
        author.join(&room, "Author");
        author.say(&room, "m", &body("hello"));
        author.leave(&room, "Author");
        outcast.join(&room, "Outcast");
        affiliate(node, &room, "outcasts", &outcast.name);
    });
    let [arrival, message, _departure, ban] = &missed[..] else {
        panic!("{missed:?}")
    };
    assert_eq!(arrival.one("item").attr("jid"), author.full_jid);
    assert_eq!(message.body(), Some("hello"));
    assert_eq!(ban.one("item").attr("affiliation"), "outcast");
}

#[test]
fn a_promotion_does_not_reveal_who_left_before() {
    let node = &TestNode::start();
    let (mut phone, colleague, room) = office(node);
    let missed = missed(&mut phone, &colleague, || {
        colleague.leave(&room, "Colleague");
        affiliate(node, &room, "admins", "ann");
    });
    let departure = missed.last().unwrap();
    assert_eq!(
        (departure.attr("type"), departure.one("item").get("jid")),
        ("unavailable", None)
    );
}
