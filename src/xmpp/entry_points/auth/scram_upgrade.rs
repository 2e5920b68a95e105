//! SCRAM hash upgrade (XEP-0480) for accounts that only have SHA-1 credentials. The client derives
//! the new credentials from the password during the login, so the server never sees the password.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hearth_base::jid::Localpart;
use hearth_base::secrets::{Credential, ScramHash};
use hearth_xml::Element;
use hearth_xml::ns;

use super::{Login, SaslAction, SaslFailure, SaslState, sasl};

/// The name of the SASL2 task.
pub(super) const TASK: &str = "UPGR-SCRAM-SHA-256";
/// The length of a salted password, in bytes.
const SALTED_PASSWORD_BYTES: usize = 32;

/// A user who has authenticated with a weak hash.
#[derive(Debug)]
pub(super) struct PendingUpgrade {
    user: Localpart,
    credential: Credential,
}

/// A user's upgraded SCRAM credentials.
#[derive(Debug)]
pub(crate) struct HashUpgrade {
    pub user: Localpart,
    /// The credential that the user authenticated with.
    pub weak: Credential,
    pub upgraded: Credential,
}

impl Login {
    /// Offers the upgrade task to an authenticated client. `data` is the mechanism's final data.
    pub(super) fn request_upgrade(
        &mut self,
        user: Localpart,
        data: &[u8],
        credential: Credential,
    ) -> SaslAction {
        let task = Element::new("task", ns::SASL2).with_text(TASK);
        let tasks = Element::new("tasks", ns::SASL2).with_child(task);
        self.step = SaslState::UpgradeConsent(PendingUpgrade { user, credential });
        SaslAction::Send(sasl::with_data("continue", data).with_child(tasks))
    }

    pub(super) fn begin_task(
        &mut self,
        weak: PendingUpgrade,
        next: &Element,
    ) -> Result<SaslAction, SaslFailure> {
        if next.attr("task") != Some(TASK) {
            return Err(SaslFailure::MalformedRequest);
        }
        let action = SaslAction::GenerateSalt(weak.user.clone());
        self.step = SaslState::UpgradeSalt(weak);
        Ok(action)
    }

    /// Supplies a random salt and the iteration count for the new credentials.
    pub(crate) fn salt(&mut self, salt: [u8; 16], iterations: u32) -> SaslAction {
        let SaslState::UpgradeSalt(weak) = std::mem::take(&mut self.step) else {
            return self.unavailable();
        };
        let data = Element::new("salt", ns::SCRAM_UPGRADE)
            .with_attr("iterations", iterations.to_string())
            .with_text(STANDARD.encode(salt));
        self.step = SaslState::SaltedPassword(weak, salt, iterations);
        SaslAction::Send(Element::new("task-data", ns::SASL2).with_child(data))
    }

    pub(super) fn receive_salted_password(
        &mut self,
        PendingUpgrade { user, credential }: PendingUpgrade,
        (salt, iterations): ([u8; 16], u32),
        data: &Element,
    ) -> Result<SaslAction, SaslFailure> {
        let hash = data.child("hash", ns::SCRAM_UPGRADE);
        let hash = hash.ok_or(SaslFailure::MalformedRequest)?.text();
        let salted = STANDARD.decode(hash.trim());
        let salted = salted.map_err(|_| SaslFailure::IncorrectEncoding)?;
        if salted.len() != SALTED_PASSWORD_BYTES {
            return Err(SaslFailure::MalformedRequest);
        }

        self.step = SaslState::UpgradeStored(user.clone());
        Ok(SaslAction::StoreUpgrade(Box::new(HashUpgrade {
            user,
            weak: credential,
            upgraded: Credential::from_salted_password(
                ScramHash::Sha256,
                &salted,
                salt,
                iterations,
            ),
        })))
    }

    /// Completes the login, whether or not the new credentials could be stored.
    pub(crate) fn upgraded(&mut self) -> SaslAction {
        match std::mem::take(&mut self.step) {
            SaslState::UpgradeStored(user) => {
                SaslAction::Done(user, sasl::with_data("success", &[]))
            }
            _ => self.unavailable(),
        }
    }
}
