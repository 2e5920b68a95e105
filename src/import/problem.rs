//! Why a dump cannot be read. The text names the cause, and what to do.

use std::io;

#[derive(Debug, thiserror::Error)]
pub enum Problem {
    #[error("{0}")]
    Dump(String),
    #[error(transparent)]
    File(#[from] io::Error),
    /// The dump is good, but whoever takes it fails.
    #[error(transparent)]
    Taker(Box<dyn std::error::Error + Send + Sync>),
}

impl Problem {
    pub fn new(why: impl Into<String>) -> Self {
        Self::Dump(why.into())
    }

    /// The dump ends too early.
    pub fn cut(place: &str) -> Self {
        Self::Dump(format!(
            "the dump is cut off {place}: make it again, and look whether the disk was full"
        ))
    }

    /// Something stands in the dump that no tool writes there.
    pub fn damaged(why: &str) -> Self {
        Self::Dump(format!(
            "{why}, so the dump is damaged: make it again, and keep messages of the tool out of it"
        ))
    }
}

pub type Result<T> = std::result::Result<T, Problem>;
