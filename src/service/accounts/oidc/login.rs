//! Console logins by the authorization code flow with PKCE (OpenID Connect Core §3.1).

use std::iter;

use hearth_base::addresses::ClientAddress;
use hearth_base::clock::Timestamp;
use hearth_base::secrets::Secret;
use hearth_base::telemetry::LogRateLimit;
use hearth_state::identities::{Access, Command as Change, Identity, Login};
use hearth_state::{Command, Credential, Refusal, State};

use super::accounts::{VIA, account_to_bind, audit_text};
use super::flow::{Flow, cookie_of, sealed_flows};
use super::jwt::{Claims, Token, TokenError, quoted};
use super::provider::Metadata;
use super::{OidcManager, PendingLogin, SELF_SERVICE_PAGE, SelfService, VerifyError};
use crate::accounts::auth::console_logins::{hash, new_token};
use crate::common::backend::Request;
use crate::common::login_gate::{Claim, LoginRequest};
use crate::common::oidc_settings::Settings;
use crate::{Caller, ServiceError};

/// The start of a login.
pub struct Redirect {
    /// The provider's login page.
    pub url: String,
    /// What the browser must present with the callback.
    pub cookie: String,
}

/// The provider's response, as the browser delivers it.
pub struct Callback<'c> {
    pub cookie: &'c str,
    pub state: &'c str,
    pub code: &'c str,
    pub error: Option<&'c str>,
    /// The parameter `iss` (RFC 9207).
    pub issuer: Option<&'c str>,
}

/// A completed login.
pub struct Completed {
    pub login: SignedIn,
    /// The browser's other logins that are under way. Empty if there are none.
    pub cookie: String,
}

/// What a login gives access to.
pub enum SignedIn {
    Console {
        token: String,
        return_to: String,
    },
    SelfService(SelfService),
    /// Only the page that asks for the account's password. The cookie holds the [`PendingLogin`].
    Unconfirmed {
        cookie: String,
    },
}

#[derive(Debug, thiserror::Error)]
pub enum LoginError {
    #[error("single sign-on is not configured")]
    NotConfigured,
    /// The callback has no valid cookie.
    #[error("this login has expired, or was started in another browser")]
    Expired,
    #[error("too many logins have failed; try again in {0} s")]
    Throttled(u32),
    #[error("{reason}")]
    Refused {
        /// The username that the provider has vouched for. The reason is logged only if this account exists.
        name: Option<String>,
        reason: String,
    },
    /// The string is for the log, because it describes the internal network.
    #[error("the identity provider cannot be reached, or its response is invalid")]
    Provider(String),
    #[error(transparent)]
    Service(#[from] ServiceError),
}

impl LoginError {
    pub(super) fn refused(reason: impl Into<String>) -> Self {
        Self::Refused {
            name: None,
            reason: reason.into(),
        }
    }

    pub(super) fn refused_user(name: &str, reason: impl ToString) -> Self {
        Self::Refused {
            name: Some(name.to_owned()),
            reason: reason.to_string(),
        }
    }
}

impl From<TokenError> for LoginError {
    fn from(error: TokenError) -> Self {
        Self::refused(format!("the provider's ID token was refused: {error}"))
    }
}

impl From<VerifyError> for LoginError {
    fn from(error: VerifyError) -> Self {
        match error {
            VerifyError::Token(error) => error.into(),
            VerifyError::Provider(error) => Self::Provider(error),
        }
    }
}

impl OidcManager {
    /// Starts a login that ends at the console page `return_to`. `cookie` is that of earlier logins.
    ///
    /// # Errors
    /// Single sign-on is not configured, or the provider or the cluster is unavailable.
    pub async fn begin_login(&self, return_to: &str, cookie: &str) -> Result<Redirect, LoginError> {
        self.redirect(return_to, cookie)
            .await
            .inspect_err(log_provider_error)
    }

    async fn redirect(&self, return_to: &str, cookie: &str) -> Result<Redirect, LoginError> {
        let state = self.backend.read().await?;
        let settings = Settings::of(&state).ok_or(LoginError::NotConfigured)?;
        let cached = self.providers.of(&state, &settings.issuer);
        let provider = cached.get().await.map_err(LoginError::Provider)?;

        let endpoint = provider.metadata.authorization_endpoint();
        let flow = Flow::new(return_to)?;
        let sealed = flow.seal(state.properties.cluster_key(), &settings)?;
        Ok(Redirect {
            url: flow.authorization_url(endpoint.map_err(LoginError::Provider)?, &settings),
            cookie: cookie_of(iter::once(sealed.as_str()).chain(sealed_flows(cookie))),
        })
    }

    /// Completes a login that any node has started. A refusal counts as a failed login.
    ///
    /// A callback without a valid cookie does not count. It costs nothing, and any web page could
    /// send it from a visitor's address.
    ///
    /// # Errors
    /// See [`LoginError`].
    pub async fn finish_login(
        &self,
        callback: &Callback<'_>,
        from: ClientAddress,
    ) -> Result<Completed, LoginError> {
        let gate = &self.login_gate;
        let request = |claim| LoginRequest::new(claim, from, VIA);
        let entered = gate
            .enter(&self.backend.local(), request(Claim::Nobody))
            .await;
        let _attempt = entered.map_err(|throttled| LoginError::Throttled(throttled.retry_after))?;

        let result = self.sign_in(callback, from).await;
        if let Err(LoginError::Refused { name, reason }) = &result {
            let claim = name.as_deref().map_or(Claim::Nobody, Claim::user);
            gate.record_refusal(request(claim), Some(reason)).await;
        }
        result.inspect_err(log_provider_error)
    }

    async fn sign_in(
        &self,
        callback: &Callback<'_>,
        from: ClientAddress,
    ) -> Result<Completed, LoginError> {
        let state = self.backend.read().await?;
        let settings = Settings::of(&state).ok_or(LoginError::NotConfigured)?;
        let (flow, cookie) = take_flow(callback, &state, &settings)?;

        let cached = self.providers.of(&state, &settings.issuer);
        let provider = cached.get().await.map_err(LoginError::Provider)?;
        check_response(callback, &settings, &provider.metadata)?;
        let (identity, claims) = self
            .identify(&state, &settings, &provider.metadata, &flow, callback.code)
            .await?;

        // The username claim counts only at the first login, because names change and are reused.
        let (username, may_bind) = match state.identities.user(&identity) {
            Some(username) => (username.clone(), false),
            None => (account_to_bind(&settings, &claims)?, true),
        };
        if settings.is_excluded(&username) {
            let reason = format!("the account {username} can log in only with its password");
            return Err(LoginError::refused_user(&username, reason));
        }

        // The state machine checks the next two conditions again, but the second only in formats that store confirmations.
        if may_bind && state.identities.of(&username).is_some() {
            let mismatch = Refusal::IdentityMismatch(username.to_string());
            return Err(LoginError::refused_user(&username, mismatch));
        }

        let pending = PendingLogin::new(username, identity, may_bind, flow.return_to);
        let login = if self.needs_confirmation(&state, &pending.username) {
            let request = LoginRequest::new(Claim::user(&pending.username), from, VIA);
            let reason = Refusal::BindingUnconfirmed(pending.username.to_string()).to_string();
            self.login_gate.record_denial(request, &reason).await;

            let cookie = pending.to_cookie(&self.backend.external_keys, &state, &settings)?;
            SignedIn::Unconfirmed { cookie }
        } else {
            self.admit(&state, &pending, None, from).await?
        };
        Ok(Completed { login, cookie })
    }

    /// Replicates and audits a login. `password` is the account's, if the user has entered it.
    pub(super) async fn admit(
        &self,
        state: &State,
        pending: &PendingLogin,
        password: Option<Credential>,
        from: ClientAddress,
    ) -> Result<SignedIn, LoginError> {
        let username = pending.username.clone();
        let is_operator = self.auth.operator(state, &username, from).is_some();
        let (access, opened) = match is_operator && pending.return_to != SELF_SERVICE_PAGE {
            true => (Access::Console, "admin console"),
            false => (Access::SelfService, "app password page"),
        };

        let summary = format!("logged in to the {opened}");
        let note = password.map(|_| "the account's password has confirmed the binding");
        let text = audit_text(summary, &username, &pending.identity, note);

        let token = new_token()?;
        let command = Command::Identities(Change::LogIn(Login {
            username: username.clone(),
            identity: pending.identity.clone(),
            may_bind: pending.may_bind,
            access,
            token: hash(&token),
            address: from.ip(),
            password: password.filter(|_| state.rules().confirms_bindings()),
        }));

        let caller = Caller::new(&username, from, VIA);
        let request = Request::audited(&caller, text, command);
        match self.backend.execute(request).await {
            Ok(()) => {}
            Err(ServiceError::Refused(refusal)) => {
                return Err(LoginError::refused_user(&username, refusal));
            }
            Err(error) => return Err(error.into()),
        }

        Ok(match access {
            Access::Console => SignedIn::Console {
                token,
                return_to: pending.return_to.clone(),
            },
            Access::SelfService => SignedIn::SelfService(SelfService { username, token }),
        })
    }

    /// Redeems the code, and returns who the provider says that the user is.
    async fn identify(
        &self,
        state: &State,
        settings: &Settings,
        metadata: &Metadata,
        flow: &Flow,
        code: &str,
    ) -> Result<(Identity, Claims), LoginError> {
        let redeemed = self.client.redeem(metadata, settings, code, &flow.verifier);
        let tokens = redeemed
            .await
            .map_err(LoginError::Provider)?
            .map_err(|refusal| {
                LoginError::refused(format!(
                    "the provider refused the authorization code with {refusal}"
                ))
            })?;

        let token = Token::parse(&tokens.id_token)?;
        let mut claims = self
            .verify(state, &token, &settings.issuer, &settings.client_id)
            .await?;
        claims.check_id_token(&settings.client_id, &flow.nonce)?;

        let identity = Identity {
            issuer: settings.issuer.as_str().into(),
            subject: claims.subject()?.into(),
        };

        // A provider may keep claims out of the ID token (OpenID Connect Core §5.4). Some do not answer a UserInfo
        // request at all, so a login whose token suffices makes none.
        let is_bound = state.identities.user(&identity).is_some();
        let suffices = claims.first_missing(&settings.required_claims).is_none()
            && (is_bound || account_to_bind(settings, &claims).is_ok());
        if !suffices
            && let Some(access_token) = &tokens.access_token
            && let Some(userinfo) = self.userinfo(metadata, access_token, &identity).await?
        {
            claims.complete_with(userinfo);
        }

        if let Some((name, value)) = claims.first_missing(&settings.required_claims) {
            let reason = format!(
                "the user lacks the claim {name} with the value {}",
                quoted(value)
            );
            return Err(LoginError::refused(reason));
        }
        Ok((identity, claims))
    }

    /// `None` if the provider has no UserInfo endpoint.
    async fn userinfo(
        &self,
        metadata: &Metadata,
        access_token: &str,
        identity: &Identity,
    ) -> Result<Option<Claims>, LoginError> {
        let Some(url) = &metadata.userinfo_endpoint else {
            return Ok(None);
        };
        let claims = self.client.userinfo(url, access_token).await;
        let claims = claims.map_err(LoginError::Provider)?;
        match claims.text("sub") == Some(&*identity.subject) {
            true => Ok(Some(claims)),
            false => Err(LoginError::refused(
                "the provider's UserInfo is about another user",
            )),
        }
    }
}

/// The browser's flow that the callback answers, and the cookie for its other flows.
fn take_flow(
    callback: &Callback<'_>,
    state: &State,
    settings: &Settings,
) -> Result<(Flow, String), LoginError> {
    let key = state.properties.cluster_key();
    let now = Timestamp::now();
    let open = |sealed| Some((sealed, Flow::open(sealed, key, settings, now)?));
    let mut flows: Vec<_> = sealed_flows(callback.cookie).filter_map(open).collect();
    if flows.is_empty() {
        return Err(LoginError::Expired);
    }

    let is_answered =
        |(_, flow): &(_, Flow)| Secret::new(flow.state.as_str()).matches(callback.state);
    let at = flows.iter().position(is_answered);
    let at = at.ok_or_else(|| LoginError::refused("the response belongs to another login"))?;
    let (_, flow) = flows.remove(at);
    Ok((flow, cookie_of(flows.iter().map(|(sealed, _)| *sealed))))
}

/// Checks that the callback is a success from the right issuer (RFC 9207 §2.4).
fn check_response(
    callback: &Callback<'_>,
    settings: &Settings,
    metadata: &Metadata,
) -> Result<(), LoginError> {
    let reason = if callback
        .issuer
        .is_some_and(|issuer| issuer != settings.issuer)
    {
        "the response comes from another issuer".to_owned()
    } else if callback.issuer.is_none()
        && metadata.authorization_response_iss_parameter_supported == Some(true)
    {
        "the response does not name its issuer, although the provider announces that it does"
            .to_owned()
    } else if let Some(error) = callback.error {
        format!("the provider refused the login with {}", quoted(error))
    } else if callback.code.is_empty() {
        "the response has no authorization code".to_owned()
    } else {
        return Ok(());
    };
    Err(LoginError::refused(reason))
}

fn log_provider_error(error: &LoginError) {
    static LIMIT: LogRateLimit = LogRateLimit::new();
    if let LoginError::Provider(error) = error
        && let Some(left_out) = LIMIT.due()
    {
        tracing::warn!(
            error,
            left_out,
            "single sign-on failed; run `hearth oidc check`"
        );
    }
}
