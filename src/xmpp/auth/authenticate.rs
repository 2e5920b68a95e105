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

use super::bind2::{Entered, Entry};
use super::{Login, Next, Offer, Request, Upgrade};
use crate::connection::channel::Stop;
use crate::connection::negotiation::{BIND_TIME, LOGIN_TIME, Negotiation, within};
use crate::csi;
use crate::register;
use crate::session::VIA;
use crate::sm::failed;

/// Idle timeout after a premature stream management request, since the client may just wait for the
/// stream to close.
const AFTER_REFUSAL: Duration = Duration::from_secs(3);

impl Negotiation<'_> {
    pub(crate) async fn authenticate(&mut self) -> Result<Entry, Stop> {
        let mut login = within(self.begun + LOGIN_TIME, self.offer()).await?;
        let mut name = String::new();
        let (mut registers, mut deadline) = (false, None);
        loop {
            let element = self.element_of_stranger(registers);
            let element = match deadline.take() {
                Some(deadline) => within(deadline, element).await?,
                None => element.await?,
            };
            let (service, address) = (&self.server.service, self.address);
            if let Some(answer) = register::answer_stranger(service, address, &element).await {
                registers = true;
                self.channel.send(&answer).await?;
                continue;
            }
            // The client can still log in (XEP-0198 §3).
            if element.namespace() == ns::SM {
                self.channel.send(&failed("unexpected-request")).await?;
                deadline = Some(Instant::now() + AFTER_REFUSAL);
                continue;
            }
            if !matches!(element.namespace(), ns::SASL | ns::SASL2) {
                let error = StreamError::new(StreamCondition::NotAuthorized);
                return Err(error.with_text("log in first").into());
            }
            let mut next = login.receive(&element);
            while let Some(asked) = self.look_up(&mut login, &mut name, &mut next).await {
                next = asked;
            }
            if let Next::Done(user, success) = next {
                match self.enter(user, success, login.request.take()).await? {
                    Ok(entry) => return Ok(entry),
                    Err(failure) => next = login.fail(failure),
                }
            }
            self.tell(next, &name).await?;
        }
    }

    /// Sends the SASL success, with the results of any inline requests.
    async fn enter(
        &mut self,
        user: Localpart,
        success: Element,
        request: Option<Box<Request>>,
    ) -> Result<Entered, Stop> {
        let entry = match request {
            Some(request) => {
                let deadline = self.begun + BIND_TIME;
                within(deadline, self.begin(user, success, *request)).await?
            }
            None => {
                self.channel.send(&success).await?;
                Ok(Entry::Restarts(user))
            }
        };
        if entry.is_ok() {
            LOGINS.count("success");
        }
        Ok(entry)
    }

    /// Opens the stream and offers the mechanisms available to the account in the header's `from`.
    async fn offer(&mut self) -> Result<Login, Stop> {
        let header = self.answer_header().await?;
        let service = &self.server.service;
        let name = |header: &ClientHeader| header.from.as_ref()?.local_user(service.domain());
        let name = name(&header);
        let hashes = service.scram_hashes(name.as_deref()).await;
        let bindings = match service.binds_channels() {
            true => std::mem::take(&mut self.bindings),
            false => Vec::new(),
        };
        let offer = Offer::new(&hashes, bindings, self.is_secure);
        // Nodes before format 2 cannot apply the commands that SASL2 logins propose.
        let offer = match service.local().nodes.format() {
            ..2 => offer,
            _ => offer.extended(name.is_some(), service.token_lifetime().is_some()),
        };
        let features = before_login(offer.mechanisms(), offer.bindings());
        let mut in_bind = vec![ns::CARBONS, ns::SM];
        in_bind.extend(csi::feature(&service.local()).map(|_| ns::CLIENT_STATE));
        let features = features.with_children(offer.feature(&in_bind));
        let register = register::offer(&service.local());
        self.channel.send(&features.with_children(register)).await?;
        Ok(Login::new(service.domain().clone(), offer).from(header.from))
    }

    /// Performs the lookup that the state machine requests. `None` if it requests none.
    async fn look_up(&self, login: &mut Login, name: &mut String, next: &mut Next) -> Option<Next> {
        match next {
            Next::Credential { name: asked, hash } => {
                name.clone_from(asked);
                Some(self.credential(login, name, *hash).await)
            }
            Next::Password {
                name: asked,
                password,
            } => {
                name.clone_from(asked);
                let password = std::mem::take(password);
                Some(self.password(login, name, password).await)
            }
            Next::Tokens {
                name: asked,
                device,
            } => {
                name.clone_from(asked);
                Some(self.tokens(login, name, *device).await)
            }
            Next::Locked(user) => Some(login.locked(self.server.service.is_locked(user))),
            Next::Salt => Some(match ids::random_bytes() {
                Ok(salt) => login.salt(salt, self.server.service.scram_iterations()),
                Err(_) => login.unavailable(),
            }),
            Next::Upgrade(upgrade) => {
                let Upgrade { user, weak, better } = &**upgrade;
                let service = &self.server.service;
                service.add_keys(user, weak, better.clone()).await;
                Some(login.upgraded())
            }
            Next::Send(_) | Next::Done(..) | Next::End(..) => None,
        }
    }

    async fn credential(&self, login: &mut Login, name: &str, hash: ScramHash) -> Next {
        if self.has_to_wait(name) {
            return login.throttled();
        }
        let credential = self.server.service.credential(name, hash).await;
        match (credential, ids::random_bytes()) {
            (Ok(credential), Ok(nonce)) => login.credential(credential, nonce),
            _ => login.unavailable(),
        }
    }

    async fn password(&self, login: &mut Login, name: &str, password: Secret) -> Next {
        if self.has_to_wait(name) {
            return login.throttled();
        }
        match self.server.service.verify_user(name, password).await {
            Ok(Verdict::Accepted) => login.password(true),
            Ok(Verdict::Rejected) => login.password(false),
            Ok(Verdict::PasswordExpired) => login.password_expired(),
            Ok(Verdict::AccountDisabled) => login.account_disabled(),
            Err(_) => login.unavailable(),
        }
    }

    async fn tokens(&self, login: &mut Login, name: &str, device: Uuid) -> Next {
        if self.has_to_wait(name) {
            return login.throttled();
        }
        match self.server.service.tokens(name, device).await {
            Ok(tokens) => login.tokens(&tokens, Timestamp::now()),
            Err(_) => login.unavailable(),
        }
    }

    /// Whether logins are throttled after recent failures for this username or address.
    fn has_to_wait(&self, name: &str) -> bool {
        let wait = self.server.service.login_wait(self.address, Some(name));
        let has_to_wait = wait.is_some();
        if has_to_wait {
            Bound::Logins.hit();
        }
        has_to_wait
    }

    async fn tell(&mut self, next: Next, name: &str) -> Result<(), Stop> {
        match next {
            Next::End(failure, error) => {
                self.note_failure(&failure, name).await;
                self.channel.put(&failure);
                Err(error.into())
            }
            Next::Send(answer) => {
                self.note_failure(&answer, name).await;
                self.channel.send(&answer).await
            }
            _ => Err(StreamCondition::InternalServerError.into()),
        }
    }

    /// Records a failed login, to throttle password guessing.
    async fn note_failure(&self, answer: &Element, name: &str) {
        let condition = answer.children().next().map_or("", Element::name);
        if answer.name() != "failure" {
            return;
        }
        LOGINS.count(condition);
        if condition == "not-authorized" {
            let service = &self.server.service;
            service.login_failed(self.address, Some(name), VIA).await;
        }
    }
}
