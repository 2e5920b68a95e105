//! Parses the names by which API clients refer to rooms, users and groups.

use std::fmt;
use std::sync::Arc;

use hearth_base::groupjid;
use hearth_base::jid::{BareJid, Domain, Jid, Localpart};
use hearth_base::userref::{listed_name, local_user};
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::{Address, BareName, Room, UserOrGroup};
use hearth_state::services::domain_of;
use hearth_state::{Refusal, State, quote};

use crate::Invalid;
use crate::common::group_names;
use crate::common::names::Named;
use crate::common::properties::FEDERATION_IS_OPEN;

/// A room identified by its service name and room name. If either is invalid, the room does not
/// exist.
#[derive(Clone, Debug)]
pub struct NamedRoom<'a> {
    service: &'a str,
    room: &'a str,
    domain: Option<Domain>,
    localpart: Option<Localpart>,
}

impl<'a> NamedRoom<'a> {
    pub fn new(service: &'a str, room: &'a str, server: &Domain) -> Self {
        Self {
            service,
            room,
            domain: domain_of(service, server),
            localpart: Localpart::parse(room).ok(),
        }
    }

    /// The name as responses show it: in canonical form, if it is valid.
    pub fn display_name(&self) -> &str {
        self.localpart.as_deref().unwrap_or(self.room)
    }

    pub fn is_valid(&self) -> bool {
        self.localpart.is_some()
    }

    pub fn address(&self) -> Option<Address> {
        Some(Address {
            service: self.domain.clone()?,
            room: self.localpart.clone()?,
        })
    }

    /// The room and its address.
    ///
    /// # Errors
    /// [`Refusal::ServiceNotFound`], or else [`Refusal::RoomNotFound`].
    pub fn find<'s>(&self, state: &'s State) -> Result<(Address, &'s Arc<Room>), Refusal> {
        let has_service = |domain: &&Domain| state.services.get(domain).is_some();
        if self.domain.as_ref().filter(has_service).is_none() {
            return Err(Refusal::ServiceNotFound(self.service.to_owned()));
        }
        let found = self.address().and_then(|address| {
            let room = state.rooms.get(&address.service, &address.room)?;
            Some((address, room))
        });
        found.ok_or_else(|| Refusal::RoomNotFound(self.display_name().to_owned()))
    }
}

/// A user or group as named by an API client.
#[derive(Clone, Copy, Debug)]
pub enum AffiliateName<'a> {
    /// A JID, a group or a username.
    Any(&'a str),
    Group(&'a str),
    /// What a person has typed, after the [resolver](crate::common::names) has read it.
    Resolved(&'a Named),
}

/// What a request does with the names that it has for one affiliation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListEdit {
    Add,
    Replace,
    Remove,
}

/// The list of a room that a request edits.
#[derive(Clone, Copy, Debug)]
pub struct EditedList<'a> {
    pub room: &'a Address,
    pub affiliation: Affiliation,
    pub edit: ListEdit,
}

impl AffiliateName<'_> {
    pub(super) fn parse(self, server: &Domain) -> Result<UserOrGroup, Invalid> {
        match self {
            Self::Any(text) => parse(text, |name| local_user(name, server).ok()),
            Self::Group(name) => Ok(UserOrGroup::Group(name.to_owned())),
            Self::Resolved(named) => Ok(match named.affiliate(server) {
                Affiliate::User(jid) => UserOrGroup::Jid(jid.into()),
                Affiliate::Group(name) => UserOrGroup::Group(name),
            }),
        }
    }

    /// What the name stands for in an affiliation with this room, or without one in an invitation. `None` if it is invalid.
    pub fn reading(
        self,
        state: &State,
        server: &Domain,
        list: Option<EditedList>,
    ) -> Option<Named> {
        let parsed = match list {
            Some(list) => self.parse_affiliate(state, server, list),
            None => self.parse(server),
        };
        let affiliate = parsed.ok()?.meaning(state, None);
        Some(Named::of_affiliate(&affiliate, server))
    }

    /// Like [`Self::parse`], for a list that has both users and groups. Usernames can have dots too, so a new name is a
    /// domain only if no account has it, and it ends with a dot or is known to this server. While any server may federate,
    /// so is a name that is banned.
    pub(super) fn parse_affiliate(
        self,
        state: &State,
        server: &Domain,
        list: EditedList,
    ) -> Result<UserOrGroup, Invalid> {
        let parsed = self.parse(server)?;
        let (name, user) = match &parsed {
            UserOrGroup::Either(name, user) => (name, user.as_ref()),
            UserOrGroup::Group(name) => return existing_group(name, list.affiliation, state),
            _ => return Ok(parsed),
        };

        let room = state.rooms.get(&list.room.service, &list.room.room);
        let stored = |jid: &BareJid| room?.affiliations.of(&Affiliate::User(jid.clone()));
        let is_in_list = |jid: &BareJid| stored(jid) == Some(list.affiliation);
        let is_ban = list.affiliation == Affiliation::Outcast;

        // Clients write back the domains that they have read. A further ban, though, must not pass for one that exists.
        let prefers_stored_domain = match list.edit {
            ListEdit::Replace => true,
            ListEdit::Add => !is_ban,
            ListEdit::Remove => !user.is_some_and(is_in_list),
        };
        let domain = BareJid::parse(name).ok().filter(|jid| !jid.has_node());
        if let Some(domain) = domain.filter(|jid| prefers_stored_domain && is_in_list(jid)) {
            return Ok(UserOrGroup::Jid(domain.into()));
        }

        let has_account = |jid: &BareJid| {
            jid.local_user(server)
                .is_some_and(|name| state.users.contains(&name))
        };
        let is_user = user.is_some_and(|jid| has_account(jid) || stored(jid).is_some());
        if is_user || state.groups.contains(name) {
            return Ok(parsed);
        }
        if is_ban && list.edit != ListEdit::Remove {
            check_not_a_group(name, state)?;
        }

        let is_domain = |jid: &BareJid| {
            !jid.has_node()
                && (name.ends_with('.')
                    || is_ban && FEDERATION_IS_OPEN.get(state)
                    || jid.domain() == server.as_str()
                    || state.federation.rule_for(jid.domain()).is_some()
                    || stored(jid).is_some())
        };
        let Some(domain) = listed_name(name, server).ok().filter(is_domain) else {
            return Ok(parsed);
        };

        // An earlier line of the same job may create the account.
        let is_open = list.edit != ListEdit::Remove && state.rules().resolves_room_writes();
        Ok(match bare_name(name, server).filter(|_| is_open) {
            Some(name) => UserOrGroup::Bare(name),
            None => UserOrGroup::Either(name.clone(), Some(domain)),
        })
    }
}

/// For the audit log.
impl fmt::Display for AffiliateName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Any(text) => f.write_str(text),
            Self::Group(name) => write!(f, "members of group {name}"),
            Self::Resolved(Named::Group(name)) => AffiliateName::Group(name).fmt(f),
            Self::Resolved(Named::Account(name)) => f.write_str(name),
            Self::Resolved(Named::Domain(domain)) => write!(f, "{domain}."),
            Self::Resolved(Named::Remote(jid)) => f.write_str(jid),
        }
    }
}

/// Parses an entry of a room's list of users. Only a group's JID names a group there.
pub(super) fn parse_listed_user(
    text: &str,
    affiliation: Affiliation,
    state: &State,
    server: &Domain,
) -> Result<UserOrGroup, Invalid> {
    let jid = match parse(text, |name| listed_name(name, server).ok())? {
        UserOrGroup::Either(_, jid) => jid,
        UserOrGroup::Group(name) => return existing_group(&name, affiliation, state),
        other => return Ok(other),
    };

    let has_account = Localpart::parse(text).is_ok_and(|name| state.users.contains(&name));
    let is_banned_domain = || {
        let domain = BareJid::parse(text).map(Affiliate::User);
        domain.is_ok_and(|domain| state.rooms.banning(&domain).next().is_some())
    };
    if affiliation == Affiliation::Outcast && !has_account && !is_banned_domain() {
        check_not_a_group(text, state)?;
    }

    let bare = bare_name(text, server).map(UserOrGroup::Bare);
    bare.or_else(|| Some(UserOrGroup::Jid(jid?.into())))
        .ok_or_else(|| Invalid::Jid(quote(text)))
}

/// Parses an entry of a room's list of groups, which is a name or a group's JID.
pub(super) fn parse_listed_group(
    text: &str,
    affiliation: Affiliation,
    state: &State,
) -> Result<UserOrGroup, Invalid> {
    if text.is_empty() {
        return Err(Invalid::Jid(String::new()));
    }

    let encoded = Jid::parse(text).ok().and_then(|jid| groupjid::decode(&jid));
    existing_group(encoded.as_deref().unwrap_or(text), affiliation, state)
}

/// A group in a room's list, under its stored name. An unknown name is left for the state machine to refuse, because an
/// earlier line of the same job may create the group.
fn existing_group(
    typed: &str,
    affiliation: Affiliation,
    state: &State,
) -> Result<UserOrGroup, Invalid> {
    let name = match affiliation == Affiliation::Outcast && is_banned_group(typed, state) {
        true => typed.to_owned(),
        false => group_names::respell(state, typed)?,
    };
    Ok(UserOrGroup::Group(name))
}

/// Whether a room bans exactly this name. A ban outlasts its group, and must not pass to one with a similar name.
pub(crate) fn is_banned_group(name: &str, state: &State) -> bool {
    let group = Affiliate::Group(name.to_owned());
    state.rooms.banning(&group).next().is_some()
}

/// A trailing dot marks a domain.
fn bare_name(text: &str, server: &Domain) -> Option<BareName> {
    let name = Localpart::parse(text).ok()?;
    (!text.ends_with('.')).then(|| BareName::new(&name, server))
}

/// A ban of a user who has no account, under the name of a group, would keep nobody out.
pub(crate) fn check_not_a_group(name: &str, state: &State) -> Result<(), Invalid> {
    match group_names::resolve(state, name)? {
        Some(group) => Err(Invalid::Request(format!(
            "cannot ban {name:?}, which has no account; ban the group {group:?} as a group, or create the account first"
        ))),
        None => Ok(()),
    }
}

/// Text with exactly one `@` is a JID. Any other text names a group, or else the user that `user`
/// resolves it to.
fn parse(text: &str, user: impl FnOnce(&str) -> Option<BareJid>) -> Result<UserOrGroup, Invalid> {
    let invalid = || Invalid::Jid(text.to_owned());
    if text.is_empty() {
        return Err(invalid());
    }
    if text.matches('@').count() != 1 {
        return Ok(UserOrGroup::Either(text.to_owned(), user(text)));
    }
    let jid = Jid::parse(text).map_err(|_| invalid())?;
    Ok(groupjid::decode(&jid).map_or_else(|| UserOrGroup::Jid(jid), UserOrGroup::Group))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_a_jid_a_group_or_a_user() {
        let server = Domain::parse("example.org").unwrap();
        let either = |name: &str, user: Option<&str>| {
            let user = user.map(|user| BareJid::parse(user).unwrap());
            Ok(UserOrGroup::Either(name.into(), user))
        };
        let jid = |text| Ok(UserOrGroup::Jid(Jid::parse(text).unwrap()));
        let group = |name: &str| Ok(UserOrGroup::Group(name.into()));
        let invalid = |text: &str| Err(Invalid::Jid(text.into()));
        let some = groupjid::encode("Some", &server).to_string();
        for (text, expected) in [
            ("Ann", either("Ann", Some("ann@example.org"))),
            ("Ann@Other.org/desk", jid("ann@other.org/desk")),
            (&some, group("Some")),
            ("Night Shift", either("Night Shift", None)),
            ("a@b@c", either("a@b@c", None)),
            ("", invalid("")),
            ("@b", invalid("@b")),
            ("a@", invalid("a@")),
        ] {
            assert_eq!(
                AffiliateName::Any(text).parse(&server),
                expected,
                "{text:?}"
            );
        }
        let domain = "other.org";
        let elsewhere = AffiliateName::Any(domain).parse(&server);
        assert_eq!(elsewhere, either(domain, Some("other.org@example.org")));
    }
}
