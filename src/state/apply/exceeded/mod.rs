//! The limits that a command can exceed, and their stored form.
//!
//! Refusals are remembered, so they are part of snapshots and of the state's checksum. A limit is
//! stored as the text that the first release with that limit wrote. **These texts are identifiers and
//! never change**, even where they contain a number. What people read is in `message.rs`.

mod message;

use std::borrow::Cow;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

macro_rules! stored_as {
    ($($limit:ident = $stored:literal,)*) => {
        /// The limit that a [`Refusal::TooMany`](crate::Refusal::TooMany) is about.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum Exceeded {
            $($limit,)*
            /// Only the service layer raises this, so no outcome holds it.
            Conversations { max: usize },
            /// Only the service layer raises this, so no outcome holds it.
            InviteeQueues { full: u64, all: u64 },
            /// A stored form that this release does not know. It is written back unchanged.
            Unknown(String),
        }

        impl Exceeded {
            #[cfg(test)]
            pub(crate) const STORED: &[Self] = &[$(Self::$limit,)*];

            pub(super) fn stored(&self) -> Cow<'_, str> {
                match self {
                    $(Self::$limit => $stored.into(),)*
                    Self::Conversations { .. } | Self::InviteeQueues { .. } => self.to_string().into(),
                    Self::Unknown(stored) => stored.into(),
                }
            }

            fn from_stored(stored: String) -> Self {
                match stored.as_str() {
                    $($stored => Self::$limit,)*
                    _ => Self::Unknown(stored),
                }
            }
        }
    };
}

stored_as! {
    ApiKeys = "keys",
    IssuingKeys = "API keys that have issued or rotated this one",
    AppPasswords = "app passwords; revoke one first",
    Webhooks = "webhooks",
    ActiveJobs = "jobs under way",
    PendingJobBytes = "requests waiting in jobs",
    JobLines = "lines in a job",
    CommunicationRules = "communication rules: the limit is 1000",
    SharedBookmarks = "shared bookmarks: the limit is 1000",
    BookmarkAudience = "groups and users for one bookmark: the limit is 200",
    Bookmarks = "bookmarks",
    Silences = "silences",
    PrivateElements = "private elements",
    BlockedAddresses = "blocked addresses",
    PrivacyLists = "privacy lists (the limit is 32)",
    PrivacyListItems = "items in one privacy list (the limit is 1000)",
    PrivacyListBytes = "bytes in privacy lists (the limit is 262144)",
    SubscriptionRequests = "subscription requests",
    Guests = "guests",
    GuestsPerAddress = "guests from this address",
    PresenceBytes = "bytes in one presence",
    DirectedPresence = "recipients of directed presence",
    MessageBytes = "bytes in one message",
    MessagesPerCommand = "messages in one command",
    UserQueue = "messages that wait for the user",
    GroupRecipients = "members in the group",
    ImportGaps = "missing accounts and rooms in the messages of an import",
    PushResults = "results in one command",
    PushRegistrationBytes = "bytes in one push registration",
    ChatServices = "chat services",
    Rooms = "chat rooms",
    RetiredRooms = "retired names of rooms",
    RoomsPerSession = "rooms of one session",
    RoomAffiliations = "affiliations",
    Invitations = "invitations",
    RemoteOccupants = "occupants from other servers",
    PubSubNodes = "nodes",
    PepBytes = "bytes in all nodes",
    PubSubAffiliations = "affiliations; a node can have 10000",
    PubSubAdminAffiliations = "affiliations; a node can have 100000",
    RemoteSubscribers = "subscribers from other servers",
    Components = "components",
    ComponentQueue = "messages that wait for the component",
    FederationRules = "federation rules",
    SenderQueue = "of your stanzas waiting for other servers",
    LinkQueue = "stanzas waiting for this server",
    RemoteMessageBytes = "message bytes from your server today",
    RemoteSenders = "servers that have sent messages today",
    BackupFollowers = "backup followers",
}

impl Serialize for Exceeded {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.stored())
    }
}

impl<'de> Deserialize<'de> for Exceeded {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(Self::from_stored)
    }
}
