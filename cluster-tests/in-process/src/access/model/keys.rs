//! What API keys and the webhook may do.

use std::collections::BTreeSet;

use super::{Id, Model};
use crate::access::operation::{Name, Operation, Role, Scopes, Secret, TEMPORARY_DAYS};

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
    /// Whether a holder has lost their role since the last takeover.
    is_orphaned: bool,
    is_deleted: bool,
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

    fn held_by(&mut self, name: &str) -> impl Iterator<Item = &mut Key> {
        let user = self.find(name);
        let keys = self.keys.all.iter_mut();
        keys.filter(move |key| user.is_some_and(|user| key.holders.contains(&user)))
    }

    pub(super) fn change_keys(&mut self, operation: &Operation) -> Option<()> {
        use Operation::*;

        match *operation {
            CreateKey(name, sender, scopes, secret) => {
                let holder = self.holder(sender);
                self.keys.all.push(Key {
                    name,
                    scopes,
                    secret,
                    previous: None,
                    expires: holder.and_then(|user| self.items[user].role_expires),
                    holders: BTreeSet::from_iter(holder),
                    is_orphaned: false,
                    is_deleted: false,
                });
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
            }
            RotateKey(name, sender, overlaps, secret) => {
                let holder = self.holder(sender);
                let position = self.find_key(name)?;

                let key = &mut self.keys.all[position];
                key.previous = overlaps.then_some(key.secret);
                key.secret = secret;
                key.holders.extend(holder);
            }
            TakeOverKey(name) => {
                let position = self.find_key(name)?;
                self.keys.all[position].holders.clear();
                self.keys.all[position].is_orphaned = false;
            }
            DeleteKey(name) => {
                let position = self.find_key(name)?;
                self.keys.all[position].is_deleted = true;
            }

            Revoke(user) | DeleteUser(user) | Erase(user) => {
                self.held_by(user).for_each(|key| key.is_orphaned = true);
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
