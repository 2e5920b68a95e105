//! User authentication for all protocols: passwords, SCRAM credentials, hash upgrades and lockouts.
//!
//! Every XMPP login does a linearizable read, so an account, password or lockout that another node
//! has just acknowledged applies here too.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::addresses::ClientAddress;
use hearth_base::clock::Timestamp;
use hearth_base::ids::random_bytes;
use hearth_base::jid::Localpart;
use hearth_base::secrets::{Credential, ScramHash, Secret, Verifier};
use hearth_state::users::{Command as Users, HashUpgrade, User};
use hearth_state::{Command, State};
use tokio::time::timeout;

use super::{AuthManager, LoginProof, ProvedSecret};
use crate::ServiceError;
use crate::accounts::ldap::Verdict;
use crate::accounts::login_tokens;
use crate::common::backend::Request;
use crate::common::login_gate::{Attempt, Claim, LoginRequest, Throttled};
use crate::common::properties::{CHANNEL_BINDING, SCRAM_SHA_256_ALWAYS};

/// The maximum delay that a hash upgrade may add to a login.
const HASH_UPGRADE_TIMEOUT: Duration = Duration::from_secs(2);

/// What a SCRAM login is checked against.
#[derive(Clone, Debug)]
pub struct ScramCredentials {
    /// The account's own credential, or a decoy.
    pub account: Credential,
    /// Those of the account's login tokens, with their ids.
    pub tokens: Vec<(u64, Credential)>,
    /// The account that they belong to. `None` for a decoy.
    pub owner: Option<Arc<User>>,
}

impl ScramCredentials {
    /// Each credential, with the id of its token.
    pub fn iter(&self) -> impl Iterator<Item = (&Credential, Option<u64>)> {
        let tokens = self.tokens.iter().map(|(id, one)| (one, Some(*id)));
        std::iter::once((&self.account, None)).chain(tokens)
    }
}

impl From<Credential> for ScramCredentials {
    fn from(account: Credential) -> Self {
        Self {
            account,
            tokens: Vec::new(),
            owner: None,
        }
    }
}

/// The result of verifying the password of an XMPP client.
#[derive(Clone, Debug)]
pub struct PasswordCheck {
    pub verdict: Verdict,
    /// What the password was checked against.
    pub proof: LoginProof,
}

impl AuthManager {
    /// The minimum length of a password, in characters.
    pub fn min_password_length(&self) -> usize {
        self.backend.min_password_length()
    }

    /// How many passwords this node hashes in parallel.
    pub fn hashing_threads(&self) -> usize {
        self.backend.hasher.threads()
    }

    /// The hashes of the SCRAM mechanisms to offer a client, strongest first, based on the account
    /// that it names.
    ///
    /// There are none for LDAP directory users, since only the directory knows their passwords.
    /// Most clients try only SCRAM if it is offered, so while a directory is configured it is not
    /// offered to a client that names no account.
    pub async fn scram_hashes(&self, name: Option<&str>) -> Vec<ScramHash> {
        let state = match name {
            // If the linearizable read fails, the login itself will report that.
            Some(_) => self
                .backend
                .read()
                .await
                .unwrap_or_else(|_| self.backend.local()),
            // The result depends on all accounts, so a slightly stale state is good enough.
            None => self.backend.local(),
        };

        let uses_directory = match name {
            Some(name) => self
                .user_or_decoy_model(&state, name)
                .is_some_and(|user| user.entry.is_some()),
            None => state.properties.has_directory(),
        };
        if uses_directory {
            return Vec::new();
        }

        // Without a name, SHA-256 is offered only if every account has it, or the operator insists.
        let verifier = name.map(|name| self.verifier_or_decoy(&state, name));
        let offers_sha256_to_all =
            state.users.without_sha256() == 0 || SCRAM_SHA_256_ALWAYS.get(&state);
        let can_use = |hash: &ScramHash| match &verifier {
            Some(verifier) => verifier.has(*hash),
            None => *hash == ScramHash::Sha1 || offers_sha256_to_all,
        };
        let all = [ScramHash::Sha256, ScramHash::Sha1];
        all.into_iter().filter(can_use).collect()
    }

    /// Whether TLS channel binding is enabled.
    pub fn channel_binding_enabled(&self) -> bool {
        CHANNEL_BINDING.get(&self.backend.local())
    }

    /// The credentials of an account for a SCRAM mechanism. If there are none, a decoy that matches
    /// no password.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn credentials(
        &self,
        name: &str,
        hash: ScramHash,
    ) -> Result<ScramCredentials, ServiceError> {
        let state = self.backend.read().await?;
        let verifier = self.verifier_or_decoy(&state, name);
        let mut account = self
            .backend
            .credential_or_decoy(&state, &verifier, name, hash);

        // A directory user's credentials are only a cache for outages. Their login tokens need its salt.
        if state
            .users
            .get(name)
            .is_some_and(|user| user.entry.is_some())
        {
            account = account.without_keys();
        }

        let user = Localpart::parse(name).ok();
        let tokens = user
            .iter()
            .flat_map(|user| crate::accounts::login_tokens::usable(&state, user))
            .filter_map(|token| Some((token.id, token.verifier.credential(hash)?.clone())));
        Ok(ScramCredentials {
            account,
            tokens: tokens.collect(),
            owner: state.users.get(name).cloned(),
        })
    }

    /// The salt and the iteration count for an account's first SCRAM-SHA-256 credential. They are
    /// those of its login tokens, if it has any, so that these keep working.
    ///
    /// # Errors
    /// The operating system's random number generator failed.
    pub fn upgrade_salt(&self, user: &Localpart) -> Result<([u8; 16], u32), ServiceError> {
        let state = self.backend.local();
        let token = state.login_tokens.of(user, Timestamp::now()).last();
        let model = token.and_then(|token| token.verifier.credential(ScramHash::Sha256));
        if let Some(model) = model
            && let Ok(salt) = model.salt().try_into()
        {
            return Ok((salt, model.iterations()));
        }

        let salt = random_bytes().map_err(ServiceError::internal)?;
        Ok((salt, self.backend.scram_iterations()))
    }

    /// The SCRAM credentials of an account. An unknown name gets decoy credentials, which are the
    /// same on every node and every time, resemble those of a real account, and match no password.
    /// This prevents username enumeration.
    fn verifier_or_decoy(&self, state: &State, name: &str) -> Verifier {
        if let Some(user) = state.users.get(name) {
            return user.verifier.clone();
        }
        let secret = state.properties.cluster_key().as_bytes();
        match self.user_or_decoy_model(state, name) {
            Some(user) => user.verifier.decoy_like(name, secret),
            None => Verifier::dummy(self.backend.scram_iterations()),
        }
    }

    /// The account with this name or, for an unknown name, the account that its decoy imitates.
    fn user_or_decoy_model<'s>(&self, state: &'s State, name: &str) -> Option<&'s Arc<User>> {
        let secret = state.properties.cluster_key().as_bytes();
        let seed = || ScramHash::Sha256.hmac(secret, format!("looks like {name}").as_bytes());
        let own = state.users.get(name);
        own.or_else(|| state.users.pick(&seed()))
    }

    /// Verifies the password of an XMPP client, and counts a failure. It takes just as long if there is no such
    /// account. A login token is accepted from a throttled client too.
    ///
    /// # Errors
    /// [`ServiceError::Overloaded`], or the cluster is unavailable.
    pub async fn verify_user(
        &self,
        (name, password): (&str, Secret),
        address: ClientAddress,
        via: &'static str,
    ) -> Result<Result<PasswordCheck, Throttled>, ServiceError> {
        let state = self.backend.read().await?;
        let user = Localpart::parse(name).ok();
        let login_token = user
            .as_ref()
            .and_then(|user| login_tokens::find(&state, user, &password));
        if let Some(id) = login_token {
            let secret = ProvedSecret::LoginToken(id);
            return Ok(Ok(self.conclude(&state, name, Verdict::Accepted, secret)));
        }

        let request = LoginRequest::new(Claim::user(name), address, via);
        let mut attempt = match self.login_gate.enter(&state, request).await {
            Ok(attempt) => attempt,
            Err(throttled) => return Ok(Err(throttled)),
        };

        let verdict = self.verify_password(&state, &mut attempt, password).await?;
        let check = self.conclude(&state, name, verdict, ProvedSecret::Password);
        match check.verdict {
            Verdict::Accepted => self.accept_proof(&mut attempt, &check.proof),
            Verdict::Rejected => _ = attempt.fail().await,
            Verdict::PasswordExpired | Verdict::AccountDisabled => {}
        }
        Ok(Ok(check))
    }

    /// Adds the account to a verdict that was reached in `state`.
    fn conclude(
        &self,
        state: &State,
        name: &str,
        mut verdict: Verdict,
        secret: ProvedSecret,
    ) -> PasswordCheck {
        // The login of a directory user can create the account or sync its entry, so only a later
        // state has the account that the directory has accepted.
        let checked = state.users.get(name);
        let later = self.backend.local();
        let synced = later.users.get(name).filter(|user| {
            user.entry.is_some() && checked.is_none_or(|checked| checked.created == user.created)
        });

        let account = synced.or(checked).cloned();
        if verdict == Verdict::Accepted && account.is_none() {
            verdict = Verdict::Rejected;
        }

        let proof = LoginProof { account, secret };
        PasswordCheck { verdict, proof }
    }

    /// Tells the gate of an XMPP login, if that has proved the password which the account still has. The holder of a
    /// token must not become exempt, and then guess the password.
    pub fn accept_proof(&self, attempt: &mut Attempt<'_>, proof: &LoginProof) {
        let state = self.backend.local();
        let is_current = |name| proof.check(&state, name).is_ok();
        if matches!(proof.secret, ProvedSecret::Password)
            && attempt.username().is_some_and(is_current)
        {
            attempt.accept(&state);
        }
    }

    /// Verifies the password of the claimed account against this state. An account that has only a weak hash gets a
    /// hash upgrade, since its password is known at this point.
    ///
    /// # Errors
    /// [`ServiceError::Overloaded`]
    pub(super) async fn verify_password(
        &self,
        state: &State,
        attempt: &mut Attempt<'_>,
        password: Secret,
    ) -> Result<Verdict, ServiceError> {
        attempt.note_password(password.expose());

        // An invalid name is checked against a decoy like any other unknown name.
        let name = attempt.username().cloned();
        let check = self.check_password(state, name.as_deref().unwrap_or_default(), password);
        attempt
            .compare_slowly(check, |verdict| *verdict == Verdict::Rejected)
            .await
    }

    async fn check_password(
        &self,
        state: &State,
        name: &str,
        password: Secret,
    ) -> Result<Verdict, ServiceError> {
        // The directory would count an expired token as a wrong password, and lock the account.
        if state.properties.has_directory() && login_tokens::is_token(&password) {
            return Ok(Verdict::Rejected);
        }

        let directory_verdict = self
            .ldap
            .verify_directory_password(state, name, &password)
            .await?;
        let Some(verdict) = directory_verdict else {
            let is_correct = self.verify_local_password(state, name, password).await?;
            return Ok(is_correct.into());
        };

        // The API's cache must not keep accepting a password that the directory has refused.
        if verdict != Verdict::Accepted {
            self.credentials.remove(name, password.expose());
        }
        Ok(verdict)
    }

    async fn verify_local_password(
        &self,
        state: &State,
        name: &str,
        password: Secret,
    ) -> Result<bool, ServiceError> {
        // An unknown name is checked against its decoy, so that it takes as long as a real account.
        let verifier = self.verifier_or_decoy(state, name);
        let hasher = &self.backend.hasher;
        let is_correct = hasher.verify(verifier.clone(), password.clone()).await?;
        if !is_correct || !state.users.contains(name) {
            return Ok(false);
        }

        if !verifier.has(ScramHash::Sha256) {
            let upgraded = timeout(
                HASH_UPGRADE_TIMEOUT,
                self.upgrade_hash(name, verifier, password),
            )
            .await;
            if !matches!(upgraded, Ok(Ok(()))) {
                tracing::debug!("the hash upgrade failed and will be retried at the next login");
            }
        }
        Ok(true)
    }

    async fn upgrade_hash(
        &self,
        name: &str,
        old: Verifier,
        password: Secret,
    ) -> Result<(), ServiceError> {
        let Ok(username) = Localpart::parse(name) else {
            return Ok(());
        };

        let salt = self.upgrade_salt(&username)?;
        let hasher = &self.backend.hasher;
        let Some(new) = hasher.upgrade_hash(old.clone(), password, salt).await? else {
            return Ok(());
        };
        self.replace_verifier(HashUpgrade { username, old, new })
            .await
    }

    async fn replace_verifier(&self, upgrade: HashUpgrade) -> Result<(), ServiceError> {
        let command = Command::Users(Users::UpgradeHash(upgrade));
        self.backend.execute(Request::untracked(command)).await
    }

    /// Adds SCRAM-SHA-256 credentials that a client has derived from its password (XEP-0480). The
    /// client has logged in with `weak`; nothing happens if the account's credentials have changed
    /// since.
    pub async fn add_scram_credential(
        &self,
        username: &Localpart,
        weak: &Credential,
        upgrade: Credential,
    ) {
        let state = self.backend.local();
        let Some(old) = state.users.get(username).map(|user| user.verifier.clone()) else {
            return;
        };
        let is_unchanged = !old.has(ScramHash::Sha256) && old.credential(weak.hash()) == Some(weak);
        if !is_unchanged {
            return;
        }

        let upgrade = HashUpgrade {
            username: username.clone(),
            old,
            new: Verifier::new(upgrade, Some(weak.clone())),
        };
        let upgraded = timeout(HASH_UPGRADE_TIMEOUT, self.replace_verifier(upgrade)).await;
        if !matches!(upgraded, Ok(Ok(()))) {
            tracing::debug!("the hash upgrade failed and will be retried at the next login");
        }
    }

    /// Whether the account is locked out. Call it after verifying the password, which brings this
    /// node up to date.
    pub fn is_locked(&self, name: &Localpart) -> bool {
        self.backend.local().lockouts.contains(name)
    }
}
