//! The request pipeline of the console.
//!
//! ```text
//! router       applies the same checks to every request, and selects its route
//! page_table   all pages, with their handlers
//! dispatch     renders a page or processes its form
//! live         live updates with server-sent events
//! ```

mod dispatch;
mod live;
mod page_table;
pub(crate) mod router;
