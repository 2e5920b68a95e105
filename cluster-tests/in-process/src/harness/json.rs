//! Shorthands for JSON values, which fail the test if a value has another type.

use serde_json::Value;

pub(crate) trait Json {
    #[track_caller]
    fn str(&self) -> &str;

    #[track_caller]
    fn items(&self) -> &[Value];

    /// An array with this field of each item.
    #[track_caller]
    fn each(&self, field: &str) -> Value {
        let field = |item: &Value| item.get(field).expect(field).clone();
        self.items().iter().map(field).collect()
    }

    /// This object with more or other fields.
    #[track_caller]
    fn with(&self, fields: Value) -> Value;
}

impl Json for Value {
    fn str(&self) -> &str {
        let Self::String(text) = self else {
            panic!("not a string: {self}")
        };
        text
    }

    fn items(&self) -> &[Value] {
        let Self::Array(items) = self else {
            panic!("not an array: {self}")
        };
        items
    }

    fn with(&self, fields: Value) -> Value {
        let mut object = self.as_object().unwrap().clone();
        object.extend(fields.as_object().unwrap().clone());
        object.into()
    }
}
