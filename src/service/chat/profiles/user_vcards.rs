//! User vCards (XEP-0054).

use hearth_base::jid::Localpart;

use super::ProfileManager;
use crate::{Caller, ServiceError};

/// The maximum size in bytes of a vCard that users set themselves, since every node keeps it in
/// memory. An administrator may set one as large as a request body, and clients can read all of it.
pub const USER_VCARD_MAX: usize = 64 * 1024;

impl ProfileManager {
    /// Replaces the vCard of an account. `vcard` is a `vCard` element. Its photo becomes the user's
    /// avatar.
    ///
    /// # Errors
    /// [`hearth_state::Refusal::UserNotFound`], or the cluster is unavailable.
    pub async fn set_vcard(
        &self,
        caller: &Caller,
        username: Localpart,
        vcard: String,
    ) -> Result<(), ServiceError> {
        self.replace_vcard(caller, username, Some(vcard)).await
    }

    /// Deletes an account's vCard, if any, and its avatar.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn delete_vcard(
        &self,
        caller: &Caller,
        username: Localpart,
    ) -> Result<(), ServiceError> {
        self.replace_vcard(caller, username, None).await
    }

    /// Checks that the photo in a vCard fits the quota of the account that sets it over XMPP.
    ///
    /// # Errors
    /// [`QuotaExceeded`](hearth_state::Refusal::QuotaExceeded)
    pub fn check_vcard_quota(&self, account: &Localpart, vcard: &str) -> Result<(), ServiceError> {
        let state = self.backend.local();
        let split = self.split_vcard(&state, account.clone(), Some(vcard.to_owned()));
        Ok(self
            .quotas
            .check_revision(&state, account, &split.vcard.revision)?)
    }
}
