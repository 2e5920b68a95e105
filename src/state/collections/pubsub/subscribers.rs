//! Changes to the subscriptions and affiliations of PubSub nodes.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid, Localpart};

use super::publish::actor_affiliation;
use super::{
    Address, Affiliation, AffiliationChanges, Fault, Host, Node, NodeChange, PubSub, Subscription,
    SubscriptionChanges, SubscriptionRequest, Unsubscription,
};
use crate::cleanups::Slice;
use crate::messages::{Handling, Message};
use crate::undeletions::{Digest, Tombstone};
use crate::{Context, Effect, Exceeded, Output, Refusal, Reply};

/// The maximum number of owners that are asked to approve a subscription.
const MAX_APPROVERS: usize = 100;
/// The maximum size of an approval request, in bytes.
pub(crate) const MAX_APPROVAL_REQUEST_BYTES: usize = 8192;
/// From format 3 on, the maximum number of affiliations that XMPP clients can give one node.
pub(crate) const AFFILIATIONS_MAX: usize = 10_000;
/// The same limit for administrators.
pub(crate) const ADMIN_AFFILIATIONS_MAX: usize = 100_000;
/// How many users of other servers can subscribe themselves to one node. They have no quota.
pub(crate) const REMOTE_SUBSCRIBERS_MAX: usize = 100;

impl PubSub {
    pub(super) fn subscribe(
        &mut self,
        cx: &Context,
        request: SubscriptionRequest,
    ) -> Result<Output, Refusal> {
        let SubscriptionRequest {
            address,
            by,
            jid,
            has_roster_access,
            approval_request,
            limits,
        } = request;
        let mut node = self.find(&address)?;
        if jid.bare != by.user {
            return Err(Fault::NotPrivileged.into());
        }
        let affiliation = actor_affiliation(cx, &address, &node, Some(&by));
        let subscription = match node.check_access(&by.user, affiliation, || has_roster_access) {
            Ok(()) => Subscription::Subscribed,
            Err(Fault::SubscribersOnly) => Subscription::Pending,
            Err(fault) => return Err(fault.into()),
        };
        match node.subscription(&jid) {
            Some(Subscription::Subscribed) => return Ok(Output::default()),
            Some(Subscription::Pending) => return Err(Fault::Pending.into()),
            None => {}
        }
        if !node.config.has_subscribers {
            return Err(Fault::NoSubscriptions.into());
        }
        node.check_subscriber_limit(&limits)?;
        let is_remote = |jid: &Jid| jid.domain() != cx.domain.as_str();
        let remote = |node: &Node| {
            node.subscriptions()
                .filter(|(one, _)| is_remote(one))
                .count()
        };
        if is_remote(&jid) && remote(&node) >= REMOTE_SUBSCRIBERS_MAX {
            return Err(Refusal::TooMany(Exceeded::RemoteSubscribers));
        }
        let mut output = match subscription {
            Subscription::Pending => request_approval(cx, &address, &node, &approval_request)?,
            Subscription::Subscribed => Output::default(),
        };
        node.set_subscription(&jid, Some(subscription));
        let change = (jid, Some(subscription), true);
        self.commit(&address, node, [change], &mut output);
        Ok(output)
    }

    pub(super) fn unsubscribe(&mut self, request: Unsubscription) -> Result<Output, Refusal> {
        let Unsubscription { address, by, jid } = request;
        let mut node = self.find(&address)?;
        if jid.bare != by.user {
            return Err(Fault::NotPrivileged.into());
        }
        if node.subscription(&jid).is_none() {
            return Err(Fault::NotSubscribed.into());
        }
        node.set_subscription(&jid, None);
        let mut output = Output::default();
        self.commit(&address, node, [(jid, None, true)], &mut output);
        Ok(output)
    }

    pub(super) fn set_subscriptions(
        &mut self,
        cx: &Context,
        new: SubscriptionChanges,
    ) -> Result<Output, Refusal> {
        let SubscriptionChanges {
            address,
            by,
            changes,
            limits,
        } = new;
        let mut node = self.find_as_owner(cx, &address, by.as_ref())?;
        let mut changed = Vec::new();
        for (jid, subscription) in changes {
            let old = node.subscription(&jid);
            if old == subscription {
                continue;
            }
            if old.is_none() {
                node.check_subscriber_limit(&limits)?;
            }
            node.set_subscription(&jid, subscription);
            changed.push((jid, subscription, false));
        }
        let mut output = Output::default();
        self.commit(&address, node, changed, &mut output);
        Ok(output)
    }

    pub(super) fn set_affiliations(
        &mut self,
        cx: &Context,
        new: AffiliationChanges,
    ) -> Result<Output, Refusal> {
        let AffiliationChanges {
            address,
            by,
            changes,
        } = new;
        let mut node = self.find_as_owner(cx, &address, by.as_ref())?;
        let (mut refused, mut changed, mut touched) = (Vec::new(), Vec::new(), Vec::new());
        let before = node.affiliation_count();
        let is_owner = |what| usize::from(what == Some(Affiliation::Owner));
        let mut owners: usize = node
            .affiliations()
            .map(|(_, what)| is_owner(Some(what)))
            .sum();
        for (entity, affiliation) in changes {
            let old = node.affiliations.get(&entity).copied();
            let owners_after = owners - is_owner(old) + is_owner(affiliation);
            let is_orphaned = address.host == Host::Service && owners_after == 0;
            if is_orphaned || address.host.is_account_of(&entity, &cx.domain) {
                refused.push(Some(Fault::LastOwner.into()));
                continue;
            }
            node.set_affiliation(&entity, affiliation);
            owners = owners_after;
            refused.push(None);
            changed.extend(node.reconcile_subscriptions(&entity, affiliation));
            touched.push(entity);
        }
        let (max, exceeded) = match by {
            Some(_) => (AFFILIATIONS_MAX, Exceeded::PubSubAffiliations),
            None => (ADMIN_AFFILIATIONS_MAX, Exceeded::PubSubAdminAffiliations),
        };
        if cx.rules().limits_pubsub_affiliations() && node.affiliation_count() > max.max(before) {
            return Err(Refusal::TooMany(exceeded));
        }
        let mut output = Output {
            reply: Some(Reply::Each(refused)),
            ..Output::default()
        };
        self.put(&address, Some(node.clone()), &touched);
        self.commit(&address, node, changed, &mut output);
        Ok(output)
    }

    /// Stores a node whose subscriptions have changed, and emits an event for each change.
    fn commit(
        &mut self,
        address: &Address,
        node: Node,
        changes: impl IntoIterator<Item = (Jid, Option<Subscription>, bool)>,
        output: &mut Output,
    ) {
        let changes: Vec<_> = changes.into_iter().collect();
        let touched = changes.iter().map(|(jid, ..)| &jid.bare);
        let Some(node) = self.put(address, Some(node), touched) else {
            return;
        };
        for (jid, subscription, by_subscriber) in changes {
            let change = NodeChange::Subscription {
                jid,
                subscription,
                by_subscriber,
            };
            output.push_node_event(address, &node, change);
        }
    }

    /// Removes the nodes of a deleted account and all references to it, one slice at a time.
    pub(super) fn remove_account(
        &mut self,
        cx: &Context,
        name: &Localpart,
        jid: &BareJid,
    ) -> Output {
        let mut slice = Slice::new(cx);
        let mut ended = Tombstone::default();

        let own = self.all_of(&Host::Account(name.clone()));
        for address in slice.take(own, |address| self.weight(address)) {
            self.record_node(cx, &address, &mut ended.access);
            self.remove(&address);
        }

        let referring = self.referring(jid, &mut slice);
        for address in &referring {
            self.record_links(cx, address, Some(jid), &mut ended.access);
        }

        let mut output = self.replace_references(referring, jid, None);
        output
            .effects
            .extend(ended.into_effect(cx, Digest::user(jid)));
        slice.finish(name, output)
    }

    /// The nodes that refer to a user, as far as the slice reaches.
    fn referring(&self, jid: &BareJid, slice: &mut Slice) -> Vec<Address> {
        slice.take(self.by_jid.get(jid).cloned(), |address| {
            self.weight(address)
        })
    }

    /// The cost of removing a node, in references of a [`Slice`].
    fn weight(&self, address: &Address) -> usize {
        let size = |node: &Arc<Node>| {
            node.affiliation_count() + node.subscriber_count() + node.items().len()
        };
        self.get(address).map_or(0, size) / 10
    }

    /// Removes the nodes of a deleted account or room.
    pub(super) fn clear(&mut self, host: &Host) {
        for address in self.all_of(host) {
            self.remove(&address);
        }
    }

    pub(super) fn rename(
        &mut self,
        (from, old): (&Localpart, &BareJid),
        (to, new): (&Localpart, &BareJid),
    ) -> Output {
        for address in self.all_of(&Host::Account(from.clone())) {
            if let Some(node) = self.remove(&address) {
                let moved = Address {
                    host: Host::Account(to.clone()),
                    node: address.node,
                };
                self.put(&moved, Some(Node::clone(&node)), node.referenced_jids());
            }
        }
        let referring = self.referring(old, &mut Slice::unlimited());
        self.replace_references(referring, old, Some(new))
    }

    fn all_of(&self, host: &Host) -> Vec<Address> {
        let nodes = self.after(host, "").map(|(node, _)| Address {
            host: host.clone(),
            node: Arc::clone(node),
        });
        nodes.collect()
    }

    /// Renames or removes the references to a user. A node of the service is deleted with its last
    /// owner.
    fn replace_references(
        &mut self,
        referring: Vec<Address>,
        from: &BareJid,
        to: Option<&BareJid>,
    ) -> Output {
        let mut output = Output::default();
        for address in referring {
            let Ok(mut node) = self.find(&address) else {
                continue;
            };
            node.rename(from, to);
            let is_orphaned = address.host == Host::Service && !node.has_owner();
            self.put(&address, Some(node), to.into_iter().chain([from]));
            if is_orphaned {
                self.remove_and_notify(&address, &mut output);
            }
        }
        output
    }
}

impl Node {
    fn check_subscriber_limit(&self, limits: &super::Limits) -> Result<(), Fault> {
        let max = usize::try_from(limits.subscribers).unwrap_or(usize::MAX);
        match self.subscriber_count() < max {
            true => Ok(()),
            false => Err(Fault::TooManySubscribers),
        }
    }

    fn set_subscription(&mut self, jid: &Jid, subscription: Option<Subscription>) {
        let subscriber = (jid.bare.clone(), jid.resource.clone());
        match subscription {
            Some(subscription) => drop(self.subscriptions.insert(subscriber, subscription)),
            None => drop(self.subscriptions.remove(&subscriber)),
        }
    }

    fn set_affiliation(&mut self, entity: &BareJid, affiliation: Option<Affiliation>) {
        match affiliation {
            Some(affiliation) => drop(self.affiliations.insert(entity.clone(), affiliation)),
            None => drop(self.affiliations.remove(entity)),
        }
    }

    /// Updates an entity's subscriptions to match its new affiliation (XEP-0060 §8.7.4).
    fn reconcile_subscriptions(
        &mut self,
        entity: &BareJid,
        affiliation: Option<Affiliation>,
    ) -> Vec<(Jid, Option<Subscription>, bool)> {
        let subscription = match affiliation {
            None => return Vec::new(),
            Some(Affiliation::Outcast | Affiliation::PublishOnly) => None,
            Some(_) => Some(Subscription::Subscribed),
        };
        let own = self.subscriptions_of(entity);
        let others = own.filter(|(_, how)| Some(*how) != subscription);
        let others: Vec<_> = others.map(|(jid, _)| (jid, subscription, false)).collect();
        for (jid, ..) in &others {
            self.set_subscription(jid, subscription);
        }
        others
    }
}

/// Asks the owners to approve a subscription. Offline owners get the request as an offline message.
fn request_approval(
    cx: &Context,
    address: &Address,
    node: &Node,
    approval_request: &Arc<str>,
) -> Result<Output, Refusal> {
    if approval_request.len() > MAX_APPROVAL_REQUEST_BYTES {
        return Err(Refusal::TooMany(Exceeded::MessageBytes));
    }
    let Some(from) = address.host.jid(&cx.domain) else {
        return Ok(Output::default());
    };
    let owners = node
        .affiliations()
        .filter(|(_, what)| *what == Affiliation::Owner);
    let owners = owners.map(|(entity, _)| entity.clone());
    let account = Some(&from)
        .filter(|_| address.host != Host::Service)
        .cloned();
    let local_owners = account.into_iter().chain(owners);
    let local_owners = local_owners.filter(|owner| owner.local_user(&cx.domain).is_some());
    let message = |owner: BareJid| Message {
        from: from.clone().into(),
        to: owner.into(),
        stanza: Arc::clone(approval_request),
        handling: Handling {
            is_transient: true,
            ..Handling::default()
        },
    };
    let messages = local_owners.take(MAX_APPROVERS).map(message).map(Arc::new);
    Ok(Output {
        effects: messages.map(Effect::MessageOffered).collect(),
        ..Output::default()
    })
}
