//! Passwords, credentials and locks of accounts, for logins of every kind.
//!
//! Each login of an XMPP client looks at the newest state: an account, password or lock that another
//! node has just acknowledged counts here too.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;

use crate::base::jid::Localpart;
use crate::base::secrets::{Credential, ScramHash, Secret, Verifier};
use crate::state::users::{Command as Users, Strengthening, User};
use crate::state::{Command, State};

use super::directory::Verdict;
use super::properties::{CHANNEL_BINDING, SCRAM_SHA_256_ALWAYS};
use super::{Service, ServiceError};

/// How long a login may take longer because its account gets better keys.
const PATIENCE: Duration = Duration::from_secs(2);

impl Service {
    /// The hashes of the SCRAM mechanisms that a client can use, the best one first. They are those
    /// of the account that it names.
    ///
    /// There are none for people from the company's directory, since only that knows their passwords.
    /// Clients mostly try SCRAM alone if it is offered. So it is not offered to a client that does
    /// not say who it is as long as there is a directory.
    pub async fn scram_hashes(&self, name: Option<&str>) -> Vec<ScramHash> {
        let state = match name {
            // If the newest state cannot be had, the login itself tells so.
            Some(_) => self.read().await.unwrap_or_else(|_| self.local()),
            // It is about all accounts, so a moment more or less does not count.
            None => self.local(),
        };
        let is_there = match name {
            Some(name) => self
                .looks_like(&state, name)
                .is_some_and(|user| user.entry.is_some()),
            None => state.properties.has_directory(),
        };
        if is_there {
            return Vec::new();
        }
        let keys = name.map(|name| self.keys(&state, name));
        let is_for_all = state.users.without_sha256() == 0 || SCRAM_SHA_256_ALWAYS.get(&state);
        let can_use = |hash: &ScramHash| match &keys {
            Some(keys) => keys.has(*hash),
            None => *hash == ScramHash::Sha1 || is_for_all,
        };
        let all = [ScramHash::Sha256, ScramHash::Sha1];
        all.into_iter().filter(can_use).collect()
    }

    /// Whether logins can be bound to their TLS connection.
    pub fn binds_channels(&self) -> bool {
        CHANNEL_BINDING.get(&self.local())
    }

    /// The credential of an account for a SCRAM mechanism. If there is none, it gets one that no
    /// password fits.
    ///
    /// # Errors
    /// The cluster cannot answer.
    pub async fn credential(
        &self,
        name: &str,
        hash: ScramHash,
    ) -> Result<Credential, ServiceError> {
        let state = self.read().await?;
        let nobody = || {
            let secret = state.properties.cluster_key();
            Credential::of_nobody(hash, name, secret.as_bytes(), self.scram_iterations())
        };
        let keys = self.keys(&state, name);
        Ok(keys.credential(hash).cloned().unwrap_or_else(nobody))
    }

    /// The keys of an account. For a name that nobody has they are always the same ones on every
    /// node, look like those of some account, and fit no password. So nobody can try out which names
    /// exist.
    fn keys(&self, state: &State, name: &str) -> Verifier {
        if let Some(user) = state.users.get(name) {
            return user.verifier.clone();
        }
        let secret = state.properties.cluster_key().as_bytes();
        match self.looks_like(state, name) {
            Some(user) => user.verifier.imitated(name, secret),
            None => Verifier::nobody(self.scram_iterations()),
        }
    }

    /// The account of this name, or the one that stands for it if nobody has the name.
    fn looks_like<'s>(&self, state: &'s State, name: &str) -> Option<&'s Arc<User>> {
        let secret = state.properties.cluster_key().as_bytes();
        let seed = || ScramHash::Sha256.hmac(secret, format!("looks like {name}").as_bytes());
        let own = state.users.get(name);
        own.or_else(|| state.users.any(&seed()))
    }

    /// Whether this is the password of the account. It takes as long if there is no such account.
    ///
    /// # Errors
    /// [`ServiceError::Overloaded`], or the cluster cannot answer.
    pub async fn verify_user(&self, name: &str, password: Secret) -> Result<Verdict, ServiceError> {
        let state = self.read().await?;
        match self.is_password_there(&state, name, &password).await? {
            Some(verdict) => Ok(verdict),
            None => Ok(self.is_local_password(&state, name, password).await?.into()),
        }
    }

    /// The same in this state. An account that has weak keys alone gets better ones now that its
    /// password is known.
    ///
    /// # Errors
    /// [`ServiceError::Overloaded`]
    pub(super) async fn is_password(
        &self,
        state: &State,
        name: &str,
        password: Secret,
    ) -> Result<bool, ServiceError> {
        match self.is_password_there(state, name, &password).await? {
            Some(verdict) => Ok(verdict == Verdict::Accepted),
            None => self.is_local_password(state, name, password).await,
        }
    }

    async fn is_local_password(
        &self,
        state: &State,
        name: &str,
        password: Secret,
    ) -> Result<bool, ServiceError> {
        let keys = self.keys(state, name);
        let hasher = &self.parts.hasher;
        let is_right = hasher.verify(keys.clone(), password.clone()).await?;
        if !is_right || !state.users.contains(name) {
            return Ok(false);
        }
        if !keys.has(ScramHash::Sha256) {
            let strengthened = timeout(PATIENCE, self.strengthen(name, keys, password)).await;
            if !matches!(strengthened, Ok(Ok(()))) {
                tracing::debug!("an account keeps its weak keys until its next login");
            }
        }
        Ok(true)
    }

    async fn strengthen(
        &self,
        name: &str,
        old: Verifier,
        password: Secret,
    ) -> Result<(), ServiceError> {
        // Older nodes do not know the command.
        if self.local().nodes.format() < 2 {
            return Ok(());
        }
        let (hasher, iterations) = (&self.parts.hasher, self.scram_iterations());
        let new = hasher.strengthen(old.clone(), password, iterations).await?;
        let (Ok(username), Some(new)) = (Localpart::parse(name), new) else {
            return Ok(());
        };
        self.replace_keys(Strengthening { username, old, new })
            .await
    }

    async fn replace_keys(&self, better: Strengthening) -> Result<(), ServiceError> {
        self.act_repeatedly(Command::Users(Users::Strengthen(better)))
            .await
    }

    /// Adds keys for SCRAM-SHA-256 that a client has made of its password (XEP-0480). It has logged in
    /// with the weak ones, and nothing happens if the account has others by now.
    pub async fn add_keys(&self, username: &Localpart, weak: &Credential, better: Credential) {
        let state = self.local();
        let old = state.users.get(username).map(|user| user.verifier.clone());
        let is_same = |old: &Verifier| {
            !old.has(ScramHash::Sha256) && old.credential(weak.hash()) == Some(weak)
        };
        let Some(old) = old.filter(|old| is_same(old) && state.nodes.format() >= 2) else {
            return;
        };
        let better = Strengthening {
            username: username.clone(),
            old,
            new: Verifier::new(better, Some(weak.clone())),
        };
        if !matches!(
            timeout(PATIENCE, self.replace_keys(better)).await,
            Ok(Ok(()))
        ) {
            tracing::debug!("an account keeps its weak keys until its next login");
        }
    }

    /// Whether the account is locked out. Ask after the password: that has brought this node up to
    /// date.
    pub fn is_locked(&self, name: &Localpart) -> bool {
        self.local().lockouts.contains(name)
    }
}
