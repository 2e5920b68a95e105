//! PEP nodes in an XEP-0227 export: avatars, bookmarks, encryption keys. A node's configuration may
//! come before or after its items.

use std::collections::BTreeMap;

use hearth_base::jid::{BareJid, Localpart};
use hearth_service::export::SERVER_NS;
use hearth_service::import::check;
use hearth_service::import::line::{Item, Node};
use hearth_service::pubsub::names::{AFFILIATIONS, SUBSCRIPTIONS, from_name};
use hearth_service::pubsub::settings::parse_lenient;
use hearth_xml::forms::Submitted;
use hearth_xml::{Element, ns};

use super::parse_time;

/// All nodes without their items, by owner and name.
#[derive(Default)]
pub(crate) struct Nodes(BTreeMap<(Localpart, String), Node>);

/// The index of each node, by owner and name.
pub(crate) type NodeIndexes = BTreeMap<(Localpart, String), u64>;

impl Nodes {
    /// A user's node, which is created on first mention.
    pub(crate) fn get_or_create(&mut self, owner: &str, name: &str) -> Option<&mut Node> {
        let owner = Localpart::parse(owner).ok()?;
        // The legacy bookmark list is not a node in Hearth.
        if !check::is_node_name(name) || name == ns::BOOKMARK_LIST {
            return None;
        }
        let new = Node {
            username: Some(owner.to_string()),
            name: name.to_owned(),
            ..Node::default()
        };
        Some(self.0.entry((owner, name.to_owned())).or_insert(new))
    }

    /// Reads the `pubsub#owner` data: configuration, affiliations and subscriptions.
    pub(crate) fn configure(&mut self, owner: &str, all: &Element) {
        for part in all.children() {
            let name = part.attr("node").unwrap_or_default();
            let Some(node) = self.get_or_create(owner, name) else {
                continue;
            };
            let entries = part.children().filter_map(|one| {
                let jid = one.attr("jid").filter(|jid| BareJid::parse(jid).is_ok())?;
                Some((jid.to_owned(), one.attr(one.name())?))
            });
            match (part.name(), Submitted::within(part)) {
                ("configure", Some(form)) => node.settings = parse_lenient(form.fields()),
                ("affiliations", _) => {
                    let known = entries.filter_map(|(jid, what)| {
                        Some((jid, from_name(&AFFILIATIONS, what).flatten()?))
                    });
                    node.affiliations = known.collect();
                }
                ("subscriptions", _) => {
                    let known = entries.filter_map(|(jid, how)| {
                        Some((jid, from_name(&SUBSCRIPTIONS, how).flatten()?))
                    });
                    node.subscriptions = known.collect();
                }
                _ => {}
            }
        }
    }

    pub(crate) fn count(&self) -> u64 {
        self.0.len() as u64
    }

    /// The nodes in index order, with the map of their indexes.
    pub(crate) fn into_indexed(self) -> (NodeIndexes, Vec<Node>) {
        let (keys, nodes): (Vec<_>, Vec<_>) = self.0.into_iter().unzip();
        (keys.into_iter().zip(0..).collect(), nodes)
    }
}

/// An item of a node.
pub(crate) fn item(element: &Element) -> Item {
    let payload = element.children().next().map(ToString::to_string);
    let publisher = element.attr("publisher");
    Item {
        id: element.attr("id").unwrap_or_default().to_owned(),
        payload: payload.unwrap_or_default(),
        at: element.attr_in(SERVER_NS, "at").and_then(parse_time),
        publisher: publisher
            .filter(|jid| BareJid::parse(jid).is_ok())
            .map(str::to_owned),
    }
}
