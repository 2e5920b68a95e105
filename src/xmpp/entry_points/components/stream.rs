//! The task of a component's connection.
//!
//! XEP-0114 has no acknowledgements. Each batch of queued messages is therefore followed by a ping, and
//! any response to it confirms the batch. The next batch waits for that, so a component that answers
//! every message cannot block on writing while the server does.
//!
//! If a connection ends before a batch is confirmed, its messages are sent again one at a time. One that ends
//! a connection again is returned to its sender, so that it does not keep the others from the component.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use hearth_service::ServiceError;
use hearth_state::State;
use hearth_state::components::{CancellationId, Component};
use hearth_xml::{Element, Received, StreamCondition, StreamError, ns};
use tokio::time::{Instant, sleep_until};

use super::expiry::return_messages;
use crate::entry_points::auth::negotiation::no_quorum_error;
use crate::entry_points::foreign::Inbox;
use crate::foundations::connection::channel::{Channel, StreamEnd};
use crate::foundations::delivery::archive;
use crate::foundations::delivery::stanzas::outbound;
use crate::foundations::routing::components::Link;
use crate::foundations::server::Server;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::presence::subscriptions;

/// How many messages are written before a ping.
const BATCH_SIZE: usize = 100;
/// The time between pings on a connection without messages.
const PING_INTERVAL: Duration = Duration::from_secs(60);
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
const PING_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct ComponentStream<'s> {
    pub server: &'s Arc<Server>,
    pub link: &'s Link,
    pub channel: &'s mut Channel,
    serial: u64,
    pub inbox: Inbox,
    /// The newest message of the queue that was written.
    written: u64,
    /// The newest one that was confirmed.
    confirmed: u64,
    /// The messages up to this one are written one at a time.
    last_suspect: u64,
    /// The newest cancellation that was written, until it is confirmed.
    cancelled: Option<CancellationId>,
    /// The id of the unanswered ping.
    ping: Option<String>,
    pings: u64,
    /// When that ping times out, or else when the next one is due.
    deadline: Instant,
}

impl<'s> ComponentStream<'s> {
    pub(super) fn new(
        server: &'s Arc<Server>,
        link: &'s Link,
        serial: u64,
        channel: &'s mut Channel,
    ) -> Self {
        Self {
            server,
            link,
            channel,
            serial,
            inbox: Inbox::default(),
            written: 0,
            confirmed: 0,
            last_suspect: server.router.components.last_suspect(&link.domain),
            cancelled: None,
            ping: None,
            pings: 0,
            deadline: Instant::now() + PING_INTERVAL,
        }
    }

    /// Serves the connection, and returns why it ends.
    pub(super) async fn run(mut self) -> StreamEnd {
        let server = self.server;
        let serve = async {
            let Err(end) = self.serve().await;
            // A component may send a message and disconnect at once.
            let end = self.commit().await.err().unwrap_or(end);

            if self.confirmed < self.written
                && is_caused_by_component(&end)
                && !server.node.is_stopping()
            {
                self.blame_unconfirmed().await;
            }
            end
        };
        tokio::select! {
            end = serve => end,
            () = server.node.quorum_lost() => no_quorum_error().into(),
        }
    }

    /// Makes the unconfirmed messages suspects. If the last one already was a suspect, it was written alone, and so is
    /// returned to its sender.
    async fn blame_unconfirmed(&self) {
        if self.written > self.last_suspect {
            return self
                .server
                .router
                .components
                .suspect_up_to(&self.link.domain, self.written);
        }

        let text = "the component has closed its connection twice on receiving this message";
        let error = StanzaError::new(StanzaCondition::PolicyViolation).with_text(text);
        let returned = return_messages(self.server, &self.link.domain, vec![self.written], &error);
        if let Err(error) = returned.await {
            tracing::warn!(%error, "cannot return a message that a component does not take");
        }
    }

    async fn serve(&mut self) -> Result<std::convert::Infallible, StreamEnd> {
        loop {
            self.write().await?;
            tokio::select! {
                () = self.server.node.stopped() => return Err(self.close_and_drain().await),
                () = self.link.changed.notified() => {}
                () = sleep_until(self.deadline) => match self.ping {
                    Some(_) => return Err(error(StreamCondition::ConnectionTimeout, "the component did not answer a ping")),
                    None => self.put_ping(),
                },
                received = self.channel.receive() => self.read(received?).await?,
            }
        }
    }

    /// Ends our side of the stream, and handles what the component had already sent (RFC 6120 §4.4).
    async fn close_and_drain(&mut self) -> StreamEnd {
        self.channel
            .end(&StreamCondition::SystemShutdown.into())
            .await;
        let drain = async {
            while let Ok(received) = self.channel.receive().await
                && self.read(received).await.is_ok()
            {}
        };
        let _ = tokio::time::timeout(DRAIN_TIMEOUT, drain).await; // it need not close its side
        StreamEnd::ConnectionLost
    }

    /// Handles what has arrived, so that its messages share a log entry.
    async fn read(&mut self, mut received: Received) -> Result<(), StreamEnd> {
        for count in 1.. {
            match received {
                Received::Stanza(stanza) if self.is_ping_response(&stanza) => {
                    self.confirm().await?
                }
                Received::Stanza(stanza) => self.handle(stanza).await?,
                Received::KeepAlive => {}
                Received::End => return Err(StreamEnd::ClosedByClient),
                Received::Header(_) => return Err(StreamCondition::InvalidXml.into()),
            }

            if !self.inbox.has_room(count) {
                break;
            }
            match self.channel.receive().now_or_never() {
                Some(next) => received = next?,
                None => break,
            }
        }

        self.commit().await
    }

    /// Writes the pending messages to the log, and waits until they have been dispatched.
    pub(super) async fn commit(&mut self) -> Result<(), StreamEnd> {
        let messages = self.inbox.take(self.server).await;
        if messages.is_empty() {
            return Ok(());
        }

        let components = &self.server.service.components;
        components
            .receive(&self.link.domain, self.serial, &messages)
            .await
            .map_err(failed)?;

        // If the log had ended this connection by then, it has refused the messages. The stream must end too, because a
        // response to a later stanza would suggest that they were accepted.
        self.check_connection(&self.server.service.local())?;

        self.server.node.wait_until_dispatched().await;
        Ok(())
    }

    /// Writes queued messages and the other stanzas, in the order in which they were sent.
    async fn write(&mut self) -> Result<(), StreamEnd> {
        if self.link.is_overflowing() {
            return Err(error(
                StreamCondition::PolicyViolation,
                "the component reads too slowly",
            ));
        }
        self.end_directed_presence().await.map_err(failed)?;

        let state = self.server.service.local();
        let unwritten = self.unwritten(&state)?;
        let count = self.batch_size(&unwritten);
        let end_of_archive = state.messages.archived().end;
        let has_cancellations = self.ping.is_none() && self.put_cancellations(&state);
        drop(state);

        // One read is limited in bytes, so the batch can turn out smaller.
        let mut unread = unwritten[..count].to_vec();
        for (number, archived) in archive::read_next(&self.server.service, &mut unread).await? {
            self.put_stanzas_before(number);
            self.channel.put_stanza(&outbound(&archived), None);
        }
        let (batch, rest) = unwritten.split_at(count - unread.len());
        self.written = batch.last().copied().unwrap_or(self.written);

        if count > 0 || has_cancellations {
            self.put_ping();
        }

        // The other stanzas must not overtake a message that is still queued.
        let next_message = rest.first().copied().unwrap_or(end_of_archive);
        self.put_stanzas_before(next_message);
        self.channel.flush().await
    }

    /// How many of these messages may be written now: none while a ping is unanswered, and a suspect alone.
    fn batch_size(&self, unwritten: &[u64]) -> usize {
        match unwritten.first() {
            _ if self.ping.is_some() => 0,
            Some(first) if *first <= self.last_suspect => 1,
            _ => unwritten.len().min(BATCH_SIZE),
        }
    }

    /// Writes a batch of the subscriptions that have ended with an account. Returns whether there are any.
    fn put_cancellations(&mut self, state: &State) -> bool {
        let component = state.components.get(&self.link.domain);
        for one in component
            .iter()
            .flat_map(|one| &one.cancellations)
            .take(BATCH_SIZE)
        {
            let presence = subscriptions::write(&one.from, &one.to, one.stanza, None);
            self.channel.put_stanza(&presence.stanza, None);
            self.cancelled = Some(one.id);
        }
        self.cancelled.is_some()
    }

    fn put_stanzas_before(&mut self, message: u64) {
        for stanza in self.link.take_before(message) {
            self.channel.put_stanza(&stanza, None);
        }
    }

    /// The next messages of the queue: a batch, and one more if there is one. Fails if this is no longer
    /// the component's connection.
    fn unwritten(&self, state: &State) -> Result<Vec<u64>, StreamEnd> {
        let component = self.check_connection(state)?;

        let queue = component.queue.iter().map(|queued| queued.message);
        let unwritten = queue.skip_while(|message| *message <= self.written);
        Ok(unwritten.take(BATCH_SIZE + 1).collect())
    }

    /// Returns the component, or the stream error if this is no longer its connection.
    fn check_connection<'c>(&self, state: &'c State) -> Result<&'c Component, StreamEnd> {
        let Some(component) = state.components.get(&self.link.domain) else {
            return Err(error(
                StreamCondition::HostGone,
                "the component was deleted",
            ));
        };

        let is_recorded = component.connection(self.serial).is_some();
        let is_any_connected = state.component_connection(&self.link.domain).is_some();
        match (is_recorded, is_any_connected) {
            (true, true) => Ok(component),
            (false, true) => Err(error(
                StreamCondition::Conflict,
                "a newer connection has replaced this one",
            )),
            (false, false) => Err(error(StreamCondition::Reset, "the secret has changed")),
            (true, false) => Err(error(
                StreamCondition::Reset,
                "this node was declared down; please reconnect",
            )),
        }
    }

    fn put_ping(&mut self) {
        self.pings += 1;
        let id = format!("ping-{}-{}", self.serial, self.pings);
        let ping = Element::new("iq", ns::CLIENT)
            .with_attr("type", "get")
            .with_attr("id", id.as_str())
            .with_attr("from", self.server.service.domain().as_str())
            .with_attr("to", self.link.domain.as_str());
        self.channel
            .put(&ping.with_child(Element::new("ping", ns::PING)));

        self.ping = Some(id);
        self.deadline = Instant::now() + PING_TIMEOUT;
    }

    fn is_ping_response(&self, stanza: &Element) -> bool {
        stanza.name() == "iq"
            && matches!(stanza.attr("type"), Some("result" | "error"))
            && self
                .ping
                .as_deref()
                .is_some_and(|id| stanza.attr("id") == Some(id))
    }

    /// Removes what the answered ping has followed from the component's queues.
    async fn confirm(&mut self) -> Result<(), StreamEnd> {
        // The component's replies to the batch are committed first. Otherwise a failure between the two would lose them.
        self.commit().await?;

        let components = &self.server.service.components;
        if self.confirmed < self.written {
            components
                .dequeue(self.link.domain.clone(), self.written)
                .await
                .map_err(failed)?;
            self.confirmed = self.written;
        }
        if let Some(last) = self.cancelled.take() {
            components
                .confirm_cancellations(self.link.domain.clone(), last)
                .await
                .map_err(failed)?;
        }

        self.ping = None;
        self.deadline = Instant::now() + PING_INTERVAL;
        Ok(())
    }
}

fn is_caused_by_component(end: &StreamEnd) -> bool {
    use StreamCondition::{Conflict, HostGone, InternalServerError, Reset, SystemShutdown};
    !matches!(end, StreamEnd::Error(error) if matches!(error.condition, Conflict | HostGone | InternalServerError | Reset | SystemShutdown))
}

fn error(condition: StreamCondition, text: &'static str) -> StreamEnd {
    StreamError::new(condition).with_text(text).into()
}

fn failed(error: ServiceError) -> StreamError {
    tracing::error!(%error, "cannot serve a component");
    StreamCondition::InternalServerError.into()
}
