//! The context of a console request by a logged-in administrator or delegated administrator.

use std::cell::{Cell, RefCell};
use std::net::IpAddr;
use std::sync::Arc;

use data_encoding::HEXLOWER;
use hearth_base::clock::Timestamp;
use hearth_base::ids;
use hearth_service::{Caller, IdempotencyKey, Operator, Service};
use hearth_state::State;
use maud::{Markup, html};
use sha2::{Digest, Sha256};
use uuid::Uuid;

use super::cookies::sign;
use super::fields::Fields;
use super::state::Console;

/// The name of the console in the audit log.
pub const VIA: &str = "admin console";
/// The purpose string for signing the CSRF token.
pub const CSRF_PURPOSE: &str = "form";

/// The logged-in user.
#[derive(Clone, Debug)]
pub struct Viewer {
    pub operator: Operator,
    /// The token of the login.
    pub token: String,
    pub expires: Timestamp,
    pub address: IpAddr,
    /// Whether the login's last-use time is due for an update.
    pub needs_touch: bool,
    /// `light`, `dark`, or empty for the system's choice.
    pub theme: String,
    /// Why the login is read-only, if it is.
    pub read_only_reason: Option<&'static str>,
}

/// The parts of a page that receive live updates.
#[derive(Clone, Debug, Default)]
pub struct LiveParts {
    /// Element ids and their HTML.
    pub values: Vec<(String, String)>,
    pub rows: Vec<String>,
}

pub struct Call {
    pub console: Arc<Console>,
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
    pub fn service(&self) -> &Arc<Service> {
        &self.console.service
    }

    /// The caller, with an idempotency key derived from the form's id, so that a resubmission acts
    /// once.
    pub fn caller(&self) -> Caller {
        let digest = |text: &str| {
            let hash: [u8; 32] = Sha256::digest(text).into();
            *hash.first_chunk::<16>().unwrap_or(&[0; 16])
        };
        let idempotency_key = self.form.find("id").map(|id| IdempotencyKey {
            id: Uuid::new_v5(
                &Uuid::NAMESPACE_OID,
                format!("{} {id}", self.viewer.operator.name).as_bytes(),
            ),
            fingerprint: digest(&format!("{:?}", self.form)),
        });
        Caller {
            idempotency_key,
            ..Caller::operator(&self.viewer.operator, self.viewer.address, VIA)
        }
    }

    /// Whether this form was already submitted and applied.
    pub fn was_applied(&self) -> bool {
        let key = self.caller().idempotency_key;
        let outcome = key.and_then(|key| {
            let id = hearth_state::RequestId(key.id);
            self.state.requests.recall(id, Some(key.fingerprint))
        });
        matches!(outcome, Some(Ok(_)))
    }

    /// The hidden fields of every form: the CSRF token, the idempotency id and the action.
    pub fn hidden_fields(&self, action: &str) -> Markup {
        let id = match self.is_uncertain.get() {
            true => self.form.get("id").to_owned(),
            false => {
                ids::random_bytes::<16>().map_or_else(|_| String::new(), |id| HEXLOWER.encode(&id))
            }
        };
        html! {
            input type="hidden" name="token" value=(sign(&self.viewer.token, CSRF_PURPOSE, ""));
            input type="hidden" name="id" value=(id);
            input type="hidden" name="do" value=(action);
        }
    }

    /// A submit button, disabled while the login is read-only.
    pub fn button(&self, class: &str, label: &str) -> Markup {
        let reason = self.viewer.read_only_reason;
        html! { button class=(class) disabled[reason.is_some()] title=[reason] { (label) } }
    }

    /// Renders a form, or nothing if the viewer may not submit it.
    pub fn form(&self, class: &str, to: &str, action: &str, content: impl maud::Render) -> Markup {
        html! {
            @if self.may_send(to, action) {
                form class=[Some(class).filter(|class| !class.is_empty())] method="post" action=(to) { (self.hidden_fields(action)) (content) }
            }
        }
    }

    /// A form that consists of one button.
    pub fn action_button(
        &self,
        to: &str,
        action: &str,
        fields: &[(&str, &str)],
        label: &str,
    ) -> Markup {
        let content = html! {
            @for (name, value) in fields { input type="hidden" name=(name) value=(value); }
            (self.button("", label))
        };
        self.form("act", to, action, content)
    }

    /// A field's value: the submitted one after a failed submission, otherwise the stored one.
    pub fn field_value<'s>(&'s self, name: &str, stored: &'s str) -> &'s str {
        self.form.find(name).unwrap_or(stored)
    }

    /// A `<span>` that receives live updates.
    pub fn value(&self, id: &str, value: impl maud::Render) -> Markup {
        let content = self.track(id, value);
        html! { span id=(id) { (content) } }
    }

    /// A table cell that receives live updates.
    pub fn cell(&self, id: &str, class: &str, value: impl maud::Render) -> Markup {
        let content = self.track(id, value);
        html! { td id=(id) class=[Some(class).filter(|class| !class.is_empty())] { (content) } }
    }

    /// A `<div>` that receives live updates.
    pub fn block(&self, id: &str, value: impl maud::Render) -> Markup {
        let content = self.track(id, value);
        html! { div id=(id) { (content) } }
    }

    fn track(&self, id: &str, value: impl maud::Render) -> Markup {
        let content = value.render();
        let kept = (id.to_owned(), content.0.clone());
        self.live.borrow_mut().values.push(kept);
        content
    }

    /// Registers a row id, so that live updates can report added and removed rows.
    pub fn row(&self, id: impl Into<String>) -> String {
        let id = id.into();
        self.live.borrow_mut().rows.push(id.clone());
        id
    }
}
