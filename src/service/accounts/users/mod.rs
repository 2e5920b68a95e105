//! User accounts and the data that they own.
//!
//! ```text
//! lookup            substring search for users
//! private_storage   private XML storage (XEP-0049)
//! erasure           erases an account with its data and messages (GDPR)
//! ```

pub mod erasure;
pub mod lookup;
mod private_storage;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use hearth_base::guests::is_guest;
use hearth_base::jid::Localpart;
use hearth_base::secrets::{DEFAULT_ITERATIONS, Secret, Verifier};
use hearth_base::worker::{Next, Worker};
use hearth_state::users::{Changes, Command as User, NewUser, Property};
use hearth_state::{Command, Refusal, State};

use crate::accounts::dependent_keys::DependentKeys;
use crate::chat::archive::ArchiveManager;
use crate::chat::audit::rename_text;
use crate::common::backend::{Request, passwords};
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

/// The maximum length of a username, in characters.
pub(crate) const USERNAME_MAX: usize = 64;
/// The maximum length of a display name or email address, in characters.
pub const NAME_MAX: usize = 100;
/// The maximum length of a property key, in characters.
pub const KEY_MAX: usize = 100;
/// How often the leader looks for deleted accounts whose data is not yet removed.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(1);

/// An account as submitted by a client. An update keeps the fields that are `None`.
#[derive(Clone, Debug, Default)]
pub struct Account {
    pub username: Option<String>,
    pub password: Option<Secret>,
    /// The display name. A blank one counts as absent.
    pub name: Option<String>,
    /// The email address. A blank one counts as absent.
    pub email: Option<String>,
    /// Keys and values. Either may be missing.
    pub properties: Option<Vec<(Option<String>, Option<String>)>>,
}

/// A validated new account, which the state can refuse only because it already exists.
struct ValidatedAccount {
    username: Localpart,
    /// The name as the client wrote it.
    raw_username: String,
    password: Secret,
    name: Option<Box<str>>,
    email: Option<Box<str>>,
    properties: Vec<Property>,
}

/// Creates, changes, deletes and erases accounts.
pub struct UserManager {
    backend: Arc<Backend>,
    archive: Arc<ArchiveManager>,
}

impl UserManager {
    pub(crate) fn new(backend: &Arc<Backend>, archive: &Arc<ArchiveManager>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            archive: Arc::clone(archive),
        })
    }

    /// Starts the worker that finishes the deletion of large accounts, one log entry at a time.
    pub(crate) fn start_cleanup(&self) {
        let worker = Worker::leader_only("user-cleanup").every(CLEANUP_INTERVAL);
        self.backend
            .spawn_worker(worker, &self.backend, |backend| async move {
                backend.finish_cleanups().await?;
                Ok(Next::Idle)
            });
    }

    /// Creates these accounts atomically.
    ///
    /// # Errors
    /// The error of the first invalid account.
    pub async fn create_users(
        &self,
        caller: &Caller,
        accounts: Vec<Account>,
    ) -> Result<(), ServiceError> {
        self.create_users_with_progress(caller, accounts, || ())
            .await
    }

    /// Like [`Self::create_users`], for batches whose passwords take long to hash. `on_progress`
    /// is called after each hash.
    ///
    /// # Errors
    /// As [`Self::create_users`].
    pub async fn create_users_with_progress(
        &self,
        caller: &Caller,
        accounts: Vec<Account>,
        on_progress: impl Fn(),
    ) -> Result<(), ServiceError> {
        let accounts = self.validate_new_accounts(caller, accounts)?;

        if accounts.len() > 1 {
            // Fail early: the state would refuse a duplicate only after all passwords are hashed.
            let state = self.backend.read_for(caller).await?;
            if let Some(taken) = accounts
                .iter()
                .find(|account| state.users.contains(&account.username))
            {
                return Err(Refusal::UserExists(taken.raw_username.clone()).into());
            }
        }

        let text = creation_audit_text(&accounts);
        let hashing = accounts
            .into_iter()
            .map(|account| self.hash(caller, account));
        let new_users = stream::iter(hashing)
            .buffered(self.backend.hasher.threads())
            .inspect(|_| on_progress())
            .try_collect()
            .await?;

        let command = Command::Users(User::Create(new_users));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    /// Validates each account, and checks that no username occurs twice.
    fn validate_new_accounts(
        &self,
        caller: &Caller,
        accounts: Vec<Account>,
    ) -> Result<Vec<ValidatedAccount>, Invalid> {
        let min_length = self.backend.min_password_length();
        let mut names = BTreeSet::new();
        let mut validated = Vec::with_capacity(accounts.len());

        for account in accounts {
            let account = ValidatedAccount::new(account, min_length)?;
            check_not_reserved(&self.backend.local_for(caller), &account.username)?;
            if !names.insert(account.username.clone()) {
                return Err(Invalid::Duplicate(account.raw_username));
            }
            validated.push(account);
        }
        Ok(validated)
    }

    /// Changes an account. New properties replace all old ones.
    ///
    /// # Errors
    /// Those of `PUT /users/{username}`.
    pub async fn update_user(
        &self,
        caller: &Caller,
        username: Localpart,
        account: Account,
    ) -> Result<(), ServiceError> {
        let text = edit_audit_text(&username, &account);

        // If the user does not exist, that is reported rather than an invalid field.
        let changes = self
            .prepare_changes(caller, &username, account, Blank::Removes)
            .await;
        let changes = self
            .backend
            .prefer_refusal(caller, changes, |state| state.users.check_exists(&username))
            .await?;

        let command = Command::Users(User::Update { username, changes });
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    /// Renames an account, with all its data, to the username in `account`, and applies the other
    /// changes.
    ///
    /// # Errors
    /// Those of `PUT /users/{username}`.
    pub async fn rename_user(
        &self,
        caller: &Caller,
        from: Localpart,
        account: Account,
    ) -> Result<(), ServiceError> {
        let raw_username = account.username.clone().unwrap_or_default();
        let exists = |state: &State| state.users.check_exists(&from);
        let to = self
            .backend
            .prefer_refusal(caller, username(&raw_username).map_err(Into::into), exists)
            .await?;
        check_not_reserved(&self.backend.local_for(caller), &to)?;

        let text = rename_text(&from, &to, "");
        let changes = self
            .prepare_changes(caller, &from, account, Blank::Keeps)
            .await;
        let changes = self.backend.prefer_refusal(caller, changes, exists).await?;

        let rename = User::Rename {
            from,
            to,
            raw_username,
            changes,
        };
        self.backend
            .execute(Request::audited(caller, text, Command::Users(rename)))
            .await
    }

    /// Deletes an account with all its data, and suspends the API keys that depend on it.
    ///
    /// # Errors
    /// [`Refusal::UserNotFound`], or the cluster is unavailable.
    pub async fn delete_user(
        &self,
        caller: &Caller,
        username: Localpart,
    ) -> Result<(), ServiceError> {
        self.delete_user_with(caller, username, DependentKeys::Suspend)
            .await
    }

    /// Like [`Self::delete_user`], with a choice about the keys.
    ///
    /// # Errors
    /// As [`Self::delete_user`], or a caller with limits asks to keep the keys.
    pub async fn delete_user_with(
        &self,
        caller: &Caller,
        username: Localpart,
        keys: DependentKeys,
    ) -> Result<(), ServiceError> {
        let summary = format!("deleted user {username}");
        self.delete_audited(caller, username, keys, summary, &[])
            .await
    }

    /// Deletes an account, with this summary and these further details in the audit log.
    async fn delete_audited(
        &self,
        caller: &Caller,
        username: Localpart,
        keys: DependentKeys,
        summary: String,
        more_details: &[String],
    ) -> Result<(), ServiceError> {
        let mut details = vec![format!("full jid was {}", self.backend.jid(&username))];
        details.extend_from_slice(more_details);

        let delete = match keys.needs_keeping(&self.backend.local_for(caller)) {
            true => {
                details.push("kept the API keys that depended on it".to_owned());
                User::DeleteKeepingKeys(username)
            }
            false => User::Delete(username),
        };

        let text = AuditText::with_details(summary, details);
        self.backend
            .execute(Request::audited(caller, text, Command::Users(delete)))
            .await
    }

    async fn hash(
        &self,
        caller: &Caller,
        account: ValidatedAccount,
    ) -> Result<NewUser, ServiceError> {
        Ok(NewUser {
            verifier: self.verifier(caller, account.password).await?,
            username: account.username,
            raw_username: account.raw_username,
            name: account.name,
            email: account.email,
            properties: account.properties,
        })
    }

    /// Hashes a password. A dry run skips the hash.
    async fn verifier(&self, caller: &Caller, password: Secret) -> Result<Verifier, ServiceError> {
        if caller.is_dry_run() {
            return Ok(Verifier::dummy(DEFAULT_ITERATIONS));
        }
        let hasher = &self.backend.hasher;
        hasher
            .derive(password, self.backend.scram_iterations())
            .await
    }

    /// The stored verifier if it is of this password, so that the update signs nobody out. Otherwise a new one.
    ///
    /// The command always has a verifier, and the work is the same in both cases. So a caller who may not change this
    /// password learns nothing about it, neither from the result nor from its time.
    async fn updated_verifier(
        &self,
        caller: &Caller,
        username: &Localpart,
        password: Secret,
    ) -> Result<Verifier, ServiceError> {
        let new = self.verifier(caller, password.clone()).await?;

        let state = self.backend.read_for(caller).await?;
        let Some(user) = state.users.get(username) else {
            return Ok(new);
        };
        let is_in_directory = user.entry.is_some();
        if caller.is_dry_run() || is_in_directory {
            return Ok(new);
        }

        let stored = user.verifier.clone();
        let is_same = self.backend.hasher.verify(stored.clone(), password).await?;
        Ok(if is_same { stored } else { new })
    }

    /// Validates the fields of an update, and hashes its password.
    async fn prepare_changes(
        &self,
        caller: &Caller,
        username: &Localpart,
        account: Account,
        blank: Blank,
    ) -> Result<Changes, ServiceError> {
        let raw = account.properties;
        let properties = raw.map(|raw| properties(raw, username)).transpose()?;
        let name = blank.change(bounded(account.name, "name", username)?);
        let email = blank.change(bounded(account.email, "email", username)?);

        let verifier = match account.password {
            None => None,
            raw => {
                let password = passwords::validate_password(
                    raw,
                    self.backend.min_password_length(),
                    username,
                )?;
                Some(self.updated_verifier(caller, username, password).await?)
            }
        };

        Ok(Changes {
            verifier,
            name,
            email,
            properties,
        })
    }
}

/// Validates a new account.
///
/// # Errors
/// The account is invalid. `min_length` is the minimum password length.
pub(crate) fn check(account: &Account, min_length: usize) -> Result<(), Invalid> {
    ValidatedAccount::new(account.clone(), min_length).map(drop)
}

/// Rejects a guest's name for a new account. The state machine would report it as taken.
pub(crate) fn check_not_reserved(state: &State, name: &Localpart) -> Result<(), Invalid> {
    match is_guest(name) && !state.users.contains(name) {
        true => Err(Invalid::Request(format!(
            "the username {name} has the form that is reserved for guests; choose another"
        ))),
        false => Ok(()),
    }
}

/// What a blank value does to the stored one.
#[derive(Clone, Copy)]
enum Blank {
    Removes,
    Keeps,
}

impl Blank {
    fn change(self, text: Option<String>) -> Option<Option<Box<str>>> {
        match (self, not_blank(text?)) {
            (Self::Keeps, None) => None,
            (_, text) => Some(text),
        }
    }
}

impl ValidatedAccount {
    /// `min_length` is the minimum password length.
    fn new(account: Account, min_length: usize) -> Result<Self, Invalid> {
        let raw_username = account.username.filter(|name| !name.is_empty());
        let raw_username = raw_username.ok_or(Invalid::Missing("username"))?;
        Ok(Self {
            password: passwords::validate_password(account.password, min_length, &raw_username)?,
            username: username(&raw_username)?,
            name: bounded(account.name, "name", &raw_username)?.and_then(not_blank),
            email: bounded(account.email, "email", &raw_username)?.and_then(not_blank),
            properties: properties(account.properties.unwrap_or_default(), &raw_username)?,
            raw_username,
        })
    }
}

/// Validates the username of a new account.
fn username(raw: &str) -> Result<Localpart, Invalid> {
    let name = Localpart::parse(raw).map_err(|_| Invalid::Username(raw.into()))?;
    Invalid::check_length(&name, USERNAME_MAX, "username", raw)?;
    Ok(name)
}

fn not_blank(text: String) -> Option<Box<str>> {
    (!text.trim().is_empty()).then(|| text.into())
}

fn bounded(text: Option<String>, what: &'static str, of: &str) -> Result<Option<String>, Invalid> {
    Invalid::check_length(text.as_deref().unwrap_or_default(), NAME_MAX, what, of)?;
    Ok(text)
}

fn properties(
    raw: Vec<(Option<String>, Option<String>)>,
    of: &str,
) -> Result<Vec<Property>, Invalid> {
    let property = |(key, value): (Option<String>, Option<String>)| {
        let has_valid_length = |key: &String| (1..=KEY_MAX).contains(&key.chars().count());
        let key = key.filter(has_valid_length);
        let key = key.ok_or_else(|| Invalid::Property(of.into()))?;
        Invalid::check_xml_chars(&key, "The property key")?;
        Ok((key, value.unwrap_or_default()))
    };
    raw.into_iter().map(property).collect()
}

fn creation_audit_text(accounts: &[ValidatedAccount]) -> AuditText {
    let details = |account: &ValidatedAccount| {
        let name = account.name.as_deref().unwrap_or_default();
        let email = account.email.as_deref().unwrap_or_default();
        format!("name = {name}, email = {email}, admin = false")
    };
    let line = |account: &ValidatedAccount| format!("{}: {}", account.username, details(account));

    let text = match accounts {
        [one] => {
            AuditText::with_details(format!("created new user {}", one.username), details(one))
        }
        _ => AuditText::with_details(
            format!("created {} new users", accounts.len()),
            accounts.iter().map(line).collect::<Vec<_>>(),
        ),
    };

    accounts.iter().fold(text, |text, one| {
        with_personal(
            text,
            &one.username,
            one.name.as_deref(),
            one.email.as_deref(),
        )
    })
}

fn with_personal(
    text: AuditText,
    username: &Localpart,
    name: Option<&str>,
    email: Option<&str>,
) -> AuditText {
    text.personal(&[username], "name = ", name.unwrap_or_default())
        .personal(&[username], ", email = ", email.unwrap_or_default())
}

fn edit_audit_text(username: &Localpart, account: &Account) -> AuditText {
    let shown = |text: &Option<String>| text.clone().unwrap_or_else(|| "(unchanged)".into());
    let name = shown(&account.name);
    let email = shown(&account.email);
    let password = match account.password {
        Some(_) => ", set password",
        None => "",
    };

    let text = AuditText::with_details(
        format!("edited user {username}"),
        format!("set name = {name}, email = {email}{password}"),
    )
    .about_user(username);
    with_personal(
        text,
        username,
        account.name.as_deref(),
        account.email.as_deref(),
    )
}
