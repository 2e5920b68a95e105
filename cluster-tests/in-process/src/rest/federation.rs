//! The administration of federation and push: the API, the console and the metrics.
//!
//! No test opens a connection to another server: every check ends at the configuration or the policy.

use std::thread;
use std::time::Duration;

use cluster_tests::metrics::Scrape;
use cluster_tests::{Response, wait_for};
use serde_json::{Value, json};

use crate::harness::TestNode;

const ILLEGAL: &str = "IllegalArgumentException";
const GATEWAY: &str = "[federation]\nlisten = \"127.0.0.1:0\"\n";

fn own(node: &TestNode, method: &str, path: &str, body: Option<Value>) -> Response {
    let body = body.map(|body| body.to_string());
    let body = body
        .as_ref()
        .map(|text| ("application/json", text.as_bytes()));
    let client = node.client().json();
    client.absolute(method, &format!("/hearth/v1{path}"), body)
}

fn set(node: &TestNode, domain: &str, rule: Value) -> Response {
    own(
        node,
        "PUT",
        &format!("/federation/domains/{domain}"),
        Some(rule),
    )
}

fn rules(node: &TestNode) -> Value {
    own(node, "GET", "/federation/domains", None).value()["domains"].take()
}

fn check(node: &TestNode, domain: &str) -> Response {
    own(
        node,
        "POST",
        "/federation/checks",
        Some(json!({ "domain": domain })),
    )
}

/// A gateway that allows no domain, once the cluster has recorded it.
fn gateway() -> TestNode {
    let node = TestNode::configured(GATEWAY);
    wait_for("the node to be a gateway", Duration::from_secs(60), || {
        let report = check(&node, "partner.example").value();
        match report["steps"][0]["ok"] == true {
            true => Ok(()),
            false => Err(report.to_string()),
        }
    });
    node
}

#[test]
fn a_rule_is_set_replaced_and_deleted() {
    let node = TestNode::start();
    set(
        &node,
        "Partner.example",
        json!({ "policy": "push", "dialback": true }),
    )
    .assert_status(200);
    set(&node, "b%C3%BCcher.example", json!({ "policy": "deny" })).assert_status(200);
    let partner = json!({ "domain": "partner.example", "policy": "push", "dialback": true });
    let denied = json!({ "domain": "xn--bcher-kva.example", "policy": "deny", "dialback": false });
    assert_eq!(rules(&node), json!([partner, denied]));
    let path = "/federation/domains/PARTNER.example";
    assert_eq!(own(&node, "GET", path, None).value(), partner);

    set(&node, "partner.example", json!({ "policy": "allow" })).assert_status(200);
    own(&node, "DELETE", &format!("{path}?dryRun=true"), None).assert_status(200);
    let replaced = json!({ "domain": "partner.example", "policy": "allow", "dialback": false });
    assert_eq!(own(&node, "GET", path, None).value(), replaced);
    own(&node, "DELETE", path, None).assert_status(200);
    assert_eq!(rules(&node), json!([denied]));

    let audit = super::json(&node, "/logs/security");
    for action in ["set", "deleted"] {
        let summary = format!("{action} the federation rule for partner.example");
        assert!(audit.contains(&summary), "{summary}: {audit}");
    }
}

#[test]
fn invalid_domains_and_bodies_are_rejected() {
    let node = TestNode::start();
    for domain in ["*.partner.example", "ann@partner.example"] {
        let message = format!(
            "{domain:?} is not a domain; use a name such as example.org, which covers its subdomains"
        );
        set(&node, domain, json!({ "policy": "allow" })).assert_error(400, ILLEGAL, &message, "");
        check(&node, domain).assert_error(400, ILLEGAL, &message, "");
    }
    for body in [
        json!({}),
        json!({ "policy": "block" }),
        json!({ "policy": "allow", "dialback": "yes" }),
        json!({ "policy": "allow", "port": 5269 }),
    ] {
        for response in [
            set(&node, "partner.example", body.clone()),
            own(&node, "POST", "/federation/checks", Some(body.clone())),
        ] {
            let text = response.text();
            assert!(
                response.status == 400 && text.contains("Could not parse"),
                "{body}: {text}"
            );
        }
    }
    assert_eq!(rules(&node), json!([]));
}

#[test]
fn a_domain_without_a_rule_of_its_own_is_not_found() {
    let node = TestNode::start();
    set(&node, "partner.example", json!({ "policy": "deny" })).assert_status(200);
    let exception = "FederationRuleNotFoundException";
    let message = "There is no federation rule for this domain";
    for domain in ["other.example", "rooms.partner.example", "a@b"] {
        for method in ["GET", "DELETE"] {
            let response = own(
                &node,
                method,
                &format!("/federation/domains/{domain}"),
                None,
            );
            response.assert_error(404, exception, message, domain);
        }
    }
}

#[test]
fn our_services_and_components_cannot_have_a_rule() {
    let node = TestNode::start();
    let component = json!({ "name": "irc", "secret": "secret" });
    own(&node, "POST", "/components", Some(component)).assert_status(201);
    let message = "The domain belongs to a component or to a service of this server";
    for domain in ["conference.example.org", "irc.example.org"] {
        let response = set(&node, domain, json!({ "policy": "deny" }));
        response.assert_error(409, "DomainInUseException", message, domain);
    }
}

#[test]
#[ignore = "long"]
fn there_are_at_most_10000_rules() {
    let (node, deny) = (TestNode::start(), json!({ "policy": "deny" }));
    let client = node.client();
    thread::scope(|scope| {
        for writer in 0..50 {
            let client = &client;
            scope.spawn(move || {
                for number in 0..200 {
                    let path = format!("/hearth/v1/federation/domains/d{writer}-{number}.example");
                    let body = ("application/json", br#"{"policy":"deny"}"#.as_slice());
                    client.absolute("PUT", &path, Some(body)).assert_status(200);
                }
            });
        }
    });
    let message = "there are too many federation rules: the limit is 10000";
    set(&node, "partner.example", deny).assert_error(409, "TooManyException", message, "domains");
    set(&node, "d0-0.example", json!({ "policy": "push" })).assert_status(200);
    let page = node.console().page("federation");
    assert!(page.contains("Next page") && page.matches("value=\"delete\"").count() == 50);
}

#[test]
fn a_check_fails_at_the_configuration_unless_the_node_is_a_gateway() {
    let node = TestNode::start();
    let response = check(&node, "partner.example");
    assert_eq!(response.status, 200);
    let report = response.value();
    let message = report["steps"][0]["message"].as_str().unwrap();
    assert!(message.contains("federation.listen is not set"), "{report}");
    let step = json!({ "step": "configuration", "ok": false, "message": message });
    assert_eq!(
        report,
        json!({ "domain": "partner.example", "ok": false, "steps": [step] })
    );
    let body = Some(json!({ "domain": "partner.example" }));
    let dry_run = own(&node, "POST", "/federation/checks?dryRun=true", body);
    dry_run.assert_error(
        400,
        ILLEGAL,
        "This endpoint does not support dry runs",
        "dryRun",
    );
}

#[test]
fn a_check_of_a_denied_domain_fails_at_the_policy_and_opens_no_link() {
    let node = gateway();
    let report = check(&node, "partner.example").value();
    let steps = report["steps"].as_array().unwrap().iter();
    let steps: Value = steps.map(|one| json!([one["step"], one["ok"]])).collect();
    assert_eq!(steps, json!([["configuration", true], ["policy", false]]));
    assert_eq!(report["ok"], false);
    let links = own(&node, "GET", "/federation/links", None).value();
    assert_eq!(links, json!({ "links": [] }));
    let metrics = Scrape::of(&node.rest_address());
    for series in [
        "hearth_federation_links{state=\"connected\"}",
        "hearth_federation_links{state=\"failed\"}",
        "hearth_federation_links{state=\"idle\"}",
        "hearth_federation_queued_stanzas",
        "hearth_federation_oldest_queued_seconds",
        "hearth_federation_stanzas_total{result=\"sent\"}",
        "hearth_push_due",
        "hearth_push_notifications_total{result=\"accepted\"}",
    ] {
        assert_eq!(metrics.value(series), Some(0.0), "{series}");
    }
}

#[test]
fn unknown_users_and_push_registrations_are_not_found() {
    let node = TestNode::start();
    super::users(&node, &["ann"]);
    let listed = own(&node, "GET", "/users/ann/push", None).value();
    assert_eq!(listed, json!({ "registrations": [] }));
    for (method, path) in [("GET", "/users/bob/push"), ("DELETE", "/users/bob/push/1")] {
        let response = own(&node, method, path, None);
        response.assert_error(404, "UserNotFoundException", "Could not get user", "bob");
    }
    let message = "The user has no such push registration";
    for id in ["1", "phone"] {
        let response = own(&node, "DELETE", &format!("/users/ann/push/{id}"), None);
        response.assert_error(404, "PushRegistrationNotFoundException", message, id);
    }
}

#[test]
fn the_console_adds_and_deletes_a_rule() {
    let node = TestNode::start();
    let mut browser = node.console();
    let page = browser.page("federation");
    assert!(page.contains("no node is a gateway") && page.contains("There are no rules."));
    let fields = |domain| [("domain", domain), ("policy", "push"), ("dialback", "on")];
    let refused = browser.submit("federation", "set", &fields("*.partner.example"));
    assert!(refused.status == 422 && refused.text().contains("value=\"*.partner.example\""));
    browser
        .submit("federation", "set", &fields("partner.example"))
        .assert_status(303);
    let rule = json!({ "domain": "partner.example", "policy": "push", "dialback": true });
    assert_eq!(rules(&node), json!([rule]));
    assert!(browser.page("federation").contains("optional (dialback)"));
    assert!(
        browser
            .page("federation?find=other")
            .contains("No rule matches")
    );

    let asked = browser.submit("federation", "delete", &[]).text();
    assert!(
        asked.contains("Delete the rule for partner.example?") && asked.contains("then denied")
    );
    assert_eq!(rules(&node), json!([rule]));
    browser
        .submit("federation", "delete", &[("sure", "yes")])
        .assert_status(303);
    assert_eq!(rules(&node), json!([]));
}

#[test]
fn the_console_shows_the_steps_of_a_check() {
    let node = gateway();
    let mut browser = node.console();
    assert!(!browser.page("federation").contains("no node is a gateway"));
    let page = browser
        .submit("federation", "check", &[("checked", "partner.example")])
        .text();
    assert!(
        page.contains("The check of partner.example failed"),
        "{page}"
    );
    assert!(
        page.contains("does not federate with partner.example"),
        "{page}"
    );
}
