//! The HTTP side of the API: authenticates a request, passes it to [`dispatch`], and writes the
//! response.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use actix_web::http::header::{self, HeaderName, HeaderValue};
use actix_web::http::{Method, StatusCode};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use hearth_base::memory::Reservation;
use hearth_base::telemetry::trace::{self, Phase};
use hearth_http::has_body;
use hearth_http::reading::{self, BodyError};
use hearth_http::{HttpService, HttpSpan};
use hearth_service::oidc::JwtKey;
use hearth_service::{Caller, IdempotencyKey, Service};

use super::conditions::Conditions;
use super::dispatch::{Handled, Request, Target, dispatch, too_large};
use super::respond::{RequestInfo, error_response, respond, with_headers};
use super::{idempotency, position, request_metrics};
use crate::auth::{self, Identity, allows_address, authenticate};
use crate::entities::{self, Format};
use crate::error::{ErrorKind, Result};
use crate::request::negotiation::{self, BadContentType};
use crate::request::{EventStreamRequest, FileHeaders, Headers};
use crate::routes::{Access, Base, Endpoint, RequestKind, ResponseKind, Route};

/// With the value `local`, reads are served from this node's state, which may be stale.
static CONSISTENCY_HEADER: HeaderName = HeaderName::from_static("x-hearth-consistency");

/// The HTTP service of the REST API.
pub(crate) struct Api {
    service: Arc<Service>,
}

impl HttpService for Api {
    /// Also handles paths that no other service claims, with 404.
    fn serves(&self, _: &str) -> bool {
        true
    }

    fn is_probe(&self, path: &str) -> bool {
        let path = path.strip_prefix(Base::Openfire.path()).unwrap_or_default();
        path.starts_with("/system/liveness") || path.starts_with("/system/readiness")
    }

    fn overloaded(&self, request: &HttpRequest) -> HttpResponse {
        let message = "This node has too many connections (limits.connections)";
        let error = ErrorKind::Unavailable.with(message, request.path());
        error_response(&error.retry_after(1), &RequestInfo::of(request))
    }

    fn internal_error(&self, request: &HttpRequest) -> HttpResponse {
        error_response(&ErrorKind::Internal.about(""), &RequestInfo::of(request))
    }

    fn handle(&self, request: HttpRequest, payload: Payload) -> LocalBoxFuture<'_, HttpResponse> {
        Box::pin(async move {
            let info = RequestInfo::of(&request);
            let target = Target::of(&info.path);

            let meter = match &target {
                Some(Ok(target)) => {
                    let route = target.route.as_ref().map(|(route, _)| *route);
                    request_metrics::of(target.base, route, request.method())
                }
                _ => &request_metrics::UNMATCHED,
            };
            let mut span = start_span(
                &request,
                target.as_ref().and_then(|found| found.as_ref().ok()),
            );

            let handler = pin!(async {
                let response = match target {
                    Some(target) => self.serve(&request, &info, payload, target).await,
                    None => Err(ErrorKind::NotFound.about(&info.path)),
                };
                response.unwrap_or_else(|error| error_response(&error, &info))
            });
            let response = span.run(handler).await;

            meter.record(span.duration(), &response);
            response
        })
    }
}

impl Api {
    pub(crate) fn new(service: Arc<Service>) -> Self {
        Self { service }
    }

    /// Serves a request for a path within the API.
    async fn serve(
        &self,
        request: &HttpRequest,
        info: &RequestInfo,
        payload: Payload,
        target: Result<Target>,
    ) -> Result<HttpResponse> {
        let path = &info.path;
        let target = target?;
        let caller = self.identify(request, path, target.access()).await?;
        if let Some((route, _)) = &target.route
            && *request.method() == Method::OPTIONS
        {
            return Ok(options_response(target.base, route));
        }

        // Each caller has its own share of the memory for bodies, so this follows authentication.
        let _memory = self.reserve_body(request, path, &caller).await?;
        let incoming = self.incoming(request, info, Some(payload));

        // The caller was authenticated against this node's state, which may lag. So a read is
        // authorised again below, and a write when its log entry is applied.
        let reader = target
            .only_reads(request.method(), request.query_string())
            .then(|| caller.clone());
        let mut handled = dispatch(&self.service, target, caller, incoming, None).await;
        if let Some(reader) = reader.filter(|reader| !self.service.auth.may_read_now(reader)) {
            handled = Box::pin(self.reauthorize(request, info, &reader, handled)).await;
        }

        Ok(self.http_response(handled?, info))
    }

    fn http_response(&self, handled: Handled, info: &RequestInfo) -> HttpResponse {
        // A local read may be stale, so its response says how far this node has applied the log.
        let applied = handled.is_local_read.then(|| self.service.local().index);
        let mut response = respond(handled.response, applied, info);

        append_exposed_headers(&mut response, &handled.headers);
        if let Some(index) = handled.position {
            position::set_header(&mut response, self.service.feed.position(index));
        }
        response
    }

    async fn reserve_body(
        &self,
        request: &HttpRequest,
        path: &str,
        caller: &Caller,
    ) -> Result<Reservation> {
        let limits = &self.service.config().limits;
        let reserved = hearth_http::reserve_body(request, &caller.name, limits).await;
        reserved.ok_or_else(|| ErrorKind::Unavailable.about(path).retry_after(1))
    }

    fn incoming<'r>(
        &self,
        request: &'r HttpRequest,
        info: &'r RequestInfo,
        payload: Option<Payload>,
    ) -> Incoming<'r> {
        Incoming {
            request,
            info,
            payload,
            timeout: self.service.config().limits.request_timeout(),
        }
    }

    /// Authenticates a reader again, because the read may reflect a revocation that a lagging node had
    /// not applied when the request arrived. With other permissions, the read is repeated.
    async fn reauthorize(
        &self,
        request: &HttpRequest,
        info: &RequestInfo,
        before: &Caller,
        handled: Result<Handled>,
    ) -> Result<Handled> {
        let path = &info.path;
        let not_found = || ErrorKind::NotFound.about(path);
        let target = Target::of(path).ok_or_else(not_found)??;
        let caller = self.identify(request, path, target.access()).await?;
        if caller.permissions() == before.permissions() {
            return handled;
        }
        drop(handled);

        // The first attempt has consumed the body, so only the client can repeat such a request.
        let retry = || Err(ErrorKind::Unavailable.about(path).retry_after(1));
        if has_body(request) {
            return retry();
        }

        let incoming = self.incoming(request, info, None);
        let handled = dispatch(&self.service, target, caller.clone(), incoming, None).await;
        match self.service.auth.may_read_now(&caller) {
            true => handled,
            false => retry(),
        }
    }

    /// Identifies the caller, who is anonymous where no credentials are needed.
    async fn identify(&self, request: &HttpRequest, path: &str, access: Access) -> Result<Caller> {
        if let Some(caller) = auth::local_caller(request)? {
            return Ok(caller);
        }

        let address = hearth_http::client_address(&self.service.forwarding, request);
        let anonymous = || Caller::new("", address, auth::VIA);
        let is_open = match access {
            Access::Admin => false,
            Access::Public => true,
            Access::Document => self.service.config().rest.openapi_public,
        };
        if is_open {
            return Ok(anonymous());
        }

        let mut state = self.service.local();
        if !self.service.auth.api_enabled(&state) {
            return Err(ErrorKind::Forbidden.about(path));
        }
        // Browsers send a CORS preflight request without credentials.
        if *request.method() == Method::OPTIONS {
            return Ok(anonymous());
        }
        if !allows_address(&self.service, &state, address) {
            return Err(ErrorKind::Unauthorized.about(path));
        }

        let _authentication = trace::phase(Phase::Authentication);
        let identity = authenticate(&self.service, &mut state, request, address).await?;
        if let Identity::Key(key) | Identity::Jwt(JwtKey { key, .. }) = &identity {
            self.service.api_keys.record_key_use(key);
        }

        let caller = identity.caller(address);
        Ok(self.service.auth.authenticated(caller, &state))
    }
}

/// The methods and request headers that a route accepts.
fn options_response(base: Base, route: &Route) -> HttpResponse {
    let mut response = with_headers(StatusCode::OK);
    if base == Base::Hearth {
        response.append_header((header::ACCESS_CONTROL_ALLOW_HEADERS, "prefer"));
    }
    // The common header has only the methods of Openfire's API.
    if route.endpoint(&Method::PATCH).is_some() {
        response.insert_header((header::ACCESS_CONTROL_ALLOW_METHODS, route.allow()));
    }
    response
        .insert_header((header::ALLOW, route.allow()))
        .finish()
}

/// Moves the handler's headers to the response, and lets scripts of other origins read them (CORS).
fn append_exposed_headers(response: &mut HttpResponse, headers: &Headers) {
    for (name, value) in headers.take() {
        let Ok(value) = HeaderValue::from_str(&value) else {
            continue;
        };
        let name = HeaderName::from_static(name);
        let exposed = HeaderValue::from_name(name.clone());

        let response_headers = response.headers_mut();
        response_headers.append(name, value);
        response_headers.append(header::ACCESS_CONTROL_EXPOSE_HEADERS, exposed);
    }
}

fn start_span(request: &HttpRequest, target: Option<&Target>) -> HttpSpan {
    let found = target.and_then(|target| Some((target.base, target.route.as_ref()?.0)));
    let template = found.map(|(base, route)| trace::Route(base.path(), route.path));
    let is_health_probe = found.is_some_and(|(_, route)| route.access() == Access::Public);
    if is_health_probe {
        return HttpSpan::of_probe(request, template);
    }

    let endpoint = found.and_then(|(_, route)| route.endpoint(request.method()));
    HttpSpan::start(request, template).long_running(endpoint.is_some_and(is_long_running))
}

/// Whether the endpoint is a long poll, or transfers an unlimited amount of data.
fn is_long_running(endpoint: &Endpoint) -> bool {
    matches!(
        endpoint.takes,
        RequestKind::Upload | RequestKind::File | RequestKind::Lines | RequestKind::Table
    ) || matches!(
        endpoint.gives,
        ResponseKind::Feed { .. } | ResponseKind::Download
    )
}

/// An HTTP request whose body has not been read yet.
struct Incoming<'r> {
    request: &'r HttpRequest,
    info: &'r RequestInfo,
    payload: Option<Payload>,
    /// Timeout for reading the body.
    timeout: Duration,
}

impl Request for Incoming<'_> {
    const IS_RATE_LIMITED_ON_ARRIVAL: bool = true;

    fn method(&self) -> &Method {
        self.request.method()
    }

    fn path(&self) -> &str {
        &self.info.path
    }

    fn query(&self) -> &str {
        self.request.query_string()
    }

    fn formats(&self, endpoint: &Endpoint) -> Result<(Option<Format>, Format)> {
        // The media type of an optional body matters only if there is one, which `body` finds out.
        let request_format = match has_optional_body(endpoint) {
            true => Some(Format::Json),
            false => request_format(endpoint, self.info, has_body(self.request))?,
        };
        Ok((request_format, response_format(endpoint, self.info)?))
    }

    async fn body(&mut self, endpoint: &Endpoint, max_bytes: usize) -> Result<Bytes> {
        let Some(payload) = self.payload.take() else {
            return Ok(Bytes::new());
        };
        let read = reading::read(self.request, payload, max_bytes, self.timeout).await;
        let body = read.map_err(|error| match error {
            BodyError::TooLarge => too_large(max_bytes, self.path()),
            BodyError::TimedOut => ErrorKind::RequestTimeout.about(self.path()),
            BodyError::Broken => ErrorKind::IllegalArgument.about(self.path()),
        })?;

        if has_optional_body(endpoint) {
            if is_blank_or_null(&body) {
                return Ok(Bytes::new());
            }
            request_format(endpoint, self.info, true)?;
        }
        Ok(body)
    }

    fn upload(&mut self) -> Option<Payload> {
        self.payload.take()
    }

    fn file(&self) -> Option<FileHeaders> {
        let length = self.request.headers().get(header::CONTENT_LENGTH)?;
        Some(FileHeaders {
            size: length.to_str().ok()?.parse().ok()?,
            media_type: self.info.content_type.clone(),
        })
    }

    fn conditions(&self) -> Result<Option<Conditions>> {
        Conditions::of(self.request)
    }

    fn idempotency_key(
        &self,
        service: &Service,
        caller: &str,
        body: &[u8],
    ) -> Result<Option<IdempotencyKey>> {
        idempotency::key(&service.local(), self.request, caller, body)
    }

    fn is_csv(&self) -> bool {
        self.info.has_csv_body()
    }

    fn csv_charset(&self) -> Option<&str> {
        let content_type = self.info.content_type.as_deref()?;
        crate::request::negotiation::charset(content_type).filter(|_| self.is_csv())
    }

    fn wants_local_reads(&self) -> bool {
        let consistency = self.request.headers().get(&CONSISTENCY_HEADER);
        consistency.is_some_and(|value| value == "local")
    }

    fn event_stream(&self) -> Option<EventStreamRequest> {
        let headers = self.request.headers();
        let is_wanted = headers
            .get_all(header::ACCEPT)
            .flat_map(HeaderValue::to_str)
            .any(|accepted| accepted.contains("text/event-stream"));

        let text = |value: &HeaderValue| value.to_str().map(str::to_owned).ok();
        is_wanted.then(|| EventStreamRequest {
            last_event: headers.get("last-event-id").and_then(text),
        })
    }
}

fn has_optional_body(endpoint: &Endpoint) -> bool {
    matches!(
        endpoint.takes,
        RequestKind::Json {
            is_required: false,
            ..
        }
    )
}

/// Whether the body is what clients send when they have none: `curl -d ''`, or a serialised `None`.
fn is_blank_or_null(body: &[u8]) -> bool {
    entities::json_text(body).is_ok_and(|text| matches!(text.trim_ascii(), "" | "null"))
}

/// The format of the request body, if the endpoint parses one.
fn request_format(
    endpoint: &Endpoint,
    info: &RequestInfo,
    has_body: bool,
) -> Result<Option<Format>> {
    if matches!(
        endpoint.takes,
        RequestKind::Nothing
            | RequestKind::Lines
            | RequestKind::Table
            | RequestKind::Upload
            | RequestKind::File
    ) {
        return Ok(None);
    }
    if endpoint.is_merge_patch
        && info
            .content_type
            .as_deref()
            .is_some_and(negotiation::is_merge_patch)
    {
        return Ok(Some(Format::Json));
    }

    let refuse = |kind: ErrorKind| Err(kind.about(&info.path));
    let takes_vcard = matches!(endpoint.takes, RequestKind::Vcard);
    let takes_json = matches!(endpoint.takes, RequestKind::Json { .. });
    match info.content_type.as_deref().map(negotiation::body) {
        Some(Ok(Format::Json)) if takes_vcard => refuse(ErrorKind::UnsupportedMediaType),
        Some(Ok(Format::Xml)) if takes_json => refuse(ErrorKind::UnsupportedMediaType),
        Some(Ok(format)) => Ok(Some(format)),
        Some(Err(BadContentType::Malformed)) => refuse(ErrorKind::IllegalArgument),
        Some(Err(BadContentType::Unsupported)) => refuse(ErrorKind::UnsupportedMediaType),
        None if takes_vcard => Ok(Some(Format::Xml)),
        None if has_body => refuse(ErrorKind::UnsupportedMediaType),
        None => Ok(None),
    }
}

/// The format of the response body.
///
/// # Errors
/// 406 if the client accepts none of the endpoint's formats.
fn response_format(endpoint: &Endpoint, info: &RequestInfo) -> Result<Format> {
    let format = match endpoint.gives {
        // These do not negotiate a format, so `Accept` is ignored and the value is a placeholder.
        ResponseKind::Nothing
        | ResponseKind::Json(_)
        | ResponseKind::Feed { .. }
        | ResponseKind::Download => Some(Format::Xml),
        ResponseKind::Entity(_) => info.accept.success(),
        ResponseKind::Vcard => info.accept.accepts_xml().then_some(Format::Xml),
    };
    format.ok_or_else(|| ErrorKind::NotAcceptable.about(&info.path))
}
