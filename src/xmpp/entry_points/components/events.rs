//! Tells the components on this node of committed changes: new messages, presence and subscriptions.

use hearth_base::jid::{BareJid, Jid};
use hearth_state::{Event, State};
use hearth_xml::Element;

use crate::entry_points::foreign::presence::{self, Audience};
use crate::foundations::routing::components::Link;
use crate::foundations::routing::router::Router;
use crate::protocols::message::{error_reply, refusal_error};
use crate::protocols::presence::subscriptions;

impl Audience for Link {
    fn includes(&self, domain: &str) -> bool {
        domain == self.domain.as_str()
    }

    fn send(&self, _: &BareJid, _: &Jid, stanza: &Element) {
        Self::send(self, stanza);
    }
}

pub(crate) fn notify_components(router: &Router, before: &State, state: &State, event: &Event) {
    for link in router.components.all() {
        let owns = |jid: &BareJid| link.includes(jid.domain());
        match event {
            Event::ComponentChanged(domain) if *domain == link.domain => link.changed.notify_one(),
            Event::ComponentMessageRefused { message, refusal } if owns(&message.from.bare) => {
                error_reply(message, &refusal_error(refusal)).inspect(|reply| link.send(reply));
            }
            Event::SubscriptionSent {
                from,
                to,
                stanza,
                children,
            } if owns(to) => {
                link.push(subscriptions::write(from, to, *stanza, children.as_deref()).stanza);
            }
            Event::SessionEnded { session, .. } => {
                let component = state.components.get(&link.domain);
                if component.is_some_and(|one| one.directed.of(session.serial).is_some()) {
                    link.add_departed([session.serial]);
                }
            }
            _ => {}
        }
        presence::on_event(&*link, before, state, event);
    }
}
