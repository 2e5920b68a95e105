//! Multi-user chat rooms (MUC, XEP-0045), with their affiliations, occupants and history.
//!
//! A room is not owned by any node: all nodes know its occupants and see its messages in the same
//! order.

mod access;
#[cfg(any(test, feature = "testing"))]
#[allow(clippy::unwrap_used)]
pub mod arbitrary;
mod collection;
mod decline;
mod definition;
mod denial;
mod entity;
mod erasure;
mod event;
mod grant;
mod groups;
pub(crate) mod invite;
mod legacy_formats;
mod lost;
mod lost_groups;
mod metering;
mod moderation;
pub(crate) mod occupants;
mod overwrite;
mod patch;
mod reconcile;
pub(crate) mod registration;
pub(crate) mod remote;
mod retraction;
mod room;
mod settings;
mod speaker;
#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::panic)]
mod tests;
mod undeletion;

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

pub use decline::Decline;
pub use definition::{AffiliationEntry, Definition, ImportedRoomState};
pub use entity::{BareName, UserOrGroup};
pub use erasure::RoomText;
pub use event::{Cause, HistoryRequest, LeaveReason, RoomEvent};
pub use grant::Grant;
use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Domain, Jid, Localpart, Resource};
use imbl::{OrdMap, OrdSet};
pub use lost_groups::{banned_as, deleted_group_name};
pub use moderation::{Change, ModerationAction};
pub(crate) use occupants::PRESENCE_MAX;
pub use occupants::{BODY_MAX, JoinRequest, affiliation};
pub use overwrite::{AffiliationList, Overwrite};
pub use patch::Patch;
pub use registration::Registration;
pub(crate) use remote::is_remote_sender;
pub use remote::{RemoteOccupants, remote_serial};
pub use room::{Address, GroupchatMessage, Occupant, Room, Subject};
use serde::{Deserialize, Serialize};
pub use settings::{
    AllowPm, Choice, Password, Role, RoomOrigin, SETTINGS, Setting, SettingKind, Settings,
    SettingsPatch, Strict, Switch,
};
pub(crate) use speaker::default_nick;

use crate::affiliations::{Affiliate, Affiliation};
use crate::changes::{TrackedMap, diff_maps};
use crate::cleanups::Slice;
use crate::groups::PresumedMembers;
use crate::pubsub::{Host, Revision};
use crate::util::multimap::MultiMap;
use crate::util::prefix_scan::prefix_scan;
use crate::{Context, Effect, Event, Exceeded, Output, Refusal, Reply, State};

/// The maximum number of rooms.
pub(crate) const ROOMS_MAX: usize = 1_000_000;
/// The maximum number of affiliation changes of non-occupants that one command announces to the
/// occupants.
pub(crate) const MAX_AFFILIATION_NOTICES: usize = 100;
/// The maximum number of retired room names.
pub(crate) const RETIRED_MAX: usize = 100_000;

/// Room commands. If both the service and the room are missing, the refusal names the service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Creates a room, or replaces its settings and affiliations.
    Define(Box<Definition>),
    /// Like [`Command::Define`] for many rooms, each of which may be refused individually.
    DefineEach(Vec<Definition>),
    /// Destroys a room and removes its occupants.
    Destroy {
        address: Address,
        /// Whether to prevent the name from being used again.
        retire: bool,
        /// The requesting owner, or `None` for a server administrator.
        by: Option<BareJid>,
        reason: Option<Box<str>>,
        /// An alternate venue for the occupants.
        alternative: Option<BareJid>,
        /// The password of that room.
        #[serde(with = "Since::<2>")]
        password: Option<Password>,
    },
    Grant(Grant),
    Revoke {
        address: Address,
        /// The affiliation to revoke. It is an error if the user or group has a different one.
        affiliation: Affiliation,
        name: UserOrGroup,
    },
    /// Invites users and the members of groups, each once.
    Invite {
        address: Address,
        names: Vec<UserOrGroup>,
        reason: Option<String>,
        /// The inviting occupant and the serial of their session, or `None` for the API.
        by: Option<(Jid, u64)>,
    },
    Enter {
        address: Address,
        entrant: JoinRequest,
    },
    Leave {
        address: Address,
        /// The serial of the session.
        serial: u64,
        /// The content of the client's unavailable presence. See [`Occupant::presence`].
        #[serde(with = "Since::<2>")]
        presence: Arc<str>,
    },
    Register(Registration),
    /// An occupant or an owner changes roles and affiliations.
    Moderate {
        address: Address,
        by: Jid,
        /// The serial of the session.
        serial: u64,
        changes: Vec<Change>,
    },
    /// An owner changes the settings.
    Configure {
        address: Address,
        /// `None` for a server administrator.
        by: Option<BareJid>,
        settings: Box<Settings>,
    },
    /// Destroys rooms that have been waiting for lost occupants since before this time.
    Expire(Timestamp),
    /// A server administrator changes the role of occupants, or kicks them.
    SetRole {
        address: Address,
        nicks: Vec<Resource>,
        role: Option<Role>,
        reason: Option<Box<str>>,
    },
    /// Prevents these addresses from being used, except those of existing rooms.
    #[serde(serialize_with = "Since::<2>::variant")]
    Retire(Vec<Address>),
    /// Announces the departure of occupants who were lost with their node before this time and have
    /// not rejoined.
    #[serde(serialize_with = "Since::<2>::variant")]
    ExpireLostOccupants(Timestamp),
    /// An owner replaces or removes the room's vCard.
    #[serde(serialize_with = "Since::<2>::variant")]
    SetVcard(NewVcard),
    /// Removes a remote occupant whom stanzas no longer reach.
    #[serde(serialize_with = "Since::<3>::variant")]
    Evict((Address, u64)),
    /// Uses up an invitation.
    #[serde(serialize_with = "Since::<4>::variant")]
    Decline(Box<Decline>),
    #[serde(serialize_with = "Since::<7>::variant")]
    Patch(Box<Patch>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewVcard {
    pub address: Address,
    pub by: BareJid,
    /// The vCard is stored as a PubSub item, so that it is on disk.
    pub revision: Arc<Revision>,
}

#[derive(Clone, Debug, Default)]
pub struct Rooms {
    services: TrackedMap<Domain, OrdMap<Localpart, Arc<Room>>>,
    /// Addresses of destroyed rooms that cannot be used again.
    retired: OrdSet<Address>,
    lost: lost::LostOccupants,
    /// Of the groups that a room bans.
    presumed: PresumedMembers,
    /// The number of rooms. Derived, like the indexes below.
    count: usize,
    /// The number of rooms with occupants.
    occupied: usize,
    by_affiliate: MultiMap<Affiliate, Address>,
    by_session: MultiMap<u64, Address>,
    pub remote: RemoteOccupants,
    /// Rooms that are waiting for lost occupants, oldest first.
    abandoned: OrdSet<(Timestamp, Address)>,
    meter: metering::Meter,
    deferred: reconcile::Deferred,
}

impl Rooms {
    pub fn get(&self, service: &str, room: &str) -> Option<&Arc<Room>> {
        self.services.get(service)?.get(room)
    }

    pub fn at(&self, address: &Address) -> Option<&Arc<Room>> {
        self.get(&address.service, &address.room)
    }

    pub fn iter(&self) -> impl Iterator<Item = (Address, &Arc<Room>)> {
        self.services.iter().flat_map(|(service, rooms)| {
            rooms.iter().map(|(name, room)| {
                let address = Address {
                    service: service.clone(),
                    room: name.clone(),
                };
                (address, room)
            })
        })
    }

    /// The rooms of a service after `room`, sorted by name.
    pub fn after(
        &self,
        service: &str,
        room: Option<&Localpart>,
    ) -> impl Iterator<Item = (&Localpart, &Arc<Room>)> {
        let from = room.map_or(Bound::Unbounded, Bound::Excluded);
        let rooms = self.services.get(service).into_iter();
        rooms.flat_map(move |rooms| rooms.range::<_, Localpart>((from, Bound::Unbounded)))
    }

    /// The rooms of a service whose names start with `prefix` and sort after `after`.
    pub fn with_prefix<'s>(
        &'s self,
        service: &str,
        prefix: &'s str,
        after: &str,
    ) -> impl Iterator<Item = (&'s Localpart, &'s Arc<Room>)> + use<'s> {
        let rooms = self.services.get(service).into_iter();
        let after = after.to_owned();
        rooms.flat_map(move |rooms| prefix_scan(rooms, prefix, &after))
    }

    pub fn len(&self) -> usize {
        self.count
    }

    /// The rooms in which a user or group has an affiliation.
    pub fn of<'a>(
        &'a self,
        affiliate: &'a Affiliate,
    ) -> impl Iterator<Item = (&'a Address, Affiliation)> + 'a {
        let rooms = self.by_affiliate.get(affiliate);
        rooms.filter_map(|address| {
            let room = self.at(address)?;
            Some((address, room.affiliations.of(affiliate)?))
        })
    }

    /// The rooms that differ in a later version of the collection, with both of their versions. It skips what the two share.
    pub fn updated_in<'s>(
        &'s self,
        later: &'s Self,
    ) -> impl Iterator<Item = (Address, [&'s Arc<Room>; 2])> {
        let services = self
            .services
            .iter()
            .filter_map(|(service, old)| Some((service, old, later.services.get(service)?)));

        services.flat_map(|(service, old, new)| {
            diff_maps(old, new).filter_map(|(room, old, new)| {
                let address = Address {
                    service: service.clone(),
                    room: room.clone(),
                };
                Some((address, [old?, new?]))
            })
        })
    }

    /// The rooms that a session has entered.
    pub fn entered_by<'a>(&'a self, serial: &'a u64) -> impl Iterator<Item = &'a Address> + 'a {
        self.by_session.get(serial)
    }

    /// The number of rooms with occupants.
    pub fn occupied(&self) -> usize {
        self.occupied
    }

    /// A cheap copy of a room, to be changed and passed to [`Rooms::insert`].
    fn copy(&self, address: &Address) -> Option<Room> {
        let room = self.at(address)?;
        Some(Room::clone(room))
    }

    /// Like [`Rooms::copy`], but fails if the service or the room is missing.
    fn find(&self, state: &State, address: &Address) -> Result<Room, Refusal> {
        if !state.services.contains(&address.service) {
            return Err(Refusal::ServiceNotFound(address.service.to_string()));
        }
        self.copy(address)
            .ok_or_else(|| Refusal::RoomNotFound(address.room.to_string()))
    }

    fn insert(&mut self, address: &Address, room: Room) {
        let rooms = self
            .services
            .get_or_insert_with(address.service.clone(), OrdMap::new);
        if !rooms.contains_key(&address.room) {
            self.meter.added(address, &room);
        }
        let old = rooms.get(&address.room).map(Arc::as_ref);
        self.remote.follow(address, old, Some(&room));
        let is_occupied = !room.occupants.is_empty();
        let old = rooms.insert(address.room.clone(), Arc::new(room));
        self.count += usize::from(old.is_none());
        let was_occupied = old.is_some_and(|old| !old.occupants.is_empty());
        self.occupied = self.occupied + usize::from(is_occupied) - usize::from(was_occupied);
    }

    fn remove(&mut self, address: &Address) -> Option<Arc<Room>> {
        let rooms = self.services.get_mut(&address.service)?;
        let room = rooms.remove(&address.room)?;
        if rooms.is_empty() {
            self.services.remove(&address.service);
        }
        self.count -= 1;
        self.meter.removed(address, &room);
        self.remote.follow(address, Some(&room), None);
        self.occupied -= usize::from(!room.occupants.is_empty());
        for affiliate in room.affiliations.affiliates() {
            self.by_affiliate.remove(affiliate, address);
        }
        for serial in room.occupants.keys() {
            self.by_session.remove(serial, address);
        }
        self.lost.remove(address);
        if let Some(since) = room.abandoned {
            self.abandoned.remove(&(since, address.clone()));
        }
        if !room.affiliations.presumed_outcasts.is_empty() {
            self.prune_presumed();
        }
        Some(room)
    }

    fn set_abandoned(&mut self, address: &Address, room: &mut Room, since: Option<Timestamp>) {
        if let Some(old) = std::mem::replace(&mut room.abandoned, since) {
            self.abandoned.remove(&(old, address.clone()));
        }
        if let Some(since) = since {
            self.abandoned.insert((since, address.clone()));
        }
    }

    /// The earliest time since which a room has been waiting for occupants that were lost with
    /// their node.
    pub fn abandoned(&self) -> Option<Timestamp> {
        self.abandoned.get_min().map(|(since, _)| *since)
    }

    /// Removes a room and its occupants.
    fn remove_and_notify(&mut self, address: &Address, cause: Cause) -> Output {
        let Some(room) = self.remove(address) else {
            return Output::default();
        };
        let occupants = room.occupants().into_iter().cloned().collect();
        let ended = Event::Room {
            address: address.clone(),
            room,
            event: RoomEvent::Destroyed(occupants),
            cause,
        };
        Output {
            effects: vec![Effect::RoomEnded(address.clone())],
            ..Output::with_event(ended)
        }
    }

    fn set_vcard(&self, state: &State, new: NewVcard) -> Result<Output, Refusal> {
        self.find_as_owner(state, &new.address, &new.by)?;
        Ok(Output::with_effect(Effect::ItemsRevised {
            host: Host::Room(new.address),
            revision: new.revision,
            overrules: false,
        }))
    }

    /// Emits events with the current state of a room.
    fn events(&self, address: &Address, events: impl IntoIterator<Item = RoomEvent>) -> Output {
        let mut output = Output::default();
        self.push_events(address, events, &Cause::default(), &mut output);
        output
    }

    fn push_events(
        &self,
        address: &Address,
        events: impl IntoIterator<Item = RoomEvent>,
        cause: &Cause,
        output: &mut Output,
    ) {
        if let Some(room) = self.at(address) {
            output
                .events
                .extend(events.into_iter().map(|event| Event::Room {
                    address: address.clone(),
                    room: Arc::clone(room),
                    event,
                    cause: cause.clone(),
                }));
        }
    }

    /// Stores a changed room and applies its new affiliations and settings to the occupants.
    /// `affiliates` are those whose affiliation may have changed, and `events` are the events so
    /// far.
    fn commit(
        &mut self,
        address: &Address,
        mut room: Room,
        affiliates: Vec<Affiliate>,
        mut events: Vec<RoomEvent>,
        cause: &Cause,
        output: &mut Output,
    ) {
        let old = self.at(address).cloned();
        for affiliate in &affiliates {
            let before = old.as_ref().and_then(|old| old.affiliations.of(affiliate));
            if let Affiliate::User(jid) = affiliate
                && before != room.affiliations.of(affiliate)
            {
                output.reaffiliated.push(jid.clone());
            }
        }

        if let Some(old) = old {
            self.meter.changed(address, (&old, &room), &affiliates);
            if old.settings != room.settings {
                events.push(RoomEvent::Configured(Arc::clone(&old.settings)));
            }
            events.extend(non_occupant_events(&old, &room, &affiliates));
        }
        for affiliate in affiliates {
            if room.affiliations.of(&affiliate).is_some() {
                self.by_affiliate.insert(affiliate, address.clone());
            } else {
                self.by_affiliate.remove(&affiliate, address);
            }
        }
        if room.settings.persistent {
            self.set_abandoned(address, &mut room, None);
        }
        let had_presumed = !room.affiliations.presumed_outcasts.is_empty();
        self.attach_presumed(&mut room);
        self.insert_reconciled(address, room, events, cause, output);
        if had_presumed {
            self.prune_presumed();
        }
    }

    fn define_each(&mut self, cx: &Context, definitions: Vec<Definition>, state: &State) -> Output {
        let mut all = Output::default();
        let mut define = |definition: Definition| {
            if cx.rules().limits_invitation_volume()
                && definition.invite
                && all.effects.len() > invite::BULK_INVITATIONS_MAX
            {
                return Some(Refusal::TooMany(Exceeded::Invitations));
            }
            let defined = self.define(cx, definition, state);
            defined.map(|output| all.append(output)).err()
        };
        let each = definitions.into_iter().map(&mut define).collect();
        all.reply = Some(Reply::Each(each));
        all
    }

    fn retire(&mut self, addresses: Vec<Address>) -> Result<Output, Refusal> {
        if self.retired.len() + addresses.len() > RETIRED_MAX {
            return Err(Refusal::TooMany(Exceeded::RetiredRooms));
        }
        let is_free = |address: &Address| self.at(address).is_none();
        let free: Vec<Address> = addresses.into_iter().filter(is_free).collect();
        self.retired.extend(free);
        Ok(Output::default())
    }

    /// The addresses that cannot be used again.
    pub fn retired(&self) -> impl Iterator<Item = &Address> {
        self.retired.iter()
    }

    /// Whether this address cannot be used again.
    pub fn is_retired(&self, address: &Address) -> bool {
        self.retired.contains(address)
    }

    fn destroy(
        &mut self,
        cx: &Context,
        state: &State,
        address: Address,
        retire: bool,
        by: Option<&BareJid>,
        cause: Cause,
    ) -> Result<Output, Refusal> {
        match by {
            Some(by) => drop(self.find_as_owner(state, &address, by)?),
            None => drop(self.find(state, &address)?),
        }
        if retire && self.retired.len() >= RETIRED_MAX {
            return Err(Refusal::TooMany(Exceeded::RetiredRooms));
        }
        let ending = self.room_ending(cx, &address);
        let mut output = self.remove_and_notify(&address, cause);
        output.effects.extend(ending);
        if retire {
            self.retired.insert(address);
        }
        Ok(output)
    }

    /// Renames or removes a user or group in all affiliations. Rooms that lose their last owner get
    /// a new one.
    fn rename(&mut self, from: &Affiliate, to: Option<&Affiliate>, slice: &mut Slice) -> Output {
        let mut output = match from {
            Affiliate::User(user) => self.expire_lost_of(user),
            Affiliate::Group(_) => Output::default(),
        };
        let rooms = slice.take(self.by_affiliate.get(from).cloned(), |address| {
            let room = self.at(address);
            room.map_or(0, |room| room.occupant_count() / 10)
        });
        let mut orphaned = Vec::new();
        for address in rooms {
            let Some(mut room) = self.copy(&address) else {
                continue;
            };
            let owners = room.affiliations.owners();
            match to {
                Some(to) => room.affiliations.rename(from, to.clone()),
                None => drop(room.affiliations.revoke(from)),
            }
            if owners > 0 && room.affiliations.owners() == 0 {
                orphaned.push(address.clone());
            }
            let changed = std::iter::once(from).chain(to).cloned().collect();
            self.commit(
                &address,
                room,
                changed,
                Vec::new(),
                &Cause::default(),
                &mut output,
            );
        }
        if !orphaned.is_empty() {
            output.effects.push(Effect::RoomsOrphaned(orphaned));
        }
        output
    }

    fn assign_owner(&mut self, rooms: Vec<Address>, owner: &Affiliate) -> Output {
        let mut output = Output::default();
        for address in rooms {
            if let Some(mut room) = self.copy(&address) {
                room.affiliations.grant(owner.clone(), Affiliation::Owner);
                let owners = vec![owner.clone()];
                self.commit(
                    &address,
                    room,
                    owners,
                    Vec::new(),
                    &Cause::default(),
                    &mut output,
                );
            }
        }
        output
    }
}

/// Events for the changed affiliations of users who are not in the room (XEP-0045 §9, §10).
fn non_occupant_events(old: &Room, new: &Room, changed: &[Affiliate]) -> Vec<RoomEvent> {
    if old.iter().next().is_none() {
        return Vec::new(); // no occupants to notify
    }
    let inside: BTreeSet<&BareJid> = old.iter().map(|one| &one.session.bare).collect();
    let changed: BTreeSet<&Affiliate> = changed.iter().collect();
    let event = |affiliate: &Affiliate| match affiliate {
        Affiliate::User(user) if !inside.contains(user) => {
            let is_new = new.affiliations.of(affiliate) != old.affiliations.of(affiliate);
            is_new.then(|| RoomEvent::AffiliationChanged(user.clone()))
        }
        _ => None,
    };
    let events = changed.into_iter().filter_map(event);
    events.take(MAX_AFFILIATION_NOTICES).collect()
}
