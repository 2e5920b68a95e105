//! The web admin console, at `/console/`.
//!
//! Pages are server-rendered HTML and work without JavaScript. The same function renders a value
//! for the page and for its live update. Modules named after a resource hold its pages; the others
//! are shared infrastructure.

mod assets;
mod pages;
mod server;
mod ui;

pub use server::router::ConsoleRouter;
pub use server::state::Console;
