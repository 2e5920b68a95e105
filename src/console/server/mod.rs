//! The request pipeline of the console.
//!
//! ```text
//! router       applies the same checks to every request, and selects its route
//! dispatch     renders a page or processes its form
//! live         live updates with server-sent events
//! ```

mod dispatch;
mod live;
pub(crate) mod router;
