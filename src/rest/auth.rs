//! Authenticates REST API callers.

use std::borrow::Cow;
use std::sync::Arc;

use actix_web::http::header::{self, HeaderValue};
use actix_web::{HttpRequest, HttpResponse};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hearth_base::addresses::{ClientAddress, PROXY_ADVICE};
use hearth_base::telemetry::LogRateLimit;
use hearth_http::LocalUser;
use hearth_service::api_keys::{find_key, suspension};
use hearth_service::login_gate::{Attempt, Claim, LoginRequest, Throttled};
use hearth_service::oidc::JwtKey;
use hearth_service::properties::API_AUTH;
pub(crate) use hearth_service::properties::AuthKinds as Kinds;
use hearth_service::{Caller, NamedKey, Operator, SECRET_HOLDER, Service};
use hearth_state::State;
use hearth_state::keys::Key;

use crate::error::{ApiError, ErrorKind, Result};
use crate::request::warning_value;

/// The name of the API in the audit log.
pub(crate) const VIA: &str = "REST API";

/// The name of the socket in the audit log.
const VIA_SOCKET: &str = "hearth.sock";

/// The caller on the Unix socket in the data directory; `None` for other requests. The API settings
/// do not apply there, so that a mistake in them can be fixed.
///
/// # Errors
/// 403 for users other than root and the owner of the process.
pub(crate) fn local_caller(request: &HttpRequest) -> Result<Option<Caller>> {
    let Some(user) = request.conn_data::<LocalUser>() else {
        return Ok(None);
    };
    let refused = || ErrorKind::Forbidden.about(request.path());
    let name = user.trusted_name().ok_or_else(refused)?;
    Ok(Some(Caller::new(
        &name,
        ClientAddress::LOCALHOST,
        VIA_SOCKET,
    )))
}

/// Adds advice to the refusal of a client that is behind a proxy. It does not depend on the cause, so it reveals neither
/// whether there is a list nor whether the credentials are right. The body is Openfire's, and stays as it is.
pub(crate) fn advise_on_proxy(response: &mut HttpResponse, address: ClientAddress) {
    if address.is_behind_proxy()
        && let Ok(warning) = HeaderValue::from_str(&warning_value(PROXY_ADVICE))
    {
        response.headers_mut().append(header::WARNING, warning);
    }
}

/// Whether clients of this address may call.
pub(crate) fn allows_address(service: &Service, state: &State, address: ClientAddress) -> bool {
    static LIMIT: LogRateLimit = LogRateLimit::new();
    let allowed = service.auth.allows_address(state, address);
    if !allowed && let Some(left_out) = LIMIT.due() {
        let behind_proxy = address.is_behind_proxy();
        tracing::warn!(%address, behind_proxy, left_out, "refused a client whose address is not allowed");
    }
    allowed
}

/// The kinds of credentials that are accepted.
pub(crate) fn accepted_kinds(state: &State) -> Kinds {
    static LIMIT: LogRateLimit = LogRateLimit::new();
    let accepted_kinds = API_AUTH.get(state);
    if accepted_kinds == Kinds::None
        && let Some(left_out) = LIMIT.due()
    {
        let key = API_AUTH.key;
        tracing::error!(
            left_out,
            "rejecting all API requests: {key} must be basic or secret"
        );
    }
    accepted_kinds
}

/// The credentials of a request.
struct Credentials<'r> {
    /// The whole `Authorization` header, which may be the shared secret.
    header: Cow<'r, str>,
    /// The username and password, if the header decodes as Basic authentication.
    basic: Option<(String, String)>,
}

impl<'r> Credentials<'r> {
    /// COMPAT(openfire): several headers are joined with a comma, and the scheme may be missing.
    fn of(request: &'r HttpRequest) -> Option<Self> {
        let values = request.headers().get_all(header::AUTHORIZATION);
        let mut values = values.map(|value| value.to_str().unwrap_or_default());
        let mut header = Cow::Borrowed(values.next()?);
        for value in values {
            header.to_mut().extend([",", value]);
        }

        let basic = decode_basic(&header);
        Some(Self { header, basic })
    }

    /// The token after `Bearer`.
    fn bearer(&self) -> Option<&str> {
        let (scheme, token) = self.header.split_at_checked(7)?;
        scheme.eq_ignore_ascii_case("bearer ").then_some(token)
    }

    /// The API key that a JWT after `Bearer` stands for.
    async fn jwt_key(
        &self,
        service: &Service,
        state: &State,
        address: ClientAddress,
    ) -> Result<Option<JwtKey>> {
        let Some(token) = self.bearer() else {
            return Ok(None);
        };
        // Boxed, because this future is large and most requests do not need it.
        Ok(Box::pin(service.oidc.verify_bearer(state, token.trim(), address)).await?)
    }

    /// An API key is sent in place of the shared secret or a password, or after `Bearer`.
    fn possible_keys(&self) -> impl Iterator<Item = &str> {
        let secret = self.bearer().unwrap_or(&self.header);
        let password = self.basic.as_ref().map(|(_, password)| password.as_str());
        [Some(secret.trim()), password].into_iter().flatten()
    }

    fn key(&self, service: &Service, state: &State, address: ClientAddress) -> Option<NamedKey> {
        self.possible_keys()
            .find_map(|offered| service.api_keys.verify_key(state, offered, address))
    }

    /// The API key or the JWT that these are. Like other API keys, they work whichever kinds of credentials are
    /// accepted. They cannot be guessed, so they are not throttled.
    async fn token(
        &self,
        service: &Service,
        state: &State,
        address: ClientAddress,
    ) -> Result<Option<Identity>> {
        if let Some(key) = self.key(service, state, address) {
            return Ok(Some(Identity::Key(key)));
        }
        let jwt_key = self.jwt_key(service, state, address).await?;
        Ok(jwt_key.map(Identity::Jwt))
    }

    /// Passes the login gate, for the user that the header names or else for the shared secret.
    async fn enter<'a>(
        &'a self,
        service: &'a Service,
        state: &State,
        address: ClientAddress,
    ) -> Entered<'a> {
        let gate = &service.login_gate;
        let request =
            |claim| LoginRequest::new(claim, address, VIA).with_api_credentials(&self.header);
        let Some((name, _)) = &self.basic else {
            return gate.enter(state, request(Claim::SHARED_SECRET)).await;
        };

        // A shared secret may have the form of Basic credentials, and its network may be exempt.
        let is_name_in_secret = || {
            let secret = service.auth.known_secret(state);
            let basic = secret.and_then(|secret| decode_basic(secret.expose()));
            basic.is_some_and(|(own, _)| own == *name)
        };
        match gate.enter(state, request(Claim::user(name))).await {
            Err(_) if is_name_in_secret() => gate.enter(state, request(Claim::SHARED_SECRET)).await,
            entered => entered,
        }
    }
}

type Entered<'a> = std::result::Result<Attempt<'a>, Throttled>;

/// The username and the password in an `Authorization` header.
fn decode_basic(header: &str) -> Option<(String, String)> {
    let encoded = match header.split_at_checked(6) {
        Some((scheme, rest)) if scheme.eq_ignore_ascii_case("basic ") => rest.trim(),
        _ => header.trim(),
    };

    let decoded = String::from_utf8(STANDARD.decode(encoded).ok()?).ok()?;
    let (name, password) = decoded.split_once(':')?;
    Some((name.to_owned(), password.to_owned()))
}

/// An authenticated caller.
pub(crate) enum Identity {
    SecretHolder,
    Operator(Operator),
    Key(NamedKey),
    Jwt(JwtKey),
}

impl Identity {
    pub(crate) fn caller(self, address: ClientAddress) -> Caller {
        match self {
            Self::SecretHolder => Caller::new(SECRET_HOLDER, address, VIA),
            Self::Operator(operator) => Caller::operator(&operator, address, VIA),
            Self::Key(key) => Caller::with_api_key(key, address, VIA),
            Self::Jwt(JwtKey { key, valid_until }) => Caller {
                token_expires: Some(valid_until),
                ..Caller::with_api_key(key, address, VIA)
            },
        }
    }
}

/// Authenticates the caller of a request. If the credentials are valid only in a newer state, that
/// one replaces `state`.
///
/// # Errors
/// 401, 429 after many failures, or 503 if the keys to verify a JWT cannot be fetched.
pub(crate) async fn authenticate(
    service: &Service,
    state: &mut Arc<State>,
    request: &HttpRequest,
    address: ClientAddress,
) -> Result<Identity> {
    // Until then, credentials would expire and writes be dated by this machine's own clock.
    service.lease().first_contact().await;

    let path = request.path();
    let kinds = accepted_kinds(state);
    if kinds == Kinds::None {
        return Err(ErrorKind::Forbidden.about(path));
    }
    let Some(credentials) = Credentials::of(request) else {
        return Err(ErrorKind::Unauthorized.about(path));
    };

    if let Some(identity) = credentials.token(service, state, address).await? {
        return Ok(identity);
    }

    let mut entered = credentials.enter(service, state, address).await;
    if let Ok(attempt) = &mut entered
        && let Some(identity) = verify(service, state, kinds, &credentials, attempt).await?
    {
        return Ok(identity);
    }

    // Boxed, because this future is large and valid credentials do not need it.
    let retry = retry_or_refuse(service, state, &credentials, entered, address, path);
    Box::pin(retry).await
}

/// Checks credentials that failed in `state` against the newest state, because another node may
/// have changed the password or lifted the throttle a moment ago. Records a failure if they fail there too. A node
/// that cannot get that state must not call them wrong, because clients give up after a 401.
async fn retry_or_refuse<'a>(
    service: &'a Service,
    state: &mut Arc<State>,
    credentials: &'a Credentials<'_>,
    mut entered: Entered<'a>,
    address: ClientAddress,
    path: &str,
) -> Result<Identity> {
    let newest = service.read().await;
    if let Ok(newer) = &newest
        && newer.index > state.index
    {
        *state = Arc::clone(newer);
        if let Some(identity) = credentials.token(service, state, address).await? {
            if let Ok(attempt) = entered {
                attempt.withdraw();
            }
            return Ok(identity);
        }

        if entered.is_err() {
            entered = credentials.enter(service, state, address).await;
        }
        let kinds = accepted_kinds(state);
        if let Ok(attempt) = &mut entered
            && let Some(identity) = verify(service, state, kinds, credentials, attempt).await?
        {
            return Ok(identity);
        }
    }

    // A script whose key was suspended keeps calling. It is not guessing, and must not get its network throttled.
    let known_key = credentials
        .possible_keys()
        .find_map(|offered| find_key(state, offered));
    if let (Some((name, key)), Ok(_)) = (known_key, &newest) {
        if let Ok(attempt) = entered {
            attempt.withdraw();
        }
        return Err(refuse_key(service, name, key, address, path).await);
    }

    let throttled = match entered {
        Ok(attempt) => attempt.fail().await,
        Err(throttled) => Some(throttled),
    };
    Err(match (throttled, newest) {
        (Some(Throttled { retry_after }), _) => ErrorKind::TooManyRequests
            .about(path)
            .retry_after(retry_after),
        (None, Ok(_)) => ErrorKind::Unauthorized.about(path),
        (None, Err(unavailable)) => ApiError::from(unavailable).at(path),
    })
}

/// Audits why a key with the right secret cannot be used. The client does not learn that it would work at another address.
async fn refuse_key(
    service: &Service,
    name: &str,
    key: &Key,
    address: ClientAddress,
    path: &str,
) -> ApiError {
    let suspension = suspension(name, key);
    let reason = suspension
        .as_deref()
        .unwrap_or("the key is not allowed from this address");
    let request = LoginRequest::new(Claim::Nobody, address, VIA);
    service
        .login_gate
        .record_key_denial(request, name, reason)
        .await;

    let error = ErrorKind::Unauthorized.about(path);
    match suspension {
        Some(text) => error.header("warning", warning_value(&text)),
        None => error,
    }
}

/// Checks the shared secret, or a username and password.
async fn verify(
    service: &Service,
    state: &State,
    accepted_kinds: Kinds,
    credentials: &Credentials<'_>,
    attempt: &mut Attempt<'_>,
) -> Result<Option<Identity>> {
    let auth = &service.auth;
    if matches!(accepted_kinds, Kinds::Both | Kinds::Secret)
        && auth
            .verify_secret(state, attempt, &credentials.header)
            .await?
    {
        return Ok(Some(Identity::SecretHolder));
    }

    if !matches!(accepted_kinds, Kinds::Both | Kinds::Basic) {
        return Ok(None);
    }
    let Some((_, password)) = &credentials.basic else {
        return Ok(None);
    };

    let mut operator = auth.cached_operator(state, attempt, password);
    if operator.is_none() {
        operator = Box::pin(auth.verify_operator(state, attempt, password)).await?;
    }
    Ok(operator.map(Identity::Operator))
}
