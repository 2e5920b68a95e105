//! What the handler of a list returns: typed rows that are not encoded yet.

use actix_web::http::StatusCode;
use serde_json::{Map, Value};

use super::Answer;
use crate::actions::pages::FieldType;
use crate::rest::entities::{Layout, Row};

/// Receives rows, and returns whether it wants another one.
pub type Visitor<'v> = dyn FnMut(&dyn Row) -> bool + 'v;

/// A list that can be read once, either whole or row by row.
pub trait Rows {
    fn layout(&self) -> Layout;

    /// `None` if the rows have no such field.
    fn field_type(&self, name: &str) -> Option<FieldType>;

    /// Moves to the row after the one with this key. Returns false if the list has no index for it.
    fn seek(&mut self, _key: &str) -> bool {
        false
    }

    /// Visits the next batch of rows. Returns false at the end of the list.
    fn scan(&mut self, visit: &mut Visitor) -> bool;

    /// Whether the list may continue after the rows that the handler has loaded.
    fn is_partial(&self) -> bool {
        false
    }

    /// Encodes the whole list.
    fn into_answer(self: Box<Self>) -> Answer;
}

/// The part of a list that one page needs, for a handler that loads its rows from disk.
#[derive(Clone, Debug)]
pub struct PageRange {
    /// The key of the last row of the previous page.
    pub after: Option<String>,
    /// `None` if a filter makes the number unknown.
    pub max_rows: Option<usize>,
}

/// The fields of a list that exists only in JSON.
pub type Fields = &'static [(&'static str, FieldType)];

/// A list that exists only in JSON. `key` names its array, unless the body is a bare array.
pub fn json(key: Option<&'static str>, fields: Fields, rows: Vec<Value>) -> Answer {
    let rows = rows.into_iter();
    Answer::List(Box::new(JsonRows { key, fields, rows }))
}

struct JsonRows {
    key: Option<&'static str>,
    fields: Fields,
    rows: std::vec::IntoIter<Value>,
}

impl Rows for JsonRows {
    fn layout(&self) -> Layout {
        Layout::Json { key: self.key }
    }

    fn field_type(&self, name: &str) -> Option<FieldType> {
        let field = self.fields.iter().find(|(own, _)| *own == name);
        field.map(|(_, field_type)| *field_type)
    }

    fn scan(&mut self, visit: &mut Visitor) -> bool {
        !self.rows.all(|row| visit(&row))
    }

    fn into_answer(self: Box<Self>) -> Answer {
        let rows = Value::Array(self.rows.collect());
        let body = match self.key {
            Some(key) => Value::Object(Map::from_iter([(key.to_owned(), rows)])),
            None => rows,
        };
        Answer::json(StatusCode::OK, &body)
    }
}
