//! Messages that are sent through the API. They have no session, and are otherwise delivered like a
//! client's.

use std::sync::Arc;

use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Jid, Localpart, Resource};
use serde::{Deserialize, Serialize};

use super::groupchat::Groupchat;
use super::{
    FeedInfo, Handling, Message, Messages, NewMessage, Purpose, RoomMessageKind, RoomRetraction,
    TOMBSTONES_MAX, Tombstone, check_communication,
};
use crate::blocks::StanzaKind;
use crate::communication_rules::Target;
use crate::quotas::{Quota, message_cost};
use crate::rooms::{Address, affiliation};
use crate::{Context, Exceeded, Output, Refusal, Reply, State};

/// The maximum size of a group that one message can be sent to.
pub const MAX_GROUP_RECIPIENTS: usize = 10_000;
/// How many rejections a reply names. Replies are remembered for retries.
const MAX_NAMED_REJECTIONS: usize = 20;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Post {
    /// A local user, or the server's domain.
    pub from: BareJid,
    pub to: Recipient,
    /// See [`Message::stanza`].
    pub stanza: Arc<str>,
    /// The API caller, as the audit log would name it.
    pub caller: Arc<str>,
    #[serde(with = "Since::<4>")]
    pub purpose: Purpose,
    /// Present if the stanza is a retraction by the author (XEP-0424).
    #[serde(with = "Since::<4>")]
    pub retraction: Option<PostedRetraction>,
    /// The number of the message that the stanza corrects, which must not have been removed.
    #[serde(with = "Since::<4>")]
    pub corrects: Option<u64>,
    /// The user who must still have the nickname of a [`Recipient::Occupant`].
    #[serde(with = "Since::<5>")]
    pub occupant: Option<BareJid>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PostedRetraction {
    /// Oldest first.
    pub tombstones: Vec<Tombstone>,
    pub room: Option<RoomRetraction>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Recipient {
    User(Localpart),
    /// Every local member except the sender gets a message of their own.
    Group(String),
    Room(RoomPost),
    /// One occupant of a room that the sender is in.
    #[serde(serialize_with = "Since::<4>::variant")]
    Occupant((Address, Resource)),
    /// An address at a component or another server.
    #[serde(serialize_with = "Since::<4>::variant")]
    Foreign(Jid),
    /// The message has this address, but only the sender's archive and clients get it.
    #[serde(serialize_with = "Since::<4>::variant")]
    OwnArchive(Jid),
    /// For a retraction whose recipient no longer exists.
    #[serde(serialize_with = "Since::<4>::unit")]
    Nobody,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoomPost {
    pub address: Address,
    /// `None` for the sender's current or reserved nickname, or else their name.
    pub nick: Option<Resource>,
    pub body: Box<str>,
    /// The number of messages that the room's history keeps.
    pub history: u32,
}

/// The reply to a [`Post`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Posted {
    /// The number of the message in the archive. For a group, that of the first copy.
    pub id: u64,
    /// How many users or rooms accepted the message.
    pub accepted: u64,
    /// How many of those users have no connected client that gets it.
    pub offline: u64,
    /// How many members of the group rejected it.
    pub rejected: u64,
    /// The first of those, with the reason.
    pub rejections: Vec<(Localpart, Refusal)>,
}

impl Post {
    /// The sender, unless it is the server.
    pub(crate) fn sender(&self, cx: &Context) -> Option<Localpart> {
        self.from.local_user(&cx.domain)
    }

    fn message_to(&self, to: impl Into<Jid>) -> Message {
        Message {
            from: self.from.clone().into(),
            to: to.into(),
            stanza: Arc::clone(&self.stanza),
            handling: Handling {
                is_chat: !matches!(self.to, Recipient::Room(_)),
                has_body: self.purpose.may_be_text(),
                purpose: self.purpose,
                ..Handling::default()
            },
        }
    }

    fn check_own_blocks(&self, cx: &Context, to: &Jid, state: &State) -> Result<(), Refusal> {
        let is_allowed = state
            .privacy_filter(&cx.domain, &self.from, to)
            .allows(None, StanzaKind::Other);
        is_allowed.then_some(()).ok_or(Refusal::RecipientBlocked)
    }
}

impl Messages {
    pub(super) fn post(
        &mut self,
        cx: &Context,
        mut post: Post,
        state: &State,
    ) -> Result<Output, Refusal> {
        match post.sender(cx) {
            Some(name) if !state.users.contains(&name) => {
                return Err(Refusal::UserNotFound(post.from.to_string()));
            }
            Some(name) if state.lockouts.contains(&name) => {
                return Err(Refusal::UserLocked(name.to_string()));
            }
            _ => {}
        }

        let is_removed = |number| {
            self.retracted.contains(number)
                || !self.is_visible(number, super::Audience::Participants)
        };
        if post.corrects.is_some_and(is_removed) {
            return Err(Refusal::MessageRemoved);
        }

        match post.retraction.take() {
            Some(retraction) => self.post_retraction(cx, &post, retraction, state),
            None => self.send_post(cx, &post, state),
        }
    }

    /// Outside a room, the tombstones are written even if the recipient cannot get the retraction. It is
    /// then only archived next to the original, so that clients and the feed learn of it.
    fn post_retraction(
        &mut self,
        cx: &Context,
        post: &Post,
        PostedRetraction { tombstones, room }: PostedRetraction,
        state: &State,
    ) -> Result<Output, Refusal> {
        if tombstones.len() > TOMBSTONES_MAX {
            return Err(Refusal::TooMany(Exceeded::MessagesPerCommand));
        }

        let original = tombstones.first().filter(|one| {
            room.is_none()
                && !matches!(
                    one.archived.message.handling.purpose,
                    Purpose::Correction(_)
                )
        });
        let mut output = match (self.send_post(cx, post, state), original) {
            (Ok(sent), _) => sent,
            (Err(refusal), _) if matches!(post.to, Recipient::Room(_)) => return Err(refusal),
            (Err(_), Some(original)) => self.archive_next_to(cx, post, original),
            (Err(_), None) => Output::default(),
        };

        // A moderation notice could be refused, after the retraction has been sent.
        let room = room.map(|room| RoomRetraction {
            notice: None,
            ..room
        });
        output.append(self.write_tombstones(cx, state, tombstones, room, None)?);
        Ok(output)
    }

    /// Stores an undeliverable retraction in the same archives as the message that it retracts.
    fn archive_next_to(&mut self, cx: &Context, post: &Post, original: &Tombstone) -> Output {
        let retracted = &original.archived.message;
        let message = Message {
            from: retracted.from.clone(),
            ..post.message_to(retracted.to.clone())
        };
        let feed = FeedInfo {
            is_offline: false,
            caller: Some(Arc::clone(&post.caller)),
        };

        let appended = self.archive(cx, message, None, original.index_keys.clone(), Some(feed));
        self.apply_archiving_policy();
        Output {
            table: vec![appended.put],
            ..Output::default()
        }
    }

    fn send_post(&mut self, cx: &Context, post: &Post, state: &State) -> Result<Output, Refusal> {
        match &post.to {
            Recipient::User(user) => self.post_to_users(cx, post, [user.clone()], state),
            Recipient::Group(name) => {
                let group = state.groups.get(name);
                let group = group.ok_or_else(|| Refusal::GroupNotFound(name.clone()))?;
                if group.len() > MAX_GROUP_RECIPIENTS {
                    return Err(Refusal::TooMany(Exceeded::GroupRecipients));
                }

                let others = group.members().filter(|member| **member != post.from);
                let users = others.filter_map(|member| member.local_user(&cx.domain));
                self.post_to_users(cx, post, users, state)
            }
            Recipient::Room(room) => self.post_to_room(cx, post, room, state),
            Recipient::Occupant((address, nick)) => {
                self.post_to_occupant(cx, post, (address, nick), state)
            }
            Recipient::Foreign(to) => {
                post.check_own_blocks(cx, to, state)?;
                let message = post.message_to(to.clone());
                self.post_one(cx, post, &message, |messages| {
                    check_communication(cx, &message, state)?;
                    messages.route(cx, &message, Some(&post.caller), state)
                })
            }
            Recipient::OwnArchive(to) => {
                let mut message = post.message_to(to.clone());
                // A room's messages have no carbon copies.
                message.handling.is_private = to.resource.is_none()
                    && Address::of(&to.bare)
                        .is_some_and(|address| state.rooms.at(&address).is_some());
                self.post_one(cx, post, &message, |messages| {
                    Ok(messages.archive_for_sender(cx, message.clone()))
                })
            }
            Recipient::Nobody => Err(Refusal::NoRecipients),
        }
    }

    /// Fails only if nobody accepts the message.
    fn post_to_users(
        &mut self,
        cx: &Context,
        post: &Post,
        users: impl IntoIterator<Item = Localpart>,
        state: &State,
    ) -> Result<Output, Refusal> {
        let mut output = Output::default();
        let mut posted = Posted {
            id: self.last + 1,
            ..Posted::default()
        };
        let mut check_rules = state.communication_checker(cx, &post.from);

        for user in users {
            let message = post.message_to(BareJid::new(Some(&user), &cx.domain));
            let delivered = self.metered(cx, post, &message, |messages| {
                post.check_own_blocks(cx, &message.to, state)?;
                check_rules(Target::Peer(&message.to.bare))?;
                messages.deliver(cx, &message, Some(&post.caller), state)
            });
            match delivered {
                Ok((delivered, is_offline)) => {
                    posted.accepted += 1;
                    posted.offline += u64::from(is_offline);
                    output.append(delivered);
                }
                Err(refusal) => {
                    posted.rejected += 1;
                    if posted.rejections.len() < MAX_NAMED_REJECTIONS {
                        posted.rejections.push((user, refusal));
                    }
                }
            }
        }

        if posted.accepted == 0 {
            let first = posted.rejections.into_iter().next();
            return Err(first.map_or(Refusal::NoRecipients, |(_, refusal)| refusal));
        }
        output.reply = Some(Reply::Posted(Box::new(posted)));
        Ok(output)
    }

    fn post_to_room(
        &mut self,
        cx: &Context,
        post: &Post,
        to: &RoomPost,
        state: &State,
    ) -> Result<Output, Refusal> {
        let room = state.rooms.at(&to.address).filter(|room| !room.is_locked);
        let room = room.ok_or_else(|| Refusal::RoomNotFound(to.address.jid().to_string()))?;
        if post.sender(cx).is_some() {
            room.check_voice(&post.from, affiliation(state, room, &post.from))?;
        }
        let message = post.message_to(to.address.jid());
        state.check_communication(cx, &post.from, Target::Room(&message.to.bare))?;

        let groupchat = Groupchat {
            nick: room.nick_for(&post.from, to.nick.as_ref())?,
            from: message.from.clone(),
            stanza: &post.stanza,
            handling: message.handling,
            text: &to.body,
            is_subject: false,
            history_limit: to.history,
            caller: Some(&post.caller),
        };
        let mut output = self.post_one(cx, post, &message, |messages| {
            Ok(messages.send_groupchat(cx, &to.address, room, groupchat))
        })?;

        if let Some(author) = post.sender(cx) {
            self.add_author_key(&author, &mut output.table);
        }
        Ok(output)
    }

    fn post_to_occupant(
        &mut self,
        cx: &Context,
        post: &Post,
        (address, nick): (&Address, &Resource),
        state: &State,
    ) -> Result<Output, Refusal> {
        let room = state.rooms.at(address);
        let room = room.ok_or_else(|| Refusal::RoomNotFound(address.jid().to_string()))?;
        let speaker = room.occupant_of(&post.from).ok_or(Refusal::NotAnOccupant)?;
        let message = post.message_to(Jid::new(address.jid(), Some(nick.clone())));
        if let Some(meant) = &post.occupant
            && room.with_nick(nick).any(|one| one.session.bare != *meant)
        {
            return Err(Refusal::UserNotFound(message.to.to_string()));
        }

        let new = NewMessage {
            number: 0,
            to: message.to.clone(),
            stanza: Arc::clone(&post.stanza),
            handling: message.handling,
            room: Some(RoomMessageKind::Private),
        };
        let by = (speaker.serial, Some(&post.caller));
        self.post_one(cx, post, &message, |messages| {
            messages.send_privately(cx, state, (address, room), by, &new)
        })
    }

    /// Runs `send` within the quota. The reply has the last message that it archives, which the sender's archive
    /// or the room's lists.
    fn post_one(
        &mut self,
        cx: &Context,
        post: &Post,
        message: &Message,
        send: impl FnOnce(&mut Self) -> Result<Output, Refusal>,
    ) -> Result<Output, Refusal> {
        let mut output = self.metered(cx, post, message, send)?;
        output.reply = Some(Reply::Posted(Box::new(Posted {
            id: self.last,
            accepted: 1,
            ..Posted::default()
        })));
        Ok(output)
    }

    /// Runs `send` within the sender's daily quota. The server has none.
    fn metered<T>(
        &mut self,
        cx: &Context,
        post: &Post,
        message: &Message,
        send: impl FnOnce(&mut Self) -> Result<T, Refusal>,
    ) -> Result<T, Refusal> {
        let Some(sender) = post.sender(cx) else {
            return send(self);
        };

        let cost = message_cost(message);
        let before = self.daily_usage(&sender).bytes_at(cx.at);
        let after = before.saturating_add(cost);
        cx.quotas.check(Quota::MessageBytes, before, after)?;

        let sent = send(self)?;
        self.charge(cx, sender, cost);
        Ok(sent)
    }
}
