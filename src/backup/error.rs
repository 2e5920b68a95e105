//! Why an archive cannot be read or written.

use std::fmt::Display;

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
    pub(crate) fn file(path: impl Display, reason: impl Display) -> Self {
        Self::File {
            path: path.to_string(),
            reason: reason.to_string(),
        }
    }
}

pub type BoxError = Box<dyn std::error::Error + Send + Sync>;
