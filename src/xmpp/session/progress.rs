//! The in-flight state between the server and one client, in both directions.

use std::time::Duration;

use hearth_base::jid::Jid;
use hearth_base::telemetry::metrics::xmpp as metrics;
use hearth_xml::{Element, StreamError};
use tokio::time::Instant;

use crate::csi::CsiQueue;
use crate::delivery::backlog::{Backlog, BacklogPart};
use crate::delivery::coalescing;
use crate::delivery::outbox::Outgoing;
use crate::delivery::submission::Submission;
use crate::pubsub::interest::Interest;
use crate::sm::StreamManagement;

#[derive(Default)]
pub(crate) struct InFlight {
    /// How many stanzas the client has sent.
    pub received: u64,
    /// Messages that have not been committed yet.
    pub messages: Submission,
    pub management: Option<Box<StreamManagement>>,
    /// Items that wait for the client to acknowledge earlier ones.
    pub backlog: Backlog,
    /// Stanzas deferred by client state indication. `None` while the client is active.
    pub deferred: Option<Box<CsiQueue>>,
    /// How many archived messages were sent without stream management, and so need no
    /// acknowledgement.
    pub written: u64,
    /// The client's PEP interest, if the session left this node before it was resolved.
    pub interest: Option<Interest>,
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

    /// Whether a stanza can be written to the connection now.
    pub(crate) fn can_send(&self, one: &Outgoing) -> bool {
        can_send(self.management.as_deref(), self.deferred.as_deref(), one)
    }

    /// The next unit to write. A detached session acknowledges nothing, so its stanzas wait for nothing.
    pub(crate) fn next(&mut self, is_detached: bool) -> Option<BacklogPart> {
        let (has_room, management, deferred) = (
            self.has_room(),
            self.management.as_deref(),
            self.deferred.as_deref(),
        );
        let has_room_for_archived = management.is_none_or(StreamManagement::has_room_for_archived);
        self.backlog.next(has_room, has_room_for_archived, |one| {
            is_detached || can_send(management, deferred, one)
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

    /// The stanzas to send when this one arrives: none if it can be deferred, otherwise the deferred stanzas
    /// that must precede it, followed by this one.
    pub(crate) fn due_with(
        &mut self,
        own: &Jid,
        one: Outgoing,
        is_detached: bool,
    ) -> impl Iterator<Item = Outgoing> + use<> {
        let (before, one) = match &mut self.deferred {
            None => (Vec::new(), Some(one)),
            Some(deferred) if is_detached => match deferred.hold_detached(own, one) {
                Ok(()) => (Vec::new(), None),
                Err(one) => (deferred.take_before(&one.stanza), Some(one)),
            },
            Some(deferred) => match deferred.hold(own, one) {
                Ok(()) => (Vec::new(), None),
                Err(one) => (deferred.take(), Some(one)),
            },
        };
        before.into_iter().chain(one)
    }

    /// Marks the client as active. The deferred stanzas are sent first.
    pub(crate) fn set_active(&mut self) {
        if let Some(mut deferred) = self.deferred.take() {
            self.backlog.push_front(deferred.take());
        }
    }

    /// Records a sent stanza.
    pub(crate) fn sent(&mut self, outgoing: Outgoing) -> Result<(), StreamError> {
        metrics::STANZAS_OUT.add(1);
        match &mut self.management {
            Some(management) => management.sent(outgoing),
            None => {
                self.written += u64::from(outgoing.is_archived);
                Ok(())
            }
        }
    }
}

/// Availability takes at most half of the unacknowledged queue, so that messages fit behind it when the
/// connection is lost.
fn can_send(
    management: Option<&StreamManagement>,
    deferred: Option<&CsiQueue>,
    one: &Outgoing,
) -> bool {
    let Some(management) = management.filter(|management| !management.has_room()) else {
        return true;
    };
    let (count, bytes) = deferred.map_or((0, 0), CsiQueue::size);
    coalescing::availability(&one.stanza).is_none()
        && management.fits(count + 1, bytes + one.stanza.size())
}
