//! The message feed. It is the archive, read in order; a position is the number of a message.
//!
//! The names and doc comments of the public types appear in the OpenAPI document.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_base::position::{Epoch, Position};
use hearth_base::telemetry::trace;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::messages::{Archived, room_index_key};
use hearth_state::rooms::{Address, Room};
use hearth_state::webhooks::MessageFilter;
use hearth_state::{IndexKey, State, encoding};
use schemars::JsonSchema;
use serde::Serialize;
use uuid::Uuid;

use super::event::{CLOUDEVENTS_VERSION, source};
use super::{Batch, Feed, FeedEvent, FollowError, PositionExpired};
use crate::archive::{ArchiveIds, ChatMessage, Content};
use crate::rooms::occupant_id_secret;
use crate::{DateTime, ServiceError};

/// How many messages are read at a time. Each may have the size of the largest stanza.
const READ_MAX: usize = 64;

/// A message that was sent, as a CloudEvent.
#[derive(Serialize, JsonSchema)]
pub struct MessageEvent {
    /// The CloudEvents version, `1.0`.
    pub specversion: &'static str,
    /// The position of the event in the feed.
    pub id: String,
    /// Identifies the feed of this cluster. It changes when a backup is restored.
    pub source: String,
    /// `messages.created`
    #[serde(rename = "type")]
    pub kind: &'static str,
    /// `messages/` and the archive id.
    pub subject: String,
    /// When the server accepted the message.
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

/// A reader of the message feed.
pub(super) struct MessageReader {
    feed: Arc<Feed>,
    filter: Arc<MessageFilter>,
    /// The number of the last message that was examined.
    last: u64,
}

impl Feed {
    /// The message feed has an epoch of its own, so that it rejects positions of the change feed.
    pub(super) fn message_position(&self, number: u64) -> Position {
        let cluster = Uuid::new_v5(&self.backend.backups.cluster, b"messages");
        Position {
            epoch: Epoch::of(cluster),
            index: number,
            event: None,
        }
    }

    pub(super) async fn follow_messages(
        self: &Arc<Self>,
        filter: &MessageFilter,
        after: Option<Position>,
    ) -> Result<MessageReader, FollowError> {
        let state = self.backend.read().await?;
        if !state.rules().has_message_feed() {
            let reason =
                "The message feed requires store format 3; finish the cluster's upgrade first";
            return Err(ServiceError::Temporary(reason.to_owned()).into());
        }
        let archived = state.messages.archived();
        let now = self.message_position(archived.end - 1);
        let after = after.unwrap_or(now);
        if after.epoch != now.epoch || after.index > now.index {
            let oldest = self.message_position(archived.start - 1);
            return Err(FollowError::PositionExpired(PositionExpired {
                oldest,
                now,
            }));
        }
        let reader = MessageReader {
            feed: Arc::clone(self),
            filter: Arc::new(filter.clone()),
            last: after.index,
        };
        reader.check_retained(&state)?;
        Ok(reader)
    }
}

impl MessageReader {
    pub(super) fn position(&self) -> Position {
        self.feed.message_position(self.last)
    }

    /// A reader that has fallen behind the retention period continues with the oldest message.
    fn check_retained(&self, state: &State) -> Result<(), FollowError> {
        let purged = state.messages.archived().start - 1;
        if self.last >= purged {
            return Ok(());
        }
        let oldest = self.feed.message_position(purged);
        let now = oldest;
        Err(FollowError::PositionExpired(PositionExpired {
            oldest,
            now,
        }))
    }

    /// See [`Subscription::fill`](super::Subscription::fill).
    pub(super) async fn fill(&mut self, batch: &mut Batch) -> Result<usize, FollowError> {
        let backend = Arc::clone(&self.feed.backend);
        let state = backend.local();
        let numbers = self.last + 1..state.messages.archived().end;
        if numbers.is_empty() {
            return Ok(0);
        }
        let (index, range) = (backend.archive_index.clone(), numbers.clone());
        let read = move || index.read_range(range, READ_MAX);
        let found = trace::spawn_blocking(read).await;
        let found = found.map_err(ServiceError::internal)?;
        let found = found.map_err(ServiceError::internal)?;
        self.check_retained(&backend.local())?;
        let mut selector = Selector {
            ids: ArchiveIds::new(&occupant_id_secret(&state), &state.messages),
            state: &state,
            domain: backend.domain(),
            filter: &self.filter,
            absent: BTreeMap::new(),
        };
        let epoch = self.position().epoch;
        for (number, stored, index_keys) in &found {
            let archived = encoding::decode(stored).map_err(ServiceError::internal)?;
            let event = selector.event(epoch, *number, &archived, index_keys);
            if event.is_none_or(|(event, at)| batch.add(event, at)) {
                self.last = *number;
            }
            if batch.is_full() {
                return Ok(found.len());
            }
        }
        // Erased messages leave gaps.
        if found.len() < READ_MAX {
            self.last = numbers.end - 1;
        }
        Ok(found.len().max(1))
    }

    /// Waits until the archive has a message that the reader has not examined.
    pub(super) async fn changed(&self) {
        let backend = &self.feed.backend;
        let mut archived = backend.archive_index.archived();
        // The sender lives as long as the backend.
        let _ = archived
            .wait_for(|all| all.end > self.last + 1)
            .await
            .map(drop);
        let state = backend.local();
        if state.messages.archived().end <= self.last + 1 {
            backend.wait_applied(state.index + 1).await;
        }
    }
}

/// Turns archived messages into the events that a filter selects.
struct Selector<'a> {
    state: &'a State,
    ids: ArchiveIds<'a>,
    domain: &'a Domain,
    filter: &'a MessageFilter,
    /// A cache of [`absent_members`].
    absent: BTreeMap<BareJid, BTreeSet<BareJid>>,
}

impl Selector<'_> {
    fn event(
        &mut self,
        epoch: Epoch,
        number: u64,
        archived: &Archived,
        index_keys: &[IndexKey],
    ) -> Option<(FeedEvent, Timestamp)> {
        let info = archived.feed.as_ref();
        let info = info.filter(|_| !self.state.messages.erased.contains(number))?;
        let (filter, to) = (self.filter, &archived.message.to.bare);
        let is_for_all = filter.users.is_empty() && filter.rooms.is_empty();
        let domain = self.domain;
        let is_named = |jid: &BareJid| {
            let user: Option<Localpart> = jid.local_user(domain);
            user.is_some_and(|user| filter.users.contains(&user))
        };
        let archives = &self.state.messages.archives;
        let has_received = |user| archives.is_recipient(user, &archived.message, index_keys);
        let is_selected = is_for_all
            || match archived.publisher {
                Some(_) => filter.rooms.contains(to) && !self.is_of_earlier_room(to, index_keys),
                None => filter.users.iter().any(has_received),
            };
        let offline: Vec<String> = match &archived.publisher {
            _ if !filter.offline => Vec::new(),
            None if is_selected && info.is_offline => vec![to.to_string()],
            None => Vec::new(),
            Some(_) if !is_selected && filter.users.is_empty() => Vec::new(),
            Some(sender) => {
                let absent = self.absent_from(to).iter();
                let absent = absent.filter(|member| **member != sender.bare);
                let absent = absent.filter(|member| is_selected || is_named(member));
                absent.map(ToString::to_string).collect()
            }
        };
        let is_wanted = if filter.offline {
            !offline.is_empty()
        } else {
            is_selected
        };
        let content = is_wanted.then(|| Content::of(archived));
        let content = content.filter(Content::is_written)?;
        let message = ChatMessage::new(&self.ids, number, archived, &content);
        let position = Position {
            epoch,
            index: number,
            event: None,
        };
        let event = MessageEvent {
            specversion: CLOUDEVENTS_VERSION,
            id: position.to_string(),
            source: source(epoch),
            kind: "messages.created",
            subject: format!("messages/{}", message.id),
            time: message.time,
            data: MessageEventData {
                message,
                offline: filter.offline.then_some(offline),
            },
        };
        Some((FeedEvent::Message(Box::new(event)), archived.at))
    }

    /// Whether a message is from a destroyed room whose name another room has now.
    fn is_of_earlier_room(&self, jid: &BareJid, index_keys: &[IndexKey]) -> bool {
        let room = Address::of(jid).and_then(|at| self.state.rooms.get(&at.service, &at.room));
        room.is_some_and(|room| !index_keys.contains(&room_index_key(jid, room.since, None)))
    }

    fn absent_from(&mut self, jid: &BareJid) -> &BTreeSet<BareJid> {
        let (state, domain) = (self.state, self.domain);
        self.absent.entry(jid.clone()).or_insert_with(|| {
            let address = Address::of(jid);
            let room = address.and_then(|at| state.rooms.get(&at.service, &at.room));
            room.map(|room| absent_members(state, domain, room))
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
