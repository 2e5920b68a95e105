//! How a log entry is applied: commands, their lookups and effects, and the checks around them.

pub(crate) mod authority;
pub(crate) mod collection;
pub(crate) mod command;
pub(crate) mod effect;
pub(crate) mod event;
mod ldap_ownership;
pub(crate) mod lookups;
pub(crate) mod precondition;
pub(crate) mod proposal;
pub(crate) mod refusal;
mod summary;
pub(crate) mod transaction;
