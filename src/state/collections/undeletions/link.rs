//! Links: the records that connect accounts, groups and rooms.
//!
//! A link ends with the first of them that is deleted, and returns with the last that is undeleted.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Jid, Localpart, Resource};
use serde::{Deserialize, Serialize};

use crate::affiliations::{Affiliate, Affiliation};
use crate::communication_rules::Rule;
use crate::rooms::{self, Room, Rooms};
use crate::rosters::Contact;
use crate::{blocks, groups, pubsub};

/// Distinguishes a room from others that have had its address.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RoomId {
    pub address: rooms::Address,
    /// See [`Room::since`].
    pub since: u64,
}

impl RoomId {
    pub fn find<'r>(&self, rooms: &'r Rooms) -> Option<&'r Arc<Room>> {
        let room = rooms.get(&self.address.service, &self.address.room);
        room.filter(|room| room.since == self.since)
    }
}

/// Distinguishes a PubSub node from others that have had its address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeId {
    pub address: pubsub::Address,
    pub created: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Link {
    Contact {
        owner: Localpart,
        jid: BareJid,
        contact: Arc<Contact>,
    },
    /// A pending subscription request from `jid`.
    Request {
        owner: Localpart,
        jid: BareJid,
        children: Arc<str>,
    },
    Member {
        group: Arc<str>,
        jid: BareJid,
        role: groups::Role,
    },
    /// A group is shared with the members of another.
    Audience { group: Arc<str>, viewers: Arc<str> },
    Affiliation {
        room: RoomId,
        affiliate: Affiliate,
        affiliation: Affiliation,
        nick: Option<Resource>,
    },
    PrivacyItem {
        owner: Localpart,
        list: Arc<str>,
        is_default: bool,
        item: blocks::Item,
    },
    Rule {
        id: u64,
        rule: Arc<Rule>,
        /// The ids of all rules of the backup.
        order: Arc<[u64]>,
    },
    NodeAffiliation {
        node: NodeId,
        jid: BareJid,
        affiliation: pubsub::Affiliation,
    },
    NodeSubscription {
        node: NodeId,
        jid: Jid,
        subscription: pubsub::Subscription,
    },
    /// A user has published the item with this id and time.
    Publisher {
        node: NodeId,
        jid: BareJid,
        item: Arc<str>,
        at: Timestamp,
    },
    /// A user or a group has the shared bookmark of a room.
    Bookmark {
        room: BareJid,
        /// `None` for a room of another server.
        local: Option<RoomId>,
        holder: Affiliate,
    },
}
