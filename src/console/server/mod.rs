//! The request pipeline of the console: routing, sessions, forms and live updates.
//!
//! ```text
//! router, dispatch           check every request, then render its page or process its form
//! origin, headers, cookies   host and origin checks, security headers, cookies
//! permission                 which pages and forms a delegated administrator can use
//! request                    the context of a request by a logged-in user
//! fields, multipart          URL-encoded fields; file uploads
//! edit_conflict              optimistic concurrency for forms
//! live                       live updates with server-sent events
//! state, history             the console's per-node state; statistics for the charts
//! ```

pub(crate) mod cookies;
mod dispatch;
pub(crate) mod edit_conflict;
pub(crate) mod fields;
pub(crate) mod headers;
pub(crate) mod history;
mod live;
pub(crate) mod multipart;
pub(crate) mod origin;
pub(crate) mod permission;
pub(crate) mod request;
pub(crate) mod router;
pub(crate) mod state;
