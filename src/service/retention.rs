//! The hourly schedule on which archived messages, files, audit entries and change feed entries
//! expire.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::{self, Timestamp};
use hearth_base::worker::{Next, Worker};
use hearth_state::State;
use hearth_state::messages::MAX_CLOCK_JUMP_MS;

use crate::{Backend, ServiceError};

const RETENTION_INTERVAL: Duration = Duration::from_secs(3600);
/// How far the clock may be ahead of the newest messages and still be trusted.
const MAX_CLOCK_SKEW: Duration = Duration::from_millis(MAX_CLOCK_JUMP_MS.unsigned_abs());

/// Starts a worker on the leader that calls `expire` with the time to measure ages against.
pub(crate) fn schedule<T, R>(
    backend: &Arc<Backend>,
    name: &'static str,
    owner: &Arc<T>,
    expire: fn(Arc<T>, Timestamp) -> R,
) where
    T: Send + Sync + 'static,
    R: Future<Output = Result<Next, ServiceError>> + Send + 'static,
{
    let (reads, started_at) = (Arc::clone(backend), clock::monotonic());
    let worker = Worker::leader_only(name).every(RETENTION_INTERVAL);
    backend.spawn_worker(worker, owner, move |owner| {
        let reads = Arc::clone(&reads);
        async move {
            let uptime = Duration::from_millis(clock::monotonic().abs_diff(started_at));
            // A new leader may not have applied the current retention periods yet.
            let now = capped_now(&*reads.read().await?, uptime);
            Ok(expire(owner, now).await?)
        }
    });
}

/// The time against which ages are measured.
///
/// The clock may be ahead, so the result is capped by the time of the newest messages plus this
/// node's uptime.
fn capped_now(state: &State, uptime: Duration) -> Timestamp {
    match state.messages.times.trusted() {
        Timestamp(0) => Timestamp::now(), // there was no message yet
        trusted => Timestamp::now().min(trusted.later(MAX_CLOCK_SKEW + uptime)),
    }
}
