//! The web admin console, at `/console/`.
//!
//! Pages are server-rendered HTML and work without JavaScript. The same function renders a value
//! for the page and for its live update.
//!
//! ```text
//! server   the request pipeline: routing, logins, permissions, forms and live updates
//! pages    the table of all pages, and one module for each page or resource
//! ui       building blocks that the pages share
//! assets   the stylesheet, script and icon
//! ```

mod assets;
mod pages;
mod server;
mod ui;

pub use server::router::ConsoleRouter;
pub use server::state::Console;
