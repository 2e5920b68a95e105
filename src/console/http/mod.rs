//! HTTP helpers that depend on nothing else in the console.
//!
//! ```text
//! cookies   the console's cookies, and signatures made with the login token
//! fields    URL-encoded query and form fields
//! draft     the fields of a form whose login has ended
//! headers   security headers and redirects
//! origin    the client of a request; host and origin checks
//! ```

pub(crate) mod cookies;
pub(crate) mod draft;
pub(crate) mod fields;
pub(crate) mod headers;
pub(crate) mod origin;
