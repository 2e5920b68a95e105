//! Stream management (XEP-0198). This file has its state: acknowledgement counters, the
//! unacknowledged queue and resumption ids.
//!
//! ```text
//! resumption   the session's side: acknowledgements, detaching and resumption
//! handover     moves a session to another node
//! ```

pub(crate) mod handover;
pub(crate) mod resumption;

use std::collections::VecDeque;
use std::time::Duration;

use hearth_base::memory::{Charge, Part};
use hearth_xml::ns;
use hearth_xml::{Element, StreamCondition, StreamError};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::foundations::delivery::coalescing;
use crate::foundations::delivery::outbox::Outgoing;

/// The maximum number of unacknowledged stanzas.
const UNACKED_MAX: usize = 2_000;
/// Lists and updates take at most this many of them, so that messages fit behind them when the connection is lost.
pub(crate) const BULK_MAX: usize = UNACKED_MAX / 2;
/// With this many, a client counts as slow. A phone that has fallen asleep with an open connection holds no more updates.
const UPDATE_WINDOW: usize = 256;
/// The memory of the unacknowledged stanzas is measured again when their size has changed by this much.
const ACCOUNTING_STEP_BYTES: usize = 8 << 10;
/// The maximum size of the unacknowledged stanzas, in bytes.
const UNACKED_BYTES_MAX: usize = 2 << 20;
/// Messages are read from the archive only while less is unacknowledged, because each client gets a copy of its own.
const ARCHIVE_WINDOW_BYTES: usize = 128 << 10;

/// For how long stanzas wait for a client that acknowledges nothing.
const ACK_TIMEOUT: Duration = Duration::from_secs(30);

/// The counters of a stream, as they are handed over to another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StreamCounters {
    /// See [`StreamManagement::base`].
    pub base: u64,
    /// See [`StreamManagement::acked`].
    pub acked: u32,
}

/// An offline message that was not sent, because the archive no longer has it.
#[derive(Debug)]
struct Skipped {
    /// Its number in the archive.
    message: u64,
    /// The `h` value that acknowledges all stanzas in front of it.
    due_at: u32,
}

/// The state of a stream on which the client has enabled acknowledgements.
#[derive(Debug)]
pub(crate) struct StreamManagement {
    /// How many stanzas the client had sent before it enabled stream management.
    base: u64,
    pub is_resumable: bool,
    /// The unacknowledged stanzas, oldest first.
    unacked: VecDeque<Outgoing>,
    /// The skipped messages that have unacknowledged stanzas in front of them, oldest first.
    skipped: VecDeque<Skipped>,
    bytes: usize,
    /// Their memory, as it was last measured.
    memory: Charge,
    /// The value of `bytes` at that time.
    measured_bytes: usize,
    /// How many stanzas the client has acknowledged.
    acked: u32,
    /// Whether an `<r/>` is outstanding.
    is_ack_requested: bool,
    /// How many of the unacknowledged stanzas [`StreamManagement::examine`] has returned.
    examined: usize,
    /// When the first of the others was sent, or the client last acknowledged something.
    unexamined_since: Option<Instant>,
    /// Since when a stanza has waited for an acknowledgement that makes room for it.
    blocked_since: Option<Instant>,
}

impl StreamManagement {
    /// Handles `<enable/>`. `base` is how many stanzas the client has sent so far.
    pub(crate) fn enable(request: &Element, base: u64) -> Self {
        let resume = request.attr("resume");
        Self {
            base,
            is_resumable: matches!(resume, Some("true" | "1")),
            unacked: VecDeque::new(),
            skipped: VecDeque::new(),
            bytes: 0,
            memory: Part::Sessions.charge(),
            measured_bytes: 0,
            acked: 0,
            is_ack_requested: false,
            examined: 0,
            unexamined_since: None,
            blocked_since: None,
        }
    }

    /// The `<enabled/>` response for the session with this serial, which stays resumable for
    /// `detach_timeout`.
    pub(crate) fn enabled(&self, serial: u64, detach_timeout: Duration) -> Element {
        let enabled = Element::new("enabled", ns::SM);
        if !self.is_resumable {
            return enabled;
        }
        enabled
            .with_attr("id", self.id(serial).to_string())
            .with_attr("resume", "true")
            .with_attr("max", detach_timeout.as_secs().to_string())
    }

    pub(crate) fn counts(&self) -> StreamCounters {
        StreamCounters {
            base: self.base,
            acked: self.acked,
        }
    }

    /// Restores a stream that was handed over from another node, with its unacknowledged stanzas.
    pub(crate) fn resumed(counts: StreamCounters, unacked: VecDeque<Outgoing>) -> Self {
        Self {
            base: counts.base,
            is_resumable: true,
            bytes: unacked.iter().map(|one| one.stanza.size()).sum(),
            memory: Part::Sessions.charge(),
            measured_bytes: 0,
            examined: unacked.len(),
            unacked,
            skipped: VecDeque::new(),
            acked: counts.acked,
            is_ack_requested: false,
            unexamined_since: None,
            blocked_since: None,
        }
    }

    /// The id by which the client can resume the session with this serial.
    pub(crate) fn id(&self, serial: u64) -> ResumptionId {
        let base = self.base;
        ResumptionId { serial, base }
    }

    /// The `h` value for the client once its first `handled` stanzas have been handled.
    pub(crate) fn count(&self, handled: u64) -> String {
        count(handled, self.base).to_string()
    }

    /// Retains a stanza until the client acknowledges it. The largest one does not count towards
    /// the byte limit, so that a single response, such as a long roster, can have any size.
    ///
    /// # Errors
    /// Too many stanzas or bytes are unacknowledged.
    pub(crate) fn sent(&mut self, outgoing: Outgoing) -> Result<(), StreamError> {
        self.bytes += outgoing.stanza.size();
        self.unacked.push_back(outgoing);
        self.unexamined_since.get_or_insert_with(Instant::now);

        let largest = || self.unacked.iter().map(|one| one.stanza.size()).max();
        let fits = self.bytes <= UNACKED_BYTES_MAX
            || self.bytes - largest().unwrap_or_default() <= UNACKED_BYTES_MAX;
        if self.unacked.len() <= UNACKED_MAX && fits {
            return Ok(());
        }
        Err(too_many_unacked())
    }

    /// Records an offline message that is left out. It counts as acknowledged together with the stanzas
    /// in front of it. Returns whether it does so at once, because there are none.
    pub(crate) fn skip(&mut self, message: u64) -> bool {
        if self.unacked.is_empty() {
            return true;
        }

        let due_at = self.send_count();
        self.skipped.push_back(Skipped { message, due_at });
        false
    }

    /// Removes the skipped messages that do not count as acknowledged yet.
    pub(crate) fn take_skipped(&mut self) -> Vec<u64> {
        self.skipped.drain(..).map(|one| one.message).collect()
    }

    /// The `h` value that acknowledges everything that was sent.
    fn send_count(&self) -> u32 {
        let unacked = u32::try_from(self.unacked.len()).unwrap_or(u32::MAX);
        self.acked.wrapping_add(unacked)
    }

    /// Whether [`Self::sent`] would accept a stanza of this size.
    pub(crate) fn fits(&self, bytes: usize) -> bool {
        self.unacked.len() < UNACKED_MAX && self.bytes + bytes <= UNACKED_BYTES_MAX
    }

    /// Records that a stanza waits for an acknowledgement, and returns until when it may.
    pub(crate) fn ack_deadline(&mut self) -> Instant {
        *self.blocked_since.get_or_insert_with(Instant::now) + ACK_TIMEOUT
    }

    /// The error for a client that has missed that deadline. One that can resume may only be asleep.
    pub(crate) fn time_out(&mut self) -> StreamError {
        self.blocked_since = None;
        match self.is_resumable && self.fits(0) {
            true => StreamCondition::ConnectionTimeout.into(),
            false => too_many_unacked(),
        }
    }

    /// Whether the unacknowledged queue is less than half full.
    pub(crate) fn has_room(&self) -> bool {
        self.room() > 0
    }

    /// How many more stanzas fit until the unacknowledged queue is half full.
    pub(crate) fn room(&self) -> usize {
        match self.bytes < UNACKED_BYTES_MAX / 2 {
            true => BULK_MAX.saturating_sub(self.unacked.len()),
            false => 0,
        }
    }

    /// Whether updates wait for an acknowledgement.
    pub(crate) fn is_window_full(&self) -> bool {
        self.unacked.len() >= UPDATE_WINDOW || !self.has_room()
    }

    /// Reports the memory of the unacknowledged stanzas, if it may have changed much.
    pub(crate) fn account(&mut self) {
        if self.bytes.abs_diff(self.measured_bytes) >= ACCOUNTING_STEP_BYTES || self.bytes == 0 {
            self.measured_bytes = self.bytes;
            let costs = self.unacked.iter().map(|one| coalescing::cost(&one.stanza));
            self.memory.set(costs.sum::<usize>());
        }
    }

    pub(crate) fn has_room_for_archived(&self) -> bool {
        self.bytes < ARCHIVE_WINDOW_BYTES
    }

    /// Whether to send an `<r/>` now. If so, marks it as outstanding.
    pub(crate) fn should_request_ack(&mut self) -> bool {
        let should_request_ack = !self.is_ack_requested && !self.unacked.is_empty();
        self.is_ack_requested |= should_request_ack;
        should_request_ack
    }

    /// Handles the client's acknowledgement of `received` stanzas. Returns how many of the newly
    /// acknowledged ones are archived messages, including the skipped ones.
    ///
    /// # Errors
    /// The client acknowledges more stanzas than were sent.
    pub(crate) fn acknowledge(&mut self, received: u32) -> Result<u64, StreamError> {
        // The protocol's counter wraps around (XEP-0198 §4).
        let newly_acked = received.wrapping_sub(self.acked) as usize;
        if newly_acked > self.unacked.len() {
            return Err(self.count_too_high(received));
        }

        let skipped = self.release_skipped(newly_acked);
        self.acked = received;
        self.is_ack_requested = false;
        if newly_acked > 0 {
            self.blocked_since = None;
        }

        let archived = self.release(newly_acked);
        self.examined = self.examined.saturating_sub(newly_acked);
        self.unexamined_since = (self.examined < self.unacked.len()).then(Instant::now);
        Ok(archived + skipped)
    }

    /// Drops the skipped messages that have at most `count` unacknowledged stanzas in front of them.
    /// Returns how many there were.
    fn release_skipped(&mut self, count: usize) -> u64 {
        let is_due = |one: &Skipped| one.due_at.wrapping_sub(self.acked) as usize <= count;
        let due = self.skipped.partition_point(is_due);

        self.skipped.drain(..due);
        self.skipped.shrink_to(2 * self.skipped.len());
        due as u64
    }

    /// Drops the oldest `count` unacknowledged stanzas. Returns how many were archived messages.
    fn release(&mut self, count: usize) -> u64 {
        let mut archived = 0;
        for outgoing in self.unacked.drain(..count) {
            archived += u64::from(outgoing.is_archived);
            self.bytes -= outgoing.stanza.size();
        }

        self.unacked.shrink_to(2 * self.unacked.len() + 4);
        self.account();
        archived
    }

    fn count_too_high(&self, received: u32) -> StreamError {
        let detail = Element::new("handled-count-too-high", ns::SM)
            .with_attr("h", received.to_string())
            .with_attr("send-count", self.send_count().to_string());
        StreamError::new(StreamCondition::UndefinedCondition)
            .with_detail(detail)
            .with_text("the client acknowledged more stanzas than were sent")
    }

    pub(crate) fn unexamined_since(&self) -> Option<Instant> {
        self.unexamined_since
    }

    /// The unacknowledged stanzas that were sent since the last call.
    pub(crate) fn examine(&mut self) -> impl Iterator<Item = &Outgoing> {
        self.unexamined_since = None;
        let first = std::mem::replace(&mut self.examined, self.unacked.len());
        self.unacked.range(first..)
    }

    /// The stanzas to resend on a new connection.
    pub(crate) fn unacked(&mut self) -> impl Iterator<Item = &Outgoing> {
        self.is_ack_requested = false;
        self.unacked.iter()
    }
}

fn too_many_unacked() -> StreamError {
    StreamError::new(StreamCondition::ResourceConstraint)
        .with_text("too many unacknowledged stanzas")
}

fn count(handled: u64, base: u64) -> u32 {
    // The protocol's counter has 32 bits and wraps around (XEP-0198 §4).
    #[allow(clippy::cast_possible_truncation)]
    let count = handled.saturating_sub(base) as u32;
    count
}

/// Identifies a resumable session. It is not a secret, because the client must authenticate as the
/// same user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ResumptionId {
    pub serial: u64,
    /// See [`StreamManagement::base`].
    base: u64,
}

impl std::fmt::Display for ResumptionId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.serial, self.base)
    }
}

impl ResumptionId {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (serial, base) = text.split_once('-')?;
        Some(Self {
            serial: serial.parse().ok()?,
            base: base.parse().ok()?,
        })
    }

    /// The `<failed/>` for a session that has ended, with the count of its handled stanzas if that
    /// is known.
    pub(crate) fn failed(self, handled: Option<u64>) -> Element {
        let count = handled.map(|handled| count(handled, self.base).to_string());
        failed("item-not-found").with_optional_attr("h", count)
    }
}

/// A `<failed/>` element with this condition.
pub(crate) fn failed(condition: &'static str) -> Element {
    Element::new("failed", ns::SM).with_child(Element::new(condition, ns::STANZA_ERRORS))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::Arc;

    use hearth_xml::StanzaText;

    use super::*;

    fn stanza(is_archived: bool) -> Outgoing {
        let text = Arc::new(StanzaText::new(Element::new("message", ns::CLIENT)));
        match is_archived {
            true => Outgoing::archived(text),
            false => Outgoing::new(text),
        }
    }

    fn enabled(base: u64) -> StreamManagement {
        let request = Element::new("enable", ns::SM).with_attr("resume", "true");
        StreamManagement::enable(&request, base)
    }

    #[test]
    fn acknowledged_stanzas_are_dropped() {
        let mut management = enabled(0);
        for is_archived in [true, false, true] {
            management.sent(stanza(is_archived)).unwrap();
        }
        assert!(management.should_request_ack() && !management.should_request_ack());
        assert_eq!(management.acknowledge(2), Ok(1));
        assert_eq!(management.unacked().count(), 1);
        assert!(management.acknowledge(4).is_err());
        assert_eq!(management.acknowledge(3), Ok(1));
        assert!(!management.should_request_ack());
    }

    #[test]
    fn a_skipped_message_is_acknowledged_with_the_stanzas_in_front_of_it() {
        let mut management = enabled(0);
        management.acked = u32::MAX;
        assert!(management.skip(1));

        management.sent(stanza(true)).unwrap();
        assert!(!management.skip(3));
        management.sent(stanza(true)).unwrap();
        assert!(!management.skip(5));

        assert_eq!(management.acknowledge(u32::MAX), Ok(0));
        assert_eq!(management.acknowledge(0), Ok(2));
        assert_eq!(management.take_skipped(), [5]);
        assert_eq!(management.acknowledge(1), Ok(1));
    }

    #[test]
    fn the_count_starts_at_enable_and_wraps_around() {
        assert_eq!(enabled(7).count(9), "2");
        assert_eq!(enabled(0).count(1 << 32), "0");
        let mut management = enabled(0);
        management.acked = u32::MAX;
        management.sent(stanza(true)).unwrap();
        assert_eq!(management.acknowledge(0), Ok(1));
    }

    #[test]
    fn a_client_that_acknowledges_nothing_loses_its_session() {
        let mut management = enabled(0);
        for _ in 0..UNACKED_MAX {
            management.sent(stanza(false)).unwrap();
        }
        assert!(management.sent(stanza(false)).is_err());
    }

    #[test]
    fn a_single_response_may_exceed_the_byte_limit() {
        let large = || {
            let text = "x".repeat(UNACKED_BYTES_MAX + 1);
            let roster = Element::new("iq", ns::CLIENT).with_text(text);
            Outgoing::new(Arc::new(StanzaText::new(roster)))
        };
        let mut management = enabled(0);
        management.sent(large()).unwrap();
        management.sent(stanza(true)).unwrap();
        assert!(!management.has_room());
        assert!(management.sent(large()).is_err());
    }

    #[test]
    fn an_id_names_the_session_and_the_count() {
        let id = ResumptionId { serial: 5, base: 2 };
        assert_eq!(ResumptionId::parse(&id.to_string()), Some(id));
        assert_eq!(ResumptionId::parse("5"), None);
        assert_eq!(id.failed(Some(6)).attr("h"), Some("4"));
        assert_eq!(id.failed(None).attr("h"), None);
    }
}
