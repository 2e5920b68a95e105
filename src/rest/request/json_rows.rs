//! Lists that exist only in JSON. The types of their fields come from the schema of their rows.

use std::cell::LazyCell;

use actix_web::http::StatusCode;
use hearth_service::pagination::FieldType;
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::rows::{Rows, Visitor};
use super::{Reply, Response};
use crate::bodies::{JsonList, JsonType};
use crate::entities::Layout;
use crate::error::Result;
use crate::routes::ResponseKind;

/// A list in JSON that can be paginated.
pub(crate) struct JsonListing<L>(pub L);

impl<L: JsonList + JsonSchema> Reply for JsonListing<L> {
    const BODY: ResponseKind = ResponseKind::Json(JsonType::of::<L>());
    const IS_LIST: bool = true;

    fn into_response(self) -> Result<Response> {
        Ok(Response::List(Box::new(JsonRows {
            key: L::KEY,
            schema: LazyCell::new(schema::<L::Row> as fn() -> Value),
            rows: Box::new(self.0.into_rows().into_iter().map(to_value::<L::Row>)),
        })))
    }
}

fn to_value<T: Serialize>(row: T) -> Value {
    json!(row)
}

fn schema<T: JsonSchema>() -> Value {
    let settings =
        SchemaSettings::draft2020_12().with(|settings| settings.inline_subschemas = true);
    settings
        .into_generator()
        .into_root_schema_for::<T>()
        .to_value()
}

struct JsonRows {
    key: Option<&'static str>,
    schema: LazyCell<Value>,
    rows: Box<dyn Iterator<Item = Value>>,
}

impl Rows for JsonRows {
    fn layout(&self) -> Layout {
        Layout::Json { key: self.key }
    }

    fn field_type(&self, name: &str) -> Option<FieldType> {
        let field = self.schema["properties"].get(name)?;
        // An optional field has a list of types, of which the second is null.
        let json_type = field["type"].get(0).unwrap_or(&field["type"]);
        Some(match json_type.as_str() {
            Some("boolean") => FieldType::Boolean,
            // As in Openfire's entities, a number with such a name is a date in milliseconds.
            Some("integer") if name.ends_with("Time") || name.ends_with("Date") => {
                FieldType::UnixMillis
            }
            Some("integer") => FieldType::Integer,
            Some("array") => FieldType::TextList,
            Some("object") => FieldType::Object,
            _ if field["format"] == "date-time" => FieldType::IsoDate,
            _ => FieldType::Text,
        })
    }

    fn scan(&mut self, visit: &mut Visitor) -> bool {
        const BATCH: usize = 256;
        for _ in 0..BATCH {
            match self.rows.next() {
                None => return false,
                Some(row) if !visit(&row) => break,
                Some(_) => {}
            }
        }
        true
    }

    fn into_response(self: Box<Self>) -> Response {
        let rows = Value::Array(self.rows.collect());
        let body = match self.key {
            Some(key) => Value::Object(Map::from_iter([(key.to_owned(), rows)])),
            None => rows,
        };
        Response::json(StatusCode::OK, &body)
    }
}
