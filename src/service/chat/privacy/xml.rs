//! Privacy lists as XML (XEP-0016 §2.1), for clients, exports and imports. It is in the service
//! layer because exports and import lines hold the lists in this form.
//!
//! Elements are matched by name alone, because Openfire stores items without their namespace.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::Jid;
use hearth_state::blocks::{Item, List, Lists, Peer, StanzaKind};
use hearth_state::rosters::Subscription;
use hearth_xml::{Element, ns};

/// The longest name of a list, in characters.
const NAME_MAX: usize = 255;

const KINDS: [(&str, StanzaKind); 4] = [
    ("iq", StanzaKind::Iq),
    ("message", StanzaKind::Message),
    ("presence-in", StanzaKind::PresenceIn),
    ("presence-out", StanzaKind::PresenceOut),
];

const SUBSCRIPTIONS: [Subscription; 4] = [
    Subscription::None,
    Subscription::To,
    Subscription::From,
    Subscription::Both,
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    #[error("a privacy list needs a name of 1 to {NAME_MAX} characters")]
    Name,
    #[error("a privacy list can contain only <item/> elements")]
    NotAnItem,
    #[error("an item needs the action 'allow' or 'deny'")]
    Action,
    #[error("an item needs an order between 0 and 4294967295")]
    Order,
    #[error("two items have the same order")]
    DuplicateOrder,
    #[error("an item needs the type 'jid', 'group' or 'subscription' with a value, or neither")]
    Type,
    #[error("the value of an item is not a valid JID")]
    Jid,
    #[error("a subscription must be 'none', 'to', 'from' or 'both'")]
    Subscription,
    #[error("an item can contain only <iq/>, <message/>, <presence-in/> and <presence-out/>")]
    StanzaKind,
}

/// # Errors
/// The name is missing, empty or too long.
pub fn parse_name(name: Option<&str>) -> Result<Arc<str>, ParseError> {
    let name = name.filter(|name| (1..=NAME_MAX).contains(&name.chars().count()));
    name.map(Arc::from).ok_or(ParseError::Name)
}

/// # Errors
/// An item is invalid, or two have the same order.
pub fn parse_list(list: &Element) -> Result<List, ParseError> {
    let items: Vec<Item> = list.children().map(parse_item).collect::<Result<_, _>>()?;
    let orders: BTreeSet<u32> = items.iter().map(|item| item.order).collect();
    match orders.len() == items.len() {
        true => Ok(items.into()),
        false => Err(ParseError::DuplicateOrder),
    }
}

/// # Errors
/// The first attribute or child that is invalid.
pub fn parse_item(item: &Element) -> Result<Item, ParseError> {
    if item.name() != "item" {
        return Err(ParseError::NotAnItem);
    }
    let allows = match item.attr("action") {
        Some("allow") => true,
        Some("deny") => false,
        _ => return Err(ParseError::Action),
    };
    let order = item.attr("order").and_then(|order| order.parse().ok());
    let kind = |child: &Element| {
        let known = KINDS.into_iter().find(|(name, _)| *name == child.name());
        known.map(|(_, kind)| kind).ok_or(ParseError::StanzaKind)
    };
    Ok(Item {
        peer: parse_peer(item)?,
        order: order.ok_or(ParseError::Order)?,
        allows,
        kinds: item.children().map(kind).collect::<Result<_, _>>()?,
    })
}

fn parse_peer(item: &Element) -> Result<Peer, ParseError> {
    let value = item.attr("value").filter(|value| !value.is_empty());
    match (item.attr("type"), value) {
        (None, None) => Ok(Peer::Everyone),
        (Some("jid"), Some(jid)) => Jid::parse(jid).map(Peer::Jid).map_err(|_| ParseError::Jid),
        (Some("group"), Some(name)) => Ok(Peer::Group(name.into())),
        (Some("subscription"), Some(name)) => {
            let known = SUBSCRIPTIONS.into_iter().find(|one| one.as_str() == name);
            known
                .map(Peer::Subscription)
                .ok_or(ParseError::Subscription)
        }
        _ => Err(ParseError::Type),
    }
}

/// The reverse of [`all_lists`].
///
/// # Errors
/// A list is invalid.
pub(crate) fn parse_all_lists(query: &Element) -> Result<Lists, ParseError> {
    let mut lists = Lists::default();
    for list in query.children().filter(|child| child.name() == "list") {
        lists.put(parse_name(list.attr("name"))?, parse_list(list)?);
    }
    lists.set_default(default_name(query).map(Arc::from));
    Ok(lists)
}

/// The name of the default list in a `<query/>`.
pub fn default_name(query: &Element) -> Option<&str> {
    let default = query.children().find(|child| child.name() == "default");
    default?.attr("name")
}

pub fn query(children: impl IntoIterator<Item = Element>) -> Element {
    Element::new("query", ns::PRIVACY).with_children(children)
}

/// An empty `<list/>`, `<default/>` or `<active/>` that names a list.
pub fn reference(element: &'static str, name: &str) -> Element {
    Element::new(element, ns::PRIVACY).with_attr("name", name)
}

pub fn list(name: &str, list: &List) -> Element {
    reference("list", name).with_children(list.ordered().into_iter().map(item))
}

/// All lists of an account with their items, as in XEP-0227.
pub fn all_lists(lists: &Lists) -> Element {
    let default = lists.default_name().map(|name| reference("default", name));
    let all = lists.iter().map(|(name, items)| list(name, items));
    query(default.into_iter().chain(all))
}

fn item(item: &Item) -> Element {
    let peer = match &item.peer {
        Peer::Everyone => None,
        Peer::Jid(jid) => Some(("jid", jid.to_string())),
        Peer::Group(name) => Some(("group", name.to_string())),
        Peer::Subscription(one) => Some(("subscription", one.as_str().to_owned())),
    };
    let (kind, value) = peer.unzip();
    let kinds = KINDS
        .into_iter()
        .filter(|(_, one)| item.kinds.contains(one));
    Element::new("item", ns::PRIVACY)
        .with_optional_attr("type", kind)
        .with_optional_attr("value", value)
        .with_attr("action", if item.allows { "allow" } else { "deny" })
        .with_attr("order", item.order.to_string())
        .with_children(kinds.map(|(name, _)| Element::new(name, ns::PRIVACY)))
}
