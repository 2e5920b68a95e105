//! Speaks LDAP (RFC 4511) with a directory server: TLS, simple binds, and searches in pages.
//!
//! It is small, so that nothing that a server sends can end the process or fill its memory.

pub mod ber;
mod connection;
mod error;
pub mod filter;
pub mod message;
mod tls;

pub use connection::{Connection, Search, Security, Server};
pub use error::LdapError;
pub use filter::{escape, is_filter};
pub use message::{Entry, Outcome};
pub use tls::trusting;
