//! People and groups of the company's directory (LDAP, Active Directory).
//!
//! - [`settings`] reads the system properties `ldap.*`, which are those of Openfire.
//! - [`person`], [`template`] and [`groups`] say what entries mean here.
//! - [`renewal`] compares the directory with the state every few minutes, at the leader.
//! - [`logins`] asks the directory whether a password is right, at the node where the client is.
//! - [`check`] tries all of it step by step, for operators.

mod check;
mod dn;
mod groups;
mod guard;
mod logins;
mod person;
mod renewal;
mod settings;
mod sync_worker;
mod template;

use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use rustls::ClientConfig;
use tokio::sync::Semaphore;

use super::{Service, ServiceError};
use crate::ldap::{self, Connection, LdapError, Server};

pub use check::Check;
pub use renewal::Summary;
use settings::Settings;
pub use sync_worker::start_sync;

/// How many passwords are checked there at once.
const AT_ONCE: usize = 64;
/// How many more may wait for that.
const WAITING_MAX: usize = 2000;
/// How long the certificates to trust are kept in memory.
const TRUST_TIME: Duration = Duration::from_secs(60);

/// What this node remembers of the directory.
#[derive(Debug)]
pub struct Directory {
    places: Semaphore,
    queue: Semaphore,
    /// Until when nobody asks a directory that did not answer.
    rests: Mutex<Option<Instant>>,
    trust: Mutex<Option<(Instant, Arc<ClientConfig>)>>,
    /// What came of the last renewal here. Only one is under way.
    renewal: tokio::sync::Mutex<Summary>,
}

impl Default for Directory {
    fn default() -> Self {
        Self {
            places: Semaphore::new(AT_ONCE),
            queue: Semaphore::new(AT_ONCE + WAITING_MAX),
            rests: Mutex::default(),
            trust: Mutex::default(),
            renewal: tokio::sync::Mutex::default(),
        }
    }
}

impl Directory {
    /// Leaves the directory alone until this time.
    fn rest(&self, until: Option<Instant>) {
        *self.rests.lock().unwrap_or_else(PoisonError::into_inner) = until;
    }

    fn rests(&self) -> bool {
        let until = *self.rests.lock().unwrap_or_else(PoisonError::into_inner);
        until.is_some_and(|until| Instant::now() < until)
    }
}

/// Why the directory cannot be asked.
#[derive(Debug, thiserror::Error)]
pub enum Trouble {
    /// A property is missing or wrong. The text names it.
    #[error("{0}")]
    Setting(String),
    #[error("no certificates to trust: {0}")]
    Trust(io::Error),
    #[error("{server}: {why}")]
    Server { server: String, why: LdapError },
}

impl From<Trouble> for ServiceError {
    fn from(trouble: Trouble) -> Self {
        Self::NotNow(format!("the directory cannot be asked: {trouble}"))
    }
}

/// There is no directory.
fn unset() -> Trouble {
    let why = "no directory is set: ldap.host has to name its servers";
    Trouble::Setting(why.into())
}

/// A server as people write it.
fn named(server: &Server) -> String {
    format!("{}:{}", server.host, server.port)
}

impl Service {
    fn trust(&self) -> Result<Arc<ClientConfig>, Trouble> {
        let trust = &self.directory.trust;
        let mut trust = trust.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, config)) = trust.as_ref().filter(|(at, _)| at.elapsed() < TRUST_TIME) {
            return Ok(Arc::clone(config));
        }
        let config = ldap::trusting(self.config().directory.ca.as_deref());
        let config = config.map_err(Trouble::Trust)?;
        *trust = Some((Instant::now(), Arc::clone(&config)));
        Ok(config)
    }

    /// A connection to the first server that can be reached.
    async fn connect_directory(
        &self,
        settings: &Settings,
    ) -> Result<(Connection, String), Trouble> {
        let trust = self.trust()?;
        let mut first = None;
        for server in &settings.servers {
            match Connection::open(server, &trust).await {
                Ok(connection) => {
                    self.directory.rest(None);
                    return Ok((connection, named(server)));
                }
                Err(why) => {
                    let server = named(server);
                    first.get_or_insert(Trouble::Server { server, why });
                }
            }
        }
        Err(first.unwrap_or_else(|| Trouble::Setting("ldap.host names no server".into())))
    }

    /// The same, logged in as the reader of the directory.
    async fn open_directory(&self, settings: &Settings) -> Result<(Connection, String), Trouble> {
        let (mut connection, server) = self.connect_directory(settings).await?;
        if let Some((dn, password)) = &settings.reader {
            let bound = connection.bind(dn, password.expose()).await;
            bound.map_err(|why| Trouble::Server {
                server: format!("{server}, as {dn}"),
                why,
            })?;
        }
        Ok((connection, server))
    }
}
