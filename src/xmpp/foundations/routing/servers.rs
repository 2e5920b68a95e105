//! The ways into a link to another server: from a client on any node, and from the events of the log.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid};
use hearth_service::domains::{Unroutable, check_link};
use hearth_state::State;
use hearth_state::federation::LinkId;
use hearth_xml::{Element, StanzaText};

use super::backlog::{Content, Pending};
use super::parcels::Parcel;
use super::router::Router;
use crate::foundations::delivery::outbox::Item;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

impl Router {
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
    pub(super) fn route_to_server(
        &self,
        state: &State,
        to: &Jid,
        stanza: &Element,
    ) -> Result<(), StanzaError> {
        let from = stanza.attr("from").and_then(|from| Jid::parse(from).ok());
        let from = from.ok_or(StanzaCondition::JidMalformed)?;
        self.send_on_link(state, LinkId::between(&from, to), stanza)
    }

    pub(crate) fn send_on_link(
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
        let pending = Pending::new(self.node.dispatched(), Content::Routed(stanza));
        let queued = self.links.with_link(&link, |link| {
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
        if !self.is_gateway {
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
            self.links.push_event(link, pending);
        }
    }
}
