//! The [`Collection`] implementation for rooms: commands, effects of other collections, and snapshot
//! records.

use std::sync::Arc;

use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Domain, Localpart};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::event::{Cause, LeaveReason, RoomEvent};
use super::lost::LostOccupant;
use super::occupants::push_history;
use super::room::{Address, Room, StoredRoom};
use super::{Command, Rooms};
use crate::affiliations::Affiliate;
use crate::changes::{ItemChange, Kind, diff_maps, item_changes};
use crate::cleanups::Slice;
use crate::encoding::{self, DecodeError};
use crate::groups::PresumedGroup;
use crate::quotas;
use crate::{Collection, Context, Effect, Item, Output, Records, Refusal, State};

#[derive(Serialize, Deserialize)]
enum Record {
    Room(Address, Box<StoredRoom>),
    Retired(Address),
    #[serde(serialize_with = "Since::<2>::variant")]
    Lost(Arc<LostOccupant>),
    #[serde(serialize_with = "Since::<3>::variant")]
    Charge(quotas::Record<Address>),
    #[serde(serialize_with = "Since::<6>::variant")]
    Presumed((PresumedGroup, Vec<BareJid>)),
}

impl Rooms {
    pub(super) fn dispatch(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        match command {
            Command::Define(definition) => self.define(cx, *definition, state),
            Command::DefineEach(definitions) => Ok(self.define_each(cx, definitions, state)),
            Command::Destroy {
                address,
                retire,
                by,
                reason,
                alternative,
                password,
            } => {
                let cause = Cause {
                    actor: None,
                    reason: reason.map(Into::into),
                    alternative,
                    password,
                };
                self.destroy(cx, state, address, retire, by.as_ref(), cause)
            }
            Command::Grant(grant) => self.grant(cx, state, grant),
            Command::Revoke {
                address,
                affiliation,
                name,
            } => self.revoke(state, &address, affiliation, &name),
            Command::Invite {
                address,
                names,
                reason,
                by,
            } => self.invite(cx, state, &address, &names, reason.as_deref(), by),
            Command::Enter { address, entrant } => self.enter(cx, state, &address, entrant),
            Command::Leave {
                address,
                serial,
                presence: farewell,
            } => self.leave(cx, state, &address, (serial, farewell), LeaveReason::Left),
            Command::Evict((address, serial)) => {
                let leaving = (serial, Arc::default());
                self.leave(cx, state, &address, leaving, LeaveReason::Unreachable)
            }
            Command::Register(registration) => self.register(cx, state, registration),
            Command::Moderate {
                address,
                by,
                serial,
                changes,
            } => self.moderate(cx, state, &address, (&by, serial), changes),
            Command::Configure {
                address,
                by,
                settings,
            } => self.configure(cx, state, &address, by.as_ref(), *settings),
            Command::Expire(before) => Ok(self.expire(before)),
            Command::SetRole {
                address,
                nicks,
                role,
                reason,
            } => self.set_roles(cx, state, &address, &nicks, (role, reason)),
            Command::Retire(addresses) => self.retire(addresses),
            Command::ExpireLostOccupants(before) => Ok(self.expire_lost(before)),
            Command::SetVcard(new) => self.set_vcard(state, new),
            Command::Decline(decline) => self.decline(cx, state, &decline),
            Command::Patch(patch) => self.patch(cx, state, *patch),
        }
    }

    fn react(&mut self, cx: &Context, effect: Effect) -> Output {
        self.meter.charges.follow(&effect);
        let user = |name| Affiliate::User(BareJid::new(Some(&name), &cx.domain));
        let is_deletion = matches!(effect, Effect::UserDeleted(_));
        match effect {
            Effect::Undeleted(new) => self.undelete(cx, &new),
            Effect::UserDeleted(name) | Effect::CleanupContinued(name) => {
                let mut slice = Slice::new(cx);
                let affiliate = user(name.clone());
                let ending = is_deletion.then(|| self.affiliate_ending(cx, &affiliate));
                let mut output = self.rename(&affiliate, None, &mut slice);
                output.effects.extend(ending.flatten());
                slice.finish(&name, output)
            }
            Effect::UserRenamed { from, to } => {
                self.rename(&user(from), Some(&user(to)), &mut Slice::unlimited())
            }
            Effect::GroupDeleted { name, .. } => {
                let affiliate = Affiliate::Group(name.to_string());
                let ending = self.affiliate_ending(cx, &affiliate);
                let mut output = self.rename(&affiliate, None, &mut Slice::unlimited());
                output.effects.extend(ending);
                output
            }
            Effect::FormatRaised { from, to } => self.migrate(from, to),
            Effect::GroupRenamed { from, to, .. } => self.rename_group(&from, &to),
            Effect::SessionsRegrouped {
                group,
                joined,
                left,
            } => self.update_group_membership(&group, &joined, &left),
            Effect::OccupantCheckDue(check) => self.remove_denied(cx, &check),
            Effect::UsersUngrouped { users, groups } => self.presume_members(&users, groups),
            Effect::RoomsInherited { rooms, owner } => {
                self.assign_owner(rooms, &Affiliate::User(owner))
            }
            Effect::SessionsEnded {
                sessions, reason, ..
            } => self.leave_all(cx, &sessions, reason),
            Effect::SessionMoved(session) => self.relocate(&session),
            Effect::RoomMessageSent {
                address,
                message,
                stanza,
                is_subject,
                is_transient,
                history_size: keep,
            } => {
                let remote = self.send_to_remote(&address, message.id);
                let event = RoomEvent::Message {
                    message,
                    stanza,
                    is_transient,
                };
                let mut output = self.record_message(&address, event, is_subject, keep);
                output.effects.extend(remote);
                output
            }
            Effect::RoomAvatarChanged(address) => self.events(&address, [RoomEvent::AvatarChanged]),
            Effect::RoomMessagesRetracted {
                address,
                messages,
                subjects,
                placeholder,
            } => self.redact(&address, &messages, &subjects, &placeholder),
            Effect::RoomMessageModerated {
                address,
                notice,
                stanza,
                history_size: keep,
            } => {
                let mut output = self.record_moderation(&address, &notice, stanza, keep);
                output
                    .effects
                    .extend(self.send_to_remote(&address, notice.id));
                output
            }
            Effect::RoomMessageErased { message, location } => {
                self.erase_message(message, &location)
            }
            Effect::RoomMessageRestored {
                address,
                message,
                history_size: keep,
            } => {
                if let Some(mut room) = self.copy(&address) {
                    // From format 3 on, an imported message can be older than the history, which
                    // must stay sorted.
                    let times = room.history.iter().rev().map(|other| other.at);
                    let count = times
                        .take_while(|at| {
                            cx.rules().backfills_imported_messages() && *at > message.at
                        })
                        .count();
                    let newer = room.history.split_off(room.history.len() - count);
                    push_history(&mut room, Some(&message), keep);
                    for other in &newer {
                        push_history(&mut room, Some(other), keep);
                    }
                    self.insert(&address, room);
                }
                Output::default()
            }
            _ => Output::default(),
        }
    }
}

impl Collection for Rooms {
    type Command = Command;

    fn content(&self, item: &Item) -> Option<Vec<u8>> {
        match item {
            Item::Room(address) => Some(self.at(address)?.content()),
            _ => None,
        }
    }

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        self.execute_metered(cx, command, state)
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        let presumption = match &effect {
            Effect::UserDeleted(name) => self
                .presumed
                .ending(cx, &BareJid::new(Some(name), &cx.domain)),
            _ => None,
        };

        let mut output = self.with_presumed_following(cx, effect, Self::react);
        output.effects.extend(presumption);
        output
    }

    fn track(&mut self) {
        self.services.track();
    }

    fn touched(&mut self, _: &Context) -> Vec<ItemChange> {
        let before = self.services.finish_tracking();
        let none = OrdMap::new();
        let services = self.services.since(&before);
        let of_service = |(service, old, new): (&Domain, Option<_>, Option<_>)| {
            let changed = diff_maps(old.unwrap_or(&none), new.unwrap_or(&none));
            let name = |room: &Localpart, _: &_| format!("{room}@{service}");
            item_changes(Kind::Rooms, changed, name, |room: &Arc<Room>| {
                Some(room.visible_fields())
            })
        };
        services.flat_map(of_service).collect()
    }

    fn records(&self) -> Records<'_> {
        let record = |(address, room): (Address, &Arc<Room>)| {
            Record::Room(address, Box::new(room.as_ref().into()))
        };
        let rooms = self.iter().map(record);
        let retired = self.retired.iter().cloned().map(Record::Retired);
        let lost = self.lost.values().flat_map(OrdMap::values);
        let lost = lost.cloned().map(Record::Lost);
        // Charges come first, so that a room is not counted for its first owner when it is restored.
        let charges = self.meter.charges.records().map(Record::Charge);
        let members =
            |group: &PresumedGroup| (group.clone(), self.presumed.of(group).cloned().collect());
        let presumed = self.presumed.groups().map(members).map(Record::Presumed);
        let records = charges
            .chain(presumed)
            .chain(rooms)
            .chain(retired)
            .chain(lost);
        Box::new(records.map(|record| encoding::record(&record)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        match encoding::decode(record)? {
            Record::Retired(address) => drop(self.retired.insert(address)),
            Record::Charge(charge) => self.meter.charges.restore(charge),
            Record::Lost(lost) => self.add_lost(LostOccupant::clone(&lost)),
            Record::Presumed((group, members)) => self.presumed.add(group, members),
            Record::Room(address, stored) => {
                let mut room = Room::from(*stored);
                self.attach_presumed(&mut room);
                for affiliate in room.affiliations.affiliates() {
                    self.by_affiliate.insert(affiliate.clone(), address.clone());
                }
                for serial in room.occupants.keys() {
                    self.by_session.insert(*serial, address.clone());
                }
                if let Some(since) = room.abandoned {
                    self.abandoned.insert((since, address.clone()));
                }
                self.insert(&address, room);
            }
        }
        Ok(())
    }
}
