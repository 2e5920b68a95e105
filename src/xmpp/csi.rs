//! Client state indication (CSI, XEP-0352): defers unimportant stanzas while a client is inactive.
//!
//! Presence, chat states and PEP events are queued, keeping only the newest per sender and topic.
//! Any other stanza is sent immediately and flushes the queue first, which preserves order.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use hearth_base::jid::Jid;
use hearth_service::properties;
use hearth_state::State;
use hearth_xml::ns;
use hearth_xml::{Element, Limits, StanzaText};
use tokio::time::{Instant, sleep_until};

use super::delivery::coalescing;
use super::delivery::outbox::Outgoing;

/// Hard limit on queued stanzas, regardless of the configured capacity.
const STANZAS_MAX: usize = 1000;
/// Hard limit on queued bytes.
const BYTES_MAX: usize = 512 << 10;

/// The limit on the memory of a detached session's presence.
const DETACHED_BYTES_MAX: usize = 4 << 20;

/// The stream feature, advertised before resource binding.
pub(crate) fn feature(state: &State) -> Option<Element> {
    let is_on = properties::CSI_ENABLED.get(state);
    is_on.then(|| Element::new("csi", ns::CLIENT_STATE))
}

/// Sleeps until the queue is due to be flushed, or forever if there is no deadline.
pub(crate) async fn wait_for_flush(due: Option<Instant>) {
    match due {
        Some(due) => Box::pin(sleep_until(due)).await, // boxed, because idle sessions must be small
        None => std::future::pending().await,
    }
}

/// The deferred stanzas of an inactive client, oldest first.
#[derive(Debug)]
pub(crate) struct CsiQueue {
    capacity: usize,
    max_delay: Duration,
    due: Option<Instant>,
    /// Each with its deduplication key and the bytes that it counts.
    stanzas: BTreeMap<u64, (Arc<str>, usize, Outgoing)>,
    /// The position in `stanzas` of each deduplication key.
    positions: HashMap<Arc<str>, u64>,
    next: u64,
    bytes: usize,
}

impl CsiQueue {
    pub(crate) fn new(state: &State) -> Self {
        let capacity = usize::try_from(properties::CSI_CAPACITY.get(state));
        Self {
            capacity: capacity.unwrap_or(usize::MAX).min(STANZAS_MAX),
            max_delay: Duration::from_millis(properties::CSI_MAX_DELAY.get(state).into()),
            due: None,
            stanzas: BTreeMap::new(),
            positions: HashMap::new(),
            next: 0,
            bytes: 0,
        }
    }

    /// When the queue must be flushed at the latest.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.due
    }

    /// How many stanzas and bytes are queued.
    pub(crate) fn size(&self) -> (usize, usize) {
        (self.stanzas.len(), self.bytes)
    }

    /// Defers a stanza for the client `own`, or returns it if it must be sent immediately.
    pub(crate) fn hold(&mut self, own: &Jid, one: Outgoing) -> Result<(), Outgoing> {
        let size = one.stanza.size();
        self.hold_within(own, one, size, (self.capacity, BYTES_MAX))
    }

    /// Defers a stanza for a detached session, or returns it. The session keeps the newest presence of
    /// however many contacts, whose text it shares with their other subscribers.
    pub(crate) fn hold_detached(&mut self, own: &Jid, one: Outgoing) -> Result<(), Outgoing> {
        let cost = coalescing::ENTRY_BYTES + coalescing::cost(&one.stanza);
        self.hold_within(own, one, cost, (usize::MAX, DETACHED_BYTES_MAX))
    }

    fn hold_within(
        &mut self,
        own: &Jid,
        one: Outgoing,
        size: usize,
        (capacity, max_bytes): (usize, usize),
    ) -> Result<(), Outgoing> {
        // Archived messages are acknowledged by position, so they cannot be deferred.
        let subject = Some(&*one.stanza)
            .filter(|_| !one.is_archived)
            .and_then(subject);
        let Some(subject) = subject
            .filter(|subject| !is_from_self(subject, own))
            .cloned()
        else {
            return Err(one);
        };
        self.forget(&subject);
        if self.stanzas.len() >= capacity || self.bytes + size > max_bytes {
            return Err(one);
        }
        self.due
            .get_or_insert_with(|| Instant::now() + self.max_delay);
        self.bytes += size;
        self.positions.insert(Arc::clone(&subject), self.next);
        self.stanzas.insert(self.next, (subject, size, one));
        self.next += 1;
        Ok(())
    }

    /// Takes the queued stanzas that must precede `next`: those from the same account or room, if it is a
    /// presence. Any other stanza can overtake them.
    pub(crate) fn take_before(&mut self, next: &StanzaText) -> Vec<Outgoing> {
        let stanza = next
            .as_str()
            .starts_with("<presence")
            .then(|| Element::stored(&next.to_document()).ok());
        let Some(stanza) = stanza.flatten() else {
            return Vec::new();
        };
        let sender = from(&stanza).split('/').next();
        let is_related = |subject: &str| subject.split(['/', '\n']).next() == sender;
        let related = self
            .stanzas
            .values()
            .filter(|(subject, ..)| is_related(subject));
        let related: Vec<_> = related
            .map(|(subject, _, one)| (Arc::clone(subject), one.clone()))
            .collect();
        related.iter().for_each(|(subject, _)| self.forget(subject));
        related.into_iter().map(|(_, one)| one).collect()
    }

    /// Drops the queued stanza with this key, which is superseded.
    fn forget(&mut self, subject: &str) {
        let old = self.positions.remove(subject);
        if let Some((_, size, _)) = old.and_then(|position| self.stanzas.remove(&position)) {
            self.bytes -= size;
        }
    }

    pub(crate) fn take(&mut self) -> Vec<Outgoing> {
        (self.due, self.bytes) = (None, 0);
        self.positions.clear();
        let stanzas = std::mem::take(&mut self.stanzas);
        stanzas.into_values().map(|(.., one)| one).collect()
    }
}

/// Whether the stanza comes from the client itself or its own account. Those are never deferred.
fn is_from_self(subject: &str, own: &Jid) -> bool {
    let from = subject.split('\n').next().unwrap_or_default();
    from == own.to_string() || from == own.bare.as_str()
}

/// [`dedup_key`], computed once for all recipients.
pub(crate) fn subject(stanza: &StanzaText) -> Option<&Arc<str>> {
    stanza.subject(dedup_key)
}

/// The deduplication key of a stanza: its sender and topic. A newer stanza with the same key
/// replaces it. `None` if it must be sent immediately.
fn dedup_key(stanza: &StanzaText) -> Option<Arc<str>> {
    let text = stanza.as_str();
    if text.starts_with("<iq") || text.contains("<body") {
        return None;
    }
    let document = stanza.to_document();
    let stanza = Element::parse(document.as_bytes(), &Limits::stored(&document)).ok()?;
    let subject = match stanza.name() {
        "presence" => presence_key(&stanza),
        "message" => message_key(&stanza),
        _ => None,
    };
    subject.map(Into::into)
}

fn from(stanza: &Element) -> &str {
    stanza.attr("from").unwrap_or_default()
}

fn presence_key(stanza: &Element) -> Option<String> {
    if !matches!(stanza.attr("type"), None | Some("unavailable")) {
        return None; // a subscription stanza, or an error
    }
    // MUC self-presence, or the room's destruction.
    let is_own = |one: &Element| one.name() == "destroy" || one.attr("code") == Some("110");
    let room = stanza.child("x", ns::MUC_USER);
    let is_own = room.is_some_and(|x| x.children().any(is_own));
    (!is_own).then(|| format!("{}\npresence", from(stanza)))
}

fn message_key(stanza: &Element) -> Option<String> {
    if stanza.attr("type") == Some("error") {
        return None;
    }
    if let Some(event) = stanza.child("event", ns::PUBSUB_EVENT) {
        return pep_event_key(from(stanza), event);
    }
    let copy = stanza.children().find(|one| one.namespace() == ns::CARBONS);
    if let Some(forwarded) = copy.and_then(|copy| copy.child("forwarded", ns::FORWARD)) {
        let copied = forwarded.child("message", ns::CLIENT)?;
        let to = copied.attr("to").unwrap_or_default();
        return message_key(copied).map(|subject| format!("{subject} to {to}"));
    }
    let is_state = |one: &Element| one.namespace() == ns::CHAT_STATES;
    let is_metadata = |one: &Element| match one.namespace() {
        ns::CHAT_STATES | ns::HINTS | ns::DELAY | ns::STANZA_ID | ns::OCCUPANT_ID => true,
        ns::CLIENT => one.name() == "thread",
        _ => false,
    };
    let is_chat_state_only = stanza.children().any(is_state) && stanza.children().all(is_metadata);
    is_chat_state_only.then(|| format!("{}\nstate", from(stanza)))
}

/// The key of a PEP event (XEP-0163). Events from a PubSub service were explicitly subscribed to,
/// so they are not deferred.
fn pep_event_key(from: &str, event: &Element) -> Option<String> {
    let payload = event.children().next()?;
    if !from.contains('@') || payload.name() == "subscription" {
        return None;
    }
    let node = payload.attr("node").unwrap_or_default();
    let ids = payload.children().filter_map(|item| item.attr("id"));
    let ids: Vec<&str> = ids.collect();
    let kind = if ids.is_empty() {
        payload.name()
    } else {
        "items"
    };
    Some(format!("{from}\n{kind} {node} {}", ids.join(" ")))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_state::testing::empty;

    use super::*;

    const MUC: &str = "xmlns='http://jabber.org/protocol/muc#user'";
    const EVENT: &str = "xmlns='http://jabber.org/protocol/pubsub#event'";
    const TYPING: &str = "<composing xmlns='http://jabber.org/protocol/chatstates'/>";

    fn outgoing(text: &str) -> Outgoing {
        Outgoing::new(Arc::new(StanzaText::from_serialized(text.to_owned())))
    }

    fn own() -> Jid {
        Jid::parse("ann@example.org/phone").unwrap()
    }

    fn held(texts: &[&str]) -> Vec<String> {
        let mut held = CsiQueue::new(&empty());
        for text in texts {
            held.hold(&own(), outgoing(text)).unwrap();
        }
        let all = held.take().into_iter();
        all.map(|one| one.stanza.as_str().to_owned()).collect()
    }

    #[test]
    fn only_the_newest_stanza_per_key_is_kept_in_order() {
        let presence_key = |from: &str, id| format!("<presence from='{from}' id='{id}'/>");
        let item = |node: &str, id, version| {
            let item =
                format!("<items node='{node}'><item id='{id}'><a>{version}</a></item></items>");
            format!("<message from='bob@example.org'><event {EVENT}>{item}</event></message>")
        };
        let typing = format!("<message from='bob@example.org/pc'>{TYPING}</message>");
        let (bob, room) = ("bob@example.org/pc", "tea@conference.example.org/Cid");
        let all = [
            presence_key(bob, 1),
            presence_key(room, 2),
            item("mood", "x", 1),
            item("mood", "y", 1),
            typing.clone(),
            item("mood", "x", 2),
            presence_key(bob, 3),
        ];
        let left = held(&all.each_ref().map(String::as_str));
        assert_eq!(left, [1, 3, 4, 5, 6].map(|at: usize| all[at].clone()));
    }

    #[test]
    fn important_stanzas_are_not_deferred() {
        let own_event = format!(
            "<message from='ann@example.org'><event {EVENT}><items node='a'/></event></message>"
        );
        let of_service = format!(
            "<message from='pubsub.example.org'><event {EVENT}><items node='a'/></event></message>"
        );
        for text in [
            "<message from='bob@example.org/pc'><body>hi</body></message>",
            "<message from='tea@conference.example.org'><subject>x</subject></message>",
            "<message from='bob@example.org/pc' type='error'/>",
            "<iq from='bob@example.org/pc' type='get' id='1'/>",
            "<presence from='bob@example.org' type='subscribe'/>",
            "<presence from='ann@example.org/phone'/>",
            &format!(
                "<presence from='t@c/A' type='unavailable'><x {MUC}><status code='110'/></x></presence>"
            ),
            &format!(
                "<presence from='t@c/A' type='unavailable'><x {MUC}><destroy/></x></presence>"
            ),
            &own_event,
            &of_service,
        ] {
            let mut held = CsiQueue::new(&empty());
            assert!(held.hold(&own(), outgoing(text)).is_err(), "{text}");
        }
        let archived = Outgoing {
            is_archived: true,
            ..outgoing(&format!(
                "<message from='bob@example.org/pc'>{TYPING}</message>"
            ))
        };
        assert!(CsiQueue::new(&empty()).hold(&own(), archived).is_err());
    }

    #[test]
    fn carbons_of_chat_states_are_deferred_but_those_with_a_body_are_not() {
        let copy = |content: &str| {
            let message_key = format!(
                "<message xmlns='jabber:client' from='bob@example.org/pc' to='ann@example.org/pad'>{content}</message>"
            );
            let forwarded =
                format!("<forwarded xmlns='urn:xmpp:forward:0'>{message_key}</forwarded>");
            format!(
                "<message from='ann@example.org'><received xmlns='urn:xmpp:carbons:2'>{forwarded}</received></message>"
            )
        };
        assert_eq!(held(&[&copy(TYPING), &copy(TYPING)]).len(), 1);
        let text = copy("<body>hi</body>");
        assert!(
            CsiQueue::new(&empty())
                .hold(&own(), outgoing(&text))
                .is_err()
        );
    }

    #[test]
    fn a_detached_session_keeps_all_presence_and_only_related_events_wait_for_it() {
        let mut held = CsiQueue::new(&empty());
        for n in 0..5 * STANZAS_MAX {
            held.hold_detached(
                &own(),
                outgoing(&format!("<presence from='p{n}@example.org/x'/>")),
            )
            .unwrap();
        }
        let mut before = |text| held.take_before(&outgoing(text).stanza).len();
        assert_eq!(
            before("<message from='p7@example.org/x'><body>hi</body></message>"),
            0
        );
        assert_eq!(
            before("<presence from='p7@example.org' type='unsubscribed'/>"),
            1
        );
        assert_eq!(held.take().len(), 5 * STANZAS_MAX - 1);
    }

    #[test]
    fn the_queue_is_bounded() {
        let mut held = CsiQueue::new(&empty());
        let presence_key = |n: usize| outgoing(&format!("<presence from='p{n}@example.org/x'/>"));
        let waits =
            (0..STANZAS_MAX + 1).take_while(|n| held.hold(&own(), presence_key(*n)).is_ok());
        let waits = waits.count();
        assert!(waits > 0 && waits <= STANZAS_MAX);
        assert_eq!(held.take().len(), waits);
        assert!(held.due().is_none());
    }
}
