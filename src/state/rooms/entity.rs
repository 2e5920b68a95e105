//! References to users and groups in requests.
//!
//! The API accepts JIDs, usernames and group names in the same parameter. Only the state knows
//! which groups exist.

use hearth_base::jid::{BareJid, Jid};
use serde::{Deserialize, Serialize};

use crate::affiliations::Affiliate;
use crate::{Facts, Question, Refusal};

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
    pub(super) fn question(&self) -> Option<Question> {
        match self {
            Self::Jid(_) => None,
            Self::Group(name) | Self::Either(name, _) => Some(Question::Group(name.clone())),
        }
    }

    /// For a user, the lookup of their privacy lists as they apply to `sender`.
    pub(super) fn blocks(&self, who: &Jid) -> Option<Question> {
        let by = match self {
            Self::Jid(jid) => &jid.bare,
            Self::Either(_, Some(user)) => user,
            Self::Either(_, None) | Self::Group(_) => return None,
        };
        Some(Question::privacy(by, &who.bare))
    }

    pub(super) fn resolve(&self, facts: &Facts) -> Result<Entity, Refusal> {
        match self {
            Self::Jid(jid) => Ok(Entity::Jid(jid.clone())),
            Self::Group(name) | Self::Either(name, _) if facts.group(name).is_some() => {
                Ok(Entity::Group(name.clone()))
            }
            Self::Group(name) => Err(Refusal::GroupNotFound(name.clone())),
            Self::Either(_, Some(user)) => Ok(Entity::Jid(user.clone().into())),
            Self::Either(name, None) => Err(Refusal::NotAnEntity(name.clone())),
        }
    }

    /// Resolves it to an entry for an affiliation list.
    pub(super) fn affiliate(&self, facts: &Facts) -> Result<Affiliate, Refusal> {
        Ok(match self.resolve(facts)? {
            Entity::Jid(jid) => Affiliate::User(jid.into_bare()),
            Entity::Group(name) => Affiliate::Group(name),
        })
    }
}

/// The JIDs of a group's members and admins.
pub(super) fn people(facts: &Facts, group: &str) -> impl Iterator<Item = Jid> {
    let people = facts
        .group(group)
        .into_iter()
        .flat_map(|group| group.people());
    people.cloned().map(Jid::from)
}
