//! A room as specified by a client of Openfire's API, and its validation.

use std::collections::BTreeMap;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{Domain, Localpart};
use hearth_state::State;
use hearth_state::affiliations::Affiliation;
use hearth_state::rooms::{
    Address, AffiliationEntry, AffiliationList, AllowPm, Definition, Overwrite, Password, Role,
    Settings, SettingsPatch, UserOrGroup,
};
use hearth_state::services::domain_of;

use super::names::{NamedRoom, parse_listed_group, parse_listed_user};
use super::permissions::default_owner;
use crate::Invalid;
use crate::common::names::Named;

/// The longest natural name and password, in characters.
pub(crate) const NAME_MAX: usize = 1_000;
/// The longest description, subject and reason, in characters.
pub(crate) const TEXT_MAX: usize = 4_000;

/// Users and groups that get the same affiliation. `None` is an omitted list.
#[derive(Clone, Debug, Default)]
pub struct Affiliates {
    pub users: Option<Vec<String>>,
    pub groups: Option<Vec<String>>,
}

/// A room as specified by an API client. An omitted field is `None`, and is false, 0 or empty unless the room
/// [keeps its value](Overwrite).
#[derive(Clone, Debug, Default)]
pub struct RoomForm {
    pub name: Option<String>,
    /// The boolean settings. The other settings are the fields below.
    pub switches: SettingsPatch,
    pub natural_name: Option<String>,
    pub description: Option<String>,
    pub password: Option<Password>,
    /// Zero or less means unlimited.
    pub max_users: Option<i32>,
    pub broadcast: Option<Vec<String>>,
    pub allow_pm: Option<String>,
    pub subject: Option<String>,
    pub created: Option<Timestamp>,
    pub modified: Option<Timestamp>,
    pub owners: Affiliates,
    pub admins: Affiliates,
    pub members: Affiliates,
    pub outcasts: Affiliates,
}

/// What the writer of a form wants, if the room exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intent {
    /// The room is overwritten, unless that would weaken it.
    Create,
    Replace,
}

impl RoomForm {
    /// The name as responses show it: in canonical form, if it is valid.
    pub fn shown_name(&self) -> Option<String> {
        let name = self.name.as_ref()?;
        let canonical = Localpart::parse(name).map(|name| name.to_string());
        Some(canonical.unwrap_or_else(|_| name.clone()))
    }

    /// The entries of the lists of users that the room does not have yet, each with what it would stand for.
    pub fn new_users(&self, service: &str, state: &State, server: &Domain) -> Vec<(&str, Named)> {
        let room = NamedRoom::new(service, self.name.as_deref().unwrap_or_default(), server);
        let room = room.find(state).ok().map(|(_, room)| Arc::as_ref(room));

        let mut found = Vec::new();
        for list in AffiliationList::all().filter(|list| !list.has_groups) {
            for text in self.list(list).unwrap_or_default() {
                let Ok(name) = parse_listed_user(text, list.affiliation, state, server) else {
                    continue;
                };

                let affiliate = name.meaning(state, room.map(|room| (room, list.affiliation)));
                if room.is_none_or(|room| room.affiliations.of(&affiliate).is_none()) {
                    found.push((text.as_str(), Named::of_affiliate(&affiliate, server)));
                }
            }
        }
        found
    }

    /// Validates the form and builds the room's definition. The caller sets whether creation is permitted, and whether a
    /// missing service is created too.
    pub(super) fn check(
        self,
        service: &str,
        intent: Intent,
        state: &State,
        server: &Domain,
    ) -> Result<Definition, Invalid> {
        let affiliations = self.affiliations(state, server)?;
        let omitted_lists = AffiliationList::all().filter(|list| self.list(*list).is_none());
        let omitted_lists = Vec::from_iter(omitted_lists);
        let lists_owner = self.owners.users.iter().flatten().next().is_some();

        let domain = domain_of(service, server);
        let service = domain.ok_or_else(|| Invalid::ServiceName(service.to_owned()))?;
        let name = self.name.ok_or(Invalid::Missing("roomName"))?;
        let room = Localpart::parse(&name).map_err(|_| Invalid::RoomName(name))?;

        let text = |text: Option<String>, what, max| bounded(text, what, max, &room);
        let password = self.password.as_ref().map_or("", Password::expose);
        Invalid::check_length(password, NAME_MAX, "password", &room)?;
        let given = SettingsPatch {
            natural_name: text(self.natural_name, "naturalName", NAME_MAX)?.map(Some),
            description: text(self.description, "description", TEXT_MAX)?.map(Some),
            password: self.password.map(Some),
            max_users: self.max_users.map(|max| u32::try_from(max).unwrap_or(0)),
            broadcast: self.broadcast.as_deref().map(roles).transpose()?,
            allow_pm: self.allow_pm.as_deref().map(allow_pm).transpose()?,
            ..self.switches
        };

        Ok(Definition {
            settings: given.applied_to(&Settings::default()),
            subject: text(self.subject, "subject", TEXT_MAX)?,
            created: self.created,
            modified: self.modified,
            affiliations,
            address: Address { service, room },
            service: None,
            permitted: false,
            invite: false,
            imported: None,
            overwrite: Some(Overwrite {
                omitted_settings: given.omitted_positions(),
                omitted_lists,
                default_owner: default_owner(state, server).filter(|_| !lists_owner),
                is_creation: intent == Intent::Create,
            }),
        })
    }

    fn list(&self, list: AffiliationList) -> Option<&[String]> {
        let affiliates = match list.affiliation {
            Affiliation::Owner => &self.owners,
            Affiliation::Admin => &self.admins,
            Affiliation::Member => &self.members,
            Affiliation::Outcast => &self.outcasts,
        };

        match list.has_groups {
            true => affiliates.groups.as_deref(),
            false => affiliates.users.as_deref(),
        }
    }

    fn affiliations(
        &self,
        state: &State,
        server: &Domain,
    ) -> Result<Vec<AffiliationEntry>, Invalid> {
        let mut entries = Vec::new();
        for list in AffiliationList::all() {
            let affiliation = list.affiliation;
            let parse = |text: &String| match list.has_groups {
                true => parse_listed_group(text, affiliation, state),
                false => parse_listed_user(text, affiliation, state, server),
            };
            let names = self.list(list).unwrap_or_default().iter().map(parse);
            let names = without_other_resources(names.collect::<Result<_, _>>()?);

            entries.extend(names.into_iter().map(|name| AffiliationEntry {
                affiliation,
                name,
                must_be_unique: !list.has_groups,
            }));
        }
        Ok(entries)
    }
}

/// JIDs that differ only in their resource count as one user.
fn without_other_resources(mut names: Vec<UserOrGroup>) -> Vec<UserOrGroup> {
    let mut resources = BTreeMap::new();
    names.retain(|name| {
        let UserOrGroup::Jid(jid) = name else {
            return true;
        };
        let first = resources.entry(jid.bare.clone());
        *first.or_insert_with(|| jid.resource.clone()) == jid.resource
    });
    names
}

fn allow_pm(name: &str) -> Result<AllowPm, Invalid> {
    let problem = "must be anyone, participants, moderators or none";
    AllowPm::from_name(name).ok_or_else(|| Invalid::field(["allowPM"], problem))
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
    use hearth_base::jid::Jid;
    use hearth_state::testing::{World, domain};

    use super::*;

    fn jid(text: &str) -> UserOrGroup {
        UserOrGroup::Jid(Jid::parse(text).unwrap())
    }

    fn check_in(service: &str, form: RoomForm) -> Result<Definition, Invalid> {
        let world = World::with_users(&[]);
        form.check(service, Intent::Create, &world.state, &domain())
    }

    fn check(form: RoomForm) -> Result<Definition, Invalid> {
        check_in("conference", form)
    }

    fn form() -> RoomForm {
        RoomForm {
            name: Some("Tea".into()),
            ..RoomForm::default()
        }
    }

    #[test]
    fn jids_that_differ_only_in_their_resource_are_one_user() {
        let [ann, bob] = ["ann@example.org", "bob@example.org"];
        let listed = [ann, "ann@example.org/x", bob, bob].map(jid);
        assert_eq!(
            without_other_resources(listed.to_vec()),
            [ann, bob, bob].map(jid)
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
                        users: Some(vec!["@b".into()]),
                        groups: None,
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
                    broadcast: Some(vec!["Owner".into()]),
                    ..form()
                },
                Invalid::Role("Owner".into()),
            ),
        ];
        for (form, expected) in cases {
            assert_eq!(check(form).err(), Some(expected));
        }
        assert_eq!(
            check_in("a b", form()).err(),
            Some(Invalid::ServiceName("a b".into()))
        );
    }

    #[test]
    fn other_spellings_are_accepted_but_unknown_values_are_not() {
        let odd = RoomForm {
            max_users: Some(-3),
            allow_pm: Some("MODERATORS".into()),
            broadcast: Some(vec!["visitor".into(), "Visitor".into()]),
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
        });
        assert!(matches!(junk, Err(Invalid::Field { .. })));
    }
}
