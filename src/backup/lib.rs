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
//! archive      reads and writes its files
//! catalog      which chains it has, from the names of its files
//! follower     pulls from a cluster, takes base backups and expires chains
//! replay       the state and the records at a point of a chain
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
mod names;
mod replay;
mod spool;
mod storage;
#[cfg(test)]
mod tests;
mod undelete;
mod undone;
mod verify;

use std::fmt::Display;

pub use archive::Archive;
pub use catalog::{Catalog, Goal, Period};
pub use follower::{Cluster, Follower, FollowerOptions};
pub use replay::{Restoration, Shortfall};
pub use storage::Target;
pub use undelete::Undeletions;
pub use undone::undone_by;
pub use verify::{Gap, Verification, verify};

#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// The target cannot be read or written, or a file is missing or corrupt.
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
