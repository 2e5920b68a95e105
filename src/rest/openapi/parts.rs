//! Parts of the document that all operations share.

use actix_web::http::StatusCode;
use serde_json::{Value, json};

use crate::routes::{Parameter, ValueType};

pub(crate) fn path_parameter(parameter: &Parameter) -> Value {
    let mut described = describe(parameter, "path");
    described["required"] = true.into();
    if parameter.value_type == ValueType::Text {
        described["schema"]["minLength"] = 1.into();
    }
    described
}

pub(crate) fn query_parameter(parameter: &Parameter) -> Value {
    describe(parameter, "query")
}

fn describe(parameter: &Parameter, location: &str) -> Value {
    let mut schema = match parameter.value_type {
        ValueType::Text | ValueType::List => json!({ "type": "string" }),
        ValueType::OneOf(values) => json!({ "type": "string", "enum": values }),
        ValueType::Integer => json!({ "type": "integer" }),
        ValueType::Boolean => json!({ "type": "boolean" }),
    };
    if let Some(example) = parameter.example {
        schema["example"] = example.into();
    }
    let about = parameter.about.trim_end_matches('.');
    json!({ "name": parameter.name, "in": location, "description": about, "schema": schema })
}

pub(crate) fn reason(status: u16) -> &'static str {
    StatusCode::from_u16(status)
        .ok()
        .and_then(|status| status.canonical_reason())
        .unwrap_or("Error")
}
