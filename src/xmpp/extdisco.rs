//! External service discovery (XEP-0215): the STUN/TURN servers for calls.

use hearth_base::clock::Timestamp;
use hearth_service::stun_turn::{Login, Relay, login, relays};
use hearth_xml::Element;
use hearth_xml::ns;

use super::iq::{Answer, Request, To};
use crate::stanza_error::{StanzaCondition, StanzaError};

impl Request<'_> {
    /// Lists all servers, or those of one type, with credentials where they are required.
    pub fn relays(&self) -> Answer {
        let kind = self.payload.attr("type");
        let wanted = |relay: &Relay| kind.is_none_or(|kind| relay.kind == kind);
        let services = self.services(wanted)?;
        let answer = Element::new("services", ns::RELAYS).with_optional_attr("type", kind);
        Ok(Some(answer.with_children(services)))
    }

    /// Returns credentials for one server. A server that requires none is listed without them.
    pub fn relay_login(&self) -> Answer {
        let asked = self.payload.child("service", ns::RELAYS);
        let asked = asked.ok_or(StanzaCondition::BadRequest)?;
        let (Some(host), Some(kind)) = (asked.attr("host"), asked.attr("type")) else {
            return Err(StanzaCondition::BadRequest.into());
        };
        let port = asked.attr("port");
        let services = self.services(|relay| {
            let is_port = port.is_none_or(|port| relay.port.to_string() == port);
            relay.host == host && relay.kind == kind && is_port
        })?;
        if services.is_empty() {
            return Err(StanzaCondition::ItemNotFound.into());
        }
        let answer = Element::new("credentials", ns::RELAYS);
        Ok(Some(answer.with_children(services)))
    }

    fn services(&self, wanted: impl Fn(&Relay) -> bool) -> Result<Vec<Element>, StanzaError> {
        self.only_get()?;
        self.only_to(&[To::Server, To::Account])?;
        let state = self.session.service().local();
        let all = relays(&state);
        if all.is_empty() {
            return Err(StanzaCondition::ServiceUnavailable.into());
        }
        let login = login(&state, &self.session.user, Timestamp::now());
        let service = |relay: &Relay| {
            let login = login.as_ref().filter(|_| relay.needs_login);
            element(relay, login)
        };
        let wanted = all.iter().filter(|relay| wanted(relay));
        Ok(wanted.map(service).collect())
    }
}

fn element(relay: &Relay, login: Option<&Login>) -> Element {
    let service = Element::new("service", ns::RELAYS)
        .with_attr("type", relay.kind)
        .with_attr("host", relay.host.clone())
        .with_attr("port", relay.port.to_string())
        .with_attr("transport", relay.transport);
    let Some(login) = login else {
        return service;
    };
    service
        .with_attr("restricted", "true")
        .with_attr("username", login.username.clone())
        .with_attr("password", login.password.clone())
        .with_attr("expires", login.expires.to_stamp())
}
