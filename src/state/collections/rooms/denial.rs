//! Removes the occupants whom a communication rule denies their room.

use super::Rooms;
use super::event::{Cause, LeaveReason, RoomEvent};
use crate::communication_rules::OccupantCheck;
use crate::{Context, Output};

impl Rooms {
    /// They leave as by a ban, but keep their affiliations, so they can return when the rule ends.
    pub(super) fn remove_denied(&mut self, cx: &Context, check: &OccupantCheck) -> Output {
        let cause = Cause {
            reason: Some("A communication rule denies access to this room".into()),
            ..Cause::default()
        };

        let mut output = Output::default();
        for (address, serials) in check.denied(self, &cx.domain) {
            let Some(mut room) = self.copy(&address) else {
                continue;
            };

            let mut events = Vec::new();
            for serial in serials {
                self.by_session.remove(&serial, &address);
                let removed = room.occupants.remove(&serial);
                events.extend(removed.map(|one| RoomEvent::Left(one, LeaveReason::Banned)));
            }

            let has_ended = room.occupants.is_empty() && !room.settings.persistent;
            self.insert(&address, room);
            self.push_events(&address, events, &cause, &mut output);
            if has_ended {
                output.append(self.remove_and_notify(&address, Cause::default()));
            }
        }
        output
    }
}
