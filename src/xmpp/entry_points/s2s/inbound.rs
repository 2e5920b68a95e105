//! Reads the stanzas of another server. Nothing is acknowledged or answered before the messages that
//! precede it, or their errors, are in the log.

use std::convert::Infallible;
use std::net::{Shutdown, TcpStream};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::FutureExt;
use hearth_base::jid::{Domain, Jid};
use hearth_base::telemetry::metrics::xmpp as metrics;
use hearth_service::ServiceError;
use hearth_service::domains::{DomainOwner, Unroutable};
use hearth_service::reach::Reach;
use hearth_state::federation::LinkId;
use hearth_state::messages::NewMessage;
use hearth_xml::{Element, Received, StreamCondition, ns};
use tokio::time::{Instant, sleep, timeout};

use super::incoming::{Incoming, error};
use crate::entry_points::auth::negotiation::no_quorum_error;
use crate::entry_points::foreign::{Inbox, Response, catch_up};
use crate::foundations::connection::channel::StreamEnd;
use crate::foundations::server::Server;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::message::{refusal_error, reject};

/// The peer connects again when it has something to send.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// The total time to wait for the last stanzas of a peer. The time to handle them does not count.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
const READ_RETRY_DELAY: Duration = Duration::from_millis(100);

impl Incoming<'_> {
    /// Serves an authenticated stream, and returns why it ends.
    pub(super) async fn run(&mut self, peer: &Domain) -> StreamEnd {
        let server = self.server;
        let Some(_counted) = server.federation.count_incoming(peer) else {
            return error(
                StreamCondition::ResourceConstraint,
                format!("too many connections from {peer}"),
            );
        };

        // Weak, so that it is gone once the peer enables acknowledgements.
        let socket = self.shutdown_handle.as_ref().map(Arc::downgrade);
        let serve = async {
            let Err(end) = self.serve().await;
            // The peer may send a message and disconnect at once.
            self.commit().await.err().unwrap_or(end)
        };
        tokio::select! {
            end = serve => end,
            () = wait_for_quorum_loss(server, socket) => no_quorum_error().into(),
        }
    }

    async fn serve(&mut self) -> Result<Infallible, StreamEnd> {
        loop {
            self.channel.flush().await?;
            let first = tokio::select! {
                () = self.server.node.stopped() => return Err(self.close_and_drain().await),
                received = timeout(IDLE_TIMEOUT, self.channel.receive()) => {
                    received.map_err(|_| StreamEnd::ClosedByClient)??
                }
            };

            self.read_batch(first).await?;
            self.commit().await?;

            if self.is_stale() {
                return Err(self.close_and_drain().await);
            }
        }
    }

    /// Handles `received` and whatever has already arrived behind it, so that their messages share a log entry.
    async fn read_batch(&mut self, mut received: Received) -> Result<(), StreamEnd> {
        for count in 1.. {
            self.read(received).await?;

            if !self.inbox.has_room(count) {
                break;
            }
            match self.channel.receive().now_or_never() {
                Some(next) => received = next?,
                None => break,
            }
        }
        Ok(())
    }

    /// Whether this node has been declared down since the peer connected. The peer may have sent newer
    /// stanzas to another node meanwhile.
    fn is_stale(&self) -> bool {
        let service = &self.server.service;
        !service
            .local()
            .nodes
            .is_up(service.own_node(), self.incarnation)
    }

    /// Closes our side, and handles what the peer had already sent (RFC 6120 §4.4). Most
    /// servers would not send it again.
    async fn close_and_drain(&mut self) -> StreamEnd {
        self.put_ack();
        self.channel
            .put_with(|transport, text| text.push_str(transport.end()));
        let _ = timeout(DRAIN_TIMEOUT, self.channel.flush()).await; // our side may be closed already

        let mut left = DRAIN_TIMEOUT;
        let mut since = Instant::now();
        while !left.is_zero()
            && let Ok(Ok(received)) = timeout(left, self.channel.receive_part()).await
        {
            left = left.saturating_sub(since.elapsed());
            if let Received::Stanza(stanza) = received
                && stanza.namespace() == ns::CLIENT
                && self.handle(stanza).await.is_err()
            {
                break;
            }
            since = Instant::now();
        }

        // Our closing tag has been sent, and this end makes the channel write nothing more.
        StreamEnd::ConnectionLost
    }

    async fn read(&mut self, received: Received) -> Result<(), StreamEnd> {
        let element = match received {
            Received::Stanza(element) => element,
            Received::KeepAlive => return Ok(()),
            Received::End => return Err(StreamEnd::ClosedByClient),
            Received::Header(_) => return Err(StreamCondition::InvalidXml.into()),
        };

        match (element.name(), element.namespace()) {
            ("message" | "presence" | "iq", ns::CLIENT) => {
                self.handle(element).await?;
                self.handled = self.handled.map(|count| count.wrapping_add(1));
            }
            ("enable", ns::SM) if self.handled.is_none() => {
                self.handled = Some(0);
                self.shutdown_handle = None;
                self.channel.put(&Element::new("enabled", ns::SM));
            }
            ("r", ns::SM) => {
                // The peer forgets what is acknowledged, so that must be in the log first.
                self.commit().await?;
                self.put_ack();
            }
            ("a", ns::SM) => {} // we send no stanzas on this stream
            (_, ns::SM) => self
                .channel
                .put(&crate::foundations::sm::failed("unexpected-request")),
            (_, ns::DIALBACK) => self.dialback(&element).await?,
            ("error", ns::STREAMS) => return Err(StreamEnd::ClosedByClient),
            _ => return Err(StreamCondition::UnsupportedStanzaType.into()),
        }
        Ok(())
    }

    fn put_ack(&mut self) {
        if let Some(count) = self.handled {
            self.channel
                .put(&Element::new("a", ns::SM).with_attr("h", count.to_string()));
        }
    }

    async fn handle(&mut self, mut stanza: Element) -> Result<(), StreamEnd> {
        metrics::FEDERATION_RECEIVED.add(1);

        let Some((from, to)) = self.addresses(&stanza)? else {
            return Ok(());
        };
        stanza.set_attr("from", from.to_string());
        stanza.set_attr("to", to.to_string());

        let response = match self.admit(&from, &to, &stanza)? {
            Err(error) => Response::Reply(error.reply_to(&stanza)),
            Ok(owner) => {
                if !Inbox::can_batch(owner, &stanza) {
                    self.commit().await?;
                    self.catch_up().await?;
                    // A late message is better than none, but old presence would replace newer.
                    if stanza.name() != "message" && self.is_stale() {
                        return Ok(());
                    }
                }
                self.inbox
                    .handle(self.server, from, to, owner, stanza)
                    .await
            }
        };

        match response {
            Response::Reply(reply) => self.server.router.respond(reply),
            Response::Bounce(error) => self.bounces.add(self.server, error).await,
        }
        Ok(())
    }

    /// A failed read, as during an election, must not end the stream and lose what follows on it.
    async fn catch_up(&mut self) -> Result<(), StreamEnd> {
        loop {
            match catch_up(&self.server.service, &mut self.channel).await {
                Err(_) if !self.server.node.is_stopping() => sleep(READ_RETRY_DELAY).await,
                done => return done,
            }
        }
    }

    /// The normalised addresses, whose domains must have been authenticated (RFC 6120 §8.1.2.2). `None`
    /// if the stanza was refused because of another part of an address, which the peer may spell by
    /// other rules.
    fn addresses(&self, stanza: &Element) -> Result<Option<(Jid, Jid)>, StreamEnd> {
        let (from, to) = stanza
            .attr("from")
            .zip(stanza.attr("to"))
            .ok_or(StreamCondition::ImproperAddressing)?;
        let parsed = Jid::parse(from).ok().zip(Jid::parse(to).ok());
        let link = match &parsed {
            Some((from, to)) => LinkId::between(to, from),
            None => LinkId {
                remote: domain_of(from).ok_or(StreamCondition::InvalidFrom)?,
                local: domain_of(to).ok_or(StreamCondition::ImproperAddressing)?,
            },
        };
        self.check_authenticated(&link)?;

        if parsed.is_none()
            && let Some(reply) = StanzaError::new(StanzaCondition::JidMalformed).reply_to(stanza)
        {
            let reply = reply.with_attr("from", link.local.as_str());
            let _ = self
                .server
                .router
                .send_on_link(&self.server.service.local(), link, &reply); // an error is not answered with another
        }
        Ok(parsed)
    }

    fn check_authenticated(&self, link: &LinkId) -> Result<(), StreamEnd> {
        if self.authenticated.contains(link) {
            return Ok(());
        }

        let LinkId { remote, local } = link;
        let is_sender_authenticated = self.authenticated.iter().any(|one| one.remote == *remote);
        let condition = match is_sender_authenticated {
            true => StreamCondition::HostUnknown,
            false => StreamCondition::InvalidFrom,
        };
        let text = format!("this stream is not authenticated from {remote} to {local}");
        Err(error(condition, text))
    }

    /// Applies the rules and the limits. The outer error ends the stream, the inner one refuses the stanza.
    fn admit(
        &mut self,
        from: &Jid,
        to: &Jid,
        stanza: &Element,
    ) -> Result<Result<DomainOwner, StanzaError>, StreamEnd> {
        let state = self.server.service.local();

        // A domain that is allowed for push notifications only may answer our requests, and ping the server.
        let is_response = matches!(stanza.attr("type"), Some("result" | "error"));
        let is_ping = !to.bare.has_node() && stanza.child("ping", ns::PING).is_some();
        let is_for_push = stanza.name() == "iq" && (is_response || is_ping);
        match self.server.router.check_link(&state, to, from, is_for_push) {
            Ok(()) => {}
            Err(why @ Unroutable::PushOnly(_)) => {
                let refusal = StanzaError::new(StanzaCondition::NotAllowed);
                return Ok(Err(refusal.with_text(why.to_string())));
            }
            Err(why) => return Err(error(StreamCondition::PolicyViolation, why.to_string())),
        }

        if self.server.service.reach(&from.bare, &to.bare) == Reach::Unsupported {
            return Ok(Err(StanzaCondition::ServiceUnavailable.into()));
        }

        let owner = self.server.service.owner_of(&state, to.domain());
        Ok(self.channel.check_size(stanza).map(|()| owner))
    }

    /// Writes the pending messages to the log, and then the errors for those that it refuses.
    async fn commit(&mut self) -> Result<(), StreamEnd> {
        let messages = self.inbox.take(self.server).await;

        // A stream can carry several of the peer's domains, but a log entry has the messages of only one.
        for batch in messages.chunk_by(|(one, _), (next, _)| one.domain() == next.domain()) {
            self.commit_batch(batch).await?;
        }

        self.bounces.commit(self.server).await;
        Ok(())
    }

    /// `batch` is not empty, and its senders are of one domain.
    async fn commit_batch(&mut self, batch: &[(Jid, NewMessage)]) -> Result<(), StreamEnd> {
        let server = self.server;
        let (first_sender, _) = &batch[0];
        let peer = first_sender.bare.to_domain();

        let received = server.service.federation.receive(&peer, batch).await;
        let refused = received.map_err(|error| {
            tracing::error!(%error, "cannot commit the messages of another server");
            StreamCondition::InternalServerError
        })?;

        for (at, why) in refused {
            let error = match why {
                ServiceError::Refused(refusal) => refusal_error(&refusal),
                other => other.into(),
            };
            let message = batch.get(at);
            let error = message.and_then(|(from, message)| reject(from, message, &error));
            self.bounces.add(server, error).await;
        }

        server.node.wait_until_dispatched().await;
        Ok(())
    }
}

/// Returns when a stream has to end for lack of a quorum.
///
/// A peer without acknowledgements cannot tell what is lost with a stream. For it, only our side is
/// closed, so that it connects to another node. What it has sent is handled when the quorum is back.
async fn wait_for_quorum_loss(server: &Server, shutdown_handle: Option<Weak<TcpStream>>) {
    server.node.quorum_lost().await;
    if let Some(socket) = shutdown_handle.and_then(|socket| socket.upgrade()) {
        let _ = socket.shutdown(Shutdown::Write); // the peer may have disconnected

        // The stream stays to handle what it has received. It is given up only if the node stops while it has no quorum.
        server.node.stopped().await;
        server.node.quorum_lost().await;
    }
}

fn domain_of(jid: &str) -> Option<Domain> {
    let bare = jid.split('/').next()?;
    Domain::parse(bare.rsplit('@').next()?).ok()
}
