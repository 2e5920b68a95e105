//! The errors of the API: `UserNotFound.about(name)`, or `NotAllowed.with(message, name)`.

mod catalog;
mod service;

use std::borrow::Cow;

pub use catalog::ErrorKind;
pub(crate) use service::Reword;

use crate::bodies::manifest::ItemProblems;

pub type Result<T> = std::result::Result<T, ApiError>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiError {
    pub kind: ErrorKind,
    pub message: Cow<'static, str>,
    /// What the error is about. `None` leaves the member out.
    pub resource: Option<String>,
    pub headers: Vec<(&'static str, String)>,
    /// The invalid items of a manifest. The body is then in JSON. Boxed, because every result has room for an error.
    pub items: Option<Box<ItemProblems>>,
}

impl ErrorKind {
    /// This error with its default message.
    pub(crate) fn about(self, resource: impl AsRef<str>) -> ApiError {
        self.with(self.default_message(), resource)
    }

    /// This error with another message.
    pub(crate) fn with(
        self,
        message: impl Into<Cow<'static, str>>,
        resource: impl AsRef<str>,
    ) -> ApiError {
        ApiError {
            kind: self,
            message: message.into(),
            resource: Some(resource.as_ref().to_owned()),
            headers: Vec::new(),
            items: None,
        }
    }
}

impl ApiError {
    /// Sets the path as the resource of an error about the whole request.
    #[must_use]
    pub(crate) fn at(mut self, path: &str) -> Self {
        let is_general = matches!(self.kind.status().as_u16(), 403 | 412);
        if is_general && self.resource.as_deref() == Some("") {
            self.resource = Some(path.to_owned());
        }
        self
    }

    #[must_use]
    pub(crate) fn header(mut self, name: &'static str, value: String) -> Self {
        self.headers.push((name, value));
        self
    }

    #[must_use]
    pub(crate) fn retry_after(self, seconds: u32) -> Self {
        self.header("retry-after", seconds.to_string())
    }
}

#[cfg(test)]
mod tests {
    use hearth_service::ServiceError;

    use super::*;

    #[test]
    fn an_internal_error_does_not_reveal_its_cause() {
        let error = ApiError::from(ServiceError::Internal("cannot read a file".into()));
        assert_eq!(
            (
                error.kind.status().as_u16(),
                error.kind.exception(),
                &*error.message
            ),
            (500, "InternalServerErrorException", "Internal Server Error")
        );
    }
}
