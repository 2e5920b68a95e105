//! What the handlers of a page return: its content, or the outcome of a form.

use maud::Markup;

/// A page's title and content, without the shared layout.
pub(crate) struct PageContent {
    pub title: String,
    pub main: Markup,
    /// A page to redirect to instead.
    pub redirect_to: Option<String>,
}

impl PageContent {
    pub(crate) fn new(title: impl Into<String>, main: Markup) -> Self {
        Self {
            title: title.into(),
            main,
            redirect_to: None,
        }
    }

    pub(crate) fn redirect(page: String) -> Self {
        Self {
            redirect_to: Some(page),
            ..Self::new("", Markup::default())
        }
    }
}

/// The outcome of a form submission.
pub(crate) enum FormOutcome {
    /// The action was executed. Redirects to `to`, which shows the message.
    Redirect { to: String, flash: Flash },
    /// Shows a page directly, typically a confirmation prompt.
    Render(PageContent),
}

/// The message that the page after a form shows.
pub(crate) struct Flash {
    pub text: String,
    pub undo: Option<Undo>,
    /// Whether the action had no effect, or not the expected one.
    pub is_warning: bool,
}

impl FormOutcome {
    pub(crate) fn flash(to: impl Into<String>, text: impl Into<String>) -> Self {
        let flash = Flash {
            text: text.into(),
            undo: None,
            is_warning: false,
        };
        Self::Redirect {
            to: to.into(),
            flash,
        }
    }

    fn edit_flash(mut self, edit: impl FnOnce(&mut Flash)) -> Self {
        if let Self::Redirect { flash, .. } = &mut self {
            edit(flash);
        }
        self
    }

    /// Appends a sentence, if there is one.
    #[must_use]
    pub(crate) fn with_note(self, note: Option<String>) -> Self {
        self.edit_flash(|flash| {
            if let Some(note) = note {
                flash.text = format!("{} {note}", flash.text).trim_start().to_owned();
            }
        })
    }

    /// Like [`Self::with_note`], and the message then looks like a warning.
    #[must_use]
    pub(crate) fn with_warning(self, warning: Option<String>) -> Self {
        self.edit_flash(|flash| flash.is_warning |= warning.is_some())
            .with_note(warning)
    }

    #[must_use]
    pub(crate) fn with_undo(
        self,
        label: &str,
        page: &str,
        action: &str,
        fields: &[(&str, &str)],
    ) -> Self {
        let fields = fields
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let undo = Undo {
            label: label.to_owned(),
            page: page.to_owned(),
            action: action.to_owned(),
            fields: fields.collect(),
        };
        self.edit_flash(|flash| flash.undo = Some(undo))
    }
}

/// A form that undoes an action.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) struct Undo {
    pub label: String,
    pub page: String,
    pub action: String,
    pub fields: Vec<(String, String)>,
}
