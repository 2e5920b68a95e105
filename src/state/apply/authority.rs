//! Authorisation of commands. It is checked when the log entry is applied, so a caller cannot use
//! permissions that an earlier entry revoked.
//!
//! Routes and pages also check scopes, to fail early. This check additionally prevents privilege
//! escalation: a caller who can change accounts could otherwise take over an administrator's.

use hearth_base::formats::{self, Since};
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_base::scopes::{Area, Scope};
use serde::{Deserialize, Serialize};

use crate::permissions::Permissions;
use crate::{
    Command, Context, FormatRules, Lookup, ReadSet, Refusal, groups, identities, keys, lockouts,
    messages, properties, rooms, sessions, users,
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
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Authority {
    /// An administrator, a user acting on their own account, or the server.
    #[default]
    Full,
    /// The API key with this name.
    Key(String),
    /// An unauthenticated client that registers an account.
    Anonymous,
    /// The delegated administrator with this name.
    #[serde(serialize_with = "Since::<2>::variant")]
    DelegatedAdmin(Localpart),
}

impl Authority {
    /// The lookups that [`Self::check`] needs.
    pub(crate) fn lookups(&self, command: &Command, cx: &Context) -> Vec<Lookup> {
        if *self == Self::Full {
            return Vec::new();
        }
        let mut lookups = Vec::new();
        for name in accounts(cx, command) {
            lookups.extend([is_admin(&name, &cx.domain), Lookup::User(name)]);
        }
        lookups.extend(groups(command).map(|name| Lookup::IsAdminGroup(name.clone())));
        match self {
            Self::Key(caller) => lookups.push(Lookup::Key(caller.clone())),
            Self::DelegatedAdmin(caller) => lookups.extend([
                Lookup::User(caller.clone()),
                Lookup::IsLocked(caller.clone()),
            ]),
            Self::Full | Self::Anonymous => {}
        }
        if let Command::Keys(keys::Command::Rotate { name, .. }) = command {
            lookups.push(Lookup::Key(name.clone()));
        }
        lookups
    }

    /// Checks that this caller may execute the command.
    ///
    /// # Errors
    /// See [`Refusal`].
    pub fn check(&self, command: &Command, reads: &ReadSet, cx: &Context) -> Result<(), Refusal> {
        if *self == Self::Full {
            return Ok(());
        }
        let accounts = accounts(cx, command);
        let is_admin_account = |name| reads.is(&is_admin(name, &cx.domain));
        // Joining the administrators' group makes a user an administrator.
        let makes_admins = |name: &String| reads.is(&Lookup::IsAdminGroup(name.clone()));
        if groups(command).any(makes_admins) {
            return Err(Refusal::AdministratorsOnly);
        }
        if accounts.iter().any(is_admin_account) || is_guarded(command, cx.rules()) {
            return Err(Refusal::AdministratorsOnly);
        }
        let Some(own) = self.permissions(reads, cx)? else {
            return Ok(());
        };
        let needed = scopes(command);
        let has_one = needed.iter().any(|scope| own.allows(*scope));
        if let Some(first) = needed
            .first()
            .filter(|_| cx.rules().checks_scopes() && !has_one)
        {
            return Err(Refusal::LacksScope(*first));
        }
        // A caller who sets a delegated administrator's password can log in as them, bypassing an
        // API key's rate limit.
        let permissions = |name| reads.user(name)?.permissions.as_deref();
        let mut theirs = accounts.iter().filter_map(permissions);
        let escalates = theirs.any(|theirs| own.rate.is_some() || !own.covers(theirs));
        if escalates
            || granted_permissions(command, reads)
                .is_some_and(|permissions| !own.covers(permissions))
        {
            return Err(Refusal::ExceedsOwnPermissions);
        }
        Ok(())
    }

    /// The caller's current permissions. `None` if scopes do not apply: for full authority and for
    /// self-registration.
    fn permissions<'f>(
        &self,
        reads: &'f ReadSet,
        cx: &Context,
    ) -> Result<Option<&'f Permissions>, Refusal> {
        let (permissions, revoked) = match self {
            Self::Full | Self::Anonymous => return Ok(None),
            Self::Key(name) => {
                let key = reads.key(name).filter(|key| !key.is_paused);
                (key.map(|key| &key.permissions), Refusal::KeyRevoked)
            }
            Self::DelegatedAdmin(name) => {
                let user = reads.user(name).filter(|_| !reads.is_locked(name));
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

fn is_admin(name: &Localpart, domain: &Domain) -> Lookup {
    Lookup::IsAdmin(BareJid::new(Some(name), domain))
}

/// The scopes that allow a command; any one of them is enough. Empty if it needs none.
fn scopes(command: &Command) -> Vec<Scope> {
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
        Command::LoginTokens(_) => Area::Logins,
        Command::Users(users::Command::Entrust(_)) | Command::Keys(_) => Area::Keys,
        Command::Users(_)
        | Command::Identities(_)
        | Command::Cleanups(_)
        | Command::Vcards(_)
        | Command::Private(_)
        | Command::Files(_) => Area::Users,
        Command::Groups(_) => Area::Groups,
        Command::Rosters(_) | Command::Blocks(_) => Area::Rosters,
        Command::Services(_) | Command::Rooms(_) => Area::Rooms,
        Command::Messages(messages::Command::Push(_)) => Area::Sessions,
        Command::Sessions(Broadcast(_) | Announce(_)) | Command::Messages(_) => Area::Messages,
        Command::Sessions(_) | Command::Devices(_) => Area::Sessions,
        Command::Properties(_) => Area::Properties,
        Command::Nodes(_) | Command::Changes(_) | Command::Certificates(_) => Area::Cluster,
        Command::PubSub(_) => Area::PubSub,
        Command::Components(_) => Area::Components,
        Command::Federation(_) => Area::Federation,
        // An audit note records something done outside the Raft log. A login or a webhook belongs
        // to the caller. The lines of a job are checked one by one.
        Command::Audit(_) | Command::Logins(_) | Command::Webhooks(_) | Command::Jobs(_) => {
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
        Command::Users(users::Command::Entrust(trust)) => {
            cx.username(&trust.jid).into_iter().collect()
        }
        Command::Users(
            users::Command::Update { username: name, .. }
            | users::Command::Delete(name)
            | users::Command::Strengthen(users::HashUpgrade { username: name, .. }),
        )
        | Command::Identities(identities::Command::Unbind(name))
        | Command::Lockouts(lockouts::Command::Lock(name) | lockouts::Command::Unlock(name)) => {
            vec![name.clone()]
        }
        Command::LoginTokens(command) => vec![command.user().clone()],
        Command::Messages(messages::Command::Post(post)) => post.sender(cx).into_iter().collect(),
        _ => Vec::new(),
    }
}

/// The groups that a command names.
fn groups(command: &Command) -> impl Iterator<Item = &String> {
    use groups::Command::{Create, Delete, Join, JoinOnly, Leave, Update};
    let named = match command {
        Command::Groups(Create { name, .. } | Update { name, .. } | Delete(name)) => {
            std::slice::from_ref(name)
        }
        Command::Groups(Join { groups, .. } | JoinOnly { groups, .. } | Leave { groups, .. }) => {
            groups
        }
        _ => &[],
    };
    named.iter()
}

fn is_guarded(command: &Command, rules: FormatRules) -> bool {
    use properties::Command::{Appoint, Delete, Edit, Seed, Set, Update};
    let command = match command {
        Command::Properties(command) => command,
        Command::Certificates(_) => return true,
        // Nodes fetch the signing keys from the issuer that such a key names.
        Command::Keys(keys::Command::CreateForJwt(_)) => return true,
        Command::Identities(command) => return !matches!(command, identities::Command::Unbind(_)),
        // `Put` can set any account's password.
        command => return matches!(command, Command::Users(users::Command::Put(_))),
    };
    match command {
        Set { key, .. } | Update { key, .. } => {
            let key = properties::canonical_key(key);
            guarded(rules).any(|guarded| is_below(key, guarded))
        }
        // Deleting a property also deletes everything below it.
        Delete { key, .. } => {
            guarded(rules).any(|guarded| is_below(key, guarded) || is_below(guarded, key))
        }
        Edit(edits) => edits
            .iter()
            .any(|edit| guarded(rules).any(|guarded| is_below(&edit.key, guarded))),
        Seed(_) | Appoint(_) => true,
    }
}

fn guarded(rules: FormatRules) -> impl Iterator<Item = &'static str> {
    let directory = GUARDED_DIRECTORY
        .into_iter()
        .filter(move |_| rules.guards_directory_properties());
    let security = GUARDED_SECURITY
        .into_iter()
        .filter(move |_| rules.guards_security_properties());
    GUARDED.into_iter().chain(directory).chain(security)
}

/// Whether only administrators can change this property.
pub fn is_guarded_property(key: &str) -> bool {
    guarded(FormatRules::of(formats::NEWEST)).any(|guarded| is_below(key, guarded))
}

/// Whether `key` equals `other` or is below it.
fn is_below(key: &str, other: &str) -> bool {
    let rest = key.strip_prefix(other);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// The permissions that the command grants or gives access to.
fn granted_permissions<'c>(command: &'c Command, reads: &'c ReadSet) -> Option<&'c Permissions> {
    match command {
        Command::Users(users::Command::Entrust(trust)) => trust.permissions.as_ref(),
        Command::Keys(
            keys::Command::Create { permissions, .. } | keys::Command::Update { permissions, .. },
        ) => Some(permissions),
        // The caller who rotates a key learns its secret.
        Command::Keys(keys::Command::Rotate { name, .. }) => {
            reads.key(name).map(|key| &key.permissions)
        }
        _ => None,
    }
}
