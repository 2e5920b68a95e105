//! API keys that other keys have issued: their scopes stay within those of their issuer, and they can be
//! revoked with it.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::clock::Timestamp;

use super::{Key, Keys};
use crate::issuer::{Issuer, KeyId, Provenance};
use crate::{Authority, Context, Effect, Exceeded, Output, Refusal, reach};

/// How many existing keys can know the secret of one key. Each of its login tokens lists them.
pub(crate) const MAX_ISSUING_KEYS: usize = 16;

pub(super) fn bounded(provenance: Provenance) -> Result<Provenance, Refusal> {
    match provenance.keys.len() <= MAX_ISSUING_KEYS {
        true => Ok(provenance),
        false => Err(Refusal::TooMany(Exceeded::IssuingKeys)),
    }
}

impl Key {
    /// `None` if the key was issued before format 4.
    pub fn issuer(&self) -> Option<&Issuer> {
        self.provenance
            .as_ref()
            .map(|provenance| &provenance.issuer)
    }

    fn id(&self, name: &str) -> KeyId {
        KeyId {
            name: name.into(),
            created: self.created,
        }
    }

    pub(super) fn issuing_keys(&self) -> impl Iterator<Item = &KeyId> {
        self.provenance
            .iter()
            .flat_map(|provenance| provenance.keys.iter())
    }

    /// See [`Provenance::keys`], for what the key with this name issues.
    pub(crate) fn issuing_keys_with(&self, name: &str) -> Arc<[KeyId]> {
        self.issuing_keys()
            .cloned()
            .chain([self.id(name)])
            .collect()
    }

    /// The caller who rotates or extends a key becomes its issuer. Earlier issuing keys are kept, so
    /// that keys cannot escape a revocation by rotating each other.
    pub(super) fn reissue(
        &mut self,
        name: &str,
        by: Option<&Provenance>,
        makers: &[Authority],
    ) -> Result<(), Refusal> {
        if let Some(by) = by.filter(|by| !by.issuer.is_key(name)) {
            self.add_makers(name, makers)?;

            let keys = self.issuing_keys().chain(by.keys.iter());
            let keys: BTreeSet<&KeyId> = keys.filter(|key| *key.name != *name).collect();
            let (issuer, keys) = (by.issuer.clone(), keys.into_iter().cloned().collect());
            self.provenance = Some(bounded(Provenance { issuer, keys })?);
        }
        Ok(())
    }
}

impl Keys {
    /// The key with this name, and those that it has issued, also through other keys.
    pub fn with_issued<'k>(
        &'k self,
        name: &'k str,
    ) -> impl Iterator<Item = (&'k String, &'k Arc<Key>)> {
        let is_issued = move |key: &Key| key.issuing_keys().any(|id| *id.name == *name);
        self.iter()
            .filter(move |(own, key)| *own == name || is_issued(key))
    }

    pub(super) fn delete(&mut self, name: String) -> Result<Effect, Refusal> {
        if self.by_name.remove(&name).is_none() {
            return Err(Refusal::KeyNotFound(name));
        }
        let is_deleted = |id: &KeyId| *id.name == *name;
        self.change_where(
            |key| key.issuing_keys().any(is_deleted),
            |key| {
                let keys = key
                    .issuing_keys()
                    .filter(|id| !is_deleted(id))
                    .cloned()
                    .collect();
                if let Some(provenance) = &mut key.provenance {
                    provenance.keys = keys;
                }
            },
        );
        let effect = Effect::KeyDeleted(name);
        self.follow_issuers(&effect);
        self.follow_makers(&effect);
        Ok(effect)
    }

    /// Deletes one key, and suspends the keys in `dependents`.
    pub(super) fn delete_suspending(
        &mut self,
        cx: &Context,
        name: String,
        dependents: &BTreeSet<String>,
    ) -> Result<Output, Refusal> {
        let key = self.get(&name);
        let permissions = key.map(|key| &key.permissions);
        let ending = reach::ending(cx, Authority::Key(name.clone()), permissions);

        // The tokens of a suspended key would otherwise work again.
        let suspended = key.filter(|key| key.is_paused && cx.rules().suspends_made_keys());
        let revocation = suspended.map(|key| Effect::IssuedTokensRevoked(key.id(&name)));

        let mut effects = Vec::from_iter(ending.into_iter().chain(revocation));
        effects.push(self.delete(name)?);
        Ok(Output {
            effects,
            note: self.suspend(dependents),
            ..Output::default()
        })
    }

    pub(super) fn delete_with_issued(&mut self, name: String) -> Result<Output, Refusal> {
        let revoked = self.with_issued(&name);
        let revoked: Vec<KeyId> = revoked.map(|(name, key)| key.id(name)).collect();
        let own = revoked.iter().find(|id| *id.name == *name).cloned();
        let own = own.ok_or_else(|| Refusal::KeyNotFound(name.clone()))?;
        // A key that it has only rotated may have made others before.
        let dependents = self.dependents_of_key(&name);

        let mut output = Output::with_effect(Effect::IssuedTokensRevoked(own));
        for id in &revoked {
            output.effects.push(Effect::KeyRevoked(id.name.to_string()));
            output.effects.push(self.delete(id.name.to_string())?);
        }
        let others = revoked
            .iter()
            .map(|id| &*id.name)
            .filter(|other| *other != name);
        let others = Vec::from_iter(others).join(", ");
        let deleted = (!others.is_empty()).then(|| format!("also deleted: {others}"));
        let notes = deleted.into_iter().chain(self.suspend(&dependents));
        output.note = notes.reduce(|first, second| format!("{first}; {second}"));
        Ok(output)
    }

    /// Takes the scopes that a key has lost from the keys that it has issued, and from theirs.
    pub(super) fn restrict_issued(&mut self, name: &str, at: Timestamp) {
        let mut changed = vec![name.to_owned()];
        while let Some(name) = changed.pop()
            && let Some(issuer) = self.get(&name).cloned()
        {
            let exceeds = |key: &Key| {
                key.issuer().is_some_and(|own| own.is_key(&name))
                    && !issuer.permissions.has_scopes_of(&key.permissions)
            };
            changed.extend(
                self.iter()
                    .filter(|(_, key)| exceeds(key))
                    .map(|(name, _)| name.clone()),
            );
            self.change_where(exceeds, |key| {
                key.permissions.restrict_scopes(&issuer.permissions, at)
            });
        }
    }

    pub(super) fn follow_issuers(&mut self, effect: &Effect) {
        let after = |key: &Key| key.issuer()?.after(effect);
        self.change_where(
            |key| after(key).is_some(),
            |key| {
                if let (Some(issuer), Some(provenance)) = (after(key), &mut key.provenance) {
                    provenance.issuer = issuer;
                }
            },
        );
    }
}
