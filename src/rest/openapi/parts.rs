//! Parts of the document that all operations share.

use actix_web::http::StatusCode;
use serde_json::{Value, json};

use crate::routes::Parameter;

/// The description and an example of each path parameter.
const PATH_PARAMETERS: &[(&str, &str, &str)] = &[
    ("username", "A user, by name or by JID", "mira"),
    ("groupName", "A group; letter case matters", "Night Shift"),
    ("groupname", "A group; letter case matters", "Night Shift"),
    ("rosterJid", "The JID of the contact", "tobias@example.org"),
    ("roomName", "A chat room", "tea"),
    (
        "room",
        "A room, by JID, or by name if it is in the default chat service",
        "tea",
    ),
    ("rule", "The `id` of a communication rule", "1"),
    (
        "jid",
        "A JID; for a room also a user or a group by name",
        "tobias@example.org",
    ),
    ("propertyKey", "The key; letter case matters", "lamp.color"),
    (
        "nodeId",
        "The `nodeID` of a node",
        "0b8e7b1e-2f5b-4c0e-9d8f-7a1c2d3e4f50",
    ),
    (
        "affiliation",
        "One of the four affiliation lists of a room",
        "members",
    ),
    (
        "id",
        "The `id` of the node or device, or the `name` of the node",
        "3",
    ),
    ("file", "The `id` of an uploaded file", "4711"),
    ("name", "An API key", "portal"),
    ("webhook", "The `id` of a webhook", "1048640"),
    (
        "component",
        "An external component, by name or by domain",
        "irc",
    ),
    ("domain", "The domain of another server", "partner.example"),
    ("registration", "The `id` of a push registration", "1048702"),
    ("quota", "A quota, as `GET /quotas` lists it", "rooms"),
    ("job", "The `id` of a job", "1048777"),
    (
        "owner",
        "A user, by name or by JID; or the service, by its address",
        "pubsub.example.org",
    ),
    ("node", "A PubSub node", "urn:xmpp:bookmarks:1"),
    ("item", "The `id` of an item", "tea@conference.example.org"),
    ("message", "The `id` of a message", ""),
    ("nick", "The nickname of an occupant", ""),
    ("with", "The other party of the conversation", ""),
    ("silence", "The `id` of a silence", ""),
    ("login", "The `id` of a login token", ""),
];
/// The values of `{affiliation}`. Its other spellings exist only for old clients.
const AFFILIATIONS: [&str; 4] = ["owners", "admins", "members", "outcasts"];

pub(crate) fn path_parameter(name: &str) -> Value {
    let mut schema = match name {
        "affiliation" => json!({ "type": "string", "enum": AFFILIATIONS }),
        _ => json!({ "type": "string", "minLength": 1 }),
    };
    let known = PATH_PARAMETERS.iter().find(|(known, _, _)| *known == name);
    let (_, about, example) = known.unwrap_or(&("", "", ""));
    if !example.is_empty() {
        schema["example"] = json!(example);
    }
    json!({ "name": name, "in": "path", "description": about, "required": true, "schema": schema })
}

pub(crate) fn query_parameter(parameter: &Parameter) -> Value {
    let schema = match parameter.values {
        [] => json!({ "type": parameter.kind }),
        values => json!({ "type": parameter.kind, "enum": values }),
    };
    json!({
        "name": parameter.name,
        "in": "query",
        "description": parameter.about,
        "schema": schema,
    })
}

pub(crate) fn reason(status: u16) -> &'static str {
    StatusCode::from_u16(status)
        .ok()
        .and_then(|status| status.canonical_reason())
        .unwrap_or("Error")
}
