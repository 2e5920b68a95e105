//! The gate that every login passes before a password or another chosen secret is compared.
//!
//! A protocol calls [`LoginGate::enter`], and gets either an [`Attempt`], which the functions that compare
//! credentials require, or [`Throttled`]. A throttled client's credentials are never compared, so its response cannot
//! depend on them. Generated keys and tokens cannot be guessed, and are checked without the gate.
//!
//! ```text
//! throttle         counts failures and attempts in progress, by client network and by name
//! exemptions       the networks that have recently used a credential, and have a budget of their own for it
//! failures         writes failed logins to the log and the audit log
//! room_passwords   a separate throttle for the passwords of rooms
//! ```

mod exemptions;
mod failures;
mod room_passwords;
mod throttle;

use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;

use hearth_base::addresses::{ClientAddress, client_network};
use hearth_base::jid::Localpart;
use hearth_base::telemetry::metrics::Bound;
use hearth_cluster::ThrottleStatus;
use hearth_state::State;
pub use hearth_state::known_networks::Principal;

use self::exemptions::{Exemptions, Standing};
pub use self::failures::SECRET_HOLDER;
pub(crate) use self::failures::is_failed_login;
use self::failures::{Failure, FailureLog};
pub(crate) use self::room_passwords::RoomPasswordGate;
use self::throttle::{Keys, Rule, Slot, Throttle};
use crate::{Backend, Caller, ServiceError};

/// Who a client says that it is. It has no `Debug`, because a name may be a password typed into the wrong field.
#[derive(Clone)]
pub enum Claim {
    /// The principal need not exist.
    Principal(Principal),
    /// Text that cannot be a username.
    InvalidName(String),
    /// A single sign-on that has not named a user.
    Nobody,
}

impl Claim {
    pub const SHARED_SECRET: Self = Self::Principal(Principal::SharedSecret);

    /// All spellings of a username are the same claim.
    pub fn user(name: &str) -> Self {
        match Localpart::parse(name) {
            Ok(name) => Self::Principal(Principal::Account(name)),
            Err(_) => Self::InvalidName(name.to_owned()),
        }
    }

    fn principal(&self) -> Option<&Principal> {
        match self {
            Self::Principal(principal) => Some(principal),
            Self::InvalidName(_) | Self::Nobody => None,
        }
    }

    fn username(&self) -> Option<&Localpart> {
        match self {
            Self::Principal(Principal::Account(name)) => Some(name),
            _ => None,
        }
    }
}

/// A client that wants to log in.
#[derive(Clone)]
pub struct LoginRequest<'r> {
    claim: Claim,
    address: ClientAddress,
    /// The protocol, for the audit log.
    via: &'static str,
    api_credentials: Option<&'r str>,
}

impl<'r> LoginRequest<'r> {
    pub fn new(claim: Claim, address: ClientAddress, via: &'static str) -> Self {
        Self {
            claim,
            address,
            via,
            api_credentials: None,
        }
    }

    /// Adds what an API client has sent. A script with an outdated secret sends the same every time, which tells it from
    /// a client that guesses.
    #[must_use]
    pub fn with_api_credentials(self, credentials: &'r str) -> Self {
        Self {
            api_credentials: Some(credentials),
            ..self
        }
    }

    fn network(&self) -> IpAddr {
        client_network(self.address.ip().to_canonical())
    }
}

/// Too many logins have failed for the client's network or for the name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Throttled {
    /// In seconds.
    pub retry_after: u32,
}

/// Throttles, counts and audits the logins of all protocols.
pub struct LoginGate {
    backend: Arc<Backend>,
    throttle: Throttle,
    exemptions: Arc<Exemptions>,
    failures: FailureLog,
}

impl LoginGate {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        let gate = Arc::new(Self {
            backend: Arc::clone(backend),
            throttle: Throttle::new(&backend.config.throttle),
            exemptions: Exemptions::new(backend),
            failures: FailureLog::new(backend),
        });

        // The gate owns the cluster handle, which owns the closure.
        let weak = Arc::downgrade(&gate);
        let inspect = move |name, address| Some(weak.upgrade()?.status(name, address));
        backend.cluster.serve_login_throttle(inspect);
        gate
    }

    pub(crate) fn start_recording(&self) {
        self.exemptions.start_recording();
    }

    /// Admits a login to the comparison of its credentials. It waits while the attempts in progress could reach a limit,
    /// so that guessing in parallel gains nothing.
    ///
    /// # Errors
    /// The client is throttled.
    pub async fn enter<'a>(
        &'a self,
        state: &State,
        request: LoginRequest<'a>,
    ) -> Result<Attempt<'a>, Throttled> {
        let budget = self.budget(state, &request);
        let (budget, slot) = match self.throttle.reserve(budget.keys, budget.rule) {
            Ok(Some(slot)) => (budget, slot),
            // Boxed, because most requests do not need it.
            _ => Box::pin(self.wait_for_slot(&request)).await?,
        };

        let mut attempt = Attempt::new(self, request);
        attempt.own_budget = budget.is_own.then_some(budget.keys);
        attempt.slot = Some(slot);
        Ok(attempt)
    }

    async fn wait_for_slot(
        &self,
        request: &LoginRequest<'_>,
    ) -> Result<(Budget, Slot<'_>), Throttled> {
        loop {
            let released = self.throttle.released();

            // The caller's state may be older than one that has lifted the throttle.
            let budget = self.budget(&self.backend.local(), request);
            let reserved = self.throttle.reserve(budget.keys, budget.rule);
            if let Some(slot) = reserved.inspect_err(|_| Bound::Logins.hit())? {
                return Ok((budget, slot));
            }

            released.await;
        }
    }

    fn budget(&self, state: &State, request: &LoginRequest<'_>) -> Budget {
        let keys = self.keys(state, request);
        let shared = |rule| Budget {
            keys,
            rule,
            is_own: false,
        };

        match self.exemptions.standing(state, request) {
            Standing::Unknown => shared(Rule::AllFailures),
            Standing::Undecided => shared(Rule::DistinctGuesses),
            Standing::Exempt => Budget {
                keys: Keys {
                    source: self.throttle.digest((keys.source, keys.name)),
                    name: None,
                },
                rule: Rule::DistinctGuesses,
                is_own: true,
            },
        }
    }

    /// What an XMPP client of this account would meet. Without an address, it is in a network that has neither failed nor
    /// logged in.
    fn status(&self, name: Localpart, address: Option<IpAddr>) -> ThrottleStatus {
        let claim = Claim::Principal(Principal::Account(name));
        let client = ClientAddress::Known(address.unwrap_or(Ipv6Addr::UNSPECIFIED.into()));
        let request = LoginRequest::new(claim, client, "");

        let state = self.backend.local();
        let shared = self.keys(&state, &request);
        let budget = address.map(|_| self.budget(&state, &request));
        let (keys, rule) = budget.map_or((shared, Rule::AllFailures), |one| (one.keys, one.rule));
        self.throttle.status(shared.name, keys, rule)
    }

    /// Audits that an account cannot log in although its credentials are right. That is no guess, so it is not counted.
    pub async fn record_denial(&self, request: LoginRequest<'_>, reason: &str) {
        let user = request.claim.username();
        let failure = Failure {
            request: &request,
            reason: Some(reason),
            is_first_in_window: user.is_some_and(|user| self.failures.is_first_refusal(user)),
        };
        self.failures.record(failure).await;
    }

    /// Like [`Self::record_denial`], for an API key. No throttle limits these, so only one a minute is logged.
    pub async fn record_key_denial(&self, request: LoginRequest<'_>, name: &str, reason: &str) {
        let key = format!("API key {name}");
        if self.failures.is_first_refusal(&key) {
            let failure = Failure {
                request: &request,
                reason: Some(&format!("{key}: {reason}")),
                is_first_in_window: true,
            };
            self.failures.record(failure).await;
        }
    }

    /// Counts and audits the refusal of something that cannot be guessed, such as a token.
    pub async fn record_refusal(&self, request: LoginRequest<'_>, reason: Option<&str>) {
        Attempt::new(self, request).fail_because(reason).await;
    }

    /// Audits a request of a logged-in user as a failed login, without counting it.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn audit_failed_login(
        &self,
        user: &Localpart,
        address: ClientAddress,
        via: &'static str,
    ) -> Result<(), ServiceError> {
        self.failures
            .audit(&Caller::new(user, address, via), Some(user), Vec::new())
            .await
    }

    /// The shared secret has no name, so that nobody can lock all scripts out.
    fn keys(&self, state: &State, request: &LoginRequest<'_>) -> Keys {
        let throttle = &self.throttle;
        let name = match &request.claim {
            Claim::Nobody | Claim::Principal(Principal::SharedSecret) => None,
            Claim::InvalidName(name) => Some(throttle.digest(name)),
            // A new password or an unlock changes the version, which starts a new count.
            Claim::Principal(principal) => {
                let version = exemptions::Version::of(state, principal);
                Some(throttle.digest((principal, version)))
            }
        };

        Keys {
            source: throttle.digest(request.network()),
            name,
        }
    }
}

/// The counters that decide whether a login is throttled.
struct Budget {
    keys: Keys,
    rule: Rule,
    /// Whether only this network's guesses at this credential count, because it has logged in with it.
    is_own: bool,
}

/// The permission to compare the credentials of one login.
///
/// After a mismatch it counts as a failure even if it is only dropped. Otherwise a client could disconnect as soon as
/// the response takes longer than a success would.
pub struct Attempt<'a> {
    gate: &'a LoginGate,
    request: LoginRequest<'a>,
    has_mismatch: bool,
    /// The digest of the password, if the client has sent it as it is.
    password: Option<u64>,
    /// See [`Budget::is_own`].
    own_budget: Option<Keys>,
    /// It is released after the failure is counted.
    slot: Option<Slot<'a>>,
}

impl<'a> Attempt<'a> {
    fn new(gate: &'a LoginGate, request: LoginRequest<'a>) -> Self {
        Self {
            gate,
            request,
            has_mismatch: false,
            password: None,
            own_budget: None,
            slot: None,
        }
    }

    /// Lets the throttle recognise a device that repeats an old password.
    pub(crate) fn note_password(&mut self, password: &str) {
        self.password = Some(self.gate.throttle.digest(password));
    }

    pub(crate) fn address(&self) -> ClientAddress {
        self.request.address
    }

    /// The claimed username, if it is a valid one.
    pub(crate) fn username(&self) -> Option<&Localpart> {
        self.request.claim.username()
    }

    /// Compares the client's credentials with those that the claimed principal has in `state`.
    pub fn compare(&mut self, state: &State, is_match: impl FnOnce() -> bool) -> bool {
        self.has_mismatch = !is_match();
        if !self.has_mismatch {
            self.accept(state);
        }
        !self.has_mismatch
    }

    /// Awaits a slow comparison, which counts as a mismatch if it is cancelled. After a match, call [`Self::accept`].
    pub(crate) async fn compare_slowly<T, E>(
        &mut self,
        comparison: impl Future<Output = Result<T, E>>,
        is_mismatch: impl FnOnce(&T) -> bool,
    ) -> Result<T, E> {
        let earlier = std::mem::replace(&mut self.has_mismatch, true);
        let result = comparison.await;
        self.has_mismatch = result.as_ref().map_or(earlier, is_mismatch);
        result
    }

    /// Like [`Self::compare`] for the shared secret, which may look like a username and a password.
    pub(crate) fn compare_shared_secret(
        &mut self,
        state: &State,
        is_match: impl FnOnce() -> bool,
    ) -> bool {
        let is_match = is_match();
        if is_match {
            self.request.claim = Claim::SHARED_SECRET;
        }
        self.compare(state, || is_match)
    }

    /// The client has proved the credential that the claimed principal has in `state`, which makes its network exempt.
    pub fn accept(&mut self, state: &State) {
        self.has_mismatch = false;
        self.gate.exemptions.note_login(state, &self.request);
    }

    /// The credentials have turned out to be a valid token, so the mismatch was no guess.
    pub fn withdraw(mut self) {
        self.has_mismatch = false;
    }

    /// Counts and audits a failed login. Beyond a limit it is only counted, and the client is asked to wait.
    pub async fn fail(self) -> Option<Throttled> {
        self.fail_because(None).await
    }

    fn count_failure(&self) -> throttle::Counted {
        let Self { gate, request, .. } = self;
        let guess = request.api_credentials.map(|one| gate.throttle.digest(one));
        if let Some(own) = self.own_budget {
            gate.throttle.count_guess(own, guess.or(self.password));
        }

        let keys = gate.keys(&gate.backend.local(), request);
        gate.throttle.count_failure(keys, guess)
    }

    async fn fail_because(mut self, reason: Option<&str>) -> Option<Throttled> {
        let counted = self.count_failure();
        self.has_mismatch = false;
        drop(self.slot.take());

        if counted.throttled.is_some() {
            Bound::Logins.hit();
            return counted.throttled;
        }

        let failure = Failure {
            request: &self.request,
            reason,
            is_first_in_window: counted.is_first_in_window,
        };
        self.gate.failures.record(failure).await;
        None
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        if self.has_mismatch {
            self.count_failure();
        }
    }
}
