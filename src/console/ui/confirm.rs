//! The confirmation page for actions that cannot be undone.

use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};

/// The field that marks a form as confirmed.
const CONFIRMED_FIELD: &str = "sure";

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
            form.tools method="post" action=(page) {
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

impl Call {
    /// Whether the submitted form is confirmed.
    pub(crate) fn is_confirmed(&self) -> bool {
        self.form.has(CONFIRMED_FIELD)
    }
}
