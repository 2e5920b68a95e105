//! Backups: all replicated data at one log index, as a single byte stream.
//!
//! A backup has the same content as the snapshot that a joining node receives, but its tables end
//! where the state ends: later records would make no sense in a restored cluster.
//!
//! ```text
//! state and tables ── source ──▶ bytes ── reader ──▶ records ── restore ──▶ a new data directory
//! ```
//!
//! [`format`](mod@format) describes the bytes. A backup and the later [log](LogBatch) entries give any later state.

mod blocks;
mod format;
mod log;
mod reader;
pub mod restore;
mod source;
mod stream;

use std::io;

pub use format::{BackupHeader, BackupWriter, Record};
use hearth_state::Table;
pub use log::{LogBatch, LogReader};
pub use reader::BackupReader;
pub use restore::{RestoreError, RestorePoint, check_destination, restore};
pub use source::Backups;

/// The tables that a backup has. A restore ends all cursors of the change feed.
pub const TABLES: [Table; 3] = [Table::Audit, Table::Archive, Table::Payloads];

/// Why a backup cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("this is not a backup, or its header is damaged")]
    NotABackup,
    #[error("the backup is truncated")]
    Truncated,
    /// The corruption is before this byte offset.
    #[error("the backup is damaged somewhere before byte {0}")]
    Damaged(u64),
    /// A part is readable but inconsistent with the rest.
    #[error("the backup is damaged: {0}")]
    Inconsistent(String),
    #[error(
        "the backup comes from release {0}, whose format this release ({this}) does not know; use that release or a newer one",
        this = hearth_base::version::VERSION
    )]
    NewerFormat(String),
    #[error(transparent)]
    Unreadable(#[from] io::Error),
}
