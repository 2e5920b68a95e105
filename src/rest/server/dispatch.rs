//! The request pipeline, from an authenticated caller to the handler's response.
//!
//! HTTP requests and the lines of a job both pass through [`dispatch`]: routing, scopes, rate limit,
//! body limits, strictness, idempotency, dry run, preconditions and error mapping.
//!
//! Every request allocates and moves the future of the whole pipeline, so the futures of optional
//! steps are boxed.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

use actix_web::http::Method;
use actix_web::web::Payload;
use bytes::Bytes;
use futures_util::TryFutureExt;
use futures_util::future::Either;
use hearth_base::config::Limits;
use hearth_base::telemetry::metrics::Bound;
use hearth_service::{Caller, IdempotencyKey, Service};
use hearth_state::{Refusal, RequestId};

use super::conditions::{Conditions, Tagged};
use super::{dry_run, lockout, pagination, permission, strict};
use crate::entities::Format;
use crate::error::{ApiError, ErrorKind, Result};
use crate::request::path::{QueryString, segments};
use crate::request::{Call, Deadline, EventStreamRequest, FileHeaders, Headers, Response};
use crate::routes::{
    Access, Base, Endpoint, RequestKind, ResponseKind, Route, find, is_below_public,
};

/// A request, independent of how it arrived. The provided methods stand for optional HTTP headers.
pub(super) trait Request {
    /// Whether [`dispatch`] charges the request to the rate limit of its API key.
    const IS_RATE_LIMITED_ON_ARRIVAL: bool;

    fn method(&self) -> &Method;

    fn path(&self) -> &str;

    fn query(&self) -> &str;

    /// The formats of the request body and of the response.
    fn formats(&self, endpoint: &Endpoint) -> Result<(Option<Format>, Format)>;

    async fn body(&mut self, endpoint: &Endpoint, max_bytes: usize) -> Result<Bytes>;

    /// The body, for a handler that streams it.
    fn upload(&mut self) -> Option<Payload>;

    fn conditions(&self) -> Result<Option<Conditions>>;

    fn idempotency_key(
        &self,
        _service: &Service,
        _caller: &str,
        _body: &[u8],
    ) -> Result<Option<IdempotencyKey>> {
        Ok(None)
    }

    fn is_csv(&self) -> bool {
        false
    }

    /// `None` without a `Content-Length`.
    fn file(&self) -> Option<FileHeaders> {
        None
    }

    /// The `charset` parameter of a CSV body's `Content-Type`.
    fn csv_charset(&self) -> Option<&str> {
        None
    }

    fn wants_local_reads(&self) -> bool {
        false
    }

    /// `None` unless the client asks for server-sent events.
    fn event_stream(&self) -> Option<EventStreamRequest> {
        None
    }
}

/// A successful response, with the data for its headers.
pub(super) struct Handled {
    /// The response and its `ETag`, if it has one.
    pub response: Tagged,
    pub headers: Headers,
    pub is_local_read: bool,
    /// The log index that the response reflects, if it is to be reported to the client.
    pub position: Option<u64>,
}

/// The result of routing a request path.
pub(super) struct Target {
    pub(super) base: Base,
    access: Access,
    pub(super) route: Option<(&'static Route, Vec<String>)>,
}

impl Target {
    /// `None` outside the API. A path that cannot be decoded is 400.
    pub(super) fn of(path: &str) -> Option<Result<Self>> {
        let (base, below) = Base::ALL.into_iter().find_map(|base| {
            let below = path.strip_prefix(base.path())?;
            let ends_at_segment = below.is_empty() || below.starts_with('/');
            ends_at_segment.then_some((base, below))
        })?;
        let Ok(segments) = segments(below) else {
            let message = "The path has a percent-escape that is malformed or not UTF-8";
            return Some(Err(ErrorKind::IllegalArgument.with(message, path)));
        };

        let route = find(base, segments.as_slice());
        let access = match &route {
            // Decided on the route, never on the text of the path.
            Some((route, _)) => route.access(),
            None if is_below_public(base, segments.as_slice()) => Access::Public,
            None => Access::Admin,
        };
        Some(Ok(Self {
            base,
            access,
            route,
        }))
    }

    /// Who may call. An unknown path needs credentials, unless it is below a public one.
    pub(super) fn access(&self) -> Access {
        self.access
    }

    /// Whether the request changes nothing: a read with any method, or a dry run.
    pub(super) fn only_reads(&self, method: &Method, query: &str) -> bool {
        let endpoint = self
            .route
            .as_ref()
            .and_then(|(route, _)| route.endpoint(method));
        endpoint.is_some_and(|endpoint| {
            endpoint.is_read()
                || endpoint.is_read_only
                || endpoint.scope().is_some_and(|scope| !scope.writes)
                || QueryString::parse(query)
                    .is_ok_and(|query| matches!(dry_run::applies(endpoint, &query), Ok(true)))
        })
    }
}

/// Checks a request and calls its handler. Without a `deadline`, one starts when the body is read.
pub(super) async fn dispatch<R: Request>(
    service: &Arc<Service>,
    target: Target,
    mut caller: Caller,
    mut request: R,
    deadline: Option<Deadline>,
) -> Result<Handled> {
    let path = request.path();
    let (route, params) = target
        .route
        .ok_or_else(|| ErrorKind::NotFound.about(path))?;
    let endpoint = find_endpoint(route, request.method(), path)?;

    // Neither check needs the body, so a request that fails one is refused without reading it.
    // A request whose body turns out to be invalid has still been counted.
    permission::check_scope(&caller, endpoint.scope(), path)?;
    if R::IS_RATE_LIMITED_ON_ARRIVAL {
        permission::check_rate(service, &caller, route, &params, path).await?;
    }

    let (content, accept) = request.formats(endpoint)?;
    let headers = Headers::default();

    let limits = &service.config().limits;
    let (body, upload) = take_body(&mut request, endpoint, limits).await?;
    caller.idempotency_key = request.idempotency_key(service, &caller.name, &body)?;

    let mut query = QueryString::parse(request.query()).map_err(|_| {
        ErrorKind::IllegalArgument.with(
            "The query has a percent-escape that is not UTF-8",
            request.path(),
        )
    })?;

    // A misspelt `dryRun` has an error of its own, so it is checked before the other parameters.
    let is_dry_run = dry_run::applies(endpoint, &query)?;
    strict::check_query(endpoint, &mut query)?;
    let query = query.with_default("encoding", request.csv_charset());

    // Starting a dry run removes the caller's idempotency key, so a dry run is never replayed.
    if is_dry_run {
        caller = Box::pin(dry_run::start(service, caller)).await?;
    }
    if let Some(response) = replay_response(service, endpoint, &caller).await? {
        return Ok(Handled {
            response: (response, None),
            headers,
            is_local_read: false,
            position: None,
        });
    }

    caller.refuses_lockout = !lockout::is_confirmed(endpoint, &query, &caller);

    let path = request.path();
    let local_reads = query.get("consistency") == Some("local") || request.wants_local_reads();
    let is_paginated = pagination::is_paginated(endpoint, &query);
    let deadline = deadline.unwrap_or_else(|| Deadline::new(limits.request_timeout()));
    let read_index = Rc::new(Cell::new(None));
    let call = Call {
        deadline: deadline.clone(),
        headers: headers.clone(),
        endpoint,
        upload: Cell::new(upload),
        is_csv: request.is_csv(),
        file: matches!(endpoint.takes, RequestKind::File)
            .then(|| request.file().map(Box::new))
            .flatten(),
        read: None,
        page: None,
        read_index: Rc::clone(&read_index),
        event_stream: request.event_stream(),
        service: Arc::clone(service),
        caller,
        path: path.to_owned(),
        params,
        query,
        body,
        content,
        accept,
        local_reads,
    };

    let conditions = conditions_of(&request, route)?;
    // In Openfire's API, new headers are opt-in. A feed has its position in the body.
    let uses_extensions = target.base == Base::Hearth || conditions.is_some() || is_paginated;
    let is_feed = matches!(endpoint.gives, ResponseKind::Feed { .. });
    let reports_position = endpoint.is_read() && uses_extensions && !is_feed;

    // A timeout only ends the wait. A write that has been proposed may still be applied.
    let handler = handle(endpoint, call, conditions);
    let Some(response) = deadline.limit(handler).await else {
        Bound::RequestTime.hit();
        return Err(ErrorKind::Unavailable.about(path).retry_after(1));
    };

    let response = response.map_err(|error| error.at(path))?;

    Ok(Handled {
        response,
        headers,
        is_local_read: local_reads,
        position: read_index.get().filter(|_| reports_position),
    })
}

/// # Errors
/// 405 if the route has no endpoint for the method.
fn find_endpoint(route: &'static Route, method: &Method, path: &str) -> Result<&'static Endpoint> {
    route.endpoint(method).ok_or_else(|| {
        ErrorKind::MethodNotAllowed
            .about(path)
            .header("allow", route.allow())
    })
}

/// Reads the body into memory, or returns it unread if the handler streams it.
async fn take_body(
    request: &mut impl Request,
    endpoint: &Endpoint,
    limits: &Limits,
) -> Result<(Bytes, Option<Payload>)> {
    Ok(match endpoint.takes {
        RequestKind::Nothing if endpoint.base == Base::Hearth => {
            let body = request.body(endpoint, limits.body_bytes).await?;
            strict::check_no_body(&body, request.path())?;
            (Bytes::new(), None)
        }
        RequestKind::Nothing => (Bytes::new(), None),
        RequestKind::Upload | RequestKind::File => (Bytes::new(), request.upload()),
        RequestKind::Bulk(_) | RequestKind::Lines | RequestKind::Table => {
            (request.body(endpoint, limits.bulk_body_bytes).await?, None)
        }
        RequestKind::Json { .. } if endpoint.has_large_body => {
            (request.body(endpoint, limits.bulk_body_bytes).await?, None)
        }
        RequestKind::Entity(_) | RequestKind::Vcard | RequestKind::Json { .. } => {
            (request.body(endpoint, limits.body_bytes).await?, None)
        }
    })
}

/// The preconditions of the request. With `None`, its response gets no `ETag`.
fn conditions_of(request: &impl Request, route: &Route) -> Result<Option<Conditions>> {
    Ok(match request.conditions()? {
        // Entity tags are opt-in elsewhere, but replacing an API key requires `If-Match`, so every
        // client needs the tag. Empty conditions add it to a read, and do not restrict a write.
        None if route.path.starts_with("/keys") => Some(Conditions::default()),
        conditions => conditions,
    })
}

pub(super) fn too_large(max_bytes: usize, path: &str) -> ApiError {
    ErrorKind::BodyTooLarge.with(format!("The body is larger than {max_bytes} bytes"), path)
}

/// The stored response for a retry of a write that was already applied under its idempotency key.
/// The handler is skipped, because it would see a state that others may have changed since.
async fn replay_response(
    service: &Service,
    endpoint: &Endpoint,
    caller: &Caller,
) -> Result<Option<Response>> {
    let Some(key) = caller.idempotency_key else {
        return Ok(None);
    };
    // Only a response without a body can be replayed without the handler.
    if !matches!(endpoint.gives, ResponseKind::Nothing) {
        return Ok(None);
    }

    let state = Box::pin(service.read()).await?;
    match state
        .requests
        .recall(RequestId(key.id), Some(key.fingerprint))
    {
        Some(Ok(_)) => Ok(Some(Response::Empty(endpoint.success))),
        Some(Err(refusal @ Refusal::RequestMismatch)) => Err(refusal.into()),
        // A refused request reaches the handler again, which words the error. Its proposal gets the
        // recorded refusal, and is not executed.
        Some(Err(_)) | None => Ok(None),
    }
}

/// Calls the handler. Not an `async fn`, whose future would hold copies of the call.
fn handle(
    endpoint: &'static Endpoint,
    call: Call,
    conditions: Option<Conditions>,
) -> impl Future<Output = Result<Tagged>> {
    match conditions {
        None => {
            let response = match endpoint.is_read() {
                true => Either::Left(pagination::read(endpoint, call)),
                false => Either::Right((endpoint.handler)(call)),
            };
            Either::Left(response.map_ok(|response| (response, None::<String>)))
        }
        Some(conditions) => {
            let response = handle_conditional(endpoint, call, conditions);
            Either::Right(Box::pin(response))
        }
    }
}

/// Calls the handler, and evaluates the preconditions of the request.
async fn handle_conditional(
    endpoint: &Endpoint,
    mut call: Call,
    conditions: Conditions,
) -> Result<Tagged> {
    if endpoint.method == Method::GET {
        let version = conditions.version(&mut call).await?;
        return conditions
            .tag(version, pagination::read(endpoint, call).await?)
            .await;
    }

    conditions.guard(&mut call)?;
    let service = Arc::clone(&call.service);
    let condition = call.caller.condition.clone();
    let response = (endpoint.handler)(call).await?;

    // A handler with nothing to change proposes no entry, so the log has not checked the condition.
    if let Some(condition) = condition
        && !condition.is_met(&*service.read().await?)
    {
        return Err(Refusal::PreconditionFailed.into());
    }
    Ok((response, None))
}
