//! References to users and groups in requests.
//!
//! The API accepts JIDs, usernames and group names in the same parameter. Only the state knows
//! which groups exist.

use hearth_base::jid::{BareJid, Jid};
use serde::{Deserialize, Serialize};

use super::Rooms;
use crate::affiliations::{Affiliate, Affiliation};
use crate::{Lookup, ReadSet, Refusal};

/// A user or group, parsed as far as possible without knowing which groups exist.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UserOrGroup {
    /// A user or service.
    Jid(Jid),
    /// A group, which must exist.
    Group(String),
    /// The group of this name if there is one, else the user.
    Either(String, Option<BareJid>),
}

/// A resolved [`UserOrGroup`].
pub(super) enum Entity {
    Jid(Jid),
    Group(String),
}

impl UserOrGroup {
    pub(super) fn lookup(&self) -> Option<Lookup> {
        match self {
            Self::Jid(_) => None,
            Self::Group(name) | Self::Either(name, _) => Some(Lookup::Group(name.clone())),
        }
    }

    /// The user that it names, unless it turns out to be a group.
    pub fn user(&self) -> Option<&BareJid> {
        match self {
            Self::Jid(jid) => Some(&jid.bare),
            Self::Either(_, user) => user.as_ref(),
            Self::Group(_) => None,
        }
    }

    /// For a user, the lookup of their privacy lists as they apply to `sender`.
    pub(super) fn privacy_lookup(&self, sender: &Jid) -> Option<Lookup> {
        Some(Lookup::privacy(self.user()?, &sender.bare))
    }

    pub(super) fn resolve(&self, reads: &ReadSet) -> Result<Entity, Refusal> {
        match self {
            Self::Jid(jid) => Ok(Entity::Jid(jid.clone())),
            Self::Group(name) | Self::Either(name, _) if reads.group(name).is_some() => {
                Ok(Entity::Group(name.clone()))
            }
            Self::Group(name) => Err(Refusal::GroupNotFound(name.clone())),
            Self::Either(_, Some(user)) => Ok(Entity::Jid(user.clone().into())),
            Self::Either(name, None) => Err(Refusal::NotAnEntity(name.clone())),
        }
    }

    /// Resolves it to an entry for the list of this affiliation. A deleted group counts only as an outcast, while a room
    /// still bans it.
    pub(super) fn affiliate(
        &self,
        reads: &ReadSet,
        affiliation: Affiliation,
        rooms: &Rooms,
    ) -> Result<Affiliate, Refusal> {
        if let Self::Group(name) | Self::Either(name, _) = self {
            let group = Affiliate::Group(name.clone());
            if affiliation == Affiliation::Outcast && rooms.banning(&group).next().is_some() {
                return Ok(group);
            }
        }

        Ok(match self.resolve(reads)? {
            Entity::Jid(jid) => Affiliate::User(jid.into_bare()),
            Entity::Group(name) => Affiliate::Group(name),
        })
    }
}

/// The JIDs of a group's members and admins.
pub(super) fn group_members(reads: &ReadSet, group: &str) -> impl Iterator<Item = Jid> {
    let group_members = reads
        .group(group)
        .into_iter()
        .flat_map(|group| group.members());
    group_members.cloned().map(Jid::from)
}
