//! Shows the message retention in effect, and says what a shorter retention deletes before it is saved.

use hearth_service::Caller;
use hearth_service::properties::ARCHIVE_MAX_AGE;
use hearth_service::retention::{Shortening, period};
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::Result;
use crate::ui::confirm::Confirmation;

/// The field with the changes that the user has confirmed. If they are others by now, the question is asked again.
const SHOWN_FIELD: &str = "retention";

/// The field stays empty while the property is unset, so that saving the form does not set it.
pub(super) fn hint(call: &Call, key: &str) -> Markup {
    html! {
        @if key == ARCHIVE_MAX_AGE.key && ARCHIVE_MAX_AGE.get(&call.state).is_none() {
            p.hint { "Not set. Messages are kept " b { (period(call.service().archive.retention_days())) } "." }
        }
    }
}

/// The shorter limits, if any, that a form is about to save.
pub(super) struct Review {
    shortening: Option<Shortening>,
    /// The caller cannot end the delay.
    stays_delayed: bool,
}

impl Review {
    /// Reviews the changes that `dry_run` has made.
    pub(super) async fn of(call: &Call, dry_run: &Caller) -> Result<Self> {
        let service = call.service();
        let edited = service.read_for(dry_run).await?;
        Ok(Self {
            shortening: service.retention.preview(&call.state, &edited).await?,
            stays_delayed: edited.messages.retention_hold().is_some()
                && !dry_run.has_administrator_role(),
        })
    }

    /// The question to ask before saving. It submits the form to `page` again.
    pub(super) fn question(
        &self,
        call: &Call,
        page: &str,
        cancel_url: &str,
    ) -> Option<FormOutcome> {
        let shortening = self.shortening.as_ref()?;
        let changes = shortening.changes();
        let shown = changes.join(", ");
        if call.form.get(SHOWN_FIELD) == shown {
            return None;
        }

        let fields = call
            .submitted_fields()
            .filter(|(name, _)| *name != SHOWN_FIELD);
        let question = Confirmation {
            title: "Shorten the retention".to_owned(),
            consequences: html! {
                ul { @for change in &changes { li { "Keep " (change) } } }
                @if self.stays_delayed {
                    p { "This takes effect in seven days, or once an administrator confirms it. Today it would delete " b { (shortening.deletes) } "." }
                } @else {
                    p { "Saving this deletes " b { (shortening.deletes) } " now, on all nodes." }
                }
                p { "This cannot be undone. Make a backup first if you may need the data." }
            },
            form: (page, call.form.get("do")),
            fields: fields.chain([(SHOWN_FIELD, shown.as_str())]).collect(),
            button: "Save and delete older data",
            cancel_url: cancel_url.to_owned(),
        };
        Some(question.render(call))
    }

    /// Ends the delay of the saved limits, because the user has seen what they delete.
    pub(super) async fn confirm(&self, call: &Call) -> Result<()> {
        if let Some(shortening) = self.shortening.as_ref().filter(|_| !self.stays_delayed) {
            let retention = &call.service().retention;
            retention
                .confirm_previewed(&call.caller(), shortening)
                .await?;
        }
        Ok(())
    }
}
