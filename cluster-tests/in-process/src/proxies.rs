//! A request whose client no trusted proxy names matches no list of allowed addresses (`docs/operations/load-balancer.md`).
//!
//! The tests connect from 127.0.0.1, which is the proxy whenever they send a proxy's header.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::node::SECRET;
use cluster_tests::xmpp::{PASSWORD, client_final_message};
use cluster_tests::{Client, Response};
use serde_json::json;

use crate::harness::user::{PUBSUB, pubsub};
use crate::harness::{Checked, Clock, DOMAIN, Element, Json, TestNode};

const ALLOWED_IPS: &str = "plugin.restapi.allowedIPs";
const CHECK: &str = "unlisted_proxy";
const FORWARDED_FOR: &str = "X-Forwarded-For";
const SASL: &str = "urn:ietf:params:xml:ns:xmpp-sasl";
const TRUSTING: &str = "[proxies]\ntrusted = ['127.0.0.1']";

/// It contains the proxy.
const OFFICE: &str = "127.0.0.0/24";
const INSIDE: &str = "127.0.0.7";
const OUTSIDE: &str = "192.0.2.7";

type Header<'a> = (&'a str, &'a str);
/// A header that no proxy adds.
const DIRECT: Header = ("X-Unrelated", "1");

fn with(client: Client, (name, value): Header) -> Client {
    client.header(name, value)
}

fn allow_office(node: &TestNode) {
    node.api()
        .patch("/properties", json!({ALLOWED_IPS: OFFICE}))
        .ok();
}

fn groups(node: &TestNode, secret: &str, header: Header) -> Response {
    let client = with(node.http(), header);
    client.header("Authorization", secret).get("/groups")
}

fn user_service(node: &TestNode, header: Header) -> Response {
    with(node.http(), header).get(&format!("/userservice?type=grouplist&secret={SECRET}"))
}

fn login_page(node: &TestNode, header: Header) -> Response {
    with(node.browser().client(), header).absolute("GET", "/console/login", None)
}

/// Whether the API, the User Service, the console and the metrics page admit the client.
fn admitted(node: &TestNode, header: Header) -> [bool; 4] {
    let metrics = with(node.http(), header).absolute("GET", "/metrics", None);
    [
        groups(node, SECRET, header).status == 200,
        user_service(node, header).text().contains("<result"),
        login_page(node, header).status == 200,
        metrics.status == 200,
    ]
}

/// Logs in over BOSH, and returns the type of the answer to each IQ request.
fn ask_over_bosh(node: &TestNode, name: &str, client: &str, requests: &[String]) -> Vec<String> {
    let http = with(node.http(), (FORWARDED_FOR, client)).header("X-Forwarded-Proto", "https");
    let mut rid = 0;
    let mut post = |attributes: &str, content: &str| {
        rid += 1;
        let body = format!(
            "<body xmlns='http://jabber.org/protocol/httpbind' xmlns:xmpp='urn:xmpp:xbosh' rid='{rid}' {attributes}>{content}</body>"
        );
        let response = http.absolute("POST", "/http-bind", Some(("text/xml", body.as_bytes())));
        Element::parse(&response.text())
    };

    let creation = format!("to='{DOMAIN}' hold='1' wait='30' xmpp:version='1.0' ver='1.6'");
    let sid = format!("sid='{}'", post(&creation, "").attr("sid"));

    // PLAIN needs HTTPS, which only a trusted proxy can report.
    let first = format!("n={name},r=nonce");
    let initial = STANDARD.encode(format!("n,,{first}"));
    let auth = format!("<auth xmlns='{SASL}' mechanism='SCRAM-SHA-1'>{initial}</auth>");
    let challenge = STANDARD.decode(&post(&sid, &auth).one("challenge").text);
    let challenge = String::from_utf8(challenge.unwrap()).unwrap();
    let last = STANDARD.encode(client_final_message(&first, &challenge).unwrap());
    let response = format!("<response xmlns='{SASL}'>{last}</response>");
    assert!(post(&sid, &response).has("success"));

    post(&format!("{sid} to='{DOMAIN}' xmpp:restart='true'"), "");
    let bind = "<iq xmlns='jabber:client' type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>";
    assert!(post(&sid, bind).has("jid"));

    let answer = |request: &String| post(&sid, request).one("iq").attr("type").to_owned();
    requests.iter().map(answer).collect()
}

#[test]
fn the_clients_of_an_unlisted_proxy_match_no_allowlist() {
    let node = TestNode::start();
    let headers = [
        (FORWARDED_FOR, OUTSIDE),
        (FORWARDED_FOR, INSIDE),
        ("Forwarded", "for=192.0.2.7"),
        ("X-Real-IP", OUTSIDE),
        ("X-Forwarded-Proto", "https"),
        ("Via", "1.1 proxy"),
    ];
    for header in headers {
        assert_eq!(admitted(&node, header), [true; 4], "{header:?}");
    }
    assert_eq!(node.finding(CHECK), "");

    allow_office(&node);
    assert_eq!(admitted(&node, DIRECT), [true; 4]);
    for header in headers {
        assert_eq!(admitted(&node, header), [false; 4], "{header:?}");
    }
}

#[test]
fn behind_a_trusted_proxy_only_the_client_that_it_names_counts() {
    let node = TestNode::configured(TRUSTING);
    allow_office(&node);

    // The proxy appends to whatever the client has sent.
    for claim in [INSIDE, OUTSIDE, "unknown", "é"] {
        for (client, expected) in [(INSIDE, true), (OUTSIDE, false)] {
            let hops = format!("{claim}, {client}");
            assert_eq!(
                admitted(&node, (FORWARDED_FOR, &hops)),
                [expected; 4],
                "{hops}"
            );
        }
    }
    assert_eq!(node.finding(CHECK), "");

    for header in [("X-Real-IP", OUTSIDE), (FORWARDED_FOR, "unknown")] {
        assert_eq!(admitted(&node, header), [false; 4], "{header:?}");
    }
}

#[test]
fn the_clients_of_an_unlisted_proxy_cannot_use_a_key_with_addresses() {
    let node = TestNode::start();
    let forwarded = (FORWARDED_FOR, INSIDE);

    let (_, anywhere) = node.create_key(&["groups:read"]);
    assert_eq!(groups(&node, &anywhere, forwarded).status, 200);

    let (_, key) = node.create_key_with(json!({"scopes": ["groups:read"], "addresses": [OFFICE]}));
    assert_eq!(groups(&node, &key, DIRECT).status, 200);
    assert_eq!(node.finding(CHECK), "");
    assert_eq!(groups(&node, &key, forwarded).status, 401);
    assert!(node.finding(CHECK).contains("127.0.0.1"));
}

#[test]
fn an_administrator_with_addresses_has_the_role_only_behind_a_trusted_proxy() {
    for (config, has_role) in [(TRUSTING, true), ("", false)] {
        let node = TestNode::configured(config);
        let name = node.account();
        let role = json!({"administrator": true, "addresses": [OFFICE]});
        node.api().put(&format!("/users/{name}/rights"), role).ok();

        let api = with(node.http(), (FORWARDED_FOR, INSIDE)).basic(&name, PASSWORD);
        assert_eq!(api.get("/groups").status == 200, has_role);

        let form = form_urlencoded::Serializer::new(String::new())
            .extend_pairs([("name", name.as_str()), ("password", PASSWORD)])
            .finish();
        let form = Some(("application/x-www-form-urlencoded", form.as_bytes()));
        let console = with(node.browser().client(), (FORWARDED_FOR, INSIDE));
        let login = console.absolute("POST", "/console/login", form);
        assert_eq!(login.status == 303, has_role);

        let service = format!("pubsub.{DOMAIN}");
        node.user()
            .change(&service, &pubsub("<create node='news'/>"));
        let requests = [
            format!(
                "<iq xmlns='jabber:client' type='set' id='1' to='{DOMAIN}'><command xmlns='http://jabber.org/protocol/commands' \
                 node='http://jabber.org/protocol/admin#get-online-users-num'/></iq>"
            ),
            format!(
                "<iq xmlns='jabber:client' type='get' id='2' to='{service}'><pubsub xmlns='{PUBSUB}#owner'><configure node='news'/></pubsub></iq>"
            ),
        ];
        let expected = if has_role { "result" } else { "error" };
        assert_eq!(
            ask_over_bosh(&node, &name, INSIDE, &requests),
            [expected; 2]
        );
    }
}

#[test]
fn a_first_allowlist_that_is_set_through_an_unlisted_proxy_is_a_lockout() {
    let node = TestNode::start();

    let api = node.api().header(FORWARDED_FOR, INSIDE);
    let refused = api.patch("/properties", json!({ALLOWED_IPS: OFFICE}));
    assert!(
        refused.text().contains("AdminLockoutException"),
        "{}",
        refused.text()
    );
    assert!(node.finding(CHECK).contains("127.0.0.1"));
}

#[test]
fn a_refusal_has_advice_that_does_not_reveal_its_cause() {
    let node = TestNode::start();
    let forwarded = (FORWARDED_FOR, OUTSIDE);
    let visible = |response: Response| {
        let advice = response.header("warning").map(str::to_owned);
        (response.status, response.text(), advice)
    };
    let wrong_secret = visible(groups(&node, "wrong", forwarded));
    assert!(wrong_secret.2.as_ref().unwrap().contains("proxies.trusted"));
    assert_eq!(groups(&node, "wrong", DIRECT).header("warning"), None);

    allow_office(&node);
    assert_eq!(visible(groups(&node, SECRET, forwarded)), wrong_secret);
    assert_eq!(visible(user_service(&node, forwarded)).2, wrong_secret.2);
    assert!(
        login_page(&node, forwarded)
            .text()
            .contains("proxies.trusted")
    );
}

#[test]
fn the_status_names_the_proxy_for_a_while_and_notifies_nobody() {
    let clock = Clock::exclusive();
    let node = TestNode::configured("[notifications]\nxmpp = ['ann']\ndelay_s = 0");
    node.create_user("ann");
    let ann = node.log_in("ann", "desk").available();
    let forwarded = (FORWARDED_FOR, OUTSIDE);

    // A peer that is not on the list is refused anyway, and may be anybody.
    let (_, key) = node.create_key_with(json!({"scopes": ["groups:read"], "addresses": [OUTSIDE]}));
    assert_eq!(groups(&node, &key, forwarded).status, 401);
    assert_eq!(node.finding(CHECK), "");

    allow_office(&node);
    assert_eq!(groups(&node, SECRET, forwarded).status, 401);
    assert!(node.finding(CHECK).contains("forwarded by 127.0.0.1"));
    let status = node.api().get("/cluster").ok();
    let mut findings = status["health"]["findings"].items().iter();
    assert!(findings.any(|one| one["check"] == CHECK && one["severity"] == "warning"));

    for worker in ["health-checks", "health-checks", "notification-messages"] {
        node.run_worker(worker);
    }
    assert!(!ann.received().join("\n").contains(CHECK));

    clock.advance(Duration::from_secs(600));
    assert_eq!(node.finding(CHECK), "");
}
