//! The content of a correction (XEP-0308), which replaces all payloads of a message and so has to repeat them.

use hearth_xml::{Element, ns};

use super::post::new_stanza;
use crate::chat::archive::{Content, Extras, XHTML_IM};

/// Message Markup (XEP-0394).
const MARKUP: &str = "urn:xmpp:markup:0";

/// A new stanza with this text and everything else that `old` has, except for the formatting of its text.
pub(super) fn with_text(old: &Content, text: &str) -> Element {
    let links = Extras {
        attachments: Extras::of(&old.0).attachments,
        ..Extras::default()
    };
    let headers = old
        .0
        .children()
        .filter(|child| child.is("subject", ns::CLIENT) || child.is("thread", ns::CLIENT));
    let old_text = old.bodies().next().map(Element::text).unwrap_or_default();
    let payloads = old
        .extensions()
        .filter(|child| ![XHTML_IM, MARKUP].contains(&child.namespace()))
        .filter(|child| !Extras::is_link(child))
        .map(|child| with_moved_range(child.clone(), &old_text, text));
    let children = links
        .to_elements(text)
        .into_iter()
        .chain(payloads)
        .chain(headers.cloned());
    let stanza = new_stanza(children).with_attr("type", old.0.attr("type").unwrap_or("normal"));
    match old.0.lang() {
        Some(language) => stanza.with_lang(language),
        None => stanza,
    }
}

/// Points a mention (XEP-0372) at the same words in the new text. If they are gone, it is about the whole message.
fn with_moved_range(mut element: Element, old: &str, new: &str) -> Element {
    let offset = |name| element.attr(name)?.parse::<usize>().ok();
    let range = offset("begin").zip(offset("end"));
    let Some((begin, end)) = range.filter(|_| matches!(element.name(), "reference" | "mention"))
    else {
        return element;
    };
    let words: String = old.chars().take(end).skip(begin).collect();
    if let Some((before, _)) = new.split_once(&words).filter(|_| !words.is_empty()) {
        let begin = before.chars().count();
        element.set_attr("begin", begin.to_string());
        element.set_attr("end", (begin + words.chars().count()).to_string());
    } else {
        element.remove_attr("begin");
        element.remove_attr("end");
    }
    element
}
