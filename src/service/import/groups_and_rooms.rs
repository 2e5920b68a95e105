//! Imports groups, chat services and rooms.

use std::collections::HashMap;

use hearth_base::jid::BareJid;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::groups::{Command as Groups, Definition as GroupDefinition, Group as Stored};
use hearth_state::rooms::{Command as Rooms, Definition, Room as StoredRoom, UserOrGroup};
use hearth_state::services::Command as Services;
use hearth_state::{Command, groups};

use super::holders::{REASSIGNED, skipped};
use super::line::{ChatService, Group, Room, RoomName, RoomVcard};
use super::room_affiliations::AFFILIATIONS;
use super::{Done, Fate, Fates, Plan, Run, ServiceError, check};

impl Run<'_> {
    pub(super) async fn groups(
        &mut self,
        all: impl Iterator<Item = Group>,
        done: &mut Done,
    ) -> Result<Fates, ServiceError> {
        let mut plans = Vec::new();
        for group in all {
            let raw_name = group.name.clone();
            plans.push(match check::group(group, self.service.domain()) {
                Ok((name, mut definition)) => {
                    self.skip_members(&name, &mut definition, done);
                    self.plan_group(name, definition)
                }
                Err(why) => (raw_name, Fate::Refused(why.to_string()), Vec::new()),
            });
        }
        self.carry_out(plans).await
    }

    /// Removes and reports the members without a holder, and audiences whose name has been
    /// reassigned.
    fn skip_members(&self, name: &str, group: &mut GroupDefinition, done: &mut Done) {
        let (mut members, mut audiences) = (Vec::new(), Vec::new());
        for list in group.admins.iter_mut().chain(&mut group.members) {
            list.retain(|jid| {
                let why = self.why_skip_jid(jid);
                members.extend(why.map(|why| skipped(format!("{jid} in {name}"), why)));
                why.is_none()
            });
        }
        if let Some(sharing) = &mut group.sharing {
            sharing.with_groups.retain(|other| {
                let is_reassigned = self.why_skip_group(other) == Some(REASSIGNED);
                if is_reassigned {
                    audiences.push(skipped(format!("{name} shared with {other}"), REASSIGNED));
                }
                !is_reassigned
            });
        }
        done.add("group members", members);
        done.add("group audiences", audiences);
    }

    fn plan_group(&self, name: String, definition: GroupDefinition) -> Plan {
        let shown = name.clone();
        let Some(old) = self.state.groups.get(&name) else {
            let create = Groups::Create { name, definition };
            return (shown, Fate::New, vec![Command::Groups(create)]);
        };
        let fate = self.fate(Some(is_same_group(old, &definition)));
        let (fate, definition) = match fate {
            Fate::Replaced => (Fate::Replaced, Some(definition)),
            Fate::Different => match self.complete_group(old, &definition) {
                Some(completed) => (Fate::New, Some(completed)),
                None => (Fate::Different, None),
            },
            fate => (fate, None),
        };
        let update = |definition| Command::Groups(Groups::Update { name, definition });
        (shown, fate, Vec::from_iter(definition.map(update)))
    }

    /// The stored group plus the members that an earlier run skipped, if there are any.
    fn complete_group(&self, old: &Stored, new: &GroupDefinition) -> Option<GroupDefinition> {
        let was_skipped =
            |jid: &&BareJid| old.role(jid).is_none() && self.is_newer_than_import(jid, "groups");
        let completed = |role, wanted: &Option<Vec<BareJid>>| -> Vec<BareJid> {
            let added = wanted.iter().flatten().filter(was_skipped).cloned();
            old.with(role).cloned().chain(added).collect()
        };
        let admins = completed(groups::Role::Admin, &new.admins);
        let members = completed(groups::Role::Member, &new.members);
        let has_more = admins.len() + members.len() > old.len();
        (has_more && old.entry.is_none()).then(|| GroupDefinition {
            description: old.description.clone(),
            shared: old.shared,
            admins: Some(admins),
            members: Some(members),
            sharing: None,
        })
    }

    /// An existing service keeps its description.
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
                    done.add(AFFILIATIONS, self.skip_affiliations(&mut definition));
                    let old = self.stored_room(&definition);
                    let fate = self.fate(old.map(|old| is_same_room(old, &definition)));
                    if let (Fate::Different, Some(old)) = (&fate, old) {
                        let plans = self.complete_room(&name, old, &definition);
                        if !plans.is_empty() {
                            completions.push((name, definition, plans));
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
        for (name, definition, plans) in completions {
            for plan in plans {
                done.add(AFFILIATIONS, self.carry_out(vec![plan]).await?);
            }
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

/// Changes from normal use of a room, such as a new subject, are ignored.
fn is_same_room(old: &StoredRoom, new: &Definition) -> bool {
    *old.settings == new.settings
        && new.created.is_none_or(|created| created == old.created)
        && has_people_of(old, new)
}

/// Whether the affiliations are the same. If a JID is listed twice, the last entry counts.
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
