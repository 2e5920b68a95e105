//! What the handler of a list returns: typed rows that are not encoded yet.

use hearth_service::pagination::FieldType;

use super::Response;
use crate::entities::{Layout, Row};

/// Receives rows, and returns whether it wants another one.
pub(crate) type Visitor<'v> = dyn FnMut(&dyn Row) -> bool + 'v;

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
    fn into_response(self: Box<Self>) -> Response;
}

/// The part of a list that one page needs, for a handler that loads its rows from disk.
#[derive(Clone, Debug)]
pub struct PageRange {
    /// The key of the last row of the previous page.
    pub after: Option<String>,
    /// `None` if a filter makes the number unknown.
    pub max_rows: Option<usize>,
}
