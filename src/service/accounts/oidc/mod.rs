//! OpenID Connect: single sign-on to the console, and JSON Web Tokens (JWTs) as API credentials.
//!
//! A node contacts only issuers that an administrator has configured, in `oidc.issuer` or in an API
//! key, and the endpoints that their discovery documents name. Tokens are verified here; the state
//! sees only issuers and subjects.
//!
//! ```text
//! login, flow     the authorization code flow, and its secrets
//! confirmation    what an account with a role needs besides the provider's word
//! sealing         keeps the state of a login in a cookie
//! accounts        which account an identity logs in to; bindings and self-service logins
//! bearer          API keys that are bound to JWTs
//! check           tests the settings step by step
//! jwt             signing keys, signatures and claims
//! provider        requests to a provider
//! cache           this node's copy of each provider's metadata and keys
//! ```

mod accounts;
mod bearer;
mod cache;
mod check;
mod confirmation;
mod flow;
mod jwt;
mod login;
mod provider;
mod sealing;

use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health;
use hearth_base::worker::{Next, Worker};
use hearth_state::State;

pub use self::accounts::SelfService;
pub use self::bearer::JwtKey;
use self::cache::ProviderCache;
pub use self::check::Check;
pub use self::confirmation::{CONFIRMATION_PAGE, PendingLogin};
pub use self::flow::FLOW_LIFETIME;
use self::jwt::{Claims, Token, TokenError};
pub use self::login::{Callback, Completed, LoginError, Redirect, SignedIn};
use self::provider::Client;
use crate::Backend;
use crate::accounts::auth::AuthManager;
use crate::common::login_gate::LoginGate;
pub use crate::common::oidc_settings::{CALLBACK_PAGE, LOGIN_PAGE, Settings};

/// The console page on which users manage their own app passwords.
pub const SELF_SERVICE_PAGE: &str = "app-passwords";

const HEALTH_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Logs users in through an identity provider, and verifies the JWTs of API callers.
pub struct OidcManager {
    backend: Arc<Backend>,
    auth: Arc<AuthManager>,
    login_gate: Arc<LoginGate>,
    client: Client,
    providers: ProviderCache,
}

/// Why a token was not accepted.
#[derive(Debug, thiserror::Error)]
enum VerifyError {
    #[error(transparent)]
    Token(#[from] TokenError),
    /// The signing keys cannot be fetched. The string says why.
    #[error("{0}")]
    Provider(String),
}

impl OidcManager {
    pub(crate) fn new(
        backend: &Arc<Backend>,
        auth: &Arc<AuthManager>,
        login_gate: &Arc<LoginGate>,
    ) -> Arc<Self> {
        let client = Client::new(backend.config.oidc.ca.clone());
        Arc::new(Self {
            backend: Arc::clone(backend),
            auth: Arc::clone(auth),
            login_gate: Arc::clone(login_gate),
            providers: ProviderCache::new(client.clone()),
            client,
        })
    }

    /// Starts the worker that reports the providers which this node cannot use.
    pub(crate) fn start_health_check(self: &Arc<Self>) {
        let manager = Arc::clone(self);
        let worker = Worker::per_node("identity-providers").every(HEALTH_CHECK_INTERVAL);
        self.backend.workers().spawn(worker, move || {
            let problem = manager.providers.retry_failures(&manager.backend.local());
            let findings = manager.backend.findings();
            findings.set_warning(health::Check::IdentityProvider, problem);
            std::future::ready(Ok(Next::Idle))
        });
    }

    /// Verifies a token's signature and claims. `issuer` must come from the configuration, never
    /// from the token.
    async fn verify(
        &self,
        state: &State,
        token: &Token<'_>,
        issuer: &str,
        audience: &str,
    ) -> Result<Claims, VerifyError> {
        // First, so that a token that is invalid anyway causes no request.
        token
            .unverified()
            .check(issuer, audience, Timestamp::now())?;

        let cached = self.providers.of(state, issuer);
        let provider = cached.get().await.map_err(VerifyError::Provider)?;
        match token.verify(&provider.keys) {
            // The provider may have rotated its keys since they were cached.
            Err(TokenError::UnknownKey) => {
                let newer = cached.after_unknown_key().await;
                Ok(token.verify(&newer.unwrap_or(provider).keys)?)
            }
            verified => Ok(verified?),
        }
    }
}
