//! Whether a password is right is known to the directory alone. While it is down, the keys of the last
//! good password count for a while.

use std::time::{Duration, Instant};

use tokio::time::timeout;

use super::settings::Settings;
use super::{Trouble, person};
use crate::actions::properties::LDAP_OFFLINE_HOURS;
use crate::actions::{Caller, Service, ServiceError};
use crate::base::clock::Timestamp;
use crate::base::jid::Localpart;
use crate::base::secrets::Secret;
use crate::ldap::{Connection, LdapError};
use crate::state::users::{Command as User, Entry, Verified};
use crate::state::{Command, State};
use crate::telemetry::metrics::Bound;

/// The longest time for one answer of all servers together.
const PATIENCE: Duration = Duration::from_secs(15);
/// How long a directory that did not answer is left alone.
const REST: Duration = Duration::from_secs(5);
const HOUR: Duration = Duration::from_secs(3600);
/// How much longer a login may take because its keys are kept.
const KEEPING_TIME: Duration = Duration::from_secs(2);

impl Service {
    /// Whether this is the password of somebody from the directory. `None` if it knows nobody of this
    /// name, or the account is a local one.
    ///
    /// # Errors
    /// The directory is down, and the account has no keys that count meanwhile. Or too many wait.
    pub(in crate::actions) async fn is_password_there(
        &self,
        state: &State,
        name: &str,
        password: &Secret,
    ) -> Result<Option<bool>, ServiceError> {
        let user = state.users.get(name);
        let entry = user.and_then(|user| user.entry.as_deref());
        let is_on = state.properties.has_directory();
        let Ok(name) = Localpart::parse(name) else {
            return Ok(None);
        };
        if entry.is_none() && (!is_on || user.is_some_and(|user| user.is_local())) {
            return Ok(None);
        }
        // Servers take a name without a password for nobody in particular, and say yes.
        if password.is_empty() {
            return Ok(Some(false));
        }
        let asked = match is_on {
            true => self.ask_there(state, &name, entry, password).await?,
            false => Err(super::unset()),
        };
        match (asked, entry) {
            (Ok(is_right), Some(_)) => {
                if is_right == Some(true) {
                    self.keep_keys(&name, password).await;
                }
                Ok(is_right)
            }
            (Ok(is_right), None) => Ok(is_right),
            (Err(trouble), Some(entry)) => {
                tracing::warn!(%trouble, "a login goes by the last password that was right");
                let is_right = self.is_last_password(state, &name, entry, password).await?;
                is_right.map(Some).ok_or_else(|| trouble.into())
            }
            (Err(trouble), None) => Err(trouble.into()),
        }
    }

    /// Waits for a place, and asks. The outer error is about this node.
    async fn ask_there(
        &self,
        state: &State,
        name: &Localpart,
        entry: Option<&Entry>,
        password: &Secret,
    ) -> Result<Result<Option<bool>, Trouble>, ServiceError> {
        let full = || {
            Bound::Directory.hit();
            ServiceError::Overloaded
        };
        let _queued = self.directory.queue.try_acquire().map_err(|_| full())?;
        let place = self.directory.places.acquire().await;
        let _place = place.map_err(ServiceError::internal)?;
        if self.directory.rests() {
            let why = "the directory has not answered a moment ago";
            return Ok(Err(Trouble::Setting(why.into())));
        }
        let settings = match Settings::read(state) {
            Ok(Some(settings)) => settings,
            Ok(None) => return Ok(Err(super::unset())),
            Err(trouble) => return Ok(Err(trouble)),
        };
        let asked = async {
            match entry {
                Some(entry) => self.binds(&settings, &entry.dn, password).await.map(Some),
                None => self.meet(&settings, name, password).await,
            }
        };
        let silent = |_| Trouble::Server {
            server: "its servers".into(),
            why: LdapError::Silent,
        };
        let asked = timeout(PATIENCE, asked).await.map_err(silent);
        let asked = asked.and_then(|asked| asked);
        if asked.is_err() {
            self.directory.rest(Some(Instant::now() + REST));
        }
        Ok(asked)
    }

    async fn binds(
        &self,
        settings: &Settings,
        dn: &str,
        password: &Secret,
    ) -> Result<bool, Trouble> {
        let (mut connection, server) = self.connect_directory(settings).await?;
        bind(&mut connection, dn, password, server).await
    }

    /// Logs in somebody whom the last renewal has not seen, such as a new colleague.
    async fn meet(
        &self,
        settings: &Settings,
        name: &Localpart,
        password: &Secret,
    ) -> Result<Option<bool>, Trouble> {
        let (mut connection, server) = self.open_directory(settings).await?;
        let found = find(&mut connection, settings, name).await;
        let found = found.map_err(|why| Trouble::Server {
            server: server.clone(),
            why,
        })?;
        let Some(found) = found else {
            return Ok(None);
        };
        let caller = Caller::new("directory", connection.peer, "LDAP");
        let is_right = bind(&mut connection, &found.person.entry.dn, password, server).await?;
        if is_right && let Err(error) = self.welcome(&caller, found).await {
            return Err(Trouble::Setting(format!(
                "{name} cannot be taken over: {error}"
            )));
        }
        Ok(Some(is_right))
    }

    /// Whether this is the password that was right there the last time. `None` if that was too long
    /// ago.
    async fn is_last_password(
        &self,
        state: &State,
        name: &Localpart,
        entry: &Entry,
        password: &Secret,
    ) -> Result<Option<bool>, ServiceError> {
        let since = Timestamp::now().earlier(HOUR * offline_hours(state));
        let Some(user) = state.users.get(name) else {
            return Ok(None);
        };
        if entry.verified.is_none_or(|verified| verified < since) {
            return Ok(None);
        }
        let hasher = &self.parts.hasher;
        let is_right = hasher
            .verify(user.verifier.clone(), password.clone())
            .await?;
        Ok(Some(is_right))
    }

    /// Keeps the keys of a password that was right. If that takes long, the login goes on without.
    async fn keep_keys(&self, name: &Localpart, password: &Secret) {
        let kept = timeout(KEEPING_TIME, self.keep_keys_patiently(name, password)).await;
        if !matches!(kept, Ok(Ok(()))) {
            tracing::debug!("the keys of a password were not kept");
        }
    }

    async fn keep_keys_patiently(
        &self,
        name: &Localpart,
        password: &Secret,
    ) -> Result<(), ServiceError> {
        let state = self.local();
        let Some((user, entry)) = state
            .users
            .get(name)
            .and_then(|user| Some((user, user.entry.as_ref()?)))
        else {
            return Ok(());
        };
        if offline_hours(&state) == 0 {
            return Ok(());
        }
        let hasher = &self.parts.hasher;
        let keys = user.verifier.clone();
        let is_known = entry.verified.is_some() && hasher.verify(keys, password.clone()).await?;
        let lately = Timestamp::now().earlier(HOUR);
        if is_known && entry.verified.is_some_and(|verified| verified > lately) {
            return Ok(());
        }
        let verifier = match is_known {
            true => None,
            false => Some(
                hasher
                    .derive(password.clone(), self.scram_iterations())
                    .await?,
            ),
        };
        let verified = Verified {
            username: name.clone(),
            password: entry.password.clone(),
            verifier,
        };
        self.act_repeatedly(Command::Users(User::Remember(verified)))
            .await
    }
}

/// For how long a password counts after it was right, while the directory is down.
fn offline_hours(state: &State) -> u32 {
    LDAP_OFFLINE_HOURS.get(state)
}

/// The only entry that has this user name.
pub(super) async fn find(
    connection: &mut Connection,
    settings: &Settings,
    name: &Localpart,
) -> Result<Option<person::Found>, LdapError> {
    let filter = settings.one(name);
    for base in &settings.bases {
        let search = settings.search_people(base, &filter);
        let mut results = connection.search(search).await?;
        let mut found = None;
        while let Some(entry) = results.next().await? {
            let read = person::read(settings, &entry, Timestamp::now()).ok();
            let Some(read) = read.filter(|read| read.person.username == *name) else {
                continue;
            };
            if found.replace(read).is_some() {
                return Ok(None); // nobody knows which one is meant
            }
        }
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}

/// Whether the directory takes the password.
pub(super) async fn bind(
    connection: &mut Connection,
    dn: &str,
    password: &Secret,
    server: String,
) -> Result<bool, Trouble> {
    match connection.bind(dn, password.expose()).await {
        Ok(()) => Ok(true),
        Err(LdapError::Refused(outcome)) if !outcome.is_trouble() => Ok(false),
        Err(why) => Err(Trouble::Server { server, why }),
    }
}
