//! The [`Collection`] implementation for sessions: commands, effects of other collections, and
//! snapshot records.

use std::sync::Arc;

use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Localpart, Resource};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::{Activity, Announcement, Command, EndReason, Named, Seen, Session, Sessions};
use crate::blocks::Filter;
use crate::changes::{Kind, Touch, differing, touches};
use crate::encoding::{self, DecodeError};
use crate::{
    Answer, Collection, Context, Effect, Event, Facts, Output, Question, Records, Refusal, Reply,
};

#[derive(Serialize, Deserialize)]
enum Record {
    Session(Arc<Session>),
    Over(u64),
    Ended(u64, u64),
    #[serde(serialize_with = "Since::<2>::variant")]
    Seen(Seen),
}

impl Collection for Sessions {
    type Command = Command;

    fn questions(command: &Command) -> Vec<Question> {
        match command {
            Command::Open(new) => new.questions(),
            Command::Move(to) => vec![Question::IsUp(to.node, to.incarnation)],
            Command::TakeOver(others) => {
                let user = |one: &Seen| Question::User(one.user.clone());
                others.iter().map(user).collect()
            }
            _ => Vec::new(),
        }
    }

    fn answer(&self, question: &Question) -> Answer {
        match question {
            Question::Session(jid) => Answer::Session(self.get(jid).cloned()),
            Question::SessionsOf(user) => Answer::Sessions(self.of(user).cloned().collect()),
            _ => Answer::Unknown,
        }
    }

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        facts: &Facts,
    ) -> Result<Output, Refusal> {
        let output = self.carry_out(cx, command, facts)?;
        self.note_ends(cx, &output);
        Ok(output)
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        let output = self.follow(cx, effect);
        self.note_ends(cx, &output);
        output
    }

    /// The feed only reports opened and closed sessions. Other changes are too frequent.
    fn track(&mut self) {
        self.by_user.track();
    }

    fn touched(&mut self, _: &Context) -> Vec<Touch> {
        let before = self.by_user.tracked();
        let none = OrdMap::new();
        let name = |_: &Resource, session: &Arc<Session>| session.jid.to_string();
        let serial = |session: &Arc<Session>| Some(session.serial);
        let users = self.by_user.since(&before);
        let of_user = |(_, old, new): (&Localpart, Option<_>, Option<_>)| {
            let changed = differing(old.unwrap_or(&none), new.unwrap_or(&none));
            touches(Kind::Sessions, changed, name, serial)
        };
        users.flat_map(of_user).collect()
    }

    fn records(&self) -> Records<'_> {
        let sessions = self.by_user.values().flat_map(OrdMap::values);
        let sessions = sessions.cloned().map(Record::Session);
        let over = self.over.iter().copied().map(Record::Over);
        let ended = self.ended.iter();
        let ended = ended.map(|(serial, last)| Record::Ended(*serial, *last));
        let seen = self.seen.iter().map(|(user, at)| {
            Record::Seen(Seen {
                user: user.clone(),
                at: *at,
            })
        });
        let records = sessions.chain(over).chain(ended).chain(seen);
        Box::new(records.map(|record| encoding::record(&record)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        match encoding::decode(record)? {
            Record::Session(session) => self.put(session),
            Record::Over(incarnation) => drop(self.over.insert(incarnation)),
            Record::Ended(serial, last) => self.ended.push_back((serial, last)),
            Record::Seen(Seen { user, at }) => drop(self.seen.insert(user, at)),
        }
        Ok(())
    }
}

impl Sessions {
    fn carry_out(
        &mut self,
        cx: &Context,
        command: Command,
        facts: &Facts,
    ) -> Result<Output, Refusal> {
        match command {
            Command::Open(new) => return self.open(cx, new, facts),
            Command::Presence {
                jid,
                serial,
                presence,
            } => return self.presence(&jid, serial, presence),
            Command::Detach { jid, serial } => {
                self.change(&jid, serial, |session| {
                    session.detached = Some(cx.at);
                    (session.address, session.secure) = (None, false);
                })?;
            }
            Command::Resume {
                jid,
                serial,
                address,
                secure,
            } => {
                self.change(&jid, serial, |session| {
                    session.detached = None;
                    (session.address, session.secure) = (address, secure);
                })?;
            }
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
                return Ok(self.close(cx, &last, EndReason::Closed));
            }
            Command::Replace(Named { jid, serial }) => {
                let session = self.current(&jid, serial)?;
                let replaced = Event::SessionReplaced(Arc::clone(session));
                return Ok(Output::with_event(replaced));
            }
            Command::Replaced(last) => {
                return Ok(self.close(cx, &last, EndReason::Conflict));
            }
            Command::Carbons {
                jid,
                serial,
                wanted,
            } => {
                self.change(&jid, serial, |session| session.carbons = wanted)?;
            }
            Command::Kick { username, resource } => {
                return Ok(self.kick(&username, resource.as_ref()));
            }
            Command::Touch(batch) => {
                let mut output = Output::default();
                for activity in &batch {
                    output.append(self.touch(cx, activity));
                }
                return Ok(output);
            }
            Command::Broadcast(text) => return Ok(self.broadcast(None, text)),
            Command::Announce(Announcement { subject, text }) => {
                return Ok(self.broadcast(Some(subject), text));
            }
            Command::Received(received) => return Ok(self.received(received)),
            Command::Move(to) => return self.relocate(cx, &to, facts),
            Command::Lost(Named { jid, serial }) => {
                let lost = Arc::clone(self.current(&jid, serial)?);
                return Ok(self.end(vec![lost], EndReason::NodeGone));
            }
            Command::TakeOver(others) => self.take_over(others, facts),
        }
        Ok(Output::default())
    }

    fn follow(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            Effect::UserLocked(name) | Effect::Expelled(name) => self.end_all_of(&name),
            Effect::UserDeleted(name) => {
                self.seen.remove(&name);
                self.end_all_under(cx, &name, None)
            }
            Effect::UserRenamed { from, to } => {
                self.follow_rename(&from, &to);
                self.end_all_under(cx, &from, Some(&to))
            }
            Effect::MessageArrived(message) => self.route(message, &Filter::default()),
            Effect::FilterReady(filtering) => self.route(filtering.message, &filtering.filter),
            Effect::PrivacyListActivated { jid, name } => {
                self.update(&jid, |session| session.privacy_list = name)
            }
            Effect::PrivacyListRemoved { owner, name } => self.deactivate_list(&owner, &name),
            Effect::PrivateMessageSent {
                message,
                clients,
                author,
            } => self.route_to(message, &clients, author),
            Effect::MessagesAccepted { from, last } => {
                self.update(&from, |session| session.last_message = last)
            }
            Effect::MessagesDelivered { to, messages } => {
                for jid in to {
                    self.update(&jid, |session| session.deliveries.send(&messages));
                }
                Output::default()
            }
            Effect::GroupChanged { name, joined, left } => self.regrouped(name, &joined, &left),
            Effect::DevicesEnded { user, sessions } => self.end_numbered(&user, &sessions),
            Effect::NodeGone { node, incarnation } => self.end_some_on(node, incarnation),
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
    fn regrouped(&self, group: Arc<str>, joined: &[BareJid], left: &[BareJid]) -> Output {
        let of = |users: &[BareJid]| -> Vec<u64> {
            // A user of another server may have the same name.
            let sessions = users.iter().flat_map(|user| {
                let own = self.of(user.node().unwrap_or_default());
                own.filter(|one| one.jid.bare == *user)
            });
            sessions.map(|one| one.serial).collect()
        };
        let (joined, left) = (of(joined), of(left));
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
