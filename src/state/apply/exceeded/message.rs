//! The message for each limit. It is never stored, so it can be reworded in any release.
//!
//! It continues "there are too many", and names the object and its limit. Where several limits share
//! a stored form, it names them all. For a configurable limit, it names the property.

use std::fmt;

use super::Exceeded;
use crate::{
    affiliations, blocks, communication_rules, components, directed_presence, federation, jobs,
    keys, login_tokens, messages, private, pubsub, rooms, rosters, services, sessions,
    shared_bookmarks, silences, webhooks,
};

impl fmt::Display for Exceeded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ApiKeys => write!(f, "API keys: the limit is {}", keys::MAX_KEYS),
            Self::IssuingKeys => write!(
                f,
                "API keys or administrators that have issued or rotated this key: the limit is {}",
                keys::issued::MAX_ISSUING_KEYS
            ),
            Self::AppPasswords => write!(
                f,
                "app passwords: the limit is {} per user; revoke one first",
                login_tokens::MAX_PER_USER.get()
            ),
            Self::Webhooks => write!(f, "webhooks: the limit is {}", webhooks::MAX_WEBHOOKS),
            Self::ActiveJobs => write!(
                f,
                "active jobs: the limit is {} for the administrators together and for each other caller, and {} for those others together",
                jobs::admission::ACTIVE_MAX,
                jobs::admission::DELEGATED_ACTIVE_MAX
            ),
            Self::PendingJobBytes => write!(
                f,
                "requests waiting in jobs: the limit is {} bytes, of which {} are reserved for administrators",
                jobs::admission::PENDING_BYTES_MAX,
                jobs::admission::PENDING_BYTES_RESERVED
            ),
            Self::JobLines => write!(f, "lines in a job: the limit is {}", jobs::MAX_LINES),
            Self::CommunicationRules => write!(
                f,
                "communication rules: the limit is {}",
                communication_rules::MAX_RULES
            ),
            Self::SharedBookmarks => write!(
                f,
                "shared bookmarks: the limit is {}",
                shared_bookmarks::MAX_BOOKMARKS
            ),
            Self::BookmarkAudience => write!(
                f,
                "groups and users for one bookmark: the limit is {}",
                shared_bookmarks::MAX_AUDIENCE
            ),
            Self::Bookmarks => write!(
                f,
                "bookmarks in the account: the property xmpp.pubsub.items.max sets the limit"
            ),
            Self::BackupFollowers => write!(
                f,
                "backup followers: the limit is {}",
                crate::nodes::MAX_BACKUP_FOLLOWERS
            ),
            Self::Silences => write!(f, "silences: the limit is {}", silences::MAX_SILENCES),
            Self::PrivateElements => write!(
                f,
                "elements in private XML storage: the limit is {} per user",
                private::MAX_ELEMENTS_PER_USER
            ),
            Self::BlockedAddresses => write!(
                f,
                "blocked addresses: the limit is {} per user",
                blocks::MAX_ITEMS
            ),
            Self::PrivacyLists => write!(
                f,
                "privacy lists: the limit is {} per user",
                blocks::lists::MAX_LISTS
            ),
            Self::PrivacyListItems => write!(
                f,
                "items in one privacy list: the limit is {}",
                blocks::MAX_ITEMS
            ),
            Self::PrivacyListBytes => write!(
                f,
                "bytes in privacy lists: the limit is {} per user",
                blocks::lists::MAX_BYTES
            ),
            Self::SubscriptionRequests => write!(
                f,
                "pending subscription requests: the limit is {} per recipient",
                rosters::REQUESTS_MAX
            ),
            Self::Guests => write!(f, "guests: the property xmpp.guests.max sets the limit"),
            Self::GuestsPerAddress => write!(
                f,
                "guests from this address: the property xmpp.guests.maxPerAddress sets the limit"
            ),
            Self::PresenceBytes => write!(
                f,
                "bytes in one presence: the limit is {} for contacts, {} in a room and {} in a subscription request",
                sessions::session::CHILDREN_MAX,
                rooms::PRESENCE_MAX,
                rosters::REQUEST_SIZE_MAX
            ),
            Self::DirectedPresence => write!(
                f,
                "recipients of directed presence: the limit is {} per session, and {} bytes for all sessions",
                directed_presence::MAX_PER_SESSION,
                directed_presence::MAX_BYTES
            ),
            Self::MessageBytes => write!(
                f,
                "bytes in one message: the limit is {} for a text in a room, {} for a room registration and {} for a PubSub subscription request",
                rooms::BODY_MAX,
                rooms::registration::MAX_APPROVAL_REQUEST_BYTES,
                pubsub::subscribers::MAX_APPROVAL_REQUEST_BYTES
            ),
            Self::MessagesPerCommand => write!(
                f,
                "messages in one command: the limit is {} to send or import, {} to retract, {} to erase and {} to return",
                messages::MAX_MESSAGES_PER_COMMAND,
                messages::TOMBSTONES_MAX,
                messages::MAX_ERASURES_PER_COMMAND,
                federation::MAX_RETURNED
            ),
            Self::UserQueue => write!(
                f,
                "messages waiting for the user: the limit is {} offline messages ({} for guests, rooms and other servers), or {} that a session has not acknowledged",
                messages::MAX_OFFLINE_MESSAGES,
                messages::delivery::MAX_OFFLINE_FOR_OUTSIDERS,
                sessions::deliveries::MAX_UNACKNOWLEDGED.get()
            ),
            Self::GroupRecipients => write!(
                f,
                "members in the group: the limit for a message is {}",
                messages::MAX_GROUP_RECIPIENTS
            ),
            Self::ImportGaps => write!(
                f,
                "missing accounts and rooms in the messages of an import: the limit is {}",
                messages::skipped::GAPS_MAX
            ),
            Self::PushResults => write!(
                f,
                "push results in one command: the limit is {}",
                messages::push::MAX_RESULTS
            ),
            Self::PushRegistrationBytes => write!(
                f,
                "bytes in one push registration: the limit is {}",
                messages::push::MAX_TARGET_BYTES
            ),
            Self::ChatServices => {
                write!(f, "chat services: the limit is {}", services::MAX_SERVICES)
            }
            Self::Rooms => write!(f, "chat rooms: the limit is {}", rooms::ROOMS_MAX),
            Self::RetiredRooms => {
                write!(f, "retired room names: the limit is {}", rooms::RETIRED_MAX)
            }
            Self::RoomsPerSession => write!(
                f,
                "joined rooms: the limit is {} per session",
                rooms::occupants::ROOMS_PER_SESSION_MAX
            ),
            Self::RoomAffiliations => write!(
                f,
                "affiliations with the room: the limit is {}",
                affiliations::MAX_AFFILIATES
            ),
            Self::Invitations => write!(
                f,
                "invitations in one request: the limit is {} or {} bytes per room, and {} for all rooms",
                rooms::invite::INVITATIONS_MAX,
                rooms::invite::BYTES_MAX,
                rooms::invite::BULK_INVITATIONS_MAX
            ),
            Self::RemoteOccupants => write!(
                f,
                "occupants from other servers: the limit is {} per server, and {} in total",
                rooms::remote::MAX_PER_DOMAIN.get(),
                rooms::remote::MAX_TOTAL
            ),
            Self::PubSubNodes => write!(
                f,
                "PubSub nodes: the property xmpp.pep.nodes.max sets the limit for an account, and xmpp.pubsub.nodes.max for the service"
            ),
            Self::PepBytes => write!(
                f,
                "bytes in the owner's PEP nodes: the property xmpp.pep.bytes.max sets the limit"
            ),
            Self::PubSubAffiliations => write!(
                f,
                "affiliations with the PubSub node: the limit is {}",
                pubsub::subscribers::AFFILIATIONS_MAX
            ),
            Self::PubSubAdminAffiliations => write!(
                f,
                "affiliations with the PubSub node: the limit is {}",
                pubsub::subscribers::ADMIN_AFFILIATIONS_MAX
            ),
            Self::RemoteSubscribers => write!(
                f,
                "subscribers from other servers: the limit is {} per PubSub node",
                pubsub::subscribers::REMOTE_SUBSCRIBERS_MAX
            ),
            Self::Components => {
                write!(f, "components: the limit is {}", components::MAX_COMPONENTS)
            }
            Self::ComponentQueue => write!(
                f,
                "messages waiting for the component: the limit is {}",
                components::MAX_QUEUED.get()
            ),
            Self::FederationRules => write!(
                f,
                "federation rules: the limit is {}",
                federation::MAX_RULES
            ),
            Self::SenderQueue => write!(
                f,
                "of your stanzas waiting for other servers: the limit is {}",
                federation::queue::MAX_PER_SENDER.get()
            ),
            Self::LinkQueue => write!(
                f,
                "stanzas waiting for this server: the limit is {} per server, and {} in total",
                federation::queue::MAX_PER_LINK.get(),
                federation::queue::MAX_TOTAL
            ),
            Self::RemoteMessageBytes => write!(
                f,
                "message bytes from your server today: the limit is {} times the property xmpp.quota.messages.bytes",
                messages::remote::ACCOUNTS_PER_DOMAIN
            ),
            Self::RemoteSenders => write!(
                f,
                "servers that have sent messages today: the limit is {}",
                messages::remote::MAX_DOMAINS
            ),
            Self::Conversations { max } => write!(f, "conversations to list: the limit is {max}"),
            Self::InviteeQueues { full, all } => write!(
                f,
                "messages waiting for {full} of the {all} invited users: the limit is {} per user",
                messages::delivery::MAX_OFFLINE_FOR_OUTSIDERS
            ),
            Self::Unknown(stored) => f.write_str(stored),
        }
    }
}
