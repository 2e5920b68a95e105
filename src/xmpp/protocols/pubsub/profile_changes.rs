//! Notifies the subscribers of a vCard4 node (XEP-0292) of changes to the vcard-temp document.

use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_service::profiles::vcard4::{self, ITEM_ID, NODE};
use hearth_state::pubsub::{NodeChange, NodeEvent};
use hearth_state::{Event, State};
use hearth_xml::{Element, ns};

use super::dispatch::deliver;
use super::interests::InterestedClient;
use super::notifications::{ItemNotification, Notification, message};
use super::notifier::Notifier;
use crate::foundations::catch_up::{Change, Topic};
use crate::foundations::delivery::PushId;
use crate::foundations::delivery::outbox::{Item, Outgoing};

impl Notifier {
    /// Notifies the subscribers of a vCard4 node that its owner's vcard-temp document has changed.
    /// `later` holds the subsequent events of the batch.
    pub(crate) fn notify_vcard_change(
        &self,
        state: &State,
        user: &Localpart,
        id: PushId,
        later: &[(u64, Event)],
    ) {
        let address = vcard4::address(user);
        let same_entry = later.iter().take_while(|(index, _)| *index == id.index);
        let mut same_entry = same_entry.map(|(_, event)| event).peekable();
        let is_photo =
            matches!(same_entry.peek(), Some(Event::AvatarChanged(owner)) if owner == user);
        // A change to the stored item has its own notification.
        let is_notified = same_entry
            .any(|event| matches!(event, Event::PubSub(other) if other.address == address));
        if is_photo || is_notified || !state.users.contains(user) {
            return;
        }
        let node = vcard4::shown_node(state, &address);
        let node = node.unwrap_or_else(|| vcard4::node_or_default(state, &address).into());
        if !node.config.notifies {
            return;
        }
        let notice = NodeEvent {
            address,
            node,
            change: NodeChange::Published(None),
        };
        let audience = self.audience_with(state, &notice, InterestedClient::wants);
        let clients = audience.into_values().map(|(client, _)| client);
        let NodeEvent { address, node, .. } = notice.clone();
        let from = self.service.jid(user);
        if let Some(item) = node.items().last().cloned() {
            let update =
                self.router
                    .journal
                    .update(state, Topic::Items(address.clone()), Change::Modified);
            let notification = Notification::Item(Arc::new(ItemNotification {
                address,
                node,
                item,
                id: id.to_string(),
                publisher: None,
                is_delayed: false,
            }));
            self.notify_remote(state, &notice, id, || {
                Item::Notification(notification.clone())
            });
            return clients.for_each(|client| {
                deliver(
                    &client,
                    &from,
                    Some(&update),
                    Item::Notification(notification.clone()),
                )
            });
        }
        let retract = Element::new("retract", ns::PUBSUB_EVENT).with_attr("id", ITEM_ID);
        let items = Element::new("items", ns::PUBSUB_EVENT).with_attr("node", NODE);
        let event = message(&from, node.config.is_headline, items.with_child(retract));
        let outgoing = Outgoing::from(event.with_attr("id", id.to_string()));
        self.notify_remote(state, &notice, id, || Item::Stanza(outgoing.clone()));
        clients.for_each(|client| deliver(&client, &from, None, outgoing.clone().into()));
    }
}
