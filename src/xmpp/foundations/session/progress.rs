//! The in-flight state between the server and one client, in both directions.

use std::time::Duration;

use hearth_base::telemetry::metrics::xmpp as metrics;
use hearth_xml::{Element, StreamError};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use crate::foundations::delivery::backlog::{Backlog, BacklogPart};
use crate::foundations::delivery::outbox::{Amount, Item, Outgoing};
use crate::foundations::delivery::submission::Submission;
use crate::foundations::sm::{BULK_MAX, StreamManagement};
use crate::protocols::pubsub::interest::Interest;

#[derive(Default)]
pub(crate) struct InFlight {
    /// How many stanzas the client has sent.
    pub received: u64,
    /// Messages that have not been committed yet.
    pub messages: Submission,
    pub management: Option<Box<StreamManagement>>,
    /// Items that wait for the client to acknowledge earlier ones.
    pub backlog: Backlog,
    /// How many roster pushes were built from the position, for their ids.
    pub roster_pushes: u64,
    /// How many archived messages were written without stream management, and do not count as
    /// received yet.
    pub archived_written: u64,
    /// The client's PEP interest, if the session left this node before it was resolved.
    pub interest: Option<Interest>,
    /// Held while this node, which is shutting down, hands the session over.
    pub handover_permit: Option<OwnedSemaphorePermit>,
}

impl InFlight {
    /// Handles `<enable/>` and returns the response. `detach_timeout` is how long the session stays
    /// resumable.
    pub(crate) fn enable(
        &mut self,
        request: &Element,
        serial: u64,
        detach_timeout: Duration,
    ) -> Element {
        let mut management = StreamManagement::enable(request, self.received);
        management.is_resumable &= !detach_timeout.is_zero();
        let enabled = management.enabled(serial, detach_timeout);
        self.management = Some(Box::new(management));
        enabled
    }

    /// Whether the client can resume the session on another connection.
    pub(crate) fn is_resumable(&self) -> bool {
        let management = self.management.as_ref();
        management.is_some_and(|management| management.is_resumable)
    }

    /// The length of the prefix of the client's stanzas that has been fully handled.
    pub(crate) fn handled(&self) -> u64 {
        let first = self.messages.first();
        first.map_or(self.received, |first| first - 1)
    }

    /// Whether the client keeps up with what it is sent.
    pub(crate) fn has_room(&self) -> bool {
        let management = self.management.as_ref();
        management.is_none_or(|management| management.has_room())
    }

    /// See [`StreamManagement::should_request_ack`].
    pub(crate) fn should_request_ack(&mut self) -> bool {
        self.management
            .as_deref_mut()
            .is_some_and(StreamManagement::should_request_ack)
    }

    /// See [`StreamManagement::is_window_full`].
    pub(crate) fn is_window_full(&self) -> bool {
        self.management
            .as_deref()
            .is_some_and(StreamManagement::is_window_full)
    }

    /// The updates that there is room for in front of the next stanza.
    pub(crate) fn preceding(&self) -> Amount {
        Amount::Preceding(
            self.management
                .as_deref()
                .map_or(BULK_MAX, StreamManagement::room),
        )
    }

    /// Whether a stanza can be written to the connection now.
    pub(crate) fn can_send(&self, one: &Outgoing) -> bool {
        can_send(self.management.as_deref(), one)
    }

    /// The next unit to write. A detached session acknowledges nothing, so its stanzas do
    /// not wait for acknowledgements.
    pub(crate) fn next(&mut self, is_detached: bool) -> Option<BacklogPart> {
        let has_room = self.has_room();
        let management = self.management.as_deref();
        let has_room_for_archived = management.is_none_or(StreamManagement::has_room_for_archived);
        self.backlog.next(has_room, has_room_for_archived, |one| {
            is_detached || can_send(management, one)
        })
    }

    /// Until when the client must acknowledge something, if a stanza waits for that.
    pub(crate) fn ack_deadline(&mut self) -> Option<Instant> {
        let management = self
            .management
            .as_mut()
            .filter(|_| self.backlog.starts_with_stanza());
        management.map(|management| management.ack_deadline())
    }

    /// Records a sent stanza.
    pub(crate) fn sent(&mut self, outgoing: Outgoing) -> Result<(), StreamError> {
        metrics::STANZAS_OUT.add(1);
        match &mut self.management {
            Some(management) => management.sent(outgoing),
            None => {
                self.archived_written += u64::from(outgoing.is_archived);
                Ok(())
            }
        }
    }

    /// Records an offline message that is left out, and returns how many messages the client confirms by that.
    ///
    /// The state has counted the message as sent, so it must count as received too. That has to wait
    /// for the messages in front of it, because the state applies the count to the oldest ones.
    pub(crate) fn skip(&mut self, message: u64) -> u64 {
        match &mut self.management {
            Some(management) => u64::from(management.skip(message)),
            None => {
                self.archived_written += 1;
                0
            }
        }
    }

    /// Returns the skipped messages that do not count as received yet to the backlog. A handover
    /// transfers them with it, and the new node skips them again.
    pub(crate) fn requeue_skipped(&mut self) {
        if let Some(management) = &mut self.management {
            let skipped = management.take_skipped();
            if !skipped.is_empty() {
                self.backlog.put_back(Item::Offline(skipped));
            }
        }
    }
}

/// Replaceable stanzas take at most half of the unacknowledged queue, so that messages fit behind them when the
/// connection is lost.
fn can_send(management: Option<&StreamManagement>, one: &Outgoing) -> bool {
    let Some(management) = management.filter(|management| !management.has_room()) else {
        return true;
    };
    !one.is_replaceable() && management.fits(one.stanza.size())
}
