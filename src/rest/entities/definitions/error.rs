//! The body of error responses.

use crate::entities::codec::describe::entity;

entity! {
    /// Why a request was refused.
    pub struct ErrorBody("error") {
        /// The kind of error. Clients may match on it.
        exception: Option<String> => element("exception"),
        /// A description of the error. It is stable only for errors that Openfire also returns.
        message: Option<String> => element("message"),
        /// The resource that the error concerns; may be absent or empty.
        resource: Option<String> => element("resource"),
    }
    json { resource, message, exception }
}

impl ErrorBody {
    /// An error about `resource`.
    pub fn new(
        exception: impl Into<String>,
        message: impl Into<String>,
        resource: impl Into<String>,
    ) -> Self {
        Self {
            exception: Some(exception.into()),
            message: Some(message.into()),
            resource: Some(resource.into()),
        }
    }
}
