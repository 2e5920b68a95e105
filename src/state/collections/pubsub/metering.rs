//! Quota accounting for pubsub: nodes of the service, items, configurations, affiliations and
//! subscriptions.
//!
//! An item counts for its publisher. A node of the service is charged to its creator; one from an
//! import or an older store format counts for its first owner.

use hearth_base::jid::{BareJid, Localpart};

use super::{Address, Affiliation, Command, Host, Item, Node, PubSub, Revision};
use crate::changes::diff_maps;
use crate::quotas::{self, Charges, Part, Quota, RECORD_OVERHEAD, Tally, list_bytes, text_bytes};
use crate::{Context, Effect, Output, Refusal, State};

#[derive(Clone, Debug, Default)]
pub(super) struct Meter {
    pub(super) charges: Charges<Address>,
    /// Nodes of the service without a recorded payer, by the JID of their first owner.
    by_first_owner: Tally,
    /// The bytes of items, by the username of their publisher.
    items: Tally,
}

impl Meter {
    /// Updates the counters for a node that is added, changed or removed.
    pub(super) fn changed(&mut self, address: &Address, old: Option<&Node>, new: Option<&Node>) {
        self.count_items(&address.host, old, new);
        let has_same_owners = old.zip(new).is_some_and(|(old, new)| {
            let owns = |what: Option<&Affiliation>| what == Some(&Affiliation::Owner);
            let mut changed = diff_maps(&old.affiliations, &new.affiliations);
            changed.all(|(_, old, new)| owns(old) == owns(new))
        });
        if !has_same_owners {
            self.count_for_owner(address, old, 1, 0);
            self.count_for_owner(address, new, 0, 1);
        }
        let Some(new) = new else {
            return self.charges.move_object(address, None);
        };
        for (part, before, after) in old.into_iter().flat_map(|old| resized(old, new)) {
            if after < before {
                self.charges.shrink(address, part, after);
            }
        }
    }

    /// Items are appended and removed but keep their order, so one pass finds the differences.
    fn count_items(&mut self, host: &Host, old: Option<&Node>, new: Option<&Node>) {
        let mut new = new.map(Node::items).unwrap_or_default().iter().peekable();
        for item in old.map(Node::items).unwrap_or_default() {
            let is_same = |other: &Item| {
                (other.size, other.id.len(), &other.publisher)
                    == (item.size, item.id.len(), &item.publisher)
            };
            let is_kept = new.next_if(|other| other.number == item.number && is_same(other));
            if let (None, Some(publisher)) = (is_kept, publisher(host, item)) {
                self.items.update(publisher, item_cost(item), 0);
            }
        }
        for item in new {
            if let Some(publisher) = publisher(host, item) {
                self.items.update(publisher, 0, item_cost(item));
            }
        }
    }

    fn count_for_owner(&mut self, address: &Address, node: Option<&Node>, old: u64, new: u64) {
        if self.lacks_payer(address)
            && let Some(owner) = node.and_then(first_owner)
        {
            self.by_first_owner.update(owner, old, new);
        }
    }

    /// PEP nodes need no payer: `xmpp.pep.nodes.max` limits them for each account.
    fn lacks_payer(&self, address: &Address) -> bool {
        address.host == Host::Service && !self.charges.has_payer(address)
    }

    /// Records the first owner as the payer, so that it stays the same when the owners change.
    fn pin(&mut self, cx: &Context, address: &Address, node: &Node) {
        if self.lacks_payer(address) {
            self.count_for_owner(address, Some(node), 1, 0);
            let payer = first_owner(node).and_then(|owner| owner.local_user(&cx.domain));
            self.charges
                .charge(payer.as_ref(), address, Part::Object, 0);
        }
    }
}

fn first_owner(node: &Node) -> Option<&BareJid> {
    let mut affiliations = node.affiliations();
    affiliations.find_map(|(entity, what)| (what == Affiliation::Owner).then_some(entity))
}

/// The key under which an item is metered: the JID of its publisher, or else the name of its host.
fn publisher<'i>(host: &'i Host, item: &'i Item) -> Option<&'i str> {
    match (&item.publisher, host) {
        (Some(publisher), _) => Some(publisher),
        (None, Host::Account(name)) => Some(name),
        (None, Host::Service | Host::Room(_)) => None,
    }
}

fn item_cost(item: &Item) -> u64 {
    RECORD_OVERHEAD + item.id.len() as u64 + u64::from(item.size)
}

fn config_cost(node: &Node) -> u64 {
    node.config.texts.as_ref().map_or(0, |texts| {
        text_bytes([&*texts.title, &*texts.description, &*texts.payload_type])
            + list_bytes(&texts.groups)
    })
}

/// The parts whose cost differs between two versions of a node, with the old and the new cost.
fn resized<'n>(old: &'n Node, new: &'n Node) -> impl Iterator<Item = (Part, u64, u64)> + 'n {
    let affiliations = diff_maps(&old.affiliations, &new.affiliations).map(|(entity, old, new)| {
        let cost = RECORD_OVERHEAD + entity.len() as u64;
        let part = Part::Affiliation(entity.clone());
        (part, old.map_or(0, |_| cost), new.map_or(0, |_| cost))
    });
    let subscriptions = diff_maps(&old.subscriptions, &new.subscriptions);
    let subscriptions = subscriptions.map(|((entity, resource), old, new)| {
        let jid_parts = [entity.as_str(), resource.as_deref().unwrap_or_default()];
        let cost = RECORD_OVERHEAD + text_bytes(jid_parts);
        let part = Part::Subscription(entity.clone(), resource.clone());
        (part, old.map_or(0, |_| cost), new.map_or(0, |_| cost))
    });
    let config = (Part::Settings, config_cost(old), config_cost(new));
    let parts = affiliations.chain(subscriptions).chain([config]);
    parts.filter(|(_, old, new)| old != new)
}

impl Command {
    /// See [`quotas::payer`].
    pub(crate) fn payer(&self) -> Option<(&BareJid, &'static [Quota])> {
        use Quota::{MessageBytes, PubSubAffiliations, PubSubBytes, PubSubNodes};
        let quotas: &[Quota] = match self {
            Self::Create(_) => &[PubSubNodes, PubSubBytes],
            Self::Publish(_) | Self::Configure(_) => &[PubSubBytes],
            Self::Subscribe(_) => &[PubSubAffiliations, PubSubBytes, MessageBytes],
            Self::SetSubscriptions(_) | Self::SetAffiliations(_) => {
                &[PubSubAffiliations, PubSubBytes]
            }
            Self::Retract(_)
            | Self::Purge(_)
            | Self::Delete(_)
            | Self::Unsubscribe(_)
            | Self::Restore(_) => return None,
        };
        Some((&self.by()?.user, quotas))
    }
}

impl PubSub {
    pub(crate) fn quota_usage(&self, name: &Localpart, account: &BareJid, quota: Quota) -> u64 {
        let meter = &self.meter;
        let totals = meter.charges.totals(name);
        match quota {
            Quota::PubSubNodes => totals.objects + meter.by_first_owner.get(account),
            Quota::PubSubAffiliations => totals.affiliations,
            Quota::PubSubBytes => totals.bytes + meter.items.get(account) + meter.items.get(name),
            _ => 0,
        }
    }

    /// The usage of [`Quota::PubSubBytes`] that an account would have after a revision of its PEP
    /// nodes. A revision cannot be refused once it is in the log, so the proposer checks it.
    pub fn bytes_after(&self, cx: &Context, account: &Localpart, revision: &Revision) -> u64 {
        let mut copy = self.clone();
        copy.revise(cx, &Host::Account(account.clone()), revision, false);
        let jid = BareJid::new(Some(account), &cx.domain);
        copy.quota_usage(account, &jid, Quota::PubSubBytes)
    }

    /// Executes a command, and charges its user for what it stores.
    pub(super) fn execute_metered(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        let payer = command.payer().filter(|_| cx.rules().enforces_quotas());
        let payer = payer.and_then(|(user, _)| Some((user.local_user(&cx.domain)?, user.clone())));
        let Some((name, user)) = payer else {
            return self.dispatch(cx, command, state);
        };
        let address = command.address().clone();
        let old = self.get(&address).cloned();
        let usage = |pubsub: &Self, quota| pubsub.quota_usage(&name, &user, quota);
        cx.quotas.enforce(self, usage, |pubsub| {
            if let (Some(old), Command::SetAffiliations(_)) = (&old, &command) {
                pubsub.meter.pin(cx, &address, old);
            }
            let mut output = pubsub.dispatch(cx, command, state)?;
            pubsub.charge(cx, &name, &address, old.as_deref());
            quotas::charge_notifications(cx, state, &name, &mut output)?;
            Ok(output)
        })
    }

    /// Charges `payer` for a new node, or for the parts that have grown.
    fn charge(&mut self, cx: &Context, payer: &Localpart, address: &Address, old: Option<&Node>) {
        let (Some(new), meter) = (self.nodes.get(address), &mut self.meter) else {
            return;
        };
        let parts = match old {
            Some(old) => resized(old, new).collect(),
            None => {
                meter.pin(cx, address, new);
                vec![(Part::Settings, 0, config_cost(new))]
            }
        };
        for (part, before, after) in parts {
            if after > before {
                meter.charges.charge(Some(payer), address, part, after);
            }
        }
    }

    /// Follows a renamed or deleted account. Call it before the account's nodes move.
    pub(super) fn move_charges(&mut self, effect: &Effect) {
        self.meter.charges.follow(effect);
        let Effect::UserRenamed { from, to } = effect else {
            return;
        };
        let host = Host::Account(from.clone());
        let nodes: Vec<_> = self
            .after(&host, "")
            .map(|(node, _)| node.clone())
            .collect();
        for node in nodes {
            let [old, new] = [from, to].map(|name| Address::of_account(name, &node));
            self.meter.charges.move_object(&old, Some(&new));
        }
    }
}
