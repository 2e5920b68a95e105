//! What the owner of the links does about the events of the log, and about what other nodes report.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Jid};
use hearth_base::telemetry::LogRateLimit;
use hearth_state::federation::{self, LinkId, Outbound};
use hearth_state::rooms::{Address, remote_serial};
use hearth_state::{Event, State};
use hearth_xml::{Element, StanzaText};

use super::federation::Federation;
use crate::entry_points::foreign::presence::{self, Audience};
use crate::foundations::delivery::outbox::{Item, Outgoing};
use crate::foundations::routing::parcels::Parcel;

/// The contacts at other servers, as of an index of the log.
struct RemoteContacts<'r> {
    pub federation: &'r Federation,
    pub state: &'r State,
    pub index: u64,
}

impl Audience for RemoteContacts<'_> {
    fn includes(&self, domain: &str) -> bool {
        domain != self.federation.service.domain().as_str()
    }

    fn send(&self, user: &BareJid, to: &Jid, stanza: &Element) {
        let item = Item::Stanza(Outgoing::new(StanzaText::addressed(stanza).into()));
        self.federation
            .router
            .send_from_event(self.state, self.index, user, to, item);
    }
}

impl Federation {
    /// Sends the presence that an event causes to other servers, and wakes the links that it concerns.
    pub(crate) fn notify_servers(
        &self,
        before: &State,
        state: &State,
        (index, event): (u64, &Event),
    ) {
        if !self.router.is_gateway {
            return;
        }

        let contacts = RemoteContacts {
            federation: self,
            state,
            index,
        };
        presence::on_event(&contacts, before, state, event);

        match event {
            Event::LinkQueued(link) => drop(
                self.router
                    .links
                    .with_link(link, |link| link.wanted.notify_one()),
            ),
            Event::LinkOverflowed(outbound) if self.router.links.is_owner() => {
                self.report_overflow(outbound)
            }
            // A connected link applies the new rules, and one that has failed ends its backoff.
            Event::FederationChanged => {
                for link in self.router.links.all() {
                    link.changed.notify_one();
                    link.peer_is_back.notify_one();
                }
            }
            Event::RosterChanged {
                owner,
                contact,
                previous,
            } if !previous.has_from() => {
                self.pubsub
                    .catch_up_remote_contact(&self.service.jid(owner), contact);
            }
            _ => {}
        }
    }

    /// Applies a change of the domain rules to the contacts and rooms that are connected.
    pub(crate) fn follow_domain_rules(
        self: &Arc<Self>,
        before: &State,
        state: &State,
        events: &[(u64, Event)],
    ) {
        let may_change_rules = |(_, event): &(u64, Event)| {
            matches!(event, Event::FederationChanged | Event::PropertyChanged(_))
        };
        if events.iter().any(may_change_rules) {
            super::recovery::follow_rules(self, before, state);
        }
    }

    /// Occupants who have missed a message are removed, so that they join again and fetch it.
    fn report_overflow(&self, outbound: &Outbound) {
        static LIMIT: LogRateLimit = LogRateLimit::new();
        if let Some(suppressed) = LIMIT.due() {
            tracing::warn!(domain = %outbound.link.remote, suppressed, "dropped a stanza, because the queue for its domain is full");
        }

        if let federation::Item::Groupchat { to, .. } = &outbound.item
            && let Some(room) = Address::of(&outbound.sender)
        {
            let occupants = to.iter().map(|jid| (room.clone(), remote_serial(jid)));
            self.evictions.add(occupants);
        }
    }

    /// Tells the owner of the links of a probe, or of the presence of a user's remote contact.
    pub(crate) fn report_remote_presence(
        self: &Arc<Self>,
        state: &State,
        (from, to): (&Jid, &Jid),
        stanza: &Element,
    ) {
        let user = to.bare.local_user(self.service.domain());
        let is_contact = user.is_some_and(|user| {
            state
                .rosters
                .contact(&user, &from.bare)
                .is_some_and(|one| one.subscription.has_to())
        });
        let is_probe = stanza.attr("type") == Some("probe");
        if is_probe || is_contact {
            self.tell_owner(state, Parcel::Presence(stanza.to_string()));
        }
    }

    pub(super) fn report_peer_connected(self: &Arc<Self>, domain: &Domain) {
        self.tell_owner(&self.service.local(), Parcel::PeerConnected(domain.clone()));
    }

    pub(super) fn report_peer_lost(self: &Arc<Self>, link: LinkId) {
        self.tell_owner(&self.service.local(), Parcel::PeerLost(link));
    }

    fn tell_owner(self: &Arc<Self>, state: &State, parcel: Parcel) {
        match state.link_owner() {
            Some(owner) if owner.node == self.service.own_node() => self.handle_parcel(parcel),
            Some(owner) => drop(self.router.send_parcel(owner.node, &parcel)),
            None => {}
        }
    }

    pub(crate) fn handle_parcel(self: &Arc<Self>, parcel: Parcel) {
        match parcel {
            Parcel::Outbound(link, stanza) => {
                let stanza = Arc::new(StanzaText::from_serialized(stanza));
                if let Err(error) = self.router.queue_routed(link, Arc::clone(&stanza)) {
                    self.router.return_routed(&stanza, &error);
                }
            }
            Parcel::Presence(stanza) => {
                if let Ok(stanza) = Element::stored(&stanza) {
                    self.follow_remote_presence(&stanza);
                }
            }
            Parcel::PeerConnected(domain) => self.retry_now(&domain),
            Parcel::PeerLost(link) => self.note_lost(link),
            Parcel::Response(id, response) => {
                self.router.complete_request(id, response.as_deref());
            }
        }
    }

    /// The owner answers probes, so that no answer overtakes newer presence.
    fn follow_remote_presence(&self, stanza: &Element) {
        let jid = |name| Jid::parse(stanza.attr(name)?).ok();
        let Some((from, to)) = jid("from").zip(jid("to")) else {
            return;
        };
        if stanza.attr("type") != Some("probe") {
            return self.pubsub.track_remote_interest(to.bare, from, stanza);
        }
        let state = self.service.local();
        let contacts = RemoteContacts {
            federation: self,
            state: &state,
            index: self.node.dispatched(),
        };
        presence::answer_probe(&contacts, &state, &to.bare, &from);
    }
}
