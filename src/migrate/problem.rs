//! Errors in reading a dump. Each message gives the cause and says what to do.

use std::io;

#[derive(Debug, thiserror::Error)]
pub enum DumpError {
    #[error("{0}")]
    Dump(String),
    #[error(transparent)]
    File(#[from] io::Error),
    /// The dump is valid, but the consumer of its lines failed.
    #[error(transparent)]
    Sink(Box<dyn std::error::Error + Send + Sync>),
}

impl DumpError {
    pub fn new(reason: impl Into<String>) -> Self {
        Self::Dump(reason.into())
    }

    /// The dump is truncated.
    pub(crate) fn truncated(location: &str) -> Self {
        Self::Dump(format!(
            "the dump is cut off {location}: check that the disk is not full, and create it again"
        ))
    }

    /// The dump contains something that no dump tool writes.
    pub(crate) fn damaged(reason: &str) -> Self {
        Self::Dump(format!(
            "{reason}, so the dump is damaged: create it again, without the tool's log messages in the file"
        ))
    }
}

pub type Result<T> = std::result::Result<T, DumpError>;
