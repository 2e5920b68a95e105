//! The `hearth` program: the Openfire REST API and an XMPP server, replicated with Raft.
//!
//! ```text
//! cli    the command line: `hearth serve`, offline tools, and a client for the API
//! node   starts the other crates in order, connects them, and stops them
//! otlp   exports traces to an OpenTelemetry collector
//! ```
//!
//! ARCHITECTURE.md describes all crates.

mod cli;
mod node;
mod otlp;

pub use cli::run;
pub use node::{Node, StartError, StartOptions};
