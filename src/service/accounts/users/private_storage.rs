//! Private XML storage (XEP-0049).

use hearth_base::jid::Localpart;
use hearth_state::Command;
use hearth_state::private::Command as Private;

use super::UserManager;
use crate::ServiceError;
use crate::common::backend::Request;

impl UserManager {
    /// Stores a user's element under a key, replacing the previous one. Not audited.
    ///
    /// # Errors
    /// There is no such user, the user has too many elements, or the cluster is unavailable.
    pub async fn set_private(
        &self,
        username: Localpart,
        key: String,
        element: String,
    ) -> Result<(), ServiceError> {
        let set = Private::Set {
            username,
            key: key.into(),
            element: element.into(),
        };
        self.backend
            .execute(Request::as_node(Command::Private(set)))
            .await
    }
}
