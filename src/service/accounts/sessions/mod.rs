//! Client sessions. This file closes them on behalf of an administrator.
//!
//! ```text
//! connections   the lifecycle of a session in the replicated state
//! greetings     the message of the day and the welcome message
//! sign_out      ends the sessions of a user together with their devices, tokens and console logins
//! software      the name of a session's client
//! ```

pub(crate) mod connections;
pub mod greetings;
pub mod sign_out;
pub mod software;

use std::sync::Arc;

use hearth_base::jid::{Jid, Localpart};
use hearth_state::Command;
use hearth_state::sessions::Command as Session;

use crate::common::backend::Request;
use crate::common::property_manager::PropertyManager;
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

/// Opens, moves and closes client sessions.
pub struct SessionManager {
    backend: Arc<Backend>,
    properties: Arc<PropertyManager>,
}

impl SessionManager {
    pub(crate) fn new(backend: &Arc<Backend>, properties: &Arc<PropertyManager>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            properties: Arc::clone(properties),
        })
    }

    /// Closes all sessions of a user, so that they cannot be resumed. Succeeds if the user has no
    /// sessions or does not exist.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn kick_user(
        &self,
        caller: &Caller,
        username: Localpart,
    ) -> Result<(), ServiceError> {
        let jid = self.backend.jid(&username);
        let text =
            AuditText::new(format!("closed session for address {jid}")).about_user(&username);
        let kick = Session::Kick {
            username,
            resource: None,
        };
        self.backend
            .execute(Request::audited(caller, text, Command::Sessions(kick)))
            .await
    }

    /// Closes the session of a full JID. Succeeds if there is none.
    ///
    /// # Errors
    /// [`Invalid::Jid`] if it is not a full JID, or the cluster is unavailable.
    pub async fn kick_session(&self, caller: &Caller, jid: Jid) -> Result<(), ServiceError> {
        if !jid.bare.has_node() || jid.resource.is_none() {
            return Err(Invalid::Jid(jid.to_string()).into());
        }
        let Some(username) = jid.bare.local_user(self.backend.domain()) else {
            return Ok(());
        };
        let text =
            AuditText::new(format!("closed session for address {jid}")).about_user(&username);
        let resource = jid.resource.clone();
        let kick = Session::Kick { username, resource };
        self.backend
            .execute(Request::audited(caller, text, Command::Sessions(kick)))
            .await
    }
}
