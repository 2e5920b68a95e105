//! What API keys and the webhook may do.

use std::collections::BTreeSet;

use super::{Id, Model};
use crate::access::observer::{Fact, PROBES};
use crate::access::operation::{Issued, Name, Operation, Role, Scopes, Secret, TEMPORARY_DAYS};

#[derive(Default)]
pub(super) struct Keys {
    /// Including the deleted ones.
    all: Vec<Key>,
    webhook: Option<Webhook>,
}

struct Key {
    name: Name,
    scopes: Scopes,
    secret: Secret,
    /// The secret before a rotation with an overlap.
    previous: Option<Secret>,
    expires: Option<u32>,
    /// The users with limited rights who know one of its secrets.
    holders: BTreeSet<Id>,
    /// The administrators and keys that can know one of its secrets, since the last takeover.
    makers: BTreeSet<Maker>,
    /// Whether a holder has lost their role, or a maker was deleted, since the last takeover.
    is_orphaned: bool,
    /// Whether it may have lost scopes with a holder or a maker, or have been revoked with one.
    may_have_ended: bool,
    /// The positions of all keys that it descends from. A takeover does not change them.
    ancestors: BTreeSet<usize>,
    is_deleted: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Maker {
    Administrator(Id),
    /// With its position.
    Key(usize),
}

struct Webhook {
    topic: &'static str,
    /// The position of the key that created it.
    key: usize,
    /// The scopes that the key had at the takeover.
    taken_over_with: Option<Scopes>,
}

impl Model {
    pub(in crate::access) fn has_key(&self, name: &str) -> bool {
        self.find_key(name).is_some()
    }

    pub(in crate::access) fn key_secret(&self, name: &str) -> Option<Secret> {
        Some(self.keys.all[self.find_key(name)?].secret)
    }

    fn find_key(&self, name: &str) -> Option<usize> {
        let mut keys = self.keys.all.iter();
        keys.position(|key| key.name == name && !key.is_deleted)
    }

    fn is_usable(&self, key: &Key) -> bool {
        let is_expired = key.expires.is_some_and(|day| day <= self.today);
        let is_suspended = key.holders.iter().any(|user| self.items[*user].is_locked);
        !(key.is_deleted || key.is_orphaned || is_expired || is_suspended)
    }

    pub(super) fn key_allows(&self, secret: Secret, scope: &str) -> bool {
        self.keys.all.iter().any(|key| {
            let is_known = key.secret == secret || key.previous == Some(secret);
            is_known && self.is_usable(key) && key.scopes.contains(&scope)
        })
    }

    pub(super) fn required_keys(&self) -> impl Iterator<Item = Fact> {
        let is_certain = |key: &&Key| !key.may_have_ended && key.expires.is_none();
        let keys = self.keys.all.iter().filter(is_certain);

        keys.filter(|key| self.is_usable(key)).flat_map(|key| {
            let probed = PROBES.into_iter().map(|(scope, _)| scope);
            let own = probed.filter(|scope| key.scopes.contains(scope));
            own.map(|scope| Fact::KeyHasScope(key.secret, scope))
        })
    }

    pub(super) fn webhook_receives(&self, topic: &str) -> bool {
        let Some(webhook) = &self.keys.webhook else {
            return false;
        };
        let key = &self.keys.all[webhook.key];
        let scopes = webhook
            .taken_over_with
            .or(self.is_usable(key).then_some(key.scopes));

        webhook.topic == topic
            && scopes.is_some_and(|scopes| scopes.contains(&&*format!("{topic}:read")))
    }

    /// The sender of a request, if their rights are limited.
    fn holder(&self, sender: Option<Name>) -> Option<Id> {
        let user = self.find(sender?)?;
        let is_unlimited =
            self.role(user) == Some(Role::Administrator) || self.is_in_admin_group(user);
        (!is_unlimited).then_some(user)
    }

    /// The sender of a request, if that is an administrator without limits.
    fn administrator(&self, sender: Option<Name>) -> Option<Maker> {
        let user = self.find(sender?).filter(|_| self.holder(sender).is_none());
        user.map(Maker::Administrator)
    }

    fn held_by(&mut self, name: &str) -> impl Iterator<Item = &mut Key> {
        let user = self.find(name);
        let keys = self.keys.all.iter_mut();
        keys.filter(move |key| user.is_some_and(|user| key.holders.contains(&user)))
    }

    pub(super) fn change_keys(&mut self, operation: &Operation) -> Option<()> {
        use Operation::*;

        match *operation {
            CreateKey(name, sender, scopes, secret) => {
                self.create_key(name, sender, scopes, secret)
            }
            EditKey(name, scopes) => {
                let position = self.find_key(name)?;
                let holders = self.keys.all[position].holders.iter();
                let role_end = holders
                    .filter_map(|user| self.items[*user].role_expires)
                    .min();

                let key = &mut self.keys.all[position];
                key.scopes = scopes;
                key.expires = role_end;
                self.descendants(position)
                    .for_each(|key| key.may_have_ended = true);
            }
            RotateKey(name, sender, overlaps, secret) => {
                let (holder, maker) = (self.holder(sender), self.administrator(sender));
                let position = self.find_key(name)?;

                let key = &mut self.keys.all[position];
                key.previous = overlaps.then_some(key.secret);
                key.secret = secret;
                key.holders.extend(holder);
                key.makers.extend(maker);
                if holder.is_some() {
                    key.may_have_ended = true;
                    self.descendants(position)
                        .for_each(|key| key.may_have_ended = true);
                }
            }
            TakeOverKey(name) => {
                let position = self.find_key(name)?;
                let key = &mut self.keys.all[position];
                key.holders.clear();
                key.makers.clear();
                key.is_orphaned = false;
            }
            DeleteKey(name, issued) => self.delete_key(self.find_key(name)?, issued),

            Revoke(user) => self.held_by(user).for_each(|key| key.is_orphaned = true),
            DeleteUser(user) | Erase(user) => {
                self.held_by(user).for_each(|key| key.is_orphaned = true);
                self.suspend_made_by(Maker::Administrator(self.find(user)?));
            }
            Grant(user, Role::TemporaryAdministrator) => {
                let end = self.today + TEMPORARY_DAYS;
                for key in self.held_by(user) {
                    key.expires = Some(key.expires.map_or(end, |own| own.min(end)));
                }
            }
            _ => self.change_webhook(operation)?,
        }
        Some(())
    }

    fn create_key(&mut self, name: Name, sender: Option<Name>, scopes: Scopes, secret: Secret) {
        let holder = self.holder(sender);
        let mut key = Key {
            name,
            scopes,
            secret,
            previous: None,
            expires: holder.and_then(|user| self.items[user].role_expires),
            holders: BTreeSet::from_iter(holder),
            makers: BTreeSet::from_iter(self.administrator(sender)),
            is_orphaned: false,
            may_have_ended: false,
            ancestors: BTreeSet::new(),
            is_deleted: false,
        };

        // Whoever knows the secret of a key can know the secrets of those that it makes.
        if let Some(position) = sender.and_then(|sender| self.find_key(sender)) {
            let parent = &self.keys.all[position];
            key.expires = parent.expires;
            key.may_have_ended = parent.may_have_ended;
            key.holders.clone_from(&parent.holders);
            key.makers = &parent.makers | &[Maker::Key(position)].into();
            key.ancestors = &parent.ancestors | &[position].into();
        }
        self.keys.all.push(key);
    }

    fn descendants(&mut self, position: usize) -> impl Iterator<Item = &mut Key> {
        let keys = self.keys.all.iter_mut();
        keys.filter(move |key| key.ancestors.contains(&position))
    }

    fn delete_key(&mut self, position: usize, issued: Issued) {
        self.keys.all[position].is_deleted = true;

        match issued {
            Issued::Suspended => self.suspend_made_by(Maker::Key(position)),
            Issued::Kept => {}
            Issued::Revoked => self
                .descendants(position)
                .for_each(|key| key.is_deleted = true),
        }
    }

    /// Also suspends the keys that those have made.
    fn suspend_made_by(&mut self, maker: Maker) {
        for position in 0..self.keys.all.len() {
            let key = &mut self.keys.all[position];
            if !key.is_deleted && key.makers.contains(&maker) {
                key.is_orphaned = true;
                self.suspend_made_by(Maker::Key(position));
            }
        }
    }

    /// Frees the keys from an account that is about to be deleted.
    pub(super) fn keep_keys_of(&mut self, name: &str) -> Option<()> {
        let user = self.find(name)?;
        for key in &mut self.keys.all {
            key.makers.remove(&Maker::Administrator(user));
            key.holders.remove(&user);
        }
        Some(())
    }

    fn change_webhook(&mut self, operation: &Operation) -> Option<()> {
        match *operation {
            Operation::CreateWebhook(key, topic) => {
                let key = self.find_key(key)?;
                self.keys.webhook = Some(Webhook {
                    topic,
                    key,
                    taken_over_with: None,
                });
            }
            Operation::EditWebhook(topic) => self.keys.webhook.as_mut()?.topic = topic,
            Operation::TakeOverWebhook => {
                let webhook = self.keys.webhook.as_mut()?;
                webhook
                    .taken_over_with
                    .get_or_insert(self.keys.all[webhook.key].scopes);
            }
            Operation::DeleteWebhook => self.keys.webhook = None,
            _ => {}
        }
        Some(())
    }
}
