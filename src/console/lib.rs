//! The web admin console, at `/console/`.
//!
//! Pages are server-rendered HTML and work without JavaScript. The same function renders a value
//! for the page and for its live update.
//!
//! Each module depends only on those below it:
//!
//! ```text
//! server    the request pipeline: routing, dispatch and live updates
//! pages     the pages, in one folder for each section
//! ui        building blocks that the pages share
//! context   the context of one request: viewer, permissions, uploads and errors
//! state     what all requests share on this node
//! assets    the stylesheet, script and icon
//! http      cookies, form fields, security headers and origin checks
//! ```

mod assets;
mod context;
mod http;
mod pages;
mod server;
mod state;
mod ui;

pub use server::router::ConsoleRouter;
pub use state::Console;
