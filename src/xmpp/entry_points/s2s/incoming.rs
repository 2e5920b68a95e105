//! Authenticates a connection from another server: by certificate (SASL EXTERNAL), or by dialback.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hearth_base::ids;
use hearth_base::jid::{BareJid, Domain};
use hearth_base::panics::{Protocol, contain};
use hearth_base::telemetry::LogRateLimit;
use hearth_http::tls::Purpose;
use hearth_service::domains::check_link;
use hearth_state::federation::{LinkId, Step};
use hearth_xml::{Element, Limits, Received, ServerHeader, StreamCondition, StreamError, ns};
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::bounces::Bounces;
use super::dial::{Connector, Dial, within};
use super::dialback::{self, Content};
use super::tls::Chain;
use crate::entry_points::auth::negotiation::{LOGIN_TIMEOUT, no_quorum_error, with_deadline};
use crate::entry_points::foreign::Inbox;
use crate::foundations::connection::admission::PreAuthPermit;
use crate::foundations::connection::channel::{Channel, StreamEnd};
use crate::foundations::connection::intake::Intake;
use crate::foundations::connection::rate_limit::ClientRateLimiter;
use crate::foundations::connection::transport::ClientSocket;
use crate::foundations::server::Server;

/// The maximum number of dialback requests on one stream.
const MAX_DIALBACKS: usize = 64;
/// How long a peer may still negotiate when the node stops. Its stream is then closed without an error.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(1);
const VERIFY_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Incoming<'s> {
    pub server: &'s Arc<Server>,
    connector: &'s Connector,
    pub channel: Channel,
    chain: Chain,
    /// The incarnation of this node when the peer connected.
    pub incarnation: u64,
    /// The id of the current stream.
    id: String,
    /// The pairs of domains whose stanzas it may carry.
    pub authenticated: BTreeSet<LinkId>,
    dialbacks: usize,
    pub inbox: Inbox,
    pub bounces: Bounces,
    /// How many stanzas it has carried since the peer enabled acknowledgements (XEP-0198).
    pub handled: Option<u32>,
    /// A second handle of the socket, to close our side when the quorum is lost. `None` once the peer has enabled
    /// acknowledgements.
    pub shutdown_handle: Option<Arc<std::net::TcpStream>>,
}

pub(super) fn error(condition: StreamCondition, text: impl Into<String>) -> StreamEnd {
    StreamError::new(condition).with_text(text.into()).into()
}

/// Serves a connection to a federation port until it ends.
pub(crate) async fn serve_server(
    server: Arc<Server>,
    socket: TcpStream,
    (address, is_direct_tls): (IpAddr, bool),
    pre_auth: PreAuthPermit,
) {
    let Some(connector) = &server.federation.connector else {
        return;
    };
    let mut stream = Incoming::new(&server, connector, socket);

    let negotiation = with_deadline(
        Instant::now() + LOGIN_TIMEOUT,
        stream.negotiate(is_direct_tls),
    );
    let shutdown = async {
        server.node.stopped().await;
        tokio::time::sleep(SHUTDOWN_GRACE).await;
    };
    let negotiated = tokio::select! {
        () = shutdown => Err(StreamCondition::SystemShutdown.into()),
        done = negotiation => done,
    };
    drop(pre_auth);

    let end = match negotiated {
        Ok(peer) => contain(Protocol::Server, stream.run(&peer))
            .await
            .unwrap_or_else(StreamEnd::after_panic),
        Err(end) => end,
    };

    // The peer may have crashed, and then its users' presence and its rooms need recovery.
    if matches!(end, StreamEnd::ConnectionLost) {
        for link in &stream.authenticated {
            server.federation.report_peer_lost(link.clone());
        }
    }
    log_stream_error(address, &end);

    // A stream error must follow a header, even during setup (RFC 6120 §4.9.1.2).
    if !stream.channel.is_header_sent {
        let _ = stream.put_header(server.service.domain(), None); // the stream ends anyway
    }
    stream.channel.close(&end).await;
}

fn log_stream_error(address: IpAddr, end: &StreamEnd) {
    static LIMIT: LogRateLimit = LogRateLimit::new();

    if let StreamEnd::Error(error) = end
        && let Some(reason) = &error.text
        && error.condition != StreamCondition::ConnectionTimeout
        && let Some(suppressed) = LIMIT.due()
    {
        tracing::warn!(%address, %reason, suppressed, "closed a connection from another server");
    }
}

/// Whether the authorisation identity in a SASL EXTERNAL `<auth/>` is this domain. An empty one stands for the domain of the
/// stream header.
fn authorises_as(auth: &Element, domain: &Domain) -> bool {
    match auth.text().trim() {
        "" | "=" => true,
        encoded => {
            let name = STANDARD
                .decode(encoded)
                .ok()
                .and_then(|name| String::from_utf8(name).ok());
            name.is_some_and(|name| Domain::parse(&name).as_ref() == Ok(domain))
        }
    }
}

fn server_channel(server: &Server, wire: ClientSocket) -> Channel {
    Channel::for_server(
        wire,
        ClientRateLimiter::for_server(&server.service.config().xmpp),
    )
}

impl<'s> Incoming<'s> {
    fn new(server: &'s Arc<Server>, connector: &'s Connector, socket: TcpStream) -> Self {
        let handle = socket.as_fd().try_clone_to_owned().ok();

        Self {
            server,
            connector,
            channel: server_channel(server, ClientSocket::Tcp(socket)),
            chain: Chain::new(),
            incarnation: 0,
            id: String::new(),
            authenticated: BTreeSet::new(),
            dialbacks: 0,
            inbox: Inbox::default(),
            bounces: Bounces::default(),
            handled: None,
            shutdown_handle: handle.map(|handle| Arc::new(handle.into())),
        }
    }

    /// Returns the first domain that the peer has authenticated.
    async fn negotiate(&mut self, is_direct_tls: bool) -> Result<Domain, StreamEnd> {
        self.encrypt(is_direct_tls).await?;

        // A failed read is ignored, because a stream error would make the peer return its messages to their senders. Without
        // a quorum, the stream is set up from the local state, and then ends like one that was open when the quorum was lost.
        let service = &self.server.service;
        let _ = service.read().await;
        let incarnation = service.federation.incarnation().await;
        self.incarnation = incarnation.map_err(|_| no_quorum_error())?;

        // SASL EXTERNAL is offered only if the certificate is valid for the domain that the header claims.
        let claimed = self.open().await?;
        let certified = claimed
            .as_ref()
            .filter(|link| self.verify_certificate(link).is_ok());
        let external = certified.map(|_| {
            let mechanism = Element::new("mechanism", ns::SASL).with_text("EXTERNAL");
            Element::new("mechanisms", ns::SASL).with_child(mechanism)
        });
        self.put_features(external);

        loop {
            if let Some(link) = self.authenticated.first() {
                return Ok(link.remote.clone());
            }
            let element = self.receive().await?;
            match (element.name(), element.namespace()) {
                ("auth", ns::SASL) => self.external(&element, certified).await?,
                (_, ns::DIALBACK) => self.dialback(&element).await?,
                _ => return Err(error(StreamCondition::NotAuthorized, "authenticate first")),
            }
        }
    }

    async fn encrypt(&mut self, is_direct: bool) -> Result<(), StreamEnd> {
        if !is_direct {
            self.require_starttls().await?;
        }

        let own = self.server.service.certificates.current(Purpose::Xmpp);
        let (socket, own) = self
            .channel
            .take_tcp()
            .zip(own)
            .ok_or(StreamEnd::ConnectionLost)?;

        let accepted = self.connector.tls.accept(socket, &own, is_direct).await;
        let (wire, chain) = accepted.map_err(|_| StreamEnd::ConnectionLost)?;
        self.channel = server_channel(self.server, wire);
        self.chain = chain;
        Ok(())
    }

    /// Opens a plaintext stream that offers nothing but STARTTLS, and negotiates that up to the handshake.
    async fn require_starttls(&mut self) -> Result<(), StreamEnd> {
        self.open().await?;
        let starttls =
            Element::new("starttls", ns::TLS).with_child(Element::new("required", ns::TLS));
        self.channel
            .put(&Element::new("features", ns::STREAMS).with_child(starttls));

        if !self.receive().await?.is("starttls", ns::TLS) {
            return Err(error(StreamCondition::PolicyViolation, "TLS is required"));
        }
        self.channel.send(&Element::new("proceed", ns::TLS)).await?;
        self.channel.skip_to_handshake().await?;
        Ok(())
    }

    /// Exchanges stream headers. Returns the link that the peer's header names, if it has `from`.
    async fn open(&mut self) -> Result<Option<LinkId>, StreamEnd> {
        self.channel.flush().await?;
        let Received::Header(header) = self.channel.receive_part().await? else {
            return Err(StreamCondition::InvalidXml.into());
        };

        let service = &self.server.service;
        let local = header.to.unwrap_or_else(|| service.domain().clone());
        if !service.owner_of(&service.local(), &local).federates() {
            return Err(error(
                StreamCondition::HostUnknown,
                format!("{local} is not served here"),
            ));
        }

        self.put_header(&local, header.from.as_ref())?;
        let remote = header.from.map(|from| from.to_domain());
        Ok(remote.map(|remote| LinkId { remote, local }))
    }

    fn put_header(&mut self, from: &Domain, to: Option<&BareJid>) -> Result<(), StreamEnd> {
        self.id = ids::random_uuid()
            .map_err(|_| StreamCondition::InternalServerError)?
            .to_string();
        let header = ServerHeader {
            from,
            to: to.map(BareJid::as_str),
            id: &self.id,
        };
        self.channel
            .put_with(|_, text| header.write_for_server(text));
        self.channel.is_header_sent = true;
        Ok(())
    }

    /// Dialback does not restart the stream, so everything is offered from the start.
    fn put_features(&mut self, external: Option<Element>) {
        let max = Element::new("max-bytes", ns::STREAM_LIMITS);
        let max = max.with_text(Limits::AFTER_LOGIN.stanza_bytes.to_string());
        let dialback = self
            .authenticated
            .is_empty()
            .then(|| Element::new("dialback", ns::DIALBACK_FEATURE));
        let features = Element::new("features", ns::STREAMS)
            .with_children(external)
            .with_children(dialback)
            .with_child(Element::new("sm", ns::SM))
            .with_child(Element::new("limits", ns::STREAM_LIMITS).with_child(max));
        self.channel.put(&features);
    }

    async fn receive(&mut self) -> Result<Element, StreamEnd> {
        self.channel.flush().await?;
        match self.channel.receive_part().await? {
            Received::Stanza(element) if element.is("error", ns::STREAMS) => {
                Err(StreamEnd::ClosedByClient)
            }
            Received::Stanza(element) => Ok(element),
            _ => Err(StreamCondition::InvalidXml.into()),
        }
    }

    fn verify_certificate(&self, link: &LinkId) -> Result<(), String> {
        self.connector.tls.verify(&self.chain, &link.remote)
    }

    /// A domain that is allowed for push notifications only may connect too, to send its responses.
    fn check_policy(&self, link: &LinkId) -> Result<(), StreamEnd> {
        let service = &self.server.service;
        let checked = check_link(&service.local(), service.domain(), link, true);
        checked.map_err(|why| error(StreamCondition::PolicyViolation, why.to_string()))
    }

    fn accept(&mut self, link: LinkId) {
        self.server.federation.report_peer_connected(&link.remote);
        self.channel.charge_to(Intake::of(&link.remote));
        self.authenticated.insert(link);
        self.channel.set_limits(&Limits::SERVER);
    }

    /// `certified` is the link of the stream header, if the certificate is valid for it.
    async fn external(
        &mut self,
        auth: &Element,
        certified: Option<&LinkId>,
    ) -> Result<(), StreamEnd> {
        let Some(link) = certified
            .filter(|link| authorises_as(auth, &link.remote))
            .filter(|_| auth.attr("mechanism") == Some("EXTERNAL"))
        else {
            let failure = Element::new("failure", ns::SASL);
            self.channel
                .put(&failure.with_child(Element::new("not-authorized", ns::SASL)));
            return Ok(());
        };
        self.check_policy(link)?;

        // The stream restarts after SASL (RFC 6120 §6.4.6).
        self.channel.put(&Element::new("success", ns::SASL));
        self.channel.restart_for_server(&Limits::BEFORE_LOGIN);
        self.open().await?;

        self.accept(link.clone());
        self.put_features(None);
        Ok(())
    }

    /// Answers a question about one of our keys, or the peer's request to be authenticated by its own.
    pub(super) async fn dialback(&mut self, request: &Element) -> Result<(), StreamEnd> {
        let link = dialback::link_of(request).ok_or(StreamCondition::ImproperAddressing)?;

        self.dialbacks += usize::from(request.name() == "result");
        if self.dialbacks > MAX_DIALBACKS {
            return Err(error(
                StreamCondition::PolicyViolation,
                "too many dialback requests",
            ));
        }

        match (request.name(), request.attr("type"), request.attr("id")) {
            ("verify", None, Some(id)) => {
                let is_valid =
                    dialback::is_own_key(&self.server.service, &link, id, &request.text());
                self.put_verdict(request, &link, Some(id), is_valid);
                Ok(())
            }
            ("result", None, _) => self.authenticate_by_dialback(request, link).await,
            _ => Err(StreamCondition::UnsupportedStanzaType.into()),
        }
    }

    /// Answers a `<db:result/>`. A failure ends the stream only if no other domain is authenticated on it.
    async fn authenticate_by_dialback(
        &mut self,
        request: &Element,
        link: LinkId,
    ) -> Result<(), StreamEnd> {
        let verified = match self.check_policy(&link) {
            Err(denied) if self.authenticated.is_empty() => return Err(denied),
            Err(denied) => Err(denied),
            Ok(()) => {
                let verified = self.verify_peer(&link, request.text().trim()).await;
                verified.map_err(|why| error(StreamCondition::NotAuthorized, why))
            }
        };
        self.put_verdict(request, &link, None, verified.is_ok());

        match verified {
            Ok(()) => self.accept(link),
            Err(end) if self.authenticated.is_empty() => return Err(end),
            Err(_) => {}
        }
        Ok(())
    }

    fn put_verdict(
        &mut self,
        request: &Element,
        link: &LinkId,
        stream_id: Option<&str>,
        is_valid: bool,
    ) {
        // The answer has the peer's own spelling of its domain.
        let to = request.attr("from").unwrap_or_default();
        let verdict = Content::Verdict(is_valid);
        dialback::put(
            &mut self.channel,
            (link.local.as_str(), to),
            stream_id,
            &verdict,
        );
    }

    /// Checks the peer's dialback key by connecting to its domain. A valid certificate makes that unnecessary (XEP-0344 §2.4).
    async fn verify_peer(&self, link: &LinkId, key: &str) -> Result<(), String> {
        let service = &self.server.service;
        let remote = &link.remote;

        let Err(defect) = self.verify_certificate(link) else {
            return Ok(());
        };
        if !dialback::is_allowed(&service.local(), remote) {
            return Err(format!("the certificate of {remote} {defect}"));
        }

        let call_back = async {
            let mut peer = Dial::new(service, self.connector, link).encrypted().await?;
            let answer = peer.dial_back(link, Some(&self.id), key);
            let answer = within(VERIFY_TIMEOUT, Step::Authentication, answer).await;
            peer.channel.end(&StreamEnd::ClosedByClient).await;
            answer
        };

        // The peer is not told the reason, because it may describe our network.
        call_back.await.map_err(|error| {
            tracing::debug!(%remote, reason = %error.failure.message, "dialback failed");
            format!("dialback to {remote} failed")
        })
    }
}
