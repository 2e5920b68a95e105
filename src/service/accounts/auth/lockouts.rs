//! Account lockouts, which block all logins to an account.

use hearth_base::jid::Localpart;
use hearth_state::Command;
use hearth_state::lockouts::Command as Lockout;

use super::AuthManager;
use crate::common::backend::Request;
use crate::{AuditText, Caller, ServiceError};

impl AuthManager {
    /// Locks an account and ends its sessions.
    ///
    /// # Errors
    /// [`hearth_state::Refusal::UserNotFound`], or the cluster is unavailable.
    pub async fn lock_user(
        &self,
        caller: &Caller,
        username: Localpart,
    ) -> Result<(), ServiceError> {
        let text = AuditText::with_details(
            format!("locked out user {username}"),
            "start time = now, end time = never",
        )
        .about_user(&username);
        let command = Command::Lockouts(Lockout::Lock(username));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    /// # Errors
    /// [`hearth_state::Refusal::UserNotFound`], or the cluster is unavailable.
    pub async fn unlock_user(
        &self,
        caller: &Caller,
        username: Localpart,
    ) -> Result<(), ServiceError> {
        let text = AuditText::new(format!("unlocked user {username}")).about_user(&username);
        let command = Command::Lockouts(Lockout::Unlock(username));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }
}
