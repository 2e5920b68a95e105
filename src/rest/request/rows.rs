//! What the handler of a list returns: typed rows that are not encoded yet.

use hearth_base::scopes::Scope;
use hearth_service::pagination::FieldType;

use super::{Call, Response};
use crate::entities::{Layout, Row};
use crate::error::{ErrorKind, Result};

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
    /// The fields of `filter` and `sort`.
    pub compared_fields: Vec<String>,
}

impl Call {
    /// Refuses a filter or a sort order on `hidden` fields, which need `scope`. They would count as absent in every row.
    pub(crate) fn refuse_comparisons(&self, hidden: &[&str], scope: Scope) -> Result<()> {
        let mut compared = self.page.iter().flat_map(|page| &page.compared_fields);
        let Some(field) = compared.find(|field| hidden.contains(&field.as_str())) else {
            return Ok(());
        };

        let message = format!("A filter or a sort order on {field} needs the scope {scope}");
        Err(ErrorKind::Forbidden.with(message, field))
    }
}
