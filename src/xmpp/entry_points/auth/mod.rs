//! Stream negotiation, client authentication and resource binding.
//!
//! This file is the server side of SASL (RFC 6120 §6) and SASL2 (XEP-0388), as a sans-I/O state
//! machine. It returns the lookups that it needs and the caller supplies their results, so it is
//! independent of storage and easy to test.
//!
//! ```text
//! negotiation          the steps of a new stream: TLS, authentication and resource binding
//! authenticate         drives the state machine and performs its lookups
//! offer, sasl          the offered mechanisms and features; the XML encoding of SASL
//! plain, scram, fast   the mechanisms: PLAIN, SCRAM and FAST tokens (XEP-0484)
//! channel_binding      SCRAM channel binding
//! scram_upgrade        hash upgrade (XEP-0480)
//! bind                 resource binding (RFC 6120 §7)
//! resume               finds the session that a client resumes instead (XEP-0198)
//! request, bind2       parse and execute the inline requests of SASL2, such as Bind 2 (XEP-0386)
//! ```

mod authenticate;
mod bind;
mod bind2;
mod channel_binding;
mod fast;
pub(crate) mod negotiation;
mod offer;
mod plain;
mod request;
mod resume;
mod sasl;
mod scram;
mod scram_upgrade;
#[cfg(test)]
mod tests;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hearth_base::jid::{BareJid, Domain, Jid, Localpart};
use hearth_base::secrets::{Credential, ScramHash, Secret};
use hearth_base::userref;
use hearth_service::auth::{LoginProof, ProvedSecret, ScramCredentials};
use hearth_xml::{Element, StreamCondition, StreamError};
pub(crate) use offer::SaslOffer;
pub(crate) use request::{BindRequest, InlineRequest};
pub(crate) use sasl::{Mechanism, Profile, SaslFailure};
use scram::{ClientFirst, ScramExchange};
pub(crate) use scram_upgrade::HashUpgrade;
use uuid::Uuid;

/// The maximum number of failed attempts on one stream (RFC 6120 §6.4.5 recommends 2 to 5).
const MAX_FAILURES: u8 = 3;

/// What the caller must do next.
#[derive(Debug)]
pub(crate) enum SaslAction {
    /// Send the element, and wait for the client.
    Send(Element),
    /// Look up the credential of the account `name`, and call [`Login::credential`].
    LookUpCredentials {
        /// The normalized username, or the raw name if it is not a valid one.
        name: String,
        /// The hash function of the credential.
        hash: ScramHash,
    },
    /// Verify the password, and call [`Login::password`]. This must take equally long for an
    /// unknown user.
    VerifyPassword {
        /// As in `LookUpCredentials`.
        name: String,
        /// The password that the client sent.
        password: Secret,
    },
    /// Look up the FAST tokens of this device of the account `name`, and call [`Login::tokens`].
    LookUpTokens {
        /// As in `LookUpCredentials`.
        name: String,
        device: Uuid,
    },
    /// Generate a name for a guest, and call [`Login::guest`].
    NameGuest,
    /// Check whether the account is locked, and call [`Login::locked`].
    CheckLockout(Localpart),
    /// Generate a salt for new SCRAM credentials, and call [`Login::salt`].
    GenerateSalt(Localpart),
    /// Store the upgraded SCRAM credentials, and call [`Login::upgraded`].
    StoreUpgrade(Box<HashUpgrade>),
    /// The client has authenticated as this user. Send the element and restart the stream. If there
    /// is an [`InlineRequest`], the stream continues instead, and the request's results must be added to
    /// the element.
    Done(Localpart, Element),
    /// The client has failed too often. Send the element, and close the stream with the error.
    End(Element, StreamError),
}

/// The SASL state machine of an unauthenticated client.
#[derive(Debug)]
pub(crate) struct Login {
    domain: Domain,
    offer: SaslOffer,
    /// The `from` of the client's stream header.
    from: Option<BareJid>,
    failures: u8,
    profile: Profile,
    /// The client's inline requests. SASL2 only.
    pub request: Option<Box<InlineRequest>>,
    /// The credentials of this attempt.
    pub proof: LoginProof,
    step: SaslState,
}

/// What the state machine is waiting for.
#[derive(Debug, Default)]
enum SaslState {
    #[default]
    NewAttempt,
    /// The first message of a mechanism that the client chose without an initial response.
    FirstMessage(Mechanism),
    CredentialLookup(ClientFirst, ClaimedAccount),
    ScramProof(ScramExchange, ClaimedAccount),
    PasswordCheck(ClaimedAccount),
    TokenLookup(fast::TokenProof, ClaimedAccount),
    /// The lockout check. Holds the mechanism's final data for the client, and the account's weak
    /// credential if the client is to be asked for a hash upgrade.
    LockoutCheck(Localpart, Vec<u8>, Option<Credential>),
    /// The client's `<next/>`, which starts the hash upgrade that it was offered.
    UpgradeConsent(scram_upgrade::PendingUpgrade),
    UpgradeSalt(scram_upgrade::PendingUpgrade),
    /// The client's password, hashed with this salt and iteration count.
    SaltedPassword(scram_upgrade::PendingUpgrade, [u8; 16], u32),
    UpgradeStored(Localpart),
}

/// The account that a client claims. `None` if the name is not a valid username.
type ClaimedAccount = Option<Localpart>;

impl Login {
    /// Creates the state machine for a stream on which `offer` was advertised.
    pub(crate) fn new(domain: Domain, offer: SaslOffer) -> Self {
        Self {
            domain,
            offer,
            from: None,
            failures: 0,
            profile: Profile::Core,
            request: None,
            proof: LoginProof::default(),
            step: SaslState::NewAttempt,
        }
    }

    /// Sets the account that the client named in its stream header.
    #[must_use]
    pub(crate) fn with_header_from(self, from: Option<BareJid>) -> Self {
        Self { from, ..self }
    }

    /// Handles a SASL element from the client.
    pub(crate) fn receive(&mut self, element: &Element) -> SaslAction {
        let step = std::mem::take(&mut self.step);
        let profile = Profile::of(element);

        // A new attempt chooses between SASL and SASL2, and inherits nothing from a failed one.
        if matches!(step, SaslState::NewAttempt) {
            self.profile = profile;
            self.request = None;
            self.proof = LoginProof::default();
        }

        let next = match (element.name(), step) {
            ("abort", _) => Err(SaslFailure::Aborted),
            _ if profile != self.profile => Err(SaslFailure::MalformedRequest),
            ("auth", SaslState::NewAttempt) if profile == Profile::Core => {
                self.start_mechanism(element)
            }
            ("authenticate", SaslState::NewAttempt) if profile == Profile::Extensible => {
                self.start_sasl2(element)
            }
            ("response", SaslState::FirstMessage(mechanism)) => {
                self.receive_first_message(mechanism, element)
            }
            ("response", SaslState::ScramProof(exchange, account)) => {
                self.verify_scram_proof(&exchange, account, element)
            }
            ("next", SaslState::UpgradeConsent(weak)) => self.begin_task(weak, element),
            ("task-data", SaslState::SaltedPassword(weak, salt, iterations)) => {
                self.receive_salted_password(weak, (salt, iterations), element)
            }
            _ => Err(SaslFailure::MalformedRequest),
        };
        next.unwrap_or_else(|failure| self.fail(failure))
    }

    /// Whether the next element may be a SCRAM proof, which must pass the login gate.
    pub(crate) fn awaits_scram_proof(&self) -> bool {
        matches!(self.step, SaslState::ScramProof(..))
    }

    /// Like [`Self::receive`] for a throttled client. Its proof is compared only with the account's login tokens.
    pub(crate) fn receive_throttled(&mut self, element: &Element) -> SaslAction {
        if let SaslState::ScramProof(exchange, _) = &mut self.step {
            exchange.is_throttled = true;
        }
        self.receive(element)
    }

    /// Supplies the requested credentials. `nonce` must be random.
    pub(crate) fn credential(
        &mut self,
        credentials: ScramCredentials,
        nonce: [u8; 18],
    ) -> SaslAction {
        let SaslState::CredentialLookup(first, account) = std::mem::take(&mut self.step) else {
            return self.unavailable();
        };
        self.proof.account.clone_from(&credentials.owner);

        let (exchange, challenge) =
            ScramExchange::begin(first, credentials, &STANDARD.encode(nonce));
        self.step = SaslState::ScramProof(exchange, account);
        SaslAction::Send(self.profile.challenge(&challenge))
    }

    /// Supplies the result of the password check.
    pub(crate) fn password(&mut self, is_correct: bool) -> SaslAction {
        match std::mem::take(&mut self.step) {
            SaslState::PasswordCheck(Some(user)) if is_correct => {
                self.authenticated(user, Vec::new(), None)
            }
            SaslState::PasswordCheck(_) => self.fail(SaslFailure::NotAuthorized),
            _ => self.unavailable(),
        }
    }

    /// Supplies the result of the lockout check. Only an authenticated user learns of a lockout.
    pub(crate) fn locked(&mut self, is_locked: bool) -> SaslAction {
        match std::mem::take(&mut self.step) {
            SaslState::LockoutCheck(..) if is_locked => self.fail(SaslFailure::AccountDisabled),
            SaslState::LockoutCheck(user, data, Some(weak)) => {
                self.request_upgrade(user, &data, weak)
            }
            SaslState::LockoutCheck(user, data, None) => {
                SaslAction::Done(user, self.profile.success(&data))
            }
            _ => self.unavailable(),
        }
    }

    /// Supplies the name of a guest.
    pub(crate) fn guest(&self, name: Localpart) -> SaslAction {
        SaslAction::Done(name, self.profile.success(&[]))
    }

    /// The password is correct, but the directory requires a new one.
    pub(crate) fn password_expired(&mut self) -> SaslAction {
        self.fail(SaslFailure::CredentialsExpired)
    }

    /// The password is correct, but the directory has disabled the account.
    pub(crate) fn account_disabled(&mut self) -> SaslAction {
        self.fail(SaslFailure::AccountDisabled)
    }

    /// Rejects the attempt unchecked, because too many logins have failed.
    pub(crate) fn throttled(&mut self) -> SaslAction {
        self.fail(SaslFailure::Throttled)
    }

    /// The requested lookup is temporarily unavailable.
    pub(crate) fn unavailable(&mut self) -> SaslAction {
        self.fail(SaslFailure::TemporaryAuthFailure)
    }

    /// Starts an attempt with the mechanism that the client has chosen.
    fn start_mechanism(&mut self, element: &Element) -> Result<SaslAction, SaslFailure> {
        let mechanism = element.attr("mechanism");
        // The optional trace data of ANONYMOUS is ignored (XEP-0175 §3).
        if mechanism == Some(offer::ANONYMOUS)
            && self.offer.has_guests
            && self.profile == Profile::Core
        {
            return Ok(SaslAction::NameGuest);
        }

        let mechanism = mechanism.and_then(|name| self.offer.mechanism(name));
        let mechanism = mechanism.ok_or(SaslFailure::InvalidMechanism)?;
        let Some(first) = self.profile.initial_response(element) else {
            self.step = SaslState::FirstMessage(mechanism);
            return Ok(SaslAction::Send(self.profile.challenge("")));
        };
        self.receive_first_message(mechanism, first)
    }

    /// Handles the `<authenticate/>` of SASL2, which also supports FAST tokens.
    fn start_sasl2(&mut self, element: &Element) -> Result<SaslAction, SaslFailure> {
        if !self.offer.has_sasl2 {
            return Err(SaslFailure::InvalidMechanism);
        }

        let mut request = InlineRequest::parse(element)?;
        request.token = request
            .token
            .filter(|binding| self.offer.supports_token(*binding));
        self.request = Some(Box::new(request));

        let mechanism = element.attr("mechanism").unwrap_or_default();
        if let Some(first) = self.profile.initial_response(element) {
            let message = self.profile.payload(first)?;
            if let Some(next) = self.start_fast(mechanism, &message) {
                return next;
            }
        }

        // Every mechanism but FAST starts as it does in SASL.
        self.start_mechanism(element)
    }

    fn receive_first_message(
        &mut self,
        mechanism: Mechanism,
        element: &Element,
    ) -> Result<SaslAction, SaslFailure> {
        let message = sasl::text(self.profile.payload(element)?)?;
        match mechanism.scram() {
            Some((hash, binds)) => self.start_scram(hash, binds, &message),
            None => self.start_plain(&message),
        }
    }

    fn start_scram(
        &mut self,
        hash: ScramHash,
        binds: bool,
        message: &str,
    ) -> Result<SaslAction, SaslFailure> {
        let mut first = ClientFirst::parse(message)?;
        let binding_data = first.flag.expected(binds, &self.offer.bindings)?;
        first.channel.extend(binding_data);

        let (account, name) = self.account(&first.name, first.authzid.as_deref())?;
        self.step = SaslState::CredentialLookup(first, account);
        Ok(SaslAction::LookUpCredentials { name, hash })
    }

    fn start_plain(&mut self, message: &str) -> Result<SaslAction, SaslFailure> {
        let [authzid, name, password] = plain::parse(message)?;
        let authzid = Some(authzid).filter(|authzid| !authzid.is_empty());
        let (account, name) = self.account(name, authzid)?;
        self.step = SaslState::PasswordCheck(account);
        Ok(SaslAction::VerifyPassword {
            name,
            password: Secret::new(password),
        })
    }

    /// The account for a name, and the normalized name. An authzid must name the same account.
    fn account(
        &self,
        name: &str,
        authzid: Option<&str>,
    ) -> Result<(ClaimedAccount, String), SaslFailure> {
        let account = userref::path_user(name, &self.domain).local().cloned();
        if let Some(authzid) = authzid {
            self.check_authzid(account.as_ref(), authzid)?;
        }

        let name = account.as_ref().map_or(name, Localpart::as_str).to_owned();
        Ok((account, name))
    }

    /// An authorization identity must be the account's own JID. In SASL2 it must also match the `from`
    /// of the stream header, if there is one (XEP-0388).
    fn check_authzid(&self, account: Option<&Localpart>, authzid: &str) -> Result<(), SaslFailure> {
        let user = account.ok_or(SaslFailure::InvalidAuthzid)?;
        let own: Jid = BareJid::new(Some(user), &self.domain).into();

        let is_own = Jid::parse(authzid).is_ok_and(|jid| jid == own);
        let contradicts_header = self.profile == Profile::Extensible
            && self
                .from
                .as_ref()
                .is_some_and(|from| Jid::from(from.clone()) != own);
        if !is_own || contradicts_header {
            return Err(SaslFailure::InvalidAuthzid);
        }
        Ok(())
    }

    fn verify_scram_proof(
        &mut self,
        exchange: &ScramExchange,
        account: ClaimedAccount,
        element: &Element,
    ) -> Result<SaslAction, SaslFailure> {
        let message = sasl::text(self.profile.payload(element)?)?;
        let (signature, token) = exchange.finish(&message)?;
        let user = account.ok_or(SaslFailure::NotAuthorized)?;
        self.proof.secret = ProvedSecret::password_or(token);

        let request = self.request.as_ref();
        let supports_upgrade = request.is_some_and(|request| request.supports_upgrade);
        // An upgrade would make a login token the account's password.
        let wants_upgrade = supports_upgrade && self.offer.offers_upgrade && token.is_none();
        let weak = wants_upgrade.then(|| exchange.credentials.account.clone());
        Ok(self.authenticated(user, signature.into_bytes(), weak))
    }

    /// The client has proved its credentials. The lockout check comes next.
    fn authenticated(
        &mut self,
        user: Localpart,
        data: Vec<u8>,
        weak: Option<Credential>,
    ) -> SaslAction {
        self.step = SaslState::LockoutCheck(user.clone(), data, weak);
        SaslAction::CheckLockout(user)
    }

    /// Fails the current attempt.
    pub(crate) fn fail(&mut self, failure: SaslFailure) -> SaslAction {
        self.step = SaslState::NewAttempt;
        self.failures += 1;

        let element = failure.to_element(self.profile);
        if self.failures < MAX_FAILURES {
            return SaslAction::Send(element);
        }

        let error = StreamError::new(StreamCondition::PolicyViolation);
        SaslAction::End(
            element,
            error.with_text("too many failed authentication attempts"),
        )
    }
}
