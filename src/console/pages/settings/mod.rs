//! The Settings section.
//!
//! ```text
//! properties   system properties
//! directory    the LDAP directory
//! ```

pub(crate) mod directory;
pub(crate) mod properties;
