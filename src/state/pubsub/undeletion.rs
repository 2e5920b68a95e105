//! Puts back the nodes of an undeleted account or room, and an account's roles in other nodes.

use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::publish::payload_put;
use super::{Address, Affiliation, Host, Item, MAX_CACHED_PAYLOAD, Node, PubSub};
use crate::Output;
use crate::undeletions::{HostedNode, Link, NodeId, Undeletion};

impl PubSub {
    pub(super) fn undelete(&mut self, host: &Host, new: &Undeletion) -> Output {
        let mut output = Output::default();
        for node in &new.nodes {
            self.put_back(host, node, &mut output);
        }
        for link in &new.links {
            match link {
                Link::NodeAffiliation {
                    node,
                    jid,
                    affiliation,
                } => self.relink(node, jid, |node| {
                    node.affiliations.entry(jid.clone()).or_insert(*affiliation);
                }),
                Link::NodeSubscription {
                    node,
                    jid,
                    subscription,
                } => self.relink(node, &jid.bare, |node| {
                    let affiliation = node.affiliations.get(&jid.bare);
                    if !matches!(
                        affiliation,
                        Some(Affiliation::Outcast | Affiliation::PublishOnly)
                    ) {
                        let subscriber = (jid.bare.clone(), jid.resource.clone());
                        node.subscriptions
                            .entry(subscriber)
                            .or_insert(*subscription);
                    }
                }),
                Link::Publisher {
                    node,
                    jid,
                    item,
                    at,
                } => self.relink(node, jid, |node| {
                    let mut items = node.items.iter_mut();
                    if let Some(item) = items.find(|one| one.id == *item && one.at == *at) {
                        Arc::make_mut(item).publisher = Some(jid.clone());
                    }
                }),
                _ => {}
            }
        }
        output
    }

    /// The payloads get new numbers, because the old records may have been swept.
    fn put_back(&mut self, host: &Host, old: &HostedNode, output: &mut Output) {
        let mut node = Node::new(old.config.clone(), old.created);
        for (count, item) in (1..).zip(&old.items) {
            self.last += 1;
            output.table.push(payload_put(self.last, &item.payload));
            let is_cached = count == old.items.len() && item.payload.len() <= MAX_CACHED_PAYLOAD;
            node.items.push(Arc::new(Item {
                id: Arc::clone(&item.id),
                number: self.last,
                size: u32::try_from(item.payload.len()).unwrap_or(u32::MAX),
                at: item.at,
                publisher: item.publisher.clone(),
                session: 0,
                payload: is_cached.then(|| Arc::clone(&item.payload)),
            }));
        }
        let publishers = old.items.iter().filter_map(|item| item.publisher.as_ref());
        self.put(
            &Address::new(host.clone(), &old.name),
            Some(node),
            publishers,
        );
    }

    fn relink(&mut self, id: &NodeId, jid: &BareJid, change: impl FnOnce(&mut Node)) {
        if let Some(node) = self
            .get(&id.address)
            .filter(|node| node.created == id.created)
        {
            let mut node = Node::clone(node);
            change(&mut node);
            self.put(&id.address, Some(node), [jid]);
        }
    }
}
