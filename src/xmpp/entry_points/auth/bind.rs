//! Resource binding (RFC 6120 §7): a client gets its full JID, and with it a session.

use hearth_base::ids;
use hearth_base::jid::{BareJid, Jid, Localpart, Resource};
use hearth_base::telemetry::LogRateLimit;
use hearth_service::{Connection, ServiceError};
use hearth_state::Refusal;
use hearth_state::devices::DeviceLogin;
use hearth_xml::ns;
use hearth_xml::{Element, StreamCondition, StreamError, result};

use super::negotiation::Negotiation;
use crate::foundations::connection::channel::StreamEnd;
use crate::foundations::session::clients::BoundClient;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError, StanzaErrorType};

impl Negotiation<'_> {
    /// Handles a bind request. A rejected request yields an error response, and the client can try
    /// again.
    pub(crate) async fn bind_resource(
        &mut self,
        user: &Localpart,
        request: &Element,
    ) -> Result<Result<BoundClient, Element>, StreamEnd> {
        let payload = request.child("bind", ns::BIND);
        let is_request = request.is("iq", ns::CLIENT) && request.attr("type") == Some("set");
        let Some(payload) = payload.filter(|_| is_request) else {
            let error = StreamError::new(StreamCondition::NotAuthorized);
            return Err(error.with_text("bind a resource first").into());
        };

        let refuse = |error: StanzaError| {
            let reply = error.reply_to(request).unwrap_or_else(|| result(request));
            Ok(Err(reply))
        };
        let resource = match resource(user, payload) {
            Ok(resource) => resource,
            Err(error) => return refuse(error),
        };

        let bare = BareJid::new(Some(user), self.server.service.domain());
        let options = SessionOptions {
            carbons: false,
            device: self.device.clone(),
        };
        match open_session(self, Jid::new(bare, Some(resource)), options).await {
            Ok(bound) => {
                let jid = Element::new("jid", ns::BIND).with_text(bound.jid.to_string());
                let bind = Element::new("bind", ns::BIND).with_child(jid);
                self.channel.put(&result(request).with_child(bind));
                Ok(Ok(bound))
            }
            Err(error) => {
                let limit = self.server.service.config().xmpp.sessions_per_user;
                refuse(bind_error(&error, limit)?)
            }
        }
    }
}

/// The requested resource, or a random one. COMPAT(openfire): that of a guest is the username.
fn resource(user: &Localpart, payload: &Element) -> Result<Resource, StanzaError> {
    let text = match hearth_base::guests::is_guest(user) {
        true => Some(user.as_str().into()),
        false => payload.child("resource", ns::BIND).map(Element::text),
    };
    let text = match text.filter(|text| !text.is_empty()) {
        Some(text) => text.into_owned(),
        None => ids::random_secret().map_err(|_| StanzaCondition::InternalServerError)?,
    };
    Resource::parse(&text).map_err(|_| StanzaCondition::BadRequest.into())
}

/// The properties of a new session that are replicated along with its JID.
pub(crate) struct SessionOptions {
    /// Whether the client has enabled message carbons.
    pub carbons: bool,
    /// The client's device, if it has identified one.
    pub device: Option<DeviceLogin>,
}

/// Registers the client on this node, and opens its session in the replicated state.
pub(crate) async fn open_session(
    negotiation: &Negotiation<'_>,
    jid: Jid,
    options: SessionOptions,
) -> Result<BoundClient, ServiceError> {
    let server = negotiation.server;
    // Registered first, so that every event about the session finds the client.
    let client = server.router.clients.add();
    let connection = Connection {
        stream: client.stream,
        address: negotiation.address.ip(),
        is_secure: negotiation.is_secure,
        carbons: options.carbons,
        device: options.device,
        proof: negotiation.proof.clone(),
    };

    let sessions = &server.service.sessions;
    let opened = sessions.open_session(jid.clone(), &connection).await;
    if let Err(ServiceError::Refused(Refusal::TooManySessions(name))) = &opened {
        negotiation
            .record_denial(name, "the account has too many sessions")
            .await;
    }
    let serial = opened?;

    // Cannot fail: this is the only place that sets it.
    let _ = client.session.set((jid.clone(), serial));
    Ok(BoundClient {
        client,
        jid,
        serial,
    })
}

/// Maps a failure to its stanza error (RFC 6120 §7.6.2, §7.7.2). An account that has just been
/// locked or deleted gets a stream error instead.
fn bind_error(error: &ServiceError, session_limit: usize) -> Result<StanzaError, StreamError> {
    Ok(match error {
        ServiceError::Refused(Refusal::UserLocked(_) | Refusal::UserNotFound(_) | Refusal::TokenEnded) => {
            return Err(StreamCondition::NotAuthorized.into());
        }
        ServiceError::Refused(Refusal::SessionExists(_)) => {
            StanzaError::new(StanzaCondition::Conflict).with_type(StanzaErrorType::Modify)
        }
        ServiceError::Refused(Refusal::NotASession(_)) => StanzaCondition::BadRequest.into(),
        ServiceError::Refused(Refusal::TooManySessions(_)) => {
            StanzaError::new(StanzaCondition::ResourceConstraint).with_text(format!(
                "too many sessions: the limit is {session_limit} per user (xmpp.sessions_per_user), so disconnect another client first"
            ))
        }
        ServiceError::Refused(refusal @ Refusal::TooMany(_)) => {
            static LIMIT: LogRateLimit = LogRateLimit::new();
            if let Some(suppressed) = LIMIT.due() {
                tracing::warn!(reason = %refusal, suppressed, "refused a session");
            }
            StanzaError::new(StanzaCondition::ResourceConstraint).with_text(refusal.to_string())
        }
        _ => StanzaCondition::ResourceConstraint.into(),
    })
}
