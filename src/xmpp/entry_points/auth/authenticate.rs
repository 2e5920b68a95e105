//! SASL authentication: drives the login state machine and performs its lookups through the
//! service.

use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::ids;
use hearth_base::jid::Localpart;
use hearth_base::secrets::{ScramHash, Secret};
use hearth_base::telemetry::metrics::xmpp::LOGINS;
use hearth_service::Service;
use hearth_service::ldap::Verdict;
use hearth_service::login_gate::{Claim, LoginRequest};
use hearth_state::devices::Device;
use hearth_xml::ns;
use hearth_xml::{Element, StreamCondition, StreamError, before_login};
use tokio::time::Instant;
use uuid::Uuid;

use super::bind2::{PostAuthResult, sasl_failure};
use super::negotiation::{BIND_TIMEOUT, LOGIN_TIMEOUT, Negotiation, PostAuth, with_deadline};
use super::{HashUpgrade, InlineRequest, Login, SaslAction, SaslOffer};
use crate::foundations::connection::channel::StreamEnd;
use crate::foundations::csi;
use crate::foundations::session::VIA;
use crate::foundations::sm::failed;
use crate::protocols::register;

/// Idle timeout after a premature stream management request, since the client may just wait for the
/// stream to close.
const IDLE_TIMEOUT_AFTER_REFUSAL: Duration = Duration::from_secs(3);

impl Negotiation<'_> {
    /// Runs SASL exchanges until one succeeds, or the client has failed too often.
    pub(crate) async fn authenticate(&mut self) -> Result<PostAuth, StreamEnd> {
        let mut login = with_deadline(self.accepted_at + LOGIN_TIMEOUT, self.offer()).await?;
        // The name that the client has claimed last. Failures are counted against it.
        let mut name = String::new();
        let mut is_registering = false;

        loop {
            let element = self.next_sasl_element(&mut is_registering).await?;
            let mut action = self.receive(&mut login, &name, &element).await;
            while let Some(next) = self.look_up(&mut login, &mut name, &mut action).await {
                action = next;
            }

            if let SaslAction::Done(user, success) = action {
                self.proof = std::mem::take(&mut login.proof);
                let request = login.request.take();
                match self.complete_login(user, success, request).await? {
                    Ok(post_auth) => return Ok(post_auth),
                    Err(failure) => action = login.fail(failure),
                }
            }

            self.send_challenge_or_failure(action).await?;
        }
    }

    /// Gives an element to the state machine. SCRAM passes the login gate with its proof, because a client can collect
    /// any number of challenges before it is throttled.
    async fn receive(&self, login: &mut Login, name: &str, element: &Element) -> SaslAction {
        if !login.awaits_scram_proof() {
            return login.receive(element);
        }

        let service = &self.server.service;
        let request = self.login_request(name);
        let Ok(mut attempt) = service.login_gate.enter(&service.local(), request).await else {
            return login.receive_throttled(element);
        };

        let action = login.receive(element);
        if is_not_authorized(&action) {
            attempt.fail().await;
        } else if matches!(action, SaslAction::CheckLockout(_)) {
            service.auth.accept_proof(&mut attempt, &login.proof);
        }
        action
    }

    fn login_request(&self, name: &str) -> LoginRequest<'static> {
        LoginRequest::new(Claim::user(name), self.address, VIA)
    }

    /// Audits a login that is refused although its credentials are right.
    pub(super) async fn record_denial(&self, name: &str, reason: &str) {
        let gate = &self.server.service.login_gate;
        Box::pin(gate.record_denial(self.login_request(name), reason)).await;
    }

    /// Waits for a SASL element, and meanwhile answers the other requests that may precede a login.
    async fn next_sasl_element(&mut self, is_registering: &mut bool) -> Result<Element, StreamEnd> {
        let mut idle_deadline = None;
        loop {
            let element = self.pre_auth_element(*is_registering);
            let element = match idle_deadline.take() {
                Some(deadline) => with_deadline(deadline, element).await?,
                None => element.await?,
            };

            let service = &self.server.service;
            if let Some(response) = register::handle_pre_auth(service, self.address, &element).await
            {
                *is_registering = true;
                self.channel.send(&response).await?;
                continue;
            }

            // Stream management is refused, but the client can still log in (XEP-0198 §3).
            if element.namespace() == ns::SM {
                self.channel.send(&failed("unexpected-request")).await?;
                idle_deadline = Some(Instant::now() + IDLE_TIMEOUT_AFTER_REFUSAL);
                continue;
            }

            if !matches!(element.namespace(), ns::SASL | ns::SASL2) {
                let error = StreamError::new(StreamCondition::NotAuthorized);
                return Err(error.with_text("authentication is required").into());
            }
            return Ok(element);
        }
    }

    /// Sends the SASL success, with the results of any inline requests.
    async fn complete_login(
        &mut self,
        user: Localpart,
        success: Element,
        request: Option<Box<InlineRequest>>,
    ) -> Result<PostAuthResult, StreamEnd> {
        // Hashing a password takes time, and a SCRAM client can delay its proof.
        if let Err(refusal) = self.proof.check(&self.server.service.local(), &user) {
            return Ok(Err(sasl_failure(&refusal.into())));
        }

        let outcome = match request {
            Some(request) => {
                let deadline = self.accepted_at + BIND_TIMEOUT;
                with_deadline(deadline, self.run_inline_requests(user, success, *request)).await?
            }
            None => {
                self.channel.send(&success).await?;
                Ok(PostAuth::Restart(user))
            }
        };

        if outcome.is_ok() {
            LOGINS.count("success");
        }
        Ok(outcome)
    }

    /// Opens the stream and offers the mechanisms available to the account in the header's `from`.
    async fn offer(&mut self) -> Result<Login, StreamEnd> {
        let header = self.exchange_headers().await?;
        let domain = self.server.service.domain();
        let name = header
            .from
            .as_ref()
            .and_then(|from| from.local_user(domain));

        let offer = self.sasl_offer(name.as_deref()).await;
        let service = &self.server.service;
        let features = features_before_login(service, &offer);
        self.channel.send(&features).await?;

        Ok(Login::new(service.domain().clone(), offer).with_header_from(header.from))
    }

    /// What this connection can offer to a client that has named the account `name`, or none.
    async fn sasl_offer(&mut self, name: Option<&str>) -> SaslOffer {
        let service = &self.server.service;
        let hashes = service.auth.scram_hashes(name).await;
        let bindings = match service.auth.channel_binding_enabled() {
            true => std::mem::take(&mut self.bindings),
            false => Vec::new(),
        };

        let mut offer = SaslOffer::new(&hashes, bindings, self.is_secure);
        offer.has_guests = service.sessions.admits_guests(&service.local());
        if self.allows_plain {
            offer.allow_plain();
        }

        let names_account = name.is_some();
        let has_tokens = service.devices.token_lifetime().is_some();
        offer.with_sasl2(names_account, has_tokens)
    }

    /// Performs the lookup that the state machine requests. `None` if it requests none.
    async fn look_up(
        &self,
        login: &mut Login,
        name: &mut String,
        action: &mut SaslAction,
    ) -> Option<SaslAction> {
        let auth = &self.server.service.auth;
        let next = match action {
            SaslAction::LookUpCredentials {
                name: claimed,
                hash,
            } => {
                name.clone_from(claimed);
                self.look_up_credentials(login, name, *hash).await
            }
            SaslAction::VerifyPassword {
                name: claimed,
                password,
            } => {
                name.clone_from(claimed);
                let password = std::mem::take(password);
                self.verify_password(login, name, password).await
            }
            SaslAction::LookUpTokens {
                name: claimed,
                device,
            } => {
                name.clone_from(claimed);
                self.look_up_tokens(login, name, *device).await
            }
            SaslAction::NameGuest => match hearth_base::guests::new_name() {
                Ok(name) => login.guest(name),
                Err(_) => login.unavailable(),
            },
            SaslAction::CheckLockout(user) => {
                let is_locked = auth.is_locked(user);
                if is_locked {
                    self.record_denial(user, "the account is locked").await;
                }
                login.locked(is_locked)
            }
            SaslAction::GenerateSalt(user) => match auth.upgrade_salt(user) {
                Ok((salt, iterations)) => login.salt(salt, iterations),
                Err(_) => login.unavailable(),
            },
            SaslAction::StoreUpgrade(upgrade) => {
                let HashUpgrade {
                    user,
                    weak,
                    upgraded,
                } = &**upgrade;
                auth.add_scram_credential(user, weak, upgraded.clone())
                    .await;
                login.upgraded()
            }
            SaslAction::Send(_) | SaslAction::Done(..) | SaslAction::End(..) => return None,
        };
        Some(next)
    }

    async fn look_up_credentials(
        &self,
        login: &mut Login,
        name: &str,
        hash: ScramHash,
    ) -> SaslAction {
        let credential = self.server.service.auth.credentials(name, hash).await;
        match (credential, ids::random_bytes()) {
            (Ok(credentials), Ok(nonce)) => login.credential(credentials, nonce),
            _ => login.unavailable(),
        }
    }

    async fn verify_password(&self, login: &mut Login, name: &str, password: Secret) -> SaslAction {
        let auth = &self.server.service.auth;
        let check = match auth.verify_user((name, password), self.address, VIA).await {
            Ok(Ok(check)) => check,
            Ok(Err(_)) => return login.throttled(),
            Err(_) => return login.unavailable(),
        };

        login.proof = check.proof;
        match check.verdict {
            Verdict::Accepted => login.password(true),
            Verdict::Rejected => login.password(false),
            Verdict::PasswordExpired => {
                self.record_denial(name, "the password has expired in the directory")
                    .await;
                login.password_expired()
            }
            Verdict::AccountDisabled => {
                self.record_denial(name, "the account is disabled in the directory")
                    .await;
                login.account_disabled()
            }
        }
    }

    async fn look_up_tokens(&self, login: &mut Login, name: &str, device: Uuid) -> SaslAction {
        let service = &self.server.service;
        let Ok(mut tokens) = service.devices.tokens(name, device).await else {
            return login.unavailable();
        };

        // This state may be newer than the tokens. Those that it still has belong to its account.
        let state = service.local();
        let device = state.devices.get(name, device);
        tokens.retain(|(token, _)| {
            let mut current = device.into_iter().flat_map(Device::tokens);
            current.any(|current| current.number == token.number)
        });

        login.proof.account = state.users.get(name).cloned();
        let action = login.tokens(&tokens, Timestamp::now());
        if is_not_authorized(&action) {
            let request = self.login_request(name);
            service.login_gate.record_refusal(request, None).await;
        }
        action
    }

    async fn send_challenge_or_failure(&mut self, action: SaslAction) -> Result<(), StreamEnd> {
        if let Some(condition) = failure_condition(&action) {
            LOGINS.count(condition);
        }

        match action {
            SaslAction::End(failure, error) => {
                self.channel.put(&failure);
                Err(error.into())
            }
            SaslAction::Send(response) => self.channel.send(&response).await,
            _ => Err(StreamCondition::InternalServerError.into()),
        }
    }
}

fn failure_condition(action: &SaslAction) -> Option<&str> {
    let (SaslAction::Send(response) | SaslAction::End(response, _)) = action else {
        return None;
    };
    let condition = response.children().next().map_or("", Element::name);
    (response.name() == "failure").then_some(condition)
}

/// Whether the credentials are wrong, or the channel binding does not match.
fn is_not_authorized(action: &SaslAction) -> bool {
    failure_condition(action) == Some("not-authorized")
}

/// The stream features of an unauthenticated client: SASL, SASL2 and in-band registration.
fn features_before_login(service: &Service, offer: &SaslOffer) -> Element {
    let anonymous = offer.has_guests.then_some(super::offer::ANONYMOUS);
    let features = before_login(offer.mechanisms().chain(anonymous), offer.bindings());

    let mut bind_features = vec![ns::CARBONS, ns::SM];
    bind_features.extend(csi::feature(&service.local()).map(|_| ns::CLIENT_STATE));

    features
        .with_children(offer.feature(&bind_features))
        .with_children(register::stream_feature(&service.local()))
}
