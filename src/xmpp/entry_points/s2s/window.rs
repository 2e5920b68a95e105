//! The stanzas of a link between its queues and the peer's confirmation. They outlive a connection.

use std::collections::VecDeque;
use std::sync::Arc;

use hearth_xml::StanzaText;

/// The limits on unconfirmed stanzas. They also bound how many can arrive twice.
const MAX_SENT: usize = 200;
const MAX_SENT_BYTES: usize = 256 << 10;
/// A larger stanza is sent alone, so that a peer that ends the stream over it takes no other with it.
const LARGE_BYTES: usize = 32 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// The replicated queue, with the id there. A room message has a unit for each occupant.
    Queued(u64),
    /// A stanza that bypasses the log, such as an IQ. If it cannot be sent, it is returned to its sender.
    Routed,
    /// Presence or a notification that an event of the log has caused. If it cannot be sent, it is dropped.
    Event,
}

#[derive(Debug)]
pub(super) struct Unit {
    pub stanza: Arc<StanzaText>,
    /// `None` if the stanza is fully addressed.
    pub to: Option<String>,
    pub origin: Origin,
    /// Whether it was unconfirmed when the peer ended a stream.
    is_suspect: bool,
}

impl Unit {
    pub(super) fn new(stanza: Arc<StanzaText>, to: Option<String>, origin: Origin) -> Self {
        Self {
            stanza,
            to,
            origin,
            is_suspect: false,
        }
    }

    pub(super) fn size(&self) -> usize {
        self.stanza.size() + self.to.as_ref().map_or(0, |to| to.len() + " to=''".len())
    }

    fn goes_alone(&self) -> bool {
        self.is_suspect || self.size() > LARGE_BYTES
    }
}

#[derive(Debug, Default)]
pub(super) struct Window {
    /// Loaded, and not yet written on the current connection.
    pub ready: VecDeque<Unit>,
    /// Written, and not yet confirmed.
    sent: VecDeque<Unit>,
    sent_bytes: usize,
    /// The id of the last item that was taken from the replicated queue.
    pub cursor: u64,
}

impl Window {
    pub(super) fn is_empty(&self) -> bool {
        self.ready.is_empty() && self.sent.is_empty()
    }

    /// Whether it is worth loading more.
    pub(super) fn wants_more(&self) -> bool {
        self.ready.len() < MAX_SENT / 2
    }

    /// The number of unconfirmed stanzas, and their size.
    pub(super) fn unconfirmed(&self) -> (usize, usize) {
        (self.sent.len(), self.sent_bytes)
    }

    /// The next stanza, if it may be written now. It then counts as sent.
    pub(super) fn send_next(&mut self) -> Option<&Unit> {
        let next = self.ready.front()?;
        let has_room = self.sent.len() < MAX_SENT && self.sent_bytes < MAX_SENT_BYTES;
        let must_wait = |last: &Unit| !has_room || last.goes_alone() || next.goes_alone();
        if self.sent.back().is_some_and(must_wait) {
            return None;
        }

        self.sent_bytes += next.size();
        self.sent.extend(self.ready.pop_front());
        self.sent.back()
    }

    pub(super) fn confirm(&mut self, count: usize) {
        let confirmed = self.sent.drain(..count.min(self.sent.len()));
        self.sent_bytes -= confirmed.map(|unit| unit.size()).sum::<usize>();
    }

    /// The id up to which all items of the replicated queue are confirmed or given up.
    pub(super) fn done(&self) -> u64 {
        let mut all = self.sent.iter().chain(&self.ready);
        let first = all.find_map(|unit| match unit.origin {
            Origin::Queued(id) => Some(id - 1),
            _ => None,
        });
        first.unwrap_or(self.cursor)
    }

    /// Prepares the unconfirmed stanzas for another connection. If the peer has ended the stream, any of them may be the
    /// cause, so they are sent again one at a time. One that ends the stream again is removed and returned.
    pub(super) fn rewind(&mut self, is_rejected: bool) -> Option<Unit> {
        self.sent_bytes = 0;
        if is_rejected && self.sent.len() == 1 && self.sent[0].is_suspect {
            return self.sent.pop_front();
        }

        while let Some(mut unit) = self.sent.pop_back() {
            unit.is_suspect |= is_rejected;
            self.ready.push_front(unit);
        }
        None
    }

    /// Forgets everything that is not done.
    pub(super) fn reset(&mut self) {
        *self = Self {
            cursor: self.done(),
            ..Self::default()
        };
    }

    /// Removes the selected stanzas that are ready, and returns them.
    pub(super) fn take_ready(&mut self, is_selected: impl Fn(&Unit) -> bool) -> VecDeque<Unit> {
        if !self.ready.iter().any(&is_selected) {
            return VecDeque::new();
        }
        let (taken, kept) = std::mem::take(&mut self.ready)
            .into_iter()
            .partition(is_selected);
        self.ready = kept;
        taken
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_xml::{Element, ns};

    use super::*;

    /// A window with queued stanzas of these ids and text sizes.
    fn window(units: &[(u64, usize)]) -> Window {
        let unit = |&(id, size): &(u64, usize)| {
            let stanza = Element::new("message", ns::CLIENT).with_text("x".repeat(size));
            Unit::new(StanzaText::new(stanza).into(), None, Origin::Queued(id))
        };
        Window {
            ready: units.iter().map(unit).collect(),
            cursor: units.last().unwrap().0,
            ..Window::default()
        }
    }

    fn send_all(window: &mut Window) -> Vec<Origin> {
        std::iter::from_fn(|| window.send_next().map(|unit| unit.origin)).collect()
    }

    #[test]
    fn a_room_message_is_done_when_its_last_copy_is_confirmed() {
        let mut window = window(&[(3, 1), (5, 1), (5, 1)]);
        assert_eq!((send_all(&mut window).len(), window.done()), (3, 2));
        window.confirm(2);
        assert_eq!(window.done(), 4);
        window.confirm(1);
        assert_eq!((window.done(), window.unconfirmed()), (5, (0, 0)));
    }

    #[test]
    fn a_large_stanza_goes_alone() {
        let mut window = window(&[(1, 1), (2, LARGE_BYTES), (3, 1)]);
        for id in 1..=3 {
            assert_eq!(send_all(&mut window), [Origin::Queued(id)]);
            window.confirm(1);
        }
    }

    #[test]
    fn only_the_stanza_that_ends_the_stream_twice_is_given_up() {
        let mut window = window(&[(1, 1), (2, 1), (3, 1)]);
        send_all(&mut window);
        assert!(window.rewind(true).is_none());
        assert_eq!(send_all(&mut window), [Origin::Queued(1)]);
        assert!(
            window.rewind(false).is_none(),
            "a timeout is nobody's fault"
        );
        send_all(&mut window);
        window.confirm(1);
        send_all(&mut window);
        assert_eq!(window.rewind(true).unwrap().origin, Origin::Queued(2));
        assert_eq!(send_all(&mut window), [Origin::Queued(3)]);
    }
}
