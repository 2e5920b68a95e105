//! Continuous backup. The state machine is deterministic, so a base backup and the log entries after it give the exact
//! state at any later index.
//!
//! ```text
//! cluster ── follower ──▶ archive ── replay ──▶ records ──▶ a restore, or an undeletion
//! ```
//!
//! ```text
//! storage      where an archive is: a directory or an S3 bucket
//! encryption   age, for the files of an archive and for single backups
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
mod follower;
mod marker;
mod names;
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

use std::fmt::Display;

pub use archive::Archive;
pub use catalog::{Catalog, Choice, Goal, ListedBase};
pub use follower::{Cluster, Follower, FollowerOptions};
pub use names::History;
pub use restoration::{Records, Restoration, RestoreOptions};
pub use storage::Target;
pub use timeline::Period;
pub use undelete::Undeletions;
pub use undone::undone_by;
pub use verify::{Gap, Verification, verify};

#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// The target does not answer as it should, which says nothing about its files.
    #[error("{0}")]
    Unavailable(String),
    /// A file is missing or corrupt, or cannot be written.
    #[error("{path}: {reason}")]
    File { path: String, reason: String },
    /// The archive cannot restore the point that was asked for.
    #[error("{0}")]
    Unreachable(String),
    /// The archive is encrypted, and there is no key.
    #[error("{0}")]
    Keys(String),
    /// Several clusters fit.
    #[error("{0}; choose one with --cluster")]
    Ambiguous(String),
    #[error("cannot use a temporary file: {0}")]
    Temporary(std::io::Error),
}

impl ArchiveError {
    fn file(path: impl Display, reason: impl Display) -> Self {
        Self::File {
            path: path.to_string(),
            reason: reason.to_string(),
        }
    }
}

pub type BoxError = Box<dyn std::error::Error + Send + Sync>;
