//! Builds the OpenAPI schemas of entities, from the descriptions that also drive their
//! serialization.

use serde_json::{Value, json};

use super::field_spec::{FieldSpec, Form};

/// A reference to the schema of the entity `name`.
pub fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

/// An object schema with no properties yet, named `root` in XML. No property is `required`, because
/// requests may omit any of them.
pub(crate) fn object(root: &str, description: &str) -> Value {
    json!({
        "type": "object",
        "description": sentence(description),
        "properties": {},
        "xml": { "name": root },
    })
}

/// A single value.
pub(crate) fn scalar(mut kind: Value, spec: &FieldSpec, description: &str) -> Value {
    kind["description"] = sentence(description).into();
    if spec.form == Form::Attribute {
        kind["xml"] = json!({ "attribute": true });
    }
    kind
}

/// A list. In XML, scalar items take their element name from the list, and entities keep their own.
pub(crate) fn list(mut item: Value, spec: &FieldSpec, description: &str) -> Value {
    if item.get("$ref").is_none() {
        item["xml"] = json!({ "name": spec.item() });
    }
    json!({
        "type": "array",
        "description": sentence(description),
        "items": item,
        "xml": { "name": spec.name, "wrapped": matches!(spec.form, Form::Wrapped(_)) },
    })
}

/// A doc comment as a description: its lines joined, white space around it dropped.
fn sentence(doc: &str) -> String {
    doc.split_whitespace().collect::<Vec<_>>().join(" ")
}
