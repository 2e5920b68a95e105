//! Roster pushes and presence updates after a shared group changes.
//!
//! There can be many for each of thousands of clients, so they are computed lazily, as each client
//! reads.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use hearth_base::jid::{BareJid, Jid};
use hearth_service::Service;
use hearth_service::rosters::{contact, known};
use hearth_state::State;
use hearth_state::groups::{Difference, Reach, Regrouping, Viewer};
use hearth_xml::Element;

use super::contacts::appearance;
use crate::delivery::outbox::Outgoing;
use crate::roster::{self, PushId};
use crate::server::Server;
use crate::session::clients::Client;

impl Server {
    /// Notifies the local clients whose rosters or presence subscriptions a group change affects.
    pub fn tell_regrouping(&self, state: &State, regrouping: &Arc<Regrouping>, id: PushId) {
        for (session, client) in self.all_clients(state) {
            let Some(reach) = regrouping.reach(&session.jid.bare) else {
                continue;
            };
            let told = Told {
                service: Arc::clone(&self.service),
                regrouping: Arc::clone(regrouping),
                jid: session.jid.clone(),
                client: Arc::clone(&client),
            };
            let people = || -> Box<dyn Iterator<Item = BareJid> + Send> {
                match reach.clone() {
                    Reach::Few(people) => {
                        Box::new((0..people.len()).map(move |at| people[at].clone()))
                    }
                    Reach::Contacts(before) => {
                        Box::new(before.and(known(state, &session.jid.bare)))
                    }
                }
            };
            let seen = told.clone();
            let seen = people().filter(move |other| seen.difference(other).is_sight);
            let news = people().enumerate().flat_map(move |(at, other)| {
                let news = told.news(&other, format!("{id}-{at}"));
                news.into_iter().map(Outgoing::from)
            });
            client.outbox.push_all(Box::new(news));
            self.introduce(&client, &session.jid.bare, Box::new(seen));
        }
    }
}

/// Computes the effects of a group change for one client.
#[derive(Clone)]
struct Told {
    service: Arc<Service>,
    regrouping: Arc<Regrouping>,
    jid: Jid,
    client: Arc<Client>,
}

impl Told {
    fn difference(&self, other: &BareJid) -> Difference {
        let user = other.local_user(self.service.domain());
        let state = self.service.local();
        let viewer = Viewer {
            jid: other,
            is_user: user.is_some_and(|name| state.users.contains(&name)),
        };
        self.regrouping.difference(&self.jid.bare, viewer)
    }

    /// The roster push and presence updates for one other user, based on the current state.
    fn news(&self, other: &BareJid, id: String) -> Vec<Element> {
        let (state, own) = (self.service.local(), &self.jid.bare);
        let difference = self.difference(other);
        let mut news = Vec::new();
        if other == own || !difference.is_listed_anew {
            return news;
        }
        let is_known = difference.was_listed || contact(&state, own, other).is_some();
        if is_known && self.client.has_roster.load(Ordering::SeqCst) {
            news.push(roster::push(&state, own, other, id, None));
        }
        let session = state.sessions.get(&self.jid);
        let is_available = session.is_some_and(|session| session.presence.available);
        if difference.is_sight && is_available {
            news.extend(appearance(&state, &self.service, &self.jid, other));
        }
        news
    }
}
