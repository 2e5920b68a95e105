//! Clients get a room's effective affiliations, including those through groups.

use std::collections::BTreeMap;

use cluster_tests::SeededRng;
use serde_json::{Value, json};

use crate::harness::user::MUC;
use crate::harness::{Checked, DOMAIN, Element, TestNode, User, jid, message, presence};

const LISTS: [&str; 4] = ["owner", "admin", "member", "outcast"];

fn room() -> String {
    format!("deals@conference.{DOMAIN}")
}

fn apply(node: &TestNode, manifest: Value) {
    node.api().post("/manifest", manifest).ok();
}

/// A members-only room, and its owner, who is in it.
fn start() -> (TestNode, User) {
    let node = TestNode::start();
    let owner = node.online();
    let deals = json!({"membersOnly": true, "canAnyoneDiscoverJID": true, "affiliations": {&owner.name: "owner"}});
    apply(
        &node,
        json!({"groups": {"Sales": {}, "Legal": {}}, "rooms": {"deals": deals}}),
    );

    owner.join(&room(), "owner");
    (node, owner)
}

fn query(content: &str) -> String {
    format!("<query xmlns='{MUC}#admin'>{content}</query>")
}

fn request_list(client: &User, list: &str, paging: &str) -> Element {
    client.ask(
        "get",
        &room(),
        &query(&format!("<item affiliation='{list}'/>{paging}")),
    )
}

fn listed(client: &User, list: &str) -> Vec<String> {
    let reply = request_list(client, list, "");
    assert_eq!(reply.error(), None);
    reply
        .attrs_of("item", "jid")
        .into_iter()
        .map(str::to_owned)
        .collect()
}

fn all_lists(client: &User) -> BTreeMap<String, String> {
    let entries = LISTS.iter().flat_map(|list| {
        listed(client, list)
            .into_iter()
            .map(|user| (user, list.to_string()))
    });
    let entries = Vec::from_iter(entries);

    let by_user = BTreeMap::from_iter(entries.clone());
    assert_eq!(by_user.len(), entries.len(), "{entries:?}");
    by_user
}

/// The notices that a client has got, as JIDs with their new affiliations.
fn notices(client: &User) -> Vec<(String, String)> {
    // Its reflection follows the notices of all earlier changes.
    client.message_with_id(&room(), "marker", "<body>?</body>");
    let stanzas = client.collect(message().id("marker"));

    let items = stanzas.iter().flat_map(|stanza| stanza.all("item"));
    items
        .map(|item| {
            (
                item.attr("jid").to_owned(),
                item.attr("affiliation").to_owned(),
            )
        })
        .collect()
}

fn can_enter(client: &User) -> bool {
    let occupant = format!("{}/{}", room(), client.name);
    client.send(&format!(
        "<presence to='{occupant}'><x xmlns='{MUC}'/></presence>"
    ));

    let has_entered = client.expect(presence().from(&occupant)).error().is_none();
    if has_entered {
        client.leave(&room(), &client.name);
    }
    has_entered
}

fn random_change(rng: &mut SeededRng, users: &[&str]) -> Value {
    let (user, group) = (rng.pick(users), rng.pick(&["Sales", "Legal"]));
    let affiliation = rng.pick(&[
        None,
        Some("owner"),
        Some("admin"),
        Some("member"),
        Some("member"),
        Some("outcast"),
    ]);
    let membership =
        json!({group: {"members": {user: rng.pick(&[None, Some("member"), Some("admin")])}}});

    match rng.below(8) {
        0 => json!({"groups": {group: null}}),
        1 => json!({"rooms": {"deals": {"affiliations": {user: affiliation}}}}),
        2..=4 => {
            json!({"groups": membership, "rooms": {"deals": {"groupAffiliations": {group: affiliation}}}})
        }
        _ => json!({"groups": membership}),
    }
}

#[test]
fn the_lists_the_notices_and_an_attempt_to_enter_agree() {
    let mut rng = SeededRng::new("affiliation lists");
    let (node, owner) = start();
    let names = ["ann.lee", "bob.ross", "cid"];
    let clients = names.map(|name| {
        node.create_user(name);
        node.log_in(name, "desk")
    });

    let mut known = all_lists(&owner);
    for _ in 0..60 {
        let change = random_change(&mut rng, &names);
        apply(&node, change.clone());

        for (user, affiliation) in notices(&owner) {
            match affiliation.as_str() {
                "none" => known.remove(&user),
                _ => known.insert(user, affiliation),
            };
        }
        assert_eq!(known, all_lists(&owner), "after {change}");

        for client in &clients {
            let is_listed = known.get(&client.jid).is_some_and(|list| list != "outcast");
            assert_eq!(
                can_enter(client),
                is_listed,
                "{} after {change}",
                client.name
            );
        }

        // Their presence must not repair what the notices have missed.
        notices(&owner);
    }
}

#[test]
fn a_member_learns_who_is_in_a_group_only_in_a_members_only_room() {
    let (node, owner) = start();
    let ann = node.online();
    let deals = json!({"affiliations": {&ann.name: "member"}, "groupAffiliations": {"Sales": "member", "Legal": "outcast"}});
    apply(&node, json!({"rooms": {"deals": deals}}));
    ann.join(&room(), "ann");

    apply(
        &node,
        json!({"groups": {"Sales": {"members": {"bob": "member"}}, "Legal": {"members": {"eve": "member"}}}}),
    );
    assert_eq!(notices(&ann), [(jid("bob"), "member".to_owned())]);
    assert_eq!(listed(&ann, "member"), [ann.jid.clone(), jid("bob")]);

    apply(&node, json!({"rooms": {"deals": {"membersOnly": false}}}));
    apply(
        &node,
        json!({"groups": {"Sales": {"members": {"cid": "member"}}}}),
    );
    assert_eq!(notices(&ann), []);
    assert_eq!(listed(&ann, "member"), [ann.jid.as_str()]);
    assert_eq!(
        listed(&owner, "member"),
        [ann.jid.clone(), jid("bob"), jid("cid")]
    );
}

#[test]
fn a_list_that_is_sent_back_stores_only_what_is_new_and_bans() {
    let (node, owner) = start();
    let ann = node.online();
    let groups = json!({
        "Sales": {"members": {&ann.name: "member", "bob": "member"}},
        "Legal": {"members": {"eve": "member", "zed": "member"}},
    });
    apply(
        &node,
        json!({"groups": groups, "rooms": {"deals": {"groupAffiliations": {"Sales": "member", "Legal": "outcast"}}}}),
    );
    ann.join(&room(), "ann");

    let item = |name: &str, list: &str| format!("<item jid='{}' affiliation='{list}'/>", jid(name));
    let stored =
        || node.api().get("/manifest/rooms").ok()["items"][0]["settings"]["affiliations"].clone();
    let occupant = format!(
        "<item jid='{}' affiliation='member' nick='ann' role='participant'/>",
        ann.jid
    );

    owner.change(
        &room(),
        &query(&(occupant + &item("bob", "member") + &item("cid", "member"))),
    );
    assert_eq!(stored(), json!({&owner.name: "owner", "cid": "member"}));

    let removal = owner.ask("set", &room(), &query(&item("bob", "none")));
    assert_eq!(removal.error(), Some("not-allowed"));
    let by_member = ann.ask(
        "set",
        &room(),
        &query(&(item("bob", "member") + &item("cid", "member"))),
    );
    assert_eq!(by_member.error(), Some("forbidden"));

    owner.change(
        &room(),
        &query(&(item("eve", "outcast") + &item("zed", "outcast"))),
    );
    owner.change(&room(), &query(&item("bob", "member")));
    assert_eq!(
        stored(),
        json!({&owner.name: "owner", "bob": "member", "cid": "member", "eve": "outcast", "zed": "outcast"})
    );
}

#[test]
fn a_long_list_is_paged_or_refused_and_a_large_change_is_one_notice() {
    let (node, owner) = start();
    let members =
        BTreeMap::from_iter((0..5_001).map(|number| (format!("seller{number}"), "member")));
    apply(
        &node,
        json!({"groups": {"Sales": {"members": members}}, "rooms": {"deals": {"groupAffiliations": {"Sales": "member"}}}}),
    );

    assert!(!owner.expect(message().code(104)).has("item"));
    assert_eq!(notices(&owner), []);
    assert_eq!(
        request_list(&owner, "member", "").error(),
        Some("policy-violation")
    );

    let page = |request: &str| {
        request_list(
            &owner,
            "member",
            &format!("<set xmlns='http://jabber.org/protocol/rsm'>{request}</set>"),
        )
    };
    let first = page("<max>5000</max>");
    let second = page(&format!("<after>{}</after>", first.one("last").text));
    assert_eq!(
        (first.all("item").len(), second.all("item").len()),
        (5_000, 1)
    );
    assert_eq!(second.one("count").text, "5001");
}

#[test]
fn an_owner_through_a_group_can_submit_the_configuration_form_as_it_is() {
    let (node, owner) = start();
    let deals =
        json!({"affiliations": {&owner.name: null}, "groupAffiliations": {"Sales": "owner"}});
    apply(
        &node,
        json!({"groups": {"Sales": {"members": {&owner.name: "member"}}}, "rooms": {"deals": deals}}),
    );

    let form =
        "<x xmlns='jabber:x:data' type='submit'><field var='muc#roomconfig_roomowners'/></x>";
    owner.change(
        &room(),
        &format!("<query xmlns='{MUC}#owner'>{form}</query>"),
    );
    assert_eq!(listed(&owner, "owner"), [owner.jid.as_str()]);
}
