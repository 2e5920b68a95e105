//! Describes the legacy User Service in the OpenAPI document. It is not an `#[endpoint]`: it
//! handles requests itself, with its own error format.

use serde_json::{Map, Value, json};

use super::context::Context;
use super::headers;
use super::parts::{query_parameter, reason};
use crate::routes::Parameter;
use crate::userservice::TYPES;

pub(crate) const TAG: &str = "User Service";

const PARAMETERS: [(&str, &str); 8] = [
    ("username", "The user; needed unless `type` is `grouplist`"),
    ("password", "The password of the user"),
    ("name", "The name of the user or contact"),
    ("email", "The email address of the user"),
    ("groups", "Names of groups, separated by commas"),
    ("item_jid", "The JID of the contact"),
    ("subscription", "-1 remove, 0 none, 1 to, 2 from, 3 both"),
    ("secret", "The shared secret"),
];

/// Its path with the operations.
pub(crate) fn path(context: &Context) -> (String, Value) {
    let about = context.about("## GET /userservice");
    let operations = json!({ "get": operation("get", about), "post": operation("post", about) });
    ("/restapi/v1/userservice".to_owned(), operations)
}

fn operation(method: &str, about: &str) -> Value {
    json!({
        "tags": [TAG],
        "summary": "Manage users, rosters and groups with query parameters",
        "description": about,
        "operationId": format!("{method}Userservice"),
        "parameters": parameters(),
        "responses": responses(),
        "security": [],
    })
}

fn parameters() -> Vec<Value> {
    let kind = json!({
        "name": "type",
        "in": "query",
        "description": "What to do",
        "required": true,
        "schema": { "type": "string", "enum": TYPES },
    });
    let text = |(name, about)| query_parameter(&Parameter::text(name, about));
    [kind]
        .into_iter()
        .chain(PARAMETERS.into_iter().map(text))
        .collect()
}

fn responses() -> Map<String, Value> {
    let response = |status: u16| {
        let example = match status {
            200 => "<result>ok</result>",
            _ => "<error>IllegalArgumentException</error>",
        };
        let content = json!({ "schema": { "type": "string" }, "example": example });
        let mut response = json!({
            "description": reason(status),
            "content": { "text/xml": content },
        });
        if matches!(status, 429 | 503) {
            response["headers"] = Map::from_iter([headers::reference("Retry-After")]).into();
        }
        (status.to_string(), response)
    };
    [200, 403, 408, 413, 429, 500, 503]
        .map(response)
        .into_iter()
        .collect()
}
