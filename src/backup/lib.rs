//! Continuous backup. The state machine is deterministic, so a base backup and the log entries after it give the exact
//! state at any later index.
//!
//! ```text
//! cluster ── follower ──▶ archive ── replay ──▶ records ──▶ a restore, or an undeletion
//! ```
//!
//! ```text
//! error        why an archive cannot be read or written
//! storage      where an archive is: a directory or an S3 bucket
//! encryption   age, for the files of an archive and for single backups
//! origin       which cluster a single backup is from
//! names        the layout of an archive
//! marker       its id and its version
//! writer       writes its files
//! archive      reads them
//! timeline     the chains of one history, from the names of the files
//! catalog      all histories, and which of them has a point
//! follower     pulls from a cluster, checks the archive, takes base backups and expires chains
//! replay       the state at a point of a chain
//! restoration  the records at that point, from a base that is intact
//! spool        holds records on disk meanwhile
//! undone       what a restore to an earlier point undoes
//! verify       checks all files and chains
//! undelete     finds the moment before each deletion
//! ```
//!
//! Everything here blocks. It runs in commands, never in a node.

mod archive;
mod catalog;
pub mod encryption;
mod error;
mod follower;
mod marker;
mod names;
mod origin;
mod replay;
mod restoration;
mod spool;
mod storage;
#[cfg(test)]
mod tests;
mod timeline;
mod undelete;
mod undone;
mod verify;
mod writer;

pub use archive::Archive;
pub use catalog::{Catalog, Choice, Goal, ListedBase};
pub use error::{ArchiveError, BoxError};
pub use follower::{Cluster, Follower, FollowerOptions};
pub use names::History;
pub use origin::Origin;
pub use restoration::{Records, Restoration, RestoreOptions};
pub use storage::Target;
pub use timeline::Period;
pub use undelete::Undeletions;
pub use undone::undone_by;
pub use verify::{Gap, Verification, verify};
