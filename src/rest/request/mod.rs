//! The request that a handler receives ([`Call`]), and the response that it returns.

mod deadline;
pub(crate) mod dry_run;
pub mod error;
mod json_rows;
pub(crate) mod listing;
pub mod negotiation;
pub mod path;
pub(crate) mod rows;

use std::cell::{Cell, RefCell};
use std::fmt::Display;
use std::rc::Rc;
use std::sync::Arc;

use actix_web::http::StatusCode;
use actix_web::web::Payload;
use bytes::Bytes;
pub(crate) use deadline::Deadline;
use error::{ApiError, Result};
use futures_util::stream::LocalBoxStream;
use hearth_base::userref::PathUser;
use hearth_service::backup::Download;
use hearth_service::{Caller, Service};
use hearth_state::State;
use path::Query;
use rows::{PageRange, Rows};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::entities::{self, BadBody, Entity, Format, Limits, Readable};

/// Headers that a handler adds to its response.
#[derive(Clone, Debug, Default)]
pub struct Headers(Rc<RefCell<Vec<(&'static str, String)>>>);

impl Headers {
    pub(crate) fn add(&self, name: &'static str, value: String) {
        self.0.borrow_mut().push((name, value));
    }

    pub fn take(&self) -> Vec<(&'static str, String)> {
        self.0.take()
    }
}

/// A request that has passed every check before its handler.
pub struct Call {
    pub service: Arc<Service>,
    pub caller: Caller,
    /// The path as received, for errors about the whole request.
    pub path: String,
    /// The path parameters as received, in route order.
    pub params: Vec<String>,
    /// The user that the path names.
    pub user: PathUser,
    pub query: Query,
    pub body: Bytes,
    /// The streamed body, for handlers that read it themselves.
    pub upload: Option<Payload>,
    /// What the headers say about a body that is a file.
    pub file: Option<Box<FileHeaders>>,
    /// Whether the body is CSV.
    pub is_csv: bool,
    /// Whether the client is the `hearth` command of release 0.3.0.
    pub is_from_cli_0_3: bool,
    /// The format of the body; `None` without a Content-Type.
    pub content: Option<Format>,
    /// The format of the response.
    pub accept: Format,
    /// Whether the client accepts this node's local state, which may be stale.
    pub local_reads: bool,
    pub deadline: Deadline,
    /// Additional response headers.
    pub headers: Headers,
    /// The snapshot that the response must reflect, if it has an entity tag or is one of several
    /// pages.
    pub read: Option<Arc<State>>,
    /// Set if the client wants one page of a list.
    pub page: Option<PageRange>,
    /// The log index of the first state that the handler has read.
    pub read_index: Rc<Cell<Option<u64>>>,
    /// Set if the client requested server-sent events.
    pub live: Option<EventStreamRequest>,
}

pub struct FileHeaders {
    /// In bytes.
    pub size: u64,
    pub media_type: Option<String>,
}

/// A request for server-sent events.
pub struct EventStreamRequest {
    /// The last event that the client received (`Last-Event-ID`).
    pub last_event: Option<String>,
}

impl Call {
    /// The `n`th path parameter, as received.
    pub(crate) fn param(&self, n: usize) -> &str {
        self.params.get(n).map_or("", String::as_str)
    }

    /// Reads the body; `None` where there is nothing to read (no body, or JSON `null`).
    ///
    /// # Errors
    /// 400 when the body cannot be read.
    pub fn read<T: Readable>(&self) -> Result<Option<T>> {
        self.read_with(T::decode)
    }

    /// Like [`Call::read`], with a custom decoder.
    ///
    /// # Errors
    /// 400 when the body cannot be read.
    pub(crate) fn read_with<T>(
        &self,
        decode: impl FnOnce(&[u8], Format, &Limits) -> std::result::Result<Option<T>, BadBody>,
    ) -> Result<Option<T>> {
        let Some(format) = self.content else {
            return Ok(None);
        };
        decode(&self.body, format, &self.limits()).map_err(|error| self.bad_body(&error))
    }

    /// Reads a body that exists only in JSON.
    ///
    /// # Errors
    /// 400 if the body is not valid JSON for `T`.
    pub(crate) fn read_json<T: DeserializeOwned>(&self) -> Result<T> {
        let text = entities::json_text(&self.body).map_err(|error| self.bad_body(&error))?;
        serde_json::from_str(&text).map_err(|error| self.bad_body(&error))
    }

    fn bad_body(&self, error: &dyn Display) -> ApiError {
        let message = format!("Could not parse the request body: {error}");
        ApiError::illegal(message, &self.path)
    }

    pub fn limits(&self) -> Limits {
        let limits = &self.service.config().limits;
        Limits {
            depth: limits.depth,
            entries: limits.body_values,
        }
    }

    /// The state for a linearizable read, which includes every acknowledged write, unless the
    /// client accepts local reads.
    ///
    /// # Errors
    /// 503 without a quorum.
    pub async fn state(&self) -> Result<Arc<State>> {
        let state = match &self.read {
            Some(state) => Arc::clone(state),
            None if self.local_reads => self.service.local(),
            None => self.service.read_for(&self.caller).await?,
        };
        self.read_index
            .set(self.read_index.get().or(Some(state.index)));
        Ok(state)
    }

    /// 200 with an entity.
    pub(crate) fn entity(&self, entity: &impl Entity) -> Response {
        Response::Body {
            status: StatusCode::OK,
            content_type: self.accept.content_type(),
            bytes: entities::encode(entity, self.accept).into(),
        }
    }
}

/// A handler's successful response.
pub enum Response {
    /// A status without a body.
    Empty(StatusCode),
    Body {
        status: StatusCode,
        content_type: &'static str,
        bytes: Bytes,
    },
    /// A body that is generated while it is sent.
    Stream {
        content_type: &'static str,
        /// No chunk may be empty.
        chunks: LocalBoxStream<'static, Bytes>,
    },
    /// A list that is not encoded yet, so that it can be paginated.
    List(Box<dyn Rows>),
    /// A file download. If it cannot be completed, the connection is aborted.
    Download(Download),
    /// Server-sent events, until the client disconnects.
    EventStreamRequest(LocalBoxStream<'static, Bytes>),
}

impl Response {
    /// A JSON response for Hearth's own endpoints. The keys are sorted.
    pub fn json(status: StatusCode, body: &impl Serialize) -> Self {
        Self::json_in_field_order(status, &json!(body))
    }

    /// Like [`Response::json`], for a body with messages, whose metadata must keep its numbers.
    pub(crate) fn exact_json(status: StatusCode, body: &impl Serialize) -> Self {
        Self::Body {
            status,
            content_type: "application/json",
            bytes: hearth_service::exact_json::to_string(body)
                .into_bytes()
                .into(),
        }
    }

    /// Like [`Response::json`], but cheaper, for a body whose fields are declared in sorted order.
    pub(crate) fn json_in_field_order(status: StatusCode, body: &impl Serialize) -> Self {
        Self::Body {
            status,
            content_type: "application/json",
            // Serialisation fails only for a map whose keys are not strings, and no body has one.
            bytes: serde_json::to_vec(body).unwrap_or_default().into(),
        }
    }
}

/// 200 without a body.
pub(crate) const DONE: Response = Response::Empty(StatusCode::OK);
/// 201 without a body.
pub(crate) const CREATED: Response = Response::Empty(StatusCode::CREATED);
