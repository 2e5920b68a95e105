//! Builds the stanzas that a client is due from the current state.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;

use hearth_base::jid::{BareJid, Jid};
use hearth_service::rosters::contact;
use hearth_service::rosters::visibility::Colleagues;
use hearth_state::{State, sessions};

use super::Topic;
use super::position::Unseen;
use crate::foundations::delivery::outbox::{Amount, Item, Outgoing};
use crate::foundations::delivery::stanzas::unavailable;
use crate::foundations::session::Session;
use crate::foundations::session::progress::InFlight;
use crate::protocols::muc::current::CurrentOccupants;
use crate::protocols::pubsub::notifications::{Notification, due, items_since};
use crate::protocols::roster;

impl Session {
    /// Moves the queued items to the backlog, with this much of what the client has not seen.
    pub(crate) fn fill_backlog(&self, progress: &mut InFlight, amount: Amount) {
        let taken = self.client.outbox.take(amount, || self.service().local());
        progress.backlog.push_back(taken.before);
        if let Some((state, unseen, limit)) = taken.unseen
            && let Some(own) = state
                .sessions
                .get(&self.jid)
                .filter(|one| one.serial == self.serial)
        {
            let difference = Difference {
                session: self,
                state: &state,
                own,
                colleagues: Colleagues::of(&state, &self.jid.bare),
                pushes: &mut progress.roster_pushes,
                items: VecDeque::new(),
            };
            progress.backlog.push_back(difference.build(unseen, limit));
        }
        progress.backlog.push_back(taken.after);
    }
}

struct Difference<'s> {
    session: &'s Session,
    state: &'s State,
    own: &'s sessions::Session,
    colleagues: Colleagues,
    pushes: &'s mut u64,
    items: VecDeque<Item>,
}

impl Difference<'_> {
    fn build(mut self, unseen: Unseen, limit: usize) -> VecDeque<Item> {
        let (state, domain) = (self.state, self.session.service().domain());
        let mut occupants = CurrentOccupants::new(state, self.own.serial);
        for (entry, may_know) in &unseen.entries {
            match entry.topic() {
                Some(Topic::RosterItem(jid)) => self.roster_item(jid, *may_know),
                Some(Topic::Presence(jid)) => self.presence(jid, *may_know),
                Some(Topic::Occupant(key)) => {
                    let presence = occupants.presence(key, *may_know);
                    presence.into_iter().for_each(|one| self.push(one));
                }
                Some(Topic::Items(node)) => {
                    self.notify(items_since(
                        state,
                        domain,
                        node,
                        &self.own.jid.bare,
                        unseen.first_item,
                    ));
                }
                Some(Topic::LastItems(contact)) => self.last_items(contact),
                Some(Topic::SharedBookmark(room)) => {
                    self.notify([Notification::SharedBookmark(room.clone())])
                }
                Some(Topic::BookmarkList) => self.notify([Notification::BookmarkList]),
                None => {}
            }
        }
        let Some(mut contacts) = unseen.contacts else {
            return self.items;
        };
        while self.items.len() < limit {
            let Some(contact) = contacts.next() else {
                return self.items;
            };
            for session in state.sessions.of_jid(&contact) {
                if self.sees(session) {
                    self.push(self.session.server.presence.cache.get(state, session));
                }
            }
        }
        self.session.client.outbox.send_presence_of(contacts);
        self.items
    }

    fn roster_item(&mut self, jid: &BareJid, may_know: bool) {
        if !self.session.client.has_roster.load(Ordering::SeqCst) {
            return;
        }
        let item = contact(
            self.state,
            self.session.service().domain(),
            &self.own.jid.bare,
            jid,
        );
        if may_know || item.is_some() {
            *self.pushes += 1;
            let id = format!("{}.{}", self.state.index, self.pushes);
            self.push(roster::push(jid, item.as_ref(), id, None));
        }
    }

    fn presence(&mut self, jid: &Jid, may_know: bool) {
        let state = self.state;
        let is_named = |one: &sessions::Session| jid.resource.is_none() || one.jid == *jid;
        match state
            .sessions
            .of_jid(&jid.bare)
            .find(|one| is_named(one) && self.sees(one))
        {
            Some(session) => self.push(self.session.server.presence.cache.get(state, session)),
            None if may_know && self.own.presence.available && *jid != self.own.jid => {
                self.push(unavailable(jid))
            }
            None => {}
        }
    }

    fn sees(&self, other: &sessions::Session) -> bool {
        self.own.presence.available
            && other.presence.available
            && other.serial != self.own.serial
            && self
                .colleagues
                .may_see(self.state, &other.jid.bare, self.own, other)
    }

    fn last_items(&mut self, contact: &BareJid) {
        let (own, server) = (&self.own.jid.bare, &self.session.server);
        let interest = server
            .pubsub
            .interests
            .lock()
            .full_interest(own, self.own.stream);
        if let Some(interest) = interest {
            self.notify(due(
                &server.service,
                own,
                interest,
                Box::new(std::iter::once(contact.clone())),
            ));
        }
    }

    fn push(&mut self, stanza: impl Into<Outgoing>) {
        self.items.push_back(Item::Stanza(stanza.into()));
    }

    fn notify(&mut self, all: impl IntoIterator<Item = Notification>) {
        self.items.extend(all.into_iter().map(Item::Notification));
    }
}
