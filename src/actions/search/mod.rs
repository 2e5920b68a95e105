//! Searches by clients: for people, and for rooms that everybody may find.

mod people;
mod rooms;

use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::{Service, ServiceError};
use crate::state::State;

pub use people::{Condition, Field, PeopleSearch, fields, people_service};
pub use rooms::{RoomSearch, offers_rooms};

/// How many searches run at once. Each looks at everybody, or at all rooms.
const AT_ONCE: usize = 2;
/// How long one waits for others.
const PATIENCE: Duration = Duration::from_secs(10);

static SEARCHES: Semaphore = Semaphore::const_new(AT_ONCE);

impl Service {
    /// Searches the newest state, on a thread of its own.
    ///
    /// # Errors
    /// [`ServiceError::Overloaded`] if too many others search, or the cluster cannot answer.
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
