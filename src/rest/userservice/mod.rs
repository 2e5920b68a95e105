//! The legacy User Service: manages users, rosters and groups through query parameters.
//!
//! It is older than the REST API, and old scripts and plugins still use it. Its secret is part of
//! the URL, so a query must never be logged.
//!
//! Its parameters are typed like an endpoint's, but it bypasses the router: it writes on `GET`,
//! takes its secret from a parameter, and reports errors with status 200.

mod operations;
mod parameters;
mod reply;
#[cfg(test)]
mod tests;

use std::pin::pin;
use std::sync::{Arc, LazyLock};

use actix_web::http::{Method, StatusCode, header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use hearth_base::addresses::ClientAddress;
use hearth_base::telemetry::trace::{self, Phase};
use hearth_http::reading::BodyError;
use hearth_http::{HttpService, HttpSpan};
use hearth_service::login_gate::{Claim, LoginRequest, Throttled};
use hearth_service::properties::{API_AUTH, AuthKinds, USER_SERVICE_ENABLED};
use hearth_service::{Caller, SECRET_HOLDER, Service};
use hearth_state::State;
use parameters::RawParameters;
pub(crate) use parameters::UserServiceParameters;
use reply::{Code, Reply};

use crate::auth::{advise_on_proxy, allows_address};
use crate::meter::{Meter, OTHER};
use crate::request::negotiation;
use crate::server::idempotency;

/// The name of the service in the audit log.
const VIA: &str = "User Service";
const ALLOW: &str = "GET,POST,OPTIONS";

pub(crate) static METER: LazyLock<Meter> =
    LazyLock::new(|| Meter::new("/plugins/userService/userservice".into(), OTHER));

/// The path under which the service is called.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ServicePath {
    /// Below the REST API.
    Current,
    /// The paths used by older documentation and plugins.
    Alias,
}

impl ServicePath {
    fn of(path: &str) -> Option<Self> {
        let path = path.strip_suffix('/').unwrap_or(path);
        let plugin = path
            .strip_prefix("/plugins/")?
            .strip_suffix("/userservice")?;
        match plugin {
            "restapi/v1" => Some(Self::Current),
            "restapi" => Some(Self::Alias),
            name if name.eq_ignore_ascii_case("userservice") => Some(Self::Alias),
            _ => None,
        }
    }
}

pub(crate) struct UserService {
    service: Arc<Service>,
}

impl HttpService for UserService {
    fn serves(&self, path: &str) -> bool {
        ServicePath::of(path).is_some()
    }

    fn handle(&self, request: HttpRequest, payload: Payload) -> LocalBoxFuture<'_, HttpResponse> {
        Box::pin(async move {
            let route = trace::Route("", METER.endpoint.as_str());
            let handler = pin!(self.respond(&request, payload));
            let mut span = HttpSpan::start(&request, Some(route));
            let response = span.run(handler).await;
            METER.record(span.duration(), &response);
            response
        })
    }
}

impl UserService {
    pub(crate) fn new(service: Arc<Service>) -> Self {
        Self { service }
    }

    async fn respond(&self, request: &HttpRequest, payload: Payload) -> HttpResponse {
        let state = self.service.local();
        if !self.is_enabled(&state) {
            let status = match ServicePath::of(request.path()) {
                Some(ServicePath::Current) => StatusCode::FORBIDDEN,
                _ => StatusCode::OK,
            };
            return Reply::error(status, Code::Disabled).respond();
        }

        let mut allow = match *request.method() {
            Method::GET | Method::POST => {
                let address = hearth_http::client_address(&self.service.forwarding, request);
                let reply = self.reply(&state, address, request, payload).await;
                let reply = reply.unwrap_or_else(|error| error);

                let is_unauthorised = reply.is_unauthorised();
                let mut response = reply.respond();
                if is_unauthorised {
                    advise_on_proxy(&mut response, address);
                }
                return response;
            }
            Method::OPTIONS => HttpResponse::Ok(),
            // COMPAT(openfire): Openfire treats HEAD like GET. Hearth rejects it.
            _ => HttpResponse::MethodNotAllowed(),
        };
        allow.insert_header((header::ALLOW, ALLOW)).finish()
    }

    fn is_enabled(&self, state: &State) -> bool {
        self.service.auth.api_enabled(state)
            && self.service.config().userservice.enabled
            && USER_SERVICE_ENABLED.get(state)
    }

    async fn reply(
        &self,
        state: &State,
        address: ClientAddress,
        request: &HttpRequest,
        payload: Payload,
    ) -> Result<Reply, Reply> {
        if !allows_address(&self.service, state, address) {
            return Err(Code::NotAuthorised.into());
        }

        let form = self.form(address, request, payload).await?;
        let charset = form_type(request).and_then(negotiation::charset);
        let mut raw =
            RawParameters::parse(request.query_string(), &form, charset).ok_or(Code::Illegal)?;
        let spelling = raw.correct_case();
        let parameters = raw.typed().map_err(|_| Code::Illegal)?;
        let state = self
            .authenticate(state, address, &parameters.secret)
            .await?;

        // A wrong secret is reported first.
        spelling.map_err(|error| Reply::misspelt(&error))?;

        let mut caller = Caller::new(SECRET_HOLDER, address, VIA);
        // The same secret can undo a lockout, if the REST API accepts it.
        caller.refuses_lockout =
            !matches!(API_AUTH.get(&state), AuthKinds::Both | AuthKinds::Secret);
        caller.idempotency_key =
            idempotency::key_of_any_method(&state, request, &caller.name, &form)
                .map_err(|_| Code::Illegal)?;
        if raw.is_dry_run().map_err(|_| Code::Illegal)? {
            caller = caller.into_dry_run(&state);
        }
        drop(state);

        operations::run(&self.service, &caller, parameters).await
    }

    /// Checks the secret, and returns the current state, in which it holds.
    async fn authenticate(
        &self,
        local: &State,
        address: ClientAddress,
        secret: &str,
    ) -> Result<Arc<State>, Reply> {
        let _authentication = trace::phase(Phase::Authentication);
        let throttled = |throttled: Throttled| Reply::throttled(throttled.retry_after);
        let auth = &self.service.auth;

        let request =
            LoginRequest::new(Claim::SHARED_SECRET, address, VIA).with_api_credentials(secret);
        let entered = self.service.login_gate.enter(local, request).await;
        let mut attempt = entered.map_err(throttled)?;
        if !auth.verify_secret(local, &mut attempt, secret).await? {
            return Err(attempt
                .fail()
                .await
                .map_or(Code::NotAuthorised.into(), throttled));
        }

        // This node may not have applied a change of the secret yet.
        let current = self.service.read().await?;
        if !auth.verify_secret(&current, &mut attempt, secret).await?
            || !allows_address(&self.service, &current, address)
        {
            return Err(Code::NotAuthorised.into());
        }
        Ok(current)
    }

    /// Reads the body if it is a URL-encoded form.
    async fn form(
        &self,
        address: ClientAddress,
        request: &HttpRequest,
        payload: Payload,
    ) -> Result<Bytes, Reply> {
        if form_type(request).is_none() {
            return Ok(Bytes::new());
        }
        let limits = &self.service.config().limits;
        let timeout = limits.request_timeout();
        let read =
            hearth_http::read_anonymous(address.ip(), request, payload, limits.body_bytes, timeout)
                .await;
        read.map_err(|error| match error {
            BodyError::TooLarge => Reply::error(StatusCode::PAYLOAD_TOO_LARGE, Code::Illegal),
            BodyError::TimedOut => Reply::error(StatusCode::REQUEST_TIMEOUT, Code::Illegal),
            BodyError::Broken => Code::Illegal.into(),
        })
    }
}

/// The `Content-Type` of a request that posts a URL-encoded form.
fn form_type(request: &HttpRequest) -> Option<&str> {
    let content_type = request.headers().get(header::CONTENT_TYPE)?.to_str().ok()?;
    let essence = content_type.split(';').next()?.trim();

    let is_form = essence.eq_ignore_ascii_case("application/x-www-form-urlencoded");
    (is_form && *request.method() == Method::POST).then_some(content_type)
}
