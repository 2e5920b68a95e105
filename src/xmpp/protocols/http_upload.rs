//! Slot requests for HTTP file upload (XEP-0363).

use hearth_base::jid::BareJid;
use hearth_service::domains::{DomainOwner, upload_service};
use hearth_service::files::{SlotError, file_url, max_file_size};
use hearth_state::State;
use hearth_state::files::{FileRefusal, Owner};
use hearth_xml::Element;
use hearth_xml::forms::result_form;
use hearth_xml::ns;

use crate::foundations::disco_info::{identity, info};
use crate::foundations::iq::{IqResult, IqTarget, PublicRequest};
use crate::foundations::server::Server;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The service's name in service discovery.
pub(crate) const NAME: &str = "File Upload";

/// The JID of the upload service, if it is offered to clients.
pub(crate) fn file_service(server: &Server) -> Option<BareJid> {
    let state = server.service.local();
    server.service.files.base_url(&state)?;
    upload_service(&state, server.service.domain())
}

/// The service's features and its maximum file size.
pub(crate) fn service_info(state: &State) -> Element {
    let identity = identity("store", "file").with_attr("name", NAME);
    let features = [ns::DISCO_INFO, ns::DISCO_ITEMS, ns::PING, ns::UPLOAD];
    let largest = vec![max_file_size(state).to_string()];
    let form = result_form(ns::UPLOAD, [("max-file-size", "text-single", largest)]);
    info([identity], &features).with_child(form)
}

impl PublicRequest<'_> {
    pub(crate) fn slot(&self) -> IqResult {
        self.require_get()?;
        self.require_target(&[IqTarget::Upload])?;
        let (sender, request) = (self.sender, self.payload);
        let owner = match self.session {
            Some(session) => Owner::User(session.user.clone()),
            None if sender.owner_of(&sender.jid) == DomainOwner::Component => {
                Owner::Domain(sender.jid.bare.to_domain())
            }
            None => return Err(StanzaCondition::ServiceUnavailable.into()),
        };
        // COMPAT(openfire): Spark sends child elements in place of attributes.
        let is_legacy = request.attr("filename").is_none();
        let parameter = |name: &str| match is_legacy {
            true => Some(request.child(name, ns::UPLOAD)?.text().into_owned()),
            false => request.attr(name).map(str::to_owned),
        };
        let size = parameter("size").and_then(|size| size.parse().ok());
        let (Some(name), Some(size)) = (parameter("filename"), size) else {
            return Err(StanzaCondition::BadRequest.into());
        };
        let kind = parameter("content-type").filter(|kind| !kind.is_empty());
        let service = sender.service();
        let base = service.files.base_url(&service.local());
        let base = base.ok_or(StanzaCondition::ServiceUnavailable)?;
        let slot = service.files.new_slot(owner, &name, size, kind.as_deref());
        let (slot, token) = slot.map_err(|reason| slot_error(&reason, request))?;
        let url = file_url(&base, &slot.id, &slot.name);
        let header = Element::new("header", ns::UPLOAD)
            .with_attr("name", "Authorization")
            .with_text(format!("Bearer {token}"));
        // Such clients also ignore the headers of a slot. Others keep the token out of the URL, which
        // proxies may log.
        let put_url = match is_legacy {
            true => format!("{url}/{token}"),
            false => url.clone(),
        };
        let put = Element::new("put", ns::UPLOAD).with_attr("url", put_url);
        let get = Element::new("get", ns::UPLOAD).with_attr("url", url);
        let slot = Element::new("slot", ns::UPLOAD).with_child(put.with_child(header));
        Ok(Some(slot.with_child(get)))
    }
}

/// The stanza error for a rejected slot request, as XEP-0363 specifies it.
fn slot_error(reason: &SlotError, request: &Element) -> StanzaError {
    let error = match reason {
        SlotError::TooLarge(max_size) => {
            let max_size =
                Element::new("max-file-size", ns::UPLOAD).with_text(max_size.to_string());
            let detail = Element::new("file-too-large", ns::UPLOAD).with_child(max_size);
            StanzaError::new(StanzaCondition::NotAcceptable).with_detail(detail)
        }
        SlotError::Name | SlotError::Empty => StanzaCondition::NotAcceptable.into(),
        SlotError::Full(FileRefusal::DailyQuotaExceeded(_) | FileRefusal::Full, Some(until)) => {
            let retry = Element::new("retry", ns::UPLOAD).with_attr("stamp", until.to_stamp());
            StanzaError::new(StanzaCondition::ResourceConstraint).with_detail(retry)
        }
        SlotError::Full(..) => StanzaCondition::ResourceConstraint.into(),
        SlotError::Internal => StanzaCondition::InternalServerError.into(),
    };
    error
        .with_text(reason.to_string())
        .with_request(request.clone())
}
