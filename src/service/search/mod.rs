//! User search (XEP-0055) and search for public rooms (XEP-0433).

mod rooms;
mod users;

use std::time::Duration;

use hearth_state::State;
pub use rooms::{RoomSearch, offers_rooms};
use tokio::sync::Semaphore;
use tokio::time::timeout;
pub use users::{Condition, Field, PeopleSearch, fields, people_service};

use super::{Service, ServiceError};

/// The maximum number of concurrent searches. Each scans all users or all rooms.
const AT_ONCE: usize = 2;
/// How long a search waits for a permit.
const PATIENCE: Duration = Duration::from_secs(10);

static SEARCHES: Semaphore = Semaphore::const_new(AT_ONCE);

impl Service {
    /// Runs a search on the latest state, on a blocking thread.
    ///
    /// # Errors
    /// [`ServiceError::Overloaded`] if too many searches are running, or the cluster is
    /// unavailable.
    pub async fn run_search<T: Send + 'static>(
        &self,
        search: impl FnOnce(&State) -> T + Send + 'static,
    ) -> Result<T, ServiceError> {
        let place = timeout(PATIENCE, SEARCHES.acquire()).await;
        let place = place.map_err(|_| ServiceError::Overloaded)?;
        let _place = place.map_err(ServiceError::internal)?;
        let state = self.read().await?;
        let found = tokio::task::spawn_blocking(move || search(&state)).await;
        found.map_err(ServiceError::internal)
    }
}
