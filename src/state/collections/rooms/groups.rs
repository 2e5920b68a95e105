//! Updates occupants when a user joins or leaves a group, or when a group is renamed.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Rooms;
use super::event::Cause;
use super::room::{Address, Occupant, Room};
use crate::Output;
use crate::affiliations::Affiliate;
use crate::cleanups::Slice;

impl Rooms {
    /// Renames a group in the occupants of all rooms, and then in affiliations. In this order no
    /// occupant's effective affiliation changes.
    pub(super) fn rename_group(&mut self, from: &Arc<str>, to: &Arc<str>) -> Output {
        let affected_occupants = |(address, room): (Address, &Arc<Room>)| {
            let members = room
                .occupants
                .values()
                .filter(|one| one.groups.contains(from));
            let serials: Vec<u64> = members.map(|one| one.serial).collect();
            (!serials.is_empty()).then_some((address, serials))
        };
        let rooms: Vec<_> = self.iter().filter_map(affected_occupants).collect();
        for (address, serials) in rooms {
            let Some(mut room) = self.copy(&address) else {
                continue;
            };
            for serial in serials {
                change(&mut room, serial, from, false);
                change(&mut room, serial, to, true);
            }
            self.insert(&address, room);
        }
        let [from, to] = [from, to].map(|name| Affiliate::Group(name.to_string()));
        self.rename(&from, Some(&to), &mut Slice::unlimited())
    }

    /// Updates the occupants whose users joined or left a group. They are given by session serial.
    pub(super) fn update_group_membership(
        &mut self,
        group: &Arc<str>,
        joined: &[u64],
        left: &[u64],
    ) -> Output {
        let joined = joined.iter().map(|serial| (*serial, true));
        let left = left.iter().map(|serial| (*serial, false));
        let mut rooms = BTreeMap::<Address, Vec<(u64, bool)>>::new();
        for change in joined.chain(left) {
            for address in self.by_session.get(&change.0) {
                rooms.entry(address.clone()).or_default().push(change);
            }
        }
        let mut output = Output::default();
        for (address, changes) in rooms {
            let Some(mut room) = self.copy(&address) else {
                continue;
            };
            for (serial, is_member) in changes {
                change(&mut room, serial, group, is_member);
            }
            let affiliate = Affiliate::Group(group.to_string());
            if room.affiliations.of(&affiliate).is_none() {
                self.insert(&address, room);
                continue;
            }
            let cause = Cause::default();
            self.commit(&address, room, Vec::new(), Vec::new(), &cause, &mut output);
        }
        output
    }
}

fn change(room: &mut Room, serial: u64, group: &Arc<str>, is_member: bool) {
    let Some(occupant) = room.occupants.get(&serial) else {
        return;
    };
    let others = occupant.groups.iter().filter(|name| *name != group);
    let groups = others.chain(is_member.then_some(group)).cloned().collect();
    let occupant = Occupant {
        groups,
        ..Occupant::clone(occupant)
    };
    room.occupants.insert(serial, Arc::new(occupant));
}
