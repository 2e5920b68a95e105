//! Puts back an undeleted room, and the affiliations of an undeleted account or group.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Address, Cause, Room, Rooms};
use crate::affiliations::Affiliate;
use crate::undeletions::{Link, Object, RoomId, Undeletion};
use crate::{Context, Effect, Output};

impl Rooms {
    pub(super) fn undelete(&mut self, cx: &Context, new: &Undeletion) -> Output {
        let mut by_room = BTreeMap::<&RoomId, Vec<&Link>>::new();
        for link in &new.links {
            if let Link::Affiliation { room, .. } = link {
                by_room.entry(room).or_default().push(link);
            }
        }
        let mut output = Output::default();
        if let Object::Room(old) = &new.object {
            // The same `since` gives the same index keys, and so the same archive.
            let mut room = Room {
                settings: Arc::clone(&old.settings),
                subject: old.subject.clone(),
                modified: old.modified,
                history: old.history.iter().cloned().collect(),
                ..Room::new(old.created, old.id.since)
            };
            room.affiliations.follow_rules(cx);
            self.retired.remove(&old.id.address);
            let links = by_room.remove(&old.id).unwrap_or_default();
            self.affiliate_again(&old.id.address, room, &links, &mut output);
        }
        for (id, links) in by_room {
            if let Some(room) = id.find(self).map(|room| Room::clone(room)) {
                self.affiliate_again(&id.address, room, &links, &mut output);
            }
        }
        output
    }

    fn affiliate_again(
        &mut self,
        address: &Address,
        mut room: Room,
        links: &[&Link],
        output: &mut Output,
    ) {
        let mut affiliates = Vec::new();
        for link in links {
            if let Link::Affiliation {
                affiliate,
                affiliation,
                nick,
                ..
            } = link
                && room.affiliations.of(affiliate).is_none()
            {
                room.affiliations.grant(affiliate.clone(), *affiliation);
                if let (Affiliate::User(user), Some(nick)) = (affiliate, nick)
                    && !room.is_nick_taken(nick, user)
                {
                    room.affiliations.reserve(user, Some(nick.clone()));
                }
                affiliates.push(affiliate.clone());
            }
        }
        if room.affiliations.owners() == 0 {
            output
                .effects
                .push(Effect::RoomsOrphaned(vec![address.clone()]));
        }
        self.commit(
            address,
            room,
            affiliates,
            Vec::new(),
            &Cause::default(),
            output,
        );
    }
}
