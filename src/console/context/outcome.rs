//! What a form has done. Messages, questions and Undo are made from the states around a change, never from its request.

use actix_web::http::StatusCode;
use hearth_service::{Caller, ServiceError, Transition};

use super::call::Call;
use super::content::FormOutcome;
use super::errors::{PageError, Result};

impl Call {
    /// Executes an operation as the viewer, and returns the states before and after it.
    pub(crate) async fn change(
        &self,
        operation: impl AsyncFnOnce(&Caller) -> std::result::Result<(), ServiceError>,
    ) -> Result<Transition> {
        self.change_as(self.caller(), operation).await
    }

    /// Like [`Self::change`], for a caller with a precondition or another idempotency key.
    pub(crate) async fn change_as(
        &self,
        caller: Caller,
        operation: impl AsyncFnOnce(&Caller) -> std::result::Result<(), ServiceError>,
    ) -> Result<Transition> {
        let (caller, observer) = caller.observed(&self.state);
        operation(&caller).await?;
        Ok(observer.transition())
    }

    /// The states around a dry run of the operation.
    pub(crate) async fn preview(
        &self,
        operation: impl AsyncFnOnce(&Caller) -> std::result::Result<(), ServiceError>,
    ) -> Result<Transition> {
        Ok(self
            .service()
            .preview(&self.caller(), &self.state, operation)
            .await?)
    }

    /// The outcome of a form that has changed nothing. `reason` ends the sentence that says so.
    pub(crate) fn unchanged(&self, to: impl Into<String>, reason: &str) -> FormOutcome {
        match self.was_applied() {
            true => FormOutcome::flash(to, "The change was saved."),
            false => FormOutcome::flash(to, "")
                .with_warning(Some(format!("Nothing was changed: {reason}."))),
        }
    }

    /// Checks that what an Undo is about still has the value that its action gave it.
    ///
    /// # Errors
    /// 409 if it has changed since.
    pub(crate) fn check_undoable(&self, current: &str) -> Result<()> {
        if self.form.get(EXPECTED_FIELD) == current || self.was_applied() {
            return Ok(());
        }

        let text = "Nothing was undone, because this has been changed again in the meantime.";
        Err(PageError::new(StatusCode::CONFLICT, text))
    }
}

/// The field of an Undo form for [`Call::check_undoable`].
pub(crate) const EXPECTED_FIELD: &str = "expected";
