//! IQ requests (RFC 6120 §8.2.3), as their handlers see them.
//!
//! A handler is a method of [`IqRequest`] or [`PublicRequest`] in the module of its protocol. The dispatch table is in
//! `c2s/iq.rs`, and the crate documentation says how to add to it.

use hearth_base::jid::BareJid;
use hearth_service::pubsub::access::is_pep_enabled;
use hearth_state::pubsub::Host;
use hearth_xml::{Element, StanzaText, ns, result};

use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::sender::Sender;
use crate::foundations::session::Session;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The result of an IQ handler: the payload of the response, if any.
pub(crate) type IqResult = Result<Option<Element>, StanzaError>;

/// An IQ request from a local client.
pub(crate) struct IqRequest<'r> {
    pub session: &'r Session,
    pub public: PublicRequest<'r>,
}

impl<'r> std::ops::Deref for IqRequest<'r> {
    type Target = PublicRequest<'r>;

    fn deref(&self) -> &PublicRequest<'r> {
        &self.public
    }
}

/// An IQ request that may also come from a component or another server.
pub(crate) struct PublicRequest<'r> {
    pub sender: &'r Sender,
    /// `None` if the sender is at another domain.
    pub session: Option<&'r Session>,
    pub is_set: bool,
    /// The stanza's only child element.
    pub payload: &'r Element,
    pub to: IqTarget,
}

/// The recipient of a request.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum IqTarget {
    Server,
    /// The client's own account.
    Account,
    /// Another account, which need not exist.
    Other(BareJid),
    /// The PubSub service.
    PubSub,
    /// The HTTP file upload service.
    Upload,
    /// The user search service.
    Search,
}

impl PublicRequest<'_> {
    /// The PubSub host that the request addresses: the service or a PEP account.
    pub(crate) fn host(&self) -> Option<Host> {
        let service = self.sender.service();
        let name = match &self.to {
            IqTarget::PubSub => return Some(Host::Service),
            IqTarget::Account => self.session.map(|session| session.user.clone()),
            IqTarget::Other(other) => other.local_user(service.domain()),
            IqTarget::Server | IqTarget::Upload | IqTarget::Search => None,
        };
        let name = name.filter(|_| is_pep_enabled(&service.local()));
        name.map(Host::Account)
    }

    /// Rejects a `set` on a read-only resource.
    pub(crate) fn require_get(&self) -> Result<(), StanzaError> {
        match self.is_set {
            true => Err(StanzaCondition::NotAllowed.into()),
            false => Ok(()),
        }
    }

    /// Rejects a request that is not addressed to one of these recipients.
    pub(crate) fn require_target(&self, to: &[IqTarget]) -> Result<(), StanzaError> {
        match to.contains(&self.to) {
            true => Ok(()),
            false => Err(StanzaCondition::ServiceUnavailable.into()),
        }
    }
}

/// Builds the result of a request. A MAM result is queued in the outbox instead, because it must
/// follow the messages of its page.
pub(crate) fn result_response(
    sender: &Sender,
    stanza: &Element,
    payload: Option<Element>,
) -> Option<Element> {
    let is_page = payload.as_ref().is_some_and(|one| one.is("fin", ns::MAM));
    let reply = result(stanza).with_children(payload);
    if !is_page {
        return Some(reply);
    }
    let reply = StanzaText::addressed(&reply);
    sender.send(Outgoing::new(reply.into()));
    None
}
