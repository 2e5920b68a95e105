//! Builders for `disco#info` results (XEP-0030), shared by the server and all its services.

use hearth_xml::{Element, ns};

pub(crate) fn identity(category: &str, kind: &str) -> Element {
    Element::new("identity", ns::DISCO_INFO)
        .with_attr("category", category)
        .with_attr("type", kind)
}

pub(crate) fn info(identities: impl IntoIterator<Item = Element>, features: &[&str]) -> Element {
    let feature = |name: &&str| Element::new("feature", ns::DISCO_INFO).with_attr("var", *name);
    Element::new("query", ns::DISCO_INFO)
        .with_children(identities)
        .with_children(features.iter().map(feature))
}
