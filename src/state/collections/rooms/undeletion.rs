//! Puts back an undeleted room, and the affiliations of an undeleted account or group. A deletion
//! reports what it ends.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Address, Cause, Room, Rooms};
use crate::affiliations::{Affiliate, Affiliation};
use crate::issuer::DELETED;
use crate::undeletions::{Access, Change, Digest, Link, Name, Object, RoomId, Undeletion};
use crate::{Context, Effect, Output};

impl Rooms {
    fn affiliations_held<'a>(
        &'a self,
        affiliate: &'a Affiliate,
    ) -> impl Iterator<Item = (RoomId, Affiliation)> + 'a {
        self.by_affiliate.get(affiliate).filter_map(move |address| {
            let room = self.get(&address.service, &address.room)?;
            let id = RoomId {
                address: address.clone(),
                since: room.since,
            };
            Some((id, room.affiliations.of(affiliate)?))
        })
    }

    pub(super) fn affiliate_ending(&self, cx: &Context, affiliate: &Affiliate) -> Option<Effect> {
        if !cx.rules().has_undeletion() {
            return None;
        }
        let (holder, mut access) = (Digest::affiliate(affiliate), Access::default());
        for (id, affiliation) in self.affiliations_held(affiliate) {
            access.add(Digest::room(&id), holder, affiliation);
        }
        (access != Access::default()).then(|| Effect::AccessEnded(holder, Box::new(access)))
    }

    pub(super) fn room_ending(&self, cx: &Context, address: &Address) -> Vec<Effect> {
        let room = self.get(&address.service, &address.room);
        let Some(room) =
            room.filter(|room| cx.rules().has_undeletion() && room.settings.persistent)
        else {
            return Vec::new();
        };
        let id = RoomId {
            address: address.clone(),
            since: room.since,
        };

        let item = Digest::room(&id);
        let mut access = Access::of_settings(item, &room.settings);
        for (affiliate, affiliation) in room.affiliations.in_order() {
            // A backup knows a deleted group by the name that it had.
            let holder = match affiliate {
                Affiliate::Group(name)
                    if cx.rules().journals_deletions() && affiliation == Affiliation::Outcast =>
                {
                    Digest::group(name.strip_suffix(DELETED).unwrap_or(name))
                }
                _ => Digest::affiliate(affiliate),
            };
            access.add(item, holder, affiliation);
        }

        let deletion = Change::Deleted(Name::Room(id)).into_effect(cx);
        Vec::from_iter(
            deletion
                .into_iter()
                .chain([Effect::AccessEnded(item, Box::new(access))]),
        )
    }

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
