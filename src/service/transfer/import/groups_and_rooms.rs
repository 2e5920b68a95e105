//! Imports groups, chat services and rooms.

use std::collections::HashMap;

use hearth_base::jid::BareJid;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::groups::{Command as Groups, Definition as GroupDefinition, Group as Stored};
use hearth_state::rooms::{Command as Rooms, Definition, Room as StoredRoom, UserOrGroup};
use hearth_state::services::Command as Services;
use hearth_state::{Command, Refusal, groups};

use super::holders::{NO_SUCH_ROOM, REASSIGNED, skipped};
use super::item::{AFFILIATIONS, Kind};
use super::line::{ChatService, Group, Room, RoomName, RoomVcard};
use super::{ImportOutcome, ImportResult, ImportRun, Outcomes, Plan, ServiceError, check};

impl ImportRun<'_> {
    pub(super) async fn groups(
        &mut self,
        all: impl Iterator<Item = Group>,
        done: &mut ImportResult,
    ) -> Result<Outcomes, ServiceError> {
        let mut plans = Vec::new();
        for group in all {
            let raw_name = group.name.clone();
            plans.push(match check::group(group, self.importer.backend.domain()) {
                Ok((name, mut definition)) => {
                    self.skip_members(&name, &mut definition, done);
                    self.plan_group(name, definition)
                }
                Err(reason) => Plan::refused(raw_name, reason),
            });
        }
        self.execute(plans).await
    }

    /// Removes and reports the members without a holder, and audiences whose name has been
    /// reassigned.
    fn skip_members(&self, name: &str, group: &mut GroupDefinition, done: &mut ImportResult) {
        let mut members = Vec::new();
        for list in group.admins.iter_mut().chain(&mut group.members) {
            list.retain(|jid| {
                let reason = self.jid_skip_reason(jid);
                members.extend(reason.map(|reason| skipped(format!("{jid} in {name}"), reason)));
                reason.is_none()
            });
        }

        let mut audiences = Vec::new();
        if let Some(sharing) = &mut group.sharing {
            sharing.with_groups.retain(|other| {
                let is_reassigned = self.group_skip_reason(other) == Some(REASSIGNED);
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
        let label = name.clone();
        let Some(old) = self.state.groups.get(&name) else {
            let definition = GroupDefinition {
                allows_twin: self.state.rules().refuses_twin_groups(),
                ..definition
            };
            let create = Groups::Create { name, definition };
            return Plan::new(label, ImportOutcome::New, vec![Command::Groups(create)]);
        };

        let outcome = self.planned_outcome(Some(is_same_group(old, &definition)));
        let (outcome, definition) = match outcome {
            ImportOutcome::Replaced => (ImportOutcome::Replaced, Some(definition)),
            ImportOutcome::Different => match self.complete_group(&name, old, &definition) {
                Some(completed) => (ImportOutcome::New, Some(completed)),
                None => (ImportOutcome::Different, None),
            },
            outcome => (outcome, None),
        };
        let update = |definition| Command::Groups(Groups::Update { name, definition });
        Plan::new(label, outcome, Vec::from_iter(definition.map(update)))
    }

    /// The stored group plus the members that an earlier run skipped, if there are any.
    fn complete_group(
        &self,
        name: &str,
        old: &Stored,
        new: &GroupDefinition,
    ) -> Option<GroupDefinition> {
        let was_skipped = |jid: &&BareJid| {
            self.findings
                .was_skipped(Kind::Member.within(name, jid).key())
        };
        let completed = |role, wanted: &Option<Vec<BareJid>>| -> Vec<BareJid> {
            let added = wanted.iter().flatten().filter(was_skipped).cloned();
            old.with_role(role).cloned().chain(added).collect()
        };
        let admins = completed(groups::Role::Admin, &new.admins);
        let members = completed(groups::Role::Member, &new.members);

        let has_more = admins.len() + members.len() > old.len();
        (has_more && old.entry.is_none()).then(|| GroupDefinition {
            description: old.description.clone(),
            shared: old.shared,
            admins: Some(admins),
            members: Some(members),
            ..GroupDefinition::default()
        })
    }

    /// An existing service keeps its description.
    pub(super) async fn services(
        &mut self,
        all: impl Iterator<Item = ChatService>,
    ) -> Result<Outcomes, ServiceError> {
        let plan = |service: ChatService| {
            let (domain, service) = check::service(service, self.importer.backend.domain())?;
            let outcome = match self.state.services.get(&domain) {
                None if self.state.components.get(&domain).is_some() => {
                    ImportOutcome::refused(Refusal::DomainInUse(domain.to_string()))
                }
                None => ImportOutcome::New,
                Some(old) if old.description == service.description => ImportOutcome::Same,
                Some(_) => ImportOutcome::Different,
            };
            let name = service.name.clone();
            let create = Services::Create { domain, service };
            Ok((name, outcome, Command::Services(create)))
        };
        self.plan_and_execute(all, |service| service.name.clone(), plan)
            .await
    }

    pub(super) async fn rooms(
        &mut self,
        all: impl Iterator<Item = Box<Room>>,
        done: &mut ImportResult,
    ) -> Result<Outcomes, ServiceError> {
        let mut outcomes = Vec::new();
        let mut completions = Vec::new();
        let mut definitions = Vec::new();
        let mut indices = Vec::new();
        for room in all {
            let name = label(&room.name);
            let mut definition = match check::room(*room, self.importer.backend.domain()) {
                Ok(definition) => definition,
                Err(reason) => {
                    outcomes.push((name, ImportOutcome::refused(reason)));
                    continue;
                }
            };
            done.add(AFFILIATIONS, self.skip_affiliations(&mut definition));

            // A room may differ only because an earlier run had to skip some of its affiliations.
            let outcome = self.room_outcome(&definition);
            if outcome == ImportOutcome::Different
                && let Some(old) = self.stored_room(&definition)
            {
                let plans = self.complete_room(&name, old, &definition);
                if !plans.is_empty() {
                    completions.push((name, definition, plans));
                    continue;
                }
            }

            if outcome.needs_write() {
                indices.push(outcomes.len());
                definitions.push(definition);
            }
            outcomes.push((name, outcome));
        }

        // These rooms are compared again once they have the skipped affiliations.
        for (name, definition, plans) in completions {
            for plan in plans {
                done.add(AFFILIATIONS, self.execute(vec![plan]).await?);
            }
            self.state = self.importer.backend.read_for(self.caller).await?;
            outcomes.push((name, self.room_outcome(&definition)));
        }

        if !definitions.is_empty() {
            let define = Command::Rooms(Rooms::DefineEach(definitions));
            let refusals = self.execute_batch(define).await?;
            self.apply_refusals(&mut outcomes, indices, refusals);
        }
        Ok(outcomes)
    }

    fn room_outcome(&self, new: &Definition) -> ImportOutcome {
        let old = self.stored_room(new);
        self.planned_outcome(old.map(|old| is_same_room(old, new)))
    }

    pub(super) async fn room_vcards(
        &mut self,
        all: impl Iterator<Item = RoomVcard>,
    ) -> Result<Outcomes, ServiceError> {
        let mut plans = Vec::new();
        for line in all {
            plans.push(self.plan_room_vcard(&line).await?);
        }
        self.execute(plans).await
    }

    async fn plan_room_vcard(&self, line: &RoomVcard) -> Result<Plan, ServiceError> {
        let name = label(&line.room);
        let (room, vcard) = match check::room_vcard(line, self.importer.backend.domain()) {
            Ok(checked) => checked,
            Err(reason) => return Ok(Plan::refused(name, reason)),
        };
        if self.state.rooms.get(&room.service, &room.room).is_none() && !self.assumes_holders() {
            let outcome = ImportOutcome::Skipped(Some(NO_SUCH_ROOM.into()));
            return Ok(Plan::without_commands(name, outcome));
        }

        let profiles = &self.importer.profiles;
        let old = profiles.room_vcard(&self.state, &room).await?;
        let outcome = self.planned_outcome(old.map(|old| *old == *vcard));
        if !outcome.needs_write() {
            return Ok(Plan::without_commands(name, outcome));
        }
        let restore = profiles.restore_vcard_command(room, vcard);
        Ok(Plan::new(name, outcome, vec![restore]))
    }

    pub(super) async fn retired(
        &mut self,
        all: impl Iterator<Item = RoomName>,
    ) -> Result<Outcomes, ServiceError> {
        let plan = |name: RoomName| {
            let address = check::address(&name, self.importer.backend.domain())?;
            let outcome = match self.state.rooms.is_retired(&address) {
                true => ImportOutcome::Same,
                false => ImportOutcome::New,
            };
            let retire = Command::Rooms(Rooms::Retire(vec![address]));
            Ok((label(&name), outcome, retire))
        };
        self.plan_and_execute(all, label, plan).await
    }
}

fn label(name: &RoomName) -> String {
    format!("{}@{}", name.room, name.service)
}

fn is_same_group(old: &Stored, new: &GroupDefinition) -> bool {
    let has_same_jids = |role, wanted: &Option<Vec<_>>| {
        let mut wanted: Vec<_> = wanted.iter().flatten().collect();
        wanted.sort_unstable();
        wanted.dedup();
        old.with_role(role).eq(wanted)
    };
    (&old.description, old.shared) == (&new.description, new.shared)
        && Some(&old.sharing) == new.sharing.as_ref()
        && has_same_jids(groups::Role::Admin, &new.admins)
        && has_same_jids(groups::Role::Member, &new.members)
}

/// Changes from normal use of a room, such as a new subject, are ignored.
fn is_same_room(old: &StoredRoom, new: &Definition) -> bool {
    *old.settings == new.settings
        && new.created.is_none_or(|created| created == old.created)
        && has_same_affiliations(old, new)
}

/// Whether the affiliations are the same. If a JID is listed twice, the last entry counts.
fn has_same_affiliations(old: &StoredRoom, new: &Definition) -> bool {
    let wanted = new.affiliations.iter().map(|one| match &one.name {
        UserOrGroup::Jid(jid) => (Affiliate::User(jid.bare.clone()), one.affiliation),
        UserOrGroup::Bare(name) => (Affiliate::User(name.account().clone()), one.affiliation),
        UserOrGroup::Group(name) | UserOrGroup::Either(name, _) => {
            (Affiliate::Group(name.clone()), one.affiliation)
        }
    });
    let wanted: HashMap<_, _> = wanted.collect();
    let present = old.affiliations.in_order();
    let is_same =
        |(affiliate, rank): &(&Affiliate, Affiliation)| wanted.get(*affiliate) == Some(rank);
    present.len() == wanted.len() && present.iter().all(is_same)
}
