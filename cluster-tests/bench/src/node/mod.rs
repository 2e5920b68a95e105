//! Benchmarks of a standalone node: the REST API, bulk operations and LDAP.

pub(crate) mod backup;
pub(crate) mod change_feed;
pub(crate) mod import;
pub(crate) mod jobs;
pub(crate) mod ldap;
pub(crate) mod lists;
pub(crate) mod million_users;
pub(crate) mod pagination;
pub(crate) mod reads;
pub(crate) mod user_creation;
pub(crate) mod writes;
