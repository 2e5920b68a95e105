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
    /// The action was executed. Redirects to `to`, which shows `text` as a flash message.
    Redirect {
        to: String,
        text: String,
        undo: Option<Undo>,
    },
    /// Shows a page directly, typically a confirmation prompt.
    Render(PageContent),
}

impl FormOutcome {
    pub(crate) fn flash(to: impl Into<String>, text: impl Into<String>) -> Self {
        Self::Redirect {
            to: to.into(),
            text: text.into(),
            undo: None,
        }
    }

    #[must_use]
    pub(crate) fn with_undo(
        self,
        label: &str,
        page: &str,
        action: &str,
        fields: &[(&str, &str)],
    ) -> Self {
        let Self::Redirect { to, text, .. } = self else {
            return self;
        };
        let fields = fields
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let undo = Some(Undo {
            label: label.to_owned(),
            page: page.to_owned(),
            action: action.to_owned(),
            fields: fields.collect(),
        });
        Self::Redirect { to, text, undo }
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
