//! The console's per-node state: the cached cluster overview, local logins and running imports.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_base::system;
use hearth_http::{Connections, Settings};
use hearth_service::auth::console_logins;
use hearth_service::auth::console_logins::hash;
use hearth_service::cluster::Overview;
use hearth_service::{Service, ServiceError};
use hearth_state::State;
use hearth_state::logins::TokenHash;
use tokio::sync::watch;
use uuid::Uuid;

use super::history::History;
use super::request::Viewer;
use super::router::ConsoleRouter;
use crate::pages::csv_import::CsvImports;
use crate::pages::health::{disambiguate_names, name};
use crate::pages::import::ImportState;

/// The connection limit of the console's dedicated port.
const MAX_CONNECTIONS: usize = 1000;
/// The lifetime of a local login: a read-only login that only this node knows.
const LOCAL_LOGIN_LIFETIME: Duration = Duration::from_secs(15 * 60);
/// The maximum number of local logins.
const MAX_LOCAL_LOGINS: usize = 100;
/// A cached overview older than this is refreshed in the background.
const OVERVIEW_REFRESH_AGE: Duration = Duration::from_secs(1);
/// A cached overview older than this is not used.
const OVERVIEW_MAX_AGE: Duration = Duration::from_secs(5);

/// Reasons why a login is read-only.
const NO_QUORUM_REASON: &str = "Nothing can be changed: this node cannot reach a quorum.";
const LOCAL_LOGIN_REASON: &str =
    "This login is read-only because it began while the node had no quorum.";

/// The last cluster overview, and when it was fetched.
type CachedOverview = Option<(Instant, Arc<Overview>)>;

/// The console of this node.
pub struct Console {
    pub service: Arc<Service>,
    pub history: History,
    pub import: ImportState,
    pub csv_imports: CsvImports,
    /// The number of open live update streams.
    pub streams: AtomicUsize,
    pub stopping: watch::Sender<bool>,
    overview: Mutex<CachedOverview>,
    is_refreshing: AtomicBool,
    /// Logins that began while this node had no quorum.
    local_logins: Mutex<HashMap<TokenHash, (Instant, Localpart)>>,
}

impl Console {
    /// Must be called within a Tokio runtime.
    pub fn start(service: &Arc<Service>) -> Arc<Self> {
        let console = Arc::new(Self {
            service: Arc::clone(service),
            history: History::default(),
            import: ImportState::new(),
            csv_imports: CsvImports::new(),
            streams: AtomicUsize::new(0),
            stopping: watch::channel(false).0,
            overview: Mutex::default(),
            is_refreshing: AtomicBool::new(false),
            local_logins: Mutex::default(),
        });
        super::history::start_sampling(&console);
        tokio::spawn(super::history::watch_quorum(Arc::downgrade(&console)));
        console
    }

    /// Serves the console on a dedicated port, if one is configured.
    ///
    /// # Errors
    /// The port cannot be bound.
    pub fn listen(self: &Arc<Self>) -> io::Result<Option<hearth_http::Server>> {
        let config = self.service.config();
        let Some(address) = config.console.listen else {
            return Ok(None);
        };
        let settings = Settings {
            workers: 1,
            connections: Connections::new(MAX_CONNECTIONS),
            idle: config.limits.idle(),
            request_timeout: config.limits.request_timeout(),
        };
        let router = Arc::new(ConsoleRouter(Arc::clone(self)));
        let listener = system::listen(address)?;
        let address = listener.local_addr()?;
        let server = hearth_http::Server::start("console", listener, vec![router], settings)?;
        tracing::info!("serving the console at http://{address}/console/");
        Ok(Some(server))
    }

    /// Ends the live updates, so that the server can stop.
    pub fn stop(&self) {
        self.stopping.send_replace(true);
    }

    /// The cluster overview, at most a few seconds old. A caller waits for the other nodes only if
    /// there is no recent one in the cache.
    pub async fn overview(self: &Arc<Self>) -> Arc<Overview> {
        let cached_overview = self.cached_overview().clone();
        let Some((since, overview)) =
            cached_overview.filter(|(since, _)| since.elapsed() < OVERVIEW_MAX_AGE)
        else {
            return self.fetch_overview().await;
        };
        if since.elapsed() > OVERVIEW_REFRESH_AGE
            && !self.is_refreshing.swap(true, Ordering::Relaxed)
        {
            let console = Arc::clone(self);
            tokio::spawn(async move { console.fetch_overview().await });
        }
        overview
    }

    async fn fetch_overview(&self) -> Arc<Overview> {
        let mut overview = self.service.cluster_overview(false).await;
        disambiguate_names(&mut overview);
        let overview = Arc::new(overview);
        *self.cached_overview() = Some((Instant::now(), Arc::clone(&overview)));
        self.is_refreshing.store(false, Ordering::Relaxed);
        overview
    }

    fn cached_overview(&self) -> MutexGuard<'_, CachedOverview> {
        self.overview.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Invalidates the cached overview after a cluster change.
    pub fn refresh(&self) {
        *self.cached_overview() = None;
    }

    /// A node's display name.
    pub fn node_name(&self, state: &State, node: Uuid) -> String {
        let cached_overview = self.cached_overview();
        let members = cached_overview
            .iter()
            .flat_map(|(_, overview)| &overview.members);
        let named = members
            .filter(|member| member.uuid == node)
            .map(name)
            .next();
        let host = || state.nodes.get(node).map(|node| node.host.clone());
        named.or_else(host).unwrap_or_else(|| "–".into())
    }

    /// Starts a read-only login that only this node knows.
    pub fn begin_local_login(&self, name: Localpart) -> Result<String, ServiceError> {
        let token = console_logins::new_token()?;
        let mut local_logins = self
            .local_logins
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        local_logins.retain(|_, (since, _)| since.elapsed() < LOCAL_LOGIN_LIFETIME);
        if local_logins.len() >= MAX_LOCAL_LOGINS {
            return Err(ServiceError::Overloaded);
        }
        local_logins.insert(hash(&token), (Instant::now(), name));
        Ok(token)
    }

    /// The user and expiry time of a local login.
    pub fn local_login(&self, token: &str) -> Option<(Localpart, Timestamp)> {
        let local_logins = self
            .local_logins
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let (since, name) = local_logins.get(&hash(token))?;
        let left = LOCAL_LOGIN_LIFETIME.checked_sub(since.elapsed())?;
        let left = i64::try_from(left.as_millis()).ok()?;
        Some((name.clone(), Timestamp(Timestamp::now().0 + left)))
    }

    /// Resolves a login token to its user.
    pub fn viewer(&self, state: &State, token: String, address: IpAddr) -> Option<Viewer> {
        let is_cut_off = !self.service.lease().is_valid();
        if let Some(login) = self.service.logged_in(state, &token, address) {
            return Some(Viewer {
                operator: login.operator,
                token,
                expires: login.expires_at,
                address,
                needs_touch: login.needs_touch,
                theme: String::new(),
                read_only_reason: is_cut_off.then_some(NO_QUORUM_REASON),
            });
        }
        let (name, ends) = self.local_login(&token)?;
        Some(Viewer {
            operator: self.service.operator(state, &name, address)?,
            token,
            expires: ends,
            address,
            needs_touch: false,
            theme: String::new(),
            read_only_reason: Some(if is_cut_off {
                NO_QUORUM_REASON
            } else {
                LOCAL_LOGIN_REASON
            }),
        })
    }

    pub fn end_local_login(&self, token: &str) {
        let mut local_logins = self
            .local_logins
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        local_logins.remove(&hash(token));
    }
}
