//! Groups, chat services, rooms and settings of another server.

use std::collections::HashMap;

use crate::state::affiliations::{Affiliate, Affiliation};
use crate::state::groups::{Command as Groups, Definition as GroupDefinition, Group as Stored};
use crate::state::properties::Command as Properties;
use crate::state::rooms::{Command as Rooms, Definition, Room as StoredRoom, UserOrGroup};
use crate::state::services::Command as Services;
use crate::state::{Command, groups};

use super::line::{ChatService, Group, Property, Room, RoomName, RoomVcard};
use super::room_groups::AFFILIATIONS;
use super::{Done, Fate, Fates, Run, ServiceError, check};
use crate::actions::Invalid;

impl Run<'_> {
    pub(super) async fn groups(
        &mut self,
        all: impl Iterator<Item = Group>,
    ) -> Result<Fates, ServiceError> {
        let plan = |group: Group| {
            let (name, definition) = check::group(group, self.service.domain())?;
            let old = self.state.groups.get(&name);
            let fate = self.fate(old.map(|old| is_same_group(old, &definition)));
            let shown = name.clone();
            let command = match old {
                None => Groups::Create { name, definition },
                Some(_) => Groups::Update { name, definition },
            };
            Ok((shown, fate, Command::Groups(command)))
        };
        self.plan(all, |group| group.name.clone(), plan).await
    }

    /// A service that is here keeps its description.
    pub(super) async fn services(
        &mut self,
        all: impl Iterator<Item = ChatService>,
    ) -> Result<Fates, ServiceError> {
        let plan = |service: ChatService| {
            let (domain, service) = check::service(service, self.service.domain())?;
            let fate = match self.state.services.get(&domain) {
                None => Fate::New,
                Some(old) if old.description == service.description => Fate::Same,
                Some(_) => Fate::Different,
            };
            let name = service.name.clone();
            let create = Services::Create { domain, service };
            Ok((name, fate, Command::Services(create)))
        };
        self.plan(all, |service| service.name.clone(), plan).await
    }

    pub(super) async fn rooms(
        &mut self,
        all: impl Iterator<Item = Box<Room>>,
        done: &mut Done,
    ) -> Result<Fates, ServiceError> {
        let mut completions = Vec::new();
        let (mut fates, mut definitions, mut places) = (Vec::new(), Vec::new(), Vec::new());
        for room in all {
            let name = shown(&room.name);
            let fate = match check::room(*room, self.service.domain()) {
                Ok(mut definition) => {
                    done.add(AFFILIATIONS, self.skip_missing_groups(&mut definition));
                    let old = self.stored_room(&definition);
                    let fate = self.fate(old.map(|old| is_same_room(old, &definition)));
                    if let (Fate::Different, Some(old)) = (&fate, old) {
                        let commands = self.add_group_affiliations(old, &definition);
                        if !commands.is_empty() {
                            completions.push((name, definition, commands));
                            continue;
                        }
                    }
                    if matches!(fate, Fate::New | Fate::Replaced) {
                        places.push(fates.len());
                        definitions.push(definition);
                    }
                    fate
                }
                Err(why) => Fate::Refused(why.to_string()),
            };
            fates.push((name, fate));
        }
        for (name, definition, commands) in completions {
            done.add(AFFILIATIONS, self.apply_completion(&name, commands).await?);
            self.state = self.service.read_for(self.caller).await?;
            let old = self.stored_room(&definition);
            fates.push((
                name,
                self.fate(old.map(|old| is_same_room(old, &definition))),
            ));
        }
        if definitions.is_empty() {
            return Ok(fates);
        }
        let define = Command::Rooms(Rooms::DefineEach(definitions));
        let refusals = self.each(define).await?;
        for (place, refusal) in places.into_iter().zip(refusals) {
            if let (Some(refusal), Some((_, fate))) = (refusal, fates.get_mut(place)) {
                *fate = self.refusal(fate.clone(), refusal);
            }
        }
        Ok(fates)
    }

    pub(super) async fn room_vcards(
        &mut self,
        all: impl Iterator<Item = RoomVcard>,
    ) -> Result<Fates, ServiceError> {
        let mut plans = Vec::new();
        for one in all {
            let name = shown(&one.room);
            plans.push(match check::room_vcard(&one, self.service.domain()) {
                Ok((room, vcard)) => {
                    let old = self.service.room_vcard(&self.state, &room).await?;
                    let fate = self.fate(old.map(|old| *old == *vcard));
                    let command = match fate {
                        Fate::New | Fate::Replaced => {
                            Some(self.service.restored_vcard(room, vcard))
                        }
                        _ => None,
                    };
                    (name, fate, command.into_iter().collect())
                }
                Err(why) => (name, Fate::Refused(why.to_string()), Vec::new()),
            });
        }
        self.carry_out(plans).await
    }

    pub(super) async fn retired(
        &mut self,
        all: impl Iterator<Item = RoomName>,
    ) -> Result<Fates, ServiceError> {
        let plan = |name: RoomName| {
            let address = check::address(&name, self.service.domain())?;
            let fate = match self.state.rooms.is_retired(&address) {
                true => Fate::Same,
                false => Fate::New,
            };
            let retire = Command::Rooms(Rooms::Retire(vec![address]));
            Ok((shown(&name), fate, retire))
        };
        self.plan(all, shown, plan).await
    }

    pub(super) async fn properties(
        &mut self,
        all: impl Iterator<Item = Property>,
    ) -> Result<Fates, ServiceError> {
        let plan = |property: Property| {
            let Property {
                key,
                value,
                replaces,
            } = property;
            let value = self.service.checked(&key, value);
            let value = value.map_err(|why| Invalid::Import(why.to_string()))?;
            let old = self.state.properties.value(&key);
            let fate = match self.fate(old.map(|old| old == value)) {
                Fate::Different if replaces => Fate::Replaced,
                fate => fate,
            };
            let set = Properties::Set {
                key: key.clone(),
                value,
            };
            Ok((key, fate, Command::Properties(set)))
        };
        self.plan(all, |property| property.key.clone(), plan).await
    }
}

fn shown(name: &RoomName) -> String {
    format!("{}@{}", name.room, name.service)
}

fn is_same_group(old: &Stored, new: &GroupDefinition) -> bool {
    let is_all = |role, wanted: &Option<Vec<_>>| {
        let mut wanted: Vec<_> = wanted.iter().flatten().collect();
        wanted.sort_unstable();
        wanted.dedup();
        old.with(role).eq(wanted)
    };
    (&old.description, old.shared) == (&new.description, new.shared)
        && Some(&old.sharing) == new.sharing.as_ref()
        && is_all(groups::Role::Admin, &new.admins)
        && is_all(groups::Role::Member, &new.members)
}

/// What happens in a room, such as a new subject, is no difference.
fn is_same_room(old: &StoredRoom, new: &Definition) -> bool {
    *old.settings == new.settings
        && new.created.is_none_or(|created| created == old.created)
        && has_people_of(old, new)
}

/// Whether the same people have the same affiliations. Of somebody named twice the last one counts.
fn has_people_of(old: &StoredRoom, new: &Definition) -> bool {
    let wanted = new.affiliations.iter().map(|one| match &one.name {
        UserOrGroup::Jid(jid) => (Affiliate::User(jid.bare.clone()), one.affiliation),
        UserOrGroup::Group(name) | UserOrGroup::Either(name, _) => {
            (Affiliate::Group(name.clone()), one.affiliation)
        }
    });
    let wanted: HashMap<_, _> = wanted.collect();
    let present = old.affiliations.in_order();
    let is_same = |(who, rank): &(&Affiliate, Affiliation)| wanted.get(*who) == Some(rank);
    present.len() == wanted.len() && present.iter().all(is_same)
}
