//! Charges the lines of a job to the rate limit of its API key. Lines over the limit wait.

use std::time::Duration;

use hearth_state::{Authority, State};

use super::JobManager;
use crate::Caller;

/// A chunk holds at most this fraction of a key's requests per window.
const CHUNKS_PER_WINDOW: u32 = 32;

/// The maximum number of lines in one chunk of this caller's job. A chunk runs only when all of its
/// lines are charged, so a key with a low rate gets small chunks.
pub(super) fn max_chunk_lines(caller: &Caller, max: usize) -> usize {
    let rate = caller
        .api_key
        .as_ref()
        .and_then(|(_, key)| key.permissions.rate);
    let lines = rate.and_then(|rate| usize::try_from(rate.requests / CHUNKS_PER_WINDOW).ok());
    lines.map_or(max, |lines| lines.clamp(1, max))
}

/// Remembers up to which line one job has been charged.
#[derive(Debug, Default)]
pub(super) struct Pacer {
    charged: u64,
}

impl Pacer {
    /// Charges the lines of the job's next chunk. Returns how long to wait if the limit is reached.
    pub(crate) async fn charge(
        &mut self,
        manager: &JobManager,
        state: &State,
        job: u64,
    ) -> Option<Duration> {
        let (lines, job) = (state.jobs.pending(job).next()?.count, state.jobs.get(job)?);
        let Authority::Key(name) = &job.issuer.authority else {
            return None;
        };
        let key = state.keys.get(name)?;
        self.charged = self.charged.max(job.done);
        while self.charged < job.done + lines {
            if let Some(wait) = manager.api_keys.check_rate_limit(name, key).await {
                return Some(wait);
            }
            self.charged += 1;
        }
        None
    }
}
