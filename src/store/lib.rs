//! x

pub mod deletion;
pub mod engine;
pub mod erasure;
pub mod expired_ranges;
pub mod expiry;
pub mod file_ownership;
pub mod files;
pub mod index;
pub mod index_keys;
pub mod sweeper;
pub mod tables;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;
pub mod throttle;
pub mod writer;

pub use engine::{Keyspace, Order, TableReader};
pub use files::{FileStore, ReceiveError};
pub use index::{ArchiveIndex, FindByIndexKey};
