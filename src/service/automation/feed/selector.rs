//! Turns archived messages into the events of the message feed that a filter selects. All functions block.
//!
//! The names and doc comments of the public types appear in the OpenAPI document.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use hearth_base::jid::{BareJid, Domain};
use hearth_base::position::{Epoch, Position};
use hearth_state::State;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::messages::{Audience, Purpose, room_index_key};
use hearth_state::rooms::Room;
use hearth_state::webhooks::MessageFilter;
use hearth_store::Order;
use schemars::JsonSchema;
use serde::Serialize;

use super::FeedEvent;
use super::event::{CLOUDEVENTS_VERSION, source};
use crate::DateTime;
use crate::chat::archive::{ChatMessage, Presenter, Stored, room_of};

const CREATED: &str = "messages.created";
const UPDATED: &str = "messages.updated";
const DELETED: &str = "messages.deleted";

/// A message that was sent or changed, as a CloudEvent.
#[derive(Serialize, JsonSchema)]
pub struct MessageEvent {
    /// The CloudEvents version, `1.0`.
    pub specversion: &'static str,
    /// The position of the event in the feed.
    pub id: String,
    /// Identifies the feed of this cluster. It changes when a backup is restored.
    pub source: String,
    /// `messages.created`, or with `updates` also `messages.updated` and `messages.deleted`.
    #[serde(rename = "type")]
    pub kind: &'static str,
    /// `messages/` and the archive id.
    pub subject: String,
    /// When the server accepted the message or its change.
    pub time: DateTime,
    pub data: MessageEventData,
}

/// A message, and who did not get it immediately.
#[derive(Serialize, JsonSchema)]
pub struct MessageEventData {
    #[serde(flatten)]
    pub message: ChatMessage,
    /// With the `offline` filter: the bare JID of the recipient who was offline, or those of the
    /// room's members who are absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offline: Option<Vec<String>>,
}

pub(super) struct Selector<'a> {
    presenter: &'a Presenter<'a>,
    state: &'a State,
    domain: &'a Domain,
    filter: &'a MessageFilter,
    epoch: Epoch,
    /// A cache of [`absent_members`].
    absent: BTreeMap<BareJid, BTreeSet<BareJid>>,
}

impl<'a> Selector<'a> {
    pub(super) fn new(
        presenter: &'a Presenter<'a>,
        filter: &'a MessageFilter,
        epoch: Epoch,
    ) -> Self {
        let resolver = &presenter.resolver;
        Self {
            presenter,
            state: &resolver.archive.state,
            domain: resolver.domain,
            filter,
            epoch,
            absent: BTreeMap::new(),
        }
    }

    /// How many other messages it has read.
    pub(super) fn reads(&self) -> usize {
        self.presenter.resolver.reads()
    }

    pub(super) fn event(&mut self, one: &Stored) -> io::Result<Option<FeedEvent>> {
        let (presenter, has_updates) = (self.presenter, self.filter.updates);
        let is_in_feed = one.found.archived.feed.is_some()
            || has_updates && one.is_moderation_notice(self.domain);
        if !is_in_feed
            || !self
                .state
                .messages
                .is_visible(one.id(), Audience::Applications)
        {
            return Ok(None);
        }
        let original =
            (has_updates && self.may_concern(one)).then(|| presenter.resolver.original(one));
        let (kind, message, offline) = match original.transpose()?.flatten() {
            Some(original) => {
                let Some(offline) = self.select(&original).or_else(|| self.select(one)) else {
                    return Ok(None);
                };
                let kind = match (
                    one.content().retracts().is_some(),
                    original.content().is_tombstone(),
                ) {
                    (true, true) if !self.is_second_notice(one) => DELETED,
                    (false, false) if !self.is_superseded(one)? => UPDATED,
                    _ => return Ok(None),
                };
                (kind, presenter.current(&original)?, offline)
            }
            None => {
                let is_new = || match has_updates {
                    true => one.content().is_message() && !one.content().is_tombstone(),
                    false => one.content().is_written(),
                };
                let Some(offline) = self.select(one).filter(|_| is_new()) else {
                    return Ok(None);
                };
                let message = match has_updates {
                    true => presenter.as_created(one)?,
                    false => presenter.as_sent(one)?,
                };
                (CREATED, message, offline)
            }
        };
        let position = Position {
            epoch: self.epoch,
            index: one.id(),
            event: None,
        };
        Ok(Some(FeedEvent::Message(Box::new(MessageEvent {
            specversion: CLOUDEVENTS_VERSION,
            id: position.to_string(),
            source: source(self.epoch),
            kind,
            subject: format!("messages/{}", message.id),
            time: DateTime(one.found.archived.at),
            data: MessageEventData {
                message,
                offline: self.filter.offline.then_some(offline),
            },
        }))))
    }

    /// Rules out most updates of other people's messages without a search for the original.
    fn may_concern(&self, one: &Stored) -> bool {
        let (filter, archives) = (self.filter, &self.state.messages.archives);
        let has_it = |user| {
            one.found
                .index_keys
                .contains(&archives.index_key(user, None))
        };
        let is_in_room = one.is_groupchat() || one.is_moderation_notice(self.domain);
        one.message().handling.purpose != Purpose::Text
            && (filter.users.is_empty() && filter.rooms.is_empty()
                || is_in_room && (filter.offline || filter.rooms.contains(&one.message().to.bare))
                || filter.users.iter().any(|user| has_it(user)))
    }

    /// Whether it announces the moderation of a correction, after that of the original.
    fn is_second_notice(&self, one: &Stored) -> bool {
        one.is_moderation_notice(self.domain) && one.content().archive_references().next().is_some()
    }

    /// Whether a later reaction in a room will report the same state. A reader that lags would otherwise
    /// count a message's reactions once for each of them.
    fn is_superseded(&self, one: &Stored) -> io::Result<bool> {
        let (purpose, found) = (one.message().handling.purpose, &one.found);
        let is_reaction = one.is_groupchat() && matches!(purpose, Purpose::Reaction(_));
        let Some(key) = purpose
            .index_key(&found.archived, &found.index_keys)
            .filter(|_| is_reaction)
        else {
            return Ok(false);
        };
        let (archive, newer) = (
            self.presenter.resolver.archive,
            found.id + 1..self.state.messages.archived().end,
        );
        let later = archive.index.find(key, newer, Order::Ascending, 1)?;
        Ok(later.iter().any(|id| {
            self.state.messages.is_visible(*id, Audience::Applications)
                && !self.state.messages.retracted.contains(*id)
        }))
    }

    /// `None` unless the filter selects a message. Has those who missed it, if the filter asks for them.
    fn select(&mut self, one: &Stored) -> Option<Vec<String>> {
        let (filter, domain, viewer) = (self.filter, self.domain, self.presenter.viewer);
        let (archived, index_keys) = (&one.found.archived, &one.found.index_keys);
        let to = &archived.message.to.bare;
        if !viewer.sees(self.state, one) {
            return None;
        }
        let is_named = |jid: &BareJid| {
            jid.local_user(domain)
                .is_some_and(|user| filter.users.contains(&user))
        };
        let has_received = |user| {
            self.state
                .messages
                .archives
                .is_recipient(user, &archived.message, index_keys)
        };
        let is_of_earlier_room = || {
            room_of(self.state, to)
                .is_some_and(|room| !index_keys.contains(&room_index_key(to, room.since, None)))
        };
        let is_selected = filter.users.is_empty() && filter.rooms.is_empty()
            || match archived.publisher {
                Some(_) => filter.rooms.contains(to) && !is_of_earlier_room(),
                None => filter.users.iter().any(has_received),
            };
        if !filter.offline {
            return is_selected.then(Vec::new);
        }
        let offline: Vec<&BareJid> = match &archived.publisher {
            None if is_selected && archived.feed.as_ref()?.is_offline => vec![to],
            None => Vec::new(),
            Some(_) if !is_selected && filter.users.is_empty() => Vec::new(),
            Some(sender) => {
                let absent = self
                    .absent_from(to)
                    .iter()
                    .filter(|member| **member != sender.bare);
                absent
                    .filter(|member| is_selected || is_named(member))
                    .collect()
            }
        };
        let offline = offline.into_iter().filter(|jid| viewer.sees_user(jid));
        Some(Vec::from_iter(offline.map(ToString::to_string))).filter(|all| !all.is_empty())
    }

    fn absent_from(&mut self, jid: &BareJid) -> &BTreeSet<BareJid> {
        let (state, domain) = (self.state, self.domain);
        self.absent.entry(jid.clone()).or_insert_with(|| {
            room_of(state, jid)
                .map(|room| absent_members(state, domain, room))
                .unwrap_or_default()
        })
    }
}

/// The accounts that are owners, admins or members of a room, also through a group, and have no
/// connected client in it.
fn absent_members(state: &State, domain: &Domain, room: &Room) -> BTreeSet<BareJid> {
    let mut members = BTreeSet::new();
    for (affiliate, _) in room.affiliations.in_order() {
        match affiliate {
            Affiliate::User(user) => members.extend([user]),
            Affiliate::Group(name) => {
                let group = state.groups.get(name).into_iter();
                members.extend(group.flat_map(|group| group.members()));
            }
        }
    }
    for occupant in room.iter() {
        let session = state.sessions.get(&occupant.session);
        if session.is_some_and(|session| session.detached.is_none()) {
            members.remove(&occupant.session.bare);
        }
    }
    let is_member = |jid: &&BareJid| {
        let user = jid.local_user(domain);
        user.is_some_and(|user| state.users.contains(&user) && !state.lockouts.contains(&user))
            && room.affiliations.effective(jid, state.groups.of(jid)) != Some(Affiliation::Outcast)
    };
    members.into_iter().filter(is_member).cloned().collect()
}
