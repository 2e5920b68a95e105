//! Publish-subscribe (XEP-0060), for PEP nodes on accounts (XEP-0163) and for the service
//! `pubsub.<domain>`.
//!
//! The state machine authorizes changes. Every cluster node sees them in log order and notifies its
//! own clients.

mod bookmarks;
mod capabilities;
mod configuration;
mod disco;
mod dispatch;
mod errors;
mod forms;
pub(crate) mod interest;
mod interests;
pub(crate) mod items;
pub(crate) mod notifications;
pub(crate) mod notifier;
mod profile_changes;
mod remote;
mod shared_bookmarks;
mod subscribers;
mod vcard4;

use std::sync::Arc;

pub(crate) use disco::{FEATURES, PEP_FEATURES, items, node_info};
use hearth_base::ids;
use hearth_base::jid::Jid;
use hearth_service::domains::DomainOwner;
use hearth_service::profiles::vcard4::shown_node;
use hearth_service::pubsub::access::{admit, is_administrator};
use hearth_state::State;
use hearth_state::pubsub::config::{AVATAR_DATA, AVATAR_METADATA, BOOKMARKS};
use hearth_state::pubsub::{Actor, Address, Affiliation, Fault, Host, Node};
use hearth_xml::Element;
use hearth_xml::ns;
pub(crate) use vcard4::handle_iq as handle_vcard4_iq;

use crate::foundations::delivery::submission::MessageOutcome;
use crate::foundations::iq::{IqResult, PublicRequest};
use crate::foundations::sender::Sender;
use crate::foundations::session::Session;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The maximum length of a node name or item id, in bytes.
const NAME_MAX: usize = 1023;

/// Handles a message in which an owner approves or denies a subscription. `None` for any other
/// message.
pub(crate) async fn handle_authorization_message(
    sender: &Session,
    message: &Element,
) -> Option<MessageOutcome> {
    message.child("x", ns::DATA)?;
    let own = Jid::from(sender.jid.bare.clone());
    let host = match message.attr("to").map(Jid::parse) {
        None => Host::Account(sender.user.clone()),
        Some(Ok(to)) if to == own => Host::Account(sender.user.clone()),
        Some(Ok(to)) if !to.bare.has_node() && sender.owner_of(&to) == DomainOwner::PubSub => {
            Host::Service
        }
        _ => return None,
    };
    let decided = subscribers::handle_authorization(sender, host, message).await;
    let reply = match decided {
        Ok(false) => return None,
        Ok(true) => None,
        Err(error) => error.reply_to(message),
    };
    Some(MessageOutcome::Done(reply))
}

/// The node, if the client may read it. A PEP node that the client may not see appears not to
/// exist.
fn readable<'s>(
    sender: &Sender,
    state: &'s State,
    address: &Address,
) -> Result<&'s Arc<Node>, Fault> {
    let node = state.pubsub.get(address).ok_or(Fault::NoNode)?;
    check_readable(sender, state, address, node).map(|()| node)
}

/// Like [`readable`], but a vCard4 node is returned as clients see it, even if it is not stored.
fn readable_node(sender: &Sender, state: &State, address: &Address) -> Result<Arc<Node>, Fault> {
    let node = shown_node(state, address).ok_or(Fault::NoNode)?;
    check_readable(sender, state, address, &node)?;
    Ok(node)
}

fn check_readable(
    sender: &Sender,
    state: &State,
    address: &Address,
    node: &Node,
) -> Result<(), Fault> {
    let requester = &sender.jid.bare;
    let is_service = address.host == Host::Service;
    if is_service && administers_service(sender, state) {
        return Ok(());
    }
    match admit(state, sender.service().domain(), (address, node), requester) {
        Err(Fault::PresenceRequired | Fault::NotInGroup | Fault::Closed) if !is_service => {
            Err(Fault::NoNode)
        }
        other => other,
    }
}

fn administers_service(sender: &Sender, state: &State) -> bool {
    let from = sender.address;
    is_administrator(state, sender.service().domain(), &sender.jid.bare, from)
}

/// A PubSub request to one host.
pub(crate) struct NodeRequest<'r> {
    sender: &'r Sender,
    /// `None` if the sender is at another domain.
    session: Option<&'r Session>,
    host: Host,
    state: Arc<State>,
    /// The `<pubsub/>` element. Its first child selects the operation.
    payload: &'r Element,
    operation: &'r Element,
}

/// Handles an IQ with a `<pubsub/>` payload.
pub(crate) async fn handle_iq(iq: &PublicRequest<'_>, host: Host) -> IqResult {
    let (sender, payload, is_set) = (iq.sender, iq.payload, iq.is_set);
    let operation = payload.children().next();
    let operation = operation.ok_or(StanzaCondition::BadRequest)?;
    if let (Host::Account(name), Some(BOOKMARKS | AVATAR_DATA | AVATAR_METADATA)) =
        (&host, operation.attr("node"))
    {
        sender.service().profiles.migrate_to_pep(name).await?;
    }
    let mut request = NodeRequest {
        sender,
        session: iq.session,
        host,
        state: sender.service().local(),
        payload,
        operation,
    };
    if request.is_bookmark_list_request() {
        return request.bookmark_list(is_set).await;
    }
    let is_owner = payload.namespace() == ns::PUBSUB_OWNER;
    if let Some(owner) = request.profile_owner() {
        if (operation.name(), is_owner, is_set) == ("publish", false, true) {
            return request.publish_vcard4(&owner).await;
        }
        if request.prepare_vcard4(&owner, is_set).await? {
            return Ok(None);
        }
    }
    match (operation.name(), is_owner, is_set) {
        ("items", false, false) => request.items().await,
        ("publish", false, true) => request.publish().await,
        ("retract", false, true) => request.retract().await,
        ("create", false, true) => request.create().await,
        ("subscribe", false, true) => request.subscribe().await,
        ("unsubscribe", false, true) => request.unsubscribe().await,
        ("subscriptions", false, false) => request.own_subscriptions(),
        ("affiliations", false, false) => request.own_affiliations(),
        ("options", false, _) => Err(errors::unsupported("subscription-options")),
        ("default", false, false) => Err(errors::unsupported("retrieve-default-sub")),
        ("configure", true, false) => request.configuration(),
        ("configure", true, true) => request.configure().await,
        ("default", true, false) => request.default_configuration(),
        ("delete" | "purge", true, true) => request.delete_or_purge().await,
        ("subscriptions", true, false) => request.subscriptions(),
        ("subscriptions", true, true) => request.set_subscriptions().await,
        ("affiliations", true, false) => request.affiliations(),
        ("affiliations", true, true) => request.set_affiliations().await,
        _ => Err(StanzaCondition::BadRequest.into()),
    }
}

impl Sender {
    fn actor(&self) -> Actor {
        Actor {
            user: self.jid.bare.clone(),
            session: self.serial,
        }
    }
}

impl NodeRequest<'_> {
    /// The actor of an owner operation. `None` for an administrator of the service, who needs no
    /// affiliation.
    fn owner(&self) -> Option<Actor> {
        let is_service = self.host == Host::Service;
        let is_admin = is_service && administers_service(self.sender, &self.state);
        (!is_admin).then(|| self.sender.actor())
    }

    /// The sender's session, if it is one of `user`.
    fn session_of(&self, user: &str) -> Option<&Session> {
        self.session.filter(|session| session.user.as_str() == user)
    }

    /// The name of the requested node.
    fn name(&self) -> Result<&str, StanzaError> {
        let name = self.operation.attr("node").filter(|name| !name.is_empty());
        let required = || errors::error(StanzaCondition::BadRequest, "nodeid-required");
        let name = name.ok_or_else(required)?;
        match name.len() <= NAME_MAX {
            true => Ok(name),
            false => Err(StanzaCondition::NotAcceptable.into()),
        }
    }

    fn address(&self) -> Result<Address, StanzaError> {
        Ok(Address::new(self.host.clone(), self.name()?))
    }

    /// The node, if the client may read it.
    fn readable(&self, address: &Address) -> Result<&Arc<Node>, Fault> {
        readable(self.sender, &self.state, address)
    }

    /// Rejects a request for a node whose existence is hidden from the client. Write access does
    /// not require read access.
    fn check_visible(&self, address: &Address) -> Result<(), Fault> {
        match self.readable(address) {
            Err(Fault::NoNode) => Err(Fault::NoNode),
            _ => Ok(()),
        }
    }

    /// The node, if the client may see its configuration and subscribers.
    fn owned(&self, address: &Address) -> Result<&Arc<Node>, Fault> {
        self.check_visible(address)?;
        let node = self.state.pubsub.get(address).ok_or(Fault::NoNode)?;
        let domain = self.sender.service().domain();
        let is_owner = self.owner().is_none_or(|own| {
            node.affiliation(&self.host, &own.user, domain) == Some(Affiliation::Owner)
        });
        is_owner.then_some(node).ok_or(Fault::NotPrivileged)
    }

    /// A result that wraps this element in `<pubsub/>`.
    fn result(&self, element: Element) -> IqResult {
        let namespace = match self.payload.namespace() {
            ns::PUBSUB_OWNER => ns::PUBSUB_OWNER,
            _ => ns::PUBSUB,
        };
        Ok(Some(Element::new("pubsub", namespace).with_child(element)))
    }
}

/// A generated name for an instant node, or an id for an item without one.
fn new_name() -> Result<String, StanzaError> {
    let id = ids::random_uuid().map_err(|_| StanzaCondition::InternalServerError)?;
    Ok(id.to_string())
}
