//! Presence subscription stanzas (RFC 6121 §3). The roster state determines their effect.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid};
use hearth_service::domains::check_can_queue;
use hearth_state::rosters::SubscriptionStanza;
use hearth_xml::ns;
use hearth_xml::{Element, StanzaText};

use super::stanza::{parse_children, serialize_children};
use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::session::Session;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::blocking;

/// The subscription stanza for a presence `type`, if it is one.
pub(crate) fn stanza(kind: &str) -> Option<SubscriptionStanza> {
    Some(match kind {
        "subscribe" => SubscriptionStanza::Subscribe,
        "subscribed" => SubscriptionStanza::Subscribed,
        "unsubscribe" => SubscriptionStanza::Unsubscribe,
        "unsubscribed" => SubscriptionStanza::Unsubscribed,
        _ => return None,
    })
}

fn name(stanza: SubscriptionStanza) -> &'static str {
    match stanza {
        SubscriptionStanza::Subscribe => "subscribe",
        SubscriptionStanza::Subscribed => "subscribed",
        SubscriptionStanza::Unsubscribe => "unsubscribe",
        SubscriptionStanza::Unsubscribed => "unsubscribed",
    }
}

/// The stanza as the recipient's clients receive it. Subscriptions are between bare JIDs.
pub(crate) fn write(
    from: &BareJid,
    to: &BareJid,
    stanza: SubscriptionStanza,
    children: Option<&str>,
) -> Outgoing {
    let presence = Element::new("presence", ns::CLIENT)
        .with_attr("from", from.as_str())
        .with_attr("to", to.as_str())
        .with_attr("type", name(stanza))
        .with_children(children.map(parse_children).unwrap_or_default());
    Outgoing::new(Arc::new(StanzaText::addressed(&presence)))
}

/// Handles a subscription stanza from a client.
pub(crate) async fn send(
    session: &Session,
    to: Jid,
    kind: SubscriptionStanza,
    stanza: &Element,
) -> Result<(), StanzaError> {
    let (service, own) = (session.service(), &session.jid.bare);
    if to.bare == *own {
        return Ok(()); // users always see their own presence
    }
    let is_request = kind == SubscriptionStanza::Subscribe;
    let state = service.local();
    let is_down = state.components.get(to.domain()).is_some()
        && state.component_connection(to.domain()).is_none();
    let reachable = match check_can_queue(&state, service.domain(), &session.jid, &to) {
        Ok(()) if is_down => Err(StanzaCondition::ServiceUnavailable.into()),
        checked => checked.map_err(StanzaError::from),
    };
    drop(state);
    // A subscription can be ended even if the contact does not learn of it.
    if is_request {
        reachable?;
    }
    blocking::check_recipient(session, &to)?;
    let children: Option<Arc<str>> = serialize_children(stanza.children());
    let change = service
        .rosters
        .change_subscription(own.clone(), to.bare, kind, children);
    Ok(change.await?)
}
