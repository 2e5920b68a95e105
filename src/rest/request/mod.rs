//! The request that a handler receives ([`Call`]), and the types of its other arguments and its result.

mod deadline;
pub(crate) mod dry_run;
mod extract;
mod json_rows;
pub(crate) mod listing;
pub mod negotiation;
pub mod path;
mod query;
mod reply;
pub(crate) mod rows;
mod warnings;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use actix_web::http::StatusCode;
use actix_web::web::Payload;
use bytes::Bytes;
pub(crate) use deadline::Deadline;
pub(crate) use extract::{Body, Extract, Json, OptionalJson, Path, Query, Segment, text_segment};
use futures_util::stream::LocalBoxStream;
use hearth_service::backup::Download;
use hearth_service::{Caller, Service};
use hearth_state::State;
pub(crate) use json_rows::JsonListing;
pub(crate) use listing::Listing;
pub(crate) use path::QueryString;
pub(crate) use query::{Flag, Number, Parameters, QueryValue};
pub(crate) use reply::{Accepted, Created, Done, Encoded, EncodedJson, Reply, StreamedJson};
use rows::{PageRange, Rows};
use serde::Serialize;
use serde_json::json;
pub(crate) use warnings::warning_value;

use crate::entities::{BadBody, Format, Limits};
use crate::error::Result;
use crate::routes::Endpoint;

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

/// A request that has passed every check before its handler. Only extractors read its parameters
/// and its body, so that a handler's signature names all of them.
pub struct Call {
    pub endpoint: &'static Endpoint,
    pub service: Arc<Service>,
    pub caller: Caller,
    /// The path as received, for errors about the whole request.
    pub path: String,
    /// The path parameters as received, in route order.
    pub params: Vec<String>,
    pub query: QueryString,
    pub body: Bytes,
    /// The streamed body, for handlers that read it themselves.
    pub upload: Cell<Option<Payload>>,
    /// What the headers say about a body that is a file.
    pub file: Option<Box<FileHeaders>>,
    /// Whether the body is CSV.
    pub is_csv: bool,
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
    pub event_stream: Option<EventStreamRequest>,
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
    /// Reads an XML or JSON body; `None` where there is nothing to read (no body, or JSON `null`).
    ///
    /// # Errors
    /// 400 when the body cannot be read.
    pub(crate) fn decode<T>(
        &self,
        decode: impl FnOnce(&[u8], Format, &Limits) -> std::result::Result<Option<T>, BadBody>,
    ) -> Result<Option<T>> {
        let Some(format) = self.content else {
            return Ok(None);
        };
        decode(&self.body, format, &self.limits()).map_err(|error| self.bad_body(&error))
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
}

/// The response that a handler's result becomes.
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
    EventStream(LocalBoxStream<'static, Bytes>),
}

impl Response {
    pub(crate) fn ok(content_type: &'static str, bytes: Bytes) -> Self {
        Self::Body {
            status: StatusCode::OK,
            content_type,
            bytes,
        }
    }

    /// The keys are sorted.
    pub(crate) fn json(status: StatusCode, body: &impl Serialize) -> Self {
        Self::Body {
            status,
            content_type: "application/json",
            // A `Value` can always be serialised.
            bytes: serde_json::to_vec(&json!(body)).unwrap_or_default().into(),
        }
    }
}
