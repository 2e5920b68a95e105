//! The media types and schemas of request and response bodies.

use serde_json::{Value, json};

use super::schemas::Schemas;
use crate::bodies::JsonType;
use crate::bodies::changes::ChangesLostError;
use crate::bodies::import::ImportLine;
use crate::bodies::jobs::JobLineFields;
use crate::bodies::manifest::ManifestFailure;
use crate::entities::{self, Entity, ErrorBody};
use crate::routes::{Endpoint, RequestKind, ResponseKind};

/// Names the schema of each line or event in a stream, for which OpenAPI 3.0 has no keyword.
const ITEM_SCHEMA: &str = "x-itemSchema";

pub(crate) fn request(
    schemas: &Schemas,
    takes: RequestKind,
    example: Option<Value>,
) -> Option<Value> {
    let string = json!({ "type": "string" });
    Some(match takes {
        RequestKind::Nothing => return None,
        RequestKind::Entity(name) | RequestKind::Bulk(name) => entity(name),
        RequestKind::Vcard => vcard(),
        RequestKind::Json { body, .. } => {
            let mut content = json_only(schemas.request(body));
            if let Some(example) = example {
                content["application/json"]["example"] = example;
            }
            content
        }
        RequestKind::Table => {
            let example = "username,name,password,groups\nmaren,Maren Vogt,s3cret-9,Night Shift\n";
            json!({ "text/csv": { "schema": string, "example": example } })
        }
        RequestKind::Upload => {
            let line = r#"{"method":"PUT","path":"users/mira","body":{"name":"Mira Vogt"}}"#;
            let mut lines = stream(schemas.request(JsonType::of::<JobLineFields>()));
            lines["example"] = format!("{line}\n").into();
            json!({ "application/x-ndjson": lines, "text/csv": { "schema": string } })
        }
        RequestKind::File => {
            json!({ "application/octet-stream": { "schema": { "type": "string", "format": "binary" } } })
        }
        RequestKind::Lines => {
            let lines = stream(schemas.request(JsonType::of::<ImportLine>()));
            json!({ "application/x-ndjson": lines })
        }
    })
}

pub(crate) fn success(schemas: &Schemas, gives: ResponseKind) -> Option<Value> {
    Some(match gives {
        ResponseKind::Nothing => return None,
        ResponseKind::Entity(name) => entity(name),
        ResponseKind::Vcard => vcard(),
        ResponseKind::Json(body) => json_only(schemas.response(body)),
        ResponseKind::Feed { batch, data } => {
            let mut content = json_only(schemas.response(batch));
            content["text/event-stream"] = stream(schemas.response(data));
            content
        }
        ResponseKind::Download => {
            let schema = json!({ "type": "string", "format": "binary" });
            json!({ "application/octet-stream": { "schema": schema } })
        }
    })
}

pub(crate) fn error(schemas: &Schemas, endpoint: &Endpoint, status: u16) -> Value {
    match (endpoint.gives, status) {
        (ResponseKind::Feed { .. }, 410) => {
            json_only(schemas.response(JsonType::of::<ChangesLostError>()))
        }
        (_, 400..500) if endpoint.has_item_errors => {
            let mut content = entity(ErrorBody::NAME);
            content["application/json"]["schema"] =
                schemas.response(JsonType::of::<ManifestFailure>());
            content
        }
        _ => entity(ErrorBody::NAME),
    }
}

pub(crate) fn json_only(schema: Value) -> Value {
    let mut content = json!({});
    content["application/json"]["schema"] = schema;
    content
}

fn stream(item: Value) -> Value {
    let mut media = json!({ "schema": { "type": "string" } });
    media[ITEM_SCHEMA] = item;
    media
}

/// An entity in both formats.
fn entity(name: &str) -> Value {
    let schema = json!({ "schema": entities::reference(name) });
    json!({ "application/json": schema, "application/xml": schema })
}

fn vcard() -> Value {
    json!({ "application/xml": {
        "schema": { "type": "string", "description": "A vCard (XEP-0054)" },
        "example": "<vCard xmlns=\"vcard-temp\"><FN>Mira Holt</FN></vCard>",
    } })
}
