//! Administrators with an expiry or allowed addresses (`docs/guides/administrators.md`).

use std::io::{BufRead, BufReader, Write};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::Response;
use cluster_tests::browser::Browser;
use cluster_tests::xmpp::PASSWORD;
use hearth_base::clock::Timestamp;
use serde_json::{Value, json};

use crate::harness::user::{PUBSUB, pubsub};
use crate::harness::{Checked, Clock, DOMAIN, Element, Json, TestNode, User, jid};

/// Shorter than the idle timeout of a console login.
const TERM: Duration = Duration::from_secs(600);
const HERE: &str = "127.0.0.0/8";
const ELSEWHERE: &str = "192.0.2.0/24";
const OPENFIRE: &str = cluster_tests::rest::BASE;

fn start() -> TestNode {
    TestNode::configured("[webhooks]\nallow = ['127.0.0.1']")
}

fn end_of_term() -> String {
    Timestamp::now().later(TERM).to_stamp()
}

fn grant(node: &TestNode, name: &str, limits: Value) -> Response {
    let role = json!({"administrator": true}).with(limits);
    node.api().put(&format!("/users/{name}/rights"), role)
}

/// The user's entry in the list of administrators.
fn listed(node: &TestNode, name: &str) -> Option<Value> {
    let list = node.api().get("/rights").ok();
    let mut entries = list["rights"].items().iter();
    entries.find(|entry| entry["username"] == name).cloned()
}

/// A request with the user's password. `Value::Null` sends no body.
fn call_as(node: &TestNode, name: &str, method: &str, path: &str, body: &Value) -> Response {
    let text = (!body.is_null()).then(|| body.to_string());
    let body = text
        .as_ref()
        .map(|text| ("application/json", text.as_bytes()));
    let client = node.http().basic(name, PASSWORD).json();
    client.absolute(method, path, body)
}

/// Runs a command of XEP-0133.
fn ad_hoc(user: &User, command: &str, fields: &[(&str, &str)]) -> Element {
    let field =
        |(var, value): &(&str, &str)| format!("<field var='{var}'><value>{value}</value></field>");
    let fields: String = fields.iter().map(field).collect();
    let request = format!(
        "<command xmlns='http://jabber.org/protocol/commands' node='http://jabber.org/protocol/admin#{command}'>\
         <x xmlns='jabber:x:data' type='submit'>{fields}</x></command>"
    );
    user.ask("set", DOMAIN, &request)
}

/// An administrator, with what they have opened and issued while their role was valid.
struct Administrator<'n> {
    node: &'n TestNode,
    name: String,
    console: Browser,
    xmpp: User,
    key: String,
    webhook: String,
    /// A PubSub node of another user.
    foreign_node: String,
}

impl<'n> Administrator<'n> {
    fn appoint(node: &'n TestNode, limits: &Value) -> Self {
        let name = node.account();
        grant(node, &name, limits.clone()).ok();

        let mut console = node.browser();
        console.log_in(&name, PASSWORD).assert_status(303);

        let key = json!({"name": node.unique("key"), "scopes": ["users:read"], "expires": null});
        let key = call_as(
            node,
            &name,
            "POST",
            "/hearth/v1/keys",
            &key.with(limits.clone()),
        )
        .ok();

        let receiver = format!("https://{}/", node.address("rest.listen"));
        let webhook = json!({"url": receiver, "types": ["rooms"]});
        let webhook = call_as(node, &name, "POST", "/hearth/v1/webhooks", &webhook).ok();

        let foreign_node = node.unique("news");
        let create = pubsub(&format!("<create node='{foreign_node}'/>"));
        node.user().change(&format!("pubsub.{DOMAIN}"), &create);

        Self {
            node,
            xmpp: node.log_in(&name, "desk"),
            name,
            console,
            key: key["key"].str().to_owned(),
            webhook: webhook["id"].to_string(),
            foreign_node,
        }
    }

    fn call(&self, method: &str, path: &str, body: &Value) -> Response {
        call_as(self.node, &self.name, method, path, body)
    }

    fn may(&self, method: &str, path: &str, body: &Value) -> bool {
        let response = self.call(method, path, body);
        assert!(
            [200, 201, 401].contains(&response.status),
            "{path}: {}",
            response.text()
        );
        response.status != 401
    }

    /// The entry points at which the role takes effect.
    fn admitted_at(&self) -> Vec<&'static str> {
        let admitted = ENTRY_POINTS.iter().filter(|(_, admits)| admits(self));
        admitted.map(|(name, _)| *name).collect()
    }
}

/// A name, and a probe that says whether the administrator is admitted there.
type EntryPoint = (&'static str, fn(&Administrator<'_>) -> bool);

const QUOTAS: &str = "exemption from quotas";
const WEBHOOK: &str = "own webhook";

const ENTRY_POINTS: [EntryPoint; 11] = [
    ("REST read", |admin| {
        admin.may("GET", &format!("{OPENFIRE}/users"), &Value::Null)
    }),
    ("REST write", |admin| {
        let group = json!({"name": admin.node.unique("group")});
        admin.may("POST", &format!("{OPENFIRE}/groups"), &group)
    }),
    ("REST write that no scope allows", |admin| {
        let group = admin.node.create_group(&[]);
        let rule = json!({"action": "deny", "from": "guests", "to": format!("group:{group}")});
        admin.may("POST", "/hearth/v1/communication-rules", &rule)
    }),
    ("console login", |admin| {
        admin.node.browser().log_in(&admin.name, PASSWORD).status == 303
    }),
    ("open console session", |admin| {
        admin.console.clone().open("users").status == 200
    }),
    ("ad-hoc command", |admin| {
        ad_hoc(&admin.xmpp, "get-online-users-num", &[]).attr("type") == "result"
    }),
    ("list of ad-hoc commands", |admin| {
        let query = "<query xmlns='http://jabber.org/protocol/disco#items' node='http://jabber.org/protocol/commands'/>";
        admin.xmpp.ask("get", DOMAIN, query).has("item")
    }),
    ("PubSub node of another user", |admin| {
        let node = &admin.foreign_node;
        let request = format!("<pubsub xmlns='{PUBSUB}#owner'><configure node='{node}'/></pubsub>");
        let reply = admin.xmpp.ask("get", &format!("pubsub.{DOMAIN}"), &request);
        reply.attr("type") == "result"
    }),
    ("own API key", |admin| {
        admin.node.openfire().key(&admin.key).get("/users").status == 200
    }),
    (WEBHOOK, |admin| {
        let webhook = admin
            .node
            .api()
            .get(&format!("/webhooks/{}", admin.webhook));
        webhook.ok()["state"] == "active"
    }),
    (QUOTAS, |admin| {
        let usage = admin
            .node
            .api()
            .get(&format!("/users/{}/quotas", admin.name));
        usage.ok().to_string().contains(r#""exempt":true"#)
    }),
];

fn everywhere() -> Vec<&'static str> {
    ENTRY_POINTS.iter().map(|(name, _)| *name).collect()
}

const NOWHERE: [&str; 0] = [];

#[test]
fn an_expired_role_is_refused_at_every_entry_point() {
    let clock = Clock::exclusive();
    let node = start();
    let permanent = Administrator::appoint(&node, &json!({}));
    let temporary = Administrator::appoint(&node, &json!({"expires": end_of_term()}));
    assert_eq!(temporary.admitted_at(), everywhere());

    clock.advance(TERM);
    assert_eq!(permanent.admitted_at(), everywhere());
    assert_eq!(temporary.admitted_at(), NOWHERE);
}

#[test]
fn a_role_is_refused_at_every_entry_point_from_another_address() {
    let node = start();
    let admin = Administrator::appoint(&node, &json!({"addresses": [HERE]}));

    // Quotas are charged without a client address.
    let mut expected = everywhere();
    expected.retain(|name| *name != QUOTAS);
    assert_eq!(admin.admitted_at(), expected);

    // A webhook is not a client, so only the role's end suspends it.
    grant(&node, &admin.name, json!({"addresses": [ELSEWHERE]})).ok();
    assert_eq!(admin.admitted_at(), [WEBHOOK]);
}

#[test]
fn a_revoked_role_is_refused_at_every_entry_point() {
    let node = start();
    let admin = Administrator::appoint(&node, &json!({"expires": end_of_term()}));

    node.api()
        .delete(&format!("/users/{}/rights", admin.name))
        .ok();
    assert_eq!(admin.admitted_at(), NOWHERE);
    assert_eq!(listed(&node, &admin.name), None);
}

#[test]
fn an_open_event_stream_ends_with_the_role() {
    let clock = Clock::exclusive();
    let node = start();
    let name = node.account();
    grant(&node, &name, json!({"expires": end_of_term()})).ok();

    let credentials = format!("Basic {}", STANDARD.encode(format!("{name}:{PASSWORD}")));
    let headers = [
        ("Accept", "text/event-stream"),
        ("Authorization", credentials.as_str()),
    ];
    let request = cluster_tests::http::request("GET", "/hearth/v1/changes", &headers, "");
    let mut socket = node.connect("rest.listen");
    socket.write_all(&request).unwrap();
    let mut lines = BufReader::new(socket).lines().map(Result::unwrap);
    assert!(lines.any(|line| line.starts_with("data: ")));

    node.create_user("early");
    assert!(lines.any(|line| line.contains("users/early")));

    clock.advance(TERM);
    node.create_user("late");
    let is_last_chunk = |line: &String| line == "0";
    let end = lines.find(|line| is_last_chunk(line) || line.contains("users/late"));
    assert_eq!(end.as_deref(), Some("0"));
}

#[test]
fn a_limited_administrator_cannot_lift_the_limits() {
    let node = start();
    let operators = node.create_group(&[]);
    node.set_property(
        "provider.group.groupBasedAdminProvider.groupName",
        &operators,
    );
    let (lasting_key, _) = node.create_key(&["users:read"]);
    let delegate = node.account();
    let scopes = json!({"scopes": ["users:read"]});
    node.api()
        .put(&format!("/users/{delegate}/rights"), scopes.clone())
        .ok();
    let other = node.account();
    let colleague = Administrator::appoint(&node, &json!({}));

    let limits = json!({"expires": end_of_term(), "addresses": [HERE]});
    let admin = Administrator::appoint(&node, &limits);
    let name = admin.name.as_str();
    let before = node.api().get("/rights").ok();

    let own = |path: &str| format!("/hearth/v1{path}");
    let openfire = |path: &str| format!("{OPENFIRE}{path}");
    let rights = |user: &str| own(&format!("/users/{user}/rights"));
    let role = json!({"administrator": true});
    let limited_role = role.with(limits.clone());
    let later = json!({"expires": "2099-01-01T00:00:00Z"});
    let anywhere = json!({"addresses": []});
    let key = json!({"name": "mine", "scopes": ["users:read"]}).with(limits.clone());
    let properties = openfire("/system/properties");
    let property = |key: &str, value: &str| json!({"key": key, "value": value});
    let password = |user: &str| json!({"username": user, "password": "known to me"});

    for (method, path, body) in [
        ("PUT", rights(name), role.clone()),
        ("PUT", rights(name), limited_role.with(later.clone())),
        ("PUT", rights(name), limited_role.with(anywhere.clone())),
        ("PUT", rights(name), scopes.clone()),
        ("PUT", rights(&other), role.clone()),
        ("PUT", rights(&other), limited_role.with(later.clone())),
        ("PUT", rights(&other), scopes),
        ("DELETE", rights("admin"), Value::Null),
        (
            "POST",
            properties.clone(),
            property("admin.authorizedJIDs", &jid(name)),
        ),
        (
            "PATCH",
            own("/properties"),
            json!({"plugin.restapi.secret": "known to me, and long"}),
        ),
        (
            "POST",
            properties.clone(),
            property("xmpp.pubsub.sysadmin.jid", &jid(name)),
        ),
        ("POST", properties, property("ldap.host", "localhost")),
        (
            "POST",
            openfire(&format!(
                "/users/{name}/groups/{}",
                operators.replace(' ', "%20")
            )),
            Value::Null,
        ),
        ("PUT", openfire("/users/admin"), password("admin")),
        (
            "PUT",
            openfire(&format!("/users/{delegate}")),
            password(&delegate),
        ),
        ("POST", own("/users/admin/logins"), Value::Null),
        ("POST", own("/keys"), key.with(later)),
        ("POST", own("/keys"), key.with(anywhere)),
        (
            "POST",
            own(&format!("/keys/{lasting_key}/rotate")),
            json!({"overlap": 0}),
        ),
        (
            "POST",
            own(&format!("/webhooks/{}/takeover", colleague.webhook)),
            Value::Null,
        ),
    ] {
        let response = admin.call(method, &path, &body);
        assert_eq!(
            response.status,
            403,
            "{method} {path} {body}: {}",
            response.text()
        );
    }

    let both = format!("{}</value><value>{}", jid("admin"), jid(name));
    for (command, fields) in [
        ("edit-admin", vec![("adminjids", both.as_str())]),
        (
            "change-user-password",
            vec![
                ("accountjid", jid("admin").as_str()),
                ("password", "known to me"),
            ],
        ),
    ] {
        let reply = ad_hoc(&admin.xmpp, command, &fields);
        assert_eq!(reply.one("note").attr("type"), "error", "{reply:?}");
    }

    let appoint = [("do", "appoint"), ("name", name)];
    let mut console = admin.console.clone();
    let page = format!("user?name={other}&tab=rights");
    console
        .submit(&page, "entrust", &appoint)
        .assert_status(403);
    assert_eq!(node.api().get("/rights").ok(), before);

    // Within the limits, the role can be passed on, and ordinary accounts can be changed.
    let account = jid(&other);
    let change = [("accountjid", account.as_str()), ("password", "forgotten")];
    assert!(!ad_hoc(&admin.xmpp, "change-user-password", &change).has("note"));
    admin.call("PUT", &rights(&other), &limited_role).ok();
}

#[test]
fn api_keys_cannot_act_for_a_limited_administrator_until_the_role_expires() {
    let clock = Clock::exclusive();
    let node = start();
    let (_, key) = node.create_key(&["users:write", "keys:write", "logins:write"]);
    let api = node.api().key(&key);
    let name = node.account();
    let logins = format!("/users/{name}/logins");
    let token = api.post(&logins, Value::Null).ok();
    let limits = json!({"expires": end_of_term()});
    let role = json!({"administrator": true}).with(limits.clone());
    api.put(&format!("/users/{name}/rights"), role)
        .with_status(403);

    // The holder of the key must not become an administrator with the earlier token.
    grant(&node, &name, limits).ok();
    node.api()
        .delete(&format!("{logins}/{}", token["id"]))
        .with_status(404);

    let delete_account = || node.openfire().key(&key).delete(&format!("/users/{name}"));
    api.post(&logins, Value::Null).with_status(403);
    delete_account().with_status(403);

    clock.advance(TERM);
    delete_account().ok();
}

#[test]
fn limits_are_shown_follow_a_rename_and_end_with_the_account() {
    let node = start();
    node.create_user("ann");
    let limits = json!({"expires": "2099-01-01T00:00:00Z", "addresses": [HERE]});
    grant(&node, "ann", limits).ok();

    let entry = listed(&node, "ann").unwrap();
    assert_eq!(entry["administrator"], true);
    assert_eq!(entry["addresses"], json!([HERE]));
    assert!(entry["expires"].str().starts_with("2099-01-01T00:00:00"));
    let own = call_as(&node, "ann", "GET", "/hearth/v1/whoami", &Value::Null).ok();
    assert_eq!(own["restricted"], false);
    assert_eq!(own["expires"], entry["expires"]);
    for page in ["administrators", "user?name=ann&tab=rights"] {
        let text = node.console().page(page);
        assert!(text.contains("full access, until "), "{text}");
        assert!(text.contains(&format!("only from {HERE}")), "{text}");
    }

    node.openfire()
        .put("/users/ann", json!({"username": "anna"}))
        .ok();
    assert_eq!(
        listed(&node, "anna"),
        Some(entry.with(json!({"username": "anna"})))
    );
    assert_eq!(listed(&node, "ann"), None);

    node.openfire().delete("/users/anna").ok();
    node.create_user("anna");
    assert_eq!(listed(&node, "anna"), None);
}

#[test]
fn the_console_grants_and_removes_limits() {
    let node = start();
    let name = node.account();
    let page = format!("user?name={name}&tab=rights");
    let mut console = node.console();

    let fields = [("administrator", "on"), ("addresses", HERE)];
    console.submit(&page, "entrust", &fields).assert_status(303);
    let entry = listed(&node, &name).unwrap();
    assert_eq!(entry["administrator"], true);
    assert_eq!(entry["addresses"], json!([HERE]));

    console.submit(&page, "appoint", &[]).assert_status(303);
    assert_eq!(
        listed(&node, &name),
        Some(entry.with(json!({"addresses": []})))
    );
}

#[test]
fn limits_that_cannot_be_enforced_are_refused() {
    let node = start();
    let name = node.account();
    for limits in [
        json!({"expires": "2001-01-01T00:00:00Z"}),
        json!({"expires": "soon"}),
        json!({"addresses": ["the office"]}),
        json!({"addresses": [" "]}),
        json!({"expires": end_of_term(), "scopes": ["users:read"]}),
    ] {
        grant(&node, &name, limits).with_status(400);
    }
    assert_eq!(listed(&node, &name), None);

    // Being in `admin.authorizedJIDs` would override the limits.
    let refused = grant(&node, "admin", json!({"expires": end_of_term()}));
    assert!(refused.with_status(409)["message"].str().contains("revoke"));
}

#[test]
fn a_limited_administrator_cannot_read_the_secrets() {
    let node = start();
    let limits = json!({"expires": end_of_term()});
    let admin = Administrator::appoint(&node, &limits);

    for path in ["/export", "/backup", "/cluster/diagnostics"] {
        assert_eq!(
            admin
                .call("GET", &format!("/hearth/v1{path}"), &Value::Null)
                .status,
            403,
            "{path}"
        );
    }

    let key = json!({"name": "mine", "scopes": ["backup:read"]}).with(limits);
    assert_eq!(admin.call("POST", "/hearth/v1/keys", &key).status, 403);
}
