//! External service discovery (XEP-0215): the STUN/TURN servers for calls.

use hearth_base::clock::Timestamp;
use hearth_service::stun_turn::{IceServer, TurnCredentials, login, relays};
use hearth_xml::Element;
use hearth_xml::ns;

use crate::foundations::iq::{IqRequest, IqResult, IqTarget};
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

impl IqRequest<'_> {
    /// Lists all servers, or those of one type, with credentials where they are required.
    pub(crate) fn relays(&self) -> IqResult {
        let kind = self.payload.attr("type");
        let wanted = |relay: &IceServer| kind.is_none_or(|kind| relay.kind == kind);
        let services = self.services(wanted)?;
        let response = Element::new("services", ns::EXTDISCO).with_optional_attr("type", kind);
        Ok(Some(response.with_children(services)))
    }

    /// Returns credentials for one server. A server that requires none is listed without them.
    pub(crate) fn relay_login(&self) -> IqResult {
        let requested = self.payload.child("service", ns::EXTDISCO);
        let requested = requested.ok_or(StanzaCondition::BadRequest)?;
        let (Some(host), Some(kind)) = (requested.attr("host"), requested.attr("type")) else {
            return Err(StanzaCondition::BadRequest.into());
        };
        let port = requested.attr("port");
        let services = self.services(|relay| {
            let is_port = port.is_none_or(|port| relay.port.to_string() == port);
            relay.host == host && relay.kind == kind && is_port
        })?;
        if services.is_empty() {
            return Err(StanzaCondition::ItemNotFound.into());
        }
        let response = Element::new("credentials", ns::EXTDISCO);
        Ok(Some(response.with_children(services)))
    }

    fn services(&self, wanted: impl Fn(&IceServer) -> bool) -> Result<Vec<Element>, StanzaError> {
        self.require_get()?;
        self.require_target(&[IqTarget::Server, IqTarget::Account])?;
        let state = self.session.service().local();
        let all = relays(&state);
        if all.is_empty() {
            return Err(StanzaCondition::ServiceUnavailable.into());
        }
        let login = login(&state, &self.session.user, Timestamp::now());
        let service = |relay: &IceServer| {
            let login = login.as_ref().filter(|_| relay.needs_credentials);
            element(relay, login)
        };
        let wanted = all.iter().filter(|relay| wanted(relay));
        Ok(wanted.map(service).collect())
    }
}

fn element(relay: &IceServer, login: Option<&TurnCredentials>) -> Element {
    let service = Element::new("service", ns::EXTDISCO)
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
