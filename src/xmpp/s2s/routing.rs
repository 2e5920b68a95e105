//! The ways into a link: from a client on any node, and from the events of the log.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain, Jid};
use hearth_service::domains::{Unroutable, check_link};
use hearth_state::federation::{self, LinkId, Outbound};
use hearth_state::rooms::{Address, remote_serial};
use hearth_state::{Event, State};
use hearth_xml::{Element, StanzaText};

use super::backlog::{Content, Pending};
use crate::delivery::outbox::{Item, Outgoing};
use crate::delivery::parcels::Parcel;
use crate::foreign::presence::{self, Audience};
use crate::server::Server;
use crate::stanza_error::{StanzaCondition, StanzaError};

/// The contacts at other servers, as of an index of the log.
pub(super) struct RemoteContacts<'r> {
    pub server: &'r Server,
    pub state: &'r State,
    pub index: u64,
}

impl Audience for RemoteContacts<'_> {
    fn includes(&self, domain: &str) -> bool {
        domain != self.server.service.domain().as_str()
    }

    fn send(&self, user: &BareJid, to: &Jid, stanza: &Element) {
        let item = Item::Stanza(Outgoing::new(StanzaText::addressed(stanza).into()));
        self.server
            .send_from_event(self.state, self.index, user, to, item);
    }
}

impl Server {
    /// Checks that a local address may exchange IQs, or else any stanza, with a remote one.
    pub(crate) fn check_link(
        &self,
        state: &State,
        local: &Jid,
        remote: &Jid,
        is_iq: bool,
    ) -> Result<(), Unroutable> {
        check_link(
            state,
            self.service.domain(),
            &LinkId::between(local, remote),
            is_iq,
        )
    }

    /// Sends a fully addressed stanza to another server, bypassing the log.
    pub(crate) fn route_to_server(
        &self,
        state: &State,
        to: &Jid,
        stanza: &Element,
    ) -> Result<(), StanzaError> {
        let from = stanza.attr("from").and_then(|from| Jid::parse(from).ok());
        let from = from.ok_or(StanzaCondition::JidMalformed)?;
        self.send_on_link(state, LinkId::between(&from, to), stanza)
    }

    pub(super) fn send_on_link(
        &self,
        state: &State,
        link: LinkId,
        stanza: &Element,
    ) -> Result<(), StanzaError> {
        check_link(state, self.service.domain(), &link, stanza.name() == "iq")?;
        let stanza = StanzaText::addressed(stanza);
        match state.link_owner().map(|owner| owner.node) {
            Some(node) if node == self.service.own_node() => self.queue_routed(link, stanza.into()),
            Some(node)
                if self.send_parcel(node, &Parcel::Outbound(link, stanza.as_str().into())) =>
            {
                Ok(())
            }
            _ => Err(StanzaError::new(StanzaCondition::RemoteServerTimeout)
                .with_text("no gateway node is reachable")),
        }
    }

    /// Queues a stanza on the node that owns the links.
    pub(crate) fn queue_routed(
        &self,
        link: LinkId,
        stanza: Arc<StanzaText>,
    ) -> Result<(), StanzaError> {
        let pending = Pending::new(self.dispatched(), Content::Routed(stanza));
        let queued = self.federation.with_link(&link, |link| {
            link.wanted.notify_one();
            link.backlog().push(pending)
        });
        match queued {
            Some(true) => Ok(()),
            _ => Err(StanzaCondition::ResourceConstraint.into()),
        }
    }

    /// Sends what the event at `index` has caused, if its recipient is at an allowed server.
    pub(crate) fn send_from_event(
        &self,
        state: &State,
        index: u64,
        from: &BareJid,
        to: &Jid,
        item: Item,
    ) {
        if !self.is_gateway() {
            return;
        }
        let link = LinkId {
            remote: to.bare.to_domain(),
            local: from.to_domain(),
        };
        if check_link(state, self.service.domain(), &link, false).is_ok() {
            let pending = Pending::new(
                index,
                Content::Event {
                    source: from.clone(),
                    to: to.clone(),
                    item,
                },
            );
            self.federation.push_event(link, pending);
        }
    }

    pub(crate) fn notify_servers(
        &self,
        before: &State,
        state: &State,
        (index, event): (u64, &Event),
    ) {
        if !self.is_gateway() {
            return;
        }
        let contacts = RemoteContacts {
            server: self,
            state,
            index,
        };
        presence::on_event(&contacts, before, state, event);
        match event {
            Event::LinkQueued(link) => drop(
                self.federation
                    .with_link(link, |link| link.wanted.notify_one()),
            ),
            Event::LinkOverflowed(outbound) if self.federation.is_owner() => {
                self.report_overflow(outbound)
            }
            Event::FederationChanged => {
                for link in self.federation.links() {
                    link.changed.notify_one();
                    link.peer_is_back.notify_one();
                }
            }
            Event::RosterChanged {
                owner,
                contact,
                previous,
            } if !previous.has_from() => {
                self.catch_up_remote_contact(&self.service.jid(owner), contact);
            }
            _ => {}
        }
    }

    /// Applies a change of the domain rules to the contacts and rooms that are connected.
    pub(crate) fn follow_domain_rules(
        &self,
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
        static LIMIT: hearth_base::telemetry::LogRateLimit =
            hearth_base::telemetry::LogRateLimit::new();
        if let Some(suppressed) = LIMIT.due() {
            tracing::warn!(domain = %outbound.link.remote, suppressed, "dropped a stanza, because the queue for its domain is full");
        }
        if let (federation::Item::Groupchat { to, .. }, Some(room)) =
            (&outbound.item, Address::of(&outbound.sender))
        {
            let occupants = to.iter().map(|jid| (room.clone(), remote_serial(jid)));
            self.federation.evictions.add(occupants);
        }
    }

    /// Tells the owner of the links of a probe, or of the presence of a user's remote contact.
    pub(crate) fn report_remote_presence(
        &self,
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

    pub(super) fn report_peer_connected(&self, domain: &Domain) {
        self.tell_owner(&self.service.local(), Parcel::PeerConnected(domain.clone()));
    }

    pub(super) fn report_peer_lost(&self, link: LinkId) {
        self.tell_owner(&self.service.local(), Parcel::PeerLost(link));
    }

    fn tell_owner(&self, state: &State, parcel: Parcel) {
        match (state.link_owner(), self.federation.server()) {
            (Some(owner), Some(server)) if owner.node == self.service.own_node() => {
                server.handle_parcel(parcel)
            }
            (Some(owner), _) => drop(self.send_parcel(owner.node, &parcel)),
            (None, _) => {}
        }
    }

    /// The owner answers probes, so that no answer overtakes newer presence.
    pub(crate) fn follow_remote_presence(self: &Arc<Self>, stanza: &Element) {
        let jid = |name| Jid::parse(stanza.attr(name)?).ok();
        let Some((from, to)) = jid("from").zip(jid("to")) else {
            return;
        };
        if stanza.attr("type") != Some("probe") {
            return self.track_remote_interest(to.bare, from, stanza);
        }
        let state = self.service.local();
        let contacts = RemoteContacts {
            server: self,
            state: &state,
            index: self.dispatched(),
        };
        presence::answer_probe(&contacts, &state, &to.bare, &from);
    }
}
