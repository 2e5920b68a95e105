//! Users and groups from an LDAP directory, including Active Directory.
//!
//! - [`settings`] reads the system properties `ldap.*`, which are those of Openfire.
//! - [`search`] builds the search requests from them.
//! - [`user_entry`], [`template`] and [`groups`] map entries to accounts and groups.
//! - [`identity`] and [`group_identity`] link them to entries across renames and reused names.
//! - [`sync`] syncs the state with the directory; [`sync_worker`] runs it every few minutes, on the
//!   leader. [`removal_guard`] holds back mass changes, and [`summary`] is the result.
//! - [`conditional`] keeps syncs on different nodes from writing the same change twice.
//! - [`presumed`] keeps bans and deny rules in force while memberships are unknown.
//! - [`leavers`] reports the deletions that wait for a takeover of API keys.
//! - [`attempt`] remembers how the last sync ended.
//! - [`logins`] verifies passwords against the directory, on the client's node.
//! - [`role_holders`] looks up those who get a role before they are synced.
//! - [`warnings`] collects what works but is probably not intended.
//! - [`check`] tests the whole setup step by step, for operators.
//! - [`draft`] tests and saves settings that were entered together; [`presets`] suggests them.

mod attempt;
mod bind;
mod check;
mod conditional;
pub mod dn;
mod draft;
mod group_identity;
mod groups;
mod identity;
mod leavers;
mod logins;
mod presets;
mod presumed;
mod removal_guard;
mod role_holders;
mod search;
mod settings;
mod summary;
mod sync;
mod sync_worker;
mod template;
mod user_entry;
mod warnings;

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

pub use attempt::{SYNC_IS_HELD, SyncAttempt};
pub use bind::Verdict;
pub use check::Check;
pub use draft::{DraftError, DraftTest, Preview, change_exposes_password};
use hearth_base::clock;
use hearth_base::sync::Mutex;
pub use hearth_ldap::Security;
use hearth_ldap::{Connection, LdapError, Server};
pub(crate) use leavers::keys_warning;
pub use presets::{PRESETS, Preset};
use rustls::ClientConfig;
use settings::Settings;
pub(crate) use settings::plaintext_warning;
pub use settings::security;
pub use summary::Summary;
pub use sync_worker::SYNC_WORKER;
pub(crate) use sync_worker::start_sync;
use tokio::sync::Semaphore;

use crate::accounts::users::UserManager;
use crate::chat::groups::GroupManager;
use crate::chat::profiles::ProfileManager;
use crate::common::login_gate::LoginGate;
use crate::{Backend, ServiceError};

/// The maximum number of concurrent password checks against the directory.
const MAX_CONCURRENT_CHECKS: usize = 64;
/// How many more checks may be queued.
const MAX_QUEUED_CHECKS: usize = 2000;
/// The maximum number of concurrent tests of unsaved settings. Each holds a copy of the directory.
const MAX_DRAFT_TESTS: usize = 2;
/// How long a directory that has failed is not contacted for logins.
const BACKOFF_MS: i64 = 5_000;
/// How long the trusted CA certificates are cached.
const CA_CACHE_TTL: Duration = Duration::from_secs(60);

/// This node's runtime state for the directory.
#[derive(Debug)]
pub struct Directory {
    permits: Semaphore,
    queue: Semaphore,
    draft_tests: Semaphore,
    /// Set after a login has failed on all servers, so that the next ones do not contact them at once.
    backoff: Mutex<Option<Backoff>>,
    /// The server that answered last. It is tried first.
    preferred: Mutex<Option<String>>,
    trust: Mutex<Option<(Instant, Arc<ClientConfig>)>>,
    /// The result of this node's last sync. The lock allows one sync at a time on this node.
    last_sync: tokio::sync::Mutex<Summary>,
    last_attempt: Mutex<Option<SyncAttempt>>,
}

impl Default for Directory {
    fn default() -> Self {
        Self {
            permits: Semaphore::new(MAX_CONCURRENT_CHECKS),
            queue: Semaphore::new(MAX_CONCURRENT_CHECKS + MAX_QUEUED_CHECKS),
            draft_tests: Semaphore::new(MAX_DRAFT_TESTS),
            backoff: Mutex::default(),
            preferred: Mutex::default(),
            trust: Mutex::default(),
            last_sync: tokio::sync::Mutex::default(),
            last_attempt: Mutex::default(),
        }
    }
}

impl Directory {
    fn back_off(&self, error: &DirectoryError) {
        *self.backoff.lock() = Some(Backoff {
            until: clock::monotonic() + BACKOFF_MS,
            is_unreachable: error.is_unreachable(),
        });
    }

    /// The servers in the order in which to try them.
    fn failover_order<'s>(&self, settings: &'s Settings) -> Vec<&'s Server> {
        let preferred = self.preferred.lock();
        let mut servers: Vec<&Server> = settings.servers.iter().collect();
        servers.sort_by_key(|server| preferred.as_ref() != Some(&host_port(server)));
        servers
    }

    /// Records that a server has completed an operation.
    fn prefer(&self, server: &Server) {
        *self.preferred.lock() = Some(host_port(server));
        *self.backoff.lock() = None;
    }

    fn check_backoff(&self) -> Result<(), DirectoryError> {
        match *self.backoff.lock() {
            Some(Backoff {
                until,
                is_unreachable,
            }) if clock::monotonic() < until => Err(DirectoryError::BackingOff { is_unreachable }),
            _ => Ok(()),
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct Backoff {
    /// On the monotonic clock.
    until: i64,
    /// See [`DirectoryError::is_unreachable`].
    is_unreachable: bool,
}

/// Why the directory cannot be queried.
#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    /// A property is missing or invalid. The string names it.
    #[error("{0}")]
    Setting(String),
    #[error("no certificates to trust: {0}")]
    Trust(io::Error),
    #[error("{server}: {error}")]
    Server { server: String, error: LdapError },
    #[error("a recent request to the directory failed; waiting before the next attempt")]
    BackingOff { is_unreachable: bool },
}

impl DirectoryError {
    fn at(server: &Server, error: LdapError) -> Self {
        let server = host_port(server);
        Self::Server { server, error }
    }

    /// Whether the directory has given no answer that could be trusted. Only then do cached passwords count. A directory
    /// that refuses Hearth's own bind or search is up, and may have revoked them.
    fn is_unreachable(&self) -> bool {
        match self {
            Self::Setting(_) | Self::Trust(_) => false,
            Self::Server { error, .. } => error.is_unreachable(),
            Self::BackingOff { is_unreachable } => *is_unreachable,
        }
    }

    /// Whether to repeat the operation on the next server.
    fn is_server_failure(&self) -> bool {
        matches!(self, Self::Server { error, .. } if error.is_server_failure())
    }
}

fn no_servers() -> DirectoryError {
    DirectoryError::Setting("ldap.host names no server".into())
}

impl From<DirectoryError> for ServiceError {
    fn from(error: DirectoryError) -> Self {
        Self::Temporary(format!("the LDAP directory is unavailable: {error}"))
    }
}

/// The error for a directory that is not configured.
fn not_configured() -> DirectoryError {
    let reason = "no directory is configured: set ldap.host to its servers";
    DirectoryError::Setting(reason.into())
}

/// A server as `host:port`.
fn host_port(server: &Server) -> String {
    format!("{}:{}", server.host, server.port)
}

/// Syncs users and groups from an LDAP directory, and verifies their passwords there.
pub struct LdapManager {
    backend: Arc<Backend>,
    login_gate: Arc<LoginGate>,
    groups: Arc<GroupManager>,
    profiles: Arc<ProfileManager>,
    users: Arc<UserManager>,
    directory: Directory,
}

impl LdapManager {
    pub(crate) fn new(
        backend: &Arc<Backend>,
        login_gate: &Arc<LoginGate>,
        groups: &Arc<GroupManager>,
        profiles: &Arc<ProfileManager>,
        users: &Arc<UserManager>,
    ) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            login_gate: Arc::clone(login_gate),
            groups: Arc::clone(groups),
            profiles: Arc::clone(profiles),
            users: Arc::clone(users),
            directory: Directory::default(),
        })
    }

    fn trust(&self) -> Result<Arc<ClientConfig>, DirectoryError> {
        let trust = &self.directory.trust;
        let mut trust = trust.lock();
        if let Some((_, config)) = trust.as_ref().filter(|(at, _)| at.elapsed() < CA_CACHE_TTL) {
            return Ok(Arc::clone(config));
        }
        let config = hearth_ldap::tls_config(self.backend.config().directory.ca.as_deref());
        let config = config.map_err(DirectoryError::Trust)?;
        *trust = Some((Instant::now(), Arc::clone(&config)));
        Ok(config)
    }

    /// Connects to a server and binds as `ldap.adminDN`.
    async fn open_directory(
        &self,
        settings: &Settings,
        server: &Server,
    ) -> Result<Connection, DirectoryError> {
        let opened = Connection::open(server, &self.trust()?).await;
        let mut connection = opened.map_err(|error| DirectoryError::at(server, error))?;
        if let Some((dn, password)) = &settings.bind_credentials {
            let bound = connection.bind(dn, password.expose()).await;
            bound.map_err(|error| DirectoryError::Server {
                server: format!("{}, as {dn}", host_port(server)),
                error,
            })?;
        }
        Ok(connection)
    }
}
