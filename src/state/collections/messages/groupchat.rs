//! MUC messages: groupchat messages, private messages and subject changes (XEP-0045 §7.4, §7.5,
//! §8.1).

use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid, Localpart, Resource};

use super::delivery::MAX_OFFLINE_FOR_OUTSIDERS;
use super::legacy_formats::send_unarchived;
use super::{Appended, FeedInfo, Handling, Message, Messages, NewMessage, RoomMessageKind, Sent};
use crate::communication_rules::Target;
use crate::rooms::{Address, BODY_MAX, GroupchatMessage, Occupant, Room};
use crate::{Context, Effect, Event, Exceeded, IndexKey, Output, Refusal, State};

/// The index key for all archived messages of a room, or for those of one occupant, by nickname or
/// bare JID. `since` distinguishes the room from an earlier one with the same name.
pub fn room_index_key(room: &BareJid, since: u64, by: Option<&str>) -> IndexKey {
    use sha2::{Digest, Sha256};
    let mut hash = Sha256::new();
    hash.update(since.to_be_bytes());
    hash.update(room.as_str());
    if let Some(by) = by {
        hash.update([0]);
        hash.update(by);
    }
    let hash: [u8; 32] = hash.finalize().into();
    // In contrast, a user's key has the archive number in the first half, and zeros or the hash of
    // a contact in the second.
    IndexKey(*hash.first_chunk().unwrap_or(&[0; 16]))
}

pub(super) fn occupant_jid(address: &Address, occupant: &Occupant) -> Jid {
    Jid::new(address.jid(), Some(occupant.nick.clone()))
}

/// Indexes a message by room, by nickname and by real JID. Only some users may search by the
/// latter.
pub(super) fn index_keys(room: &Room, message: &Message, speaker: &BareJid) -> Vec<IndexKey> {
    let nick = message.from.to_string();
    let by = [None, Some(&*nick), Some(speaker.as_str())];
    let index_key = |by| room_index_key(&message.to.bare, room.since, by);
    by.map(index_key).to_vec()
}

/// A message to all occupants of a room, or a new subject.
pub(super) struct Groupchat<'a> {
    pub nick: Resource,
    /// The sender's real JID.
    pub from: Jid,
    pub stanza: &'a Arc<str>,
    pub handling: Handling,
    pub text: &'a str,
    pub is_subject: bool,
    pub history_limit: u32,
    /// See [`FeedInfo::caller`].
    pub caller: Option<&'a Arc<str>>,
}

impl Messages {
    /// Sends a message to a room, or to one of its occupants.
    pub(super) fn send_to_room(
        &mut self,
        cx: &Context,
        state: &State,
        serial: u64,
        new: &NewMessage,
        history_limit: u32,
    ) -> Result<Output, Refusal> {
        let missing = || Refusal::RoomNotFound(new.to.to_string());
        let address = Address::of(&new.to.bare).ok_or_else(missing)?;
        let room = state.rooms.at(&address).ok_or_else(missing)?;
        if let Some(RoomMessageKind::Subject(text) | RoomMessageKind::Body(text)) = &new.room
            && text.len() > BODY_MAX
        {
            return Err(Refusal::TooMany(Exceeded::MessageBytes));
        }

        let (speaker, text, is_subject) = match &new.room {
            Some(RoomMessageKind::Subject(text)) => (room.subject_setter(serial)?, text, true),
            Some(RoomMessageKind::Body(text)) => (room.speaker(serial)?, text, false),
            Some(RoomMessageKind::Private) | None => {
                return match cx.rules().archives_private_room_messages() {
                    true => self.send_privately(cx, state, (&address, room), (serial, None), new),
                    false => send_unarchived(&address, room, serial, new),
                };
            }
        };
        state.check_communication(cx, &speaker.session.bare, Target::Room(&new.to.bare))?;

        let groupchat = Groupchat {
            nick: speaker.nick.clone(),
            from: speaker.session.clone(),
            stanza: &new.stanza,
            handling: new.handling,
            text,
            is_subject,
            history_limit,
            caller: None,
        };
        Ok(self.send_groupchat(cx, &address, room, groupchat))
    }

    /// Archives a groupchat message. The room reacts to the effect, and notifies its occupants.
    pub(super) fn send_groupchat(
        &mut self,
        cx: &Context,
        address: &Address,
        room: &Room,
        new: Groupchat,
    ) -> Output {
        let message = Message {
            from: Jid::new(address.jid(), Some(new.nick.clone())),
            to: address.jid().into(),
            stanza: Arc::clone(new.stanza),
            handling: new.handling,
        };

        let is_archived = room.settings.log_enabled && !new.handling.is_transient;
        let index_keys = match is_archived || cx.rules().unlists_all_unarchived() {
            true => index_keys(room, &message, &new.from.bare),
            false => Vec::new(),
        };
        let feed = is_archived.then(|| FeedInfo {
            is_offline: false,
            caller: new.caller.cloned(),
        });
        let Appended { id, at, put } =
            self.archive(cx, message, Some(new.from.clone()), index_keys, feed);

        // A message that the room does not archive still has a record, hidden from archive queries,
        // because the history and the links refer to messages by their number.
        if !is_archived {
            self.unlist(cx, id);
        }
        if !room.settings.log_enabled {
            self.note_gap(super::GapSource::Room(address.jid()));
        }

        let woken = self
            .push
            .on_groupchat(cx, (id, new.stanza), room, &new.from.bare);
        let message = GroupchatMessage {
            author: self.history_author(cx, &new.from.bare, id),
            id,
            nick: new.nick,
            from: new.from,
            body: new.text.into(),
            at,
        };
        Output {
            table: vec![put],
            events: woken.into_iter().collect(),
            ..Output::with_effect(Effect::RoomMessageSent {
                address: address.clone(),
                message: Arc::new(message),
                stanza: Arc::clone(new.stanza),
                is_subject: new.is_subject,
                is_transient: new.handling.is_transient,
                history_size: new.history_limit,
            })
        }
    }

    /// See [`GroupchatMessage::author`]. `id` is the number of the message.
    pub(super) fn history_author(
        &mut self,
        cx: &Context,
        sender: &BareJid,
        id: u64,
    ) -> Option<IndexKey> {
        let author = sender
            .local_user(&cx.domain)
            .filter(|_| cx.rules().tracks_all_authors())?;
        Some(self.archives.assign_author_key(&author, id))
    }

    /// Delivers a private message to all sessions that share the nickname. Each user's archive
    /// stores it as that user saw it, because they may not know the other's real JID.
    pub(super) fn send_privately(
        &mut self,
        cx: &Context,
        state: &State,
        (address, room): (&Address, &Room),
        (serial, caller): (u64, Option<&Arc<str>>),
        new: &NewMessage,
    ) -> Result<Output, Refusal> {
        let speaker = room.private_sender(serial)?;
        let nick = new.to.resource.as_ref().ok_or(Refusal::NotAnOccupant)?;
        let clients: Vec<Jid> = room
            .with_nick(nick)
            .map(|one| one.session.clone())
            .collect();
        let to = match &clients[..] {
            [] => return Err(Refusal::NotAnOccupant),
            [client] => client.clone(),
            [client, ..] => client.bare.clone().into(),
        };

        for target in [Target::Room(&new.to.bare), Target::Peer(&to.bare)] {
            state.check_communication(cx, &speaker.session.bare, target)?;
        }

        let is_to_oneself = to.bare == speaker.session.bare;
        let message = Message {
            from: occupant_jid(address, speaker),
            to,
            stanza: Arc::clone(&new.stanza),
            // No carbons: each session in the room receives the message directly.
            handling: Handling {
                is_private: true,
                ..new.handling
            },
        };

        let mut output = Output::default();
        let author = speaker.session.bare.local_user(&cx.domain);
        if room.with_nick(nick).any(|one| one.is_remote()) {
            for to in clients {
                let copy = Message {
                    to,
                    ..message.clone()
                };
                output.append(self.send_out(cx, copy, caller));
            }
        } else if cx.rules().has_one_delivery_path() {
            output = self.deliver_to_occupant(cx, state, &message, &clients, caller)?;
        } else {
            // Log entries of older formats deliver it through an effect.
            let author = author
                .as_ref()
                .map(|one| self.archives.assign_author_key(one, self.last + 1));
            output.effects.push(Effect::PrivateMessageSent {
                message: Arc::new(message),
                clients,
                author,
            });
        }

        // A transient message gets its author key from `index_by_author`.
        if let Some(author) = author
            && cx.rules().tracks_all_authors()
            && !new.handling.is_transient
        {
            self.add_author_key(&author, &mut output.table);
        }

        if !is_to_oneself && !speaker.is_remote() {
            let sent = Message {
                from: speaker.session.clone(),
                to: new.to.clone(),
                stanza: Arc::clone(&new.stanza),
                handling: new.handling,
            };
            output.append(self.archive_for_sender(cx, sent));
            self.apply_archiving_policy();
        }
        Ok(output)
    }

    /// Delivers a private message to those `clients` of a local user that are in the room.
    fn deliver_to_occupant(
        &mut self,
        cx: &Context,
        state: &State,
        message: &Message,
        clients: &[Jid],
        caller: Option<&Arc<str>>,
    ) -> Result<Output, Refusal> {
        let user = message.to.bare.local_user(&cx.domain);
        let user = user.ok_or(Refusal::NotAnOccupant)?;
        let sessions = state
            .sessions
            .of(&user)
            .filter(|session| clients.contains(&session.jid));

        let targets = (sessions.cloned().collect(), Vec::new());
        let recipient = (&user, state.users.get(&user));
        match self.accept(
            cx,
            message,
            caller,
            recipient,
            targets,
            MAX_OFFLINE_FOR_OUTSIDERS,
        ) {
            Ok((output, _is_offline)) => Ok(output),
            // It would name the occupant's real JID.
            Err(Refusal::UserNotFound(_)) => Err(Refusal::NotAnOccupant),
            Err(other) => Err(other),
        }
    }

    /// Stores a message only in the archive of its sender, whose other sessions get carbon copies.
    pub(super) fn archive_for_sender(&mut self, cx: &Context, message: Message) -> Output {
        let is_sender =
            |user: &Localpart| message.from.bare.local_user(&cx.domain).as_ref() == Some(user);
        let index_keys = match message.handling.is_transient && !self.records_all() {
            true => Vec::new(),
            false => {
                self.archives
                    .assign_index_keys_for(&cx.domain, self.last + 1, &message, is_sender)
            }
        };
        let Appended { id, put, .. } = self.archive(cx, message.clone(), None, index_keys, None);

        let sent = Sent {
            id,
            message,
            recipients: Vec::new(),
            copied: Vec::new(),
            confirms_copies: false,
        };
        Output {
            table: vec![put],
            ..Output::with_event(Event::Message(Arc::new(sent)))
        }
    }
}
