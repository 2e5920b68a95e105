//! Parses the names by which API clients refer to rooms, users and groups.

use std::fmt;
use std::sync::Arc;

use hearth_base::groupjid;
use hearth_base::jid::{BareJid, Domain, Jid, Localpart};
use hearth_base::userref::{listed_name, local_user};
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::{Address, Room, UserOrGroup};
use hearth_state::services::domain_of;
use hearth_state::{Refusal, State};

use crate::Invalid;
use crate::names::Named;
use crate::properties::FEDERATION_IS_OPEN;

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
    /// What a person has typed, after the [resolver](crate::names) has read it.
    Resolved(&'a Named),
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
        list: Option<(&Address, Affiliation)>,
    ) -> Option<Named> {
        let parsed = match list {
            Some((room, affiliation)) => self.parse_affiliate((state, server), room, affiliation),
            None => self.parse(server),
        };
        reading(parsed.ok()?, state, server)
    }

    /// Like [`Self::parse`], for an affiliation. Usernames can have dots too, so a name is a domain only if
    /// no account has it, and it ends with a dot or is known to this server. While any server may federate, so is
    /// a name that is banned.
    pub(super) fn parse_affiliate(
        self,
        (state, server): (&State, &Domain),
        room: &Address,
        affiliation: Affiliation,
    ) -> Result<UserOrGroup, Invalid> {
        let parsed = self.parse(server)?;
        let UserOrGroup::Either(name, user) = &parsed else {
            return Ok(parsed);
        };
        let room = state.rooms.get(&room.service, &room.room);
        let is_listed = |jid: &BareJid| {
            room.is_some_and(|room| {
                room.affiliations
                    .of(&Affiliate::User(jid.clone()))
                    .is_some()
            })
        };
        let has_account = |jid: &BareJid| {
            jid.local_user(server)
                .is_some_and(|name| state.users.contains(&name))
        };
        let is_domain = |jid: &BareJid| {
            !jid.has_node()
                && (name.ends_with('.')
                    || affiliation == Affiliation::Outcast && FEDERATION_IS_OPEN.get(state)
                    || jid.domain() == server.as_str()
                    || state.federation.rule_for(jid.domain()).is_some()
                    || is_listed(jid))
        };
        let is_user = user
            .as_ref()
            .is_some_and(|jid| has_account(jid) || is_listed(jid));
        Ok(match listed_name(name, server).ok().filter(is_domain) {
            Some(domain) if !is_user && state.rules().has_domain_affiliations() => {
                UserOrGroup::Either(name.clone(), Some(domain))
            }
            _ => parsed,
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

/// Parses a user or group in a room's affiliation lists, where a name with a dot is a domain.
pub(super) fn parse_listed(text: &str, server: &Domain) -> Result<UserOrGroup, Invalid> {
    parse(text, |name| listed_name(name, server).ok())
}

/// What an entry of a room's lists stands for. `None` if it is invalid.
pub fn listed_reading(text: &str, state: &State, server: &Domain) -> Option<Named> {
    reading(parse_listed(text, server).ok()?, state, server)
}

fn reading(parsed: UserOrGroup, state: &State, server: &Domain) -> Option<Named> {
    match parsed {
        UserOrGroup::Group(name) => Some(Named::Group(name)),
        UserOrGroup::Either(name, _) if state.groups.contains(&name) => Some(Named::Group(name)),
        other => Some(Named::of_jid(other.user()?, server)),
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
            assert_eq!(parse_listed(text, &server), expected, "{text:?}");
            assert_eq!(
                AffiliateName::Any(text).parse(&server),
                expected,
                "{text:?}"
            );
        }
        let domain = "other.org";
        let listed = parse_listed(domain, &server);
        assert_eq!(listed, either(domain, Some("other.org")));
        let elsewhere = AffiliateName::Any(domain).parse(&server);
        assert_eq!(elsewhere, either(domain, Some("other.org@example.org")));
    }
}
