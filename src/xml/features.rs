//! Stream features (RFC 6120 §4.3.2): one list for each negotiation step. No feature is advertised
//! early, so a client cannot take steps out of order.

use super::element::Element;
use crate::ns;

fn features(offered: impl IntoIterator<Item = Element>) -> Element {
    Element::new("features", ns::STREAMS).with_children(offered)
}

/// Before TLS: mandatory STARTTLS and nothing else.
pub fn before_tls() -> Element {
    let required = Element::new("required", ns::TLS);
    features([Element::new("starttls", ns::TLS).with_child(required)])
}

/// Before authentication: the SASL mechanisms, strongest first, and the channel binding types
/// (XEP-0440).
pub fn before_login(
    mechanisms: impl IntoIterator<Item = &'static str>,
    bindings: impl IntoIterator<Item = &'static str>,
) -> Element {
    let element = |name| Element::new("mechanism", ns::SASL).with_text(name);
    let mechanisms = mechanisms.into_iter().map(element);
    let mechanisms = Element::new("mechanisms", ns::SASL).with_children(mechanisms);
    let element =
        |kind| Element::new("channel-binding", ns::CHANNEL_BINDING).with_attr("type", kind);
    let bindings: Vec<Element> = bindings.into_iter().map(element).collect();
    let bindings = (!bindings.is_empty())
        .then(|| Element::new("sasl-channel-binding", ns::CHANNEL_BINDING).with_children(bindings));
    features([mechanisms]).with_children(bindings)
}

/// After authentication: resource binding, the legacy session feature for old clients, and `extra`.
pub fn after_login(extra: impl IntoIterator<Item = Element>) -> Element {
    let optional = Element::new("optional", ns::SESSION);
    let session = Element::new("session", ns::SESSION).with_child(optional);
    features([Element::new("bind", ns::BIND), session]).with_children(extra)
}

/// For a client that bound its resource during authentication: only `extra`.
pub fn after_binding(extra: impl IntoIterator<Item = Element>) -> Element {
    features(extra)
}
