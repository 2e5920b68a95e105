//! User search (XEP-0055) and search for public rooms (XEP-0433).

mod rooms;
mod users;

use std::sync::Arc;
use std::time::Duration;

use hearth_state::State;
pub use rooms::{RoomSearch, is_room_search_enabled};
use tokio::sync::Semaphore;
use tokio::time::timeout;
pub use users::{Condition, UserSearch, fields};

use crate::common::blocking;
pub use crate::common::properties::search_field::Field;
use crate::{Backend, ServiceError};

/// The maximum number of concurrent searches. Each scans all users or all rooms.
const CONCURRENT_SEARCHES: usize = 2;
/// How long a search waits for a permit.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(10);

static SEARCHES: Semaphore = Semaphore::const_new(CONCURRENT_SEARCHES);

/// Runs searches for users and rooms.
pub struct SearchRunner {
    backend: Arc<Backend>,
}

impl SearchRunner {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
        })
    }

    /// Runs a search on the latest state, on a blocking thread.
    ///
    /// # Errors
    /// [`ServiceError::Overloaded`] if too many searches are running, or the cluster is
    /// unavailable.
    pub async fn run<T: Send + 'static>(
        &self,
        search: impl FnOnce(&State) -> T + Send + 'static,
    ) -> Result<T, ServiceError> {
        let permit = timeout(QUEUE_TIMEOUT, SEARCHES.acquire()).await;
        let permit = permit.map_err(|_| ServiceError::Overloaded)?;
        let permit = permit.map_err(ServiceError::internal)?;
        let state = self.backend.read().await?;
        blocking::run(permit, move || search(&state)).await
    }
}
