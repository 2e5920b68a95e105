//! PubSub and PEP services: reading published items, and removing items and nodes.
//!
//! Nodes and items are in the state: see [`PubSub`](hearth_state::pubsub::PubSub). Only payloads are
//! on disk.

pub mod access;
mod limits;
pub mod names;
pub mod settings;

use std::sync::Arc;

pub use access::may_see_avatar;
use hearth_base::telemetry::trace;
use hearth_state::pubsub::{
    Address, Change, Command as PubSub, Host, Item, Node, OwnerRequest, Retraction,
};
use hearth_state::{Command, Reply, encoding};
use hearth_store::{Keyspace, TableReader};
pub(crate) use limits::limits;

use crate::common::backend::Request;
use crate::{AuditText, Backend, Caller, ServiceError};

/// An item and its payload, which is an element as canonical XML or empty.
pub type Published = (Arc<Item>, Arc<str>);

/// Changes PubSub and PEP nodes, and reads their payloads.
pub struct PubSubManager {
    backend: Arc<Backend>,
}

impl PubSubManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
        })
    }

    /// Executes a user's PubSub command. It is not audited.
    ///
    /// # Errors
    /// A [`Fault`](hearth_state::pubsub::Fault) or another refusal, or the cluster is unavailable.
    pub async fn execute(&self, command: PubSub) -> Result<Reply, ServiceError> {
        self.backend
            .execute_with_reply(Request::as_node(Command::PubSub(command)))
            .await
    }

    /// Reads the payloads of items. Items that were removed in the meantime are omitted.
    ///
    /// # Errors
    /// The disk fails, or a payload is damaged.
    pub async fn read_payloads(
        &self,
        items: Vec<Arc<Item>>,
    ) -> Result<Vec<Published>, ServiceError> {
        let in_memory = |item: &Arc<Item>| Some((Arc::clone(item), item.payload.clone()?));
        if let Some(found) = items.iter().map(in_memory).collect() {
            return Ok(found);
        }
        let table = Arc::clone(&self.backend.tables);
        let read = move || {
            let read = |item| read(table.as_ref(), item).transpose();
            items.into_iter().filter_map(read).collect()
        };
        let read = trace::spawn_blocking(read).await;
        read.map_err(ServiceError::internal)?
    }

    /// Removes a node with everything in it, as an administrator.
    ///
    /// # Errors
    /// [`Fault::NoNode`](hearth_state::pubsub::Fault::NoNode), or the cluster is unavailable.
    pub async fn remove_node(&self, caller: &Caller, address: Address) -> Result<(), ServiceError> {
        let text = about_host(
            AuditText::new(format!("removed {}", self.describe(&address))),
            &address.host,
        );
        let command = PubSub::Delete(OwnerRequest { address, by: None });
        self.backend
            .execute(Request::audited(caller, text, Command::PubSub(command)))
            .await
    }

    /// Removes items of a node, as an administrator. Subscribers are notified.
    ///
    /// # Errors
    /// [`Fault::NoNode`](hearth_state::pubsub::Fault::NoNode) or
    /// [`Fault::NoItem`](hearth_state::pubsub::Fault::NoItem), or the cluster is unavailable.
    pub async fn remove_items(
        &self,
        caller: &Caller,
        address: Address,
        ids: Vec<Arc<str>>,
    ) -> Result<(), ServiceError> {
        let summary = format!("removed items of {}", self.describe(&address));
        let text = AuditText::with_details(summary, [format!("items = {}", ids.join(", "))]);
        let text = about_host(text, &address.host);
        let command = PubSub::Retract(Retraction {
            address,
            by: None,
            ids,
            notifies: true,
        });
        self.backend
            .execute(Request::audited(caller, text, Command::PubSub(command)))
            .await
    }

    fn describe(&self, address: &Address) -> String {
        let node = &address.node;
        match &address.host {
            Host::Service => format!("the node {node} of the pubsub service"),
            Host::Account(name) => format!("the node {node} of {name}"),
            Host::Room(room) => format!("the vCard of the room {}", room.jid()),
        }
    }
}

fn about_host(text: AuditText, host: &Host) -> AuditText {
    match host {
        Host::Service => text,
        Host::Account(name) => text.about_user(name),
        Host::Room(room) => text.about_room(room),
    }
}

/// A change to an item, based on the item's current version.
pub(crate) fn item_change(
    node: Option<&Arc<Node>>,
    name: &str,
    id: &str,
    payload: Option<String>,
) -> Change {
    Change {
        node: name.into(),
        id: id.into(),
        expected: node.and_then(|node| Some(node.item(id)?.number)),
        payload: payload.map(Into::into),
    }
}

/// Reads the payload of an item. Returns `None` if it has been removed. Blocks on disk I/O.
///
/// # Errors
/// The disk fails, or the payload is damaged.
pub fn read(table: &dyn TableReader, item: Arc<Item>) -> Result<Option<Published>, ServiceError> {
    if let Some(payload) = item.payload.clone() {
        return Ok(Some((item, payload)));
    }
    let stored = table.get(Keyspace::Payloads, item.number);
    let Some(stored) = stored.map_err(ServiceError::unreadable)? else {
        return Ok(None);
    };
    let payload = encoding::decode(&stored).map_err(ServiceError::internal)?;
    Ok(Some((item, payload)))
}
