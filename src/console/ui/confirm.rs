//! The confirmation page for actions that cannot be undone.

use hearth_state::atomic::AdminLockout;
use maud::{Markup, html};

use crate::context::call::{Call, LOCKOUT_FIELD};
use crate::context::content::{FormOutcome, PageContent};

/// The field that marks a form as confirmed.
pub(crate) const CONFIRMED_FIELD: &str = "sure";

/// The id of the form, for inputs among the consequences.
pub(crate) const FORM_ID: &str = "confirmation";

pub(crate) struct Confirmation<'q> {
    /// The action to confirm: `Remove the file tea.jpg`.
    pub title: String,
    /// Its consequences.
    pub consequences: Markup,
    /// The page and the action of the form.
    pub form: (&'q str, &'q str),
    pub fields: Vec<(&'q str, &'q str)>,
    pub button: &'q str,
    /// The target of the Cancel link.
    pub cancel_url: String,
}

impl Confirmation<'_> {
    pub(crate) fn render(self, call: &Call) -> FormOutcome {
        let (page, action) = self.form;
        let main = html! {
            h1 { (self.title) "?" }
            (self.consequences)
            form.tools method="post" action=(page) id=(FORM_ID) {
                (call.hidden_fields(action))
                input type="hidden" name=(CONFIRMED_FIELD) value="yes";
                @for (name, value) in self.fields { input type="hidden" name=(name) value=(value); }
                (call.button("danger", self.button))
                a.button href=(self.cancel_url) { "Cancel" }
            }
        };
        FormOutcome::Render(PageContent::new(self.title, main))
    }
}

/// Asks whether to submit the same form again, although it locks somebody out.
pub(crate) fn confirm_lockout(call: &Call, page: &str, lockout: AdminLockout) -> FormOutcome {
    let (title, consequences) = match lockout {
        AdminLockout::OwnRole => (
            "Give up your own access",
            "This change takes away your administrative access, and only another administrator can give it back.",
        ),
        AdminLockout::NoAdministrator => (
            "Leave no administrator",
            "After this change, no administrator has a login that is known to work. Single sign-on counts only for an administrator who has used it, and not while its settings change. You may need the API secret, or a node's local socket, to get back in.",
        ),
    };

    Confirmation {
        title: title.to_owned(),
        consequences: html! { p { (consequences) } },
        form: (page, call.form.get("do")),
        fields: call
            .submitted_fields()
            .chain([(LOCKOUT_FIELD, "yes")])
            .collect(),
        button: "Make the change",
        cancel_url: "./".to_owned(),
    }
    .render(call)
}

impl Call {
    /// The fields of the submitted form that a question has to pass on.
    pub(crate) fn submitted_fields(&self) -> impl Iterator<Item = (&str, &str)> {
        let own_fields = ["token", "id", "do", CONFIRMED_FIELD];
        self.form
            .iter()
            .filter(move |(name, _)| !own_fields.contains(name))
    }

    /// Whether the submitted form is confirmed.
    pub(crate) fn is_confirmed(&self) -> bool {
        self.form.has(CONFIRMED_FIELD)
    }
}
