//! Verifies the passwords of directory users with an LDAP bind. The directory accepts a
//! password, refuses it, or is unreachable. Only in the last case do the cached credentials of the last
//! accepted password count, for a limited time, and not if the directory has refused it since.

use std::net::IpAddr;
use std::time::Duration;

use futures_util::future::BoxFuture;
use hearth_base::addresses::ClientAddress;
use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_base::secrets::Secret;
use hearth_base::telemetry::metrics::Bound;
use hearth_ldap::{Connection, LdapError, Search, Server};
use hearth_state::users::{Command as UserCommand, Entry, REFUSED, User, VerifiedPassword};
use hearth_state::{Command, State};
use tokio::time::timeout;

use super::LdapManager;
use super::bind::{Verdict, bind};
use super::identity::Bindings;
use super::settings::Settings;
use super::user_entry::{self, UserEntry};
use super::{DirectoryError, no_servers};
use crate::common::backend::Request;
use crate::common::properties::LDAP_OFFLINE_HOURS;
use crate::{AuditText, Caller, ServiceError};

/// The total timeout for a login across all servers.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(15);
const HOUR: Duration = Duration::from_secs(3600);
/// The maximum delay that caching the credentials may add to a login.
const CACHE_TIMEOUT: Duration = Duration::from_secs(2);

/// The result of a login attempt on one server.
enum Attempt {
    NoEntry,
    Denied(Verdict),
    Accepted(Box<UserEntry>, IpAddr),
    /// The server works, but failed on the bind of this user.
    BindFailed(LdapError),
}

impl LdapManager {
    /// Verifies the password of a directory user. `None` if the directory has no such user, or the
    /// account is local.
    ///
    /// # Errors
    /// The directory refuses Hearth's own requests, it is down and the account has no valid cached
    /// credentials, or too many logins are queued.
    pub(crate) fn verify_directory_password<'a>(
        &'a self,
        state: &'a State,
        name: &'a str,
        password: &'a Secret,
    ) -> BoxFuture<'a, Result<Option<Verdict>, ServiceError>> {
        Box::pin(async move {
            let user = state.users.get(name);
            let entry = user.and_then(|user| user.entry.as_deref());
            let has_directory = state.properties.has_directory();
            let Ok(name) = Localpart::parse(name) else {
                return Ok(None);
            };

            // The directory is also asked about an unknown name and about an account without a
            // password, since a login can create the one and adopt the other.
            let is_local_account = user.is_some_and(|user| user.is_local());
            if is_local_account || (entry.is_none() && !has_directory) {
                return Ok(None);
            }

            // Disconnecting the directory is not an outage, so cached credentials do not count.
            if !has_directory {
                return Ok(Some(Verdict::Rejected));
            }
            // Servers treat a bind without a password as anonymous, and accept it.
            if password.is_empty() {
                return Ok(Some(Verdict::Rejected));
            }

            // Boxed, so that the future of every request that authenticates stays small.
            let result = Box::pin(self.query_directory(state, &name, entry, password)).await?;
            match (result, entry) {
                (Ok(Some(Verdict::Accepted)), _) => {
                    self.cache_credentials(&name, password).await;
                    Ok(Some(Verdict::Accepted))
                }
                (Ok(refusal), _) => {
                    self.forget_credentials(state, &name, password).await?;
                    Ok(refusal)
                }
                (Err(error), Some(entry)) if error.is_unreachable() => {
                    let verdict = self.verify_during_outage(state, &name, entry, password, error);
                    verdict.await.map(Some)
                }
                (Err(error), _) => Err(error.into()),
            }
        })
    }

    /// Decides a login by the cached credentials. Without valid ones, it fails with the directory's `error`.
    async fn verify_during_outage(
        &self,
        state: &State,
        name: &Localpart,
        entry: &Entry,
        password: &Secret,
        error: DirectoryError,
    ) -> Result<Verdict, ServiceError> {
        let is_correct = self
            .verify_cached_password(state, name, entry, password)
            .await?;

        let outcome = match is_correct {
            Some(true) => "accepted a login with cached credentials",
            Some(false) => "refused a login that does not match the cached credentials",
            None => "refused a login without cached credentials",
        };
        tracing::warn!(user = %name, %error, "the LDAP directory is unavailable; {outcome}");

        is_correct.map(Verdict::from).ok_or_else(|| error.into())
    }

    /// Waits for a permit and queries the directory. The outer error concerns this node, the inner
    /// one the directory.
    async fn query_directory(
        &self,
        state: &State,
        name: &Localpart,
        entry: Option<&Entry>,
        password: &Secret,
    ) -> Result<Result<Option<Verdict>, DirectoryError>, ServiceError> {
        let full = || {
            Bound::Directory.hit();
            ServiceError::Overloaded
        };
        let _queued = self.directory.queue.try_acquire().map_err(|_| full())?;
        let permit = self.directory.permits.acquire().await;
        let _permit = permit.map_err(ServiceError::internal)?;

        if let Err(error) = self.directory.check_backoff() {
            return Ok(Err(error));
        }
        let settings = match Settings::read(state) {
            Ok(Some(settings)) => settings,
            Ok(None) => return Ok(Err(super::not_configured())),
            Err(error) => return Ok(Err(error)),
        };

        let verdict = match self.try_servers(&settings, name, entry, password).await {
            Err(error) => return Ok(Err(error)),
            Ok(Attempt::BindFailed(error)) => {
                let server = format!("bind of {}", entry.map_or("a new user", |_| name.as_str()));
                return Ok(Err(DirectoryError::Server { server, error }));
            }
            // A directory user whose entry is gone must not fall back to the local check, which
            // would accept the cached credentials.
            Ok(Attempt::NoEntry) if entry.is_some() => Some(Verdict::Rejected),
            Ok(Attempt::NoEntry) => None,
            Ok(Attempt::Denied(verdict)) => Some(verdict),
            Ok(Attempt::Accepted(found, peer)) => {
                let caller = Caller {
                    refuses_lockout: false,
                    ..Caller::new("directory", ClientAddress::Known(peer), "LDAP")
                };
                let updated = self.update_account(&caller, name, entry, *found, password);
                Some(updated.await?)
            }
        };
        Ok(Ok(verdict))
    }

    /// Brings the account up to date with the entry whose password the directory has accepted.
    async fn update_account(
        &self,
        caller: &Caller,
        name: &Localpart,
        stored: Option<&Entry>,
        found: UserEntry,
        password: &Secret,
    ) -> Result<Verdict, ServiceError> {
        let Some(stored) = stored else {
            return self.provision(caller, found).await;
        };

        if has_newer_password(stored, &found.user.entry) {
            let recorded = self.record_password_change(caller, name, found, password);
            if let Err(error) = recorded.await {
                tracing::warn!(user = %name, %error, "cannot record a password change before the next LDAP sync");
            }
        }
        Ok(Verdict::Accepted)
    }

    /// Tries the login on one server after another until one responds.
    async fn try_servers(
        &self,
        settings: &Settings,
        name: &Localpart,
        entry: Option<&Entry>,
        password: &Secret,
    ) -> Result<Attempt, DirectoryError> {
        let servers = self.directory.failover_order(settings);
        // An unresponsive server must leave time for the others.
        let share = LOGIN_TIMEOUT / u32::try_from(servers.len()).unwrap_or(u32::MAX).max(1);

        let mut outcome = Err(no_servers());
        for (position, server) in servers.into_iter().enumerate() {
            let attempt = self.try_server(settings, server, name, entry, password);
            let attempt = timeout(share, attempt).await;
            match attempt.unwrap_or_else(|_| Err(DirectoryError::at(server, LdapError::Timeout))) {
                Ok(failed @ Attempt::BindFailed(_)) => outcome = Ok(failed),
                Ok(attempt) => {
                    self.directory.prefer(server);
                    return Ok(attempt);
                }
                Err(error) => {
                    tracing::warn!(%error, "an LDAP server failed during a login");
                    let is_final = !error.is_server_failure();

                    // One server that answers shows that the directory is not down, so a later error
                    // replaces only that of an unreachable server.
                    let is_first = position == 0;
                    if is_first || outcome.as_ref().is_err_and(DirectoryError::is_unreachable) {
                        outcome = Err(error);
                    }
                    if is_final {
                        break;
                    }
                }
            }
        }

        if let Err(error) = &outcome {
            self.directory.back_off(error);
        }
        outcome
    }

    /// Looks the user up, since the entry may have moved or been replaced, and binds as it.
    async fn try_server(
        &self,
        settings: &Settings,
        server: &Server,
        name: &Localpart,
        entry: Option<&Entry>,
        password: &Secret,
    ) -> Result<Attempt, DirectoryError> {
        let mut connection = self.open_directory(settings, server).await?;
        let found = look_up(&mut connection, settings, name, entry).await;
        let Some(found) = found.map_err(|error| DirectoryError::at(server, error))? else {
            return Ok(Attempt::NoEntry);
        };

        let denial = bind(&mut connection, &found.user.entry.dn, password).await;
        match denial {
            Ok(None) if found.user.entry.disabled => Ok(Attempt::Denied(Verdict::AccountDisabled)),
            Ok(None) => Ok(Attempt::Accepted(Box::new(found), connection.peer)),
            Ok(Some(denial)) => {
                let user = entry.map(|_| name.as_str());
                tracing::info!(user, reason = %denial.reason, "the directory refused a login");
                Ok(Attempt::Denied(denial.verdict))
            }
            Err(LdapError::Refused(outcome)) if !outcome.is_outage() => {
                Ok(Attempt::BindFailed(LdapError::Refused(outcome)))
            }
            Err(error) => Err(DirectoryError::at(server, error)),
        }
    }

    /// Creates or renames the account of a user whom no sync has seen under this name.
    async fn provision(
        &self,
        caller: &Caller,
        mut found: UserEntry,
    ) -> Result<Verdict, ServiceError> {
        let state = self.backend.read().await?;
        let name = found.user.username.clone();
        if let Some(rename) = Bindings::of(&state).resolve(&state, &mut found) {
            found.user.username = name.clone();
            self.rename_entry(caller, rename).await?;
        }
        if found.user.username != name {
            // The entry has several usernames, and its account has another one of them.
            return Ok(Verdict::Rejected);
        }

        let id = found.user.entry.id;
        let text = AuditText::new(format!("{name} came from the directory")).about_user(&name);
        self.sync_user(caller, text, found).await?;

        // Another account may have taken the name in the meantime.
        let state = self.backend.read().await?;
        let entry = state.users.get(&name).and_then(|user| user.entry.as_ref());
        Ok(entry.is_some_and(|entry| entry.id == id).into())
    }

    /// Revokes what belongs to the old password now. If that were left to the next sync, it would
    /// also revoke the session and the cached credentials of this login.
    async fn record_password_change(
        &self,
        caller: &Caller,
        name: &Localpart,
        mut found: UserEntry,
        password: &Secret,
    ) -> Result<(), ServiceError> {
        let state = self.backend.read().await?;
        let Some((user, entry)) = directory_user(&state, name) else {
            return Ok(());
        };

        // Only a sync may reopen an account: a login also finds entries outside the search filter.
        if entry.is_locked() || !has_newer_password(entry, &found.user.entry) {
            return Ok(());
        }

        // Active Directory accepts the old password for a while. The sync must end such a session.
        let hasher = &self.backend.hasher;
        let cached = user.verifier.clone();
        if entry.verified.is_some() && hasher.verify(cached, password.clone()).await? {
            return Ok(());
        }

        found.user.username = name.clone();
        let text = AuditText::new(format!("the password of {name} changed in the directory"))
            .about_user(name);
        self.sync_user(caller, text, found).await?;

        // The new credentials are cached next, against this node's copy of the entry.
        self.backend.read().await?;
        Ok(())
    }

    /// Verifies a password against the cached credentials. `None` if there are none or they have
    /// expired.
    async fn verify_cached_password(
        &self,
        state: &State,
        name: &Localpart,
        entry: &Entry,
        password: &Secret,
    ) -> Result<Option<bool>, ServiceError> {
        let oldest_valid = Timestamp::now().earlier(HOUR * offline_hours(state));
        let Some(user) = state.users.get(name) else {
            return Ok(None);
        };
        if entry.verified.is_none_or(|at| at < oldest_valid) {
            return Ok(None);
        }

        let hasher = &self.backend.hasher;
        let is_correct = hasher
            .verify(user.verifier.clone(), password.clone())
            .await?;
        Ok(Some(is_correct))
    }

    /// Invalidates the cached credentials on all nodes if they belong to the password that the directory
    /// has refused. A mistyped password changes nothing.
    async fn forget_credentials(
        &self,
        state: &State,
        name: &Localpart,
        password: &Secret,
    ) -> Result<(), ServiceError> {
        let Some(user) = state.users.get(name) else {
            return Ok(());
        };
        let verified = user.entry.as_ref().and_then(|entry| entry.verified);
        if verified.is_none_or(|at| at == REFUSED) {
            return Ok(());
        }

        let cached = user.verifier.clone();
        if !self
            .backend
            .hasher
            .verify(cached.clone(), password.clone())
            .await?
        {
            return Ok(());
        }

        let forget = Command::Users(UserCommand::ForgetCredentials((name.clone(), cached)));
        self.backend.execute(Request::untracked(forget)).await
    }

    /// Caches the credentials of an accepted password. If that times out, the login proceeds
    /// without it.
    async fn cache_credentials(&self, name: &Localpart, password: &Secret) {
        let cached = timeout(
            CACHE_TIMEOUT,
            self.update_cached_credentials(name, password),
        )
        .await;
        if !matches!(cached, Ok(Ok(()))) {
            tracing::debug!("cannot cache the credentials of a directory user");
        }
    }

    async fn update_cached_credentials(
        &self,
        name: &Localpart,
        password: &Secret,
    ) -> Result<(), ServiceError> {
        let state = self.backend.local();
        let Some((user, entry)) = directory_user(&state, name) else {
            return Ok(());
        };
        if offline_hours(&state) == 0 {
            return Ok(());
        }

        let hasher = &self.backend.hasher;
        let cached = user.verifier.clone();
        let is_cached = entry.verified.is_some() && hasher.verify(cached, password.clone()).await?;
        let an_hour_ago = Timestamp::now().earlier(HOUR);
        let is_recent = entry.verified.is_some_and(|at| at > an_hour_ago);
        if is_cached && is_recent {
            return Ok(());
        }

        let verifier = match is_cached {
            true => None,
            false => Some(
                hasher
                    .derive(password.clone(), self.backend.scram_iterations())
                    .await?,
            ),
        };

        // If the directory records the time of password changes, a new time triggers revocation.
        // Active Directory accepts the old password for a while, which would look like another
        // change here.
        let is_changed =
            !is_cached && entry.verified.is_some() && entry.password_changed.is_empty();
        let verified = VerifiedPassword {
            outdated: is_changed.then(|| user.verifier.clone()),
            username: name.clone(),
            password_changed: entry.password_changed.clone(),
            verifier,
        };
        let command = Command::Users(UserCommand::CacheCredentials(verified));
        self.backend.execute(Request::untracked(command)).await
    }
}

/// The account with this name and its directory entry. `None` unless it is a directory user.
fn directory_user<'s>(state: &'s State, name: &Localpart) -> Option<(&'s User, &'s Entry)> {
    let user = state.users.get(name)?;
    Some((user, user.entry.as_deref()?))
}

/// Whether the password has changed since `stored`. A lagging replica may report an earlier change.
fn has_newer_password(stored: &Entry, found: &Entry) -> bool {
    // Both decimal numbers and generalized times sort by length, then by text.
    let is_earlier = !found.password_changed.is_empty()
        && (found.password_changed.len(), &found.password_changed)
            < (stored.password_changed.len(), &stored.password_changed);
    !stored.has_same_password(found) && !is_earlier
}

/// For how many hours after a successful login the cached credentials are valid during an outage.
fn offline_hours(state: &State) -> u32 {
    LDAP_OFFLINE_HOURS.get(state)
}

/// The only entry that has this user name.
pub(super) async fn find(
    connection: &mut Connection,
    settings: &Settings,
    name: &Localpart,
) -> Result<Option<UserEntry>, LdapError> {
    let filter = settings.filter_for_user(name);
    for base in &settings.bases {
        let search = settings.search_users(base, &filter);
        let mut results = connection.search(search).await?;
        let mut found = None;
        while let Some(entry) = results.next().await? {
            let read = user_entry::read(settings, &entry, Timestamp::now()).ok();
            let Some(read) = read.filter(|read| read.user.username == *name) else {
                continue;
            };
            if found.replace(read).is_some() {
                return Ok(None); // the username is ambiguous
            }
        }
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}

/// The entry to bind as. For an existing account that is never the entry of a different person.
async fn look_up(
    connection: &mut Connection,
    settings: &Settings,
    name: &Localpart,
    account: Option<&Entry>,
) -> Result<Option<UserEntry>, LdapError> {
    let found = find(connection, settings, name).await?;
    let Some(account) = account else {
        return Ok(found);
    };

    let is_own = |found: &UserEntry| {
        let entry = &found.user.entry;
        let has_same_id = account.id.is_some() && account.id == entry.id;
        has_same_id || (found.usernames.contains(name) && !account.is_different_user(entry))
    };
    if let Some(found) = found.filter(is_own) {
        return Ok(Some(found));
    }

    // The username may be ambiguous or changed, or a wrong filter may be holding the sync.
    read_by_dn(connection, settings, &account.dn, is_own).await
}

/// The entry with this distinguished name, if it exists and satisfies `is_own`.
async fn read_by_dn(
    connection: &mut Connection,
    settings: &Settings,
    dn: &str,
    is_own: impl Fn(&UserEntry) -> bool,
) -> Result<Option<UserEntry>, LdapError> {
    let filter = format!("({}=*)", settings.username);
    let search = Search {
        scope: 0, // baseObject (RFC 4511 §4.5.1.2)
        ..settings.search_users(dn, &filter)
    };
    let mut results = connection.search(search).await?;

    let mut found = None;
    loop {
        match results.next().await {
            Ok(Some(entry)) => {
                let read = user_entry::read(settings, &entry, Timestamp::now()).ok();
                found = found.or(read.filter(&is_own));
            }
            Err(error) if error.is_server_failure() => return Err(error),
            Ok(None) | Err(_) => return Ok(found),
        }
    }
}
