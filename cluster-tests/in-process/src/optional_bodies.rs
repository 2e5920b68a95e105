//! Where a request body is optional, an empty body or `null` counts as none.

use serde_json::{Value, json};

use crate::harness::{Checked, Json, TestNode};

const FORM: &str = "application/x-www-form-urlencoded";
const JSON: &str = "application/json";

/// What clients send when they have no body. An empty media type omits the header.
const ABSENT_BODIES: [(&str, &str); 9] = [
    (FORM, ""),
    (FORM, "null"),
    (JSON, ""),
    (JSON, "null"),
    (JSON, " null\n"),
    (JSON, "\n"),
    ("application/xml", ""),
    ("", ""),
    ("", "null"),
];

/// The method and the path of each operation with an optional body in an OpenAPI document.
fn optional_operations(document: &Value) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for (path, operations) in document["paths"].as_object().unwrap() {
        for (method, operation) in operations.as_object().unwrap() {
            if operation["requestBody"]["required"] == false {
                found.push((method.to_uppercase(), path.clone()));
            }
        }
    }
    found
}

#[test]
fn an_empty_or_null_body_counts_as_none_wherever_it_is_optional() {
    let node = TestNode::configured("[webhooks]\nallow = ['127.0.0.1']");
    let ann = node.online();
    let bob = node.online();
    bob.message(&ann.jid, "<body>hello</body>").settle();
    let receiver = format!("https://{}/", node.address("rest.listen"));
    let webhook = json!({"url": receiver, "types": ["groups"]});
    let webhook = node.api().post("/webhooks", webhook).ok()["id"].to_string();

    let mut checked = 0;
    for api in [node.api(), node.openfire()] {
        for (method, template) in optional_operations(&api.get("/openapi.json").ok()) {
            let path = template
                .trim_start_matches("/hearth/v1")
                .replace("{username}", &ann.name)
                .replace("{with}", &bob.name)
                .replace("{webhook}", &webhook);
            let without_body = api.send(&method, &path, None);
            without_body.ok();

            for (media_type, body) in ABSENT_BODIES {
                let response = api.send(&method, &path, Some((media_type, body.as_bytes())));
                let case = format!("{method} {path} with {body:?} as {media_type:?}");
                assert_eq!(response.status, without_body.status, "{case}");
            }

            // A real body is still checked, and never taken for none.
            api.send(&method, &path, Some((FORM, b"{}")))
                .with_status(415);
            api.send(&method, &path, Some(("", b"{}"))).with_status(415);
            let error = api
                .send(&method, &path, Some((JSON, b"nul")))
                .with_status(400);
            assert!(
                error["message"].str().contains("Could not parse"),
                "{error}"
            );
            checked += 1;
        }
    }
    assert!(
        checked >= 5,
        "only {checked} operations have an optional body"
    );
}
