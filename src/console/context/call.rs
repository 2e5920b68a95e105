//! The context of a console request by a logged-in administrator or delegated administrator.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use hearth_service::{Caller, IdempotencyKey, Service};
use hearth_state::State;
use sha2::{Digest, Sha256};
use uuid::Uuid;

use super::site::Site;
use crate::http::fields::Fields;
use crate::state::Console;
use crate::state::logins::Viewer;

/// The name of the console in the audit log.
pub(crate) const VIA: &str = "admin console";
/// The purpose string for signing the CSRF token.
pub(crate) const CSRF_PURPOSE: &str = "form";

/// The parts of a page that receive live updates.
#[derive(Clone, Debug, Default)]
pub(crate) struct LiveParts {
    /// Element ids and their HTML.
    pub values: Vec<(String, String)>,
    pub rows: Vec<String>,
}

pub(crate) struct Call {
    pub console: Arc<Console>,
    pub site: &'static Site,
    pub state: Arc<State>,
    pub viewer: Viewer,
    pub query: Fields,
    /// The submitted form. After a failure, the page is filled with these values again.
    pub form: Fields,
    pub live: RefCell<LiveParts>,
    /// Whether the page is being rendered for a live update.
    pub is_update: bool,
    /// Whether the page has a list with a next page.
    pub has_next_page: Cell<bool>,
    /// Whether the form's outcome is unknown, so that a resubmission must reuse its idempotency
    /// key.
    pub is_uncertain: Cell<bool>,
}

impl Call {
    pub(crate) fn service(&self) -> &Arc<Service> {
        &self.console.service
    }

    /// The caller, with an idempotency key derived from the form's id, so that a resubmission acts
    /// once.
    pub(crate) fn caller(&self) -> Caller {
        Caller {
            idempotency_key: idempotency_key(&self.viewer.operator.name, &self.form),
            refuses_lockout: !self.form.has(LOCKOUT_FIELD),
            ..Caller::operator(&self.viewer.operator, self.viewer.address, VIA)
        }
    }

    /// Whether this form was already submitted and applied.
    pub(crate) fn was_applied(&self) -> bool {
        let key = self.caller().idempotency_key;
        let outcome = key.and_then(|key| {
            let id = hearth_state::RequestId(key.id);
            self.state.requests.recall(id, Some(key.fingerprint))
        });
        matches!(outcome, Some(Ok(_)))
    }
}

/// The field with which a form confirms that it locks its author, or all administrators, out.
pub(crate) const LOCKOUT_FIELD: &str = "lockout";

/// The idempotency key for a form that this user has submitted.
pub(crate) fn idempotency_key(username: &str, form: &Fields) -> Option<IdempotencyKey> {
    let id = format!("{username} {}", form.find("id")?);
    let digest: [u8; 32] = Sha256::digest(format!("{form:?}")).into();
    Some(IdempotencyKey {
        id: Uuid::new_v5(&Uuid::NAMESPACE_OID, id.as_bytes()),
        fingerprint: *digest.first_chunk::<16>().unwrap_or(&[0; 16]),
    })
}
