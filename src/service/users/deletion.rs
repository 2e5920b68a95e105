//! Finishes the deletion of large accounts, one log entry at a time.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::worker::{Next, Worker};
use hearth_state::{Command, cleanups};

use crate::{Service, ServiceError};

const INTERVAL: Duration = Duration::from_secs(1);

/// Starts the leader's cleanup worker, which takes over if the node that deleted an account has
/// died, or if a job deleted it.
pub fn start_worker(service: &Arc<Service>) {
    let worker = Worker::leader_only("user-cleanup").every(INTERVAL);
    let owner = Arc::clone(service);
    service.workers().spawn(worker, move || {
        let service = Arc::clone(&owner);
        async move {
            service.finish_cleanups().await?;
            Ok(Next::Idle)
        }
    });
}

impl Service {
    /// Removes the remaining data of deleted accounts.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub(crate) async fn finish_cleanups(&self) -> Result<(), ServiceError> {
        while let Some(account) = self.local().cleanups.next().cloned() {
            let next = Command::Cleanups(cleanups::Command::Continue(account));
            self.execute_untracked(next).await?;
        }
        Ok(())
    }
}
