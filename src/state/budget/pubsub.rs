//! Cost estimates for changes to PubSub nodes: events times subscribers, and changes times items.
//!
//! Contacts who get a PEP event because their client asked for that kind are not counted: the publisher
//! does not choose them, and their connections load large payloads at their own pace.

use std::sync::Arc;

use hearth_base::jid::Localpart;

use super::Cost;
use super::messages::from_server;
use super::sizes::{ENVELOPE_BYTES, encoded_len, text_len};
use crate::State;
use crate::pubsub::{Address, Command, Host, Node, Revision};

/// The maximum number of owners that a subscription request is sent to.
const MAX_OWNERS_NOTIFIED: usize = 100;

pub(super) fn cost(command: &Command, size: usize, state: &State) -> Cost {
    let node = state.pubsub.get(command.address());
    let items = node.map_or(0, |node| node.items().len());
    let affiliations = node.map_or(0, |node| node.affiliation_count());
    // Each one is looked for among the publishers of all items.
    let per_entity = Cost::work(4 + items / 200);
    let search = Cost::work(affiliations / 50);
    match command {
        Command::Publish(new) => {
            let payload = new.item.as_ref().map_or(0, |item| item.payload.len());
            change(node, items, payload, state)
        }
        Command::Retract(retraction) => {
            let ids = retraction.ids.iter().map(|id| text_len(id) + 20);
            per_entity * retraction.ids.len() + change(node, items, ids.sum(), state)
        }
        Command::Configure(new) => {
            let config = node.map_or(0, |node| encoded_len(&node.config));
            change(node, items, config + encoded_len(&new.settings), state)
        }
        Command::Subscribe(request) => {
            let approval_request = from_server(ENVELOPE_BYTES + request.approval_request.len(), 1);
            search + approval_request * (1 + affiliations).min(MAX_OWNERS_NOTIFIED)
        }
        Command::SetSubscriptions(new) => (per_entity + Cost::work(4)) * new.changes.len(),
        Command::SetAffiliations(new) => search + per_entity * new.changes.len(),
        Command::Restore(new) => {
            // The subscribers get the newest item.
            let largest = new.items.iter().map(|item| item.payload.len()).max();
            let subscribers =
                node.map_or(0, |node| node.subscriber_count()) + new.subscriptions.len();
            let online = subscribers.min(state.sessions.len());
            Cost::bulk(size) + Cost::sent(ENVELOPE_BYTES + largest.unwrap_or(0), online)
        }
        // Removing must always be possible. The limits of a node bound what it costs.
        Command::Create(_) | Command::Purge(_) | Command::Delete(_) | Command::Unsubscribe(_) => {
            Cost::default()
        }
    }
}

/// Items that a legacy protocol changes: bookmarks in private storage, or the photo of a vCard.
pub(super) fn account_revision(user: &Localpart, new: &Revision, state: &State) -> Cost {
    revision(Host::Account(user.clone()), new, state)
}

pub(super) fn revision(host: Host, new: &Revision, state: &State) -> Cost {
    let changes = new.changes.iter().enumerate().map(|(before, one)| {
        let node = state.pubsub.get(&Address::new(host.clone(), &one.node));
        let items = node.map_or(0, |node| node.items().len()).max(before);
        let payload = one.payload.as_ref().map_or(0, |payload| payload.len());
        change(node, items, payload, state)
    });
    changes.sum()
}

/// One change of a node with this many items, and its event for all subscribers who can be online.
fn change(node: Option<&Arc<Node>>, items: usize, text: usize, state: &State) -> Cost {
    let subscribers = node.map_or(0, |node| node.subscriber_count());
    let online = subscribers.min(state.sessions.len());
    Cost::work(10 + items / 100 + subscribers / 4) + Cost::sent(ENVELOPE_BYTES + text, online)
}
