//! Writes the window of a link to an established connection, and has it confirmed: by acknowledgements
//! (XEP-0198), or else by the response to a ping that follows it.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::jid::{BareJid, Jid};
use hearth_base::telemetry::metrics::xmpp as metrics;
use hearth_state::federation::{LinkId, Step};
use hearth_xml::StanzaText;
use hearth_xml::{Element, Received, ns};
use tokio::time::{Instant, sleep_until};

use super::dial::{DialError, Peer, describe, describe_end, within};
use super::federation::Federation;
use super::outgoing::LinkTask;
use super::recovery;
use crate::foundations::connection::channel::StreamEnd;
use crate::foundations::routing::requests::OpenRequest;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The stanza size limit of a peer that announces none. It is the default of Prosody and ejabberd.
const DEFAULT_MAX_BYTES: usize = 512 << 10;
/// RFC 6120 §13.12.
const MIN_MAX_BYTES: usize = 10_000;
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(20);
/// The timeout grows by the time that a rate-limited peer needs to read what is unconfirmed.
const MIN_BYTES_PER_MS: usize = 20;
const IDLE_TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// How long shutdown waits for the last confirmation.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// Why a connection has ended.
pub(super) enum Closed {
    /// One side has closed it, with nothing unconfirmed or because this node stops.
    Idle,
    Broken(DialError),
    /// The peer has ended it, perhaps because of a stanza.
    Rejected(DialError),
}

fn broken(message: impl AsRef<str>) -> Closed {
    Closed::Broken(DialError::new(Step::Stream, message))
}

fn rejected(message: impl AsRef<str>) -> Closed {
    Closed::Rejected(DialError::new(Step::Stream, message))
}

/// An unanswered request for a confirmation.
struct ConfirmRequest<'s> {
    /// How many stanzas it covers.
    count: usize,
    /// `None` if it is an `<r/>` of stream management.
    ping: Option<OpenRequest<'s>>,
}

pub(super) struct Stream<'s> {
    federation: &'s Arc<Federation>,
    link: &'s LinkId,
    peer: Peer,
    max_bytes: usize,
    /// How many stanzas the peer has acknowledged. `None` if it has no stream management.
    acked: Option<u32>,
    request: Option<ConfirmRequest<'s>>,
    /// When that request times out, or else when the connection is idle.
    deadline: Instant,
    pub has_confirmed: bool,
}

impl<'s> Stream<'s> {
    /// Enables stream management, or else checks that the peer's response to a ping reaches us.
    ///
    /// No stanza is written before that. A peer that cannot confirm would get the same stanzas again with each retry.
    pub(super) async fn open(
        federation: &'s Arc<Federation>,
        link: &'s LinkId,
        mut peer: Peer,
    ) -> Result<Self, DialError> {
        let mut acked = None;
        if peer.features.child("sm", ns::SM).is_some() {
            peer.channel.put(&Element::new("enable", ns::SM));
            let answer = within(CONFIRM_TIMEOUT, Step::Stream, peer.receive()).await?;
            acked = answer.is("enabled", ns::SM).then_some(0);
        }
        if acked.is_none() {
            round_trip(federation, link, &mut peer, CONFIRM_TIMEOUT).await?;
        }

        let max_bytes = announced_max_bytes(&peer.features);
        Ok(Self {
            federation,
            link,
            peer,
            max_bytes: max_bytes.unwrap_or(DEFAULT_MAX_BYTES).max(MIN_MAX_BYTES),
            acked,
            request: None,
            deadline: Instant::now() + IDLE_TIMEOUT,
            has_confirmed: false,
        })
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.peer.address
    }

    pub(super) async fn serve(&mut self, task: &mut LinkTask<'_>) -> Closed {
        let federation = self.federation;
        let closed = tokio::select! {
            Err(closed) = self.send(task) => closed,
            () = federation.node.quorum_lost() => broken("this node has lost its quorum"),
        };
        if matches!(closed, Closed::Idle) {
            self.peer.channel.end(&StreamEnd::ClosedByClient).await;
        }
        closed
    }

    /// Writes stanzas and reads confirmations until the connection ends.
    async fn send(&mut self, task: &mut LinkTask<'_>) -> Result<std::convert::Infallible, Closed> {
        let federation = self.federation;
        let link = task.link;
        let mut is_stopping = false;

        loop {
            if !is_stopping {
                self.write(task).await?;
            }
            self.request_confirmation(task);
            task.publish_done();

            if let Err(end) = self.peer.channel.flush().await {
                return Err(rejected(describe_end(&end)));
            }
            if is_stopping && self.request.is_none() {
                return Err(Closed::Idle);
            }

            tokio::select! {
                biased;
                received = self.peer.channel.receive() => self.read(received, task)?,
                count = ping_response(&mut self.request) => self.confirm(count, task),
                // A node that stops writes no more, but waits briefly for the last confirmation.
                () = federation.node.stopped(), if !is_stopping => {
                    is_stopping = true;
                    self.deadline = Instant::now() + SHUTDOWN_TIMEOUT;
                }
                () = link.changed.notified() => {}
                () = sleep_until(self.deadline) => return Err(match self.request.is_some() && !is_stopping {
                    true => broken("the peer has not confirmed our stanzas in time"),
                    false => Closed::Idle,
                }),
            }
        }
    }

    /// Writes as much as the window allows.
    async fn write(&mut self, task: &mut LinkTask<'_>) -> Result<(), Closed> {
        loop {
            task.apply_rules().await.map_err(Closed::Broken)?;
            recovery::start_if_needed(self.federation, task.link);

            let before = (task.window.cursor, task.window.ready.len());
            task.load()
                .await
                .map_err(|_| broken("cannot read the archive"))?;
            let mut has_progressed = before != (task.window.cursor, task.window.ready.len());

            self.return_oversized(task).await;

            // Write only with a lease: a node that is cut off may be replaced as the owner.
            self.federation.service.lease().acquired().await;
            while let Some(unit) = task.window.send_next() {
                self.peer.put_stanza(&unit.stanza, unit.to.as_deref());
                has_progressed = true;
            }

            let is_window_full = !task.window.ready.is_empty();
            if !has_progressed || is_window_full {
                return Ok(());
            }
        }
    }

    /// Gives up the stanzas that exceed the peer's size limit.
    async fn return_oversized(&mut self, task: &mut LinkTask<'_>) {
        for unit in task.window.take_ready(|unit| unit.size() > self.max_bytes) {
            let text = format!(
                "{} does not accept stanzas larger than {} bytes",
                self.link.remote, self.max_bytes
            );
            let error = StanzaError::new(StanzaCondition::PolicyViolation).with_text(text);
            task.give_up(unit, &error).await;
        }
    }

    /// Asks for a confirmation, unless one is outstanding.
    fn request_confirmation(&mut self, task: &LinkTask<'_>) {
        let (count, bytes) = task.window.unconfirmed();
        if count == 0 || self.request.is_some() {
            return;
        }

        let ping = self
            .acked
            .is_none()
            .then(|| ping(self.federation, self.link));
        match &ping {
            Some(ping) => self
                .peer
                .put_stanza(&StanzaText::addressed(&ping.stanza), None),
            None => self.peer.channel.put(&Element::new("r", ns::SM)),
        }

        let reading_time = Duration::from_millis((bytes / MIN_BYTES_PER_MS) as u64);
        self.request = Some(ConfirmRequest { count, ping });
        self.deadline = Instant::now() + CONFIRM_TIMEOUT + reading_time;
    }

    fn confirm(&mut self, count: usize, task: &mut LinkTask<'_>) {
        task.window.confirm(count);
        metrics::FEDERATION_SENT.add(count as u64);
        self.has_confirmed = true;
        self.request = None;
        self.deadline = Instant::now() + IDLE_TIMEOUT;
    }

    fn read(
        &mut self,
        received: Result<Received, StreamEnd>,
        task: &mut LinkTask<'_>,
    ) -> Result<(), Closed> {
        let (unconfirmed, _) = task.window.unconfirmed();
        let element = match received {
            Ok(Received::Stanza(element)) => element,
            Ok(Received::KeepAlive) => return Ok(()),
            Ok(Received::End) if unconfirmed == 0 => return Err(Closed::Idle),
            Ok(_) => return Err(rejected(describe_end(&StreamEnd::ConnectionLost))),
            Err(end) => return Err(rejected(describe_end(&end))),
        };

        match (element.name(), element.namespace(), self.acked) {
            ("a", ns::SM, Some(acked)) => self.read_ack(&element, acked, task)?,
            // The peer's stanzas come over a connection of its own, so none has been handled on this one.
            ("r", ns::SM, _) => self
                .peer
                .channel
                .put(&Element::new("a", ns::SM).with_attr("h", "0")),
            ("error", ns::STREAMS, _) => return Err(closed_by_error(&element, unconfirmed)),
            _ => {}
        }
        Ok(())
    }

    /// Confirms the stanzas that an `<a/>` acknowledges beyond the `acked` earlier ones.
    fn read_ack(
        &mut self,
        ack: &Element,
        acked: u32,
        task: &mut LinkTask<'_>,
    ) -> Result<(), Closed> {
        let (unconfirmed, _) = task.window.unconfirmed();

        // The counter wraps around at 2^32 (XEP-0198 §4).
        let handled = ack.attr("h").and_then(|count| count.parse::<u32>().ok());
        let count = handled
            .map(|handled| handled.wrapping_sub(acked) as usize)
            .filter(|count| *count <= unconfirmed)
            .ok_or_else(|| broken("the peer acknowledges more stanzas than were sent"))?;
        self.acked = handled;

        // Without progress the request stays open, and times out.
        if count > 0 {
            self.confirm(count, task);
        }
        Ok(())
    }
}

/// The stanza size limit in a peer's stream features (XEP-0478).
fn announced_max_bytes(features: &Element) -> Option<usize> {
    let limits = features.child("limits", ns::STREAM_LIMITS)?;
    let max_bytes = limits.child("max-bytes", ns::STREAM_LIMITS)?;
    max_bytes.text().trim().parse().ok()
}

/// Classifies a peer's stream error. Its shutdown, and its timeout of an idle stream, are not blamed on a stanza.
fn closed_by_error(error: &Element, unconfirmed: usize) -> Closed {
    let is = |condition| error.child(condition, ns::STREAM_ERRORS).is_some();
    let message = format!("the peer has ended the stream: {}", describe(error));

    if is("connection-timeout") && unconfirmed == 0 {
        Closed::Idle
    } else if is("system-shutdown") {
        broken(message)
    } else {
        rejected(message)
    }
}

/// Waits for the response to the open ping, and returns the number of stanzas that it confirms.
async fn ping_response(request: &mut Option<ConfirmRequest<'_>>) -> usize {
    match request {
        Some(ConfirmRequest {
            count,
            ping: Some(ping),
        }) => {
            ping.response().await;
            *count
        }
        _ => std::future::pending().await,
    }
}

fn ping<'s>(federation: &'s Federation, link: &LinkId) -> OpenRequest<'s> {
    let [from, to] =
        [&link.local, &link.remote].map(|domain| Jid::from(BareJid::new(None, domain)));
    federation
        .router
        .open_request(&from, &to, "get", Element::new("ping", ns::PING))
}

/// Pings the peer, whose response comes over a connection of its own.
pub(super) async fn round_trip(
    federation: &Federation,
    link: &LinkId,
    peer: &mut Peer,
    time: Duration,
) -> Result<(), DialError> {
    let mut ping = ping(federation, link);
    peer.put_stanza(&StanzaText::addressed(&ping.stanza), None);

    // The stream is read only to notice its end.
    let answered = async {
        loop {
            tokio::select! {
                _ = ping.response() => return Ok(()),
                received = peer.receive() => received?,
            };
        }
    };

    within(time, Step::Return, answered).await.map_err(|error| {
        let LinkId { remote, local } = link;
        let reason = error.failure.message;
        let advice =
            format!("check the DNS records, the certificate and the federation port of {local}. After a failed attempt, some servers wait minutes before they connect again");
        DialError::new(
            Step::Return,
            format!("no response from {remote} has reached us ({reason}); {advice}"),
        )
    })
}
