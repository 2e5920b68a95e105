//! Brings a client that is slow, inactive or detached up to date from the state.
//!
//! A client that keeps up gets a stanza for each change. For any other, the change only sets a bit in its
//! position. When it can read again, it gets the current value of each topic that it has not seen.
//!
//! ```text
//! journal      the topics that have changed, stored once for all sessions; sets of them
//! position     what one client has not seen
//! groups       the topics that a change of shared groups affects, for each client
//! difference   builds the stanzas from the state
//! ```

mod difference;
pub(crate) mod groups;
pub(crate) mod journal;
pub(crate) mod position;

use hearth_base::jid::{BareJid, Jid, Resource};
use hearth_state::{pubsub, rooms};
use serde::{Deserialize, Serialize};

use self::journal::Entry;

/// A part of the state that clients keep a copy of. Handovers encode it, so new variants go at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Topic {
    RosterItem(BareJid),
    /// The presence of a local session. A bare JID stands for an account without sessions.
    Presence(Jid),
    Occupant(OccupantKey),
    /// The new items of a contact's PEP node.
    Items(pubsub::Address),
    /// The last PEP items of a contact who has become visible.
    LastItems(BareJid),
    /// The shared bookmark for a room.
    SharedBookmark(BareJid),
    BookmarkList,
}

/// A user under a nickname in a room.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct OccupantKey {
    pub room: rooms::Address,
    pub nick: Resource,
    pub user: BareJid,
    /// Whether the client could see real JIDs when it missed the change.
    pub shows_jid: bool,
}

impl Topic {
    const RANKS: usize = 3;
    const ROSTER_RANK: usize = 0;

    /// The order of sending. Clients ignore the presence and the events of contacts that they do not know yet.
    fn rank(&self) -> usize {
        match self {
            Self::RosterItem(_) => Self::ROSTER_RANK,
            Self::Presence(_) | Self::Occupant(_) => 1,
            _ => 2,
        }
    }

    /// The length of its texts.
    fn size(&self) -> usize {
        match self {
            Self::RosterItem(jid) | Self::LastItems(jid) | Self::SharedBookmark(jid) => jid.len(),
            Self::Presence(jid) => jid.bare.len() + jid.resource.as_deref().map_or(0, str::len),
            Self::Occupant(key) => key.room.room.len() + key.nick.len() + key.user.len(),
            Self::Items(address) => address.node.len(),
            Self::BookmarkList => 0,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    /// No recipient had the topic before. If that is not certain, use `Modified`.
    Added,
    Modified,
    Removed,
    /// It matters even if the topic is removed before the client has heard of it, as an occupant's affiliation does.
    Lasting,
    /// An item with this payload number was published.
    Published(u64),
}

/// One change, for all its recipients.
pub(crate) struct Update {
    pub entry: Entry,
    pub change: Change,
    /// The index of the first published state that has the change.
    pub index: u64,
    /// Whether its stanza says more than the state keeps, such as the reason for a kick.
    pub has_details: bool,
}

impl Update {
    pub(crate) fn with_details(self, has_details: bool) -> Self {
        Self {
            has_details,
            ..self
        }
    }
}
