//! The administrative operations. They name what they act on, so a sequence stays valid when a step is removed.

use super::slips::Slip;

/// The name of an account, a group, a room or an API key.
pub(super) type Name = &'static str;
/// Stands for a password, a token or another secret. No two operations of a sequence create the same one.
pub(super) type Secret = u32;
pub(super) type Scopes = &'static [&'static str];

pub(super) const LOCAL_USERS: [Name; 3] = ["ann.lee", "bob.roe", "cem.kaya"];
pub(super) const DIRECTORY_USERS: [Name; 2] = ["rae", "tim"];
pub(super) const GROUPS: [Name; 2] = ["Sales", "Staff"];
pub(super) const ROOMS: [Name; 2] = ["board", "lobby"];
/// The second is usually made by the first, and the third by the second.
pub(super) const KEYS: [Name; 3] = ["portal", "worker", "report"];
pub(super) const DELEGATED_SCOPES: Scopes = &["users:read", "groups:read", "keys:write"];
/// For how many days a temporary role is granted.
pub(super) const TEMPORARY_DAYS: u32 = 2;

/// Every sequence begins with these. The import has `ann` and `bob`, and `ann` is in the group `Sales` and in the
/// members-only room `board`.
pub(super) const SETUP: [Operation; 4] = [
    Operation::Import,
    Operation::SetPassword("ann.lee", 1),
    Operation::SetPassword("bob.roe", 2),
    Operation::CreateRoom("lobby", false),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Party {
    Anyone,
    User(Name),
    Group(Name),
    /// Only as the recipient in a communication rule.
    Room(Name),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rank {
    Member,
    Outcast,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Administrator,
    TemporaryAdministrator,
    Delegate,
}

/// A role that a property gives to the members of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GroupRole {
    Administrators,
    PubSubAdministrators,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Allow,
    Deny,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Method {
    Post,
    Put,
}

/// What keeps working after a login, without the password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Client {
    Session,
    Device,
    Console,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Interface {
    Api,
    Console,
}

/// What becomes of the keys that a deleted key has made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Issued {
    /// The default.
    Suspended,
    Kept,
    Revoked,
}

/// What a write of an existing room names, besides a new description.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RoomFields {
    pub is_members_only: Option<bool>,
    /// The only entry of its list.
    pub member: Option<Party>,
    /// The only entry of its list.
    pub outcast: Option<Party>,
}

/// A change in the directory. A sync follows each.
#[derive(Clone, Debug)]
pub(super) enum DirectoryChange {
    Connect,
    SetPassword(Name, Secret),
    /// To a password that nobody tries.
    ResetPassword(Name),
    RemoveUser(Name),
    /// The entry that was removed returns.
    RestoreUser(Name),
    /// Another person gets the name.
    ReplaceUser(Name, Secret),
    SetGroup(Name, Vec<Name>),
    RemoveGroup(Name),
    /// So many others leave that the sync is held.
    RemoveOthers,
    ConfirmSync,
    Stop,
    RefuseBindAccount,
    Repair,
}

#[derive(Clone, Debug)]
pub(super) enum Operation {
    CreateUser(Name, Secret),
    SetPassword(Name, Secret),
    Rename(Name, Name),
    Lock(Name),
    Unlock(Name),
    Erase(Name),
    DeleteUser(Name),
    DeleteUserKeepingKeys(Name),
    Grant(Name, Role),
    /// Appends the user to the property that lists the administrators.
    Appoint(Name),
    Revoke(Name),
    IssueToken(Name, Secret),
    IssueAppPassword(Name, Secret),
    RevokeTokens(Name),

    /// The user logs in with each kind of client, and the session enters `lobby`. The number names those clients.
    SignIn(Name, Secret),
    RevokeDevices(Name),
    SignOut(Name, Interface),
    /// Sets a password and signs the user out, as the console and the command line do by default.
    ReplacePassword(Name, Secret, Interface),
    SetApiSecret(Secret),

    Befriend(Name, Name),
    Unsubscribe(Name, Name),
    Unfriend(Name, Name),
    /// The first user blocks the second, over XMPP.
    Block(Name, Name),

    CreateGroup(Name, Vec<Name>),
    SetMembers(Name, Vec<Name>),
    Share(Name, bool),
    Join(Name, Name),
    Leave(Name, Name),
    DeleteGroup(Name),
    GiveRole(Name, GroupRole),

    /// With whether it is members-only.
    CreateRoom(Name, bool),
    SetMembersOnly(Name, bool),
    WriteRoom(Name, Method, RoomFields),
    Affiliate(Name, Party, Rank),
    Disaffiliate(Name, Party, Rank),
    /// Lifts the ban of a deleted group from a room.
    LiftLostBan(Name, Name),
    Invite(Name, Name),
    DeleteRoom(Name),
    /// The owner of a PubSub node with a whitelist sets a user's affiliation, over XMPP.
    AffiliateWithNode(Name, Option<Rank>),

    AddRule(Action, Party, Party),
    EnableRule(u64, bool),
    DeleteRule(u64),

    /// With the user or the key that sends the request. `None` is the shared secret.
    CreateKey(Name, Option<Name>, Scopes, Secret),
    /// Also removes the expiry.
    EditKey(Name, Scopes),
    /// With whether the old secret stays valid for a while.
    RotateKey(Name, Option<Name>, bool, Secret),
    TakeOverKey(Name),
    DeleteKey(Name, Issued),

    /// A key subscribes to the changes of `users` or `groups`. There is at most one webhook.
    CreateWebhook(Name, &'static str),
    EditWebhook(&'static str),
    TakeOverWebhook,
    DeleteWebhook,

    CreateComponent(Secret),
    SetComponentSecret(Secret),
    DeleteComponent,

    Record(bool),
    SetRetention(&'static str),
    DeleteRetention,
    ConfirmRetention,
    /// Sends a message with an attachment, which are named after the number.
    SendContract(Name, Name, u32),
    /// Sends a message to `lobby`, which is named after the number.
    Announce(u32),

    Directory(DirectoryChange),
    Import,
    Backup,
    /// Looks for credentials in an export and a backup.
    ReadCopies,
    /// Everything that is missing, or the account, the group or the room of this name.
    Undelete(Option<Name>),
    WaitDays(u32),

    /// The same change as a merge patch.
    Patch(Box<Operation>),
    /// The same change as an item of a manifest.
    Manifest(Box<Operation>),
    /// The same request with a mistake.
    Careless(Slip, Box<Operation>),
}

impl Operation {
    /// What it changes, whichever way its request is written.
    pub(super) fn change(&self) -> &Self {
        match self {
            Self::Patch(inner) | Self::Manifest(inner) | Self::Careless(_, inner) => inner.change(),
            _ => self,
        }
    }

    /// The endpoint that can make its change with a merge patch.
    pub(super) fn patch_endpoint(&self) -> Option<&'static str> {
        use Operation::*;

        Some(match self {
            SetPassword(..) => "PATCH /hearth/v1/users/{username}",
            Share(..) | Join(..) | Leave(..) => "PATCH /hearth/v1/groups/{groupName}",
            SetMembersOnly(..) | Affiliate(..) => "PATCH /hearth/v1/rooms/{roomName}",
            EditKey(..) => "PATCH /hearth/v1/keys/{name}",
            EditWebhook(_) => "PATCH /hearth/v1/webhooks/{webhook}",
            Record(_) | SetRetention(_) | DeleteRetention => "PATCH /hearth/v1/properties",
            _ => return None,
        })
    }

    /// The kind of item with which a manifest can make its change.
    pub(super) fn manifest_kind(&self) -> Option<&'static str> {
        use Operation::*;

        Some(match self {
            Share(..) | Join(..) | Leave(..) | DeleteGroup(_) => "groups",
            SetMembersOnly(..) | Affiliate(..) | DeleteRoom(_) => "rooms",
            Record(_) | SetRetention(_) | DeleteRetention => "properties",
            _ => return None,
        })
    }

    /// The method and the path of its request. The paths of Hearth's own API begin with `/hearth/v1`.
    pub(super) fn endpoint(&self) -> Option<&'static str> {
        use Operation::*;

        Some(match self {
            CreateUser(..) => "POST /users",
            SetPassword(..) | Rename(..) => "PUT /users/{username}",
            Lock(_) => "POST /lockouts/{username}",
            Unlock(_) => "DELETE /lockouts/{username}",
            Erase(_) => "POST /hearth/v1/users/{username}/erasure",
            DeleteUser(_) | DeleteUserKeepingKeys(_) => "DELETE /users/{username}",
            Grant(..) => "PUT /hearth/v1/users/{username}/rights",
            Revoke(_) => "DELETE /hearth/v1/users/{username}/rights",
            IssueToken(..) | IssueAppPassword(..) => "POST /hearth/v1/users/{username}/logins",
            RevokeTokens(_) => "DELETE /hearth/v1/users/{username}/logins",
            RevokeDevices(_) => "DELETE /hearth/v1/users/{username}/devices",
            SignOut(_, Interface::Api) => "POST /hearth/v1/users/{username}/sign-out",
            ReplacePassword(_, _, Interface::Api) => "PATCH /hearth/v1/users/{username}",

            Befriend(..) => "POST /users/{username}/roster",
            Unsubscribe(..) => "PUT /users/{username}/roster/{rosterJid}",
            Unfriend(..) => "DELETE /users/{username}/roster/{rosterJid}",

            CreateGroup(..) => "POST /groups",
            SetMembers(..) => "PUT /groups/{groupName}",
            Share(..) => "PUT /hearth/v1/groups/{groupName}",
            Join(..) => "POST /users/{username}/groups/{groupName}",
            Leave(..) => "DELETE /users/{username}/groups/{groupName}",
            DeleteGroup(_) => "DELETE /groups/{groupName}",

            CreateRoom(..) | WriteRoom(_, Method::Post, _) => "POST /chatrooms",
            SetMembersOnly(..) | WriteRoom(_, Method::Put, _) => "PUT /chatrooms/{roomName}",
            Affiliate(_, Party::Group(_), _) => {
                "POST /chatrooms/{roomName}/{affiliation}/group/{groupname}"
            }
            Affiliate(..) => "POST /chatrooms/{roomName}/{affiliation}/{jid}",
            Disaffiliate(_, Party::Group(_), _) | LiftLostBan(..) => {
                "DELETE /chatrooms/{roomName}/{affiliation}/group/{groupname}"
            }
            Disaffiliate(..) => "DELETE /chatrooms/{roomName}/{affiliation}/{jid}",
            Invite(..) => "POST /chatrooms/{roomName}/invite/{jid}",
            DeleteRoom(_) => "DELETE /chatrooms/{roomName}",

            AddRule(..) => "POST /hearth/v1/communication-rules",
            EnableRule(..) => "PATCH /hearth/v1/communication-rules/{rule}",
            DeleteRule(_) => "DELETE /hearth/v1/communication-rules/{rule}",

            CreateKey(..) => "POST /hearth/v1/keys",
            EditKey(..) => "PUT /hearth/v1/keys/{name}",
            RotateKey(..) => "POST /hearth/v1/keys/{name}/rotate",
            TakeOverKey(_) => "POST /hearth/v1/keys/{name}/takeover",
            DeleteKey(..) => "DELETE /hearth/v1/keys/{name}",

            CreateWebhook(..) => "POST /hearth/v1/webhooks",
            EditWebhook(_) => "PUT /hearth/v1/webhooks/{webhook}",
            TakeOverWebhook => "POST /hearth/v1/webhooks/{webhook}/takeover",
            DeleteWebhook => "DELETE /hearth/v1/webhooks/{webhook}",

            CreateComponent(_) => "POST /hearth/v1/components",
            SetComponentSecret(_) => "PUT /hearth/v1/components/{component}",
            DeleteComponent => "DELETE /hearth/v1/components/{component}",

            Appoint(_) | GiveRole(..) | Record(_) | SetRetention(_) => "POST /system/properties",
            DeleteRetention => "DELETE /system/properties/{propertyKey}",
            ConfirmRetention => "POST /hearth/v1/cluster/retention/confirmation",
            SendContract(..) | Announce(_) => "POST /hearth/v1/messages",

            Directory(_) => "POST /hearth/v1/directory/renewal",
            Import => "POST /hearth/v1/import",
            Undelete(_) => "POST /hearth/v1/undelete",
            Patch(change) => return change.patch_endpoint(),
            Manifest(_) => "POST /hearth/v1/manifest",
            Careless(_, meant) => return meant.endpoint(),
            Block(..)
            | AffiliateWithNode(..)
            | SignIn(..)
            | SignOut(..)
            | ReplacePassword(..)
            | SetApiSecret(_)
            | Backup
            | ReadCopies
            | WaitDays(_) => return None,
        })
    }
}
