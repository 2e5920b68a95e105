//! Replies to stanzas: same name, same id, addresses swapped (RFC 6120 §8.1, §8.2.3).

use super::element::Element;

/// An empty result for an IQ request.
pub fn result(request: &Element) -> Element {
    reply(request, "result")
}

pub fn reply(stanza: &Element, kind: &'static str) -> Element {
    let (name, namespace) = (stanza.name.clone(), stanza.namespace.clone());
    Element {
        name,
        namespace,
        attributes: Vec::new(),
        nodes: Vec::new(),
    }
    .with_attr("type", kind)
    .with_optional_attr("id", stanza.attr("id"))
    .with_optional_attr("from", stanza.attr("to"))
    .with_optional_attr("to", stanza.attr("from"))
}
