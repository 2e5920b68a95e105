//! Creating, configuring and deleting nodes, and publishing and retracting items.

use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::{
    Actor, Address, Affiliation, Config, Configuration, Creation, Fault, Host, Item, Limits,
    NewItem, News, Node, Order, PubSub, Publication, Retraction, Setting,
};
use crate::{Context, Ledger, LedgerPut, Output, Refusal, encoding};

impl PubSub {
    pub(super) fn find(&self, address: &Address) -> Result<Node, Fault> {
        let node = self.nodes.get(address).ok_or(Fault::NoNode)?;
        Ok(Node::clone(node))
    }

    /// Returns a copy of the node if the actor is an owner or an administrator.
    pub(super) fn owned(
        &self,
        cx: &Context,
        address: &Address,
        by: Option<&Actor>,
    ) -> Result<Node, Fault> {
        let node = self.find(address)?;
        match rank(cx, address, &node, by) {
            Some(Affiliation::Owner) => Ok(node),
            _ => Err(Fault::NotPrivileged),
        }
    }

    pub(super) fn create(&mut self, cx: &Context, new: Creation) -> Result<Output, Refusal> {
        let Creation {
            address,
            by,
            settings,
            limits,
        } = new;
        if self.nodes.contains_key(&address) {
            return Err(Fault::NodeExists.into());
        }
        let node = self.begin(cx, &address, &by.user, &settings, &limits)?;
        self.put(&address, Some(node), [&by.user]);
        Ok(Output::default())
    }

    /// A new node, which is not stored yet.
    fn begin(
        &self,
        cx: &Context,
        address: &Address,
        creator: &BareJid,
        settings: &[Setting],
        limits: &Limits,
    ) -> Result<Node, Refusal> {
        if self.usage(&address.host).nodes >= u64::from(limits.nodes) {
            return Err(Refusal::TooMany("nodes".into()));
        }
        let mut node = Node::new(Config::of(address).with(settings), cx.at);
        if address.host == Host::Service {
            node.affiliations
                .insert(creator.clone(), Affiliation::Owner);
        } else if !address.host.is_account_of(creator, &cx.domain) {
            return Err(Fault::NotPrivileged.into());
        }
        Ok(node)
    }

    pub(super) fn publish(&mut self, cx: &Context, new: Publication) -> Result<Output, Refusal> {
        let Publication {
            address,
            by,
            item,
            options,
            limits,
        } = new;
        let is_own = address.host.is_account_of(&by.user, &cx.domain);
        let node = match self.find(&address) {
            Err(_) if is_own => self.begin(cx, &address, &by.user, &options, &limits)?,
            found => found?,
        };
        if !node.may_publish(&by.user, rank(cx, &address, &node, Some(&by))) {
            return Err(Fault::NotPublisher.into());
        }
        if !node.config.meets(&options) {
            return Err(Fault::PreconditionNotMet.into());
        }
        let item = check(&node.config, item, &limits)?;
        let mut draft = self.draft(address, node);
        match item {
            Some(item) => {
                let publisher = (!is_own).then_some(&by.user);
                draft.add(cx, item, (publisher, by.session), &limits)?;
            }
            None => draft.notify(),
        }
        let mut output = Output::default();
        self.store_draft(draft, &mut output);
        Ok(output)
    }

    pub(super) fn retract(
        &mut self,
        cx: &Context,
        Retraction {
            address,
            by,
            ids,
            notifies,
        }: Retraction,
    ) -> Result<Output, Refusal> {
        let mut node = self.find(&address)?;
        let rank = rank(cx, &address, &node, by.as_ref());
        let may_all = matches!(rank, Some(Affiliation::Owner | Affiliation::Publisher));
        let is_own = |item: &Item| item.publisher.as_ref() == by.as_ref().map(|by| &by.user);
        if !node.config.persists {
            return Err(Fault::NotPersistent.into());
        }
        let mut touched = Vec::new();
        for id in &ids {
            match node.item(id) {
                // Others get the same error for a missing item, so that they cannot probe which
                // items exist.
                None if may_all => return Err(Fault::NoItem.into()),
                Some(item) if may_all || is_own(item) && rank != Some(Affiliation::Outcast) => {
                    touched.extend(item.publisher.clone());
                }
                _ => return Err(Fault::NotPrivileged.into()),
            }
        }
        node.items.retain(|item| !ids.contains(&item.id));
        let mut output = Output::default();
        if let Some(node) = self.put(&address, Some(node), &touched)
            && node.config.notifies
            && (notifies || node.config.notifies_retract)
        {
            output.tell(&address, &node, News::Retracted(ids));
        }
        Ok(output)
    }

    pub(super) fn purge(&mut self, cx: &Context, order: Order) -> Result<Output, Refusal> {
        let Order { address, by } = order;
        let mut node = self.owned(cx, &address, by.as_ref())?;
        if !node.config.persists {
            return Err(Fault::NotPersistent.into());
        }
        let gone = std::mem::take(&mut node.items);
        let touched = gone.iter().filter_map(|item| item.publisher.as_ref());
        let mut output = Output::default();
        if let Some(node) = self.put(&address, Some(node), touched)
            && node.config.notifies
            && node.config.notifies_retract
        {
            output.tell(&address, &node, News::Purged);
        }
        Ok(output)
    }

    pub(super) fn delete(&mut self, cx: &Context, order: Order) -> Result<Output, Refusal> {
        let Order { address, by } = order;
        self.owned(cx, &address, by.as_ref())?;
        let mut output = Output::default();
        self.end(&address, &mut output);
        Ok(output)
    }

    /// Removes a node and notifies its subscribers.
    pub(super) fn end(&mut self, address: &Address, output: &mut Output) {
        if let Some(node) = self.remove(address)
            && node.config.notifies_delete
        {
            output.tell(address, &node, News::Deleted);
        }
    }

    pub(super) fn configure(
        &mut self,
        cx: &Context,
        new: Configuration,
    ) -> Result<Output, Refusal> {
        let Configuration {
            address,
            by,
            settings,
        } = new;
        let mut node = self.owned(cx, &address, by.as_ref())?;
        node.config = node.config.with(&settings);
        let most = match node.config.persists {
            true => node.config.max_items,
            false => 0,
        };
        let gone = node.trim(most);
        let touched = gone.iter().filter_map(|item| item.publisher.as_ref());
        let mut output = Output::default();
        if let Some(node) = self.put(&address, Some(node), touched)
            && node.config.notifies
            && node.config.notifies_config
        {
            output.tell(&address, &node, News::Configured);
        }
        Ok(output)
    }
}

impl Node {
    /// Removes and returns the oldest items beyond `max`.
    pub(super) fn trim(&mut self, most: u32) -> Vec<Arc<Item>> {
        let most = usize::try_from(most).unwrap_or(usize::MAX);
        let beyond = self.items.len().saturating_sub(most);
        self.items.drain(..beyond).collect()
    }
}

/// The write that stores a payload on disk.
pub(super) fn stored(number: u64, payload: &Arc<str>) -> LedgerPut {
    LedgerPut {
        ledger: Ledger::Payloads,
        key: number,
        value: encoding::record(payload),
        marks: Vec::new(),
    }
}

/// The actor's affiliation with a node. An administrator counts as an owner.
pub(super) fn rank(
    cx: &Context,
    address: &Address,
    node: &Node,
    by: Option<&Actor>,
) -> Option<Affiliation> {
    match by {
        Some(by) => node.affiliation(&address.host, &by.user, &cx.domain),
        None => Some(Affiliation::Owner),
    }
}

/// Checks that a node accepts an item (XEP-0060 §4.3, §7.1.3).
fn check(
    config: &Config,
    item: Option<NewItem>,
    limits: &Limits,
) -> Result<Option<NewItem>, Fault> {
    let wants_none = !config.persists && !config.includes_payloads;
    let Some(item) = item else {
        return match wants_none {
            true => Ok(None),
            false => Err(Fault::ItemRequired),
        };
    };
    let most = limits.payload.min(config.max_payload);
    if wants_none {
        return Err(Fault::ItemForbidden);
    }
    if item.payload.is_empty() && config.includes_payloads {
        return Err(Fault::PayloadRequired);
    }
    if item.payload.len() > usize::try_from(most).unwrap_or(usize::MAX) {
        return Err(Fault::PayloadTooBig);
    }
    Ok(Some(item))
}
