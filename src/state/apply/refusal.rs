//! Why a command was refused.
//!
//! Every node refuses the same commands. Each protocol maps these reasons to its own errors.
//!
//! The values of a refusal are stored and enter the state's checksum, so a `String` holds a name or
//! quotes the input, and is never prose. The `#[error]` messages are not stored.

use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Localpart};
use hearth_base::scopes::Scope;
use serde::{Deserialize, Serialize};

use crate::atomic::AdminLockout;
use crate::pubsub::Fault;
use crate::quotas::QuotaExceeded;
use crate::{Exceeded, files, groups, nodes, properties, rosters};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    #[error("the request id was used with another request")]
    RequestMismatch,
    /// The request may have been executed before, but its outcome is forgotten.
    #[error("the request is too old to be retried safely")]
    TooLate,
    #[error("the precondition failed")]
    PreconditionFailed,
    #[error("there are too many {0}")]
    TooMany(Exceeded),

    /// An API key cannot change who can call the API.
    #[error("only administrators can do that")]
    AdministratorsOnly,
    #[error("the API key was deleted or has expired")]
    KeyRevoked,
    #[error("the caller cannot grant permissions beyond their own")]
    ExceedsOwnPermissions,
    #[error("no such API key: {0}")]
    KeyNotFound(String),
    #[error("API key exists: {0}")]
    KeyExists(String),

    #[error("no such user: {0}")]
    UserNotFound(String),
    #[error("user exists: {0}")]
    UserExists(String),
    /// The recipient has blocked the sender.
    #[error("blocked by the recipient")]
    Blocked,
    #[error("user is locked out: {0}")]
    UserLocked(String),

    #[error("no such property: {0}")]
    PropertyNotFound(String),
    #[error("there are too many properties: the limit is {max}", max = properties::MAX_PROPERTIES)]
    TooManyProperties,

    #[error("no such group: {0}")]
    GroupNotFound(String),
    #[error("group exists: {0}")]
    GroupExists(String),
    #[error("the group {0} is full: the limit is {max} members", max = groups::MAX_GROUP_SIZE)]
    GroupFull(String),

    #[error("no such contact: {0}")]
    ContactNotFound(BareJid),
    #[error("contact exists: {0}")]
    ContactExists(BareJid),
    /// The contact comes from this shared group, or one of the contact's roster groups has its
    /// name.
    #[error("shared group: {0}")]
    SharedGroup(String),
    #[error("the contact list of {0} is full: the limit is {max} contacts", max = rosters::CONTACTS_MAX)]
    RosterFull(Localpart),

    /// Only full JIDs of this server's domain can have a session.
    #[error("not the full JID of a client: {0}")]
    NotASession(String),
    #[error("session exists: {0}")]
    SessionExists(String),
    #[error("no such session: {0}")]
    SessionNotFound(String),
    #[error("too many sessions: {0}")]
    TooManySessions(String),
    #[error("node is not up: {0}")]
    NodeNotUp(String),
    #[error("there are too many cluster nodes: the limit is {max}", max = nodes::MAX_NODES)]
    TooManyNodes,

    #[error("no such chat service: {0}")]
    ServiceNotFound(String),
    #[error("chat service exists: {0}")]
    ServiceExists(String),
    #[error("no such chat room: {0}")]
    RoomNotFound(String),
    /// The first owner may not create rooms, or the name is retired.
    #[error("not allowed to create chat room {0}")]
    RoomForbidden(String),
    #[error("duplicate affiliations: {0:?}")]
    AffiliatesTwice(Vec<String>),
    #[error("neither a user nor a group: {0}")]
    NotAnEntity(String),
    #[error("the room would have no owner")]
    LastOwner,
    #[error("does not have this affiliation: {0}")]
    NotAffiliated(String),

    #[error("banned from the room")]
    Banned,
    #[error("only members may enter the room")]
    MembersOnly,
    #[error("the room is full")]
    RoomFull,
    #[error("the nickname is taken: {0}")]
    NicknameTaken(String),
    #[error("nicknames cannot be changed in the room")]
    NicknameFixed,
    #[error("not in the room")]
    NotAnOccupant,
    #[error("not allowed to speak in the room")]
    NoVoice,
    #[error("wrong room password")]
    WrongPassword,
    /// The role or affiliation is not high enough.
    #[error("not privileged to do that in the room")]
    NotPrivileged,
    /// The action is never allowed, or not on a user with this affiliation.
    #[error("not allowed in the room")]
    NotAllowed,
    #[error("users cannot ban themselves")]
    OwnBan,

    /// Migrated messages would be ordered after newer ones.
    #[error("the archive already contains other messages")]
    #[serde(serialize_with = "Since::<2>::unit")]
    ArchiveInUse,
    /// The messages that precede these have not been imported.
    #[error("the preceding messages have not been imported")]
    #[serde(serialize_with = "Since::<2>::unit")]
    MessagesMissing,
    /// A PubSub request failed.
    #[error(transparent)]
    #[serde(serialize_with = "Since::<2>::variant")]
    PubSub(#[from] Fault),
    /// An API key or a delegated administrator lacks this scope.
    #[error("the caller lacks the scope {0}")]
    #[serde(serialize_with = "Since::<2>::variant")]
    LacksScope(Scope),
    #[error("the delegated administrator's permissions were revoked or have expired")]
    #[serde(serialize_with = "Since::<2>::unit")]
    DelegationRevoked,
    #[error("an administrator already has every permission: {0}")]
    #[serde(serialize_with = "Since::<2>::variant")]
    IsAdministrator(String),
    /// The text is the distinguished name of the entry.
    #[error("this is managed in the LDAP directory; change it there: {0}")]
    #[serde(serialize_with = "Since::<2>::variant")]
    InDirectory(String),
    #[error("the user is an administrator through the group {0}; remove them from that group")]
    #[serde(serialize_with = "Since::<2>::variant")]
    AdministratorByGroup(String),
    #[error("there is no such webhook: {0}")]
    #[serde(serialize_with = "Since::<2>::variant")]
    WebhookNotFound(u64),
    /// The token that a client logged in with has since expired or been revoked, or was replayed.
    #[error("the device's token is no longer valid")]
    #[serde(serialize_with = "Since::<2>::unit")]
    TokenEnded,
    #[error("no such job: {0}")]
    #[serde(serialize_with = "Since::<2>::variant")]
    JobNotFound(u64),
    #[error("no such file: {0}")]
    #[serde(serialize_with = "Since::<2>::variant")]
    FileNotFound(u64),
    /// An upload was refused.
    #[error(transparent)]
    #[serde(serialize_with = "Since::<2>::variant")]
    File(#[from] files::FileRefusal),
    #[error("the data of the deleted user {0} is still being removed; try again in a few seconds")]
    #[serde(serialize_with = "Since::<3>::variant")]
    CleanupPending(String),
    #[error(transparent)]
    #[serde(serialize_with = "Since::<3>::variant")]
    QuotaExceeded(#[from] QuotaExceeded),
    #[error("no such privacy list: {0}")]
    #[serde(serialize_with = "Since::<3>::variant")]
    PrivacyListNotFound(String),
    #[error("the privacy list {0} applies to another session")]
    #[serde(serialize_with = "Since::<3>::variant")]
    PrivacyListInUse(String),
    #[error("the sender has blocked the recipient")]
    #[serde(serialize_with = "Since::<3>::unit")]
    RecipientBlocked,
    #[error("the group has no member on this server other than the sender")]
    #[serde(serialize_with = "Since::<3>::unit")]
    NoRecipients,
    #[error("no such login token: {0}")]
    #[serde(serialize_with = "Since::<3>::variant")]
    LoginTokenNotFound(u64),
    #[error("the user's password has just changed; repeat the request")]
    #[serde(serialize_with = "Since::<3>::unit")]
    CredentialsChanged,
    #[error("the account {0} is not bound to this identity at the identity provider")]
    #[serde(serialize_with = "Since::<3>::variant")]
    IdentityMismatch(String),
    #[error("the API key {0} is already bound to this issuer, subject and audience")]
    #[serde(serialize_with = "Since::<3>::variant")]
    JwtBoundToKey(String),
    #[error("the API key {0} is bound to JWTs and has no secret")]
    #[serde(serialize_with = "Since::<3>::variant")]
    KeyHasNoSecret(String),
    #[error("no such component: {0}")]
    #[serde(serialize_with = "Since::<3>::variant")]
    ComponentNotFound(String),
    #[error("the domain {0} already belongs to a component or to a service of this server")]
    #[serde(serialize_with = "Since::<3>::variant")]
    DomainInUse(String),
    #[error("there is no federation rule for {0}")]
    #[serde(serialize_with = "Since::<3>::variant")]
    FederationRuleNotFound(String),
    #[error("no such push registration: {0}")]
    #[serde(serialize_with = "Since::<3>::variant")]
    PushRegistrationNotFound(u64),
    #[error("the caller is no longer an administrator")]
    #[serde(serialize_with = "Since::<4>::unit")]
    AdministratorRevoked,
    #[error("the caller's credentials are no longer valid")]
    #[serde(serialize_with = "Since::<4>::unit")]
    CredentialsRevoked,
    #[error("the API key is limited to the messages of one account")]
    #[serde(serialize_with = "Since::<4>::unit")]
    LimitedToAccount,
    #[error("the message has been retracted")]
    #[serde(serialize_with = "Since::<4>::unit")]
    MessageRemoved,
    #[error("the server's communication rules do not allow contact with this recipient")]
    #[serde(serialize_with = "Since::<4>::unit")]
    DeniedByRule,
    #[error("no such communication rule: {0}")]
    #[serde(serialize_with = "Since::<4>::variant")]
    CommunicationRuleNotFound(u64),
    #[error("there is no shared bookmark for {0}")]
    #[serde(serialize_with = "Since::<4>::variant")]
    SharedBookmarkNotFound(String),
    #[error("the room {0} ends when its last occupant leaves; make it persistent first")]
    #[serde(serialize_with = "Since::<4>::variant")]
    RoomNotPersistent(String),
    #[error("only an administrator whose role has no expiry and no allowed addresses can do that")]
    #[serde(serialize_with = "Since::<6>::unit")]
    AdministratorLimited,
    /// The command at this position of an atomic change was refused.
    #[error("{}", .0.1)]
    #[serde(serialize_with = "Since::<7>::variant")]
    InChange((u32, Box<Refusal>)),
    #[error(transparent)]
    #[serde(serialize_with = "Since::<7>::variant")]
    AdminLockout(AdminLockout),
    #[error("this command cannot be part of an atomic change")]
    #[serde(serialize_with = "Since::<7>::unit")]
    NotAtomic,
    #[error("a shared bookmark must be for groups, for users or for everyone")]
    #[serde(serialize_with = "Since::<7>::unit")]
    BookmarkForNobody,
    #[error(
        "the room exists, and this would open it, lift a ban or end its persistence; choose another name, or change it with PUT"
    )]
    #[serde(serialize_with = "Since::<8>::unit")]
    CreationWeakensRoom,
    #[error("the account {0} has a role, and its binding to this identity is not confirmed")]
    #[serde(serialize_with = "Since::<8>::variant")]
    BindingUnconfirmed(String),
    #[error("the binding of the account {0} conflicts with this one; remove it first")]
    #[serde(serialize_with = "Since::<8>::variant")]
    BindingExists(String),
}

impl Refusal {
    /// A new room is locked until its owner configures it. The released formats store this text in
    /// place of the room's name, so it never changes.
    pub fn room_locked() -> Self {
        Self::RoomNotFound("it is not configured yet".into())
    }
}
