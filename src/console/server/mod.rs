//! The request pipeline of the console: routing, sessions, forms and live updates.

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
