//! Creating, configuring and deleting nodes, and publishing and retracting items.

use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::{
    Actor, Address, Affiliation, Config, Configuration, Creation, Fault, Host, Item, Limits,
    NewItem, Node, NodeChange, OwnerRequest, PubSub, Publication, Retraction, Setting,
};
use crate::{Context, Exceeded, Output, Refusal, Table, TablePut, encoding};

impl PubSub {
    pub(super) fn find(&self, address: &Address) -> Result<Node, Fault> {
        let node = self.nodes.get(address).ok_or(Fault::NoNode)?;
        Ok(Node::clone(node))
    }

    /// Returns a copy of the node if the actor is an owner or an administrator.
    pub(super) fn find_as_owner(
        &self,
        cx: &Context,
        address: &Address,
        by: Option<&Actor>,
    ) -> Result<Node, Fault> {
        let node = self.find(address)?;
        match actor_affiliation(cx, address, &node, by) {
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
        let node = self.new_node(cx, &address, &by.user, &settings, &limits)?;
        self.put(&address, Some(node), [&by.user]);
        Ok(Output::default())
    }

    /// A new node, which is not stored yet.
    fn new_node(
        &self,
        cx: &Context,
        address: &Address,
        creator: &BareJid,
        settings: &[Setting],
        limits: &Limits,
    ) -> Result<Node, Refusal> {
        if self.usage(&address.host).nodes >= u64::from(limits.nodes) {
            return Err(Refusal::TooMany(Exceeded::PubSubNodes));
        }
        let mut node = Node::new(Config::default_for(address).with(settings), cx.at);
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
            Err(_) if is_own => self.new_node(cx, &address, &by.user, &options, &limits)?,
            found => found?,
        };
        if !node.may_publish(&by.user, actor_affiliation(cx, &address, &node, Some(&by))) {
            return Err(Fault::NotPublisher.into());
        }
        if !node.config.meets(&options) {
            return Err(Fault::PreconditionNotMet.into());
        }
        let item = check_item(&node.config, item, &limits)?;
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
        let affiliation = actor_affiliation(cx, &address, &node, by.as_ref());
        let may_retract_any = matches!(
            affiliation,
            Some(Affiliation::Owner | Affiliation::Publisher)
        );
        let is_own = |item: &Item| item.publisher.as_ref() == by.as_ref().map(|by| &by.user);
        if !node.config.persists {
            return Err(Fault::NotPersistent.into());
        }
        let mut touched = Vec::new();
        for id in &ids {
            match node.item(id) {
                // Others get the same error for a missing item, so that they cannot probe which
                // items exist.
                None if may_retract_any => return Err(Fault::NoItem.into()),
                Some(item)
                    if may_retract_any
                        || is_own(item) && affiliation != Some(Affiliation::Outcast) =>
                {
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
            output.push_node_event(&address, &node, NodeChange::Retracted(ids));
        }
        Ok(output)
    }

    pub(super) fn purge(&mut self, cx: &Context, request: OwnerRequest) -> Result<Output, Refusal> {
        let OwnerRequest { address, by } = request;
        let mut node = self.find_as_owner(cx, &address, by.as_ref())?;
        if !node.config.persists {
            return Err(Fault::NotPersistent.into());
        }
        let removed = std::mem::take(&mut node.items);
        let touched = removed.iter().filter_map(|item| item.publisher.as_ref());
        let mut output = Output::default();
        if let Some(node) = self.put(&address, Some(node), touched)
            && node.config.notifies
            && node.config.notifies_retract
        {
            output.push_node_event(&address, &node, NodeChange::Purged);
        }
        Ok(output)
    }

    pub(super) fn delete(
        &mut self,
        cx: &Context,
        request: OwnerRequest,
    ) -> Result<Output, Refusal> {
        let OwnerRequest { address, by } = request;
        self.find_as_owner(cx, &address, by.as_ref())?;
        let mut output = Output::default();
        self.remove_and_notify(&address, &mut output);
        Ok(output)
    }

    /// Removes a node and notifies its subscribers.
    pub(super) fn remove_and_notify(&mut self, address: &Address, output: &mut Output) {
        if let Some(node) = self.remove(address)
            && node.config.notifies_delete
        {
            output.push_node_event(address, &node, NodeChange::Deleted);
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
        let mut node = self.find_as_owner(cx, &address, by.as_ref())?;
        node.config = node.config.with(&settings);
        let max = match node.config.persists {
            true => node.config.max_items,
            false => 0,
        };
        let removed = node.trim(max);
        let touched = removed.iter().filter_map(|item| item.publisher.as_ref());
        let mut output = Output::default();
        if let Some(node) = self.put(&address, Some(node), touched)
            && node.config.notifies
            && node.config.notifies_config
        {
            output.push_node_event(&address, &node, NodeChange::Configured);
        }
        Ok(output)
    }
}

impl Node {
    /// Removes and returns the oldest items beyond `max`.
    pub(super) fn trim(&mut self, max: u32) -> Vec<Arc<Item>> {
        let max = usize::try_from(max).unwrap_or(usize::MAX);
        let excess = self.items.len().saturating_sub(max);
        self.items.drain(..excess).collect()
    }
}

/// The write that stores a payload on disk.
pub(super) fn payload_put(number: u64, payload: &Arc<str>) -> TablePut {
    TablePut {
        table: Table::Payloads,
        key: number,
        value: encoding::record(payload),
        index_keys: Vec::new(),
    }
}

/// The actor's affiliation with a node. An administrator counts as an owner.
pub(super) fn actor_affiliation(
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
fn check_item(
    config: &Config,
    item: Option<NewItem>,
    limits: &Limits,
) -> Result<Option<NewItem>, Fault> {
    let forbids_items = !config.persists && !config.includes_payloads;
    let Some(item) = item else {
        return match forbids_items {
            true => Ok(None),
            false => Err(Fault::ItemRequired),
        };
    };
    let max = limits.payload.min(config.max_payload);
    if forbids_items {
        return Err(Fault::ItemForbidden);
    }
    if item.payload.is_empty() && config.includes_payloads {
        return Err(Fault::PayloadRequired);
    }
    if item.payload.len() > usize::try_from(max).unwrap_or(usize::MAX) {
        return Err(Fault::PayloadTooBig);
    }
    Ok(Some(item))
}
