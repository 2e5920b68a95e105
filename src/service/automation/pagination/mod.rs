//! Filtering, sorting and pagination of lists, shared by the REST API and the console.
//!
//! All pages of a list come from one snapshot of the state, which every node pins for a while. If the
//! snapshot is gone, the list continues after the same item in the newest state.
//!
//! - `field`: the types and values of the fields of a row
//! - `filter`: the filter language
//! - `sort`: sort keys and their collation
//! - `cursor`: where a page ended, and the snapshot that it belongs to
//! - `paginator`: issues cursors and pins their snapshots
//! - `window`, `cache`: sorted rows that are kept for the following pages
//! - `body`: joins encoded rows into a page

mod body;
mod cache;
mod cursor;
mod field;
mod filter;
mod paginator;
mod sort;
mod window;

pub use body::{Envelope, PageBody};
pub use cache::{SortCache, SortedListId};
pub use cursor::Cursor;
pub use field::{FieldError, FieldPath, FieldType, FieldValue};
pub use filter::{Filter, Predicate};
pub(crate) use paginator::Paginator;
pub use sort::{RowOrder, Sort, SortKey};
pub use window::{SortedWindow, WindowBuilder};
