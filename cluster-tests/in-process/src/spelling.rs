//! Misspelt input is read as it was meant, or refused. The tests of the entities try each name of each body.

use cluster_tests::node::SECRET;
use serde_json::{Value, json};

use crate::harness::{Api, Checked, Json, TestNode, localpart};

const INVALID: (u16, &str) = (400, "IllegalArgumentException");

/// An operation of an OpenAPI document.
struct Operation {
    method: String,
    /// With a value for each path parameter.
    path: String,
    query: Vec<Value>,
}

fn operations(api: &Api) -> Vec<Operation> {
    let document = api.get("/openapi.json").ok();
    let mut found = Vec::new();

    for (template, methods) in document["paths"].as_object().unwrap() {
        let template = template.trim_start_matches("/restapi/v1");
        let segments = template.split('/').map(|segment| match segment {
            "{affiliation}" => "members",
            _ if segment.starts_with('{') => "1",
            _ => segment,
        });
        let path = Vec::from_iter(segments).join("/");

        for (method, operation) in methods.as_object().unwrap() {
            let parameters = operation["parameters"].as_array().into_iter().flatten();
            let query = parameters.filter(|parameter| parameter["in"] == "query");
            found.push(Operation {
                method: method.to_uppercase(),
                path: path.clone(),
                query: query.cloned().collect(),
            });
        }
    }

    assert!(found.len() > 60);
    found
}

#[test]
fn every_endpoint_of_hearth_refuses_an_unknown_parameter() {
    let node = TestNode::start();
    let api = node.api();

    for Operation { method, path, .. } in operations(&api) {
        let response = api.send(&method, &format!("{path}?typo=1"), None);
        assert_eq!(response.value()["resource"], "typo", "{method} {path}");
        response.fails(INVALID);
    }
}

#[test]
fn every_parameter_of_openfire_is_read_in_any_case_and_suggested_for_its_misspelling() {
    let node = TestNode::configured("[userservice]\nenabled = true");
    let api = node.openfire();

    for Operation {
        method,
        path,
        query,
    } in operations(&api)
    {
        let send = |query: String| {
            let response = api.send(&method, &format!("{path}?secret={SECRET}&{query}"), None);
            (response.status, response.text())
        };

        for parameter in &query {
            let name = parameter["name"].str();
            let capitals = name.to_uppercase();
            let is_refused = |query: String| {
                let (status, text) = send(query.clone());
                assert!(
                    status == 400 && text.contains(name),
                    "{method} {path}?{query}: {text}"
                );
            };

            is_refused(format!("{}{name}=true", &name[..1]));
            is_refused(format!("{name}=true&{capitals}=false"));

            let schema = &parameter["schema"];
            let has_few_values = schema["type"] == "boolean" || schema["enum"].is_array();
            if has_few_values && path != "/userservice" {
                is_refused(format!("{capitals}=maybe"));
            }

            if name != "secret" {
                let [exact, other] = [name, &capitals].map(|name| send(format!("{name}=false")));
                assert_eq!(exact, other, "{method} {path}?{name}");
            }
        }
    }
}

#[test]
fn a_request_in_another_case_does_what_it_names() {
    let node = TestNode::configured("[userservice]\nenabled = true");
    let api = node.openfire();

    let room =
        json!({"RoomName": "board", "persistent": true, "membersonly": true, "colour": "red"});
    api.post("/chatrooms", room.clone()).ok();
    api.post("/chatrooms?ServiceName=staging&_=1", room).ok();
    api.delete("/chatrooms/board?serviceName=staging").ok();
    api.delete("/chatrooms/board?service=staging")
        .fails(INVALID);
    api.delete("/chatrooms/board?dryrun=true").ok();

    assert_eq!(api.get("/chatrooms/board").ok()["membersOnly"], true);
    api.get("/chatrooms/board?servicename=staging")
        .with_status(404);

    let form = |text: String| {
        let body = ("application/x-www-form-urlencoded", text.as_bytes());
        api.send("POST", "/userservice?Type=add", Some(body))
    };
    let refused = form(format!("secret={SECRET}&username=ann&password=x&mail=a@b"));
    assert_eq!(
        refused.text().trim(),
        r#"<error>IllegalArgumentException</error><!-- "mail" is not a known name; did you mean "email"? -->"#
    );
    assert!(
        form("secret=wrong&mail=a@b".into())
            .text()
            .contains("RequestNotAuthorised")
    );

    form(format!("Secret={SECRET}&userName=ann&Password=x&eMail=a@b"));
    assert_eq!(api.get("/users/ann").ok()["email"], "a@b");
}

#[test]
fn the_lines_of_a_job_are_checked_like_requests() {
    let node = TestNode::start();
    let lines = [
        ("/hearth/v1/groups?typo=1", json!({"name": "A"})),
        ("/hearth/v1/groups", json!({"Name": "B"})),
        ("groups?typo=1", json!({"Name": "C", "colour": "red"})),
        ("groups", json!({"name": "D", "membres": []})),
        ("chatrooms?servicenam=x", json!({"roomName": "e"})),
    ];
    let lines =
        lines.map(|(path, body)| json!({"method": "POST", "path": path, "body": body}).to_string());

    let body = lines.join("\n");
    let body = Some(("application/x-ndjson", body.as_bytes()));
    let job = node
        .api()
        .send("POST", "/jobs?dryRun=true&onError=continue", body)
        .ok();

    let failures = job["failures"].as_array().unwrap().iter();
    let failed = Vec::from_iter(failures.map(|failure| failure["line"].clone()));
    assert_eq!(failed, [1, 2, 4, 5], "{job}");
}

#[test]
fn an_unknown_value_does_not_allow_private_messages() {
    let node = TestNode::start();
    let owner = node.user();
    let room = node.create_room_with(&owner.jid, json!({"allowPM": "none"}));
    let path = format!("/chatrooms/{}", localpart(&room));

    let body = json!({"roomName": localpart(&room), "allowPM": "nobody"});
    node.openfire().put(&path, body).fails(INVALID);

    let field = "<field var='muc#roomconfig_allowpm'><value>nobody</value></field>";
    let form = format!("<x xmlns='jabber:x:data' type='submit'>{field}</x>");
    let query = format!("<query xmlns='http://jabber.org/protocol/muc#owner'>{form}</query>");
    assert_eq!(
        owner.ask("set", &room, &query).error(),
        Some("not-acceptable")
    );

    assert_eq!(node.openfire().get(&path).ok()["allowPM"], "none");
}
