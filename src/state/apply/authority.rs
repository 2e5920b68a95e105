//! Authorisation of commands. It is checked when the log entry is applied, so a caller cannot use
//! permissions that an earlier entry revoked.
//!
//! Routes and pages also check scopes, to fail early. This check additionally prevents privilege
//! escalation: a caller who can change accounts could otherwise take over an administrator's.

use std::sync::Arc;

use hearth_base::formats::{self, Since};
use hearth_base::jid::Localpart;
use hearth_base::scopes::{Area, Scope};
use serde::{Deserialize, Serialize};

use crate::issuer::{Issuer, Provenance};
use crate::permissions::Permissions;
use crate::{
    Command, Context, FormatRules, Refusal, State, devices, files, groups, identities, keys,
    lockouts, messages, properties, rooms, sessions, users, webhooks,
};

/// Properties that control API access or protect passwords, including all keys below them. Only
/// administrators may change them.
const GUARDED: [&str; 5] = [
    properties::ADMINS,
    "adminConsole",
    "plugin.restapi",
    "plugin.userservice",
    "sasl.scram-sha-1.server-secret",
];

/// Also guarded from format 2 on. A caller who can set the LDAP server can capture everyone's
/// password.
const GUARDED_DIRECTORY: [&str; 2] = ["ldap", properties::ADMIN_GROUP];

/// Also guarded from format 3 on: authentication, self-registration, audit log retention, the
/// lists that grant administrative permissions in a service, and what other servers may learn.
const GUARDED_SECURITY: [&str; 12] = [
    properties::OIDC,
    properties::GUESTS_ENABLED,
    "sasl",
    "user.credentials",
    "register.inband",
    "register.password",
    "securityAudit",
    "xmpp.muc.sysadmin",
    "xmpp.pubsub.sysadmin",
    "xmpp.server.permission",
    "xmpp.push.includeSender",
    "xmpp.push.includeBody",
];

/// On whose behalf a command is proposed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Authority {
    /// The holder of the shared secret or the local socket, a user acting on their own account, or the
    /// server. Before format 4, also an administrator.
    #[default]
    Full,
    /// The API key with this name.
    Key(String),
    /// An unauthenticated client that registers an account.
    Anonymous,
    /// The delegated or [limited](crate::permissions) administrator with this name.
    #[serde(serialize_with = "Since::<2>::variant")]
    DelegatedAdmin(Localpart),
    /// The administrator with this name, whose role has no limits.
    #[serde(serialize_with = "Since::<4>::variant")]
    Administrator(Localpart),
    /// An account or an API key that was deleted. It may do nothing.
    #[serde(serialize_with = "Since::<4>::unit")]
    Deleted,
}

impl Authority {
    /// Whether nothing limits this caller: no scopes, no expiry and no addresses.
    pub fn is_administrator(&self) -> bool {
        matches!(self, Self::Full | Self::Administrator(_))
    }

    /// The account of an administrator or a delegated administrator.
    pub fn account(&self) -> Option<&Localpart> {
        match self {
            Self::Administrator(name) | Self::DelegatedAdmin(name) => Some(name),
            _ => None,
        }
    }

    /// What a key or a login token records if this caller issues it. `name` is the caller's name in the
    /// audit log.
    pub(crate) fn provenance(&self, name: &str, state: &State) -> Provenance {
        let keys = match self {
            Self::Key(own) => state.keys.get(own).map(|key| key.issuing_keys_with(own)),
            _ => None,
        };
        Provenance {
            issuer: Issuer {
                name: name.to_owned(),
                authority: self.clone(),
            },
            keys: keys.unwrap_or_default(),
        }
    }

    /// Checks that this caller may execute the command.
    ///
    /// # Errors
    /// See [`Refusal`].
    pub fn check(&self, command: &Command, state: &State, cx: &Context) -> Result<(), Refusal> {
        match self {
            Self::Full => return Ok(()),
            Self::Deleted => return Err(Refusal::KeyRevoked),
            Self::Administrator(name) => {
                let is_active = state.users.contains(name) && !state.lockouts.contains(name);
                let has_role = is_active && state.properties.is_admin(name, &cx.domain);
                return has_role.then_some(()).ok_or(Refusal::AdministratorRevoked);
            }
            Self::Key(_) | Self::DelegatedAdmin(_) | Self::Anonymous => {}
        }

        let accounts = accounts(cx, command);
        self.check_role(command, &accounts, state, cx)?;
        let Some(own) = self.permissions(state, cx)? else {
            return Ok(());
        };

        let needed = scopes(command, cx.rules());
        check_scopes(own, &needed, cx.rules())?;
        check_account_limit(own, command, &needed, &accounts, state, cx)?;
        check_escalation(own, command, &accounts, state, cx)
    }

    /// Refuses what no scope allows. A limited administrator is refused only what controls access,
    /// because they could otherwise lift their own limits.
    fn check_role(
        &self,
        command: &Command,
        accounts: &[Localpart],
        state: &State,
        cx: &Context,
    ) -> Result<(), Refusal> {
        let is_admin_account = |name| state.properties.is_admin(name, &cx.domain);
        // Joining the administrators' group makes a user an administrator.
        let makes_admins = |name: &String| state.properties.is_admin_group(name);
        let controls_access = groups(command).any(makes_admins)
            || accounts.iter().any(is_admin_account)
            || is_guarded(command, cx.rules());

        if self.is_limited_admin(state, cx) {
            return match controls_access {
                true => Err(Refusal::AdministratorLimited),
                false => Ok(()),
            };
        }

        let removes_retained_files = can_remove_files(command, cx.rules()) && state.has_retention();
        match controls_access || removes_retained_files || needs_administrator(command) {
            true => Err(Refusal::AdministratorsOnly),
            false => Ok(()),
        }
    }

    /// Whether the caller has that role. It may have expired.
    fn is_limited_admin(&self, state: &State, cx: &Context) -> bool {
        let Self::DelegatedAdmin(name) = self else {
            return false;
        };

        let permissions = state
            .users
            .get(name)
            .and_then(|user| user.permissions.as_deref());
        cx.rules().limits_administrators() && permissions.is_some_and(|own| own.administrator)
    }

    /// The caller's current permissions. `None` if scopes do not apply: for full authority and for
    /// self-registration.
    fn permissions<'s>(
        &self,
        state: &'s State,
        cx: &Context,
    ) -> Result<Option<&'s Permissions>, Refusal> {
        let (permissions, revoked) = match self {
            Self::Full | Self::Administrator(_) | Self::Anonymous => return Ok(None),
            Self::Deleted => (None, Refusal::KeyRevoked),
            Self::Key(name) => {
                let key = state.keys.get(name).filter(|key| !key.is_paused);
                (key.map(|key| &key.permissions), Refusal::KeyRevoked)
            }
            Self::DelegatedAdmin(name) => {
                let user = state
                    .users
                    .get(name)
                    .filter(|_| !state.lockouts.contains(name));
                (
                    user.and_then(|user| user.permissions.as_deref()),
                    Refusal::DelegationRevoked,
                )
            }
        };

        let permissions = permissions.filter(|permissions| !permissions.is_expired(cx.at));
        permissions.map(Some).ok_or(revoked)
    }
}

/// Checks that the caller has one of the `needed` scopes, if there are any.
fn check_scopes(own: &Permissions, needed: &[Scope], rules: FormatRules) -> Result<(), Refusal> {
    let has_one = needed.iter().any(|scope| own.allows(*scope));
    match needed.first() {
        Some(first) if rules.checks_scopes() && !has_one => Err(Refusal::LacksScope(*first)),
        _ => Ok(()),
    }
}

/// A key that is limited to one account may use its scopes only to chat as that account.
fn check_account_limit(
    own: &Permissions,
    command: &Command,
    needed: &[Scope],
    accounts: &[Localpart],
    state: &State,
    cx: &Context,
) -> Result<(), Refusal> {
    let Some(account) = &own.account else {
        return Ok(());
    };

    let chats_as_account =
        only_chats(command, cx.rules()) && accounts == std::slice::from_ref(account);
    if !needed.is_empty() && !chats_as_account {
        return Err(Refusal::LimitedToAccount);
    }

    if cx.rules().checks_room_access_of_keys()
        && let Command::Messages(messages::Command::Post(post)) = command
        && let messages::Recipient::Room(to) = &post.to
    {
        to.check_account_key(cx, &post.from, state)?;
    }
    Ok(())
}

/// Refuses to change an account or a key with permissions that the caller lacks, or to grant those.
fn check_escalation(
    own: &Permissions,
    command: &Command,
    accounts: &[Localpart],
    state: &State,
    cx: &Context,
) -> Result<(), Refusal> {
    // A caller who sets a delegated administrator's password can log in as them, bypassing an
    // API key's rate limit.
    let permissions_of = |name: &Localpart| state.users.get(name)?.permissions.as_deref();
    let changes_stronger_account = accounts
        .iter()
        .filter_map(permissions_of)
        .filter(|theirs| theirs.protects_account(cx.at))
        // An administrator has privileges in XMPP too, so chatting as one is not harmless.
        .filter(|theirs| theirs.administrator || !only_chats(command, cx.rules()))
        .any(|theirs| own.rate.is_some() || !own.covers(theirs));

    let mut changed_or_granted = changed_keys(command, &state.keys, cx.rules())
        .into_iter()
        .map(|key| &key.permissions)
        .chain(granted_permissions(command));

    if changes_stronger_account || changed_or_granted.any(|permissions| !own.covers(permissions)) {
        return Err(Refusal::ExceedsOwnPermissions);
    }
    Ok(())
}

/// The scopes that allow a command; any one of them is enough. Empty if it needs none.
fn scopes(command: &Command, rules: FormatRules) -> Vec<Scope> {
    use sessions::Command::{Announce, Broadcast};
    let write = |area| Scope { area, writes: true };
    let area = match command {
        // Erasing a user's data starts by locking the account.
        Command::Users(users::Command::Delete(_)) | Command::Lockouts(_) => {
            return [Area::Users, Area::Privacy].map(write).into();
        }
        Command::Rooms(rooms::Command::SetRole { .. }) => {
            return [Area::Rooms, Area::Chat].map(write).into();
        }
        Command::Messages(messages::Command::Post(_) | messages::Command::Remove(_)) => Area::Chat,
        Command::Files(files::Command::Add(_)) if rules.uploads_through_api() => Area::Chat,
        Command::LoginTokens(_) => Area::Logins,
        Command::Users(users::Command::SetDelegation(_)) | Command::Keys(_) => Area::Keys,
        Command::Users(_)
        | Command::Identities(_)
        | Command::Cleanups(_)
        | Command::Undeletions(_)
        | Command::Vcards(_)
        | Command::Private(_)
        | Command::Files(_) => Area::Users,
        Command::Groups(_) | Command::CommunicationRules(_) => Area::Groups,
        Command::Rosters(_) | Command::Blocks(_) => Area::Rosters,
        Command::Services(_) | Command::Rooms(_) | Command::SharedBookmarks(_) => Area::Rooms,
        Command::Messages(messages::Command::Push(_)) => Area::Sessions,
        Command::Messages(messages::Command::ReleaseRetention(_)) => Area::Cluster,
        Command::Sessions(Broadcast(_) | Announce(_)) | Command::Messages(_) => Area::Messages,
        Command::Sessions(_) | Command::Devices(_) => Area::Sessions,
        Command::Properties(_) => Area::Properties,
        Command::Nodes(_)
        | Command::Changes(_)
        | Command::Certificates(_)
        | Command::KnownNetworks(_) => Area::Cluster,
        Command::PubSub(_) => Area::PubSub,
        Command::Components(_) => Area::Components,
        Command::Federation(_) => Area::Federation,
        // An audit note records something done outside the Raft log. A login or a webhook belongs
        // to the caller. The lines of a job and the commands of a change are checked one by one.
        Command::Audit(_)
        | Command::Logins(_)
        | Command::Webhooks(_)
        | Command::Jobs(_)
        | Command::Atomic(_) => {
            return Vec::new();
        }
    };
    vec![write(area)]
}

/// The accounts whose password, name, lockout, identity or permissions the command changes, or in
/// whose name it writes.
fn accounts(cx: &Context, command: &Command) -> Vec<Localpart> {
    match command {
        Command::Users(users::Command::Create(new)) => {
            new.iter().map(|user| user.username.clone()).collect()
        }
        Command::Users(users::Command::Rename { from, to, .. }) => vec![from.clone(), to.clone()],
        Command::Users(users::Command::SetDelegation(delegation)) => {
            cx.username(&delegation.jid).into_iter().collect()
        }
        Command::Users(
            users::Command::Update { username: name, .. }
            | users::Command::Delete(name)
            | users::Command::DeleteKeepingKeys(name)
            | users::Command::UpgradeHash(users::HashUpgrade { username: name, .. }),
        )
        | Command::Devices(devices::Command::SignOut(name))
        | Command::Identities(identities::Command::Unbind(name))
        | Command::Lockouts(lockouts::Command::Lock(name) | lockouts::Command::Unlock(name)) => {
            vec![name.clone()]
        }
        Command::LoginTokens(command) => vec![command.user().clone()],
        Command::Messages(messages::Command::Post(post)) => post.sender(cx).into_iter().collect(),
        Command::Files(files::Command::Add(upload)) if cx.rules().uploads_through_api() => {
            upload.file.owner.user().cloned().into_iter().collect()
        }
        _ => Vec::new(),
    }
}

/// The groups that a command names.
fn groups(command: &Command) -> impl Iterator<Item = &String> {
    use groups::Command::{Create, Delete, Join, Leave, Patch, Rename, SetMemberships, Update};
    let named = match command {
        Command::Groups(Create { name, .. } | Update { name, .. } | Delete(name)) => {
            std::slice::from_ref(name)
        }
        Command::Groups(Patch(patch)) => std::slice::from_ref(&patch.name),
        Command::Groups(Rename(names)) => names,
        Command::Groups(
            Join { groups, .. } | SetMemberships { groups, .. } | Leave { groups, .. },
        ) => groups,
        _ => &[],
    };
    named.iter()
}

/// Whether the command needs an administrator, who may be a limited one.
fn needs_administrator(command: &Command) -> bool {
    matches!(
        command,
        Command::Certificates(_)
            | Command::CommunicationRules(_)
            | Command::Nodes(
                crate::nodes::Command::SetRetention(_) | crate::nodes::Command::ConfirmTime
            )
            | Command::Messages(messages::Command::ReleaseRetention(_))
    )
}

/// Whether the command needs an administrator without limits.
fn is_guarded(command: &Command, rules: FormatRules) -> bool {
    let command = match command {
        Command::Properties(command) => command,
        Command::Undeletions(_)
        | Command::Users(users::Command::DeleteKeepingKeys(_))
        | Command::Keys(keys::Command::TakeOver(_))
        | Command::Webhooks(
            webhooks::Command::TakeOver(_) | webhooks::Command::TakeOverWithin(_),
        ) => {
            return true;
        }
        // Nodes fetch the signing keys from the issuer that such a key names.
        Command::Keys(keys::Command::CreateForJwt(_)) => return true,
        Command::Identities(command) => return !matches!(command, identities::Command::Unbind(_)),
        // `Import` can set any account's password.
        command => return matches!(command, Command::Users(users::Command::Import(_))),
    };
    guarded(rules).any(|guarded| can_change(command, guarded))
}

fn can_remove_files(command: &Command, rules: FormatRules) -> bool {
    rules.guards_attachments()
        && match command {
            Command::Properties(command) => can_change(command, properties::UPLOAD_DAYS),
            command => matches!(
                command,
                Command::Files(files::Command::Remove(_) | files::Command::Delete(_))
            ),
        }
}

/// Whether the command can change this property, or one below it.
fn can_change(command: &properties::Command, property: &str) -> bool {
    use properties::Command::{Delete, Edit, Patch, Seed, Set, SetAdminRole, Update};
    match command {
        Set { key, .. } | Update { key, .. } => is_below(properties::canonical_key(key), property),
        // Deleting a property also deletes everything below it.
        Delete { key, .. } => is_below(key, property) || is_below(property, key),
        Edit(edits) => edits.iter().any(|edit| is_below(&edit.key, property)),
        Patch(values) => values.iter().any(|(key, _)| is_below(key, property)),
        Seed(_) | SetAdminRole(_) => true,
    }
}

fn guarded(rules: FormatRules) -> impl Iterator<Item = &'static str> {
    let directory = GUARDED_DIRECTORY
        .into_iter()
        .filter(move |_| rules.guards_directory_properties());
    let security = GUARDED_SECURITY
        .into_iter()
        .filter(move |_| rules.guards_security_properties());
    let archiving = properties::ARCHIVING_POLICY
        .into_iter()
        .filter(move |_| rules.has_archiving_policy());
    GUARDED
        .into_iter()
        .chain(directory)
        .chain(security)
        .chain(archiving)
        .chain(rules.has_recording().then_some(properties::RECORD_ALL))
}

/// Whether only administrators without limits can change this property.
pub fn is_guarded_property(key: &str) -> bool {
    guarded(FormatRules::of(formats::NEWEST)).any(|guarded| is_below(key, guarded))
}

/// Whether `key` equals `other` or is below it.
fn is_below(key: &str, other: &str) -> bool {
    let rest = key.strip_prefix(other);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Whether the command acts as a user in chats only, which gives none of their administrative permissions.
fn only_chats(command: &Command, rules: FormatRules) -> bool {
    let is_chat = matches!(
        command,
        Command::LoginTokens(_)
            | Command::Messages(messages::Command::Post(_))
            | Command::Files(files::Command::Add(_))
    );
    is_chat && rules.treats_delegated_admins_as_chat_users()
}

/// The permissions that the command grants.
fn granted_permissions(command: &Command) -> Option<&Permissions> {
    match command {
        Command::Users(users::Command::SetDelegation(delegation)) => {
            delegation.permissions.as_ref()
        }
        Command::Keys(
            keys::Command::Create { permissions, .. } | keys::Command::Update { permissions, .. },
        ) => Some(permissions),
        _ => None,
    }
}

/// The existing API keys whose permissions the caller must have.
fn changed_keys<'k>(
    command: &'k Command,
    all: &'k keys::Keys,
    rules: FormatRules,
) -> Vec<&'k Arc<keys::Key>> {
    use keys::Command::{Delete, DeleteKeepingKeys, DeleteWithIssued, Rotate, Update};
    match command {
        Command::Keys(Rotate { name, .. } | DeleteKeepingKeys(name)) => {
            Vec::from_iter(all.get(name))
        }
        Command::Keys(Update { name, .. } | Delete(name)) if rules.protects_stronger_keys() => {
            Vec::from_iter(all.get(name))
        }
        Command::Keys(DeleteWithIssued(name)) => {
            all.with_issued(name).map(|(_, key)| key).collect()
        }
        _ => Vec::new(),
    }
}
