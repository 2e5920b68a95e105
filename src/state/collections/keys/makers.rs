//! Suspends an API key when an administrator or a key that has made it is deleted.
//!
//! The makers of a key are those who were its issuer since its last takeover, with their own makers at that time. So no
//! key escapes through a rotation, or through the deletion of a key in between. Delegated administrators are its
//! [holders](super::holders) instead.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::Localpart;

use super::issued::MAX_ISSUING_KEYS;
use super::{Key, Keys};
use crate::issuer::Provenance;
use crate::{Authority, Context, Effect, Exceeded, Refusal};

/// The shared secret and the local socket cannot be deleted.
fn is_maker(authority: &Authority) -> bool {
    matches!(authority, Authority::Administrator(_) | Authority::Key(_))
}

impl Key {
    /// Adds makers to the key with this name.
    pub(super) fn add_makers(&mut self, name: &str, makers: &[Authority]) -> Result<(), Refusal> {
        for maker in makers {
            let is_itself = matches!(maker, Authority::Key(own) if own == name);
            if !is_itself && !self.makers.contains(maker) {
                self.makers.push(maker.clone());
            }
        }

        // The keys among them are limited with the provenance.
        let accounts = self.makers.iter().filter_map(Authority::account);
        match accounts.count() <= MAX_ISSUING_KEYS {
            true => Ok(()),
            false => Err(Refusal::TooMany(Exceeded::IssuingKeys)),
        }
    }

    /// The accounts among its makers, and its holders.
    pub fn accounts(&self) -> impl Iterator<Item = &Localpart> {
        let makers = self.makers.iter().filter_map(Authority::account);
        makers.chain(self.holders())
    }
}

impl Keys {
    /// The makers that a key gets from this caller.
    pub(super) fn makers_from(&self, cx: &Context, by: Option<&Provenance>) -> Vec<Authority> {
        let caller = by.map(|by| &by.issuer.authority);
        let Some(caller) = caller.filter(|one| is_maker(one) && cx.rules().suspends_made_keys())
        else {
            return Vec::new();
        };

        let calling_key = match caller {
            Authority::Key(name) => self.get(name),
            _ => None,
        };
        let inherited = calling_key.into_iter().flat_map(|key| &key.makers);
        inherited.chain([caller]).cloned().collect()
    }

    /// The keys that the deletion of this account suspends. Some may be suspended already.
    pub fn dependents_of_account(&self, user: &Localpart) -> BTreeSet<String> {
        self.with_dependents(|key| key.accounts().any(|account| account == user))
    }

    /// The keys that the deletion of this key suspends. Some may be suspended already.
    pub fn dependents_of_key(&self, name: &str) -> BTreeSet<String> {
        let maker = Authority::Key(name.to_owned());
        let mut dependents = self.with_dependents(|key| key.makers.contains(&maker));
        dependents.remove(name);
        dependents
    }

    /// The selected keys, those that they have made, and so on.
    fn with_dependents(&self, is_selected: impl Fn(&Key) -> bool) -> BTreeSet<String> {
        let selected = self.iter().filter(|(_, key)| is_selected(key));
        let mut found: BTreeSet<String> = selected.map(|(name, _)| name.clone()).collect();

        let mut added = found.clone();
        while !added.is_empty() {
            let was_added =
                |maker: &Authority| matches!(maker, Authority::Key(name) if added.contains(name));
            let next = self
                .iter()
                .filter(|(name, key)| !found.contains(*name) && key.makers.iter().any(was_added));
            added = next.map(|(name, _)| name.clone()).collect();
            found.extend(added.iter().cloned());
        }
        found
    }

    /// Suspends those of the keys that exist until their takeover. Returns a note for the audit log.
    pub(super) fn suspend(&mut self, names: &BTreeSet<String>) -> Option<String> {
        let mut suspended = Vec::new();
        for name in names {
            if let Some(key) = self.by_name.get_mut(name) {
                suspended.extend((!key.is_paused).then_some(name.as_str()));
                Arc::make_mut(key).detach(true);
            }
        }

        (!suspended.is_empty()).then(|| format!("suspended API keys: {}", suspended.join(", ")))
    }

    pub(super) fn follow_makers(&mut self, effect: &Effect) {
        match effect {
            Effect::UserRenamed { from, to } => {
                let old = Authority::Administrator(from.clone());
                self.change_where(
                    |key| key.makers.contains(&old),
                    |key| {
                        key.makers.retain(|maker| *maker != old);
                        key.makers.push(Authority::Administrator(to.clone()));
                    },
                );
            }
            Effect::KeysKept(user) | Effect::UserDeleted(user) => {
                self.forget_maker(&Authority::Administrator(user.clone()));
            }
            Effect::KeyDeleted(name) => self.forget_maker(&Authority::Key(name.clone())),
            Effect::FormatRaised { from, to }
                if to.suspends_made_keys() && !from.suspends_made_keys() =>
            {
                self.derive_makers();
            }
            _ => {}
        }
    }

    fn forget_maker(&mut self, maker: &Authority) {
        self.change_where(
            |key| key.makers.contains(maker),
            |key| key.makers.retain(|other| other != maker),
        );
    }

    /// Older formats record only the last issuer and the issuing keys. Those that were deleted are no longer among them.
    fn derive_makers(&mut self) {
        let before = self.clone();
        let makers_of = |key: &Key| {
            let names = key.issuing_keys().map(|id| &*id.name);
            let issuing = Vec::from_iter(names.filter_map(|name| Some((name, before.get(name)?))));

            let issuers = issuing.iter().map(|(_, key)| key.issuer());
            let issuers = issuers.chain([key.issuer()]).flatten();
            let accounts = issuers.filter_map(|issuer| match &issuer.authority {
                Authority::Administrator(name) => Some(name.clone()),
                _ => None,
            });

            let accounts = BTreeSet::from_iter(accounts).into_iter();
            let keys = issuing.iter().map(|(name, _)| (*name).to_owned());
            Vec::from_iter(
                accounts
                    .map(Authority::Administrator)
                    .chain(keys.map(Authority::Key)),
            )
        };

        self.change_where(
            |key| !makers_of(key).is_empty(),
            |key| key.makers = makers_of(key),
        );
    }
}
