//! References to users and groups in requests.
//!
//! The API accepts JIDs, usernames and group names in the same parameter. Only the state knows
//! which groups and accounts exist.

use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Domain, Jid, Localpart};
use serde::{Deserialize, Serialize};

use super::{Room, Rooms};
use crate::affiliations::{Affiliate, Affiliation};
use crate::{Refusal, State};

/// A user or group, parsed as far as possible without knowing which groups exist.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UserOrGroup {
    /// A user or service.
    Jid(Jid),
    /// A group, which must exist.
    Group(String),
    /// The group of this name if there is one, else the user.
    Either(String, Option<BareJid>),
    #[serde(serialize_with = "Since::<8>::variant")]
    Bare(BareName),
}

/// A name without an `@` that is not a group's. Usernames can contain dots, so it may be an account or a domain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BareName {
    account: BareJid,
    /// `None` if the name is not a valid domain.
    domain: Option<BareJid>,
}

impl BareName {
    pub fn new(name: &Localpart, own: &Domain) -> Self {
        Self {
            account: BareJid::new(Some(name), own),
            domain: Domain::parse(name)
                .ok()
                .map(|domain| BareJid::new(None, &domain)),
        }
    }

    pub fn account(&self) -> &BareJid {
        &self.account
    }

    /// What it means in a room's list.
    ///
    /// A domain that the list already has stays one, because clients write back what they have read. Otherwise an existing
    /// account wins. If there is none, a name with a dot is a domain, as in Openfire.
    pub fn meaning(&self, state: &State, list: Option<(&Room, Affiliation)>) -> &BareJid {
        let name = self.account.local_name(&self.account.to_domain());
        let has_account = name.is_some_and(|name| state.users.contains(name));
        let is_stored = |domain: &BareJid| {
            let entry = Affiliate::User(domain.clone());
            list.is_some_and(|(room, has)| room.affiliations.of(&entry) == Some(has))
        };

        match &self.domain {
            Some(domain) if is_stored(domain) || !has_account && domain.contains('.') => domain,
            _ => &self.account,
        }
    }
}

impl From<Affiliate> for UserOrGroup {
    fn from(affiliate: Affiliate) -> Self {
        match affiliate {
            Affiliate::User(jid) => Self::Jid(jid.into()),
            Affiliate::Group(name) => Self::Group(name),
        }
    }
}

/// A resolved [`UserOrGroup`].
pub(super) enum Entity {
    Jid(Jid),
    Group(String),
}

impl UserOrGroup {
    /// The user that it names, unless it turns out to be a group or a domain.
    pub fn user(&self) -> Option<&BareJid> {
        match self {
            Self::Jid(jid) => Some(&jid.bare),
            Self::Either(_, user) => user.as_ref(),
            Self::Bare(name) => Some(&name.account),
            Self::Group(_) => None,
        }
    }

    /// What it would stand for in a room's list in this state. A group need not exist.
    pub fn meaning(&self, state: &State, list: Option<(&Room, Affiliation)>) -> Affiliate {
        match self {
            Self::Jid(jid) => Affiliate::User(jid.bare.clone()),
            Self::Bare(name) => Affiliate::User(name.meaning(state, list).clone()),
            Self::Either(name, Some(user)) if !state.groups.contains(name) => {
                Affiliate::User(user.clone())
            }
            Self::Group(name) | Self::Either(name, _) => Affiliate::Group(name.clone()),
        }
    }

    pub(super) fn resolve(&self, state: &State) -> Result<Entity, Refusal> {
        match self {
            Self::Jid(jid) => Ok(Entity::Jid(jid.clone())),
            Self::Bare(name) => Ok(Entity::Jid(name.meaning(state, None).clone().into())),
            Self::Group(name) | Self::Either(name, _) if state.groups.contains(name) => {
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
        state: &State,
        affiliation: Affiliation,
        rooms: &Rooms,
    ) -> Result<Affiliate, Refusal> {
        if let Self::Group(name) | Self::Either(name, _) = self {
            let group = Affiliate::Group(name.clone());
            if affiliation == Affiliation::Outcast && rooms.banning(&group).next().is_some() {
                return Ok(group);
            }
        }

        Ok(match self.resolve(state)? {
            Entity::Jid(jid) => Affiliate::User(jid.into_bare()),
            Entity::Group(name) => Affiliate::Group(name),
        })
    }
}

/// The JIDs of a group's members and admins.
pub(super) fn group_members(state: &State, group: &str) -> impl Iterator<Item = Jid> {
    let group = state.groups.get(group).into_iter();
    let members = group.flat_map(|group| group.members());
    members.cloned().map(Jid::from)
}
