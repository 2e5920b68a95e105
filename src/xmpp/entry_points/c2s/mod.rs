//! The task of a client session. It handles stanzas in order until either side ends the session.
//!
//! ```text
//! stanzas       dispatches stanzas to their handlers by type
//! iq            the dispatch table of IQ requests
//! consistency   read barriers: which stanzas wait for up-to-date state
//! ```

mod consistency;
pub(crate) mod iq;
mod stanzas;

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::FutureExt;
use hearth_base::clock::Timestamp;
use hearth_base::jid::Jid;
use hearth_base::panics::{Protocol, contain};
use hearth_base::telemetry::metrics::xmpp as metrics;
use hearth_service::ServiceError;
use hearth_state::Refusal;
use hearth_state::sessions::Activity;
use hearth_xml::{Element, Received, StanzaText, StreamCondition, StreamError, ns};
use tokio::time::{Instant, sleep_until, timeout};

use crate::foundations::connection::channel::{Channel, StreamEnd};
use crate::foundations::connection::{Connection, Resumption};
use crate::foundations::csi;
use crate::foundations::delivery::outbox::{Amount, ClientState, Outgoing};
use crate::foundations::delivery::submission::MessageOutcome;
use crate::foundations::session::Session;
use crate::foundations::session::progress::InFlight;
use crate::foundations::sm::handover::handover_candidates;
use crate::foundations::stanza_error::StanzaError;
use crate::protocols::push::Missed;

/// How long a session that must end waits for the response to its last request.
const FINAL_RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);
/// The same timeout for a session that moves to another node, where the response is handed over
/// too.
const HANDOVER_RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long to wait for a disconnected client's messages to be committed.
const FINAL_COMMIT_TIMEOUT: Duration = Duration::from_secs(30);

/// The result of [`Session::execute`].
struct Executed {
    /// `None` if the session ended before the stanza was handled.
    outcome: Option<MessageOutcome>,
    /// Why the session ended in the meantime, if it did.
    end: Option<StreamEnd>,
}

impl Session {
    /// Starts the session's task. A session that was taken over from another node has no connection yet.
    pub(crate) fn spawn(self, connection: Option<Connection>, progress: InFlight) {
        let runtime = self.server.node.runtime.clone();

        // If the task panics before it has closed its session, the `xmpp-orphans` worker closes it.
        runtime.spawn(contain(Protocol::Client, self.run(connection, progress)));
    }

    /// Serves the client, across resumed connections, until either side ends the session.
    #[allow(
        clippy::manual_async_fn,
        reason = "the future of an `async fn` would hold each argument twice"
    )]
    fn run(
        mut self,
        mut connection: Option<Connection>,
        mut progress: InFlight,
    ) -> impl Future<Output = ()> {
        async move {
            let stop = loop {
                let served = match &mut connection {
                    Some(connection) => {
                        let serve = self.serve(&mut connection.channel, &mut progress);
                        let served = contain(Protocol::Client, serve).await;
                        served.unwrap_or_else(|panic| Err(StreamEnd::after_panic(panic)))
                    }
                    None => Err(StreamEnd::ConnectionLost),
                };

                let resumption = match served {
                    Ok(resumption) => resumption,
                    // Boxed, so that the future of an idle session stays small.
                    Err(stop) => {
                        match Box::pin(self.handle_disconnect(&mut connection, &mut progress, stop))
                            .await
                        {
                            Ok(resumption) => resumption,
                            Err(stop) => break stop,
                        }
                    }
                };

                let Resumption {
                    connection: new,
                    received,
                } = *resumption;
                if let Some(old) = connection.take() {
                    close_in_background(old, StreamCondition::Conflict.into());
                }
                self.sender.address = new.address;
                let connection = connection.insert(new);

                let resumed = self.resume(connection, &mut progress, received);
                if let Err(error) = Box::pin(resumed).await {
                    break error.into();
                }
            };

            Box::pin(self.stop(connection, progress, stop)).await;
        }
    }

    /// Handles the end of a connection: waits for resumption or hands the session over. The error
    /// is why the session ends on this node.
    async fn handle_disconnect(
        &self,
        connection: &mut Option<Connection>,
        progress: &mut InFlight,
        stop: StreamEnd,
    ) -> Result<Box<Resumption>, StreamEnd> {
        let stop = match stop {
            // A phone that falls asleep often leaves its connection open. No stream error is sent,
            // because it would tell the client not to resume.
            StreamEnd::Error(error)
                if error.condition == StreamCondition::ConnectionTimeout
                    && progress.is_resumable() =>
            {
                *connection = None;
                StreamEnd::ConnectionLost
            }
            stop => stop,
        };

        let stop = match stop {
            StreamEnd::ConnectionLost => match self.wait_for_client(progress).await {
                Ok(resumption) => return Ok(resumption),
                Err(stop) => stop,
            },
            stop => stop,
        };

        match stop {
            StreamEnd::ShuttingDown
                if progress.is_resumable() && !handover_candidates(self.service()).is_empty() =>
            {
                let may_reconnect = connection.is_some();
                if let Some(old) = connection.take() {
                    close_in_background(old, StreamEnd::ShuttingDown);
                }
                Err(self.find_successor(progress, may_reconnect).await)
            }
            StreamEnd::ShuttingDown => Err(StreamCondition::SystemShutdown.into()),
            stop => Err(stop),
        }
    }

    /// Closes the connection while the session is handed over or ended.
    async fn stop(
        self,
        mut connection: Option<Connection>,
        mut progress: InFlight,
        stop: StreamEnd,
    ) {
        let close = async {
            if let Some(connection) = &mut connection {
                connection.channel.close(&stop).await;
            }
        };
        let end = async {
            match self.client.departure.get().is_some() {
                true => {
                    progress.requeue_skipped();
                    self.hand_over(progress).await;
                }
                false => self.end(progress).await,
            }
        };
        tokio::join!(close, end);
    }

    /// Serves one connection, until it ends or the client resumes on another one.
    async fn serve(
        &self,
        channel: &mut Channel,
        progress: &mut InFlight,
    ) -> Result<Box<Resumption>, StreamEnd> {
        let outbox = &self.client.outbox;
        loop {
            if !progress.backlog.is_empty() {
                // Boxed, so that the future of an idle session stays small.
                Box::pin(self.write_backlog(Some(&mut *channel), progress)).await?;
            }
            if progress.should_request_ack() {
                channel.put(&Element::new("r", ns::SM));
            }

            // The flush may never finish, because the client may have resumed on another node.
            tokio::select! {
                biased;
                stop = outbox.disconnected() => return Err(stop),
                written = channel.flush() => written?,
            }
            self.confirm_written(channel, progress);

            let is_window_full = progress.is_window_full();
            outbox.set_window_full(is_window_full);
            let ack_deadline = progress.ack_deadline();
            let sleeps_at = self.sleeps_at(progress);
            let can_read = progress.messages.has_room();
            let is_backlog_empty = progress.backlog.is_empty();

            tokio::select! {
                biased;
                stop = outbox.disconnected() => return Err(stop),
                resumption = outbox.resumed() => return Ok(resumption),

                // Stanzas for the client: those in its queue, and then the updates and lists that it
                // catches up on, in turn with other clients.
                () = outbox.items_due(), if is_backlog_empty => {
                    self.fill_backlog(progress, progress.preceding());
                }
                () = outbox.next_turn(&self.server.turns), if is_backlog_empty && !is_window_full => {
                    let started = Instant::now();
                    self.fill_backlog(progress, Amount::Chunk);
                    self.server.turns.record(started.elapsed());
                }

                // Stanzas from the client. A message is acknowledged only once it is committed.
                committed = progress.messages.advance(self.service(), &self.jid, self.serial) => {
                    if let Err(error) = committed {
                        return Err(Box::pin(self.commit_failed(error)).await);
                    }
                    self.acknowledge(channel, progress);
                }
                received = channel.receive(), if can_read => {
                    self.client.touch();
                    // Boxed for the same reason.
                    Box::pin(self.handle_input(channel, progress, received?)).await?;
                }

                // A client that has stopped acknowledging is disconnected if stanzas wait for room,
                // and woken by a push notification if it has missed a message.
                () = wait_until(ack_deadline), if ack_deadline.is_some() => {
                    if let Some(management) = &mut progress.management {
                        return Err(management.time_out().into());
                    }
                }
                () = wait_until(sleeps_at), if sleeps_at.is_some() => {
                    Box::pin(self.wake_if_missed(progress, Missed::WhileConnected)).await;
                }
            }
        }
    }

    /// A client without stream management acknowledges nothing, so its archived messages count as
    /// received once they are flushed. With BOSH, a later request must show that they have arrived.
    fn confirm_written(&self, channel: &Channel, progress: &mut InFlight) {
        let written = std::mem::take(&mut progress.archived_written);
        if written > 0 {
            let client = Arc::clone(&self.client);
            channel.when_received(move || client.confirm(written));
        }
    }

    /// Reads on while messages follow each other, so that those that arrived together share a log entry.
    async fn handle_input(
        &self,
        channel: &mut Channel,
        progress: &mut InFlight,
        mut received: Received,
    ) -> Result<(), StreamEnd> {
        loop {
            let queued_before = progress.messages.queued();
            match received {
                Received::Stanza(stanza) => self.handle_element(channel, progress, stanza).await?,
                Received::KeepAlive => {}
                Received::End => return Err(StreamEnd::ClosedByClient),
                Received::Header(_) => return Err(StreamCondition::InvalidXml.into()),
            }

            let was_queued = progress.messages.queued() > queued_before;
            if !was_queued || !progress.messages.has_room() {
                return Ok(());
            }
            match channel.receive().now_or_never() {
                Some(next) => received = next?,
                None => return Ok(()),
            }
        }
    }

    /// Handles one top-level element of the stream, which is a stanza or a control element.
    async fn handle_element(
        &self,
        channel: &mut Channel,
        progress: &mut InFlight,
        stanza: Element,
    ) -> Result<(), StreamEnd> {
        match stanza.namespace() {
            ns::SM => return Ok(self.handle_stream_management(channel, progress, &stanza)?),
            ns::CLIENT_STATE => return Ok(self.set_client_state(&stanza)?),
            _ => {}
        }

        self.preserve_order(channel, progress, &stanza).await?;

        metrics::STANZAS_IN.add(1);
        let number = progress.received + 1;
        let Executed { outcome, end } = match channel.check_size(&stanza) {
            Ok(()) => self.execute(channel, stanza, number).await?,
            Err(error) => Executed {
                outcome: Some(MessageOutcome::Done(error.reply_to(&stanza))),
                end: None,
            },
        };
        let outcome = outcome.map(|outcome| self.within_budget(outcome));

        // A stanza without an outcome is not counted, so the client resends it after resuming.
        if outcome.is_some() {
            progress.received = number;
        }

        match outcome {
            Some(MessageOutcome::Logged(message)) => progress.messages.push(message),
            Some(MessageOutcome::Done(Some(response))) => {
                let has_moved = matches!(end, Some(StreamEnd::Moved));
                self.send_response(channel, progress, &response, has_moved)
                    .await?;
            }
            Some(MessageOutcome::Done(None)) | None => {}
        }
        end.map_or(Ok(()), Err)
    }

    /// Writes a response behind the stanzas that are queued for the client, or queues it if it
    /// cannot be written yet. If the session has moved, it is handed over with the queue.
    async fn send_response(
        &self,
        channel: &mut Channel,
        progress: &mut InFlight,
        response: &Element,
        has_moved: bool,
    ) -> Result<(), StreamEnd> {
        // A failure is returned only at the end, so that the response is kept for a resumption.
        let mut written = Ok(());
        if !has_moved && progress.backlog.is_empty() {
            self.fill_backlog(progress, progress.preceding());
            written = self.write_backlog(Some(&mut *channel), progress).await;
        }

        let outbox = &self.client.outbox;
        let is_next = !has_moved && written.is_ok() && progress.backlog.is_empty();
        let response = Outgoing::new(StanzaText::addressed(response).into());
        if is_next && progress.can_send(&response) {
            channel.put_stanza(&response.stanza, None);
            progress.sent(response)?;
        } else {
            outbox.push(response);
        }
        outbox.note_response();

        written
    }

    /// Executes a stanza, unless the session ends first.
    ///
    /// Without quorum, the node's lease expires, and the stanza and all later ones wait. Returning
    /// an error would be wrong, because a command may still be committed. Either quorum is soon
    /// restored, or the session ends.
    async fn execute(
        &self,
        channel: &mut Channel,
        stanza: Element,
        number: u64,
    ) -> Result<Executed, StreamError> {
        let handling = pin!(async {
            let to = stanza.attr("to").and_then(|to| Jid::parse(to).ok());
            let caught_up = self.read_barrier(&mut channel.is_caught_up, &stanza, to.as_ref());
            match caught_up.await {
                Ok(()) => self.handle_stanza(stanza, to, number).await,
                Err(error) => Ok(MessageOutcome::Done(
                    StanzaError::from(error).reply_to(&stanza),
                )),
            }
        });
        let mut handling = pin!(self.service().lease().while_valid(handling));

        tokio::select! {
            outcome = &mut handling => Ok(Executed { outcome: Some(outcome?), end: None }),
            stop = self.client.outbox.ended() => {
                let grace = match stop {
                    StreamEnd::Error(_) => FINAL_RESPONSE_TIMEOUT,
                    _ => HANDOVER_RESPONSE_TIMEOUT,
                };
                let outcome = timeout(grace, handling).await.ok().and_then(Result::ok);
                Ok(Executed { outcome, end: Some(stop) })
            }
        }
    }

    /// Handles `<active/>` and `<inactive/>` (XEP-0352 §4.2).
    fn set_client_state(&self, request: &Element) -> Result<(), StreamError> {
        self.client.outbox.set_state(match request.name() {
            "active" => ClientState::Active,
            "inactive" => csi::inactive(&self.service().local()),
            _ => return Err(StreamCondition::UnsupportedStanzaType.into()),
        });
        Ok(())
    }

    /// Ends the session in the cluster. If the cluster has already ended it, reports which messages
    /// the client received.
    async fn end(self, mut progress: InFlight) {
        self.bounce_unacked(&mut progress);

        let ended = self.client.ended.get().cloned();
        if ended.is_none() {
            // A client may send a message and disconnect immediately.
            let _ = timeout(
                FINAL_COMMIT_TIMEOUT,
                self.commit_pending_messages(&mut progress),
            )
            .await;
        }

        // A node that shuts down reports the activity of all its clients together.
        if self.server.node.is_stopping() {
            self.server
                .router
                .clients
                .record_final_activity(self.client.take_activity());
            return;
        }

        let is_replaced = self.client.is_replaced.load(Ordering::Relaxed);
        let last = Activity {
            jid: self.jid.clone(),
            serial: self.serial,
            active: Timestamp::now(),
            confirmed: self.client.confirmed(),
        };
        drop(self.client);

        let service = &self.sender.server.service;
        match ended {
            None => service.sessions.close_session(last, is_replaced).await,
            Some(ended) => {
                let messages = ended.deliveries.confirmed(last.confirmed);
                service
                    .sessions
                    .record_acknowledged(self.user, messages)
                    .await;
            }
        }
    }

    /// Ends a stream whose messages could not be committed, so that the client does not assume they were sent.
    async fn commit_failed(&self, error: ServiceError) -> StreamEnd {
        // The dispatcher is about to say why the session has ended.
        if matches!(error, ServiceError::Refused(Refusal::SessionNotFound(_)))
            && let Ok(end) = timeout(FINAL_COMMIT_TIMEOUT, self.client.outbox.ended()).await
        {
            return end;
        }

        tracing::error!(%error, "cannot commit a client's messages");
        StreamCondition::InternalServerError.into()
    }
}

async fn wait_until(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => Box::pin(sleep_until(deadline)).await, // boxed, because idle sessions must be small
        None => std::future::pending().await,
    }
}

/// Closes a connection whose client resumes on another one (XEP-0198 §5).
fn close_in_background(mut old: Connection, reason: StreamEnd) {
    let close = async move { old.channel.close(&reason).await };
    tokio::spawn(contain(Protocol::Client, close));
}
