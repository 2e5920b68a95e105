//! Accounts synced from an LDAP directory. The leader reads the directory and proposes the users
//! that were added, changed or removed.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Localpart};
use hearth_base::secrets::{DEFAULT_ITERATIONS, Verifier};
use serde::{Deserialize, Serialize};

use super::{Changes, User, Users};
use crate::audit::Span;
use crate::diff::difference;
use crate::groups::{PresumedGroup, memberships_unknown};
use crate::pubsub::{AccessModel, Split};
use crate::{Context, Effect, Event, Output, Refusal, Reply};

/// A hash of the attribute that identifies a directory entry for life, such as `entryUUID`.
pub type EntryId = [u8; 16];

/// A time of verification that is too old for any outage. The credentials stay, so that a new password is recognised as one.
pub const REFUSED: Timestamp = Timestamp(0);

/// The directory's data for a synced account.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The distinguished name that the user binds with.
    pub dn: Box<str>,
    /// A digest of all synced attributes.
    pub digest: [u8; 16],
    /// The password change timestamp, in the directory's own format. Empty if it provides none.
    pub password_changed: Box<str>,
    /// Whether the account is disabled in the directory.
    pub disabled: bool,
    /// Whether the vCard is mapped from the directory too.
    pub has_vcard: bool,
    /// Since when the entry has been missing from the directory.
    pub missing_since: Option<Timestamp>,
    /// When the directory last accepted a password. The account has cached its credentials since. It is [`REFUSED`] once
    /// the directory has refused that password.
    pub verified: Option<Timestamp>,
    /// The SHA-1 of the directory's photo. If there is none, users publish their own avatar.
    pub photo: Option<Arc<str>>,
    /// `None` if the directory provides no id, or the account has not been synced since format 3.
    #[serde(with = "Since::<3>")]
    pub id: Option<EntryId>,
    /// A fingerprint of the salted password hash, where the directory has no password timestamp.
    #[serde(with = "Since::<3>")]
    pub password_fingerprint: Option<[u8; 8]>,
    /// The user's own vCard, kept while the mapped one replaces it.
    #[serde(with = "Since::<3>")]
    pub own_vcard: Option<Arc<str>>,
    /// The user's own avatar, kept while the directory's photo replaces it.
    #[serde(with = "Since::<3>")]
    pub own_photo: Option<Arc<OwnPhoto>>,
}

/// An avatar that is not published at the moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnPhoto {
    /// The media type.
    pub media_type: String,
    /// In Base64.
    pub data: String,
    /// The access model it was published with.
    pub access: AccessModel,
}

impl Entry {
    /// Whether `found`, which has the username of this account, is a different person.
    pub fn is_different_user(&self, found: &Self) -> bool {
        match (self.id, found.id) {
            (Some(own), Some(other)) => own != other,
            // The user left before the account was bound, so the DN is the only evidence.
            (None, Some(_)) => {
                self.missing_since.is_some() && !self.dn.eq_ignore_ascii_case(&found.dn)
            }
            (_, None) => false,
        }
    }

    /// Whether `found` shows no password change since this entry was stored.
    pub fn has_same_password(&self, found: &Self) -> bool {
        let fingerprints = self.password_fingerprint.zip(found.password_fingerprint);
        (found.password_changed.is_empty() || self.password_changed == found.password_changed)
            && fingerprints.is_none_or(|(own, other)| own == other)
    }

    /// Whether a sync can detect a password change.
    pub fn shows_password_changes(&self) -> bool {
        !self.password_changed.is_empty() || self.password_fingerprint.is_some()
    }

    /// Carries over the user's own vCard and avatar for as long as the directory replaces them.
    fn keep_own_profile(&mut self, former: &Self) {
        if self.has_vcard && former.has_vcard {
            self.own_vcard.clone_from(&former.own_vcard);
        }
        if self.photo.is_some() && self.own_photo.is_none() {
            self.own_photo.clone_from(&former.own_photo);
        }
    }

    /// Whether the directory keeps the account locked.
    pub fn is_locked(&self) -> bool {
        self.disabled || self.missing_since.is_some()
    }
}

/// A user as currently found in the directory.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DirectoryUser {
    pub username: Localpart,
    pub name: Option<Box<str>>,
    pub email: Option<Box<str>>,
    pub entry: Entry,
    /// The mapped vCard, or the user's own when the mapping ends. `None` changes nothing.
    pub vcard: Option<Arc<Split>>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SyncBatch {
    pub users: Vec<DirectoryUser>,
    /// Whether local accounts with the same usernames become directory accounts. Otherwise they are
    /// left unchanged.
    pub adopts_local: bool,
}

/// A password that the directory has accepted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VerifiedPassword {
    pub username: Localpart,
    /// See [`Entry::password_changed`]. If that has changed since, the verified password is out of date.
    pub password_changed: Box<str>,
    /// SCRAM credentials for the password. `None` keeps the cached ones.
    pub verifier: Option<Verifier>,
    /// The cached credentials, if the password did not match them: it has been changed.
    #[serde(with = "Since::<3>")]
    pub outdated: Option<Verifier>,
}

/// A directory entry has a new username.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EntryRename {
    pub id: EntryId,
    pub from: Localpart,
    pub to: Localpart,
}

/// Credentials that match no password.
fn no_credentials() -> Verifier {
    Verifier::dummy(DEFAULT_ITERATIONS)
}

impl User {
    /// Whether the account has a locally stored password. A directory sync can adopt any other
    /// account, such as one imported from another server without its password.
    pub fn is_local(&self) -> bool {
        self.entry.is_none() && self.verifier != no_credentials()
    }

    pub fn entry_id(&self) -> Option<EntryId> {
        self.entry.as_ref()?.id
    }

    /// The value that the ETag is computed from. It omits what a directory login changes.
    pub(super) fn etag_content(&self) -> Self {
        let mut user = self.clone();
        if let Some(entry) = &mut user.entry {
            Arc::make_mut(entry).verified = None;
            user.verifier = no_credentials();
        }
        user
    }
}

impl Users {
    /// How many accounts come from the directory.
    pub fn directory_count(&self) -> usize {
        self.by_name.directory_count()
    }

    pub(super) fn sync(&mut self, cx: &Context, batch: SyncBatch) -> Output {
        let SyncBatch {
            users,
            adopts_local,
        } = batch;
        let mut output = Output::default();
        let mut changes = String::new();
        let mut ungrouped = Vec::new();

        for synced in users {
            let username = synced.username.clone();
            let old = self.get(&username).cloned();

            let is_local = old.as_ref().is_some_and(|old| old.is_local());
            let former = old.as_ref().and_then(|old| old.entry.as_ref());
            // Entries of older formats have no id, so this never applies to them.
            let is_other = former.is_some_and(|former| former.is_different_user(&synced.entry));
            if is_other || (is_local && !adopts_local) {
                continue;
            }

            // A user who returns was removed from all groups meanwhile.
            if former.is_none_or(|former| former.missing_since.is_some()) {
                ungrouped.push(BareJid::new(Some(&username), &cx.domain));
            }
            output.append(self.sync_one(cx, old.clone(), synced));

            if let Some((old, new)) = old.zip(self.get(&username))
                && let Some(lines) = difference(cx.rules(), &old.values(), &new.values())
            {
                let span = append_changes(&mut changes, &username, &lines);
                output.personal.push(span);
            }
        }

        output
            .effects
            .extend(memberships_unknown(cx, PresumedGroup::Any, ungrouped));
        output.changes = (!changes.is_empty()).then_some(changes);
        output
    }

    fn sync_one(&mut self, cx: &Context, old: Option<Arc<User>>, synced: DirectoryUser) -> Output {
        let DirectoryUser {
            username,
            name,
            email,
            mut entry,
            vcard,
        } = synced;

        let former = old.as_ref().and_then(|old| old.entry.clone());
        if let Some(former) = &former {
            entry.keep_own_profile(former);
        }
        let is_same_password = |former: &Arc<Entry>| former.has_same_password(&entry);
        let keeps_credentials = former.as_ref().is_some_and(is_same_password);

        let mut output = Output::default();
        if old.is_none() {
            output.events.push(Event::UserCreated(username.clone()));
        } else if !keeps_credentials {
            output.effects = logout_effects(&username);
        }
        let was_locked = former.as_ref().is_some_and(|former| former.is_locked());
        if entry.is_locked() != was_locked {
            output
                .effects
                .push(lock_effect(&username, entry.is_locked()));
        }
        if let Some(vcard) = vcard {
            let user = username.clone();
            output.effects.push(Effect::VcardSynced { user, vcard });
        }

        let former = former.filter(|_| keeps_credentials);
        let credentials = old.as_ref().filter(|_| keeps_credentials);
        let user = User {
            name,
            email,
            verifier: credentials.map_or_else(no_credentials, |old| old.verifier.clone()),
            created: old.as_ref().map_or(cx.at, |old| old.created),
            modified: cx.at,
            properties: old
                .as_ref()
                .map_or_else(Box::default, |old| old.properties.clone()),
            permissions: old.and_then(|old| old.permissions.clone()),
            entry: Some(Arc::new(Entry {
                verified: former.and_then(|former| former.verified),
                ..entry
            })),
        };
        self.by_name.insert(username, Arc::new(user));
        output
    }

    /// Renames the account that is bound to the entry, with everything that belongs to it.
    pub(super) fn rename_entry(
        &mut self,
        cx: &Context,
        rename: EntryRename,
    ) -> Result<Output, Refusal> {
        let EntryRename { id, from, to } = rename;
        let entry = self.get(&from).and_then(|user| user.entry.as_ref());
        if entry.is_none_or(|entry| entry.id != Some(id)) {
            return Err(Refusal::UserNotFound(from.to_string()));
        }
        let raw_username = to.to_string();
        self.rename(cx, from, to, raw_username, Changes::default())
    }

    /// Marks these users as missing from the directory.
    pub(super) fn mark_missing(&mut self, cx: &Context, usernames: Vec<Localpart>) -> Output {
        let mut output = Output::default();
        let mut count = 0;
        for username in usernames {
            let Some(mut user) = self.get(&username).map(|user| User::clone(user)) else {
                continue;
            };
            let Some(entry) = user
                .entry
                .as_mut()
                .filter(|entry| entry.missing_since.is_none())
            else {
                continue;
            };

            let was_locked = entry.is_locked();
            let entry = Arc::make_mut(entry);
            entry.missing_since = Some(cx.at);
            entry.verified = None;
            // Clearing the digest forces a sync if the entry reappears.
            entry.digest = [0; 16];
            user.verifier = no_credentials();

            output.effects.extend(logout_effects(&username));
            if !was_locked {
                output.effects.push(lock_effect(&username, true));
            }
            self.by_name.insert(username, Arc::new(user));
            count += 1;
        }

        output.reply = Some(Reply::Count(count));
        output
    }

    pub(super) fn forget_credentials(&mut self, username: Localpart, refused: &Verifier) {
        let Some(user) = self.get(&username).filter(|user| user.verifier == *refused) else {
            return;
        };

        let mut user = User::clone(user);
        if let Some(entry) = user.entry.as_mut().filter(|entry| entry.verified.is_some()) {
            Arc::make_mut(entry).verified = Some(REFUSED);
        }
        self.by_name.insert(username, Arc::new(user));
    }

    /// Caches a password's SCRAM credentials for directory outages. If they replace those of
    /// another password, its sessions and tokens are revoked.
    pub(super) fn cache_credentials(&mut self, cx: &Context, verified: VerifiedPassword) -> Output {
        let VerifiedPassword {
            username,
            password_changed,
            verifier,
            outdated,
        } = verified;

        let mut output = Output::default();
        let Some(user) = self.get(&username) else {
            return output;
        };
        let entry = user.entry.as_ref();
        let Some(entry) =
            entry.filter(|entry| entry.password_changed == password_changed && !entry.is_locked())
        else {
            return output;
        };

        if let Some(outdated) = outdated {
            // A concurrent login with the new password has already revoked them.
            if outdated != user.verifier {
                return output;
            }
            output.effects = logout_effects(&username);
        }

        let user = User {
            verifier: verifier.unwrap_or_else(|| user.verifier.clone()),
            entry: Some(Arc::new(Entry {
                verified: Some(cx.at),
                ..Entry::clone(entry)
            })),
            ..User::clone(user)
        };
        self.by_name.insert(username, Arc::new(user));
        output
    }
}

/// Appends one user's line to the changes of an audit entry, and returns the part that is personal.
fn append_changes(changes: &mut String, username: &Localpart, lines: &str) -> Span {
    let separator = if changes.is_empty() { "" } else { "\n" };
    changes.extend([separator, username.as_str(), ": "]);

    let start = changes.len();
    changes.push_str(&lines.replace('\n', ", "));
    super::personal_changes(username, start..changes.len())
}

/// Effects that force clients authenticated with the old password to log in again.
fn logout_effects(username: &Localpart) -> Vec<Effect> {
    vec![
        Effect::PasswordChanged(username.clone()),
        Effect::UserLoggedOut(username.clone()),
    ]
}

fn lock_effect(username: &Localpart, is_locked: bool) -> Effect {
    let user = username.clone();
    Effect::DirectoryLockChanged { user, is_locked }
}
