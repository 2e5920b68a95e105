//! The name of something that can be undeleted.

use std::fmt;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Localpart};
use serde::{Deserialize, Serialize};

use super::{Digest, Object, RoomId};

/// They return in this order. An account then joins its groups in the entry that creates it, and a room
/// finds its owners.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Name {
    Group(Arc<str>),
    User(Localpart),
    Room(RoomId),
}

impl Name {
    pub fn of(object: &Object) -> Option<Self> {
        match object {
            Object::Account(account) => Some(Self::User(account.name.clone())),
            Object::Group(group) => Some(Self::Group(Arc::clone(&group.name))),
            Object::Room(room) => Some(Self::Room(room.id.clone())),
            Object::File(_) => None,
        }
    }

    pub fn digest(&self, domain: &Domain) -> Digest {
        match self {
            Self::Group(name) => Digest::group(name),
            Self::User(name) => Digest::user(&BareJid::new(Some(name), domain)),
            Self::Room(id) => Digest::room(id),
        }
    }

    pub fn kind_and_text(&self) -> (&'static str, String) {
        match self {
            Self::Group(name) => ("group", name.to_string()),
            Self::User(name) => ("user", name.to_string()),
            Self::Room(id) => ("room", id.address.jid().to_string()),
        }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, text) = self.kind_and_text();
        write!(f, "{kind} {text}")
    }
}
