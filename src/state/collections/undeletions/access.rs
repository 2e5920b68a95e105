//! What governed the access of an account, a group or a room when it was deleted.
//!
//! An undeletion compares its backup with this, so that it does not undo a later restriction. The state
//! keeps digests, which have a fixed size and contain no names.

use hearth_base::clock::Timestamp;
use hearth_base::jid::BareJid;
use hearth_base::secrets::Credential;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::restrictive::{Restriction, granted_by};
use super::{Change, RoomId};
use crate::affiliations::{Affiliate, Affiliation};
use crate::blocks::Peer;
use crate::files::FileId;
use crate::identities::Identity;
use crate::pubsub::{self, Config};
use crate::rooms::Settings;
use crate::rosters::Subscription;
use crate::users::EntryId;
use crate::{Context, Effect, encoding};

/// The setting of an account that is bound to some identity for single sign-on.
pub const HAS_IDENTITY: &str = "has an identity";
/// The setting of an account that is listed in `oidc.excludedUsers`.
pub const EXCLUDED_FROM_SSO: &str = "excluded from single sign-on";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Digest([u8; 8]);

impl Digest {
    fn of(parts: &[&[u8]]) -> Self {
        let mut hasher = Sha256::new();
        for part in parts {
            hasher.update((part.len() as u64).to_be_bytes());
            hasher.update(part);
        }
        let hash: [u8; 32] = hasher.finalize().into();
        Self(std::array::from_fn(|at| hash[at]))
    }

    pub fn user(jid: &BareJid) -> Self {
        Self::of(&[b"user", jid.as_str().as_bytes()])
    }

    pub fn group(name: &str) -> Self {
        Self::of(&[b"group", name.as_bytes()])
    }

    pub fn room(id: &RoomId) -> Self {
        Self::of(&[
            b"room",
            id.address.jid().as_str().as_bytes(),
            &id.since.to_be_bytes(),
        ])
    }

    pub(crate) fn affiliate(affiliate: &Affiliate) -> Self {
        match affiliate {
            Affiliate::User(jid) => Self::user(jid),
            Affiliate::Group(name) => Self::group(name),
        }
    }

    /// The affiliation of `holder` with this room, or their membership of this group. A block is a ban by a user.
    pub fn link(self, holder: Self, affiliation: Affiliation) -> Self {
        Self::of(&[&self.0, &holder.0, affiliation.as_str().as_bytes()])
    }

    /// Something about this item, in the encoding of format 6.
    fn with(self, label: &str, value: &impl Serialize) -> Self {
        let encoded = hearth_base::formats::with_format(6, || encoding::record(value));
        Self::of(&[label.as_bytes(), &self.0, &encoded])
    }

    /// An item of this account's roster.
    pub fn contact(self, contact: Self, subscription: Subscription, is_pre_approved: bool) -> Self {
        self.with("contact", &(contact, subscription, is_pre_approved))
    }

    /// An item of this account's privacy lists that denies. `user` gives the digest of a JID.
    pub fn denial(self, peer: &Peer, user: impl FnOnce(&BareJid) -> Self) -> Self {
        match peer {
            Peer::Jid(jid) => self.link(user(&jid.bare), Affiliation::Outcast),
            others => self.with("denial", others),
        }
    }

    /// This group is shown to the members of another.
    pub fn audience(self, viewers: Self) -> Self {
        self.with("audience", &viewers)
    }

    /// A group is shared at all, or with everybody.
    pub fn sharing(with_everybody: bool) -> Self {
        Self::setting(if with_everybody {
            "shared with everybody"
        } else {
            "shared"
        })
    }

    /// Stands for the host of the nodes that belong to no account.
    pub fn pubsub_service() -> Self {
        Self::of(&[b"pubsub service"])
    }

    /// A PubSub node of this host.
    pub fn node(self, name: &str) -> Self {
        self.with("node", &name)
    }

    /// What decides who may use this node, besides its affiliations.
    pub fn node_access(self, config: &Config, outcasts: usize) -> Self {
        let groups = config.texts.iter().flat_map(|texts| &texts.groups);
        self.with(
            "access",
            &(
                config.access,
                config.publish,
                Vec::from_iter(groups),
                outcasts,
            ),
        )
    }

    pub fn node_affiliation(self, holder: Self, affiliation: pubsub::Affiliation) -> Self {
        self.with("affiliation", &(holder, affiliation))
    }

    pub fn node_subscription(self, subscriber: Self, subscription: pubsub::Subscription) -> Self {
        self.with("subscription", &(subscriber, subscription))
    }

    /// The salt is not kept, so the digest does not help to guess the password.
    pub fn credential(credential: &Credential) -> Self {
        Self::of(&[b"credential", credential.salt(), credential.stored_key()])
    }

    /// An account's binding for single sign-on.
    pub fn identity(identity: &Identity) -> Self {
        Self::of(&[
            b"identity",
            identity.issuer.as_bytes(),
            identity.subject.as_bytes(),
        ])
    }

    pub fn file(id: &FileId) -> Self {
        Self::of(&[b"file", &id.0])
    }

    /// A [`Restriction`], or another switch.
    pub fn setting(name: &str) -> Self {
        Self::of(&[b"setting", name.as_bytes()])
    }

    /// An account keeps the restrictions of this deleted local group.
    pub fn last_member_of(group: &str) -> Self {
        Self::of(&[b"last member", group.as_bytes()])
    }

    /// The password of this room.
    pub fn password(self, settings: &Settings) -> Option<Self> {
        let password = settings.required_password()?;
        Some(Self::of(&[
            b"password",
            &self.0,
            password.expose().as_bytes(),
        ]))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    /// Grants and settings.
    pub facts: Vec<Digest>,
    /// Bans, blocks and the password.
    pub barriers: Vec<Digest>,
}

impl Access {
    pub(super) fn is_empty(&self) -> bool {
        self.facts.is_empty() && self.barriers.is_empty()
    }

    pub(crate) fn of_settings(room: Digest, settings: &Settings) -> Self {
        let restrictions = Restriction::all_of(settings).into_iter();
        Self {
            facts: restrictions.map(Digest::setting).collect(),
            barriers: Vec::from_iter(room.password(settings)),
        }
    }

    pub(crate) fn add(&mut self, place: Digest, holder: Digest, affiliation: Affiliation) {
        if affiliation == Affiliation::Outcast {
            return self.barriers.push(place.link(holder, affiliation));
        }
        let granted = granted_by(affiliation);
        self.facts
            .extend(granted.map(|rank| place.link(holder, rank)));
    }
}

/// What held when an item was deleted. Each collection reports its own part.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tombstone {
    pub access: Access,
    /// The communication rules that named it.
    pub rules: Vec<u64>,
    /// The id of its directory entry.
    pub entry: Option<EntryId>,
    /// Since when an administrator had locked the account.
    pub locked: Option<Timestamp>,
    /// The number of the account's message archive.
    pub archive: Option<u64>,
    /// Whether the deletion completed an erasure.
    pub is_erasure: bool,
}

impl Tombstone {
    /// How many digests and numbers it has.
    pub fn len(&self) -> usize {
        self.access.facts.len() + self.access.barriers.len() + self.rules.len()
    }

    /// Reports this part of the tombstone of `item`, unless it is empty.
    pub(crate) fn into_effect(self, cx: &Context, item: Digest) -> Option<Effect> {
        let part = Some(self).filter(|part| *part != Self::default())?;
        Change::Tombstone(item, Box::new(part)).into_effect(cx)
    }
}
