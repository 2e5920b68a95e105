//! `If-Match` and the console's forms, for the resources that `rest::conditional_requests` does not cover.

use std::net::TcpListener;
use std::thread;

use cluster_tests::Response;
use cluster_tests::browser::form;
use serde_json::{Value, json};

use crate::harness::{Api, Checked, DOMAIN, TestNode, eventually};

const STALE: (u16, &str) = (412, "PreconditionFailedException");
const RULES: &str = "/communication-rules";

fn start() -> TestNode {
    TestNode::configured("[webhooks]\nallow = ['127.0.0.1']")
}

fn tag(api: &Api, path: &str) -> String {
    let response = api.clone().header("If-None-Match", r#""""#).get(path);
    response.ok();
    response.header("etag").unwrap().to_owned()
}

struct Resource {
    api: Api,
    /// Where its tag is read.
    path: String,
    method: &'static str,
    edit_path: String,
    /// A different edit for each number.
    body: Box<dyn Fn(usize) -> Value + Sync>,
}

impl Resource {
    fn new(node: &TestNode, path: &str, body: impl Fn(usize) -> Value + Sync + 'static) -> Self {
        Self {
            api: node.api(),
            path: path.to_owned(),
            method: "PUT",
            edit_path: path.to_owned(),
            body: Box::new(body),
        }
    }

    fn tag(&self) -> String {
        tag(&self.api, &self.path)
    }

    fn edit(&self, api: &Api, number: usize) -> Response {
        api.call(self.method, &self.edit_path, (self.body)(number))
    }

    fn if_match(&self, tag: &str) -> Api {
        self.api.clone().header("If-Match", tag)
    }
}

fn rule(number: usize) -> Value {
    json!({"action": "deny", "from": "guests", "to": "anyone", "description": number.to_string()})
}

fn create(node: &TestNode, collection: &str, body: Value) -> String {
    let id = node.api().post(collection, body).ok()["id"].to_string();
    format!("{collection}/{}", id.trim_matches('"'))
}

fn resources(node: &TestNode, receiver: &TcpListener) -> Vec<Resource> {
    node.api()
        .post("/components", json!({"name": "irc", "secret": "first"}))
        .ok();
    let bookmark = format!("/bookmarks/{}", node.create_room("admin"));
    let groups = format!("/users/{}/groups", node.account());
    let address = receiver.local_addr().unwrap();
    let webhook = move |n: usize| json!({"url": format!("https://{address}/{n}")});
    let hook = create(node, "/webhooks", webhook(0));
    let certificates = [(); 4].map(|()| {
        let new = rcgen::generate_simple_self_signed([DOMAIN.to_owned()]).unwrap();
        json!({"chain": new.cert.pem(), "key": new.signing_key.serialize_pem()})
    });
    vec![
        Resource::new(
            node,
            &bookmark,
            |n| json!({"name": n.to_string(), "everyone": true}),
        ),
        Resource {
            method: "PATCH",
            edit_path: create(node, RULES, rule(0)),
            ..Resource::new(node, RULES, rule)
        },
        Resource {
            method: "POST",
            ..Resource::new(node, RULES, rule)
        },
        Resource::new(node, RULES, |n| json!({"rules": [rule(n)]})),
        Resource::new(node, &hook, webhook),
        Resource {
            method: "POST",
            edit_path: format!("{hook}/rotate"),
            ..Resource::new(node, &hook, |n| json!({"overlap": n}))
        },
        Resource::new(
            node,
            "/components/irc",
            |n| json!({"secret": n.to_string(), "upload": n == 1}),
        ),
        Resource::new(
            node,
            "/federation/domains/peer.example",
            |n| json!({"policy": if n < 2 { "allow" } else { "push" }, "dialback": n % 2 == 1}),
        ),
        Resource::new(node, "/certificate", move |n| certificates[n].clone()),
        Resource {
            api: node.openfire(),
            method: "POST",
            ..Resource::new(
                node,
                &groups,
                |n| json!({"groupnames": [format!("team{n}")]}),
            )
        },
    ]
}

#[test]
fn only_one_edit_succeeds_with_each_tag() {
    let node = start();
    let receiver = TcpListener::bind("127.0.0.1:0").unwrap();
    for (key, resource) in resources(&node, &receiver).iter().enumerate() {
        let path = &resource.edit_path;
        resource.edit(&resource.api, 0).ok();
        let first = resource.if_match(&resource.tag());
        let retried = first.clone().header("Idempotency-Key", &key.to_string());
        resource.edit(&retried, 1).ok();
        resource.edit(&retried, 1).ok();

        let second = &resource.if_match(&resource.tag());
        resource.edit(&first, 2).fails(STALE);
        // Also if it would change nothing.
        resource.edit(&first, 1).fails(STALE);
        if resource.method == "PUT" && path != RULES || resource.method == "PATCH" {
            first.delete(path).fails(STALE);
        }

        let mut statuses = thread::scope(|scope| {
            let edits = [2, 3].map(|n| scope.spawn(move || resource.edit(second, n).status));
            edits.map(|edit| edit.join().unwrap())
        });
        statuses.sort_unstable();
        assert!(matches!(statuses, [200 | 201, 412]), "{path}: {statuses:?}");
    }
}

#[test]
fn the_delivery_status_is_not_part_of_a_webhooks_version() {
    let node = start();
    // It closes the connection, so that the delivery fails.
    let receiver = TcpListener::bind("127.0.0.1:0").unwrap();
    let settings = json!({"url": format!("https://{}/", receiver.local_addr().unwrap())});
    let (api, path) = (node.api(), create(&node, "/webhooks", settings.clone()));
    let before = tag(&api, &path);
    node.account();
    receiver.set_nonblocking(true).unwrap();
    eventually("a delivery", || receiver.accept().is_ok());
    eventually("a new status", || tag(&api, &path) != before);
    api.header("If-Match", &before).put(&path, settings).ok();
}

#[test]
fn the_console_saves_a_form_only_if_it_is_current() {
    let node = start();
    let (room, user) = (node.create_room("admin"), node.account());
    node.api()
        .put(&format!("/bookmarks/{room}"), json!({"everyone": true}))
        .ok();
    node.api()
        .post("/components", json!({"name": "irc", "secret": "first"}))
        .ok();
    let bookmark = format!("room={room}&everyone=on&title=");
    let rule = "action=deny&from-kind=guests&to-kind=anyone&position=1&description=";
    let permissions = "scope=users:read&addresses=10.0.0.";
    for (page, action, fields) in [
        (format!("bookmarks?do=edit&room={room}"), "edit", &*bookmark),
        ("rules?do=add".into(), "add", rule),
        (
            format!("component-secret?name=irc.{DOMAIN}"),
            "set-secret",
            "secret=",
        ),
        (
            format!("user?name={user}&tab=rights"),
            "entrust",
            permissions,
        ),
    ] {
        let mut browser = node.console();
        let [first, second] = [(); 2].map(|()| browser.page(&page));
        // The number completes the last field.
        let mut submit = |shown: &str, number: usize, status: u16| {
            let ((to, hidden), typed) = (form(shown, action), format!("{fields}{number}"));
            let hidden = hidden.iter().map(|(name, value)| (&**name, &**value));
            let typed = typed.split('&').filter_map(|field| field.split_once('='));
            let response = browser.send(&to, &Vec::from_iter(typed.chain(hidden)));
            assert_eq!(response.status, status, "{page}: {}", response.text());
            response.text()
        };
        submit(&first, 1, 303);
        // A resubmission is not a conflict.
        submit(&first, 1, 303);
        let conflict = submit(&second, 2, 409);
        assert!(conflict.contains("Someone else has changed"), "{conflict}");
        submit(&conflict, 2, 303);
    }
}

#[test]
fn one_of_several_simultaneous_console_edits_is_saved() {
    let node = start();
    let room = node.create_room("admin");
    node.api()
        .put(&format!("/bookmarks/{room}"), json!({"everyone": true}))
        .ok();
    let mut browser = node.console();
    let page = format!("bookmarks?do=edit&room={room}");
    let forms = ["a", "b", "c"].map(|title| (title, form(&browser.page(&page), "edit").1));
    let submit = |(title, hidden): &(&str, Vec<(String, String)>)| {
        let mut fields = vec![("room", &*room), ("everyone", "on"), ("title", *title)];
        fields.extend(hidden.iter().map(|(name, value)| (&**name, &**value)));
        browser.clone().send("bookmarks", &fields).status
    };
    let mut statuses = thread::scope(|scope| {
        let edits = forms
            .each_ref()
            .map(|form| scope.spawn(move || submit(form)));
        edits.map(|edit| edit.join().unwrap())
    });
    statuses.sort_unstable();
    assert_eq!(statuses, [303, 409, 409]);
}

#[test]
fn a_users_version_covers_the_role_and_the_lockout() {
    let node = start();
    let name = node.account();
    let (rights, lockout) = (format!("/users/{name}/rights"), format!("/lockouts/{name}"));
    for (api, method, path, body) in [
        (node.api(), "PUT", &rights, json!({"administrator": true})),
        (node.openfire(), "POST", &lockout, json!({})),
        (node.api(), "DELETE", &rights, json!({})),
        (node.openfire(), "DELETE", &lockout, json!({})),
    ] {
        let api = api.header("If-Match", &tag(&node.api(), &format!("/users/{name}")));
        api.call(method, path, body.clone()).ok();
        api.call(method, path, body).fails(STALE);
    }
}

#[test]
fn the_tag_of_a_missing_certificate_allows_one_installation() {
    let node = start();
    let new = rcgen::generate_simple_self_signed([DOMAIN.to_owned()]).unwrap();
    let body = json!({"chain": new.cert.pem(), "key": new.signing_key.serialize_pem()});
    let api = node
        .api()
        .header("If-Match", &tag(&node.api(), "/certificate"));
    api.put("/certificate", body.clone()).ok();
    api.put("/certificate", body).fails(STALE);
}

#[test]
fn the_console_shows_a_rule_before_replacing_it() {
    let node = start();
    let (api, mut browser) = (node.api(), node.console());
    let path = "/federation/domains/peer.example";
    api.put(path, json!({"policy": "push"})).ok();
    for (status, policy) in [(409, "deny"), (303, "allow")] {
        let typed = [("domain", "Peer.example"), ("policy", "allow")];
        let question = browser.submit("federation", "set", &typed).text();
        assert!(question.contains("The current rule is"), "{question}");
        // Only the first time is this a change.
        api.put(path, json!({"policy": "deny"})).ok();
        let (to, hidden) = form(&question, "set");
        let fields = Vec::from_iter(hidden.iter().map(|(name, value)| (&**name, &**value)));
        assert_eq!(browser.send(&to, &fields).status, status);
        assert_eq!(api.get(path).ok()["policy"], policy);
    }

    let id = api.post(RULES, rule(4711)).ok()["id"].to_string();
    let (to, hidden) = form(&browser.page(&format!("rules?do=edit&rule={id}")), "edit");
    api.call("PATCH", &format!("{RULES}/{id}"), rule(4712)).ok();
    let typed = "action=deny&from-kind=guests&to-kind=anyone&position=1&description=mine";
    let mut fields = Vec::from_iter(typed.split('&').filter_map(|field| field.split_once('=')));
    fields.extend(hidden.iter().map(|(name, value)| (&**name, &**value)));
    let conflict = browser.send(&to, &fields).text();
    assert!(conflict.contains("description “4712”"), "{conflict}");
}
