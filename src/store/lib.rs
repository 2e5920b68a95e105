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

pub use engine::{LedgerReader, Order, Space};
pub use files::{FileStore, NotReceived};
pub use index::{ArchiveIndex, FindByMark};
