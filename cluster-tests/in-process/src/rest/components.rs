//! The administration of external components: the API, the console and the metrics.

use cluster_tests::Response;
use cluster_tests::metrics::Scrape;
use serde_json::{Value, json};

use crate::harness::TestNode;

const SECRET: &str = "first-handshake-secret";
const NEW_SECRET: &str = "second-handshake-secret";
const ILLEGAL: &str = "IllegalArgumentException";

fn own(node: &TestNode, method: &str, path: &str, body: Option<Value>) -> Response {
    let body = body.map(|body| body.to_string());
    let body = body
        .as_ref()
        .map(|text| ("application/json", text.as_bytes()));
    let client = node.client().json();
    client.absolute(method, &format!("/hearth/v1{path}"), body)
}

fn create(node: &TestNode, name: &str, secret: &str) -> Response {
    let body = json!({ "name": name, "secret": secret });
    own(node, "POST", "/components", Some(body))
}

fn names(node: &TestNode) -> Vec<String> {
    let list = own(node, "GET", "/components", None).value();
    let all = list["components"].as_array().unwrap().iter();
    all.map(|one| one["name"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn a_component_is_registered_changed_and_deleted_without_revealing_its_secret() {
    let node = TestNode::start();
    create(&node, "IRC", SECRET).assert_status(201);
    let shown = own(&node, "GET", "/components/irc", None).value();
    assert!(shown["created"].is_string(), "{shown}");
    let expected = json!({
        "name": "irc",
        "domain": "irc.example.org",
        "created": shown["created"],
        "connected": false,
        "node": null,
        "connectedSince": null,
        "queued": 0,
        "upload": false,
    });
    assert_eq!(shown, expected);
    let listed = own(&node, "GET", "/components", None).value();
    assert_eq!(listed, json!({ "components": [expected] }));
    let metrics = Scrape::of(&node.rest_address());
    for metric in ["connected", "queued_messages"] {
        let series = format!("hearth_component_{metric}{{component=\"irc.example.org\"}}");
        assert_eq!(metrics.value(&series), Some(0.0), "{series}");
    }

    let change = Some(json!({ "secret": NEW_SECRET }));
    own(&node, "PUT", "/components/irc.example.org", change).assert_status(200);
    own(&node, "DELETE", "/components/irc", None).assert_status(200);
    assert!(names(&node).is_empty());

    let audit = super::json(&node, "/logs/security");
    for action in ["created", "changed the secret of", "deleted"] {
        let summary = format!("{action} component irc.example.org");
        assert!(audit.contains(&summary), "{summary}: {audit}");
    }
    assert!(
        !audit.contains(SECRET) && !audit.contains(NEW_SECRET),
        "{audit}"
    );
}

#[test]
fn every_listed_name_addresses_its_component() {
    let node = TestNode::start();
    for name in ["bot.example.org", "sms.eu.example.org"] {
        create(&node, name, SECRET).assert_status(201);
    }
    assert_eq!(names(&node), ["bot", "sms.eu.example.org"]);
    for name in names(&node) {
        let shown = own(&node, "GET", &format!("/components/{name}"), None);
        assert_eq!(shown.value()["name"], name);
    }
}

#[test]
fn invalid_names_and_secrets_are_rejected() {
    let node = TestNode::start();
    let message = "name must be a label such as irc, or a subdomain of example.org";
    for name in [
        "",
        "a b",
        "a@b",
        "example.org",
        "irc.other.org",
        "notexample.org",
    ] {
        eprintln!("{name}"); // shown only if the test fails
        create(&node, name, SECRET).assert_error(400, ILLEGAL, message, "");
    }
    create(&node, "irc", &"é".repeat(256)).assert_status(201);
    for (secret, reason) in [
        (String::new(), "secret is missing"),
        ("x".repeat(257), "256"),
    ] {
        let change = Some(json!({ "secret": secret }));
        let changed = own(&node, "PUT", "/components/irc", change);
        for response in [create(&node, "bot", &secret), changed] {
            let text = response.text();
            assert_eq!(response.status, 400, "{text}");
            assert!(text.contains(reason) && !text.contains("xxx"), "{text}");
        }
    }
    for (method, path, body) in [
        ("POST", "/components", json!({ "name": "bot" })),
        (
            "PUT",
            "/components/irc",
            json!({ "name": "bot", "secret": SECRET }),
        ),
    ] {
        let response = own(&node, method, path, Some(body));
        assert_eq!(response.status, 400, "{}", response.text());
    }
    assert_eq!(names(&node), ["irc"]);
}

#[test]
fn an_unknown_component_is_not_found() {
    let node = TestNode::start();
    let (exception, message) = ("ComponentNotFoundException", "There is no such component");
    for name in ["irc", "conference", "irc.other.org"] {
        let change = Some(json!({ "secret": SECRET }));
        for (method, body) in [("GET", None), ("PUT", change), ("DELETE", None)] {
            let response = own(&node, method, &format!("/components/{name}"), body);
            response.assert_error(404, exception, message, name);
        }
    }
}

#[test]
fn a_domain_has_only_one_owner() {
    let node = TestNode::start();
    create(&node, "irc", SECRET).assert_status(201);
    let message = "The domain already belongs to a component or to a service";
    for name in ["irc", "conference", "pubsub"] {
        let domain = format!("{name}.example.org");
        create(&node, name, NEW_SECRET).assert_error(409, "DomainInUseException", message, &domain);
    }
}

#[test]
fn a_chat_service_on_the_domain_of_a_component_is_refused_with_that_reason() {
    let node = TestNode::start();
    create(&node, "irc", SECRET).assert_status(201);
    let client = node.client().json();
    let response = client.body("POST", "/chatservices", r#"{"serviceName":"irc"}"#);
    let message = "Could not create the chat service: its domain belongs to an external component";
    response.assert_error(409, "DomainInUseException", message, "irc.example.org");
}

#[test]
fn there_are_at_most_100_components() {
    let node = TestNode::start();
    for number in 0..100 {
        create(&node, &format!("bot{number}"), SECRET).assert_status(201);
    }
    let message = "there are too many components: the limit is 100";
    create(&node, "irc", SECRET).assert_error(409, "TooManyException", message, "components");
}

#[test]
fn the_console_registers_changes_and_deletes_a_component() {
    let node = TestNode::start();
    let mut browser = node.console();
    assert!(browser.page("keys").contains("href=\"components\""));
    let fields = [("name", "irc"), ("secret", SECRET)];
    let created = browser.submit("new-component", "create", &fields);
    assert_eq!(created.status, 303, "{}", created.text());
    let refused = browser.submit("new-component", "create", &fields);
    assert_eq!(refused.status, 409, "{}", refused.text());
    let list = browser.page("components");
    assert!(list.contains("irc.example.org") && list.contains(" disconnected<"));
    assert!(!list.contains(SECRET) && !refused.text().contains(SECRET));

    let form = "component-secret?name=irc.example.org";
    let changed = browser.submit(form, "set-secret", &[("secret", NEW_SECRET)]);
    assert_eq!(changed.status, 303, "{}", changed.text());
    let audit = super::json(&node, "/logs/security");
    assert!(audit.contains("changed the secret of component irc.example.org"));

    let asked = browser.submit("components", "delete", &[]);
    assert!(
        asked
            .text()
            .contains("Delete the component irc.example.org?")
    );
    assert_eq!(names(&node), ["irc"]);
    let deleted = browser.submit("components", "delete", &[("sure", "yes")]);
    assert_eq!(deleted.status, 303, "{}", deleted.text());
    assert!(names(&node).is_empty());
    assert_eq!(browser.open(form).status, 404);
}
