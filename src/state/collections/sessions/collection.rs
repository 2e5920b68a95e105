//! The [`Collection`] implementation for sessions: commands, effects of other collections, and
//! snapshot records.

use std::sync::Arc;

use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Localpart, Resource};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::{Activity, Announcement, Command, EndReason, LastSeen, Session, SessionRef, Sessions};
use crate::blocks::Filter;
use crate::changes::{ItemChange, Kind, diff_maps, item_changes};
use crate::encoding::{self, DecodeError};
use crate::{Collection, Context, Effect, Event, Output, Records, Refusal, Reply, State};

#[derive(Serialize, Deserialize)]
enum Record {
    Session(Arc<Session>),
    DeadIncarnation(u64),
    Ended(u64, u64),
    #[serde(serialize_with = "Since::<2>::variant")]
    Seen(LastSeen),
}

impl Collection for Sessions {
    type Command = Command;

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        let output = self.dispatch(cx, command, state)?;
        self.record_logouts(cx, &output);
        Ok(output)
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        let output = self.apply_effect(cx, effect);
        self.record_logouts(cx, &output);
        output
    }

    /// The feed only reports opened and closed sessions. Other changes are too frequent.
    fn track(&mut self) {
        self.by_user.track();
    }

    fn touched(&mut self, _: &Context) -> Vec<ItemChange> {
        let before = self.by_user.finish_tracking();
        let none = OrdMap::new();
        let name = |_: &Resource, session: &Arc<Session>| session.jid.to_string();
        let serial = |session: &Arc<Session>| Some(session.serial);
        let users = self.by_user.since(&before);
        let of_user = |(_, old, new): (&Localpart, Option<_>, Option<_>)| {
            let changed = diff_maps(old.unwrap_or(&none), new.unwrap_or(&none));
            item_changes(Kind::Sessions, changed, name, serial)
        };
        users.flat_map(of_user).collect()
    }

    fn records(&self) -> Records<'_> {
        let sessions = self.by_user.values().flat_map(OrdMap::values);
        let sessions = sessions.cloned().map(Record::Session);
        let dead = self
            .dead_incarnations
            .iter()
            .copied()
            .map(Record::DeadIncarnation);
        let ended = self.ended.iter();
        let ended = ended.map(|(serial, last)| Record::Ended(*serial, *last));
        let seen = self.last_seen_at.iter().map(|(user, at)| {
            Record::Seen(LastSeen {
                user: user.clone(),
                at: *at,
            })
        });
        let records = sessions.chain(dead).chain(ended).chain(seen);
        Box::new(records.map(|record| encoding::record(&record)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        match encoding::decode(record)? {
            Record::Session(session) => self.put(session),
            Record::DeadIncarnation(incarnation) => {
                self.dead_incarnations.insert(incarnation);
            }
            Record::Ended(serial, last) => self.ended.push_back((serial, last)),
            Record::Seen(LastSeen { user, at }) => drop(self.last_seen_at.insert(user, at)),
        }
        Ok(())
    }
}

impl Sessions {
    fn dispatch(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        match command {
            Command::Open(new) => self.open(cx, new, state),
            Command::OpenGuest(new) => self.open_guest(cx, *new, state),
            Command::Presence {
                jid,
                serial,
                presence,
            } => self.presence(&jid, serial, presence),
            Command::Detach { jid, serial } => self.detach(cx, &jid, serial),
            Command::Resume {
                jid,
                serial,
                address,
                secure,
            } => self.resume(&jid, serial, address, secure),
            Command::Close {
                jid,
                serial,
                confirmed,
            } => {
                let last = Activity {
                    jid,
                    serial,
                    active: cx.at,
                    confirmed,
                };
                Ok(self.close(cx, &last, EndReason::Closed))
            }
            Command::Replace(SessionRef { jid, serial }) => {
                let session = self.current(&jid, serial)?;
                let replaced = Event::SessionReplaced(Arc::clone(session));
                Ok(Output::with_event(replaced))
            }
            Command::CloseReplaced(last) => Ok(self.close(cx, &last, EndReason::Conflict)),
            Command::SetCarbons {
                jid,
                serial,
                wanted,
            } => {
                self.change(&jid, serial, |session| session.carbons = wanted)?;
                Ok(Output::default())
            }
            Command::Kick { username, resource } => Ok(self.kick(&username, resource.as_ref())),
            Command::Touch(batch) => {
                let mut output = Output::default();
                for activity in &batch {
                    output.append(self.touch(cx, activity));
                }
                Ok(output)
            }
            Command::Broadcast(text) => Ok(self.broadcast(None, text)),
            Command::Announce(Announcement { subject, text }) => {
                Ok(self.broadcast(Some(subject), text))
            }
            Command::RecordAcks(received) => Ok(self.received(received)),
            Command::Move(to) => self.relocate(cx, &to, state),
            Command::CloseUnreachable(SessionRef { jid, serial }) => {
                let lost = Arc::clone(self.current(&jid, serial)?);
                Ok(self.end(vec![lost], EndReason::NodeGone))
            }
            Command::ImportLastSeen(others) => {
                self.import_last_seen(others, state);
                Ok(Output::default())
            }
        }
    }

    fn apply_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            Effect::UserLocked(name) | Effect::UserLoggedOut(name) => self.end_all_of(&name),
            Effect::Undeleted(new) => {
                let seen = new
                    .account()
                    .and_then(|one| Some((one.name.clone(), one.last_seen?)));
                // The account of a directory entry that has returned can have been used since.
                let is_newer = |name: &Localpart| {
                    cx.rules().journals_deletions() && self.last_seen_at.contains_key(name)
                };
                let seen = seen.filter(|(name, _)| !is_newer(name));
                self.last_seen_at.extend(seen);
                Output::default()
            }
            Effect::UserDeleted(name) => {
                self.last_seen_at.remove(&name);
                self.end_for_account(cx, &name, None)
            }
            Effect::UserRenamed { from, to } => {
                self.follow_rename(&from, &to);
                self.end_for_account(cx, &from, Some(&to))
            }
            Effect::MessageArrived(message) => self.route(cx, message, &Filter::default()),
            Effect::FilterReady(filtering) => self.route(cx, filtering.message, &filtering.filter),
            Effect::PrivacyListActivated { jid, name } => {
                self.update(&jid, |session| session.privacy_list = name)
            }
            Effect::PrivacyListRemoved { owner, name } => self.deactivate_list(&owner, &name),
            Effect::PrivateMessageSent {
                message,
                clients,
                author,
            } => self.route_to(cx, message, &clients, author),
            Effect::MessagesAccepted { from, last } => {
                self.update(&from, |session| session.last_message = last)
            }
            Effect::MessagesDelivered { to, messages } => {
                for jid in to {
                    self.update(&jid, |session| {
                        session.deliveries.send(cx.rules(), &messages)
                    });
                }
                Output::default()
            }
            Effect::GroupChanged { name, joined, left } => {
                self.on_group_changed(name, &joined, &left)
            }
            Effect::DevicesRevoked { user, sessions } => self.end_by_serial(&user, &sessions),
            Effect::LoginTokensRevoked { user, id } => self.end_by_login_token(&user, id),
            Effect::IssuedTokensRevoked(key) => self.end_issued_by(cx, key),
            Effect::NodeGone { node, incarnation } => self.end_slice_on(node, incarnation),
            _ => Output::default(),
        }
    }

    fn broadcast(&self, subject: Option<Arc<str>>, text: Arc<str>) -> Output {
        Output {
            reply: Some(Reply::Count(self.len() as u64)),
            ..Output::with_event(Event::Broadcast { subject, text })
        }
    }

    /// Maps the users who joined or left a group to the serials of their sessions.
    fn on_group_changed(&self, group: Arc<str>, joined: &[BareJid], left: &[BareJid]) -> Output {
        let serials_of = |users: &[BareJid]| -> Vec<u64> {
            let sessions = users.iter().flat_map(|user| self.of_jid(user));
            sessions.map(|one| one.serial).collect()
        };
        let joined = serials_of(joined);
        let left = serials_of(left);
        if joined.is_empty() && left.is_empty() {
            return Output::default();
        }
        Output::with_effect(Effect::SessionsRegrouped {
            group,
            joined,
            left,
        })
    }
}
