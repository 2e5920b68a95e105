//! A response from the API.

use std::io::Read;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use ureq::Body;
use ureq::http::{HeaderName, Response, header};

use crate::cli::Failure;
use crate::cli::failure::{Refusal, Status, warn};

/// The maximum size of a response that is buffered, in bytes. Lists are streamed.
const MAX_BUFFERED_BODY: u64 = 64 << 20;

const LOAD_BALANCER_HINT: &str = "; if this is a load balancer, it has no ready node: \
    give a node's own address with --url, where `cluster status`, `cluster history` and \
    `cluster report` work without a quorum";

#[derive(Debug)]
pub(crate) struct ApiResponse(pub(super) Response<Body>);

impl ApiResponse {
    pub(crate) fn status(&self) -> u16 {
        self.0.status().as_u16()
    }

    pub(crate) fn header(&self, name: impl Into<HeaderName>) -> Option<String> {
        let value = self.0.headers().get(name.into())?;
        value.to_str().ok().map(str::to_owned)
    }

    /// The texts of the `Warning` headers, which have the form `299 - "text"`.
    fn warnings(&self) -> impl Iterator<Item = String> {
        let values = self.0.headers().get_all(header::WARNING).iter();
        values.filter_map(|value| {
            let value = String::from_utf8_lossy(value.as_bytes());
            serde_json::from_str(value.strip_prefix("299 - ")?).ok()
        })
    }

    /// Returns the response if its status is 2xx. Prints its warnings, and those of a 401, whose body gives no reason.
    ///
    /// # Errors
    /// A one-line error with the status and the node's message.
    pub(crate) fn success(self) -> Result<Self, Failure> {
        let status = self.status();
        if matches!(status, 200..=299 | 401) {
            self.warnings().for_each(|text| warn(&text));
        }
        if (200..=299).contains(&status) {
            return Ok(self);
        }

        Err(Self::failure(status, &self.text().unwrap_or_default()))
    }

    /// The error for a response with this status and body.
    pub(crate) fn failure(status: u16, body: &str) -> Failure {
        let error = serde_json::from_str::<ErrorEntity>(body).ok();
        let exception = error.as_ref().and_then(|error| error.exception.clone());
        let error_detail = error.map(error_detail).unwrap_or_default();
        let hint = match status {
            401 => "; the API secret or the password is missing or wrong",
            412 => {
                "; someone else changed it at the same time, and your change was not saved: run the command again"
            }
            // A node's own 503 has a message.
            503 if error_detail.is_empty() => LOAD_BALANCER_HINT,
            _ => "",
        };
        Box::new(Refusal {
            status: Status::of_http(status),
            text: format!("the node returned {status}{error_detail}{hint}"),
            response: Some((status, exception.unwrap_or_default())),
        })
    }

    /// The entity tag, if the cluster supports `If-Match` for this object. It then has a version before a dot.
    pub(crate) fn version_tag(&self) -> Option<String> {
        self.header(header::ETAG).filter(|tag| tag.contains('.'))
    }

    /// The whole body.
    ///
    /// # Errors
    /// The connection broke, or the body is too large or not UTF-8.
    pub(crate) fn text(mut self) -> Result<String, Failure> {
        let body = self.0.body_mut().with_config().limit(MAX_BUFFERED_BODY);
        Ok(body.read_to_string()?)
    }

    /// The whole body, read as JSON.
    ///
    /// # Errors
    /// As [`ApiResponse::text`], or the body is not the expected JSON.
    pub(crate) fn json<T: DeserializeOwned>(self) -> Result<T, Failure> {
        Ok(serde_json::from_str(&self.text()?)?)
    }

    /// The body as a stream.
    pub(crate) fn reader(self) -> impl Read {
        self.0.into_body().into_reader()
    }
}

#[derive(Deserialize)]
struct ErrorEntity {
    message: String,
    resource: Option<String>,
    exception: Option<String>,
}

/// The message of an error response, formatted as a suffix.
fn error_detail(
    ErrorEntity {
        message,
        resource,
        exception,
    }: ErrorEntity,
) -> String {
    let about = resource.filter(|name| {
        // Generic errors name the request path as the resource, which adds nothing.
        !name.is_empty() && !name.starts_with('/') && !message.contains(name.as_str())
    });
    let about = about.map_or_else(String::new, |name| format!(" ({name})"));
    // Openfire's message for these conflicts gives no reason.
    let is_duplicate = exception.is_some_and(|name| name.ends_with("AlreadyExistsException"));
    let reason = match is_duplicate && !message.contains("exists") {
        true => ": already exists",
        false => "",
    };
    let plain = |c: char| if c.is_control() { ' ' } else { c };
    format!(": {message}{about}{reason}")
        .chars()
        .map(plain)
        .collect()
}
