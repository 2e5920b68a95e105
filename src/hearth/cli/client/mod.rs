//! The HTTP client of the CLI, which fails over to the next node if one is unavailable.
//!
//! Every write has an `Idempotency-Key`, so it is executed once however many nodes it is sent to.

mod address;
mod node;
mod response;
#[cfg(test)]
mod tests;
mod unix;

use std::collections::VecDeque;
use std::path::Path;
use std::time::Duration;

pub(crate) use address::Address;
use hearth_base::ids;
use hearth_base::secrets::Secret;
use hearth_rest::entities::format_of;
use hearth_rest::error::ErrorKind;
use hearth_rest::routes::Base;
use node::Node;
pub(crate) use response::ApiResponse;
use rustix::io::Errno;
use ureq::http::{HeaderName, Method, Request, Response, header};
use ureq::{Agent, AsSendBody};

use super::Failure;
use super::failure::{Status, is_error, refusal};
use super::prompt::LockoutConsent;

const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");
/// The applied log index of a local read.
const APPLIED: HeaderName = HeaderName::from_static("x-hearth-applied");

/// The query parameter of a dry run.
const DRY_RUN: &str = "dryRun=true";

/// The query parameter that confirms a lockout.
pub(crate) const CONFIRM_LOCKOUT: &str = "confirmLockout=true";

/// A client for a list of nodes, which are tried in order.
#[derive(Clone)]
pub(crate) struct Client {
    nodes: Vec<Node>,
    /// Whether nodes that do not answer a probe are tried last.
    probes: bool,
    /// The value of the `Authorization` header.
    authorization: Option<Secret>,
    /// Whether writes are sent as dry runs.
    dry_run: bool,
    /// Set for a command whose writes can lock the user or all administrators out.
    lockout_consent: Option<LockoutConsent>,
}

/// A request to the API.
#[derive(Clone, Debug)]
pub(crate) struct ApiRequest {
    pub method: Method,
    /// The path, including the query string.
    pub path: String,
    pub body: Option<Body>,
    /// A conditional header, and its entity tag.
    pub condition: Option<(HeaderName, String)>,
    /// Extra time allowed for the response, beyond the usual timeout.
    pub extra_time: Duration,
    /// Replaces the usual timeout.
    pub timeout: Option<Duration>,
}

#[derive(Clone, Debug)]
pub(crate) struct Body {
    pub content_type: &'static str,
    pub bytes: Vec<u8>,
}

impl Body {
    /// Detects the content type: XML if the body starts like XML, otherwise JSON.
    pub(crate) fn of(bytes: Vec<u8>) -> Self {
        Self {
            content_type: format_of(&bytes).content_type(),
            bytes,
        }
    }

    /// Extra time allowed for the response, because the node first hashes the passwords of all
    /// users in the body.
    fn extra_time(&self) -> Duration {
        Duration::from_millis(self.bytes.len() as u64 / 4)
    }
}

impl ApiRequest {
    pub(crate) fn new(method: Method, path: impl Into<String>) -> Self {
        Self {
            method,
            path: path.into(),
            body: None,
            condition: None,
            extra_time: Duration::ZERO,
            timeout: None,
        }
    }

    /// Allows extra time for the response.
    pub(crate) fn with_extra_time(self, extra_time: Duration) -> Self {
        Self { extra_time, ..self }
    }

    pub(crate) fn with_timeout(self, timeout: Duration) -> Self {
        let timeout = Some(timeout);
        Self { timeout, ..self }
    }

    pub(crate) fn json(self, value: &serde_json::Value) -> Self {
        let body = Body::of(value.to_string().into_bytes());
        Self {
            body: Some(body),
            ..self
        }
    }

    /// Makes a read return the entity tag. An empty tag matches nothing.
    pub(crate) fn with_tag(self) -> Self {
        let condition = Some((header::IF_NONE_MATCH, r#""""#.to_owned()));
        Self { condition, ..self }
    }

    /// A copy with one more query parameter.
    pub(crate) fn with(&self, parameter: &str) -> Self {
        let separator = if self.path.contains('?') { '&' } else { '?' };
        let path = format!("{}{separator}{parameter}", self.path);
        Self {
            path,
            ..self.clone()
        }
    }

    fn is_read(&self) -> bool {
        matches!(self.method, Method::GET | Method::HEAD)
    }
}

impl Client {
    /// # Errors
    /// The CA certificates cannot be read.
    pub(crate) fn new(
        addresses: Vec<Address>,
        timeout: Duration,
        ca: Option<&Path>,
        authorization: Option<Secret>,
    ) -> Result<Self, Failure> {
        let node = |address: Address| Ok(Node::new(address.agent(timeout, ca)?, address));
        let nodes = addresses.into_iter().map(node);
        Ok(Self {
            probes: nodes.len() > 1,
            nodes: nodes.collect::<Result<_, Failure>>()?,
            authorization,
            dry_run: false,
            lockout_consent: None,
        })
    }

    /// Sends writes as dry runs if `dry_run` is set.
    #[must_use]
    pub(crate) fn with_dry_run(self, dry_run: bool) -> Self {
        Self { dry_run, ..self }
    }

    #[must_use]
    pub(crate) fn with_lockout_consent(self, lockout_consent: Option<LockoutConsent>) -> Self {
        Self {
            lockout_consent,
            ..self
        }
    }

    /// Waits for a busy node instead of passing it over, for a request that acts on the node that gets it.
    #[must_use]
    pub(crate) fn in_strict_order(self) -> Self {
        Self {
            probes: false,
            ..self
        }
    }

    /// A client for each address, for a caller that chooses the node itself.
    pub(crate) fn each_node(&self) -> Vec<Self> {
        let only = |node: &Node| Self {
            nodes: vec![node.clone()],
            probes: false,
            ..self.clone()
        };
        self.nodes.iter().map(only).collect()
    }

    pub(crate) fn addresses(&self) -> impl Iterator<Item = &Address> {
        self.nodes.iter().map(|node| &node.address)
    }

    pub(crate) fn is_dry_run(&self) -> bool {
        self.dry_run
    }

    /// # Errors
    /// As [`Client::execute`].
    pub(crate) fn get(&self, path: &str) -> Result<ApiResponse, Failure> {
        self.execute(&ApiRequest::new(Method::GET, path))
    }

    /// Sends a request and returns the response if it is successful. If a read over the Unix socket
    /// fails for lack of a quorum, falls back to a local read.
    ///
    /// # Errors
    /// No node can be reached, or the response is an error.
    pub(crate) fn execute(&self, api_request: &ApiRequest) -> Result<ApiResponse, Failure> {
        let Some(consent) = self
            .lockout_consent
            .as_ref()
            .filter(|_| !api_request.is_read())
        else {
            return self.execute_unasked(api_request);
        };

        // Openfire's API asks the holder of the shared secret only on request.
        let result = match api_request.path.starts_with(Base::Openfire.path()) {
            true => self.execute_unasked(&api_request.with("confirmLockout=false")),
            false => self.execute_unasked(api_request),
        };
        match result {
            Err(failure) if is_error(&failure, ErrorKind::AdminLockout) => {
                consent.obtain(&failure)?;
                self.execute_unasked(&api_request.with(CONFIRM_LOCKOUT))
            }
            result => result,
        }
    }

    fn execute_unasked(&self, api_request: &ApiRequest) -> Result<ApiResponse, Failure> {
        let response = self.send(api_request)?;
        let is_local = matches!(self.addresses().next(), Some(Address::Socket(_)));
        if response.status() != 503 || !is_local || !api_request.is_read() {
            return response.success();
        }
        let local_read = api_request.with("consistency=local");
        let Ok(local_read) = self.send(&local_read).and_then(ApiResponse::success) else {
            return response.success();
        };
        let index = local_read.header(APPLIED).unwrap_or_default();
        eprintln!(
            "hearth: this node cannot reach a quorum; showing its local state at log index {index}"
        );
        Ok(local_read)
    }

    /// Returns the first response that is not 503, whatever its status; otherwise the last 503.
    ///
    /// # Errors
    /// No node can be reached.
    pub(crate) fn send(&self, api_request: &ApiRequest) -> Result<ApiResponse, Failure> {
        let dry_run_request =
            (self.dry_run && !api_request.is_read()).then(|| api_request.with(DRY_RUN));
        let api_request = dry_run_request.as_ref().unwrap_or(api_request);
        let key = match api_request.is_read() {
            true => None,
            false => Some(ids::random_uuid()?.to_string()),
        };
        let (mut busy, mut unreached, mut status) = (None, Vec::new(), Status::Unavailable);
        for Node { address, agent, .. } in self.candidates() {
            match self.send_to(address, agent, api_request, key.as_deref()) {
                Ok(response) if response.status() == 503 => busy = Some(response),
                Ok(response) => return Ok(response),
                Err(error) => {
                    if is_denied(&error) {
                        status = Status::NotAllowed;
                    }
                    let at = address.display_url(&api_request.path);
                    unreached.push(format!("{at}: {}", describe_error(&error)));
                }
            }
        }
        busy.ok_or_else(|| refusal(status, unreached.join("; ")))
    }

    /// The nodes in the order in which to try them. Unresponsive ones come last, as they may only be busy.
    fn candidates(&self) -> impl Iterator<Item = &Node> {
        let (mut nodes, mut deferred) = (self.nodes.iter(), VecDeque::new());
        std::iter::from_fn(move || {
            for node in nodes.by_ref() {
                if !self.probes || node.is_responsive() {
                    return Some(node);
                }
                deferred.push_back(node);
            }
            deferred.pop_front()
        })
    }

    fn send_to(
        &self,
        address: &Address,
        agent: &Agent,
        api_request: &ApiRequest,
        key: Option<&str>,
    ) -> Result<ApiResponse, ureq::Error> {
        let mut request = Request::builder()
            .method(&api_request.method)
            .uri(address.url(&api_request.path));
        if let Some(secret) = &self.authorization {
            request = request.header(header::AUTHORIZATION, secret.expose());
        }
        if let Some(key) = key {
            request = request.header(IDEMPOTENCY_KEY, key);
        }
        if let Some((name, tag)) = &api_request.condition {
            request = request.header(name, tag);
        }
        let response = match &api_request.body {
            Some(body) => {
                let request = request.header(header::CONTENT_TYPE, body.content_type);
                let request = request.body(body.bytes.as_slice())?;
                run(agent, request, api_request)
            }
            None => run(agent, request.body(())?, api_request),
        };
        response.map(ApiResponse)
    }
}

/// Runs the request with the timeouts of `api_request`.
fn run(
    agent: &Agent,
    request: Request<impl AsSendBody>,
    api_request: &ApiRequest,
) -> Result<Response<ureq::Body>, ureq::Error> {
    let extra_time = api_request.extra_time
        + api_request
            .body
            .as_ref()
            .map_or(Duration::ZERO, Body::extra_time);
    let timeout = api_request
        .timeout
        .or(agent.config().timeouts().recv_response);
    let timeout = timeout.map(|timeout| timeout + extra_time);
    let request = agent
        .configure_request(request)
        .timeout_recv_response(timeout)
        .timeout_per_read(timeout)
        .build();
    agent.run(request)
}

/// Whether the Unix socket's permissions denied access.
fn is_denied(error: &ureq::Error) -> bool {
    matches!(error, ureq::Error::Io(error) if error.kind() == std::io::ErrorKind::PermissionDenied)
}

/// Formats the error without the HTTP library's own wording.
fn describe_error(error: &ureq::Error) -> String {
    let text = match error {
        ureq::Error::Io(error) if Errno::from_io_error(error) == Some(Errno::CONNREFUSED) => {
            format!("{error} (start the node, or name another with --url)")
        }
        ureq::Error::Io(error) => error.to_string(),
        ureq::Error::Timeout(_) => "timed out".to_owned(),
        ureq::Error::HostNotFound => "host not found".to_owned(),
        other => other.to_string(),
    };
    // The TLS library's error arrives wrapped in several ways, which all keep its text.
    if text.contains("UnknownIssuer") {
        return format!("{text} (to trust a private CA, give its certificate with --ca)");
    }
    text
}
