//! Executes a command only while an account exists.
//!
//! The state accepts a membership or a role for any name, and whoever gets that name later would inherit it.

use hearth_base::jid::Localpart;
use hearth_state::{Command, Item, Precondition, Refusal, Tags};

use super::{Backend, Request};
use crate::{AuditText, Caller, ServiceError};

impl Backend {
    /// Executes an [audited](Request::audited) command that gives something to the account `name`.
    ///
    /// # Errors
    /// [`Refusal::UserNotFound`], or as [`Self::execute`].
    pub(crate) async fn execute_for_account(
        &self,
        caller: &Caller,
        name: &Localpart,
        text: AuditText,
        command: Command,
    ) -> Result<(), ServiceError> {
        let request = Request::audited(caller, text, command);

        // A log entry has room for one precondition.
        if caller.condition.is_some() {
            self.read_for(caller).await?.users.check_exists(name)?;
            return self.execute(request).await;
        }

        let exists = Precondition {
            item: Some(Item::User(name.clone())),
            key: self.tag_key(),
            if_match: Some(Tags::Any),
            if_none_match: None,
        };
        match self.execute(request.only_if(exists)).await {
            Err(ServiceError::Refused(Refusal::PreconditionFailed)) => {
                Err(Refusal::UserNotFound(name.to_string()).into())
            }
            outcome => outcome,
        }
    }
}
