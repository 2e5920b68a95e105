//! The dump of a small company, a client that imports it, and a reader of what the cluster has of it.

use std::collections::BTreeSet;

use cluster_tests::Response;
use hearth_service::import::line::{Line, Room, RoomName};
use serde_json::{Value, json};

use crate::harness::{Checked, DOMAIN, Json, TestNode, jid, localpart};

pub(super) const USERS: [&str; 4] = ["ann", "bob", "cem", "dora"];
const CREATED: i64 = 1_600_000_000_000;
const NOTES: &str = "urn:example:notes";

/// The query of an import's requests.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Options(Option<&'static str>);

impl Options {
    pub(crate) const REPLACE: Self = Self(Some("replace"));
    pub(super) const CHECK: Self = Self(Some("dryRun"));
    pub(super) const ASSUME_NEW: Self = Self(Some("assumeNew"));
}

#[allow(
    clippy::default_trait_access,
    reason = "the type is in a crate that the tests do not use"
)]
pub(crate) fn room(name: &str, members: &[&str]) -> Value {
    let mut room = Room {
        name: RoomName {
            service: "conference".into(),
            room: name.into(),
        },
        settings: Default::default(),
        subject: None,
        created: Some(hearth_base::clock::Timestamp(CREATED)),
        modified: None,
        affiliations: Vec::new(),
    };
    room.settings.persistent = true;

    let sales =
        hearth_base::groupjid::encode("Sales", &hearth_base::jid::Domain::parse(DOMAIN).unwrap());
    let members = members.iter().map(|name| (jid(name), "Member"));
    let all = members.chain([(jid("admin"), "Owner"), (sales.to_string(), "Member")]);
    let affiliation =
        |(jid, rank)| serde_json::from_value(json!({"jid": jid, "affiliation": rank})).unwrap();
    room.affiliations = all.map(affiliation).collect();
    serde_json::to_value(Line::Room(Box::new(room))).unwrap()
}

/// The lines, in the order of a real import.
pub(super) fn company() -> Vec<Value> {
    let account = |name: &str| json!({"user": {"username": name, "credentials": [], "created": CREATED, "properties": [], "locked": name == "dora"}});
    let node = |name: &str| {
        let items = ["first", "second"]
            .map(|id| json!({"id": id, "payload": "<note xmlns='urn:example'/>", "at": CREATED}));
        json!({"node": {
            "username": name, "name": NOTES, "created": CREATED, "items": items,
            "settings": [{"MaxItems": 10}], "affiliations": [], "subscriptions": [],
        }})
    };
    let vcard = |name: &str| json!({"vcard": {"username": name, "xml": "<vCard xmlns='vcard-temp'><FN>Somebody</FN></vCard>"}});
    let roster = |name: &str, contacts: &[&str]| {
        let contact = |name: &&str| json!({"jid": jid(name), "groups": [], "subscription": "Both", "asked": false});
        json!({"roster": {"username": name, "contacts": Vec::from_iter(contacts.iter().map(contact)), "requests": []}})
    };
    let group = |name: &str, members: &[&str]| json!({"group": {"name": name, "shared": false, "admins": [], "members": members}});
    let rule = |name: &str| json!({"action": "deny", "from": format!("user:{name}"), "to": "guests", "enabled": true, "description": ""});
    let property = |key: &str, value: &str| json!({"property": {"key": key, "value": value, "replaces": false}});

    let mut lines = Vec::from(USERS.map(account));
    lines.extend([
        node("ann"),
        vcard("bob"),
        vcard("cem"),
        roster("ann", &["bob", "cem"]),
        roster("bob", &["ann"]),
        group("Sales", &["ann", "bob"]),
        group("Board", &["cem", "dora"]),
        room("tea", &["ann", "cem"]),
        room("merger", &["bob", "dora"]),
        json!({"sharedBookmark": {
            "room": format!("tea@conference.{DOMAIN}"), "autojoin": true, "everyone": true, "groups": [], "users": [],
        }}),
        json!({"component": {"name": "irc", "secret": "the secret of the gateway"}}),
        json!({"remoteDomain": {"domain": "partner.example", "policy": "allow"}}),
        json!({"communicationRules": {"rules": [rule("bob"), rule("cem")]}}),
        property("example.colour", "green"),
        property("xmpp.muc.create.jid", &[jid("ann"), jid("dora")].join(",")),
    ]);
    lines
}

/// Imports the lines. With `interrupted_at`, only those before that position arrive.
pub(super) fn send(
    node: &TestNode,
    lines: &[Value],
    interrupted_at: Option<usize>,
    options: Options,
) -> Response {
    let count = |kind: &str| lines.iter().filter(|line| line.get(kind).is_some()).count();
    let counts = [("accounts", count("user")), ("groups", count("group"))];
    let counts = counts.iter().filter(|(_, count)| *count > 0);
    let about = Vec::from_iter(counts.map(|(label, count)| format!("{label} = {count}")));
    let begin =
        json!({"begin": {"source": "dump", "domain": DOMAIN, "messages": 0, "about": about}});

    let mut rest = lines[..interrupted_at.unwrap_or(lines.len())].to_vec();
    if interrupted_at.is_none() {
        rest.push(json!({"end": {"about": []}}));
    }

    let mut api = node.api().query("id", "0".repeat(64));
    if let Some(flag) = options.0 {
        api = api.query(flag, true);
    }
    let all = std::iter::once(&begin).chain(&rest);
    let body = Vec::from_iter(all.map(Value::to_string)).join("\n");
    api.send(
        "POST",
        "/import",
        Some(("application/x-ndjson", body.as_bytes())),
    )
}

/// Runs an import that refuses nothing, and returns its result.
#[track_caller]
pub(crate) fn import(node: &TestNode, lines: &[Value], options: Options) -> Value {
    let result = send(node, lines, None, options).ok();
    let mut tallies = result["kinds"].as_object().unwrap().values();
    assert!(tallies.all(|tally| tally["refused"] == 0), "{result}");
    result
}

/// The items of the cluster, such as `member|Sales|ann`.
pub(super) fn observe(node: &TestNode) -> BTreeSet<String> {
    let (api, openfire) = (node.api(), node.openfire());
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let mut facts = Vec::new();

    for user in list(&openfire.get("/users").ok()["users"]) {
        let name = user["username"].str();
        if !USERS.contains(&name) {
            continue;
        }
        facts.push(format!("user|{name}"));
        for item in list(&openfire.get(&format!("/users/{name}/roster")).ok()["rosterItem"]) {
            let contact = localpart(item["jid"].str());
            facts.push(format!("contact|{name}|{contact}"));
            if item["subscriptionType"] == 3 {
                facts.push(format!("subscription|{name}|{contact}"));
            }
        }
        let vcard = openfire
            .clone()
            .accept("application/xml")
            .get(&format!("/users/{name}/vcard"));
        if vcard.text().contains("Somebody") {
            facts.push(format!("vcard|{name}"));
        }
    }
    let notes = api.get(&format!("/pubsub/ann/{NOTES}"));
    if notes.status == 200 {
        let items = list(&notes.value()["items"]);
        facts.extend(
            items
                .iter()
                .map(|item| format!("item|ann|{}", item["id"].str())),
        );
    }
    if api.get("/users/dora").value()["locked"] == true {
        facts.push("lockout|dora".into());
    }

    for name in ["Sales", "Board"] {
        let group = openfire.get(&format!("/groups/{name}"));
        if group.status == 200 {
            facts.push(format!("group|{name}"));
            let members = list(&group.value()["members"]);
            facts.extend(
                members
                    .iter()
                    .map(|one| format!("member|{name}|{}", localpart(one.str()))),
            );
        }
    }
    for room in list(&openfire.clone().query("type", "all").get("/chatrooms").ok()["chatRooms"]) {
        let name = room["roomName"].str();
        facts.push(format!("room|{name}"));
        let members = [list(&room["members"]), list(&room["memberGroups"])].concat();
        facts.extend(
            members
                .iter()
                .map(|one| format!("affiliation|{name}|{}", localpart(one.str()))),
        );
    }

    for (fact, path, text) in [
        ("bookmark|tea", "/bookmarks", "tea@"),
        ("component|irc", "/components", "irc."),
        (
            "federation|partner.example",
            "/federation/domains",
            "partner.example",
        ),
    ] {
        if api.get(path).ok().to_string().contains(text) {
            facts.push(fact.into());
        }
    }
    for rule in list(&api.get("/communication-rules").ok()["rules"]) {
        facts.push(rule["from"].str().replace("user:", "rule|"));
    }
    for property in list(&openfire.get("/system/properties").ok()["property"]) {
        let value = property["value"].as_str().unwrap_or_default();
        match property["key"].str() {
            key if key.starts_with("example.") => facts.push(format!("property|{key}")),
            "xmpp.muc.create.jid" => {
                let entries = value.split(',').filter(|entry| !entry.is_empty());
                facts.extend(entries.map(|entry| format!("creator|{}", localpart(entry))));
            }
            _ => {}
        }
    }
    facts.into_iter().collect()
}
