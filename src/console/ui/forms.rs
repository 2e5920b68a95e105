//! Forms and buttons, with their hidden fields and permission checks.

use data_encoding::HEXLOWER;
use hearth_base::ids;
use hearth_base::jid::Localpart;
use maud::{Markup, html};

use crate::context::call::{CSRF_PURPOSE, Call};
use crate::http::cookies::sign;

/// A random id, which makes a resubmission of the form idempotent.
pub(crate) fn new_form_id() -> String {
    ids::random_bytes::<16>().map_or_else(|_| String::new(), |id| HEXLOWER.encode(&id))
}

/// The hidden fields of every form: the CSRF token for this login, the idempotency id and the action.
pub(crate) fn hidden_fields(login_token: &str, id: &str, action: &str) -> Markup {
    html! {
        input type="hidden" name="token" value=(sign(login_token, CSRF_PURPOSE, ""));
        input type="hidden" name="id" value=(id);
        input type="hidden" name="do" value=(action);
    }
}

impl Call {
    /// See [`hidden_fields`]. After an uncertain outcome, the form keeps its id.
    pub(crate) fn hidden_fields(&self, action: &str) -> Markup {
        let id = match self.is_uncertain.get() {
            true => self.form.get("id").to_owned(),
            false => new_form_id(),
        };
        hidden_fields(&self.viewer.token, &id, action)
    }

    /// A submit button, disabled while the login is read-only.
    pub(crate) fn button(&self, class: &str, label: &str) -> Markup {
        let reason = self.viewer.read_only_reason;
        html! { button class=(class) disabled[reason.is_some()] title=[reason] { (label) } }
    }

    /// Renders a form, or nothing if the viewer may not submit it.
    pub(crate) fn form(
        &self,
        class: &str,
        to: &str,
        action: &str,
        content: impl maud::Render,
    ) -> Markup {
        html! {
            @if self.may_send(to, action) {
                form class=[Some(class).filter(|class| !class.is_empty())] method="post" action=(to) { (self.hidden_fields(action)) (content) }
            }
        }
    }

    /// A form that consists of one button.
    pub(crate) fn action_button(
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

    /// Like [`Self::action_button`], for an action on a user that nobody may apply to their own
    /// account. There, the button is disabled and says why.
    pub(crate) fn button_for_others(
        &self,
        name: &Localpart,
        action: &str,
        fields: &[(&str, &str)],
        label: &str,
    ) -> Markup {
        if *name != self.viewer.operator.name {
            return self.action_button("user", action, fields, label);
        }
        let content = html! {
            @for (field, value) in fields { input type="hidden" name=(field) value=(value); }
            button disabled title="This is your own account. Ask another administrator." { (label) }
        };
        self.form("act", "user", action, content)
    }

    /// A field's value: the submitted one after a failed submission, otherwise the stored one.
    pub(crate) fn field_value<'s>(&'s self, name: &str, stored: &'s str) -> &'s str {
        self.form.find(name).unwrap_or(stored)
    }
}
