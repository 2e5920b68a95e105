//! Before format 7, the log cannot hold a patch. It is applied to a copy of the state, and the whole item is stored.

use std::sync::Arc;

use hearth_state::groups::{self, Role};
use hearth_state::jobs::Request as Part;
use hearth_state::rooms::{self, Room};
use hearth_state::{
    Command, Item, Refusal, State, communication_rules, properties, shared_bookmarks,
};

use super::PatchManager;
use super::change::refused_part;
use super::room::entry;
use crate::backend::Request;
use crate::{Caller, Condition, ServiceError};

/// The item of a command that needs format 7.
fn patched_item(command: &Command) -> Option<Item> {
    Some(match command {
        Command::Groups(groups::Command::Patch(patch)) => Item::Group(patch.name.clone()),
        Command::Rooms(rooms::Command::Patch(patch)) => Item::Room(patch.address.clone()),
        Command::SharedBookmarks(shared_bookmarks::Command::Patch((room, _))) => {
            Item::Bookmark(room.jid())
        }
        Command::CommunicationRules(communication_rules::Command::Patch(_)) => {
            Item::CommunicationRules
        }
        Command::Properties(properties::Command::Patch(values)) => {
            Item::Properties(values.iter().map(|(key, _)| key.clone()).collect())
        }
        _ => return None,
    })
}

impl PatchManager {
    /// Executes one command of a change as a log entry of its own.
    pub(super) async fn execute_whole(
        &self,
        caller: &Caller,
        mut part: Part,
    ) -> Result<(), ServiceError> {
        let Some(item) = patched_item(&part.command) else {
            let executed = self.backend.execute(Request::part(caller, part)).await;
            return executed.map_err(|error| refused_part(error).1);
        };

        let caller = Caller {
            condition: part
                .precondition
                .take()
                .map(|required| Arc::new(Condition::new(*required))),
            ..caller.clone()
        };
        let attempt = async |attempting: &Caller, state: &State| {
            let whole = Part {
                command: self.whole_command(&caller, state, &part.command).await?,
                audit: part.audit.clone(),
                precondition: attempting.condition.as_deref().map(Condition::propose),
            };
            self.backend.execute(Request::part(attempting, whole)).await
        };
        self.retrier.until_no_conflict(&caller, item, attempt).await
    }

    /// The command that stores what a patch makes of its item in this state.
    async fn whole_command(
        &self,
        caller: &Caller,
        before: &State,
        patch: &Command,
    ) -> Result<Command, ServiceError> {
        if let Command::Properties(properties::Command::Patch(values)) = patch {
            let edits = before.properties.edits_for(values.clone());
            return Ok(Command::Properties(properties::Command::Edit(edits)));
        }

        let drafting = caller.drafting(before);
        self.backend
            .execute(Request::unaudited(&drafting, patch.clone()))
            .await?;
        let after = self.backend.local_for(&drafting);

        let whole = match patch {
            Command::Groups(groups::Command::Patch(patch)) => {
                whole_group(before, &after, &patch.name)
            }
            Command::Rooms(rooms::Command::Patch(patch)) => {
                let room = after.rooms.get(&patch.address.service, &patch.address.room);
                room.map(|room| Command::Rooms(whole_room(room, patch)))
            }
            Command::SharedBookmarks(shared_bookmarks::Command::Patch((room, _))) => {
                let bookmark = after.shared_bookmarks.get(&room.jid());
                bookmark.map(|bookmark| {
                    Command::SharedBookmarks(shared_bookmarks::Command::Set((
                        room.clone(),
                        Arc::clone(bookmark),
                    )))
                })
            }
            _ => {
                let rules = after.communication_rules.list().iter();
                let rules = rules.map(|(_, rule)| Arc::clone(rule)).collect();
                Some(Command::CommunicationRules(
                    communication_rules::Command::Replace(rules),
                ))
            }
        };
        whole.ok_or_else(|| Refusal::PreconditionFailed.into())
    }
}

/// What has not changed is omitted, so that a large group stays out of the log if it can.
fn whole_group(before: &State, after: &State, name: &str) -> Option<Command> {
    let (old, new) = (before.groups.get(name)?, after.groups.get(name)?);
    let changed_list = |role| {
        let is_changed = !old.with_role(role).eq(new.with_role(role));
        is_changed.then(|| new.with_role(role).cloned().collect())
    };

    let definition = groups::Definition {
        description: new.description.clone(),
        shared: new.shared,
        admins: changed_list(Role::Admin),
        members: changed_list(Role::Member),
        sharing: (new.sharing != old.sharing).then(|| new.sharing.clone()),
        ..groups::Definition::default()
    };
    let name = name.to_owned();
    Some(Command::Groups(groups::Command::Update {
        name,
        definition,
    }))
}

fn whole_room(room: &Room, patch: &rooms::Patch) -> rooms::Command {
    let address = patch.address.clone();
    let settings = rooms::Settings::clone(&room.settings);
    if patch.subject.is_none() && patch.affiliations.is_empty() {
        let settings = Box::new(settings);
        return rooms::Command::Configure {
            address,
            by: None,
            settings,
        };
    }

    let affiliations = room.affiliations.in_order().into_iter();
    rooms::Command::Define(Box::new(rooms::Definition {
        address,
        service: None,
        permitted: false,
        settings,
        subject: room.subject.as_ref().map(|subject| subject.text.clone()),
        created: None,
        modified: None,
        affiliations: affiliations
            .map(|(affiliate, affiliation)| entry(affiliate.clone(), affiliation))
            .collect(),
        invite: patch.invite,
        imported: None,
        overwrite: None,
    }))
}
