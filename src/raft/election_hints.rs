//! Hints from other nodes' vote requests that an election may be needed.
//!
//! If this node refused a candidate because its own log is longer, it may have to stand for
//! election itself.

use std::sync::Arc;

use tokio::sync::watch;

/// Clones share the same hints.
#[derive(Clone, Debug)]
pub struct ElectionHints {
    /// The highest term of a refused candidate.
    refused: Arc<watch::Sender<u64>>,
}

impl Default for ElectionHints {
    fn default() -> Self {
        Self {
            refused: Arc::new(watch::channel(0).0),
        }
    }
}

impl ElectionHints {
    /// Records that a candidate of this term was refused because its log is shorter.
    pub fn candidate_refused(&self, term: u64) {
        self.refused
            .send_if_modified(|newest| std::mem::replace(newest, term.max(*newest)) < term);
    }

    /// The highest term of such a candidate.
    pub fn refused(&self) -> watch::Receiver<u64> {
        self.refused.subscribe()
    }
}
