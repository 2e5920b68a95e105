//! A room as specified by an API client, and the validation that needs no state.

use std::collections::BTreeMap;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{Domain, Localpart};
use hearth_base::userref::local_user;
use hearth_state::affiliations::Affiliation;
use hearth_state::rooms::{
    Address, AffiliationEntry, AllowPm, Definition, Password, Role, Settings, UserOrGroup,
};
use hearth_state::services::domain_of;

use super::names::{AffiliateName, parse_listed};
use crate::Invalid;

/// The longest natural name and password, in characters.
pub(crate) const NAME_MAX: usize = 1_000;
/// The longest description, subject and reason, in characters.
pub(crate) const TEXT_MAX: usize = 4_000;

/// Users and groups that get the same affiliation.
#[derive(Clone, Debug, Default)]
pub struct Affiliates {
    pub users: Vec<String>,
    pub groups: Vec<String>,
}

/// A room as specified by an API client. Omitted fields are false, 0 or empty.
#[derive(Clone, Debug, Default)]
pub struct RoomForm {
    pub name: Option<String>,
    /// The boolean settings. The other settings are the fields below.
    pub flags: Settings,
    pub natural_name: Option<String>,
    pub description: Option<String>,
    pub password: Option<Password>,
    /// Zero or less means unlimited.
    pub max_users: i32,
    pub broadcast: Vec<String>,
    pub allow_pm: Option<String>,
    pub subject: Option<String>,
    pub created: Option<Timestamp>,
    pub modified: Option<Timestamp>,
    /// If this lists no user, the account `admin` becomes an owner.
    pub owners: Affiliates,
    pub admins: Affiliates,
    pub members: Affiliates,
    pub outcasts: Affiliates,
}

impl RoomForm {
    /// The name as responses show it: in canonical form, if it is valid.
    pub fn shown_name(&self) -> Option<String> {
        let name = self.name.as_ref()?;
        let canonical = Localpart::parse(name).map(|name| name.to_string());
        Some(canonical.unwrap_or_else(|_| name.clone()))
    }

    /// Validates the form and builds the room's definition. The caller sets what depends on the
    /// state: whether creation is permitted, and whether a missing service is created too.
    /// `is_group` says whether a group of the given name exists.
    pub(super) fn check(
        self,
        service: &str,
        server: &Domain,
        is_group: impl Fn(&str) -> bool,
    ) -> Result<Definition, Invalid> {
        let affiliations = without_conflicts(self.affiliations(server)?, is_group);
        let domain = domain_of(service, server);
        let service = domain.ok_or_else(|| Invalid::ServiceName(service.to_owned()))?;
        let name = self.name.ok_or(Invalid::Missing("roomName"))?;
        let room = Localpart::parse(&name).map_err(|_| Invalid::RoomName(name))?;
        let text = |text: Option<String>, what, max| bounded(text, what, max, &room);
        let password = self.password.as_ref().map_or("", Password::expose);
        Invalid::check_length(password, NAME_MAX, "password", &room)?;
        let allow_pm = self.allow_pm.as_deref().map(AllowPm::from_name);
        Ok(Definition {
            settings: Settings {
                natural_name: text(self.natural_name, "naturalName", NAME_MAX)?,
                description: text(self.description, "description", TEXT_MAX)?,
                password: self.password,
                max_users: u32::try_from(self.max_users).unwrap_or(0),
                broadcast: roles(&self.broadcast)?,
                allow_pm: allow_pm.unwrap_or_default(),
                ..self.flags
            },
            subject: text(self.subject, "subject", TEXT_MAX)?,
            created: self.created,
            modified: self.modified,
            affiliations,
            address: Address { service, room },
            service: None,
            permitted: false,
            invite: false,
            imported: None,
        })
    }

    fn affiliations(&self, server: &Domain) -> Result<Vec<AffiliationEntry>, Invalid> {
        let mut entries = Vec::new();
        let lists = [&self.owners, &self.admins, &self.members, &self.outcasts];
        for (affiliation, listed) in Affiliation::ALL.into_iter().zip(lists) {
            let entry = |once| {
                move |name| AffiliationEntry {
                    affiliation,
                    name,
                    must_be_unique: once,
                }
            };
            let mut listed_users = users(&listed.users, server)?;
            if affiliation == Affiliation::Owner && listed_users.is_empty() {
                listed_users.push(default_owner(server)?);
            }
            entries.extend(listed_users.into_iter().map(entry(true)));
            for group in &listed.groups {
                entries.push(entry(false)(AffiliateName::Any(group).parse(server)?));
            }
        }
        Ok(entries)
    }
}

/// Drops an entry if an earlier one has the same user and only one of the two is written without a
/// domain, so the highest affiliation wins.
///
/// COMPAT(openfire): listing a user twice with the domain is an error, which the state detects.
/// Openfire reads a bare name as a domain, so there it conflicts with no user.
fn without_conflicts(
    entries: Vec<AffiliationEntry>,
    is_group: impl Fn(&str) -> bool,
) -> Vec<AffiliationEntry> {
    let mut seen = BTreeMap::new();
    let mut is_first = |entry: &AffiliationEntry| {
        let (user, is_bare) = match &entry.name {
            UserOrGroup::Jid(jid) if entry.must_be_unique => (&jid.bare, false),
            UserOrGroup::Either(name, Some(user)) if entry.must_be_unique && !is_group(name) => {
                (user, true)
            }
            // The state has its own rule for lists of groups.
            _ => return true,
        };
        *seen.entry(user.clone()).or_insert(is_bare) == is_bare
    };
    entries
        .into_iter()
        .filter(|entry| is_first(entry))
        .collect()
}

/// Parses a list of users. JIDs that differ only in their resource count as one user.
fn users(list: &[String], server: &Domain) -> Result<Vec<UserOrGroup>, Invalid> {
    let mut resources = BTreeMap::new();
    let mut users = Vec::with_capacity(list.len());
    for text in list {
        let name = parse_listed(text, server)?;
        if let UserOrGroup::Jid(jid) = &name {
            let first = resources.entry(jid.bare.clone());
            if *first.or_insert_with(|| jid.resource.clone()) != jid.resource {
                continue;
            }
        }
        users.push(name);
    }
    Ok(users)
}

/// The owner of a room that lists none. The account need not exist.
pub(crate) fn default_owner(server: &Domain) -> Result<UserOrGroup, Invalid> {
    let admin = local_user("admin", server).map_err(|_| Invalid::Jid("admin".into()))?;
    Ok(UserOrGroup::Jid(admin.into()))
}

/// Parses role names case-insensitively, dropping duplicates.
fn roles(names: &[String]) -> Result<Vec<Role>, Invalid> {
    let mut roles = Vec::new();
    for name in names {
        let role = Role::from_name(&name.to_ascii_lowercase());
        let role = role.ok_or_else(|| Invalid::Role(name.clone()))?;
        if !roles.contains(&role) {
            roles.push(role);
        }
    }
    Ok(roles)
}

fn bounded(
    text: Option<String>,
    what: &'static str,
    max: usize,
    of: &str,
) -> Result<Option<Box<str>>, Invalid> {
    Invalid::check_length(text.as_deref().unwrap_or_default(), max, what, of)?;
    Ok(text.map(Into::into))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_base::jid::{BareJid, Jid};

    use super::*;

    fn server() -> Domain {
        Domain::parse("example.org").unwrap()
    }

    fn jid(text: &str) -> UserOrGroup {
        UserOrGroup::Jid(Jid::parse(text).unwrap())
    }

    fn check(form: RoomForm) -> Result<Definition, Invalid> {
        form.check("conference", &server(), |name| name == "crew")
    }

    fn form() -> RoomForm {
        RoomForm {
            name: Some("Tea".into()),
            ..RoomForm::default()
        }
    }

    #[test]
    fn a_room_without_owners_belongs_to_admin() {
        let checked = check(RoomForm {
            owners: Affiliates {
                users: vec![],
                groups: vec!["Crew".into()],
            },
            ..form()
        })
        .unwrap();
        assert_eq!(checked.address.room, "tea");
        let owners: Vec<_> = checked
            .affiliations
            .into_iter()
            .map(|entry| (entry.affiliation, entry.name, entry.must_be_unique))
            .collect();
        let crew = UserOrGroup::Either(
            "Crew".into(),
            Some(BareJid::parse("crew@example.org").unwrap()),
        );
        assert_eq!(
            owners,
            [
                (Affiliation::Owner, jid("admin@example.org"), true),
                (Affiliation::Owner, crew, false)
            ]
        );
    }

    #[test]
    fn a_name_without_a_domain_causes_no_conflict() {
        let affiliates = |users: &[&str]| Affiliates {
            users: users.iter().map(ToString::to_string).collect(),
            groups: vec![],
        };
        let named = |owners: &[&str], members: &[&str]| {
            let form = RoomForm {
                owners: affiliates(owners),
                members: affiliates(members),
                ..form()
            };
            let entries = check(form).unwrap().affiliations.into_iter();
            let name = |entry: AffiliationEntry| match entry.name {
                UserOrGroup::Jid(jid) => jid.to_string(),
                UserOrGroup::Either(name, _) | UserOrGroup::Group(name) => name,
            };
            entries.map(name).collect::<Vec<_>>()
        };
        let [full, other] = ["ann@example.org", "bob@example.org"];
        assert_eq!(named(&[], &["admin", other]), ["admin@example.org", other]);
        assert_eq!(named(&["ann"], &[full, other]), ["ann", other]);
        assert_eq!(named(&[full, "Ann"], &["ann"]), [full]);
        // A group does not conflict with a user. Duplicates in the same notation are refused by the
        // state.
        assert_eq!(named(&["crew@example.org"], &["crew"]).len(), 2);
        assert_eq!(named(&[full], &[full]).len(), 2);
        assert_eq!(named(&["ann"], &["ann"]).len(), 2);
    }

    #[test]
    fn jids_that_differ_only_in_their_resource_are_one_user() {
        let list = [
            "ann@example.org",
            "ann@example.org/x",
            "bob@example.org",
            "bob@example.org",
        ];
        let users = users(&list.map(String::from), &server()).unwrap();
        assert_eq!(
            users,
            [
                jid("ann@example.org"),
                jid("bob@example.org"),
                jid("bob@example.org")
            ]
        );
    }

    #[test]
    fn the_first_error_in_a_form_is_reported() {
        let long = Some("x".repeat(NAME_MAX + 1));
        let too_long = |what| Invalid::TooLong {
            what,
            max: NAME_MAX,
            of: "tea".into(),
        };
        let cases = [
            (
                RoomForm {
                    members: Affiliates {
                        users: vec!["@b".into()],
                        groups: vec![],
                    },
                    ..RoomForm::default()
                },
                Invalid::Jid("@b".into()),
            ),
            (RoomForm::default(), Invalid::Missing("roomName")),
            (
                RoomForm {
                    name: Some("a b".into()),
                    ..form()
                },
                Invalid::RoomName("a b".into()),
            ),
            (
                RoomForm {
                    name: Some(String::new()),
                    ..form()
                },
                Invalid::RoomName(String::new()),
            ),
            (
                RoomForm {
                    natural_name: long.clone(),
                    ..form()
                },
                too_long("naturalName"),
            ),
            (
                RoomForm {
                    password: long.map(Password::new),
                    ..form()
                },
                too_long("password"),
            ),
            (
                RoomForm {
                    broadcast: vec!["Owner".into()],
                    ..form()
                },
                Invalid::Role("Owner".into()),
            ),
        ];
        for (form, expected) in cases {
            assert_eq!(check(form).err(), Some(expected));
        }
        assert_eq!(
            form().check("a b", &server(), |_| false).err(),
            Some(Invalid::ServiceName("a b".into()))
        );
    }

    #[test]
    fn values_that_openfire_does_not_know_become_the_default() {
        let odd = RoomForm {
            max_users: -3,
            allow_pm: Some("MODERATORS".into()),
            broadcast: vec!["visitor".into(), "Visitor".into()],
            ..form()
        };
        let settings = check(odd).unwrap().settings;
        assert_eq!(
            (settings.max_users, settings.allow_pm, settings.broadcast),
            (0, AllowPm::Moderators, vec![Role::Visitor])
        );
        let junk = check(RoomForm {
            allow_pm: Some("junk".into()),
            ..form()
        })
        .unwrap();
        assert_eq!(junk.settings.allow_pm, AllowPm::Anyone);
    }
}
