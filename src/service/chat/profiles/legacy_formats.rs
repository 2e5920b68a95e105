//! Migrates bookmarks and vCard photos from format 1 to PEP, account by account.
//!
//! An account that needs them earlier is migrated on demand: see
//! [`ProfileManager::migrate_to_pep`].

use std::sync::Arc;
use std::time::Duration;

use hearth_base::jid::Localpart;
use hearth_base::worker::{Next, Worker};
use hearth_state::private::Command as Private;
use hearth_state::pubsub::digest;
use hearth_state::vcards::Command as Vcard;
use hearth_state::{Command, State};

use super::bookmarks::BOOKMARK_LIST;
use super::{ProfileManager, bookmark_list};
use crate::ServiceError;
use crate::common::backend::Request;

/// The delay before a migration that has failed is repeated.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// The number of accounts looked up at a time.
const BATCH_SIZE: usize = 100;

/// Starts the worker that runs the migration once. A later leader finds nothing left to migrate.
pub(crate) fn start_migration(manager: &Arc<ProfileManager>) {
    let worker = Worker::leader_only("pep-migration").every(RETRY_INTERVAL);
    manager
        .backend
        .spawn_worker(worker, manager, |manager| async move {
            let moved = manager.migrate_all_to_pep().await?;
            if moved > 0 {
                tracing::info!(moved, "migrated bookmarks and vCard photos to PEP");
            }
            Ok(Next::Done)
        });
}

impl ProfileManager {
    /// Migrates an account's format 1 bookmarks and photo to PEP, unless that is already done.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn migrate_to_pep(&self, user: &Localpart) -> Result<(), ServiceError> {
        let state = self.backend.local();
        for moved in [
            self.migrate_bookmarks(&state, user).await,
            self.migrate_photo(&state, user).await,
        ] {
            match moved {
                // The user changed the data in the meantime, or was deleted.
                Err(ServiceError::Refused(_)) | Ok(()) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    async fn migrate_all_to_pep(self: &Arc<Self>) -> Result<usize, ServiceError> {
        let mut moved = 0;
        let mut after = String::new();
        loop {
            let users = candidates(&self.backend.local(), &after);
            let Some(last) = users.last() else {
                return Ok(moved);
            };
            last.as_str().clone_into(&mut after);
            for user in &users {
                self.migrate_to_pep(user).await?;
                moved += 1;
            }
        }
    }

    /// Migrates the bookmarks that a user stored in format 1 to PEP items.
    async fn migrate_bookmarks(&self, state: &State, user: &Localpart) -> Result<(), ServiceError> {
        let Some(stored) = state.private.get(user, BOOKMARK_LIST) else {
            return Ok(());
        };
        if bookmark_list::split_list(stored).rooms.is_empty() {
            return Ok(());
        }
        let mut split = self.split_bookmarks(state, user, stored);
        split.element.expected = Some(digest(stored));
        let command = Command::Private(Private::SetWithItems(split));
        self.backend.execute(Request::as_node(command)).await
    }

    /// Publishes a vCard photo stored in format 1 as the avatar, unless the user has published a
    /// newer one.
    async fn migrate_photo(&self, state: &State, user: &Localpart) -> Result<(), ServiceError> {
        let Some(stored) = state.vcards.get(user) else {
            return Ok(());
        };
        let mut split = self.split_vcard(state, user.clone(), Some(stored.to_string()));
        if split.vcard.rest.as_ref() == Some(stored) {
            return Ok(());
        }
        split.vcard.expected = Some(digest(stored));
        if state.pubsub.avatar(user).is_some() {
            Arc::make_mut(&mut split.vcard.revision).changes.clear();
        }
        let command = Command::Vcards(Vcard::SetWithItems(split));
        self.backend.execute(Request::as_node(command)).await
    }
}

/// The next accounts that may have format 1 data.
fn candidates(state: &State, after: &str) -> Vec<Localpart> {
    let lists = state.private.all(BOOKMARK_LIST, after);
    let lists = lists.filter(|(_, list)| list.contains("<conference"));
    let cards = state.vcards.after(after);
    let cards = cards.filter(|(_, card)| card.contains("BINVAL>") && !card.contains("<BINVAL></"));
    let first = lists.map(|(user, _)| user.clone()).take(BATCH_SIZE);
    let second = cards.map(|(user, _)| user.clone()).take(BATCH_SIZE);
    let mut users: Vec<Localpart> = first.chain(second).collect();
    users.sort_unstable();
    users.dedup();
    users.truncate(BATCH_SIZE);
    users
}
