//! The media types and schemas of request and response bodies.

use serde_json::{Value, json};

use super::reference::Text;
use super::schemas::Schemas;
use crate::bodies::JsonType;
use crate::bodies::changes::{ChangeBatch, ChangesLostError, StreamData};
use crate::bodies::import::ImportLine;
use crate::bodies::jobs::JobLineFields;
use crate::entities::{self, Entity, ErrorBody};
use crate::routes::{Gives, Takes};

/// Names the schema of each line or event in a stream, for which OpenAPI 3.0 has no keyword.
const ITEM_SCHEMA: &str = "x-itemSchema";

pub fn request(schemas: &Schemas, takes: Takes, text: Option<&Text>) -> Option<Value> {
    let string = json!({ "type": "string" });
    Some(match takes {
        Takes::Nothing => return None,
        Takes::Entity(name) | Takes::Bulk(name) => entity(name),
        Takes::Vcard => vcard(),
        Takes::Json { body, .. } => {
            let mut content = json_only(schemas.request(body));
            if let Some(example) = text.and_then(|text| text.example.as_ref()) {
                content["application/json"]["example"] = example.clone();
            }
            content
        }
        Takes::Table => {
            let example = "username,name,password,groups\nmaren,Maren Vogt,s3cret-9,Night Shift\n";
            json!({ "text/csv": { "schema": string, "example": example } })
        }
        Takes::Upload => {
            let line = r#"{"method":"PUT","path":"users/mira","body":{"name":"Mira Vogt"}}"#;
            let mut lines = stream(schemas.request(JsonType::of::<JobLineFields>()));
            lines["example"] = format!("{line}\n").into();
            json!({ "application/x-ndjson": lines, "text/csv": { "schema": string } })
        }
        Takes::Lines => {
            let lines = stream(schemas.request(JsonType::of::<ImportLine>()));
            json!({ "application/x-ndjson": lines })
        }
    })
}

pub fn success(schemas: &Schemas, gives: Gives) -> Option<Value> {
    Some(match gives {
        Gives::Nothing => return None,
        Gives::Entity(name) => entity(name),
        Gives::Vcard => vcard(),
        Gives::Json(body) => json_only(schemas.response(body)),
        Gives::Changes => {
            let mut content = json_only(schemas.response(JsonType::of::<ChangeBatch>()));
            content["text/event-stream"] = stream(schemas.response(JsonType::of::<StreamData>()));
            content
        }
        Gives::Download => {
            let schema = json!({ "type": "string", "format": "binary" });
            json!({ "application/octet-stream": { "schema": schema } })
        }
    })
}

pub fn error(schemas: &Schemas, gives: Gives, status: u16) -> Value {
    match (gives, status) {
        (Gives::Changes, 410) => json_only(schemas.response(JsonType::of::<ChangesLostError>())),
        _ => entity(ErrorBody::NAME),
    }
}

pub fn json_only(schema: Value) -> Value {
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
