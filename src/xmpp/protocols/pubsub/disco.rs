//! Service discovery of PubSub nodes (XEP-0060 §5).

use std::sync::Arc;

use hearth_state::State;
use hearth_state::pubsub::{Address, Fault, Host, Node};
use hearth_xml::Element;
use hearth_xml::ns;

use super::forms::metadata;
use super::readable;
use crate::foundations::disco_info::{identity, info};
use crate::foundations::rsm;
use crate::foundations::rsm::RsmRequest;
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

macro_rules! features {
    ($($name:literal)*) => { &[$(concat!("http://jabber.org/protocol/pubsub#", $name)),*] };
}

/// The features of all PubSub hosts.
pub(crate) const FEATURES: &[&str] = features![
    "access-authorize" "access-open" "access-presence" "access-roster" "access-whitelist"
    "config-node" "config-node-max" "create-and-configure" "create-nodes" "delete-items"
    "delete-nodes" "instant-nodes" "item-ids" "last-published" "manage-subscriptions"
    "member-affiliation" "meta-data" "modify-affiliations" "multi-items" "outcast-affiliation"
    "persistent-items" "presence-notifications" "publish" "publish-only-affiliation"
    "publish-options" "publisher-affiliation" "purge-nodes" "retract-items"
    "retrieve-affiliations" "retrieve-default" "retrieve-items" "retrieve-subscriptions" "rsm"
    "subscribe" "subscription-notifications"
];
/// The additional features of PEP.
pub(crate) const PEP_FEATURES: &[&str] = features![
    "auto-create" "auto-subscribe" "filtered-notifications" "presence-subscribe" "pubsub-on-a-jid"
];

/// The maximum number of nodes or items in one response.
const LISTED_MAX: usize = 1000;

/// The node, if its existence is visible to the client.
fn known<'s>(sender: &Sender, state: &'s State, address: &Address) -> Result<&'s Arc<Node>, Fault> {
    match readable(sender, state, address) {
        Err(Fault::SubscribersOnly) => state.pubsub.get(address).ok_or(Fault::NoNode),
        known => known,
    }
}

pub(crate) fn node_info(
    sender: &Sender,
    state: &State,
    address: &Address,
) -> Result<Element, StanzaError> {
    let node = known(sender, state, address)?;
    let info = info([identity("pubsub", "leaf")], &[ns::PUBSUB]);
    Ok(info
        .with_attr("node", &*address.node)
        .with_child(metadata(node)))
}

/// The nodes of a host, paginated on request (XEP-0059), or the items of one node.
pub(crate) fn items(
    sender: &Sender,
    state: &State,
    host: &Host,
    query: &Element,
) -> Result<Element, StanzaError> {
    let jid = host.jid(sender.service().domain());
    let jid = jid.ok_or(StanzaCondition::ItemNotFound)?;
    let item = || Element::new("item", ns::DISCO_ITEMS).with_attr("jid", jid.as_str());
    let list = Element::new("query", ns::DISCO_ITEMS);
    if let Some(name) = query.attr("node") {
        let node = readable(sender, state, &Address::new(host.clone(), name))?;
        let items = node.items().iter().rev().take(LISTED_MAX);
        let items = items.map(|one| item().with_attr("name", &*one.id));
        return Ok(list.with_attr("node", name).with_children(items));
    }
    let rsm = RsmRequest::of(query)?;
    if rsm.from_end {
        return Err(StanzaCondition::FeatureNotImplemented.into());
    }
    let limit = rsm.max.unwrap_or(LISTED_MAX).min(LISTED_MAX);
    let after = rsm.after.as_deref().unwrap_or_default();
    let is_known = |name: &Arc<str>| {
        let address = Address::new(host.clone(), name);
        known(sender, state, &address).is_ok()
    };
    let nodes = state.pubsub.after(host, after);
    let nodes: Vec<_> = nodes
        .filter(|(name, _)| is_known(name))
        .take(limit)
        .collect();
    let is_paged = rsm != RsmRequest::default() || nodes.len() == LISTED_MAX;
    let ends = nodes.first().zip(nodes.last());
    let ends = ends.map(|((first, _), (last, _))| (first.to_string(), last.to_string()));
    let ends = is_paged.then(|| rsm::ends(ends));
    let nodes = nodes.iter().map(|(name, node)| {
        let title = node.config.texts().title;
        let title = Some(title).filter(|title| !title.is_empty());
        item()
            .with_attr("node", &***name)
            .with_optional_attr("name", title)
    });
    Ok(list.with_children(nodes).with_children(ends))
}
