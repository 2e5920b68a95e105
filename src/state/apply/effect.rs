//! Effects: how a change in one collection propagates to others.
//!
//! Collections do not call each other. They report what happened, and the transaction delivers it
//! to every collection that must react.

use std::net::IpAddr;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Jid, Localpart};
use uuid::Uuid;

use crate::CollectionId::{
    self, Audit, Blocks, Changes, Cleanups, CommunicationRules, Components, Devices, Federation,
    Files, Groups, Identities, Jobs, Keys, KnownNetworks, Lockouts, LoginTokens, Logins, Messages,
    Nodes, Private, Properties, PubSub, Rooms, Rosters, Services, Sessions, SharedBookmarks,
    Undeletions, Users, Vcards, Webhooks,
};
use crate::audit::NewEntry;
use crate::blocks::Filtering;
use crate::changes::{AffectedRosters, ChangeSet};
use crate::communication_rules::OccupantCheck;
use crate::devices::DeviceLogin;
use crate::federation::Outbound;
use crate::groups::{self, PresumedGroup};
use crate::issuer::KeyId;
use crate::jobs::Progress;
use crate::known_networks::Principal;
use crate::logins::TokenHash;
use crate::messages::{Message, MessageLocation};
use crate::nodes::{ArchiveLimits, RetentionLimits, RetentionProperties};
use crate::permissions::Permissions;
use crate::pubsub::{Host, Revision, Split};
use crate::reach::Reach;
use crate::rooms::{Address, GroupchatMessage};
use crate::sessions::{Departure, EndReason, Session};
use crate::undeletions::{Access, Change, Digest, Undeletion};
use crate::webhooks::Webhook;
use crate::{Authority, FormatRules, IndexKey};

/// Something that happened in one collection. Others react within the same log entry, and cannot
/// refuse.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    UserDeleted(Localpart),
    /// Every collection puts back what it had removed with this object.
    Undeleted(Arc<Undeletion>),
    /// An account, a group or a room is deleted, and this governed its access. From format 5 on.
    AccessEnded(Digest, Box<Access>),
    /// A later undeletion has to know of this. From format 6 on.
    Journaled(Change),
    /// Data of a deleted account is left for a later entry.
    CleanupPending(Localpart),
    /// The next slice of a deleted account's data is removed.
    CleanupContinued(Localpart),
    UserRenamed {
        from: Localpart,
        to: Localpart,
    },
    UserLocked(Localpart),
    UserUnlocked(Localpart),
    PasswordChanged(Localpart),
    /// An account was unlocked, or its password was set to the one that it has. From format 7 on.
    ThrottleLifted(Localpart),
    /// The shared secret or that of a component has changed. From format 7 on.
    SecretChanged(Principal),
    /// From format 7 on.
    ComponentDeleted(Domain),
    /// The list of administrators has changed.
    AdminsChanged {
        before: Vec<BareJid>,
        after: Vec<BareJid>,
    },
    /// A user has become a limited administrator, or one of the chat or PubSub service.
    AdminAppointed(Localpart),
    /// A user is no longer a delegated or limited administrator.
    DelegationRevoked(Localpart),
    /// An administrator or a delegated administrator has logged in by single sign-on.
    ConsoleLoginBegun {
        token: TokenHash,
        user: Localpart,
        address: IpAddr,
    },
    /// An account is no longer bound to an identity at the identity provider.
    IdentityUnbound(Localpart),
    /// A delegated administrator has these permissions from now on.
    PermissionsGranted {
        user: Localpart,
        permissions: Arc<Permissions>,
    },
    SessionsEnded {
        sessions: Vec<Arc<Session>>,
        reason: EndReason,
        departures: Vec<Departure>,
    },
    /// A session has moved to another node.
    SessionMoved(Arc<Session>),
    /// A client has become available, so it receives messages to its user's bare JID.
    SessionAvailable(Arc<Session>),
    /// This incarnation of a node has ended. Repeated while it still has sessions.
    NodeGone {
        node: Uuid,
        incarnation: u64,
    },
    GroupDeleted {
        name: Arc<str>,
        /// `None` for a local group.
        entry: Option<groups::Entry>,
    },
    GroupRenamed {
        from: Arc<str>,
        to: Arc<str>,
        members: Vec<BareJid>,
    },
    /// Users have joined or left a group.
    GroupChanged {
        name: Arc<str>,
        joined: Vec<BareJid>,
        left: Vec<BareJid>,
    },
    /// Users have joined or left a group. These are the serials of their sessions.
    SessionsRegrouped {
        group: Arc<str>,
        joined: Vec<u64>,
        left: Vec<u64>,
    },
    /// Rooms have lost their last owner.
    RoomsOrphaned(Vec<Address>),
    /// Rooms without an owner get this one.
    RoomsInherited {
        rooms: Vec<Address>,
        owner: BareJid,
    },
    /// A room needs a chat service, which is created if it is missing.
    ServiceNeeded {
        service: Domain,
        name: String,
    },
    /// A room or the server has a message for a local name. A recipient who blocks the sender does
    /// not get it.
    MessageOffered(Arc<Message>),
    /// The recipient of an offered message has privacy lists that depend on the roster.
    FilterNeedsContact(Box<Filtering>),
    /// The recipient of an offered message has privacy lists that depend on shared groups.
    FilterNeedsGroups(Box<Filtering>),
    /// An offered message goes to the sessions whose privacy lists allow it.
    FilterReady(Box<Filtering>),
    /// A session's active privacy list has been changed or cleared.
    PrivacyListActivated {
        jid: Jid,
        name: Option<Arc<str>>,
    },
    PrivacyListRemoved {
        owner: Localpart,
        name: Arc<str>,
    },
    /// A message is addressed to a local name, which may or may not have an account.
    MessageSent(Arc<Message>),
    /// A message is for an account, which may be online.
    MessageArrived(Arc<Message>),
    /// A message goes to these sessions of a user. If there are none, it is stored offline.
    MessageRouted {
        user: Localpart,
        message: Arc<Message>,
        recipients: Vec<Arc<Session>>,
        /// The sessions that get a carbon copy.
        copied: Vec<Arc<Session>>,
        /// See [`Effect::PrivateMessageSent`].
        author: Option<IndexKey>,
    },
    /// An occupant has sent a private message to another occupant, who is in the room with these
    /// clients.
    PrivateMessageSent {
        message: Arc<Message>,
        clients: Vec<Jid>,
        /// The index key under which the author finds the recipients' copies, which may lack the
        /// author's real JID.
        author: Option<IndexKey>,
    },
    /// An occupant has sent a message to a room. It is in the archive.
    RoomMessageSent {
        address: Address,
        message: Arc<GroupchatMessage>,
        /// See [`Message::stanza`].
        stanza: Arc<str>,
        /// Whether the text is a new subject.
        is_subject: bool,
        /// Whether the sender asked for it not to be stored.
        is_transient: bool,
        /// How many messages the history keeps.
        history_size: u32,
    },
    /// A message that a room's history still holds has been erased.
    RoomMessageErased {
        message: u64,
        location: MessageLocation,
    },
    /// Messages to a room were replaced with tombstones.
    RoomMessagesRetracted {
        address: Address,
        messages: Vec<u64>,
        /// The times of those that set the subject.
        subjects: Vec<Timestamp>,
        /// The text that the history has in their place.
        placeholder: Box<str>,
    },
    /// A room announces a moderation. The notice is in the archive.
    RoomMessageModerated {
        address: Address,
        notice: Arc<GroupchatMessage>,
        /// See [`Message::stanza`].
        stanza: Arc<str>,
        /// How many messages the history keeps.
        history_size: u32,
    },
    /// A room message migrated from another server is added to the room's history.
    RoomMessageRestored {
        address: Address,
        message: Arc<GroupchatMessage>,
        /// How many messages the history keeps.
        history_size: u32,
    },
    /// The messages of a session are in the log, up to this number.
    MessagesAccepted {
        from: Jid,
        last: u64,
    },
    /// A room has a message for an address at another domain.
    MessageLeaving(Arc<Message>),
    /// A stanza is for an external component, or else for another server.
    ForOtherDomain(Box<Outbound>),
    ForRemoteServer(Box<Outbound>),
    /// Like [`Effect::ForOtherDomain`], but it also waits for a component that is not connected.
    SubscriptionCancelled(Box<Outbound>),
    /// A session has lost its connection, or has been resumed.
    SessionConnectivity(Arc<Session>),
    /// The messages of a component's connection are in the log, up to this number.
    ComponentMessagesAccepted {
        domain: Domain,
        last: u64,
    },
    /// The messages of a room or node that follow in this entry are this user's.
    SendingOnBehalf(Localpart),
    /// A room or node has sent messages on behalf of a user, which count towards the daily quota.
    MessagesCharged {
        user: Localpart,
        bytes: u64,
    },
    /// Sessions are sent messages from the archive.
    MessagesDelivered {
        to: Vec<Jid>,
        messages: Vec<u64>,
    },
    /// A user has received these messages, so they are no longer kept as offline messages.
    MessagesReceived {
        user: Localpart,
        messages: Vec<u64>,
    },
    /// The cluster writes a newer format from now on, and may have skipped some. Data that older
    /// formats stored elsewhere is migrated.
    FormatRaised {
        from: FormatRules,
        to: FormatRules,
    },
    /// A restore or a recovery has lost the end of the history, whose ids must not be issued again.
    Rewound(crate::nodes::Rewind),
    /// PubSub items of an account or a room were changed through a legacy protocol.
    ItemsRevised {
        host: Host,
        revision: Arc<Revision>,
        /// Whether the change takes precedence over anything the account has published or
        /// configured.
        overrules: bool,
    },
    /// A user's avatar has been changed or removed. `avatar` is its SHA-1.
    AvatarChanged {
        user: Localpart,
        avatar: Option<Arc<str>>,
    },
    /// The node that restricted who may read this user's vCard is deleted. From format 8 on.
    RestrictedProfileDeleted(Localpart),
    /// A room's avatar has been changed or removed.
    RoomAvatarChanged(Address),
    RoomEnded(Address),
    /// A client has a new session and has identified its device.
    DeviceLoggedIn {
        user: Localpart,
        login: Box<DeviceLogin>,
        /// The serial of the session.
        session: u64,
    },
    /// Devices of a user can no longer log in without a password. These are the serials of their last
    /// sessions.
    DevicesRevoked {
        user: Localpart,
        sessions: Vec<u64>,
    },
    /// One login token of a user was revoked, or with `None` all of them.
    LoginTokensRevoked {
        user: Localpart,
        id: Option<u64>,
    },
    /// The command was executed, and the audit log gets its entry.
    Audited(Box<NewEntry>),
    /// A user's sessions and console logins end, forcing a new login. From format 8 on, their login tokens do too.
    UserLoggedOut(Localpart),
    /// The LDAP directory has locked or unlocked an account.
    DirectoryLockChanged {
        user: Localpart,
        is_locked: bool,
    },
    /// A directory sync has changed a user's vCard.
    VcardSynced {
        user: Localpart,
        vcard: Arc<Split>,
    },
    /// These names have accounts now, by creation or by a rename. From format 3 on.
    UsersCreated(Arc<[Localpart]>),
    /// From format 3 on.
    FullNamesChanged(Arc<[Localpart]>),
    /// These new accounts see the groups that are shared with everybody. That changes their
    /// subscription in the rosters that already have them.
    PublicGroupsSeen(Arc<[Localpart]>),
    /// Shared groups have changed these rosters.
    RostersAffected(AffectedRosters),
    /// Items have changed, and the feed gets its entry.
    Touched(Box<ChangeSet>),
    /// Lines of a job were executed in this entry.
    JobProgressed(Box<Progress>),
    /// An API key or a delegated administrator with this reach is about to lose all permissions.
    PermissionsEnding(Authority, Arc<Reach>),
    /// These users may be in a group that does not list them.
    MembershipsUnknown(PresumedGroup, Vec<BareJid>),
    /// A directory sync has stored whether these users are members.
    MembershipsKnown(PresumedGroup, Vec<BareJid>),
    /// No sync has stored yet whether these users are in these directory groups. From format 8 on.
    UsersUngrouped {
        users: Vec<BareJid>,
        groups: Vec<Arc<str>>,
    },
    /// The transaction ends with an [`Effect::OccupantCheckDue`]. From format 8 on.
    CommunicationRulesChanged,
    /// The entry has changed whom the communication rules deny. From format 8 on.
    OccupantCheckDue(Box<OccupantCheck>),
    /// This account is about to be deleted, and no API key is to depend on it any more. From format 8 on.
    KeysKept(Localpart),
    KeyDeleted(String),
    /// A key is about to be deleted with what it has issued: its webhooks and its jobs end.
    KeyRevoked(String),
    /// The next slice of the login tokens that a revoked key issued ends, with their sessions.
    IssuedTokensRevoked(KeyId),
    /// Some of those are left for a later entry.
    RevocationPending(KeyId),
    /// The format was raised to one that lists the first administrator. Whether the account `admin`
    /// exists.
    FirstAdminChecked(bool),
    /// A webhook of an older format names its owner, whose name may have been reused since.
    WebhookOwnerInDoubt(u64, Arc<Webhook>),
    /// The account or key that created this webhook no longer has the name that it names.
    WebhookOwnerGone(u64),
    /// Whether one-to-one chats are archived from now on.
    ChatArchivingSet(bool),
    /// Whether all messages are recorded from now on.
    RecordingSet(bool),
    /// The files of a deleted account are removed, except those before this number, which pass to the server.
    FilesOrphaned {
        user: Localpart,
        recorded_end: u64,
    },
    /// The files of a deleted account pass to the server, until the account is undeleted.
    FilesKept {
        user: Localpart,
        created: Timestamp,
    },
    /// The old and the new properties that limit the age of data.
    RetentionPropertiesChanged([RetentionProperties; 2]),
    /// The old and the new limits that the members have agreed on.
    ArchiveLimitsChanged([ArchiveLimits; 2]),
    /// The old and the new limits that follow from both of those.
    RetentionChanged([RetentionLimits; 2]),
}

impl Effect {
    /// The collections that react to this effect, in order. No other one may.
    pub(crate) fn followers(&self) -> &'static [CollectionId] {
        match self {
            Self::UserDeleted(_) | Self::UserRenamed { .. } => &[
                Lockouts,
                Groups,
                Rosters,
                Vcards,
                Private,
                Blocks,
                Rooms,
                Messages,
                Properties,
                Sessions,
                Logins,
                PubSub,
                Devices,
                Files,
                Keys,
                Jobs,
                LoginTokens,
                Identities,
                Webhooks,
                Federation,
                CommunicationRules,
                SharedBookmarks,
                Audit,
                Undeletions,
                KnownNetworks,
            ],
            Self::Undeleted(_) => &[
                Users,
                Lockouts,
                Blocks,
                Groups,
                Rosters,
                Vcards,
                Private,
                Rooms,
                Messages,
                Properties,
                Sessions,
                PubSub,
                Files,
                Identities,
                CommunicationRules,
                SharedBookmarks,
                Audit,
            ],
            Self::CleanupPending(_) | Self::RevocationPending(_) => &[Cleanups],
            Self::AccessEnded(..) => &[Undeletions, Audit],
            Self::CleanupContinued(_) => &[Rosters, Rooms, PubSub],
            Self::UserLocked(_) => &[
                Sessions,
                Logins,
                Devices,
                Keys,
                LoginTokens,
                Identities,
                Messages,
            ],
            Self::UserUnlocked(_) => &[Keys, Audit],
            Self::PermissionsGranted { .. } | Self::KeysKept(_) => &[Keys],
            Self::UserLoggedOut(_) => &[Sessions, Logins, Identities, LoginTokens],
            Self::DirectoryLockChanged { .. } => &[Lockouts],
            Self::PasswordChanged(_) => &[
                Logins,
                Devices,
                LoginTokens,
                Identities,
                Messages,
                KnownNetworks,
            ],
            Self::ThrottleLifted(_) | Self::SecretChanged(_) | Self::ComponentDeleted(_) => {
                &[KnownNetworks]
            }
            Self::AdminAppointed(_) => &[LoginTokens],
            Self::DelegationRevoked(_) => &[Logins, Keys],
            Self::AdminsChanged { .. } => &[Users, Logins, Keys, LoginTokens],
            Self::ConsoleLoginBegun { .. } => &[Logins],
            Self::IdentityUnbound(_) => &[Logins, LoginTokens],
            Self::NodeGone { .. } | Self::LoginTokensRevoked { .. } => &[Sessions],
            Self::DevicesRevoked { .. } => &[Messages, Sessions],
            Self::GroupChanged { .. } => &[
                Sessions,
                Properties,
                SharedBookmarks,
                Rooms,
                CommunicationRules,
            ],
            Self::DeviceLoggedIn { .. } => &[Devices],
            Self::SessionsEnded { .. } => &[Rooms, Messages, Federation],
            Self::SessionMoved(_) => &[Rooms, Messages],
            Self::GroupDeleted { .. } => &[
                Rooms,
                CommunicationRules,
                SharedBookmarks,
                Undeletions,
                Properties,
                Audit,
            ],
            Self::SessionsRegrouped { .. }
            | Self::RoomsInherited { .. }
            | Self::UsersUngrouped { .. }
            | Self::OccupantCheckDue(_)
            | Self::RoomMessageSent { .. }
            | Self::RoomMessageErased { .. }
            | Self::RoomMessagesRetracted { .. }
            | Self::RoomMessageModerated { .. }
            | Self::RoomMessageRestored { .. }
            | Self::RoomAvatarChanged(_) => &[Rooms],
            Self::RoomsOrphaned(_) | Self::ArchiveLimitsChanged(_) | Self::FirstAdminChecked(_) => {
                &[Properties]
            }
            Self::GroupRenamed { .. } => &[
                Rooms,
                Properties,
                CommunicationRules,
                SharedBookmarks,
                Undeletions,
                Audit,
            ],
            Self::RetentionPropertiesChanged(_) => &[Nodes],
            Self::FormatRaised { .. } => &[
                Properties,
                Changes,
                Users,
                Webhooks,
                Jobs,
                Rooms,
                Audit,
                Keys,
                KnownNetworks,
            ],
            Self::Rewound(_) => &[Audit, Messages, CommunicationRules],
            Self::ServiceNeeded { .. } => &[Services],
            Self::ItemsRevised { .. } => &[PubSub],
            Self::RoomEnded(_) => &[PubSub, SharedBookmarks],
            Self::AvatarChanged { .. }
            | Self::VcardSynced { .. }
            | Self::RestrictedProfileDeleted(_) => &[Vcards],
            Self::MessageOffered(_) => &[Blocks],
            Self::FilterNeedsContact(_) => &[Rosters],
            Self::FilterNeedsGroups(_) => &[Groups],
            Self::FilterReady(_)
            | Self::PrivacyListActivated { .. }
            | Self::PrivacyListRemoved { .. } => &[Sessions],
            Self::MessageSent(_) | Self::RostersAffected(_) => &[Users],
            Self::MessageArrived(_)
            | Self::PrivateMessageSent { .. }
            | Self::MessagesAccepted { .. }
            | Self::MessagesDelivered { .. } => &[Sessions],
            Self::MessageRouted { .. }
            | Self::SessionAvailable(_)
            | Self::SessionConnectivity(_)
            | Self::MessageLeaving(_)
            | Self::SendingOnBehalf(_)
            | Self::MessagesCharged { .. }
            | Self::ChatArchivingSet(_)
            | Self::RecordingSet(_)
            | Self::RetentionChanged(_)
            | Self::MessagesReceived { .. } => &[Messages],
            Self::ForOtherDomain(_)
            | Self::SubscriptionCancelled(_)
            | Self::ComponentMessagesAccepted { .. } => &[Components],
            Self::ForRemoteServer(_) => &[Federation],
            Self::FilesOrphaned { .. } | Self::FilesKept { .. } => &[Files],
            Self::Audited(_) | Self::Journaled(_) => &[Audit],
            Self::UsersCreated(_) | Self::FullNamesChanged(_) => &[Groups],
            Self::PublicGroupsSeen(_) => &[Rosters],
            Self::MembershipsUnknown(..) => &[CommunicationRules, Rooms, Groups],
            Self::MembershipsKnown(..) => &[CommunicationRules, Rooms],
            Self::CommunicationRulesChanged => &[],
            Self::Touched(_) => &[Changes],
            Self::JobProgressed(_) => &[Jobs],
            Self::KeyDeleted(_) | Self::KeyRevoked(_) => &[Jobs, Webhooks],
            Self::IssuedTokensRevoked(_) => &[LoginTokens, Sessions],
            Self::WebhookOwnerInDoubt(..) => &[Users, Keys],
            Self::WebhookOwnerGone(_) | Self::PermissionsEnding(..) => &[Webhooks],
        }
    }

    /// Whether this is pure message traffic. Such effects are too frequent to track changes for,
    /// and none touches an item of the change feed.
    pub(crate) fn is_traffic(&self) -> bool {
        match self {
            Self::RoomMessageSent { is_subject, .. } => !is_subject,
            Self::RoomMessagesRetracted { subjects, .. } => subjects.is_empty(),
            Self::SessionAvailable(_)
            | Self::RoomMessageModerated { .. }
            | Self::MessageOffered(_)
            | Self::FilterNeedsContact(_)
            | Self::FilterNeedsGroups(_)
            | Self::FilterReady(_)
            | Self::MessageSent(_)
            | Self::MessageArrived(_)
            | Self::MessageRouted { .. }
            | Self::PrivateMessageSent { .. }
            | Self::RoomMessageErased { .. }
            | Self::MessagesAccepted { .. }
            | Self::MessagesDelivered { .. }
            | Self::SendingOnBehalf(_)
            | Self::MessagesCharged { .. }
            | Self::MessageLeaving(_)
            | Self::ForOtherDomain(_)
            | Self::SubscriptionCancelled(_)
            | Self::ForRemoteServer(_)
            | Self::SessionConnectivity(_)
            | Self::ComponentMessagesAccepted { .. }
            | Self::MessagesReceived { .. } => true,
            _ => false,
        }
    }
}
