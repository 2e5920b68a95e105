//! The confirmation page for actions that cannot be undone.

use maud::{Markup, html};

use crate::pages::{Done, Shown};
use crate::server::request::Call;

/// The field that marks a form as confirmed.
const SURE: &str = "sure";

pub struct Question<'q> {
    /// The action to confirm: `Remove the file tea.jpg`.
    pub what: String,
    /// Its consequences.
    pub about: Markup,
    /// The page and the action of the form.
    pub form: (&'q str, &'q str),
    pub fields: Vec<(&'q str, &'q str)>,
    pub button: &'q str,
    /// The target of the Cancel link.
    pub back: String,
}

impl Question<'_> {
    pub fn ask(self, call: &Call) -> Done {
        let (page, action) = self.form;
        let main = html! {
            h1 { (self.what) "?" }
            (self.about)
            form.tools method="post" action=(page) {
                (call.hidden(action))
                input type="hidden" name=(SURE) value="yes";
                @for (name, value) in self.fields { input type="hidden" name=(name) value=(value); }
                (call.button("danger", self.button))
                a.button href=(self.back) { "Cancel" }
            }
        };
        Done::Asks(Shown::new(self.what, main))
    }
}

impl Call {
    /// Whether the submitted form is confirmed.
    pub fn is_sure(&self) -> bool {
        self.form.has(SURE)
    }
}
