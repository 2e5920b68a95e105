//! Stream negotiation (RFC 6120 §4 to §7): TLS, authentication and resource binding, strictly in
//! that order.
//!
//! Every step has time and size limits, and its memory is freed once the client has a session.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use hearth_base::addresses::ClientAddress;
use hearth_base::guests::is_guest;
use hearth_base::ids;
use hearth_base::jid::{BareJid, Localpart};
use hearth_service::Service;
use hearth_service::auth::LoginProof;
use hearth_state::devices::DeviceLogin;
use hearth_xml::ns;
use hearth_xml::{
    ClientHeader, Element, Limits, Received, ServerHeader, StreamCondition, StreamError,
    after_login, before_tls,
};
use tokio::time::{Instant, timeout_at};

use crate::foundations::connection::channel::{Channel, StreamEnd};
use crate::foundations::connection::channel_binding::ChannelBinding;
use crate::foundations::connection::intake::Intake;
use crate::foundations::connection::tls::Acceptor;
use crate::foundations::csi;
use crate::foundations::server::Server;
use crate::foundations::session::clients::{BoundClient, Client};
use crate::foundations::session::progress::InFlight;
use crate::foundations::sm::failed;
use crate::protocols::disco;

/// Like the other timeouts here, measured from when the connection was accepted.
const TLS_TIMEOUT: Duration = Duration::from_secs(10);
pub(crate) const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);
pub(crate) const BIND_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for a client that is filling in the in-band registration form.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(300);

/// The session that the negotiation has produced.
pub(crate) enum SessionStart {
    New(Localpart, BoundClient, Box<InFlight>),
    /// A resumed session, and how many of its stanzas the client has received.
    Resumed(Arc<Client>, u32),
}

/// What follows a successful authentication.
pub(crate) enum PostAuth {
    /// The client restarts the stream.
    Restart(Localpart),
    /// The client binds a resource on the same stream.
    AwaitBind(Localpart),
    /// The client already has its session.
    SessionReady(SessionStart),
}

/// A client that has no session yet.
pub(crate) struct Negotiation<'c> {
    pub server: &'c Arc<Server>,
    pub channel: &'c mut Channel,
    pub address: ClientAddress,
    pub is_secure: bool,
    /// Whether the operator accepts passwords on this connection even without encryption.
    pub allows_plain: bool,
    /// The channel bindings of the TLS connection, if TLS terminates at this node.
    pub bindings: Vec<ChannelBinding>,
    pub accepted_at: Instant,
    /// The client's device, if it has identified one and has yet to bind a resource.
    pub device: Option<DeviceLogin>,
    /// The credentials that the client has authenticated with.
    pub proof: LoginProof,
}

impl Negotiation<'_> {
    /// Upgrades a plaintext connection with STARTTLS.
    pub(crate) async fn start_tls(&mut self) -> Result<(), StreamEnd> {
        self.bindings = with_deadline(self.accepted_at + TLS_TIMEOUT, async {
            self.open_stream(&before_tls()).await?;
            self.expect_starttls().await?;

            let proceed = Element::new("proceed", ns::TLS);
            self.channel.send(&proceed).await?;
            self.channel.skip_to_handshake().await?;

            let tls = Acceptor::for_starttls(&self.server.service);
            self.channel.start_tls(&tls).await
        })
        .await?;
        self.is_secure = true;
        Ok(())
    }

    /// Performs the handshake of a direct TLS connection.
    pub(crate) async fn accept_tls(&mut self) -> Result<(), StreamEnd> {
        let tls = Acceptor::for_direct(&self.server.service);
        self.bindings =
            with_deadline(self.accepted_at + TLS_TIMEOUT, self.channel.start_tls(&tls)).await?;
        self.is_secure = true;
        Ok(())
    }

    /// Authenticates the client, then binds a new session or resumes an existing one.
    pub(crate) async fn log_in(&mut self) -> Result<SessionStart, StreamEnd> {
        // This is only the outer limit. `pre_auth_element` applies the shorter `LOGIN_TIMEOUT` to a
        // client that is not registering.
        let outcome =
            with_deadline(self.accepted_at + REGISTRATION_TIMEOUT, self.authenticate()).await?;
        self.channel.charge_to(self.intake(&outcome));

        match outcome {
            PostAuth::Restart(user) => {
                self.channel.restart(&Limits::AFTER_LOGIN);
                let features = after_login(features(&self.server.service));
                with_deadline(self.accepted_at + BIND_TIMEOUT, self.open_stream(&features)).await?;
                self.bind_or_resume(user).await
            }
            PostAuth::AwaitBind(user) => self.bind_or_resume(user).await,
            PostAuth::SessionReady(start) => Ok(start),
        }
    }

    /// Whose share of memory the large stanzas of this connection count against: the account's, or
    /// for a guest that of the address.
    fn intake(&self, outcome: &PostAuth) -> Intake {
        let user = match outcome {
            PostAuth::Restart(user)
            | PostAuth::AwaitBind(user)
            | PostAuth::SessionReady(SessionStart::New(user, ..)) => Some(&**user),
            PostAuth::SessionReady(SessionStart::Resumed(client, _)) => client
                .session
                .get()
                .and_then(|(jid, _)| jid.bare.local_name(self.server.service.domain())),
        };
        user.filter(|name| !is_guest(name))
            .map_or_else(|| Intake::anonymous(self.address.ip()), Intake::of)
    }

    /// Waits for a request that binds a resource or resumes a session. The client can try again after
    /// a refusal.
    async fn bind_or_resume(&mut self, user: Localpart) -> Result<SessionStart, StreamEnd> {
        with_deadline(self.accepted_at + BIND_TIMEOUT, async {
            loop {
                let request = self.element().await?;
                let start = if request.is("resume", ns::SM) {
                    let found = self.find_session(&user, &request).await?;
                    found.map(|(client, received)| SessionStart::Resumed(client, received))
                } else if request.namespace() == ns::SM {
                    Err(failed("unexpected-request"))
                } else {
                    let bound = self.bind_resource(&user, &request).await?;
                    bound.map(|bound| SessionStart::New(user.clone(), bound, Box::default()))
                };

                match start {
                    Ok(start) => return Ok(start),
                    Err(refusal) => self.channel.send(&refusal).await?,
                }
            }
        })
        .await
    }

    /// Sends our stream header if it is still missing, because a stream error cannot precede it.
    pub(crate) fn prepare_end(&mut self, reason: &StreamEnd) {
        if matches!(reason, StreamEnd::Error(_)) && !self.channel.is_header_sent {
            self.put_header(None);
        }
    }

    /// Responds to the client's stream header and sends the stream features.
    async fn open_stream(&mut self, features: &Element) -> Result<(), StreamEnd> {
        self.exchange_headers().await?;
        self.channel.send(features).await
    }

    /// Responds to the client's stream header. The caller must send the stream features next.
    pub(crate) async fn exchange_headers(&mut self) -> Result<ClientHeader, StreamEnd> {
        let header = loop {
            match self.channel.receive().await? {
                Received::Header(header) => break header,
                Received::KeepAlive => {}
                Received::Stanza(_) => return Err(StreamCondition::InvalidXml.into()),
                Received::End => return Err(StreamEnd::ClosedByClient),
            }
        };

        // Our header goes first, because a stream error cannot precede it.
        self.put_header(header.from.as_ref());
        self.check_can_serve(&header).await?;
        Ok(header)
    }

    fn put_header(&mut self, to: Option<&BareJid>) {
        let id = ids::random_uuid().unwrap_or_default().to_string();
        let from = self.server.service.domain();
        self.channel.put_header(&ServerHeader {
            from,
            to: to.map(BareJid::as_str),
            id: &id,
        });
    }

    async fn check_can_serve(&self, header: &ClientHeader) -> Result<(), StreamError> {
        if header.to.as_ref() != Some(self.server.service.domain()) {
            return Err(StreamCondition::HostUnknown.into());
        }

        // A node that has just started may be connected to the cluster without holding a lease yet.
        let service = &self.server.service;
        if !service.lease().is_valid() && service.read().await.is_err() {
            return Err(no_quorum_error());
        }
        Ok(())
    }

    /// The next element from an unauthenticated client, which is logging in or registering first.
    pub(crate) async fn pre_auth_element(
        &mut self,
        is_registering: bool,
    ) -> Result<Element, StreamEnd> {
        let timeout = if is_registering {
            REGISTRATION_TIMEOUT
        } else {
            LOGIN_TIMEOUT
        };
        with_deadline(self.accepted_at + timeout, self.element()).await
    }

    /// The next element, skipping whitespace keepalives.
    pub(crate) async fn element(&mut self) -> Result<Element, StreamEnd> {
        loop {
            match self.channel.receive().await? {
                Received::Stanza(element) => return Ok(element),
                Received::KeepAlive => {}
                Received::End => return Err(StreamEnd::ClosedByClient),
                Received::Header(_) => return Err(StreamCondition::InvalidXml.into()),
            }
        }
    }

    /// Rejects plaintext pipelined after `<starttls/>`, which anyone on the path could have injected
    /// (CVE-2011-0411). Whitespace is dropped, because go-xmpp ends every element with a newline.
    async fn expect_starttls(&mut self) -> Result<(), StreamEnd> {
        let text = if !self.element().await?.is("starttls", ns::TLS) {
            "STARTTLS is required"
        } else if !self.channel.discard_whitespace() {
            "unexpected data between the STARTTLS request and the TLS handshake"
        } else {
            return Ok(());
        };
        let error = StreamError::new(StreamCondition::PolicyViolation);
        Err(error.with_text(text).into())
    }
}

/// The stream features after authentication, other than resource binding.
pub(crate) fn features(service: &Service) -> impl Iterator<Item = Element> + use<> {
    let management = Element::new("sm", ns::SM);
    let versions = Element::new("ver", ns::ROSTER_VERSIONS);
    let approval = Element::new("sub", ns::PRE_APPROVAL);
    let all = [management, disco::server_caps(service), versions, approval];
    all.into_iter().chain(csi::feature(&service.local()))
}

/// The stream error of a node without quorum. It makes the client try another node.
pub(crate) fn no_quorum_error() -> StreamError {
    let error = StreamError::new(StreamCondition::ResourceConstraint);
    error.with_text("this node has lost quorum; connect to another node")
}

/// Fails a step with `connection-timeout` if it misses the deadline.
///
/// Not an `async fn`, whose future would hold `step` twice and so double with each nested deadline.
pub(crate) fn with_deadline<T>(
    deadline: Instant,
    step: impl Future<Output = Result<T, StreamEnd>>,
) -> impl Future<Output = Result<T, StreamEnd>> {
    timeout_at(deadline, step).map(|outcome| {
        outcome.unwrap_or_else(|_| {
            let error = StreamError::new(StreamCondition::ConnectionTimeout);
            Err(error.with_text("stream negotiation timed out").into())
        })
    })
}
