//! A node's local storage: the key-value engine under the Raft log, the on-disk tables, and
//! uploaded files.
//!
//! The tables hold data that the replicated state refers to but does not keep in memory: audit
//! entries, archived messages, PubSub payloads and the change feed.
//!
//! ```text
//! engine                   the ordered key-value store, on disk or in memory; sled under the log
//! segments                 the files of the tables
//! migration                moves the tables of an older store from sled to segments
//! writer                   the single thread that writes to the engine, with group commit
//! tables                   reads and writes of the tables
//! checked                  compares the tables with the records that the state requires
//! append_map, overlay      the in-memory map for records on their way to the engine, and reads of both
//! index, index_keys        the archive (MAM) index, and the keys that are stored with a message
//! expiry, expired_ranges   delete old records, and track those that may still be on disk
//! erasure                  deletes erased messages
//! sweeper                  garbage collection of PubSub payloads
//! deletion, throttle       throttled deletion of key ranges; throttling of background work
//! files                    content-addressed storage of uploaded files
//! file_ownership           keeps the files of a data directory owned by its owner
//! testing                  test support for this crate and the crates above it
//! ```

mod append_map;
pub mod checked;
pub mod deletion;
pub mod engine;
pub mod erasure;
pub mod expired_ranges;
pub mod expiry;
pub mod file_ownership;
pub mod files;
pub mod index;
pub mod index_keys;
mod migration;
mod overlay;
pub mod segments;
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
