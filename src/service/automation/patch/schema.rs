//! The JSON Schema of a patch, and the check of a patch against it.
//!
//! serde would refuse the merged document too, but could name neither the field nor a similar one.

use std::collections::BTreeMap;
use std::sync::Arc;

use hearth_base::sync::Mutex;
use schemars::generate::SchemaSettings;
use schemars::{Schema, SchemaGenerator};
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::Document;
use crate::Invalid;
use crate::common::suggestion::did_you_mean;

/// The schema of a document's patches, without references.
pub fn patch_schema<D: Document>() -> Arc<Value> {
    static BY_NAME: Mutex<BTreeMap<&str, Arc<Value>>> = Mutex::new(BTreeMap::new());

    let derive = || {
        let settings = SchemaSettings::default().with(|settings| settings.inline_subschemas = true);
        Arc::new(derive::<D>(&mut settings.into_generator()).to_value())
    };
    Arc::clone(BY_NAME.lock().entry(D::PATCH_NAME).or_insert_with(derive))
}

pub(super) fn derive<D: Document>(generator: &mut SchemaGenerator) -> Schema {
    let mut schema = D::json_schema(generator);
    if let Some(keywords) = schema.as_object_mut() {
        relax(keywords);
    }
    schema
}

/// Turns the schema of an object into that of its patches: nothing is required, and `null` removes an entry or empties a
/// list. A boolean or a number stays non-null, because `null` would silently reset it, and so could open a room.
fn relax(object: &mut Map<String, Value>) {
    object.remove("required");

    if let Some(entry) = object
        .get_mut("additionalProperties")
        .filter(|entry| entry.is_object())
    {
        allow_null(entry);
    }

    let fields = object.get_mut("properties").and_then(Value::as_object_mut);
    for field in fields.into_iter().flat_map(Map::values_mut) {
        if matches!(field["type"].as_str(), Some("object" | "array")) {
            allow_null(field);
        }
        if let Some(keywords) = field.as_object_mut() {
            relax(keywords);
        }
    }
}

fn allow_null(schema: &mut Value) {
    schema["type"] = json!([json_type(schema), "null"]);
    if let Some(values) = schema.get_mut("enum").and_then(Value::as_array_mut) {
        values.push(Value::Null);
    }
}

/// The type of a schema, apart from `null`.
pub fn json_type(schema: &Value) -> &str {
    let types = &schema["type"];
    types.get(0).unwrap_or(types).as_str().unwrap_or_default()
}

/// The schema of a field or an entry of an object.
pub fn member_schema<'s>(object: &'s Value, name: &str) -> Option<&'s Value> {
    let entry = object
        .get("additionalProperties")
        .filter(|entry| entry.is_object());
    object["properties"].get(name).or(entry)
}

/// # Errors
/// [`Invalid::Field`], for the first value that the schema does not allow. It quotes no free text, which may be a secret.
pub(super) fn check(schema: &Value, value: &Value) -> Result<(), Invalid> {
    let problem = match (json_type(schema), value) {
        (_, Value::Null) if schema["type"].is_array() => None,
        ("boolean", Value::Bool(_)) => None,
        ("string", Value::String(text)) => text_problem(schema, text),
        ("integer", Value::Number(number))
            if number.as_u64().is_some_and(|n| u32::try_from(n).is_ok()) =>
        {
            None
        }
        ("array", Value::Array(items)) => {
            return items
                .iter()
                .try_for_each(|item| check(&schema["items"], item));
        }
        ("object", Value::Object(members)) => return check_members(schema, members),
        _ => Some(format!("must be {}", expectation(schema))),
    };

    problem.map_or(Ok(()), |problem| Err(Invalid::field([""; 0], problem)))
}

fn check_members(schema: &Value, members: &Map<String, Value>) -> Result<(), Invalid> {
    for (name, value) in members {
        let Some(member) = member_schema(schema, name) else {
            let fields = schema["properties"]
                .as_object()
                .into_iter()
                .flat_map(Map::keys);
            let fields = Vec::from_iter(fields.map(String::as_str));
            let advice = match did_you_mean(name, &fields) {
                none if none.is_empty() => format!("; the fields are {}", fields.join(", ")),
                suggestion => suggestion,
            };
            return Err(Invalid::field(
                [name],
                format!("is not a known field{advice}"),
            ));
        };
        check(member, value).map_err(|invalid| invalid.within(name))?;
    }
    Ok(())
}

fn text_problem(schema: &Value, text: &str) -> Option<String> {
    let values = allowed_values(schema);
    if !values.is_empty() && !values.contains(&text) {
        let advice = match did_you_mean(text, &values) {
            none if none.is_empty() => format!("; use {}", expectation(schema)),
            suggestion => suggestion,
        };
        return Some(format!("cannot be {text:?}{advice}"));
    }

    if schema["format"] == "date-time" && chrono::DateTime::parse_from_rfc3339(text).is_err() {
        return Some("must be a date, such as 2027-03-01T00:00:00Z, or null".to_owned());
    }

    let max = schema["maxLength"].as_u64()?;
    (text.chars().count() as u64 > max).then(|| format!("is longer than {max} characters"))
}

fn allowed_values(schema: &Value) -> Vec<&str> {
    let values = schema["enum"].as_array().into_iter().flatten();
    values.filter_map(Value::as_str).collect()
}

fn expectation(schema: &Value) -> String {
    let values = allowed_values(schema);
    if !values.is_empty() {
        return format!("one of {}", values.join(", "));
    }

    let text = match json_type(schema) {
        "boolean" => "true or false",
        "integer" => "a whole number from 0 to 4294967295",
        "array" => "a list",
        "object" if schema.get("properties").is_none() => "an object with names as its keys",
        "object" => "an object",
        _ => "a string",
    };
    text.to_owned()
}

/// The schema of a list whose items are among `values`.
pub(super) fn list_of(values: impl IntoIterator<Item = impl Serialize>) -> Schema {
    let values = Vec::from_iter(values);
    schemars::json_schema!({ "type": "array", "items": { "type": "string", "enum": values } })
}
