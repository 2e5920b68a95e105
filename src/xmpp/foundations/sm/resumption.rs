//! The session's side of stream management (XEP-0198): acknowledgements, detaching and resumption.

use std::time::Duration;

use futures_util::FutureExt;
use hearth_base::clock::Timestamp;
use hearth_service::properties;
use hearth_state::State;
use hearth_state::sessions::Activity;
use hearth_xml::ns;
use hearth_xml::{Element, StreamCondition, StreamError};
use tokio::time::sleep;

use super::failed;
use crate::foundations::connection::channel::{Channel, StreamEnd};
use crate::foundations::connection::{Connection, Resumption};
use crate::foundations::delivery::outbox::ClientState;
use crate::foundations::session::Session;
use crate::foundations::session::clients::Client;
use crate::foundations::session::progress::InFlight;
use crate::protocols::push::Missed;

/// The minimum time for which a detached session stays resumable after moving to this node.
const MIN_DETACH_TIME: Duration = Duration::from_secs(5);

impl Session {
    /// Handles a stream management element.
    pub(crate) fn handle_stream_management(
        &self,
        channel: &mut Channel,
        progress: &mut InFlight,
        request: &Element,
    ) -> Result<(), StreamError> {
        match (request.name(), &mut progress.management) {
            ("enable", None) => {
                // A guest gets a new name at each login, and so could not resume.
                let resumable_for = match self.is_guest() {
                    true => Duration::ZERO,
                    false => detach_timeout(&self.service().local()),
                };
                channel.put(&progress.enable(request, self.serial, resumable_for));
            }
            ("r", Some(_)) => self.acknowledge(channel, progress),
            ("a", Some(management)) => {
                let received = request.attr("h").and_then(|count| count.parse().ok());
                let received = received.ok_or(StreamCondition::BadFormat)?;
                if received != management.counts().acked {
                    self.client.outbox.note_progress();
                }
                self.client.confirm(management.acknowledge(received)?);
            }
            ("enable" | "resume", _) => channel.put(&failed("unexpected-request")),
            _ => return Err(StreamCondition::UnsupportedStanzaType.into()),
        }
        Ok(())
    }

    /// Acknowledges the client's handled stanzas.
    pub(crate) fn acknowledge(&self, channel: &mut Channel, progress: &InFlight) {
        if let Some(management) = &progress.management {
            let count = management.count(progress.handled());
            channel.put(&Element::new("a", ns::SM).with_attr("h", count));
        }
    }

    /// Waits for a disconnected client to resume. The error is the reason why the wait ended
    /// without that.
    pub(crate) async fn wait_for_client(
        &self,
        progress: &mut InFlight,
    ) -> Result<Box<Resumption>, StreamEnd> {
        if self.client.ended.get().is_some() || !progress.is_resumable() {
            return Err(StreamEnd::ConnectionLost);
        }
        if self.server.node.is_stopping() {
            return Err(StreamEnd::ShuttingDown);
        }

        let outbox = &self.client.outbox;
        let unsent = outbox.detach(progress.backlog.take());
        progress.backlog.push_back(unsent);
        let resumable_for = self.detach().await.ok_or(StreamEnd::ConnectionLost)?;

        let committed = self.commit_pending_messages(progress).await;
        committed.map_err(|_| StreamEnd::ConnectionLost)?;
        let written = self.write_backlog(None, progress).await;
        written.map_err(|_| StreamEnd::ConnectionLost)?;

        if self.has_push() {
            // Messages that were delivered before the log recorded the lost connection need a push
            // notification too.
            self.server.node.wait_until_dispatched().await;
            let delivered = outbox.items().now_or_never().unwrap_or_default();
            progress.backlog.push_back(delivered);
            let written = self.write_backlog(None, progress).await;
            written.map_err(|_| StreamEnd::ConnectionLost)?;
            self.wake_if_missed(progress, Missed::WhileConnected).await;
        }

        let mut expiry = std::pin::pin!(sleep(resumable_for));
        loop {
            tokio::select! {
                biased;
                stop = outbox.ended() => return Err(match stop {
                    StreamEnd::Error(_) => StreamEnd::ConnectionLost, // no connection to send the error on
                    stop => stop,
                }),
                resumption = outbox.resumed() => return Ok(resumption),
                items = outbox.items(), if progress.backlog.is_empty() => {
                    progress.backlog.push_back(items);
                    self.write_backlog(None, progress).await.map_err(|_| StreamEnd::ConnectionLost)?;
                    self.wake_if_missed(progress, Missed::WhileDetached).await;
                }
                () = &mut expiry => return Err(StreamEnd::ConnectionLost),
            }
        }
    }

    /// Marks the session as detached. Returns how long it stays resumable, or `None` if it has
    /// ended.
    async fn detach(&self) -> Option<Duration> {
        let service = self.service();
        let mut timeout = detach_timeout(&service.local());
        if self.has_push() {
            let seconds = properties::PUSH_DETACH_SECONDS.get(&service.local());
            timeout = timeout.max(Duration::from_secs(seconds.into()));
        }

        let state = service.local();
        let session = state.sessions.get(&self.jid)?;
        if session.node != service.own_node() {
            return Some(timeout); // it is moving to another node
        }

        // A session that has moved here from another node is already detached.
        if let Some(since) = session.detached {
            return Some(remaining_detach_time(timeout, since));
        }

        // An eviction redelivers the messages that the log has as unacknowledged, so the log must be
        // up to date.
        let confirmed = self.client.confirmed();
        let has_new_acks = !session.deliveries.confirmed(confirmed).is_empty();
        let last = has_new_acks.then(|| Activity {
            jid: self.jid.clone(),
            serial: self.serial,
            active: session.active,
            confirmed,
        });

        let detach = service
            .sessions
            .detach_session(self.jid.clone(), self.serial, last);
        tokio::select! {
            detached = detach => detached.is_ok().then_some(timeout),
            () = self.server.node.quorum_lost() => None,
        }
    }

    /// Resumes the session on a new connection, and resends the unacknowledged stanzas.
    pub(crate) async fn resume(
        &self,
        connection: &mut Connection,
        progress: &mut InFlight,
        received: u32,
    ) -> Result<(), StreamError> {
        self.client.touch();
        self.client.outbox.cancel_timeout();

        // In-flight messages must count as handled, or the client would resend them.
        let committed = self.commit_pending_messages(progress).await;
        committed.map_err(|_| StreamCondition::InternalServerError)?;
        let handled = progress.handled();

        let Some(management) = &mut progress.management else {
            return Err(StreamCondition::InternalServerError.into());
        };
        self.client.confirm(management.acknowledge(received)?);
        let resumed = Element::new("resumed", ns::SM)
            .with_attr("previd", management.id(self.serial).to_string())
            .with_attr("h", management.count(handled));
        connection.channel.put(&resumed);

        let own = self.jid.to_string();
        for unacked in management.unacked() {
            let to = unacked.is_addressed.then_some(&*own);
            connection.channel.put_stanza(&unacked.stanza, to);
        }

        // A resumed client is active until it says otherwise (XEP-0352 §5.2).
        self.client.outbox.set_state(ClientState::Active);

        self.service()
            .sessions
            .resume_session(
                self.jid.clone(),
                self.serial,
                connection.address.ip(),
                connection.is_secure,
            )
            .await
            .map_err(|_| StreamCondition::ResourceConstraint.into())
    }
}

/// What is left of `timeout` for a session that was detached at `since`, on another node.
fn remaining_detach_time(timeout: Duration, since: Timestamp) -> Duration {
    let elapsed_ms = Timestamp::now().millis().saturating_sub(since.millis());
    let elapsed = Duration::from_millis(elapsed_ms.try_into().unwrap_or(0));
    timeout.saturating_sub(elapsed).max(MIN_DETACH_TIME)
}

/// How long a detached session stays resumable.
pub(crate) fn detach_timeout(state: &State) -> Duration {
    Duration::from_millis(properties::DETACH_TIMEOUT.get(state))
}

/// Passes the connection to the session, or closes it if the session has ended in the meantime.
pub(crate) async fn attach_connection(client: &Client, resumption: Box<Resumption>) {
    if let Err(mut refused) = client.outbox.resume(resumption) {
        let error = StreamError::new(StreamCondition::Reset);
        let stop =
            StreamEnd::Error(error.with_text("the session ended before it could be resumed"));
        refused.connection.channel.close(&stop).await;
    }
}
