//! Describes the legacy User Service in the OpenAPI document. Its parameters are derived like
//! an endpoint's, but its responses have a format of their own.

use serde_json::{Map, Value, json};

use super::context::Context;
use super::headers;
use super::parts::{query_parameter, reason};
use crate::request::Parameters;
use crate::routes::Parameter;
use crate::userservice::UserServiceParameters;

pub(crate) const TAG: &str = "User Service";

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
    let describe = |parameter: &Parameter| {
        let mut described = query_parameter(parameter);
        if parameter.name == "type" {
            described["required"] = true.into();
        }
        described
    };
    UserServiceParameters::ALL.iter().map(describe).collect()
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
    [200, 400, 403, 408, 413, 429, 500, 503]
        .map(response)
        .into_iter()
        .collect()
}
