//! Renders the schemas of request and response bodies.

use serde_json::Value;

use super::json::{items, members, referenced, text};
use crate::manual::markdown::{code, link, paragraph, sentence, table};

fn alternatives(schema: &Value) -> impl Iterator<Item = &Value> {
    items(&schema["oneOf"])
        .iter()
        .chain(items(&schema["anyOf"]))
}

/// The type in words. Named schemas link to `page`.
pub(super) fn type_name(schema: &Value, page: &str) -> String {
    if let Some(name) = referenced(schema) {
        return link(page, name);
    }
    let values = items(&schema["enum"])
        .iter()
        .filter_map(Value::as_str)
        .map(code);
    let types = alternatives(schema).map(|alternative| type_name(alternative, page));
    let mut names: Vec<String> = values.chain(types).collect();
    names.dedup();
    if names.is_empty() {
        let values = &schema["additionalProperties"];
        names.push(match text(&schema["type"]) {
            "array" => format!("array of {}", element_name(&schema["items"], page)),
            "object" if values.is_object() => format!("map of {}", element_name(values, page)),
            "" => "any".to_owned(),
            name => name.to_owned(),
        });
    }
    if schema["nullable"] == true {
        names.push("null".to_owned());
    }
    names.join(" or ")
}

/// Alternatives are in parentheses, which tells them from those of the array or the map itself.
fn element_name(schema: &Value, page: &str) -> String {
    match type_name(schema, page) {
        name if name.contains(" or ") => format!("({name})"),
        name => name,
    }
}

fn meaning(name: &str, field: &Value) -> String {
    let mut meaning = sentence(text(&field["description"]));
    let xml = &field["xml"];
    let element = xml["name"].as_str().unwrap_or(name);
    let item = field["items"]["xml"]["name"].as_str().unwrap_or(element);
    if xml["attribute"] == true {
        meaning += &format!(" In XML: the attribute `{element}`.");
    } else if xml["wrapped"] == true {
        meaning += &format!(" In XML: `<{item}>` in `<{element}>`.");
    } else if item != name {
        meaning += &format!(" In XML: `<{item}>`.");
    }
    meaning
}

/// A row for each field. The fields of an unnamed object follow it, as `outer.inner`.
fn field_rows(schema: &Value, prefix: &str, is_alternative: bool) -> Vec<[String; 3]> {
    let mut rows = Vec::new();
    for (name, field) in members(&schema["properties"]) {
        let (mut kind, mut meaning) = (type_name(field, ""), meaning(name, field));
        if is_alternative {
            kind += ", alternative";
            if meaning.is_empty() {
                meaning = sentence(text(&schema["description"]));
            }
        } else if items(&schema["required"]).contains(&name.into()) {
            kind += ", required";
        }
        rows.push([format!("`{prefix}{name}`"), kind, meaning]);
        rows.extend(field_rows(field, &format!("{prefix}{name}."), false));
    }
    if let Some(item) = schema.get("items") {
        let prefix = format!("{}[].", prefix.trim_end_matches('.'));
        rows.extend(field_rows(item, &prefix, false));
    }
    rows.extend(alternatives(schema).flat_map(|alternative| field_rows(alternative, prefix, true)));
    rows
}

/// A JSON block with the examples of the fields, if they have any.
fn example(schema: &Value) -> String {
    let fields = members(&schema["properties"]).into_iter();
    let lines: Vec<String> = fields
        .filter_map(|(name, field)| Some(format!("  \"{name}\": {}", field.get("example")?)))
        .collect();
    if lines.is_empty() {
        return String::new();
    }
    format!("```json\n{{\n{}\n}}\n```\n\n", lines.join(",\n"))
}

pub(super) fn render(document: &Value) -> String {
    let mut body = String::new();
    for (name, schema) in members(&document["components"]["schemas"]) {
        body += &format!("## {name}\n\n{}", paragraph(text(&schema["description"])));
        if let Some(element) = schema["xml"]["name"].as_str() {
            body += &format!("The XML element is `<{element}>`.\n\n");
        }
        let rows = field_rows(schema, "", false);
        if rows.is_empty() {
            body += &format!("Type: {}.\n\n", type_name(schema, ""));
        }
        body += &table(["Field", "Type", "Meaning"], rows);
        body += &example(schema);
    }
    body
}
