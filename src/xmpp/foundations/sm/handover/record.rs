//! The session state that a handover transfers: everything that is not replicated through the log.

use std::sync::atomic::Ordering;

use hearth_base::formats;
use hearth_base::jid::Jid;
use hearth_xml::{StreamCondition, StreamError};
use serde::{Deserialize, Serialize};

use super::parts::BYTES_MAX;
use super::texts::SharedTexts;
use crate::foundations::catch_up::position::PositionRecord;
use crate::foundations::delivery::outbox::{Item, Outgoing};
use crate::foundations::session::Session;
use crate::foundations::session::clients::Client;
use crate::foundations::session::progress::InFlight;
use crate::foundations::sm::{StreamCounters, StreamManagement};
use crate::protocols::pubsub::interest::Interest;

/// The maximum number of queued stanzas. Only long lists reach it.
const MAX_QUEUED_ITEMS: usize = 20_000;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct HandoverRecord {
    /// How many of the client's stanzas have been handled.
    handled: u64,
    counts: StreamCounters,
    unacked: Vec<Stanza>,
    /// The items that have not been sent yet, in order.
    queued: Vec<QueuedItem>,
    confirmed: u64,
    has_roster: bool,
    has_blocklist: bool,
    seen_bookmarks: u64,
    pub interest: Option<Interest>,
    /// The senders of directed presence to the client.
    pub directed_senders: Vec<Jid>,
    position: PositionRecord,
}

/// The serialized form of [`Outgoing`].
#[derive(Debug, Serialize, Deserialize)]
struct Stanza {
    text: String,
    is_addressed: bool,
    is_archived: bool,
}

/// The serialized form of [`Item`].
#[derive(Debug, Serialize, Deserialize)]
enum QueuedItem {
    Stanza(Stanza),
    History(Vec<u64>),
    Offline(Vec<u64>),
}

impl From<&Outgoing> for Stanza {
    fn from(one: &Outgoing) -> Self {
        Self {
            text: one.stanza.as_str().to_owned(),
            is_addressed: one.is_addressed,
            is_archived: one.is_archived,
        }
    }
}

impl Stanza {
    fn restore(self, texts: &SharedTexts) -> Outgoing {
        Outgoing {
            stanza: texts.share(self.text),
            is_addressed: self.is_addressed,
            is_archived: self.is_archived,
        }
    }
}

impl HandoverRecord {
    /// Captures a session's state. Its client receives nothing more from this node.
    pub(crate) async fn pack(
        session: &Session,
        progress: &mut InFlight,
    ) -> Result<Self, StreamError> {
        let client = &session.client;
        let mut position = PositionRecord::default();
        client
            .outbox
            .edit_position(|own| position = own.take_record());
        let queued = take_queued_items(session, progress).await?;

        let handled = progress.handled();
        let management = progress.management.as_mut();
        let management = management.ok_or(StreamCondition::InternalServerError)?;
        Ok(Self {
            handled,
            counts: management.counts(),
            unacked: management.unacked().map(Into::into).collect(),
            queued,
            confirmed: client.confirmed(),
            has_roster: client.has_roster.load(Ordering::SeqCst),
            has_blocklist: client.has_blocklist.load(Ordering::SeqCst),
            seen_bookmarks: client.seen_bookmarks.load(Ordering::Relaxed),
            interest: None,
            directed_senders: Vec::new(),
            position,
        })
    }

    /// Encodes the record: a format byte, then the content in that format. `None` if it is too
    /// large.
    pub(crate) fn encode(&self, format: u8) -> Option<Vec<u8>> {
        let bytes = formats::with_format(format, || postcard::to_extend(self, vec![format]));
        bytes.ok().filter(|bytes| bytes.len() <= BYTES_MAX)
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (format, content) = bytes.split_first()?;
        formats::with_format(*format, || postcard::from_bytes(content)).ok()
    }

    /// Restores the session's state on the new node.
    pub(crate) fn unpack(self, client: &Client, texts: &SharedTexts) -> (InFlight, PositionRecord) {
        client.confirm(self.confirmed);
        client.has_roster.store(self.has_roster, Ordering::SeqCst);
        client
            .has_blocklist
            .store(self.has_blocklist, Ordering::SeqCst);
        let seen = self.seen_bookmarks;
        client.seen_bookmarks.store(seen, Ordering::Relaxed);

        let unacked = self.unacked.into_iter().map(|one| one.restore(texts));
        let management = StreamManagement::resumed(self.counts, unacked.collect());
        let mut progress = InFlight {
            received: self.handled,
            management: Some(Box::new(management)),
            ..InFlight::default()
        };

        let queued = self.queued.into_iter().map(|item| match item {
            QueuedItem::Stanza(one) => Item::Stanza(one.restore(texts)),
            QueuedItem::History(messages) => Item::History(messages),
            QueuedItem::Offline(messages) => Item::Offline(messages),
        });
        progress.backlog.push_back(queued.collect());
        (progress, self.position)
    }
}

/// Empties the session's backlog and then its outbox. Fails if they hold too many items.
async fn take_queued_items(
    session: &Session,
    progress: &mut InFlight,
) -> Result<Vec<QueuedItem>, StreamError> {
    let mut queued = Vec::new();
    let items = progress.backlog.take().into_iter();
    for item in items.chain(session.client.outbox.drain()?) {
        match item {
            Item::Stanza(one) => queued.push(QueuedItem::Stanza((&one).into())),
            Item::List(list) => {
                let list = list.take(MAX_QUEUED_ITEMS + 1);
                queued.extend(list.map(|one| QueuedItem::Stanza((&one).into())));
            }
            Item::History(messages) => queued.push(QueuedItem::History(messages)),
            Item::Offline(messages) => queued.push(QueuedItem::Offline(messages)),
            Item::Notification(one) => {
                let written = session.notification(one).await?;
                queued.extend(written.map(|one| QueuedItem::Stanza((&one).into())));
            }
        }

        if queued.len() > MAX_QUEUED_ITEMS {
            return Err(StreamCondition::ResourceConstraint.into());
        }
    }
    Ok(queued)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::foundations::session::clients::Clients;

    #[test]
    fn a_session_survives_encoding_and_decoding() {
        let stanza = |text: &str, is_archived| Stanza {
            text: text.to_owned(),
            is_addressed: false,
            is_archived,
        };
        let record = HandoverRecord {
            handled: 9,
            counts: StreamCounters { base: 2, acked: 5 },
            unacked: vec![stanza("<message id='1'/>", true), stanza("<iq/>", false)],
            queued: vec![
                QueuedItem::Stanza(stanza("<presence/>", false)),
                QueuedItem::Offline(vec![7]),
            ],
            confirmed: 3,
            has_roster: true,
            has_blocklist: false,
            seen_bookmarks: 4,
            interest: None,
            directed_senders: vec![Jid::parse("bob@example.org/pc").unwrap()],
            position: PositionRecord::default(),
        };
        let bytes = record.encode(formats::NEWEST).unwrap();
        let clients = Arc::new(Clients::default());
        let client = clients.add();
        let texts = SharedTexts::default();
        let (mut progress, _) = HandoverRecord::decode(&bytes)
            .unwrap()
            .unpack(&client, &texts);
        assert_eq!((progress.handled(), client.confirmed()), (9, 3));
        assert!(client.has_roster.load(Ordering::SeqCst));
        assert_eq!(progress.backlog.take().len(), 2);
        let management = progress.management.as_mut().unwrap();
        assert!(management.is_resumable);
        assert_eq!(management.count(9), "7");
        assert_eq!(
            management.acknowledge(6),
            Ok(1),
            "the first one is a message"
        );
        let left: Vec<_> = management
            .unacked()
            .map(|one| one.stanza.as_str())
            .collect();
        assert_eq!(left, ["<iq/>"]);
        assert_eq!(Arc::strong_count(&texts.share("<iq/>".into())), 2);
        assert!(HandoverRecord::decode(&[]).is_none());
    }
}
