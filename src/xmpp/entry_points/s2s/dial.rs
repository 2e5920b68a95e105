//! Connects to another server and authenticates: by certificate (SASL EXTERNAL), or else by dialback.

use std::net::SocketAddr;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::BoxFuture;
use hearth_base::config;
use hearth_base::panics::Panicked;
use hearth_http::tls::Purpose;
use hearth_service::Service;
use hearth_service::federation::CheckedStep;
use hearth_state::federation::{Authentication, Failure, LinkId, Step};
use hearth_xml::StanzaText;
use hearth_xml::{Element, Limits, Received, ServerHeader, ns};
use tokio::time::timeout;

use super::dialback::{self, Content};
use super::dns::{self, Resolver, Target};
use super::spelling::Spelling;
use super::tls::{Chain, Tls};
use crate::foundations::connection::channel::{Channel, StreamEnd};
use crate::foundations::connection::rate_limit::ClientRateLimiter;
use crate::foundations::connection::transport::ClientSocket;

type Attempt<'a, T> = BoxFuture<'a, Result<T, DialError>>;

/// The timeout of TLS with one host, and that of authentication, for which the peer may call back.
const TLS_TIMEOUT: Duration = Duration::from_secs(10);
const AUTHENTICATION_TIMEOUT: Duration = Duration::from_secs(20);
/// The longest error message that is kept, in characters. Part of it is the peer's.
const MAX_MESSAGE_CHARS: usize = 400;

#[derive(Debug)]
pub(super) struct DialError {
    pub failure: Failure,
    /// Whether trying again is pointless.
    pub is_permanent: bool,
}

impl DialError {
    pub(super) fn new(step: Step, message: impl AsRef<str>) -> Self {
        let chars = message.as_ref().chars().filter(|one| !one.is_control());
        let message = chars.take(MAX_MESSAGE_CHARS).collect::<String>().into();
        Self {
            failure: Failure { step, message },
            is_permanent: false,
        }
    }

    pub(super) fn permanent(step: Step, message: impl AsRef<str>) -> Self {
        Self {
            is_permanent: true,
            ..Self::new(step, message)
        }
    }
}

/// What a gateway needs to connect to other servers, and to accept their connections.
pub(crate) struct Connector {
    resolver: Resolver,
    pub(super) tls: Tls,
}

impl From<Panicked> for DialError {
    fn from(panic: Panicked) -> Self {
        Self::new(Step::Stream, panic.to_string())
    }
}

impl Connector {
    pub(crate) fn new(config: &config::Federation) -> Result<Self, String> {
        let roots = hearth_http::trust::roots(config.ca.as_deref());
        let tls = roots
            .and_then(Tls::new)
            .map_err(|error| format!("{error} (federation.ca)"))?;
        let resolver = Resolver::new(config.allowed());
        let resolver =
            resolver.map_err(|error| format!("cannot read /etc/resolv.conf: {error}"))?;
        Ok(Self { resolver, tls })
    }
}

/// A stream to another server.
pub(super) struct Peer {
    pub channel: Channel,
    pub address: SocketAddr,
    id: Box<str>,
    pub features: Element,
    /// How the peer knows its own domain.
    spelling: Spelling,
}

/// One attempt to connect.
pub(super) struct Dial<'d> {
    service: &'d Service,
    connector: &'d Connector,
    link: &'d LinkId,
    /// The steps that have succeeded, with the host that got furthest.
    pub passed: Vec<CheckedStep>,
}

impl<'d> Dial<'d> {
    pub(super) fn new(service: &'d Service, connector: &'d Connector, link: &'d LinkId) -> Self {
        Self {
            service,
            connector,
            link,
            passed: Vec::new(),
        }
    }

    /// An authenticated stream to the first host that works.
    pub(super) async fn authenticated(&mut self) -> Result<(Peer, Authentication), DialError> {
        self.first_working(|dial, target| Box::pin(dial.authenticate_at(target)))
            .await
    }

    /// An encrypted stream, for a dialback verification.
    pub(super) async fn encrypted(&mut self) -> Result<Peer, DialError> {
        self.first_working(|dial, target| Box::pin(dial.encrypt(target)))
            .await
    }

    /// Tries each host with each spelling of the peer's domain. The error is that of the attempt that got furthest.
    async fn first_working<T>(
        &mut self,
        attempt: for<'a> fn(&'a mut Self, &'a (Target, Spelling)) -> Attempt<'a, T>,
    ) -> Result<T, DialError> {
        let hosts = self.connector.resolver.targets(&self.link.remote).await?;
        let spellings = Spelling::all(&self.link.remote);
        let targets = hosts
            .iter()
            .flat_map(|host| spellings.iter().map(|one| (host.clone(), one.clone())));

        let mut furthest: Option<(DialError, Vec<CheckedStep>)> = None;
        let mut are_all_permanent = true;
        for target in Vec::from_iter(targets) {
            let error = match attempt(self, &target).await {
                Ok(done) => return Ok(done),
                Err(error) => error,
            };

            are_all_permanent &= error.is_permanent;
            let got_further = furthest
                .as_ref()
                .is_none_or(|(old, _)| old.failure.step < error.failure.step);
            if got_further {
                furthest = Some((error, std::mem::take(&mut self.passed)));
            }
        }

        let (error, passed) =
            furthest.ok_or_else(|| DialError::new(Step::Dns, "DNS names no host"))?;
        self.passed = passed;
        Err(DialError {
            is_permanent: are_all_permanent,
            ..error
        })
    }

    fn pass(&mut self, step: Step, message: String) {
        self.passed.push(CheckedStep::passed(step, message));
    }

    /// Connects to one host, sets up TLS, checks the certificate, and opens a stream.
    async fn encrypt(
        &mut self,
        (target, spelling): &(Target, Spelling),
    ) -> Result<Peer, DialError> {
        self.passed.clear();

        let addresses = self.connector.resolver.addresses(target).await?;
        self.pass(Step::Dns, format!("found {target}"));

        let (socket, address) = dns::connect(&addresses).await?;
        let _ = socket.set_nodelay(true); // only affects latency
        self.pass(Step::Tcp, format!("connected to {address}"));

        let mut peer = Peer {
            channel: channel(ClientSocket::Tcp(socket)),
            address,
            id: Box::default(),
            features: Element::new("features", ns::STREAMS),
            spelling: spelling.clone(),
        };
        let handshake = self.handshake(&mut peer, target.is_direct_tls);
        let chain = within(TLS_TIMEOUT, Step::Tls, handshake).await?;
        self.pass(Step::Tls, "the connection is encrypted".into());

        let verdict = self.check_certificate(&chain)?;
        self.pass(Step::Certificate, verdict);

        within(TLS_TIMEOUT, Step::Authentication, peer.open(self.link)).await?;
        Ok(peer)
    }

    /// Says why the peer's certificate is accepted. An invalid one is, if the domain's rule allows dialback and so trusts DNS.
    fn check_certificate(&self, chain: &Chain) -> Result<String, DialError> {
        let remote = &self.link.remote;
        let trusts_dns = dialback::is_allowed(&self.service.local(), remote);

        match self.connector.tls.verify(chain, remote) {
            Ok(()) => Ok(format!("the certificate is valid for {remote}")),
            Err(defect) if trusts_dns => Ok(format!(
                "the certificate {defect}, but the rule allows dialback"
            )),
            Err(defect) => {
                let message = format!("the certificate of {remote} {defect}");
                Err(DialError::new(Step::Certificate, message))
            }
        }
    }

    async fn handshake(&self, peer: &mut Peer, is_direct: bool) -> Result<Chain, String> {
        if !is_direct {
            peer.request_starttls(self.link).await?;
        }

        let socket = peer
            .channel
            .take_tcp()
            .ok_or("the peer has sent plaintext after STARTTLS")?;
        let own = self
            .service
            .certificates
            .current(Purpose::Xmpp)
            .ok_or("this node has no certificate")?;

        let connected = self
            .connector
            .tls
            .connect(socket, &own, &self.link.remote, is_direct);
        let (wire, chain) = connected
            .await
            .map_err(|error| format!("the TLS handshake failed: {error}"))?;
        peer.channel = channel(wire);
        Ok(chain)
    }

    /// Tries our certificate if the peer offers that, and then dialback. Some peers reject a certificate without the
    /// `clientAuth` usage, which public CAs no longer issue.
    async fn authenticate_at(
        &mut self,
        target: &(Target, Spelling),
    ) -> Result<(Peer, Authentication), DialError> {
        let link = self.link;
        let mut peer = self.encrypt(target).await?;
        let mut refusal = format!(
            "{} does not accept our certificate for {}",
            link.remote, link.local
        );

        if peer.offers_external() {
            let external = peer.external(link);
            match within(AUTHENTICATION_TIMEOUT, Step::Authentication, external).await {
                Ok(()) => return Ok(self.accepted(peer, Authentication::Certificate)),
                Err(error) => refusal = format!("{refusal} ({})", error.failure.message),
            }

            // Some servers close the stream after a failure, so dialback gets a new connection.
            peer = self.encrypt(target).await?;
        }

        let key = dialback::key(self.service, link, &peer.id);
        let dialback = peer.dial_back(link, None, &key);
        match within(AUTHENTICATION_TIMEOUT, Step::Authentication, dialback).await {
            Ok(()) => Ok(self.accepted(peer, Authentication::Dialback)),
            Err(error) => {
                let message = format!("{refusal}, and dialback failed: {}", error.failure.message);
                Err(DialError::new(Step::Authentication, message))
            }
        }
    }

    fn accepted(&mut self, mut peer: Peer, how: Authentication) -> (Peer, Authentication) {
        let message = format!("{} is accepted by {}", self.link.local, how.name());
        self.pass(Step::Authentication, message);
        peer.channel.set_limits(&Limits::AFTER_LOGIN);
        (peer, how)
    }
}

fn channel(wire: ClientSocket) -> Channel {
    Channel::for_server(wire, ClientRateLimiter::unlimited())
}

/// Runs a step with a timeout.
pub(super) async fn within<T>(
    time: Duration,
    step: Step,
    work: impl Future<Output = Result<T, String>>,
) -> Result<T, DialError> {
    let late = |_| {
        Err(format!(
            "the peer has not answered within {} s",
            time.as_secs()
        ))
    };
    let done = timeout(time, work).await.unwrap_or_else(late);
    done.map_err(|message| DialError::new(step, message))
}

/// The condition and the text of a peer's stream error or SASL failure.
pub(super) fn describe(error: &Element) -> String {
    let part = |child: &Element| match child.name() {
        "text" => child.text().into_owned(),
        condition => condition.to_owned(),
    };
    error.children().map(part).collect::<Vec<_>>().join(": ")
}

pub(super) fn describe_end(end: &StreamEnd) -> String {
    match end {
        StreamEnd::Error(error) => {
            format!("the peer's stream is invalid: {}", error.condition.name())
        }
        _ => "the peer has closed the connection".into(),
    }
}

impl Peer {
    /// Queues a stanza. `to` is its recipient, unless it is fully addressed.
    pub(super) fn put_stanza(&mut self, stanza: &StanzaText, to: Option<&str>) {
        let to = to.map(|to| self.spelling.jid(to));
        self.channel
            .put_stanza(&self.spelling.stanza(stanza), to.as_deref());
    }

    /// Exchanges stream headers, and reads the features.
    async fn open(&mut self, link: &LinkId) -> Result<(), String> {
        let header = ServerHeader {
            from: &link.local,
            to: Some(self.spelling.as_str()),
            id: "",
        };
        self.channel
            .put_with(|_, text| header.write_for_server(text));
        let Received::Header(header) = self.receive_part().await? else {
            return Err("the peer has sent no stream header".into());
        };
        self.id = header.id.unwrap_or_default();
        self.features = self.receive().await?;
        Ok(())
    }

    /// Opens a plaintext stream, and negotiates STARTTLS up to the peer's `<proceed/>`.
    async fn request_starttls(&mut self, link: &LinkId) -> Result<(), String> {
        self.open(link).await?;
        if self.features.child("starttls", ns::TLS).is_none() {
            return Err("the peer does not offer STARTTLS".into());
        }

        self.channel.put(&Element::new("starttls", ns::TLS));
        if !self.receive().await?.is("proceed", ns::TLS) {
            return Err("the peer refuses STARTTLS".into());
        }
        Ok(())
    }

    async fn receive_part(&mut self) -> Result<Received, String> {
        self.channel
            .flush()
            .await
            .map_err(|end| describe_end(&end))?;
        self.channel
            .receive_part()
            .await
            .map_err(|end| describe_end(&end))
    }

    /// Sends what is pending, and returns the next element.
    pub(super) async fn receive(&mut self) -> Result<Element, String> {
        match self.receive_part().await? {
            Received::Stanza(error) if error.is("error", ns::STREAMS) => Err(format!(
                "the peer has ended the stream: {}",
                describe(&error)
            )),
            Received::Stanza(element) => Ok(element),
            _ => Err("the peer has sent a second stream header".into()),
        }
    }

    fn offers_external(&self) -> bool {
        let mechanisms = self.features.child("mechanisms", ns::SASL).into_iter();
        mechanisms
            .flat_map(Element::children)
            .any(|one| one.text().trim() == "EXTERNAL")
    }

    async fn external(&mut self, link: &LinkId) -> Result<(), String> {
        let auth = Element::new("auth", ns::SASL).with_attr("mechanism", "EXTERNAL");
        self.channel
            .put(&auth.with_text(STANDARD.encode(link.local.as_str())));
        let outcome = self.receive().await?;
        if !outcome.is("success", ns::SASL) {
            return Err(describe(&outcome));
        }

        self.channel.restart_for_server(&Limits::BEFORE_LOGIN);
        self.open(link).await
    }

    /// Sends a dialback key, and waits for the verdict.
    ///
    /// Without `stream_id`, it is our own key, and authenticates this stream. With one, it is the key that the peer has
    /// presented on that incoming stream, and we ask whether it really is the peer's.
    pub(super) async fn dial_back(
        &mut self,
        link: &LinkId,
        stream_id: Option<&str>,
        key: &str,
    ) -> Result<(), String> {
        dialback::put(
            &mut self.channel,
            (&link.local, self.spelling.as_str()),
            stream_id,
            &Content::Key(key),
        );

        let name = stream_id.map_or("result", |_| "verify");
        loop {
            let answer = self.receive().await?;
            let is_for_stream = stream_id.is_none_or(|id| answer.attr("id") == Some(id));
            match dialback::verdict(&answer, name, link).filter(|_| is_for_stream) {
                Some(true) => return Ok(()),
                Some(false) => {
                    let why = answer.children().next().map_or("invalid".into(), describe);
                    return Err(format!(
                        "the peer could not verify the key at {}: {why}",
                        link.local
                    ));
                }
                None => {}
            }
        }
    }
}
