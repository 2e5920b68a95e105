//! A minimal LDAP client (RFC 4511): TLS, simple binds and paged searches.
//!
//! It is kept small so that no server response can crash the process or exhaust its memory.
//!
//! ```text
//! connection, tls   a connection to a server, and its TLS configuration
//! message, ber      LDAP messages and their encoding
//! filter            search filters (RFC 4515)
//! error             errors, worded for operators
//! ```
//!
//! Directory sync and logins are in `hearth_service::ldap`.

pub mod ber;
mod connection;
mod error;
pub mod filter;
pub mod message;
mod tls;

pub use connection::{Connection, Search, Security, Server};
pub use error::{CertificateProblem, LdapError};
pub use filter::{escape, is_filter};
pub use message::{Entry, Outcome};
pub use tls::tls_config;
