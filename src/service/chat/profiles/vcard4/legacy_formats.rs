//! Copies the fields of vCard4 items that older releases stored as plain PEP items into vcard-temp.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::jid::Localpart;
use hearth_base::worker::{Next, Worker};

use super::write::{editable_legacy, legacy_write};
use super::{is_read_only, merge, owner, parse_item};
use crate::ServiceError;
use crate::chat::profiles::ProfileManager;
use crate::common::backend::Request;

/// The delay before a migration that has failed is repeated.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Starts the worker. It is idempotent: a later leader finds nothing to write.
pub(crate) fn start_migration(manager: &Arc<ProfileManager>) {
    let worker = Worker::leader_only("vcard4-migration").every(RETRY_INTERVAL);
    manager
        .backend
        .spawn_worker(worker, manager, |manager| async move {
            let state = manager.backend.read().await?;
            let nodes = state.pubsub.iter();
            let owners = nodes.filter_map(|(address, _)| owner(address));
            let owners: Vec<Localpart> = owners.cloned().collect();
            drop(state);
            for user in owners {
                match manager.merge_into_legacy(&user).await {
                    // The user has saved the profile in the meantime, or was deleted.
                    Ok(()) | Err(ServiceError::Refused(_)) => {}
                    Err(ServiceError::TooLarge) => {
                        tracing::warn!(%user, "a vCard4 is too large to be copied to vcard-temp");
                    }
                    Err(error) => return Err(error.into()),
                }
                tokio::task::yield_now().await;
            }
            Ok(Next::Done)
        });
}

impl ProfileManager {
    /// Where the two documents have different names or birthdays, each keeps its own until the user
    /// saves that field.
    async fn merge_into_legacy(&self, user: &Localpart) -> Result<(), ServiceError> {
        let state = self.backend.local();
        let item = self.stored_vcard4(&state, user).await?;
        let Some(item) = item.filter(|_| !is_read_only(&state, user)) else {
            return Ok(());
        };
        let legacy = editable_legacy(&state, user);
        let Some(merged) = merge::extend_legacy(&legacy, &parse_item(&item)) else {
            return Ok(());
        };
        let write = legacy_write(&state, user, &merged, self.empty_revision(user))?;
        self.backend.execute(Request::as_node(write)).await
    }
}
