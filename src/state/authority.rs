//! What the caller of a command is allowed to do. The log decides it, so nobody uses rights that
//! were taken away before.
//!
//! Routes and pages check scopes, too, to answer sooner. This also closes the ways around them: who
//! can change accounts could give himself that of an administrator.

use serde::{Deserialize, Serialize};

use super::rights::Rights;
use super::{
    Command, Context, Facts, Question, Refusal, groups, keys, lockouts, properties, sessions, users,
};
use crate::base::formats::{self, Since};
use crate::base::jid::{BareJid, Domain, Localpart};
use crate::base::scopes::{Area, Scope};

/// Properties that decide who can call the API, or that protect passwords. Those below them do so,
/// too.
const GUARDED: [&str; 5] = [
    properties::ADMINS,
    "adminConsole",
    "plugin.restapi",
    "plugin.userservice",
    "sasl.scram-sha-1.server-secret",
];

/// The same from format 2 on. Whoever names the directory gets everybody's password.
const GUARDED_LATER: [&str; 2] = ["ldap", properties::ADMIN_GROUP];

/// The same from format 3 on: authentication, self-registration, audit log retention, and the lists
/// that grant administrative rights in a service.
const GUARDED_SINCE_3: [&str; 7] = [
    "sasl",
    "user.credentials",
    "register.inband",
    "register.password",
    "securityAudit",
    "xmpp.muc.sysadmin",
    "xmpp.pubsub.sysadmin",
];

/// On whose behalf a command is proposed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Authority {
    /// An administrator, a user for himself, or the server.
    #[default]
    Full,
    /// The API key of this name.
    Key(String),
    /// Somebody who wants an account.
    Stranger,
    /// The assistant of this name.
    #[serde(serialize_with = "Since::<2>::variant")]
    Assistant(Localpart),
}

impl Authority {
    /// What must be known to decide.
    pub fn questions(&self, command: &Command, domain: &Domain) -> Vec<Question> {
        if *self == Self::Full {
            return Vec::new();
        }
        let mut questions = Vec::new();
        for name in accounts(command) {
            questions.extend([is_admin(&name, domain), Question::User(name)]);
        }
        questions.extend(groups(command).map(|name| Question::IsAdminGroup(name.clone())));
        match self {
            Self::Key(caller) => questions.push(Question::Key(caller.clone())),
            Self::Assistant(caller) => questions.extend([
                Question::User(caller.clone()),
                Question::IsLocked(caller.clone()),
            ]),
            Self::Full | Self::Stranger => {}
        }
        if let Command::Keys(keys::Command::Rotate { name, .. }) = command {
            questions.push(Question::Key(name.clone()));
        }
        questions
    }

    /// Why the command is refused to this caller.
    ///
    /// # Errors
    /// See [`Refusal`].
    pub fn check(&self, command: &Command, facts: &Facts, cx: &Context) -> Result<(), Refusal> {
        if *self == Self::Full {
            return Ok(());
        }
        let accounts = accounts(command);
        let is_admins = |name| facts.is(&is_admin(name, &cx.domain));
        // Who joins the group of administrators is one.
        let makes_admins = |name: &String| facts.is(&Question::IsAdminGroup(name.clone()));
        if groups(command).any(makes_admins) {
            return Err(Refusal::AdministratorsOnly);
        }
        if accounts.iter().any(is_admins) || is_guarded(command, cx.format) {
            return Err(Refusal::AdministratorsOnly);
        }
        let Some(own) = self.rights(facts, cx)? else {
            return Ok(());
        };
        let needed = scopes(command);
        let has_one = needed.iter().any(|scope| own.allow(*scope));
        if let Some(first) = needed.first().filter(|_| cx.format >= 2 && !has_one) {
            return Err(Refusal::LacksScope(*first));
        }
        // Who sets the password of an assistant can log in as him, without the rate of a key.
        let rights = |name| facts.user(name)?.rights.as_deref();
        let mut theirs = accounts.iter().filter_map(rights);
        let is_below = theirs.any(|theirs| own.rate.is_some() || !own.cover(theirs));
        if is_below || given(command, facts).is_some_and(|rights| !own.cover(rights)) {
            return Err(Refusal::BeyondRights);
        }
        Ok(())
    }

    /// What the caller can do now. There is nothing for a stranger, who only wants an account.
    fn rights<'f>(&self, facts: &'f Facts, cx: &Context) -> Result<Option<&'f Rights>, Refusal> {
        let (rights, gone) = match self {
            Self::Full | Self::Stranger => return Ok(None),
            Self::Key(name) => {
                let key = facts.key(name).filter(|key| !key.is_paused);
                (key.map(|key| &key.rights), Refusal::KeyRevoked)
            }
            Self::Assistant(name) => {
                let user = facts.user(name).filter(|_| !facts.is_locked(name));
                (
                    user.and_then(|user| user.rights.as_deref()),
                    Refusal::NoAssistant,
                )
            }
        };
        let rights = rights.filter(|rights| !rights.are_over(cx.at));
        rights.map(Some).ok_or(gone)
    }
}

fn is_admin(name: &Localpart, domain: &Domain) -> Question {
    Question::IsAdmin(BareJid::new(Some(name), domain))
}

/// The scopes of which a command needs one. Without any it is for everybody.
fn scopes(command: &Command) -> Vec<Scope> {
    use sessions::Command::{Announce, Broadcast};
    let write = |area| Scope { area, writes: true };
    let area = match command {
        // Who erases a person locks the account first.
        Command::Users(users::Command::Delete(_)) | Command::Lockouts(_) => {
            return [Area::Users, Area::Privacy].map(write).into();
        }
        Command::Users(users::Command::Entrust(_)) | Command::Keys(_) => Area::Keys,
        Command::Users(_)
        | Command::Cleanups(_)
        | Command::Vcards(_)
        | Command::Private(_)
        | Command::Files(_) => Area::Users,
        Command::Groups(_) => Area::Groups,
        Command::Rosters(_) | Command::Blocks(_) => Area::Rosters,
        Command::Services(_) | Command::Rooms(_) => Area::Rooms,
        Command::Sessions(Broadcast(_) | Announce(_)) | Command::Messages(_) => Area::Messages,
        Command::Sessions(_) | Command::Devices(_) => Area::Sessions,
        Command::Properties(_) => Area::Properties,
        Command::Nodes(_) | Command::Changes(_) => Area::Cluster,
        Command::PubSub(_) => Area::PubSub,
        // A note tells what was done without the log. A login or a webhook is that of the caller
        // himself. The lines of a job are checked one by one.
        Command::Audit(_) | Command::Logins(_) | Command::Webhooks(_) | Command::Jobs(_) => {
            return Vec::new();
        }
    };
    vec![write(area)]
}

/// The accounts whose password, name, lock or rights the command changes.
fn accounts(command: &Command) -> Vec<Localpart> {
    match command {
        Command::Users(users::Command::Create(new)) => {
            new.iter().map(|user| user.username.clone()).collect()
        }
        Command::Users(users::Command::Rename { from, to, .. }) => vec![from.clone(), to.clone()],
        Command::Users(users::Command::Entrust(trust)) => {
            trust.jid.localpart().into_iter().collect()
        }
        Command::Users(
            users::Command::Update { username: name, .. }
            | users::Command::Delete(name)
            | users::Command::Strengthen(users::Strengthening { username: name, .. }),
        )
        | Command::Lockouts(lockouts::Command::Lock(name) | lockouts::Command::Unlock(name)) => {
            vec![name.clone()]
        }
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

fn is_guarded(command: &Command, format: u8) -> bool {
    use properties::Command::{Appoint, Delete, Seed, Set, Update};
    let command = match command {
        Command::Properties(command) => command,
        // It may bring anybody's password.
        command => return matches!(command, Command::Users(users::Command::Put(_))),
    };
    match command {
        Set { key, .. } | Update { key, .. } => {
            let key = properties::canonical_key(key);
            guarded(format).any(|guarded| is_below(key, guarded))
        }
        // Everything below it goes, too.
        Delete { key, .. } => {
            guarded(format).any(|guarded| is_below(key, guarded) || is_below(guarded, key))
        }
        Seed(_) | Appoint(_) => true,
    }
}

fn guarded(format: u8) -> impl Iterator<Item = &'static str> {
    let later = GUARDED_LATER.into_iter().filter(move |_| format >= 2);
    let since_3 = GUARDED_SINCE_3.into_iter().filter(move |_| format >= 3);
    GUARDED.into_iter().chain(later).chain(since_3)
}

/// Whether only administrators can change this property.
pub fn is_guarded_property(key: &str) -> bool {
    guarded(formats::NEWEST).any(|guarded| is_below(key, guarded))
}

/// Whether a key is the other one, or below it.
fn is_below(key: &str, other: &str) -> bool {
    let rest = key.strip_prefix(other);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// The rights that somebody has after the command.
fn given<'c>(command: &'c Command, facts: &'c Facts) -> Option<&'c Rights> {
    match command {
        Command::Users(users::Command::Entrust(trust)) => trust.rights.as_ref(),
        Command::Keys(
            keys::Command::Create { rights, .. } | keys::Command::Update { rights, .. },
        ) => Some(rights),
        // Who rotates a key learns its secret.
        Command::Keys(keys::Command::Rotate { name, .. }) => facts.key(name).map(|key| &key.rights),
        _ => None,
    }
}
