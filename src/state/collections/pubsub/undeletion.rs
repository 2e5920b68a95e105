//! Puts back the nodes of an undeleted account or room, and an account's roles in other nodes. A deletion reports
//! what it ends.

use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::publish::payload_put;
use super::{Address, Affiliation, Host, Item, MAX_CACHED_PAYLOAD, Node, PubSub};
use crate::undeletions::{Access, Digest, HostedNode, Link, NodeId, Undeletion, restrictive};
use crate::{Context, Output};

fn node_digest(cx: &Context, address: &Address) -> Digest {
    let host = match &address.host {
        Host::Account(name) => Digest::user(&BareJid::new(Some(name), &cx.domain)),
        Host::Service | Host::Room(_) => Digest::pubsub_service(),
    };
    host.node(&address.node)
}

impl PubSub {
    /// Records that a node existed, and who could use it.
    pub(super) fn record_node(&self, cx: &Context, address: &Address, access: &mut Access) {
        let Some(node) = self.get(address) else {
            return;
        };

        let digest = node_digest(cx, address);
        access
            .facts
            .extend([digest, restrictive::access_to(digest, node)]);
        self.record_links(cx, address, None, access);
    }

    /// Records the affiliations and the subscriptions of one user with a node, or those of everybody.
    pub(super) fn record_links(
        &self,
        cx: &Context,
        address: &Address,
        only: Option<&BareJid>,
        access: &mut Access,
    ) {
        let Some(node) = self.get(address) else {
            return;
        };
        let digest = node_digest(cx, address);
        let is_selected = |jid: &BareJid| only.is_none_or(|only| only == jid);

        for (jid, role) in node.affiliations().filter(|(jid, _)| is_selected(jid)) {
            let link = digest.node_affiliation(Digest::user(jid), role);
            match role {
                Affiliation::Outcast => access.barriers.push(link),
                _ => access.facts.push(link),
            }
        }

        for ((jid, _), subscription) in node
            .subscriptions
            .iter()
            .filter(|((jid, _), _)| is_selected(jid))
        {
            access
                .facts
                .push(digest.node_subscription(Digest::user(jid), *subscription));
        }
    }

    pub(super) fn undelete(&mut self, host: &Host, new: &Undeletion) -> Output {
        let mut output = Output::default();
        for node in &new.nodes {
            // The account of a directory entry that has returned can have newer nodes.
            if self.get(&Address::new(host.clone(), &node.name)).is_none() {
                self.put_back(host, node, &mut output);
            }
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
