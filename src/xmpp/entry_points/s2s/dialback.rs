//! Server dialback (XEP-0220). The keys derive from one that the nodes share (XEP-0185), so any node can verify
//! those of any other.

use data_encoding::HEXLOWER;
use hearth_base::jid::Domain;
use hearth_base::secrets::ScramHash;
use hearth_base::xml::{EscapeContext, escaped};
use hearth_service::Service;
use hearth_state::State;
use hearth_state::federation::LinkId;
use hearth_xml::{Element, ns};
use subtle::ConstantTimeEq;

use crate::foundations::connection::channel::Channel;

/// Whether the rule for a domain accepts a peer without a valid certificate.
pub(super) fn is_allowed(state: &State, remote: &Domain) -> bool {
    let rule = state.federation.rule_for(remote);
    rule.is_some_and(|rule| rule.dialback)
}

/// The key with which we authenticate the stream with this id.
pub(super) fn key(service: &Service, link: &LinkId, stream_id: &str) -> String {
    let state = service.local();
    derive(service.external_keys().signing_key(&state), link, stream_id)
}

fn derive(shared: &str, link: &LinkId, stream_id: &str) -> String {
    let secret = ScramHash::Sha256.hmac(shared.as_bytes(), b"dialback");
    let text = format!("{} {} {stream_id}", link.remote, link.local);
    HEXLOWER.encode(&ScramHash::Sha256.hmac(&secret, text.as_bytes()))
}

pub(super) fn is_own_key(
    service: &Service,
    link: &LinkId,
    stream_id: &str,
    presented: &str,
) -> bool {
    let state = service.local();
    let mut shared_keys = service.external_keys().verifying_keys(&state);
    shared_keys.any(|shared| {
        let expected = derive(shared, link, stream_id);
        bool::from(expected.as_bytes().ct_eq(presented.trim().as_bytes()))
    })
}

/// The link that a received dialback element is about.
pub(super) fn link_of(element: &Element) -> Option<LinkId> {
    let domain = |name| Domain::parse(element.attr(name)?).ok();
    Some(LinkId {
        remote: domain("from")?,
        local: domain("to")?,
    })
}

/// Whether an element answers our `result` or `verify` request about a link, and if so positively.
pub(super) fn verdict(element: &Element, name: &str, link: &LinkId) -> Option<bool> {
    let is_answer = element.is(name, ns::DIALBACK) && link_of(element).as_ref() == Some(link);
    element
        .attr("type")
        .filter(|_| is_answer)
        .map(|kind| kind == "valid")
}

/// A request with its key, or the answer to one.
pub(super) enum Content<'c> {
    Key(&'c str),
    Verdict(bool),
}

/// Sends `<db:result/>`, or `<db:verify/>` if it is about the stream with this id. Some servers insist on
/// the prefix.
pub(super) fn put(
    channel: &mut Channel,
    (from, to): (&str, &str),
    stream_id: Option<&str>,
    content: &Content,
) {
    let attribute =
        |name, value: &str| format!(" {name}='{}'", escaped(value, EscapeContext::Attribute));
    let name = stream_id.map_or("db:result", |_| "db:verify");
    let id = stream_id.map(|id| attribute("id", id)).unwrap_or_default();
    let from = attribute("from", from);
    let to = attribute("to", to);

    let rest = match content {
        Content::Key(key) => format!(">{}</{name}>", escaped(key, EscapeContext::Text)),
        Content::Verdict(true) => " type='valid'/>".into(),
        Content::Verdict(false) => " type='invalid'/>".into(),
    };
    channel.put_with(|_, text| text.push_str(&format!("<{name}{from}{to}{id}{rest}")));
}
