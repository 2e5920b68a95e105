//! API keys: expiring secrets with a subset of an administrator's permissions.
//!
//! Only the digest of a secret is stored. Secrets are random, so a fast hash is enough. Instead of
//! a secret, a key can name the JWTs that stand for it; the service layer verifies those.

mod holders;
pub(crate) mod issued;
mod makers;

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::Localpart;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq;

use crate::changes::{ItemChange, Kind, TrackedMap, item_changes};
use crate::encoding::{self, DecodeError};
use crate::issuer::Provenance;
use crate::permissions::Permissions;
use crate::{
    Authority, Collection, Context, Effect, Exceeded, Item, Output, Records, Refusal, State,
};

/// The maximum number of API keys.
pub(crate) const MAX_KEYS: usize = 1000;

/// SHA-256 of a secret.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digest(pub(crate) [u8; 32]);

impl Digest {
    pub fn of(secret: &str) -> Self {
        Self(Sha256::digest(secret).into())
    }
}

impl std::fmt::Debug for Digest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Digest(***)")
    }
}

/// The claims of the JSON Web Tokens (JWTs) that stand for an API key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JwtBinding {
    pub issuer: String,
    pub subject: String,
    pub audience: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Key {
    pub permissions: Permissions,
    pub created: Timestamp,
    pub(crate) secret: Digest,
    /// The secret before the last rotation, and until when it stays valid.
    pub(crate) previous: Option<(Digest, Timestamp)>,
    /// When it was last used. Nodes report this periodically.
    #[serde(with = "Since::<2>")]
    pub last_used: Option<Timestamp>,
    /// The delegated administrator who holds its secret. The key loses any permission that they
    /// lose.
    #[serde(with = "Since::<2>")]
    pub by: Option<Localpart>,
    /// Whether the key cannot be used: while that account is locked, or without a holder until a takeover.
    #[serde(with = "Since::<2>")]
    pub is_paused: bool,
    /// Set if the key is used with JWTs. It then accepts no secret.
    #[serde(with = "Since::<3>")]
    pub jwt: Option<JwtBinding>,
    /// `None` if it was issued before format 4.
    #[serde(with = "Since::<4>")]
    pub provenance: Option<Provenance>,
    /// The other delegated administrators who know a secret because they have rotated it, the last one first.
    #[serde(with = "Since::<6>")]
    pub(crate) rotated_by: Vec<Localpart>,
    /// The administrators and keys whose deletion suspends it.
    #[serde(with = "Since::<8>")]
    pub(crate) makers: Vec<Authority>,
}

impl Key {
    /// Whether this is a valid secret of the key at this time.
    pub fn accepts(&self, secret: &Digest, at: Timestamp) -> bool {
        let is = |own: &Digest| bool::from(own.0.ct_eq(&secret.0));
        let previous = self.previous.as_ref().filter(|(_, end)| at < *end);
        let is_known = is(&self.secret) || previous.is_some_and(|(previous, _)| is(previous));
        is_known && self.jwt.is_none()
    }

    fn is_limited_to(&self, account: &Localpart) -> bool {
        self.permissions.account.as_ref() == Some(account)
    }

    /// Before format 6, an edit or a rotation transfers the key to its sender. `None` is any administrator.
    fn transfer_to(&mut self, by: Option<Localpart>) {
        (self.by, self.is_paused) = (by, false);
    }

    /// A copy without the time of last use, which does not count as a change.
    pub fn without_last_used(&self) -> Self {
        Self {
            last_used: None,
            ..self.clone()
        }
    }

    /// The end of the rotation overlap, if the previous secret is still valid.
    pub fn overlap(&self, at: Timestamp) -> Option<Timestamp> {
        let (_, end) = self.previous.as_ref()?;
        (at < *end).then_some(*end)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewJwtKey {
    pub name: String,
    pub permissions: Permissions,
    pub jwt: JwtBinding,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    Create {
        name: String,
        permissions: Permissions,
        secret: Digest,
        /// See [`Key::by`].
        #[serde(with = "Since::<2>")]
        by: Option<Localpart>,
    },
    Update {
        name: String,
        permissions: Permissions,
        #[serde(with = "Since::<2>")]
        by: Option<Localpart>,
    },
    /// Replaces a key's secret. The old one stays valid until `until`.
    Rotate {
        name: String,
        secret: Digest,
        until: Timestamp,
        #[serde(with = "Since::<2>")]
        by: Option<Localpart>,
    },
    /// Deletes a key. From format 8 on, the keys that it has made are suspended.
    Delete(String),
    /// Records a use of the key. Does nothing if it does not exist.
    #[serde(serialize_with = "Since::<2>::variant")]
    Touch(String),
    #[serde(serialize_with = "Since::<3>::variant")]
    CreateForJwt(NewJwtKey),
    /// Deletes a key, and revokes the keys, webhooks, jobs and login tokens that it has issued.
    #[serde(serialize_with = "Since::<4>::variant")]
    DeleteWithIssued(String),
    /// Frees a key from its holders and makers, and ends its suspension.
    #[serde(serialize_with = "Since::<6>::variant")]
    TakeOver(String),
    /// Deletes a key, and suspends no other.
    #[serde(serialize_with = "Since::<8>::variant")]
    DeleteKeepingKeys(String),
}

impl Command {
    /// The account that a new key is limited to.
    fn account(&self) -> Option<&Localpart> {
        match self {
            Self::Create { permissions, .. }
            | Self::CreateForJwt(NewJwtKey { permissions, .. }) => permissions.account.as_ref(),
            _ => None,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Keys {
    by_name: TrackedMap<String, Arc<Key>>,
}

impl Keys {
    pub fn get(&self, name: &str) -> Option<&Arc<Key>> {
        self.by_name.get(name)
    }

    /// All keys, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&String, &Arc<Key>)> {
        self.by_name.iter()
    }

    /// The keys that are used with JWTs, by name.
    pub fn with_jwt(&self) -> impl Iterator<Item = (&String, &Arc<Key>, &JwtBinding)> {
        self.iter()
            .filter_map(|(name, key)| Some((name, key, key.jwt.as_ref()?)))
    }

    /// Changes a key, unless `change` fails.
    fn change(
        &mut self,
        name: &str,
        change: impl FnOnce(&mut Key) -> Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        let key = self
            .get(name)
            .ok_or_else(|| Refusal::KeyNotFound(name.to_owned()))?;
        let mut key = Key::clone(key);
        change(&mut key)?;
        self.by_name.insert(name.to_owned(), Arc::new(key));
        Ok(())
    }

    fn change_where(&mut self, is_selected: impl Fn(&Key) -> bool, change: impl Fn(&mut Key)) {
        let selected = self.iter().filter(|(_, key)| is_selected(key));
        let names: Vec<String> = selected.map(|(name, _)| name.clone()).collect();
        for name in &names {
            if let Some(key) = self.by_name.get_mut(name) {
                change(Arc::make_mut(key));
            }
        }
    }

    /// Deletes the keys that are limited to an account, and suspends those that depend on it.
    fn delete_account(&mut self, cx: &Context, account: &Localpart) -> Output {
        let limited = self.iter().filter(|(_, key)| key.is_limited_to(account));
        let names: Vec<String> = limited.map(|(name, _)| name.clone()).collect();
        let effects = Vec::from_iter(names.into_iter().filter_map(|name| self.delete(name).ok()));

        let dependents = match cx.rules().suspends_made_keys() {
            true => self.dependents_of_account(account),
            false => BTreeSet::new(),
        };
        Output {
            effects,
            note: self.suspend(&dependents),
            ..Output::default()
        }
    }

    /// Replaces the permissions of a key.
    fn update(
        &mut self,
        cx: &Context,
        name: &str,
        permissions: Permissions,
        by: Option<Localpart>,
        state: &State,
    ) -> Result<(), Refusal> {
        let keeps_holder = cx.rules().keeps_key_holders();
        let makers = self.makers_from(cx, cx.provenance.as_ref());

        self.change(name, |key| {
            let was_expired = key.permissions.is_expired(cx.at);
            let is_taken_over = !keeps_holder && by.is_none() && key.by.is_some();
            if was_expired || is_taken_over || !key.permissions.has_scopes_of(&permissions) {
                key.reissue(name, cx.provenance.as_ref(), &makers)?;
            }

            if !keeps_holder && (by.is_none() || was_expired) {
                key.transfer_to(by);
            }

            let account = key.permissions.account.take();
            key.permissions = Permissions {
                account,
                ..permissions
            };
            if keeps_holder {
                key.expire_with_holders(state);
            }
            Ok(())
        })?;

        self.restrict_issued(name, cx.at);
        Ok(())
    }
}

impl Collection for Keys {
    type Command = Command;

    fn content(&self, item: &Item) -> Option<Vec<u8>> {
        match item {
            Item::Key(name) => self
                .get(name)
                .map(|key| encoding::tag_content(&key.without_last_used())),
            _ => None,
        }
    }

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        let provenance = cx.provenance.as_ref();
        let makers = self.makers_from(cx, provenance);
        if let Some(account) = command.account() {
            state.users.check_exists(account)?;
        }

        match command {
            Command::Create { name, .. } | Command::CreateForJwt(NewJwtKey { name, .. })
                if self.by_name.contains_key(&name) =>
            {
                return Err(Refusal::KeyExists(name));
            }
            Command::Create { .. } | Command::CreateForJwt(_) if self.by_name.len() >= MAX_KEYS => {
                return Err(Refusal::TooMany(Exceeded::ApiKeys));
            }
            Command::Create {
                name,
                permissions,
                secret,
                by,
            } => {
                let key = Key {
                    permissions,
                    created: cx.at,
                    secret,
                    previous: None,
                    last_used: None,
                    by,
                    is_paused: false,
                    jwt: None,
                    provenance: provenance.cloned().map(issued::bounded).transpose()?,
                    rotated_by: Vec::new(),
                    makers,
                };
                self.by_name.insert(name, Arc::new(key));
            }
            Command::CreateForJwt(new) => {
                if let Some((name, ..)) = self.with_jwt().find(|(.., jwt)| **jwt == new.jwt) {
                    return Err(Refusal::JwtBoundToKey(name.clone()));
                }
                let key = Key {
                    permissions: new.permissions,
                    created: cx.at,
                    secret: Digest([0; 32]),
                    previous: None,
                    last_used: None,
                    by: None,
                    is_paused: false,
                    jwt: Some(new.jwt),
                    provenance: provenance.cloned(),
                    rotated_by: Vec::new(),
                    makers,
                };
                self.by_name.insert(new.name, Arc::new(key));
            }
            Command::Rotate { name, .. }
                if self.get(&name).is_some_and(|key| key.jwt.is_some()) =>
            {
                return Err(Refusal::KeyHasNoSecret(name));
            }
            Command::Update {
                name,
                permissions,
                by,
            } => self.update(cx, &name, permissions, by, state)?,
            Command::Rotate {
                name,
                secret,
                until,
                by,
            } => self.change(&name, |key| {
                key.reissue(&name, provenance, &makers)?;
                key.previous = Some((key.secret, until));
                key.secret = secret;
                match cx.rules().keeps_key_holders() {
                    true => key.add_rotator(by, cx.at < until),
                    false => key.transfer_to(by),
                }
                Ok(())
            })?,
            Command::TakeOver(name) => self.change(&name, |key| {
                key.detach(false);
                key.makers.clear();
                key.reissue(&name, provenance, &makers)
            })?,
            Command::Delete(name) => {
                let dependents = self.dependents_of_key(&name);
                return self.delete_suspending(cx, name, &dependents);
            }
            Command::DeleteKeepingKeys(name) => {
                return self.delete_suspending(cx, name, &BTreeSet::new());
            }
            Command::DeleteWithIssued(name) => return self.delete_with_issued(name),
            Command::Touch(name) => {
                if let Some(key) = self.by_name.get_mut(&name) {
                    let key = Arc::make_mut(key);
                    key.last_used = key.last_used.max(Some(cx.at));
                }
            }
        }
        Ok(Output::default())
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        // This comes first, because the keys forget a deleted account.
        let deletion = match &effect {
            Effect::UserDeleted(user) => self.delete_account(cx, user),
            _ => Output::default(),
        };

        self.follow_issuers(&effect);
        self.follow_makers(&effect);
        self.follow_holders(cx, &effect);

        match effect {
            Effect::WebhookOwnerInDoubt(id, webhook) => webhook.check_key(id, self),
            Effect::UserDeleted(_) => deletion,
            Effect::UserRenamed { from, to } => {
                self.change_where(
                    |key| key.is_limited_to(&from),
                    |key| key.permissions.account = Some(to.clone()),
                );
                Output::default()
            }
            _ => Output::default(),
        }
    }

    fn track(&mut self) {
        self.by_name.track();
    }

    fn touched(&mut self, _: &Context) -> Vec<ItemChange> {
        let before = self.by_name.finish_tracking();
        let changed = self.by_name.since(&before);
        let shown = |key: &Arc<Key>| Some(key.without_last_used());
        item_changes(Kind::Keys, changed, |name, _| name.clone(), shown)
    }

    fn records(&self) -> Records<'_> {
        Box::new(self.by_name.iter().map(|entry| encoding::record(&entry)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let (name, key): (String, Arc<Key>) = encoding::decode(record)?;
        self.by_name.insert(name, key);
        Ok(())
    }
}

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary {
    use proptest::prelude::*;

    use super::*;
    use crate::permissions::arbitrary::permissions;
    use crate::testing::name;

    pub fn jwt(subject: &str) -> JwtBinding {
        JwtBinding {
            issuer: "https://id.example.org".into(),
            subject: subject.into(),
            audience: "hearth".into(),
        }
    }

    #[inline]
    pub fn command() -> BoxedStrategy<Command> {
        let key = || prop::sample::select(vec!["portal", "backup"]).prop_map(str::to_owned);
        let secret = || "[a-c]".prop_map(|text| Digest::of(&text));
        let by = || prop::option::of(Just(name("ann")));
        let limited = (
            permissions(),
            prop::option::weighted(0.3, prop::sample::select(vec![name("ann"), name("bob")])),
        );
        let limited = limited.prop_map(|(permissions, account)| Permissions {
            account,
            ..permissions
        });
        prop_oneof![
            2 => (key(), limited, secret(), by())
                .prop_map(|(name, permissions, secret, by)| Command::Create { name, permissions, secret, by }),
            1 => (key(), permissions(), by()).prop_map(|(name, permissions, by)| Command::Update { name, permissions, by }),
            1 => (key(), secret(), (0..9_i64).prop_map(Timestamp), by())
                .prop_map(|(name, secret, until, by)| Command::Rotate { name, secret, until, by }),
            1 => key().prop_map(Command::Delete),
            1 => key().prop_map(Command::DeleteWithIssued),
            1 => key().prop_map(Command::DeleteKeepingKeys),
            1 => key().prop_map(Command::Touch),
            1 => key().prop_map(Command::TakeOver),
            1 => (key(), permissions(), "[12]")
                .prop_map(|(name, permissions, subject)| Command::CreateForJwt(NewJwtKey { name, permissions, jwt: jwt(&subject) })),
        ]
        .boxed()
    }
}
