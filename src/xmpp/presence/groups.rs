//! Roster pushes and presence updates after a shared group changes.
//!
//! There can be many for each of thousands of clients, so they are computed lazily, as each client
//! reads.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use hearth_base::jid::{BareJid, Jid};
use hearth_service::Service;
use hearth_service::rosters::{candidates, contact};
use hearth_state::State;
use hearth_state::groups::{AffectedContacts, ContactDiff, SharedGroupChange, Viewer};
use hearth_xml::Element;

use super::broadcaster::Broadcaster;
use super::broadcaster::visible_presence;
use crate::delivery::PushId;
use crate::delivery::outbox::Outgoing;
use crate::roster;
use crate::session::clients::Client;

impl Broadcaster {
    /// Notifies the local clients whose rosters or presence subscriptions a group change affects.
    pub(crate) fn notify_group_change(
        &self,
        state: &State,
        regrouping: &Arc<SharedGroupChange>,
        id: PushId,
    ) {
        for (session, client) in self.router.all_clients(state) {
            let Some(reach) = regrouping.affected_contacts(&session.jid.bare) else {
                continue;
            };
            let view = GroupChangeView {
                service: Arc::clone(&self.service),
                regrouping: Arc::clone(regrouping),
                jid: session.jid.clone(),
                client: Arc::clone(&client),
            };
            let affected = || -> Box<dyn Iterator<Item = BareJid> + Send> {
                match reach.clone() {
                    AffectedContacts::Only(affected) => {
                        Box::new((0..affected.len()).map(move |at| affected[at].clone()))
                    }
                    AffectedContacts::WholeRoster(before) => Box::new(before.merge(candidates(
                        state,
                        self.service.domain(),
                        &session.jid.bare,
                    ))),
                }
            };
            let seen = view.clone();
            let seen = affected().filter(move |other| seen.difference(other).visibility_changed);
            let updates = affected().enumerate().flat_map(move |(at, other)| {
                let updates = view.updates(&other, format!("{id}-{at}"));
                updates.into_iter().map(Outgoing::from)
            });
            client.outbox.push_all(Box::new(updates));
            self.pubsub
                .send_last_items(&client, &session.jid.bare, Box::new(seen));
        }
    }
}

/// Computes the effects of a group change for one client.
#[derive(Clone)]
struct GroupChangeView {
    service: Arc<Service>,
    regrouping: Arc<SharedGroupChange>,
    jid: Jid,
    client: Arc<Client>,
}

impl GroupChangeView {
    fn difference(&self, other: &BareJid) -> ContactDiff {
        let user = other.local_user(self.service.domain());
        let state = self.service.local();
        let viewer = Viewer {
            jid: other,
            is_user: user.is_some_and(|name| state.users.contains(&name)),
        };
        self.regrouping.contact_diff(&self.jid.bare, viewer)
    }

    /// The roster push and presence updates for one other user, based on the current state.
    fn updates(&self, other: &BareJid, id: String) -> Vec<Element> {
        let (state, own) = (self.service.local(), &self.jid.bare);
        let difference = self.difference(other);
        let mut updates = Vec::new();
        if other == own || !difference.item_changed {
            return updates;
        }
        let is_known =
            difference.was_listed || contact(&state, self.service.domain(), own, other).is_some();
        if is_known && self.client.has_roster.load(Ordering::SeqCst) {
            updates.push(roster::push(
                &state,
                self.service.domain(),
                own,
                other,
                id,
                None,
            ));
        }
        let session = state.sessions.get(&self.jid);
        let is_available = session.is_some_and(|session| session.presence.available);
        if difference.visibility_changed && is_available {
            updates.extend(visible_presence(&state, &self.jid, other));
        }
        updates
    }
}
