//! Exempts a network from the shared counters for a credential that it has recently logged in with, so that a failing
//! client does not lock out a working one. Only its own wrong guesses at that credential then count.
//!
//! A login counts on this node at once, and a worker then replicates it. While there is no quorum, it stays in
//! this node's memory.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::sync::Mutex;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_state::known_networks::{self, LoginBatch, Networks, Principal, UsedCredential};
use hearth_state::{Command, Credential, State};
use tokio::sync::Notify;

use super::LoginRequest;
use crate::common::backend::Request;
use crate::common::properties::API_SECRET;
use crate::{Backend, ServiceError};

/// The maximum number of logins in one log entry.
const MAX_BATCH: usize = 100;
/// How often the logins of deleted accounts and replaced credentials are dropped from memory.
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// What is known of a network and the credential that it claims.
#[derive(Clone, Copy, Debug)]
pub(super) enum Standing {
    Exempt,
    /// An API client that may be a working script: its network has used the previous credential, or the upgrade is too
    /// recent to know.
    Undecided,
    Unknown,
}

/// Identifies a principal's credential, and changes when its throttle is lifted. It is never stored.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Version {
    credential: Credential,
    lifts: u64,
}

impl Version {
    /// `None` if the principal does not exist.
    pub(super) fn of(state: &State, principal: &Principal) -> Option<Self> {
        let (credential, lifts) = match principal {
            Principal::SharedSecret => (Credential::of_shared_secret(API_SECRET.get(state)), 0),
            Principal::Account(name) => {
                let credential = Credential::of_account(state.users.get(name)?);
                (credential, state.known_networks.lifts(name))
            }
            Principal::Component(domain) => {
                let secret = &state.components.get(domain)?.secret;
                (Credential::of_shared_secret(Some(&secret.0)), 0)
            }
        };
        Some(Self { credential, lifts })
    }
}

/// The logins of one principal that are not in the replicated state. They have the same bound as those that are.
struct Unrecorded {
    version: Version,
    networks: Networks,
}

pub(super) struct Exemptions {
    backend: Arc<Backend>,
    unrecorded: Mutex<HashMap<Principal, Unrecorded>>,
    noted: Notify,
}

impl Exemptions {
    pub(super) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            unrecorded: Mutex::default(),
            noted: Notify::new(),
        })
    }

    /// For a recorded network, which is the common case, this takes no lock.
    pub(super) fn standing(&self, state: &State, request: &LoginRequest<'_>) -> Standing {
        let network = request.network();
        let now = Timestamp::now();

        let principal = request.claim.principal();
        let recorded = principal.and_then(|principal| state.known_networks.of(principal));
        let used = recorded.and_then(|networks| networks.used(network, now));

        let is_unrecorded = |principal: &Principal| {
            let version = Version::of(state, principal);
            self.unrecorded.lock().get(principal).is_some_and(|own| {
                Some(own.version) == version && own.networks.used(network, now).is_some()
            })
        };
        if used == Some(UsedCredential::Current) || principal.is_some_and(is_unrecorded) {
            return Standing::Exempt;
        }

        let may_be_working =
            used == Some(UsedCredential::Former) || state.known_networks.is_incomplete(now);
        match may_be_working && request.api_credentials.is_some() {
            true => Standing::Undecided,
            false => Standing::Unknown,
        }
    }

    /// Notes a login with the credential that the claimed principal has in `state`.
    pub(super) fn note_login(&self, state: &State, request: &LoginRequest<'_>) {
        let Some(principal) = request.claim.principal() else {
            return;
        };
        let network = request.network();
        let now = Timestamp::now();

        let recorded = state.known_networks.of(principal);
        if recorded.is_some_and(|networks| !networks.is_due(principal, network, now)) {
            return;
        }
        let Some(version) = Version::of(state, principal) else {
            return;
        };

        let empty = || Unrecorded {
            version,
            networks: Networks::default(),
        };
        let mut unrecorded = self.unrecorded.lock();
        let own = unrecorded.entry(principal.clone()).or_insert_with(empty);
        if own.version != version {
            *own = empty();
        }

        if own.networks.record(principal, network, now) {
            self.noted.notify_one();
        }
    }

    pub(super) fn start_recording(self: &Arc<Self>) {
        let worker = Worker::per_node("known-networks").every(SWEEP_INTERVAL);
        let recorder = Recorder(Arc::clone(self));
        self.backend.workers().spawn(worker, recorder);
    }

    /// Forgets the logins that are recorded or whose credential has changed, and returns some of the others.
    fn next_batch(&self) -> Option<LoginBatch> {
        // With the lock held, this state is at least as new as that of any noted login.
        let mut unrecorded = self.unrecorded.lock();
        let state = self.backend.local();
        let now = Timestamp::now();

        let mut logins = Vec::new();
        unrecorded.retain(|principal, own| {
            // A later batch will look at the rest.
            if logins.len() == MAX_BATCH {
                return true;
            }

            if Version::of(&state, principal) != Some(own.version) {
                return false;
            }

            let recorded = state.known_networks.of(principal);
            let is_due = |network: &_| {
                recorded.is_none_or(|networks| networks.is_due(principal, *network, now))
            };
            let before = logins.len();
            let due = own.networks.iter().filter(is_due).take(MAX_BATCH - before);
            logins.extend(due.map(|network| (principal.clone(), network)));
            logins.len() > before
        });

        let generation = state.known_networks.generation();
        (!logins.is_empty()).then_some(LoginBatch { generation, logins })
    }
}

struct Recorder(Arc<Exemptions>);

impl Task for Recorder {
    async fn run(&mut self) -> RunResult {
        let Some(batch) = self.0.next_batch() else {
            return Ok(Next::Idle);
        };

        let command = Command::KnownNetworks(known_networks::Command::Record(batch));
        match self.0.backend.execute(Request::untracked(command)).await {
            Ok(()) => Ok(Next::Continue),
            // A lost quorum has a finding of its own.
            Err(ServiceError::Unavailable(_)) => Ok(Next::After(RETRY_DELAY)),
            Err(error) => Err(error.into()),
        }
    }

    async fn woken(&mut self) {
        self.0.noted.notified().await;
    }
}
