//! Account lockouts. A locked user cannot log in until the account is unlocked.

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Localpart};
use serde::{Deserialize, Serialize};

use crate::changes::{ChangeKind, ItemChange, Kind, TrackedMap};
use crate::encoding::{self, DecodeError};
use crate::undeletions::{Digest, Tombstone};
use crate::{Collection, Context, Effect, Output, Records, Refusal, State};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Locks an account and ends its sessions.
    Lock(Localpart),
    Unlock(Localpart),
}

/// Who holds the lock on an account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
enum LockHolder {
    #[default]
    Administrator,
    /// The LDAP directory.
    Directory,
    Both,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Lock {
    since: Timestamp,
    #[serde(with = "Since::<2>")]
    holder: LockHolder,
}

/// All locked accounts.
#[derive(Clone, Debug, Default)]
pub struct Lockouts {
    locks: TrackedMap<Localpart, Lock>,
}

impl Lockouts {
    pub fn contains(&self, username: &str) -> bool {
        self.locks.contains_key(username)
    }

    /// Since when an account is locked.
    pub fn since(&self, username: &str) -> Option<Timestamp> {
        self.locks.get(username).map(|lock| lock.since)
    }

    /// Whether an administrator has locked the account. The directory may lock it as well.
    pub fn is_by_administrator(&self, username: &str) -> bool {
        let lock = self.locks.get(username);
        lock.is_some_and(|lock| lock.holder != LockHolder::Directory)
    }

    /// Locks the account, or adds a holder to an existing lock.
    fn lock(&mut self, cx: &Context, name: Localpart, by: LockHolder) -> Output {
        let old = self.locks.get(&name);
        let holder = match old {
            Some(old) if old.holder != by => LockHolder::Both,
            _ => by,
        };
        let since = old.map_or(cx.at, |old| old.since);
        self.locks.insert(name.clone(), Lock { since, holder });
        Output::with_effect(Effect::UserLocked(name))
    }

    fn unlock(&mut self, name: Localpart) -> Output {
        match self.locks.remove(&name) {
            Some(_) => Output::with_effect(Effect::UserUnlocked(name)),
            None => Output::default(),
        }
    }

    /// Releases the directory's lock. An administrator's lock stays.
    fn release_directory_lock(&mut self, name: Localpart) -> Output {
        let holder = self.locks.get(&name).map(|lock| lock.holder);
        match (holder, self.locks.get_mut(&name)) {
            (Some(LockHolder::Both), Some(lock)) => lock.holder = LockHolder::Administrator,
            (Some(LockHolder::Directory), _) => return self.unlock(name),
            _ => {}
        }
        Output::default()
    }
}

impl Collection for Lockouts {
    type Command = Command;

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        let (Command::Lock(name) | Command::Unlock(name)) = &command;
        state.users.check_exists(name)?;

        match command {
            Command::Lock(name) => Ok(self.lock(cx, name, LockHolder::Administrator)),
            Command::Unlock(name) => {
                let mut output = self.unlock(name.clone());
                if cx.rules().records_known_networks() {
                    output.effects.push(Effect::ThrottleLifted(name));
                }
                Ok(output)
            }
        }
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            Effect::Undeleted(new) => {
                if let Some(account) = new.account()
                    && let Some(since) = account.locked
                {
                    let holder = LockHolder::Administrator;
                    self.locks
                        .get_or_insert_with(account.name.clone(), || Lock { since, holder });

                    // The account of a directory entry that has returned can have sessions, or the directory's lock.
                    if cx.rules().journals_deletions() {
                        return self.lock(cx, account.name.clone(), holder);
                    }
                }
            }
            Effect::UserDeleted(name) => {
                let tombstone = Tombstone {
                    locked: self
                        .since(&name)
                        .filter(|_| self.is_by_administrator(&name)),
                    ..Tombstone::default()
                };
                self.locks.remove(&name);

                let item = Digest::user(&BareJid::new(Some(&name), &cx.domain));
                return tombstone
                    .into_effect(cx, item)
                    .map(Output::with_effect)
                    .unwrap_or_default();
            }
            Effect::UserRenamed { from, to } => {
                if let Some(lock) = self.locks.remove(&from) {
                    self.locks.insert(to, lock);
                }
            }
            Effect::DirectoryLockChanged {
                user,
                is_locked: is_closed,
            } => {
                return match is_closed {
                    true => self.lock(cx, user, LockHolder::Directory),
                    false => self.release_directory_lock(user),
                };
            }
            _ => {}
        }
        Output::default()
    }

    /// In the change feed, a lockout counts as a change of the account.
    fn track(&mut self) {
        self.locks.track();
    }

    fn touched(&mut self, _: &Context) -> Vec<ItemChange> {
        let touch = |(name, ..): (&Localpart, _, _)| ItemChange {
            kind: Kind::Users,
            name: name.to_string(),
            change_kind: ChangeKind::Updated,
        };
        let before = self.locks.finish_tracking();
        let locks = self.locks.since(&before);
        locks
            .filter(|(_, old, new)| old != new)
            .map(touch)
            .collect()
    }

    fn records(&self) -> Records<'_> {
        Box::new(self.locks.iter().map(|entry| encoding::record(&entry)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let (name, lock): (Localpart, Lock) = encoding::decode(record)?;
        self.locks.insert(name, lock);
        Ok(())
    }
}
