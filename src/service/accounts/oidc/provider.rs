//! Requests to an identity provider. Each is over HTTPS, with a timeout and a size limit.
//!
//! Unlike webhooks, they may reach private addresses: most providers are internal, and only
//! administrators can name one.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hearth_base::telemetry::trace;
use serde::Deserialize;
use serde_json::Value;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use ureq::http::{Response, Uri, header};
use ureq::unversioned::resolver::DefaultResolver;
use ureq::{Agent, Body};

use super::jwt::{Claims, KeySet, quoted};
use crate::common::https;
use crate::common::oidc_settings::Settings;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_RESPONSE_BYTES: u64 = 256 * 1024;
/// How many requests a node makes at once. Each occupies a thread.
const MAX_CONCURRENT_REQUESTS: usize = 16;

/// A provider's discovery document. An issuer of workload tokens, such as Kubernetes, has only keys.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Metadata {
    pub issuer: String,
    pub jwks_uri: String,
    authorization_endpoint: Option<String>,
    token_endpoint: Option<String>,
    pub userinfo_endpoint: Option<String>,
    pub code_challenge_methods_supported: Option<Vec<String>>,
    pub id_token_signing_alg_values_supported: Option<Vec<String>>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
    /// RFC 9207 §3.
    pub authorization_response_iss_parameter_supported: Option<bool>,
}

impl Metadata {
    /// OpenID Connect Discovery §4.3.
    pub(super) fn check_issuer(&self, configured: &str) -> Result<(), String> {
        match self.issuer == configured {
            true => Ok(()),
            false => Err(format!(
                "the provider calls itself {} instead of {}; the two must be identical, including any trailing slash",
                quoted(&self.issuer),
                quoted(configured)
            )),
        }
    }

    pub(super) fn authorization_endpoint(&self) -> Result<&str, String> {
        endpoint(
            "authorization_endpoint",
            self.authorization_endpoint.as_deref(),
        )
    }

    pub(super) fn token_endpoint(&self) -> Result<&str, String> {
        endpoint("token_endpoint", self.token_endpoint.as_deref())
    }

    /// Basic authentication is the default of the standard.
    fn needs_secret_in_body(&self) -> bool {
        let methods = self.token_endpoint_auth_methods_supported.as_deref();
        let has = |name: &str| methods.unwrap_or_default().iter().any(|one| one == name);
        has("client_secret_post") && !has("client_secret_basic")
    }
}

fn endpoint<'m>(name: &str, url: Option<&'m str>) -> Result<&'m str, String> {
    let is_https = |url: &&str| url.starts_with("https://") && url.parse::<Uri>().is_ok();
    url.filter(is_https)
        .ok_or_else(|| format!("the discovery document has no {name} with an https:// URL"))
}

/// A successful response of the token endpoint. It has no `Debug`, because it holds credentials.
#[derive(Deserialize)]
pub(super) struct Tokens {
    pub id_token: String,
    pub access_token: Option<String>,
}

/// An error response of the token endpoint (RFC 6749 §5.2).
#[derive(Debug)]
pub(super) struct TokenRefusal {
    pub code: String,
    description: String,
}

impl std::fmt::Display for TokenRefusal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let text = format!("{}: {}", self.code, self.description);
        f.write_str(&quoted(text.trim_end_matches([':', ' '])))
    }
}

pub(super) struct Reply {
    pub status: u16,
    pub location: Option<String>,
    body: Vec<u8>,
}

impl Reply {
    fn read(mut response: Response<Body>) -> Result<Self, ureq::Error> {
        let location = response.headers().get(header::LOCATION);
        let location = location.and_then(|value| value.to_str().ok().map(str::to_owned));
        let status = response.status().as_u16();
        let body = response.body_mut().with_config().limit(MAX_RESPONSE_BYTES);
        Ok(Self {
            status,
            location,
            body: body.read_to_vec()?,
        })
    }

    fn token_refusal(&self) -> Option<TokenRefusal> {
        if !(400..500).contains(&self.status) {
            return None;
        }

        let error: Value = serde_json::from_slice(&self.body).ok()?;
        let description = error["error_description"].as_str().unwrap_or_default();
        Some(TokenRefusal {
            code: error["error"].as_str()?.to_owned(),
            description: description.to_owned(),
        })
    }

    fn into_body(self, url: &str) -> Result<Vec<u8>, String> {
        match self.status {
            200 => Ok(self.body),
            status @ 300..400 => Err(format!(
                "{url} responds with {status}, and redirects are not followed"
            )),
            status => Err(format!("{url} responds with {status}")),
        }
    }
}

/// Errors are texts for the log and for `hearth oidc check`.
#[derive(Clone)]
pub(super) struct Client {
    ca: Option<PathBuf>,
    permits: Arc<Semaphore>,
}

impl Client {
    pub(super) fn new(ca: Option<PathBuf>) -> Self {
        let permits = Arc::new(Semaphore::new(MAX_CONCURRENT_REQUESTS));
        Self { ca, permits }
    }

    async fn send(
        &self,
        url: &str,
        request: impl FnOnce(&Agent, &str) -> Result<Response<Body>, ureq::Error> + Send + 'static,
    ) -> Result<Reply, String> {
        let permit = timeout(REQUEST_TIMEOUT, Arc::clone(&self.permits).acquire_owned()).await;
        let Ok(Ok(permit)) = permit else {
            return Err("too many requests to identity providers are waiting".into());
        };

        let ca = self.ca.clone();
        let url = url.to_owned();
        let sent = trace::spawn_blocking(move || {
            let _permit = permit;
            let agent = https::agent(ca.as_deref(), REQUEST_TIMEOUT, DefaultResolver::default())?;
            let reply = request(&agent, &url).and_then(Reply::read);
            let without_query = url.split('?').next().unwrap_or_default();
            reply.map_err(|error| format!("the request to {without_query} failed: {error}"))
        });
        sent.await.map_err(|error| error.to_string())?
    }

    pub(super) async fn get(&self, url: &str) -> Result<Reply, String> {
        self.send(url, |agent, url| agent.get(url).call()).await
    }

    /// The caller must check the document's issuer.
    pub(super) async fn discover(&self, issuer: &str) -> Result<Metadata, String> {
        let url = format!(
            "{}/.well-known/openid-configuration",
            issuer.trim_end_matches('/')
        );
        let body = self.get(&url).await?.into_body(&url)?;
        serde_json::from_slice(&body)
            .map_err(|error| format!("{url} is not a discovery document: {error}"))
    }

    pub(super) async fn keys(&self, metadata: &Metadata) -> Result<KeySet, String> {
        let url = endpoint("jwks_uri", Some(&metadata.jwks_uri))?;
        let body = self.get(url).await?.into_body(url)?;
        KeySet::parse(&body).ok_or_else(|| format!("{url} is not a JSON Web Key Set"))
    }

    /// Exchanges an authorization code for tokens.
    pub(super) async fn redeem(
        &self,
        metadata: &Metadata,
        settings: &Settings,
        code: &str,
        verifier: &str,
    ) -> Result<Result<Tokens, TokenRefusal>, String> {
        let mut form = vec![
            ("grant_type", "authorization_code".to_owned()),
            ("code", code.to_owned()),
            ("code_verifier", verifier.to_owned()),
            ("redirect_uri", settings.redirect_uri()),
        ];
        let authorization = authenticate_client(metadata, settings, &mut form);

        let url = metadata.token_endpoint()?;
        let reply = self.send(url, move |agent, url| {
            let mut request = agent.post(url).header(header::ACCEPT, "application/json");
            if let Some(authorization) = authorization {
                request = request.header(header::AUTHORIZATION, authorization);
            }
            request.send_form(form)
        });
        let reply = reply.await?;
        if let Some(refusal) = reply.token_refusal() {
            return Ok(Err(refusal));
        }

        // The parser's message could repeat a token.
        let tokens = serde_json::from_slice(&reply.into_body(url)?);
        tokens
            .map(Ok)
            .map_err(|_| format!("the response of {url} has no ID token"))
    }

    pub(super) async fn userinfo(&self, url: &str, access_token: &str) -> Result<Claims, String> {
        let authorization = format!("Bearer {access_token}");
        let reply = self.send(url, move |agent, url| {
            let request = agent.get(url).header(header::ACCEPT, "application/json");
            request.header(header::AUTHORIZATION, authorization).call()
        });
        let body = reply.await?.into_body(url)?;
        Claims::parse(&body).ok_or_else(|| format!("the response of {url} is not a JSON object"))
    }
}

/// Identifies Hearth to the token endpoint: either by the returned `Authorization` header, or by
/// fields that are added to `form`.
fn authenticate_client(
    metadata: &Metadata,
    settings: &Settings,
    form: &mut Vec<(&'static str, String)>,
) -> Option<String> {
    if let Some(secret) = &settings.client_secret
        && !metadata.needs_secret_in_body()
    {
        return Some(basic(&settings.client_id, secret.expose()));
    }

    form.push(("client_id", settings.client_id.clone()));
    if let Some(secret) = &settings.client_secret {
        form.push(("client_secret", secret.expose().to_owned()));
    }
    None
}

/// RFC 6749 §2.3.1: both parts are form-encoded first.
fn basic(client_id: &str, secret: &str) -> String {
    let encode = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
    let credentials = format!("{}:{}", encode(client_id), encode(secret));
    format!("Basic {}", STANDARD.encode(credentials))
}
