//! Jabber identifiers (RFC 3920 §3, RFC 7622): `localpart@domain/resource`, always in prepared
//! form.
//!
//! Prepared strings can be compared byte by byte. Deserialising trusts the stored string: it was
//! prepared once, and a newer version must not reject what an older one accepted.

mod bare;
mod full;
mod prep;
#[cfg(test)]
mod tests;
mod text;

pub use bare::BareJid;
pub use full::Jid;
pub use text::{Domain, Localpart, Resource};

/// Why a string is not a valid JID or JID part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadJid {
    /// The text is empty.
    #[error("the JID is empty")]
    Empty,
    /// Nothing before the `@`, or nothing left after preparation.
    #[error("the name before the @ is empty")]
    EmptyLocalpart,
    /// A character that Nodeprep prohibits, or a mixture of writing directions.
    #[error("the name contains a character that is not allowed in a JID")]
    ForbiddenInLocalpart,
    /// More than [`prep::MAX_PART_BYTES`] after preparation.
    #[error("the name is longer than 1023 bytes")]
    LocalpartTooLong,
    /// Nothing after the `@`, or nothing before the `/`.
    #[error("the domain is empty")]
    EmptyDomain,
    /// Neither a domain name (UTS 46, lengths of RFC 1035) nor an IP address.
    #[error("the domain is not a valid domain name")]
    IllegalDomain,
    /// Nothing after the `/`.
    #[error("the resource after the / is empty")]
    EmptyResource,
    /// A character that Resourceprep prohibits.
    #[error("the resource contains a character that is not allowed in a JID")]
    ForbiddenInResource,
    /// More than [`prep::MAX_PART_BYTES`] after preparation.
    #[error("the resource is longer than 1023 bytes")]
    ResourceTooLong,
}
