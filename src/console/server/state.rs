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
use super::router::Door;
use crate::pages::csv_import::Lists;
use crate::pages::health::{name, tell_apart};
use crate::pages::import::Moving;

/// The connection limit of the console's dedicated port.
const CONNECTIONS: usize = 1000;
/// The lifetime of a local login: a read-only login that only this node knows.
const ALONE_MAX: Duration = Duration::from_secs(15 * 60);
/// The maximum number of local logins.
const ALONE_COUNT: usize = 100;
/// A cached overview older than this is refreshed in the background.
const OVERVIEW_AGE: Duration = Duration::from_secs(1);
/// A cached overview older than this is not used.
const OVERVIEW_MAX: Duration = Duration::from_secs(5);

/// Reasons why a login is read-only.
const CUT_OFF: &str = "Nothing can be changed: this node cannot reach a quorum.";
const KNOWN_HERE: &str = "This login is read-only because it began while the node had no quorum.";

/// The last cluster overview, and when it was fetched.
type Known = Option<(Instant, Arc<Overview>)>;

/// The console of this node.
pub struct Console {
    pub service: Arc<Service>,
    pub history: History,
    pub moving: Moving,
    pub lists: Lists,
    /// The number of open live update streams.
    pub streams: AtomicUsize,
    pub stopping: watch::Sender<bool>,
    overview: Mutex<Known>,
    is_asking: AtomicBool,
    /// Logins that began while this node had no quorum.
    alone: Mutex<HashMap<TokenHash, (Instant, Localpart)>>,
}

impl Console {
    /// Must be called within a Tokio runtime.
    pub fn start(service: &Arc<Service>) -> Arc<Self> {
        let console = Arc::new(Self {
            service: Arc::clone(service),
            history: History::default(),
            moving: Moving::new(),
            lists: Lists::new(),
            streams: AtomicUsize::new(0),
            stopping: watch::channel(false).0,
            overview: Mutex::default(),
            is_asking: AtomicBool::new(false),
            alone: Mutex::default(),
        });
        super::history::start_sampling(&console);
        tokio::spawn(super::history::watch_contact(Arc::downgrade(&console)));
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
            connections: Connections::new(CONNECTIONS),
            idle: config.limits.idle(),
            request_time: config.limits.request_timeout(),
        };
        let door = Arc::new(Door(Arc::clone(self)));
        let listener = system::listen(address)?;
        let address = listener.local_addr()?;
        let server = hearth_http::Server::start("console", listener, vec![door], settings)?;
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
        let known = self.known().clone();
        let Some((since, overview)) = known.filter(|(since, _)| since.elapsed() < OVERVIEW_MAX)
        else {
            return self.ask().await;
        };
        if since.elapsed() > OVERVIEW_AGE && !self.is_asking.swap(true, Ordering::Relaxed) {
            let console = Arc::clone(self);
            tokio::spawn(async move { console.ask().await });
        }
        overview
    }

    async fn ask(&self) -> Arc<Overview> {
        let mut overview = self.service.cluster_overview(false).await;
        tell_apart(&mut overview);
        let overview = Arc::new(overview);
        *self.known() = Some((Instant::now(), Arc::clone(&overview)));
        self.is_asking.store(false, Ordering::Relaxed);
        overview
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.overview.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Invalidates the cached overview after a cluster change.
    pub fn refresh(&self) {
        *self.known() = None;
    }

    /// A node's display name.
    pub fn node_name(&self, state: &State, node: Uuid) -> String {
        let known = self.known();
        let members = known.iter().flat_map(|(_, overview)| &overview.members);
        let named = members
            .filter(|member| member.uuid == node)
            .map(name)
            .next();
        let host = || state.nodes.get(node).map(|node| node.host.clone());
        named.or_else(host).unwrap_or_else(|| "–".into())
    }

    /// Starts a read-only login that only this node knows.
    pub fn begin_alone(&self, name: Localpart) -> Result<String, ServiceError> {
        let token = console_logins::new_token()?;
        let mut alone = self.alone.lock().unwrap_or_else(PoisonError::into_inner);
        alone.retain(|_, (since, _)| since.elapsed() < ALONE_MAX);
        if alone.len() >= ALONE_COUNT {
            return Err(ServiceError::Overloaded);
        }
        alone.insert(hash(&token), (Instant::now(), name));
        Ok(token)
    }

    /// The user and expiry time of a local login.
    pub fn alone_with(&self, token: &str) -> Option<(Localpart, Timestamp)> {
        let alone = self.alone.lock().unwrap_or_else(PoisonError::into_inner);
        let (since, name) = alone.get(&hash(token))?;
        let left = ALONE_MAX.checked_sub(since.elapsed())?;
        let left = i64::try_from(left.as_millis()).ok()?;
        Some((name.clone(), Timestamp(Timestamp::now().0 + left)))
    }

    /// Resolves a login token to its user.
    pub fn viewer(&self, state: &State, token: String, address: IpAddr) -> Option<Viewer> {
        let is_cut_off = !self.service.lease().is_valid();
        if let Some(login) = self.service.logged_in(state, &token, address) {
            return Some(Viewer {
                who: login.operator,
                token,
                ends: login.ends,
                address,
                is_due: login.is_due,
                theme: String::new(),
                reads_only: is_cut_off.then_some(CUT_OFF),
            });
        }
        let (name, ends) = self.alone_with(&token)?;
        Some(Viewer {
            who: self.service.operator(state, &name, address)?,
            token,
            ends,
            address,
            is_due: false,
            theme: String::new(),
            reads_only: Some(if is_cut_off { CUT_OFF } else { KNOWN_HERE }),
        })
    }

    pub fn end_alone(&self, token: &str) {
        let mut alone = self.alone.lock().unwrap_or_else(PoisonError::into_inner);
        alone.remove(&hash(token));
    }
}
