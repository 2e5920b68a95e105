//! vCard4 (XEP-0292) as a view of the same profile as vcard-temp (XEP-0054).
//!
//! The vcard-temp document holds every field that both formats can express, whoever wrote it. The PEP
//! item holds the document that a client published last, and exists only if one did. Readers get the
//! item merged with the vcard-temp fields, and the node's access model applies to both formats.

mod field;
mod legacy_formats;
mod merge;
mod write;

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_state::State;
use hearth_state::pubsub::config::{BOOKMARKS, PROFILE};
use hearth_state::pubsub::{AccessModel, Address, Config, Host, Item, Node, Setting};
use hearth_xml::{Element, ns};
pub(crate) use legacy_formats::start_migration;
pub use merge::to_legacy;
pub(crate) use write::prune_item;

use super::ProfileManager;
use crate::ServiceError;
use crate::chat::pubsub::Published;
use crate::chat::pubsub::access::admit;

/// The PEP node.
pub const NODE: &str = PROFILE;
/// The id of the item if no client has chosen one.
pub const ITEM_ID: &str = "current";
/// Like vcard-temp, the node is public until its owner restricts it.
pub const DEFAULT_ACCESS: Setting = Setting::Access(AccessModel::Open);

pub fn address(user: &Localpart) -> Address {
    Address::of_account(user, NODE)
}

/// The user whose profile this node shows, if it is such a node.
pub fn owner(address: &Address) -> Option<&Localpart> {
    match &address.host {
        Host::Account(user) if *address.node == *NODE => Some(user),
        _ => None,
    }
}

/// The stored node, or the default one.
pub fn node_or_default(state: &State, address: &Address) -> Node {
    let default = || {
        Node::new(
            Config::default_for(address).with(&[DEFAULT_ACCESS]),
            Timestamp(0),
        )
    };
    let stored = state.pubsub.get(address);
    stored.map_or_else(default, |node| Node::clone(node))
}

/// Any node as clients see it. A profile that exists only as vcard-temp gets a vCard4 node with a
/// placeholder item, whose number is 0. [`ProfileManager::shown_items`] provides the payload.
pub fn shown_node(state: &State, address: &Address) -> Option<Arc<Node>> {
    let stored = state.pubsub.get(address);
    let has_legacy = owner(address).is_some_and(|user| state.vcards.get(user).is_some());
    if !has_legacy || stored.is_some_and(|node| !node.items().is_empty()) {
        return stored.cloned();
    }
    let placeholder = Item {
        id: ITEM_ID.into(),
        number: 0,
        size: 0,
        at: Timestamp(0),
        publisher: None,
        session: 0,
        payload: None,
    };
    Some(Arc::new(
        node_or_default(state, address).with_item(placeholder),
    ))
}

/// Whether `requester` may read the vcard-temp fields of a user. Those from LDAP are not the user's to hide.
pub(crate) fn shows_legacy(
    state: &State,
    domain: &Domain,
    user: &Localpart,
    requester: &BareJid,
) -> bool {
    let address = address(user);
    let node = state.pubsub.get(&address);
    let node = node.filter(|_| !is_read_only(state, user));
    node.is_none_or(|node| admit(state, domain, (&address, node), requester).is_ok())
}

/// Whether the vcard-temp document comes from LDAP.
fn is_read_only(state: &State, user: &Localpart) -> bool {
    let entry = state.users.get(user).and_then(|user| user.entry.as_ref());
    entry.is_some_and(|entry| entry.has_vcard) && state.properties.has_directory()
}

/// A vcard-temp document. One that is missing or unreadable has no fields.
fn parse_legacy(text: Option<&str>) -> Element {
    let parsed = text.and_then(|text| Element::stored(text).ok());
    parsed.unwrap_or_else(merge::empty_legacy)
}

/// The payload of an item. Older releases accepted any element; such an item has no fields.
fn parse_item((_, payload): &Published) -> Element {
    let parsed = Element::stored(payload).ok();
    let parsed = parsed.filter(|root| root.is("vcard", ns::VCARD4));
    parsed.unwrap_or_else(merge::empty_vcard4)
}

impl ProfileManager {
    /// The vCard4 item that a user published last, as it is stored.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if the disk fails.
    pub(crate) async fn stored_vcard4(
        &self,
        state: &State,
        user: &Localpart,
    ) -> Result<Option<Published>, ServiceError> {
        let node = state.pubsub.get(&address(user));
        let item = node.and_then(|node| node.items().last());
        let items = item.into_iter().cloned().collect();
        Ok(self.pubsub.read_payloads(items).await?.pop())
    }

    /// The profile of a user as vCard4, if there is one.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if the disk fails.
    pub async fn vcard4(
        &self,
        state: &State,
        user: &Localpart,
    ) -> Result<Option<Element>, ServiceError> {
        let item = self.stored_vcard4(state, user).await?;
        let legacy = state.vcards.get(user).map(AsRef::as_ref);
        if item.is_none() && legacy.is_none() {
            return Ok(None);
        }
        let published = item.as_ref().map_or_else(merge::empty_vcard4, parse_item);
        let is_read_only = is_read_only(state, user);
        Ok(Some(merge::view(
            &parse_legacy(legacy),
            published,
            is_read_only,
        )))
    }

    /// Reads items of a [`shown_node`]. A vCard4 node has one payload: the current profile.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if the disk fails.
    pub async fn shown_items(
        &self,
        state: &State,
        address: &Address,
        mut items: Vec<Arc<Item>>,
    ) -> Result<Vec<Published>, ServiceError> {
        if let (Host::Account(user), BOOKMARKS) = (&address.host, &*address.node) {
            return self.bookmarks(state, user).read(items).await;
        }
        let Some(user) = owner(address) else {
            return self.pubsub.read_payloads(items).await;
        };
        let profile = self.vcard4(state, user).await?;
        let payload = profile.map(|profile| Arc::from(profile.to_string()));
        Ok(items.pop().zip(payload).into_iter().collect())
    }
}
