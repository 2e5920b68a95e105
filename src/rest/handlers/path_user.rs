//! The path parameter `{username}`.

use hearth_base::jid::Localpart;
use hearth_base::userref::{PathUser, path_user};
use hearth_state::State;
use hearth_state::users::User;

use super::prelude::*;

/// A user of this server, who may not exist. Any other name or JID is `UserNotFound`.
pub(super) struct LocalUser {
    pub name: Localpart,
    /// As the client wrote it, which errors repeat.
    pub text: String,
}

impl Segment for LocalUser {
    const PARAMETER: Parameter = Username::PARAMETER;

    fn parse(text: &str, call: &Call) -> Result<Self> {
        Username::parse(text, call)?.into_local()
    }
}

impl LocalUser {
    pub(super) fn not_found(&self) -> ApiError {
        UserNotFound.about(&self.text)
    }

    pub(super) fn find<'s>(&self, state: &'s State) -> Result<&'s User> {
        Ok(state
            .users
            .get(&self.name)
            .ok_or_else(|| self.not_found())?)
    }

    /// For `reword`: names the missing user as the path does.
    pub(super) fn missing(&self) -> impl Fn(&ServiceError) -> Option<ApiError> {
        |error| {
            matches!(error, ServiceError::Refused(Refusal::UserNotFound(_)))
                .then(|| self.not_found())
        }
    }
}

/// Any name or JID, for endpoints that accept other servers' users or have an error of their own.
pub(super) struct Username {
    pub user: PathUser,
    /// As the client wrote it, which errors repeat.
    pub text: String,
}

impl Segment for Username {
    const PARAMETER: Parameter =
        Parameter::text("username", "A user, by name or by JID").example("mira");

    fn parse(text: &str, call: &Call) -> Result<Self> {
        Ok(Self {
            user: path_user(text, call.service.domain()),
            text: text.to_owned(),
        })
    }
}

impl Username {
    pub(super) fn into_local(self) -> Result<LocalUser> {
        let name = self
            .user
            .local()
            .cloned()
            .ok_or_else(|| UserNotFound.about(&self.text))?;
        Ok(LocalUser {
            name,
            text: self.text,
        })
    }
}
