//! Benchmarks of a standalone node: the REST API, backups and imports.

pub(crate) mod backup;
pub(crate) mod import;
pub(crate) mod lists;
pub(crate) mod million_users;
pub(crate) mod pagination;
pub(crate) mod reads;
pub(crate) mod user_creation;
pub(crate) mod writes;
