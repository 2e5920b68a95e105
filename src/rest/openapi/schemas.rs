//! Derives OpenAPI 3.0 schemas from the types of JSON bodies.

use std::cell::RefCell;

use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{Schema, SchemaGenerator};
use serde_json::{Value, json};

use crate::bodies::JsonType;

/// Collects the schemas that the operations of one document refer to.
///
/// The direction decides what is required: a request may omit a nullable field, and a response
/// always has it.
pub(crate) struct Schemas {
    requests: RefCell<SchemaGenerator>,
    responses: RefCell<SchemaGenerator>,
}

impl Schemas {
    pub(crate) fn new() -> Self {
        let transform = RecursiveTransform(simplify as fn(&mut Schema));
        let settings = SchemaSettings::openapi3().with_transform(transform);
        Self {
            requests: RefCell::new(settings.clone().for_deserialize().into_generator()),
            responses: RefCell::new(settings.for_serialize().into_generator()),
        }
    }

    /// A reference to the schema of a body that Hearth reads.
    pub(crate) fn request(&self, body: JsonType) -> Value {
        body.register(&mut self.requests.borrow_mut()).to_value()
    }

    /// A reference to the schema of a body that Hearth writes.
    pub(crate) fn response(&self, body: JsonType) -> Value {
        body.register(&mut self.responses.borrow_mut()).to_value()
    }

    /// Removes and returns all schemas that have been referred to, by name.
    pub(crate) fn take(&self) -> impl Iterator<Item = (String, Value)> + use<> {
        [&self.requests, &self.responses]
            .map(|generator| generator.borrow_mut().take_definitions(true))
            .into_iter()
            .flatten()
    }
}

/// Rewrites what OpenAPI 3.0 does not allow, or what client generators misread.
fn simplify(schema: &mut Schema) {
    let Some(keywords) = schema.as_object_mut() else {
        return;
    };
    // openapi-typescript makes a field with a default required.
    keywords.remove("default");
    // Generators take an unknown format, such as `uint64`, for 32 bits.
    if keywords.get("type").is_some_and(|kind| kind == "integer") {
        let format = keywords.get("format").and_then(Value::as_str);
        let is_small = matches!(format, Some("uint8" | "uint16" | "int32"));
        let format = if is_small { "int32" } else { "int64" };
        keywords.insert("format".into(), format.into());
    }
    // There are no tuples, so each item may have any of the tuple's types.
    if let Some(Value::Array(items)) = keywords.get("items") {
        let mut items = items.clone();
        items.dedup();
        let items = match items.as_slice() {
            [only] => only.clone(),
            _ => json!({ "anyOf": items }),
        };
        keywords.insert("items".into(), items);
    }
    if let Some(Value::String(description)) = keywords.get_mut("description") {
        *description = description.replace('\n', " ");
    }
}
