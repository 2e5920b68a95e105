//! Benchmarks of a standalone node: the REST API, bulk operations and LDAP.

pub mod backup;
pub mod change_feed;
pub mod import;
pub mod jobs;
pub mod ldap;
pub mod lists;
pub mod million_users;
pub mod pagination;
pub mod reads;
pub mod user_creation;
pub mod writes;
