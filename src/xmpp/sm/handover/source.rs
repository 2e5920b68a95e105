//! The old node's side of a handover: finds a successor at shutdown, and sends the session state.

use std::time::Duration;

use hearth_state::sessions::Named;
use hearth_xml::StreamCondition;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use super::parts::Part;
use super::record::Record;
use super::{Departure, Word};
use crate::connection::channel::Stop;
use crate::server::Server;
use crate::session::Session;
use crate::session::progress::Progress;

/// How long to wait for the client's pending messages to be committed before the handover.
const LAST_MESSAGES: Duration = Duration::from_secs(2);
/// How long the new node may take to receive the session.
const ARRIVAL: Duration = Duration::from_secs(3);
/// How long to wait for the client to resume on another node by itself.
const COMING: Duration = Duration::from_secs(1);
/// How long a node may take to claim a session that was offered to it.
const ASKING: Duration = Duration::from_secs(2);
/// How many times a session is offered, to one node after another.
const ASKED: usize = 3;

impl Server {
    /// The nodes that can take over sessions from this one.
    pub fn others(&self) -> Vec<Uuid> {
        let state = self.service.local();
        if state.nodes.format() < 2 {
            return Vec::new();
        }
        let nodes = state.nodes.iter().map(|member| member.node);
        nodes
            .filter(|node| *node != self.service.parts.node)
            .collect()
    }
}

impl Session {
    /// Asks another node to take over the session, because this one is shutting down.
    /// `may_reconnect` is true if the client has just lost its connection. Returns how the session
    /// ends here.
    pub async fn find_successor(&self, comes_soon: bool) -> Stop {
        if comes_soon && let Ok(stop) = timeout(COMING, self.ended()).await {
            return stop;
        }
        let others = self.server.others();
        let first = usize::try_from(self.serial).unwrap_or_default() % others.len().max(1);
        for node in others.iter().cycle().skip(first).take(ASKED) {
            let take = Word::Take(Named {
                jid: self.jid.clone(),
                serial: self.serial,
            });
            let asked = async {
                self.server.tell_node_of(*node, &take).await;
                sleep(ASKING).await;
            };
            tokio::select! {
                biased;
                stop = self.ended() => return stop,
                () = asked => {}
            }
        }
        StreamCondition::SystemShutdown.into()
    }

    /// Waits until the session has ended or moved to another node.
    async fn ended(&self) -> Stop {
        loop {
            match self.client.outbox.ended().await {
                Stop::Leaving => {} // already being handled
                stop => return stop,
            }
        }
    }

    /// Sends the session state to the session's new node.
    pub async fn hand_over(self, mut progress: Progress) {
        // Messages that are not committed in time stay unacknowledged, so the client resends them.
        let _ = timeout(LAST_MESSAGES, self.finish_messages(&mut progress)).await;
        let arrived = match self.client.departure.get() {
            Some(departure) => self.send_to(departure, &mut progress).await,
            None => None,
        };
        if arrived.is_none() {
            tracing::debug!(jid = %self.jid, "a session was lost during its handover to another node");
            self.bounce(&mut progress);
        }
    }

    async fn send_to(&self, departure: &Departure, progress: &mut Progress) -> Option<()> {
        let mut record = Record::pack(self, progress).await.ok()?;
        let server = &self.server;
        let interest = progress.interest.take();
        record.interest = interest.or_else(|| departure.interest.clone());
        record.shown = server.directed.leave(self.client.stream);
        record.shown.extend(departure.shown.iter().cloned());
        let whole = record.encode(server.service.local().nodes.format())?;
        let stream = self.client.stream;
        let arrival = server.handovers.arrival(stream);
        let arrived = timeout(ARRIVAL, async {
            for part in Part::all(stream, &whole) {
                if !server.tell_node_of(departure.to, &Word::Part(part)).await {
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
