//! The old node's side of a handover: finds a successor at shutdown, and sends the session state.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use hearth_service::Service;
use hearth_state::sessions::SessionRef;
use hearth_xml::StreamCondition;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use super::parts::HandoverChunk;
use super::record::HandoverRecord;
use super::{HandoverMessage, report_lost, send_handover_message};
use crate::foundations::connection::channel::StreamEnd;
use crate::foundations::session::Session;
use crate::foundations::session::clients::Departure;
use crate::foundations::session::progress::InFlight;

/// How long to wait for the client's pending messages to be committed before the handover.
const FINAL_COMMIT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the new node may take to receive the session. Longer than that node waits for it.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(7);
/// How long to wait for the client to resume on another node by itself.
const CLIENT_RESUME_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a node may take to claim a session that was offered to it.
const OFFER_TIMEOUT: Duration = Duration::from_secs(2);
/// How many times a session is offered, to one node after another.
const MAX_OFFERS: usize = 3;

/// The nodes that can take over sessions from this one.
pub(crate) fn handover_candidates(service: &Service) -> Vec<Uuid> {
    let state = service.local();
    let nodes = state.nodes.iter().map(|member| member.node);
    nodes.filter(|node| *node != service.own_node()).collect()
}

impl Session {
    /// Asks another node to take over the session, because this one is shutting down.
    /// `may_reconnect` is true if the client has just lost its connection. Returns how the session
    /// ends here.
    pub(crate) async fn find_successor(
        &self,
        progress: &mut InFlight,
        may_reconnect: bool,
    ) -> StreamEnd {
        if may_reconnect && let Ok(stop) = timeout(CLIENT_RESUME_TIMEOUT, self.ended()).await {
            return stop;
        }

        let handovers = &self.server.handovers;
        let offered = async {
            let permits = Arc::clone(&handovers.offer_permits);
            let Ok(permit) = permits.acquire_owned().await else {
                return;
            };
            progress.handover_permit = Some(permit);

            let accepted_before = handovers.accepted.load(Ordering::Relaxed);
            self.offer().await;

            // No node has taken any session in all that time, so those still waiting give up too.
            if handovers.accepted.load(Ordering::Relaxed) == accepted_before {
                handovers.offer_permits.close();
            }
        };

        tokio::select! {
            biased;
            stop = self.ended() => {
                if matches!(stop, StreamEnd::Moved) {
                    handovers.accepted.fetch_add(1, Ordering::Relaxed);
                }
                stop
            }
            () = offered => {
                report_lost(&self.jid, "no other node took it over");
                StreamCondition::SystemShutdown.into()
            }
        }
    }

    /// Offers the session to one node after another, and returns if none takes it in time.
    async fn offer(&self) {
        let mut others = handover_candidates(self.service());
        let can_reach = |node: &Uuid| self.service().messages.can_reach(*node);
        if others.iter().any(can_reach) {
            others.retain(can_reach);
        }

        // Starting at the serial number spreads the sessions over the nodes.
        let first = usize::try_from(self.serial).unwrap_or_default() % others.len().max(1);
        for node in others.iter().cycle().skip(first).take(MAX_OFFERS) {
            let take = HandoverMessage::Take(SessionRef {
                jid: self.jid.clone(),
                serial: self.serial,
            });
            send_handover_message(&self.server, *node, &take).await;
            sleep(OFFER_TIMEOUT).await;
        }
    }

    /// Waits until the session has ended or moved to another node.
    async fn ended(&self) -> StreamEnd {
        loop {
            match self.client.outbox.ended().await {
                StreamEnd::ShuttingDown => {} // already being handled
                stop => return stop,
            }
        }
    }

    /// Sends the session state to the session's new node.
    pub(crate) async fn hand_over(self, mut progress: InFlight) {
        // Messages that are not committed in time stay unacknowledged, so the client resends them.
        let _ = timeout(
            FINAL_COMMIT_TIMEOUT,
            self.commit_pending_messages(&mut progress),
        )
        .await;

        let arrived = match self.client.departure.get() {
            Some(departure) => self.send_to(departure, &mut progress).await,
            None => None,
        };
        if arrived.is_none() {
            // The new node counts the session as lost, unless only its confirmation is missing.
            tracing::warn!(jid = %self.jid, "the handover of a session was not confirmed");
            self.bounce_unacked(&mut progress);
        }
    }

    /// Sends the record in chunks. `None` unless the new node confirms that it has arrived.
    async fn send_to(&self, departure: &Departure, progress: &mut InFlight) -> Option<()> {
        let mut record = HandoverRecord::pack(self, progress).await.ok()?;
        let server = &self.server;
        let interest = progress.interest.take();
        record.interest = interest.or_else(|| departure.interest.clone());
        record.directed_senders = server.router.directed.remove_recipient(self.client.stream);
        record
            .directed_senders
            .extend(departure.directed_senders.iter().cloned());
        let encoded = record.encode(self.service().local().nodes.format())?;

        let stream = self.client.stream;
        let arrival = server.handovers.arrival(stream);
        let arrived = timeout(TRANSFER_TIMEOUT, async {
            for part in HandoverChunk::all(stream, &encoded) {
                let message = HandoverMessage::Part(part);
                if !send_handover_message(server, departure.to, &message).await {
                    return None;
                }
            }
            arrival.await.ok()
        });
        let arrived = arrived.await.ok().flatten();

        server.handovers.confirm(stream); // removes the entry, which has no waiter left
        arrived
    }
}
