//! Push registrations (XEP-0357).

use std::sync::Arc;

use hearth_base::jid::{Jid, Localpart};
use hearth_state::messages::push::{Command as Change, MAX_RESULTS, PushResult, Target};
use hearth_state::sessions::SessionRef;
use hearth_state::{Command, messages};

use crate::common::backend::Request;
use crate::{AuditText, Backend, Caller, ServiceError};

pub struct PushManager {
    backend: Arc<Backend>,
}

fn command(change: Change) -> Command {
    Command::Messages(messages::Command::Push(Box::new(change)))
}

impl PushManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
        })
    }

    /// Registers the device of a session.
    ///
    /// # Errors
    /// The target is too large, the session has ended, or the cluster is unavailable.
    pub async fn enable(&self, session: SessionRef, target: Target) -> Result<(), ServiceError> {
        self.execute(Change::Enable(session, target)).await
    }

    /// Removes a user's registrations at a service: all, or that of one node.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn disable(
        &self,
        user: Localpart,
        service: Jid,
        node: Option<Arc<str>>,
    ) -> Result<(), ServiceError> {
        self.execute(Change::Disable(user, service, node)).await
    }

    /// Removes a registration on behalf of an administrator.
    ///
    /// # Errors
    /// The user has no such registration, or the cluster is unavailable.
    pub async fn delete(
        &self,
        caller: &Caller,
        user: Localpart,
        id: u64,
    ) -> Result<(), ServiceError> {
        let text =
            AuditText::new(format!("deleted a push registration of user {user}")).about_user(&user);
        let delete = command(Change::Delete(user, id));
        self.backend
            .execute(Request::audited(caller, text, delete))
            .await
    }

    /// Has the device of a session woken.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn wake(&self, user: Localpart, serial: u64) -> Result<(), ServiceError> {
        self.execute(Change::Wake(user, serial)).await
    }

    /// Records what became of notifications.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn record(&self, results: &[PushResult]) -> Result<(), ServiceError> {
        for batch in results.chunks(MAX_RESULTS) {
            self.execute(Change::Record(batch.to_vec())).await?;
        }
        Ok(())
    }

    async fn execute(&self, change: Change) -> Result<(), ServiceError> {
        self.backend
            .execute(Request::as_node(command(change)))
            .await
    }
}
