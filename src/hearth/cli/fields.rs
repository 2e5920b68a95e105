//! The fields of a request body, from the schema of its entity or its JSON type.

use std::collections::HashMap;
use std::sync::LazyLock;

use hearth_rest::entities;
use hearth_rest::routes::{Endpoint, RequestKind};
use serde_json::Value;

static ENTITIES: LazyLock<HashMap<&'static str, Value>> = LazyLock::new(|| {
    let all = entities::schemas().into_iter();
    all.chain(entities::own_schemas()).collect()
});

/// A field that is not an object with fields of its own.
#[derive(Debug)]
pub(crate) struct Field {
    /// Its JSON pointer, such as `/rate/requests`, which is also the id of its argument.
    pub id: String,
    pub schema: Value,
}

impl Field {
    /// Its type in JSON Schema, apart from `null`.
    pub(crate) fn json_type(&self) -> &str {
        let types = &self.schema["type"];
        types.get(0).unwrap_or(types).as_str().unwrap_or_default()
    }

    pub(crate) fn is_list(&self) -> bool {
        self.json_type() == "array"
    }

    /// Whether it is the field `id`, or a part of it.
    pub(crate) fn is_within(&self, id: &str) -> bool {
        let rest = self.id.strip_prefix(id);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// Its name, or that of one item if it is a list.
    pub(crate) fn singular_name(&self) -> &str {
        let name = self.id.rsplit('/').next().unwrap_or_default();
        let plural = if name.ends_with("sses") { "es" } else { "s" };
        let singular = name.strip_suffix(plural).filter(|_| self.is_list());
        let element = self.schema["items"]["xml"]["name"].as_str();
        element.or(singular).unwrap_or(name)
    }
}

pub(crate) fn entity_schema(name: &str) -> &'static Value {
    ENTITIES.get(name).unwrap_or(&Value::Null)
}

pub(crate) fn request_fields(endpoint: &Endpoint) -> Vec<Field> {
    match endpoint.takes {
        RequestKind::Entity(name) | RequestKind::Bulk(name) => {
            fields_below("", entity_schema(name))
        }
        RequestKind::Json { body, .. } => fields_below("", &body.schema()),
        _ => Vec::new(),
    }
}

fn fields_below(pointer: &str, object: &Value) -> Vec<Field> {
    let mut fields = Vec::new();
    for (name, schema) in object["properties"].as_object().into_iter().flatten() {
        let id = format!("{pointer}/{name}");
        match schema.get("properties") {
            Some(_) => fields.extend(fields_below(&id, schema)),
            None => fields.push(Field {
                id,
                schema: schema.clone(),
            }),
        }
    }
    fields
}
