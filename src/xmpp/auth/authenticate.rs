//! SASL authentication: drives the login state machine and performs its lookups through the
//! service.

use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::ids;
use hearth_base::jid::Localpart;
use hearth_base::secrets::{ScramHash, Secret};
use hearth_base::telemetry::metrics::Bound;
use hearth_base::telemetry::metrics::xmpp::LOGINS;
use hearth_service::ldap::Verdict;
use hearth_xml::ns;
use hearth_xml::{ClientHeader, Element, StreamCondition, StreamError, before_login};
use tokio::time::Instant;
use uuid::Uuid;

use super::bind2::PostAuthResult;
use super::negotiation::{BIND_TIMEOUT, LOGIN_TIMEOUT, Negotiation, PostAuth, with_deadline};
use super::{HashUpgrade, InlineRequest, Login, SaslAction, SaslOffer};
use crate::connection::channel::StreamEnd;
use crate::csi;
use crate::register;
use crate::session::VIA;
use crate::sm::failed;

/// Idle timeout after a premature stream management request, since the client may just wait for the
/// stream to close.
const IDLE_TIMEOUT_AFTER_REFUSAL: Duration = Duration::from_secs(3);

impl Negotiation<'_> {
    pub(crate) async fn authenticate(&mut self) -> Result<PostAuth, StreamEnd> {
        let mut login = with_deadline(self.accepted_at + LOGIN_TIMEOUT, self.offer()).await?;
        let mut name = String::new();
        let (mut is_registering, mut deadline) = (false, None);
        loop {
            let element = self.pre_auth_element(is_registering);
            let element = match deadline.take() {
                Some(deadline) => with_deadline(deadline, element).await?,
                None => element.await?,
            };
            let (service, address) = (&self.server.service, self.address);
            if let Some(response) = register::handle_pre_auth(service, address, &element).await {
                is_registering = true;
                self.channel.send(&response).await?;
                continue;
            }
            // The client can still log in (XEP-0198 §3).
            if element.namespace() == ns::SM {
                self.channel.send(&failed("unexpected-request")).await?;
                deadline = Some(Instant::now() + IDLE_TIMEOUT_AFTER_REFUSAL);
                continue;
            }
            if !matches!(element.namespace(), ns::SASL | ns::SASL2) {
                let error = StreamError::new(StreamCondition::NotAuthorized);
                return Err(error.with_text("authentication is required").into());
            }
            let mut next = login.receive(&element);
            loop {
                let reads_credentials = matches!(
                    next,
                    SaslAction::Credential { .. }
                        | SaslAction::Password { .. }
                        | SaslAction::Tokens { .. }
                );
                let Some(step) = self.look_up(&mut login, &mut name, &mut next).await else {
                    break;
                };
                if reads_credentials {
                    let state = self.server.service.local();
                    self.account_created = state.users.get(&name).map(|user| user.created);
                }
                next = step;
            }
            if let SaslAction::Done(user, success) = next {
                self.login_token = login.login_token;
                match self
                    .complete_login(user, success, login.request.take())
                    .await?
                {
                    Ok(entry) => return Ok(entry),
                    Err(failure) => next = login.fail(failure),
                }
            }
            self.send_step(next, &name).await?;
        }
    }

    /// Sends the SASL success, with the results of any inline requests.
    async fn complete_login(
        &mut self,
        user: Localpart,
        success: Element,
        request: Option<Box<InlineRequest>>,
    ) -> Result<PostAuthResult, StreamEnd> {
        let entry = match request {
            Some(request) => {
                let deadline = self.accepted_at + BIND_TIMEOUT;
                with_deadline(deadline, self.run_inline_requests(user, success, *request)).await?
            }
            None => {
                self.channel.send(&success).await?;
                Ok(PostAuth::Restart(user))
            }
        };
        if entry.is_ok() {
            LOGINS.count("success");
        }
        Ok(entry)
    }

    /// Opens the stream and offers the mechanisms available to the account in the header's `from`.
    async fn offer(&mut self) -> Result<Login, StreamEnd> {
        let header = self.exchange_headers().await?;
        let service = &self.server.service;
        let name = |header: &ClientHeader| header.from.as_ref()?.local_user(service.domain());
        let name = name(&header);
        let hashes = service.auth.scram_hashes(name.as_deref()).await;
        let bindings = match service.auth.channel_binding_enabled() {
            true => std::mem::take(&mut self.bindings),
            false => Vec::new(),
        };
        let mut offer = SaslOffer::new(&hashes, bindings, self.is_secure);
        offer.has_guests = service.sessions.admits_guests(&service.local());
        if self.allows_plain {
            offer.allow_plain();
        }
        // Nodes before format 2 cannot apply the commands that SASL2 logins propose.
        let offer = match service.local().rules().has_devices() {
            false => offer,
            true => offer.with_sasl2(name.is_some(), service.devices.token_lifetime().is_some()),
        };
        let features = before_login(
            offer
                .mechanisms()
                .chain(offer.has_guests.then_some(super::offer::ANONYMOUS)),
            offer.bindings(),
        );
        let mut bind_features = vec![ns::CARBONS, ns::SM];
        bind_features.extend(csi::feature(&service.local()).map(|_| ns::CLIENT_STATE));
        let features = features.with_children(offer.feature(&bind_features));
        let register = register::stream_feature(&service.local());
        self.channel.send(&features.with_children(register)).await?;
        Ok(Login::new(service.domain().clone(), offer).from(header.from))
    }

    /// Performs the lookup that the state machine requests. `None` if it requests none.
    async fn look_up(
        &self,
        login: &mut Login,
        name: &mut String,
        next: &mut SaslAction,
    ) -> Option<SaslAction> {
        match next {
            SaslAction::Credential {
                name: username,
                hash,
            } => {
                name.clone_from(username);
                Some(self.credential(login, name, *hash).await)
            }
            SaslAction::Password {
                name: username,
                password,
            } => {
                name.clone_from(username);
                let password = std::mem::take(password);
                Some(self.password(login, name, password).await)
            }
            SaslAction::Tokens {
                name: username,
                device,
            } => {
                name.clone_from(username);
                Some(self.tokens(login, name, *device).await)
            }
            SaslAction::Guest => Some(match hearth_base::guests::new_name() {
                Ok(name) => login.guest(name),
                Err(_) => login.unavailable(),
            }),
            SaslAction::Locked(user) => {
                Some(login.locked(self.server.service.auth.is_locked(user)))
            }
            SaslAction::Salt(user) => Some(match self.server.service.auth.upgrade_salt(user) {
                Ok((salt, iterations)) => login.salt(salt, iterations),
                Err(_) => login.unavailable(),
            }),
            SaslAction::Upgrade(upgrade) => {
                let HashUpgrade {
                    user,
                    weak,
                    upgraded: better,
                } = &**upgrade;
                let service = &self.server.service;
                service
                    .auth
                    .add_scram_credential(user, weak, better.clone())
                    .await;
                Some(login.upgraded())
            }
            SaslAction::Send(_) | SaslAction::Done(..) | SaslAction::End(..) => None,
        }
    }

    async fn credential(&self, login: &mut Login, name: &str, hash: ScramHash) -> SaslAction {
        if self.is_throttled(name) {
            return login.throttled();
        }
        let credential = self.server.service.auth.credentials(name, hash).await;
        match (credential, ids::random_bytes()) {
            (Ok(credentials), Ok(nonce)) => login.credential(credentials, nonce),
            _ => login.unavailable(),
        }
    }

    async fn password(&self, login: &mut Login, name: &str, password: Secret) -> SaslAction {
        if self.is_throttled(name) {
            return login.throttled();
        }
        let Ok((verdict, token)) = self.server.service.auth.verify_user(name, password).await
        else {
            return login.unavailable();
        };
        login.login_token = token;
        match verdict {
            Verdict::Accepted => login.password(true),
            Verdict::Rejected => login.password(false),
            Verdict::PasswordExpired => login.password_expired(),
            Verdict::AccountDisabled => login.account_disabled(),
        }
    }

    async fn tokens(&self, login: &mut Login, name: &str, device: Uuid) -> SaslAction {
        if self.is_throttled(name) {
            return login.throttled();
        }
        match self.server.service.devices.tokens(name, device).await {
            Ok(tokens) => login.tokens(&tokens, Timestamp::now()),
            Err(_) => login.unavailable(),
        }
    }

    /// Whether logins are throttled after recent failures for this username or address.
    fn is_throttled(&self, name: &str) -> bool {
        let wait = self
            .server
            .service
            .login_throttle
            .retry_after(self.address, Some(name));
        let is_throttled = wait.is_some();
        if is_throttled {
            Bound::Logins.hit();
        }
        is_throttled
    }

    async fn send_step(&mut self, next: SaslAction, name: &str) -> Result<(), StreamEnd> {
        match next {
            SaslAction::End(failure, error) => {
                self.record_failure(&failure, name).await;
                self.channel.put(&failure);
                Err(error.into())
            }
            SaslAction::Send(response) => {
                self.record_failure(&response, name).await;
                self.channel.send(&response).await
            }
            _ => Err(StreamCondition::InternalServerError.into()),
        }
    }

    /// Records a failed login, to throttle password guessing.
    async fn record_failure(&self, response: &Element, name: &str) {
        let condition = response.children().next().map_or("", Element::name);
        if response.name() != "failure" {
            return;
        }
        LOGINS.count(condition);
        if condition == "not-authorized" {
            let service = &self.server.service;
            service
                .login_throttle
                .record_failure(self.address, Some(name), VIA)
                .await;
        }
    }
}
