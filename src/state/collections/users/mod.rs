//! User accounts: name, SCRAM credentials and profile data.

mod accounts;
mod delegated_admins;
mod directory;
mod feed;
mod import;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ops::{Bound, Range};
use std::sync::Arc;

use accounts::Accounts;
pub(crate) use accounts::NamesRevision;
pub use delegated_admins::Delegation;
pub use directory::{
    DirectoryUser, Entry, EntryId, EntryRename, OwnPhoto, REFUSED, SyncBatch, VerifiedPassword,
};
use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Localpart};
use hearth_base::secrets::{ScramHash, Verifier};
use hearth_base::stanza;
use serde::{Deserialize, Serialize};

use crate::audit::{Field, Span};
use crate::changes::{ItemChange, Kind, item_changes};
use crate::diff::{Values, difference};
use crate::encoding::{self, DecodeError};
use crate::messages::{Handling, Message};
use crate::permissions::Permissions;
use crate::properties::FIRST_ADMIN;
use crate::undeletions::{Account, Digest, Tombstone};
use crate::util::prefix_scan::prefix_scan;
use crate::{Collection, Context, Effect, Event, Item, Output, Records, Refusal, State};

/// A property of an account: key and value.
pub type Property = (String, String);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    /// Display name.
    pub name: Option<Box<str>>,
    /// Email address.
    pub email: Option<Box<str>>,
    /// Verifies the password.
    pub verifier: Verifier,
    /// When the account was created.
    pub created: Timestamp,
    /// When the account last changed.
    pub modified: Timestamp,
    /// Properties, sorted by key, each key once.
    pub properties: Box<[Property]>,
    /// The user's permissions as a delegated or limited administrator.
    #[serde(with = "Since::<2>")]
    pub permissions: Option<Arc<Permissions>>,
    /// The LDAP entry, if the account comes from the directory.
    #[serde(with = "Since::<2>")]
    pub entry: Option<Arc<Entry>>,
}

impl User {
    /// Whether the account has only a weak hash (SCRAM-SHA-1), migrated from another server.
    pub fn lacks_sha256(&self) -> bool {
        !self.verifier.has(ScramHash::Sha256)
    }

    /// Whether messages wait for the user's next login. A bot that only reads the message feed turns
    /// that off, because a full queue would reject further messages.
    pub(crate) fn has_offline_queue(&self) -> bool {
        let mut properties = self.properties.iter();
        !properties.any(|(key, value)| key == "hearth.offlineQueue" && value == "false")
    }

    /// Its credentials and its directory entry. A hash upgrade keeps the weaker credential, so that shows the same password.
    fn tombstone(&self) -> Tombstone {
        let hashes = [ScramHash::Sha256, ScramHash::Sha1].into_iter();
        let credentials = hashes.filter_map(|hash| self.verifier.credential(hash));

        let mut tombstone = Tombstone {
            entry: self.entry_id(),
            ..Tombstone::default()
        };
        tombstone
            .access
            .facts
            .extend(credentials.map(Digest::credential));
        tombstone
    }

    /// For the audit log.
    fn values(&self) -> Values {
        let text = |text: &Option<Box<str>>| text.as_deref().unwrap_or_default().to_owned();
        let properties = self.properties.iter();
        let properties = properties.map(|(key, value)| format!("{key}={value}"));
        vec![
            ("name", text(&self.name)),
            ("mail", text(&self.email)),
            ("properties", properties.collect::<Vec<_>>().join(", ")),
        ]
    }
}

/// An account to be created.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewUser {
    pub username: Localpart,
    /// The name as the client sent it, for error messages.
    pub raw_username: String,
    /// Display name.
    pub name: Option<Box<str>>,
    pub email: Option<Box<str>>,
    pub verifier: Verifier,
    /// If a key is repeated, the last value wins.
    pub properties: Vec<Property>,
}

/// New values for an account. `None` keeps the old value.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Changes {
    pub verifier: Option<Verifier>,
    /// The display name. `Some(None)` removes it.
    pub name: Option<Option<Box<str>>>,
    /// `Some(None)` removes it.
    pub email: Option<Option<Box<str>>>,
    /// Replaces all properties.
    pub properties: Option<Vec<Property>>,
}

/// Commands on accounts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Creates all of them, or none.
    Create(Vec<NewUser>),
    /// Changes an account.
    Update {
        username: Localpart,
        changes: Changes,
    },
    /// Renames an account with everything that belongs to it, and changes it.
    Rename {
        from: Localpart,
        to: Localpart,
        /// The new name as the client sent it, for error messages.
        raw_username: String,
        changes: Changes,
    },
    /// Deletes an account and everything that belongs to it.
    Delete(Localpart),
    /// Hash upgrade: replaces the credentials with stronger ones for the same password. Does
    /// nothing if they have changed in the meantime.
    #[serde(serialize_with = "Since::<2>::variant")]
    UpgradeHash(HashUpgrade),
    /// Imports accounts from another server, with their credentials and timestamps. Each may be
    /// refused individually.
    #[serde(serialize_with = "Since::<2>::variant")]
    Import(AccountImport),
    /// Grants or revokes the permissions of a delegated or limited administrator.
    #[serde(serialize_with = "Since::<2>::variant")]
    SetDelegation(Delegation),
    /// Syncs users from the LDAP directory.
    #[serde(serialize_with = "Since::<2>::variant")]
    SyncFromDirectory(SyncBatch),
    /// Marks users as missing from the directory. Replies with how many of them this locks.
    #[serde(serialize_with = "Since::<2>::variant")]
    MarkMissing(Vec<Localpart>),
    /// Records a password that the directory has verified.
    #[serde(serialize_with = "Since::<2>::variant")]
    CacheCredentials(VerifiedPassword),
    /// Renames an account because its directory entry has a new username.
    #[serde(serialize_with = "Since::<3>::variant")]
    RenameEntry(EntryRename),
    /// The directory has refused the password of these cached credentials, so they no longer count.
    #[serde(serialize_with = "Since::<6>::variant")]
    ForgetCredentials((Localpart, Verifier)),
    /// Like [`Self::Delete`], but the API keys that depend on the account keep working.
    #[serde(serialize_with = "Since::<8>::variant")]
    DeleteKeepingKeys(Localpart),
}

/// Accounts imported from another server.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AccountImport {
    /// Each with its name.
    pub accounts: Vec<(Localpart, User)>,
    /// Whether they replace existing accounts of the same name. Otherwise they are refused.
    pub replaces: bool,
}

/// Stronger credentials for an account.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HashUpgrade {
    pub username: Localpart,
    /// The credentials that the password was verified against.
    pub old: Verifier,
    pub new: Verifier,
}

/// All accounts.
#[derive(Clone, Debug, Default)]
pub struct Users {
    by_name: Accounts,
}

impl Users {
    /// The account of this name.
    pub fn get(&self, username: &str) -> Option<&Arc<User>> {
        self.by_name.get(username)
    }

    /// Whether no account has changed since `earlier` was cloned. It can be false for equal accounts.
    pub fn is_unchanged_since(&self, earlier: &Self) -> bool {
        self.by_name.ptr_eq(&earlier.by_name)
    }

    pub(crate) fn names_revision(&self) -> &Arc<NamesRevision> {
        self.by_name.names_revision()
    }

    /// Whether there is an account of this name.
    pub fn contains(&self, username: &str) -> bool {
        self.by_name.contains_key(username)
    }

    /// # Errors
    /// [`Refusal::UserNotFound`]
    pub fn check_exists(&self, username: &Localpart) -> Result<(), Refusal> {
        match self.contains(username) {
            true => Ok(()),
            false => Err(Refusal::UserNotFound(username.to_string())),
        }
    }

    /// How many accounts there are.
    pub fn len(&self) -> usize {
        self.by_name.len()
    }

    /// How many accounts [lack](User::lacks_sha256) a SCRAM-SHA-256 credential.
    pub fn without_sha256(&self) -> usize {
        self.by_name.without_sha256()
    }

    /// Picks an account deterministically. The same seed gives the same account until accounts with
    /// nearby names are created or deleted.
    pub fn pick(&self, seed: &[u8]) -> Option<&Arc<User>> {
        let letter = |byte: &u8| char::from(b'a' + byte % 26);
        let near: String = seed.iter().take(8).map(letter).collect();
        let from = (Bound::Included(near.as_str()), Bound::Unbounded);
        let after = self.by_name.range::<_, str>(from).next();
        let (_, user) = after.or_else(|| self.by_name.iter().next())?;
        Some(user)
    }

    /// The accounts after `name`, in order.
    pub fn after(
        &self,
        name: Option<&Localpart>,
    ) -> impl Iterator<Item = (&Localpart, &Arc<User>)> {
        let from = name.map_or(Bound::Unbounded, Bound::Excluded);
        self.by_name.range::<_, Localpart>((from, Bound::Unbounded))
    }

    /// The accounts whose names begin with `prefix`, after the name `after`.
    pub fn with_prefix<'s>(
        &'s self,
        prefix: &'s str,
        after: &str,
    ) -> impl Iterator<Item = (&'s Localpart, &'s Arc<User>)> + use<'s> {
        prefix_scan(&self.by_name, prefix, after)
    }

    /// Whether this is the name of an account, or one for guests.
    fn is_taken(&self, cx: &Context, name: &str) -> bool {
        self.contains(name) || cx.is_guest(name)
    }

    fn create(
        &mut self,
        cx: &Context,
        new: Vec<NewUser>,
        state: &State,
    ) -> Result<Output, Refusal> {
        if let Some(taken) = new.iter().find(|user| self.is_taken(cx, &user.username)) {
            return Err(Refusal::UserExists(taken.raw_username.clone()));
        }

        let welcome = state
            .properties
            .welcome()
            .filter(|_| cx.rules().sends_welcome_message());
        let welcome: Option<Arc<str>> = welcome.map(|text| stanza::server_message(text).into());

        let mut output = Output::default();
        for user in new {
            let account = User {
                name: user.name,
                email: user.email,
                verifier: user.verifier,
                created: cx.at,
                modified: cx.at,
                properties: sorted(user.properties),
                permissions: None,
                entry: None,
            };
            self.by_name
                .insert(user.username.clone(), Arc::new(account));

            let welcome = welcome.clone();
            let welcome = welcome.map(|stanza| welcome_message(cx, &user.username, stanza));
            output.effects.extend(welcome);
            output.events.push(Event::UserCreated(user.username));
        }
        Ok(output)
    }

    /// A copy of the account with these changes. It is not stored.
    fn changed(
        &self,
        cx: &Context,
        username: &Localpart,
        changes: Changes,
    ) -> Result<User, Refusal> {
        let found = self
            .get(username)
            .ok_or_else(|| Refusal::UserNotFound(username.to_string()))?;

        let mut user = User::clone(found);
        user.modified = cx.at;
        if changes.verifier.is_some() {
            // The ownership check would have refused this if a directory were configured. The
            // account becomes a local one.
            user.entry = None;
        }
        user.verifier = changes.verifier.unwrap_or(user.verifier);
        user.name = changes.name.unwrap_or(user.name);
        user.email = changes.email.unwrap_or(user.email);
        user.properties = changes.properties.map_or(user.properties, sorted);
        Ok(user)
    }

    fn update(
        &mut self,
        cx: &Context,
        username: Localpart,
        changes: Changes,
    ) -> Result<Output, Refusal> {
        let sets_password = changes.verifier.is_some();
        let mut user = self.changed(cx, &username, changes)?;
        let old = self.get(&username);
        let mut effect = sets_password.then(|| Effect::PasswordChanged(username.clone()));

        if let Some(old) = old.filter(|_| cx.rules().ignores_unchanged_updates()) {
            // A reset to the same password revokes nothing.
            if user.verifier == old.verifier {
                let lifts_throttle = sets_password && cx.rules().records_known_networks();
                effect = lifts_throttle.then(|| Effect::ThrottleLifted(username.clone()));
            }

            // The modification time alone does not count as a change.
            user.modified = old.modified;
            if user == **old {
                return Ok(effect.map(Output::with_effect).unwrap_or_default());
            }
            user.modified = cx.at;
        }

        let changes = old.and_then(|old| difference(cx.rules(), &old.values(), &user.values()));
        let personal = changes
            .iter()
            .map(|text| personal_changes(&username, 0..text.len()))
            .collect();
        self.by_name.insert(username, Arc::new(user));

        Ok(Output {
            effects: Vec::from_iter(effect),
            changes,
            personal,
            ..Output::default()
        })
    }

    fn rename(
        &mut self,
        cx: &Context,
        from: Localpart,
        to: Localpart,
        raw_username: String,
        changes: Changes,
    ) -> Result<Output, Refusal> {
        let user = self.changed(cx, &from, changes)?;
        if self.is_taken(cx, &to) {
            return Err(Refusal::UserExists(raw_username));
        }

        self.by_name.remove(&from);
        self.by_name.insert(to.clone(), Arc::new(user));
        Ok(Output::with_effect(Effect::UserRenamed { from, to }))
    }

    /// The password itself is unchanged, so this has no effects.
    fn upgrade_hash(&mut self, upgrade: HashUpgrade) {
        let HashUpgrade { username, old, new } = upgrade;
        if let Some(user) = self.get(&username).filter(|user| user.verifier == old) {
            let user = User {
                verifier: new,
                ..User::clone(user)
            };
            self.by_name.insert(username, Arc::new(user));
        }
    }

    /// An account from the directory is locked, and has no credentials, until a sync finds it there.
    fn undelete(&mut self, cx: &Context, Account { name, user, .. }: &Account) -> Output {
        // Its entry has returned, and the directory has the rest.
        if let Some(returned) = self.get(name) {
            let properties = user.properties.iter().chain(&returned.properties);
            let merged = User {
                properties: sorted(properties.cloned().collect()),
                ..User::clone(returned)
            };
            self.by_name.insert(name.clone(), Arc::new(merged));
            return Output::default();
        }

        let mut user = User {
            permissions: None,
            ..User::clone(user)
        };
        if let Some(entry) = user.entry.as_mut().map(Arc::make_mut) {
            entry.missing_since = None;
            entry.disabled = false;
        }
        self.by_name.insert(name.clone(), Arc::new(user));

        let mut output = Output::with_event(Event::UserCreated(name.clone()));
        output.append(self.mark_missing(cx, vec![name.clone()]));
        output
    }

    fn delete(
        &mut self,
        cx: &Context,
        username: Localpart,
        state: &State,
    ) -> Result<Output, Refusal> {
        let delegation = self.delegation_ending(cx, &username);
        let user = self.by_name.remove(&username);
        let user = user.ok_or_else(|| Refusal::UserNotFound(username.to_string()))?;

        let mut output = Output::with_event(Event::UserDeleted(username.clone()));
        output.effects.extend(delegation);
        if cx.rules().keeps_files_of_deleted_accounts() {
            output.effects.push(Effect::FilesKept {
                user: username.clone(),
                created: user.created,
            });
        } else if cx.rules().guards_retention() && state.has_retention() {
            output.effects.push(Effect::FilesOrphaned {
                user: username.clone(),
                recorded_end: u64::MAX,
            });
        }

        let item = Digest::user(&BareJid::new(Some(&username), &cx.domain));
        output.effects.push(Effect::UserDeleted(username));
        output
            .effects
            .extend(user.tombstone().into_effect(cx, item));
        Ok(output)
    }
}

/// Marks a part of [`Output::changes`] as the personal details of a user.
fn personal_changes(username: &Localpart, range: Range<usize>) -> Span {
    Span {
        accounts: vec![username.clone()],
        field: Field::Changes,
        range,
    }
}

/// The welcome message from the server to a new user.
fn welcome_message(cx: &Context, username: &Localpart, stanza: Arc<str>) -> Effect {
    Effect::MessageOffered(Arc::new(Message {
        from: BareJid::new(None, &cx.domain).into(),
        to: BareJid::new(Some(username), &cx.domain).into(),
        stanza,
        handling: Handling {
            has_body: true,
            ..Handling::default()
        },
    }))
}

/// Sorts by key. If a key is repeated, the last value wins.
fn sorted(properties: Vec<Property>) -> Box<[Property]> {
    let by_key: BTreeMap<String, String> = properties.into_iter().collect();
    by_key.into_iter().collect()
}

impl Collection for Users {
    type Command = Command;

    fn content(&self, item: &Item) -> Option<Vec<u8>> {
        match item {
            Item::User(name) | Item::Account((name, _)) => {
                self.get(name).map(|user| match user.entry {
                    Some(_) => encoding::tag_content(&user.etag_content()),
                    None => encoding::tag_content(user),
                })
            }
            _ => None,
        }
    }

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        match command {
            Command::Create(new) => self.create(cx, new, state),
            Command::Update { username, changes } => self.update(cx, username, changes),
            Command::Rename {
                from,
                to,
                raw_username,
                changes,
            } => self.rename(cx, from, to, raw_username, changes),
            Command::Delete(username) => self.delete(cx, username, state),
            Command::DeleteKeepingKeys(username) => {
                let kept = Effect::KeysKept(username.clone());
                let mut output = self.delete(cx, username, state)?;
                output.effects.insert(0, kept);
                Ok(output)
            }
            Command::UpgradeHash(upgrade) => {
                self.upgrade_hash(upgrade);
                Ok(Output::default())
            }
            Command::Import(import) => Ok(self.import(cx, import)),
            Command::SetDelegation(delegation) => self.delegate(cx, delegation, state),
            Command::SyncFromDirectory(user_sync) => Ok(self.sync(cx, user_sync)),
            Command::MarkMissing(usernames) => Ok(self.mark_missing(cx, usernames)),
            Command::CacheCredentials(verified) => Ok(self.cache_credentials(cx, verified)),
            Command::RenameEntry(rename) => self.rename_entry(cx, rename),
            Command::ForgetCredentials((username, refused)) => {
                self.forget_credentials(username, &refused);
                Ok(Output::default())
            }
        }
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            Effect::AdminsChanged { after, .. } => {
                let users = after.iter().filter_map(|jid| jid.local_user(&cx.domain));
                users.for_each(|username| self.promote(&username));
                Output::default()
            }
            Effect::FormatRaised { from, to }
                if to.lists_first_administrator() && !from.lists_first_administrator() =>
            {
                Output::with_effect(Effect::FirstAdminChecked(self.contains(FIRST_ADMIN)))
            }
            Effect::Undeleted(new) => new
                .account()
                .map_or_else(Output::default, |account| self.undelete(cx, account)),
            Effect::WebhookOwnerInDoubt(id, webhook) => webhook.check_account(id, self),
            Effect::RostersAffected(rosters) => rosters.into_output(|owner| self.contains(owner)),
            Effect::MessageSent(message)
                if cx
                    .username(&message.to.bare)
                    .is_some_and(|name| self.is_taken(cx, &name)) =>
            {
                Output::with_effect(Effect::MessageArrived(message))
            }
            _ => Output::default(),
        }
    }

    fn track(&mut self) {
        self.by_name.track();
    }

    fn derived_effects(&self, _: &Context) -> Vec<Effect> {
        self.roster_effects()
    }

    fn touched(&mut self, _: &Context) -> Vec<ItemChange> {
        let before = self.by_name.tracked();
        let changed = self.by_name.since(&before);
        let shown = |user: &Arc<User>| Some(user.etag_content());
        item_changes(Kind::Users, changed, |name, _| name.to_string(), shown)
    }

    fn records(&self) -> Records<'_> {
        let record = |(name, user): (&Localpart, &Arc<User>)| encoding::record(&(name, user));
        Box::new(self.by_name.iter().map(record))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let (name, user): (Localpart, Arc<User>) = encoding::decode(record)?;
        self.by_name.insert(name, user);
        Ok(())
    }
}
