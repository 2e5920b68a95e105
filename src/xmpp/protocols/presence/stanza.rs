//! Converts between presence stanzas (RFC 6121 §4.7) and the presence stored in the state.

use std::sync::Arc;

use hearth_state::State;
use hearth_state::sessions::{Presence, Session, Show};
use hearth_xml::ns;
use hearth_xml::{Element, Limits};

use crate::foundations::stanza_error::StanzaCondition;

/// Parses the client's own presence. `None` for an error stanza.
pub(crate) fn read(stanza: &Element) -> Result<Option<Presence>, StanzaCondition> {
    let text = |name| stanza.child(name, ns::CLIENT).map(Element::text);
    let is_available = match stanza.attr("type") {
        None => true,
        Some("unavailable") => false,
        Some("error") => return Ok(None),
        Some(_) => return Err(StanzaCondition::BadRequest),
    };
    let priority = match text("priority") {
        Some(priority) => {
            let priority = priority.trim().parse::<i8>();
            priority.map_err(|_| StanzaCondition::BadRequest)?
        }
        None => 0,
    };
    let is_status = |child: &&Element| child.is("status", ns::CLIENT);
    let statuses: Vec<_> = stanza.children().filter(is_status).collect();
    // The API exposes one status. Several statuses, or one with a language, are also stored
    // verbatim.
    let is_plain = statuses.len() < 2 && statuses.iter().all(|one| one.lang().is_none());
    let is_kept = |child: &&Element| !is_known(child) || is_status(child) && !is_plain;
    Ok(Some(Presence {
        available: is_available,
        show: text("show").map_or(Show::Online, |show| self::show(&show)),
        status: text("status")
            .filter(|text| !text.is_empty())
            .map(Into::into),
        priority,
        children: serialize_children(stanza.children().filter(is_kept)),
    }))
}

/// A session's presence as others see it: everything that the client sent, and the user's avatar
/// hash.
pub(crate) fn write(state: &State, session: &Session) -> Element {
    let mut presence = as_sent(session);
    let avatar = state.vcards.photo(session.username());
    if let Some(avatar) = avatar.filter(|_| session.presence.available) {
        add_avatar(&mut presence, avatar);
    }
    presence
}

/// Adds the avatar hash, unless the client opts out with an empty `<photo/>`.
pub(crate) fn add_avatar(presence: &mut Element, hash: &str) {
    let x = presence.child("x", ns::VCARD_UPDATE);
    let photo = x.and_then(|x| x.child("photo", ns::VCARD_UPDATE));
    if photo.is_some_and(|photo| photo.text().trim().is_empty()) {
        return;
    }
    presence.retain_children(|child| !child.is("x", ns::VCARD_UPDATE));
    let photo = Element::new("photo", ns::VCARD_UPDATE).with_text(hash);
    presence.push(Element::new("x", ns::VCARD_UPDATE).with_child(photo));
}

fn as_sent(session: &Session) -> Element {
    let Presence {
        show,
        status,
        priority,
        children,
        ..
    } = &session.presence;
    let kind = (!session.presence.available).then_some("unavailable");
    let text = |name, text: String| Element::new(name, ns::CLIENT).with_text(text);
    let priority = Some(priority).filter(|priority| **priority != 0);
    let children = children.as_deref().map(parse_children).unwrap_or_default();
    let has_status = children.iter().any(|one| one.is("status", ns::CLIENT));
    let status = status.as_deref().filter(|_| !has_status);
    Element::new("presence", ns::CLIENT)
        .with_attr("from", session.jid.to_string())
        .with_optional_attr("type", kind)
        .with_children(name(*show).map(|name| text("show", name.into())))
        .with_children(status.map(|status| text("status", status.into())))
        .with_children(priority.map(|priority| text("priority", priority.to_string())))
        .with_children(children)
}

fn name(show: Show) -> Option<&'static str> {
    match show {
        Show::Away => Some("away"),
        Show::Chat => Some("chat"),
        Show::Dnd => Some("dnd"),
        Show::Xa => Some("xa"),
        Show::Online | Show::Unknown => None,
    }
}

/// Whether the element is parsed into a field of the stored presence.
fn is_known(child: &Element) -> bool {
    child.namespace() == ns::CLIENT && matches!(child.name(), "show" | "status" | "priority")
}

/// Serializes child elements for storage, such as entity capabilities.
pub(crate) fn serialize_children<'e>(
    elements: impl Iterator<Item = &'e Element>,
) -> Option<Arc<str>> {
    let text: String = elements.map(ToString::to_string).collect();
    (!text.is_empty()).then(|| text.into())
}

/// Parses the elements that [`serialize_children`] serialized.
pub(crate) fn parse_children(text: &str) -> Vec<Element> {
    let whole = format!("<presence xmlns='jabber:client'>{text}</presence>");
    let parsed = Element::parse(whole.as_bytes(), &Limits::AFTER_LOGIN);
    parsed.map_or_else(|_| Vec::new(), |whole| whole.children().cloned().collect())
}

/// COMPAT(openfire): a value that the RFC does not define is treated as absent.
fn show(text: &str) -> Show {
    match text.trim() {
        "away" => Show::Away,
        "chat" => Show::Chat,
        "dnd" => Show::Dnd,
        "xa" => Show::Xa,
        _ => Show::Online,
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn presence(children: &[(&'static str, &str)]) -> Element {
        let child =
            |(name, text): &(&'static str, &str)| Element::new(name, ns::CLIENT).with_text(*text);
        Element::new("presence", ns::CLIENT).with_children(children.iter().map(child))
    }

    #[test]
    fn show_status_and_priority_are_parsed() {
        let stanza = presence(&[
            ("show", "dnd"),
            ("status", "in a meeting"),
            ("priority", "5"),
        ]);
        let read = read(&stanza).unwrap().unwrap();
        assert_eq!(
            (read.available, read.show, read.priority),
            (true, Show::Dnd, 5)
        );
        assert_eq!(read.status.as_deref(), Some("in a meeting"));
    }

    #[test]
    fn statuses_in_several_languages_are_preserved() {
        let status = |lang: &str, text: &str| {
            let status = Element::new("status", ns::CLIENT).with_text(text);
            status.with_lang(lang)
        };
        let both = [status("en", "at lunch"), status("de", "beim Essen")];
        let stanza = presence(&[]).with_children(both.clone());
        let presence = read(&stanza).unwrap().unwrap();
        assert_eq!(presence.status.as_deref(), Some("at lunch"));
        let kept = parse_children(presence.children.as_deref().unwrap());
        assert_eq!(kept, both);
    }

    #[test]
    fn an_empty_presence_means_online() {
        let read = read(&presence(&[])).unwrap().unwrap();
        assert!(read.available);
        assert_eq!(
            (read.show, read.status, read.priority),
            (Show::Online, None, 0)
        );
    }

    #[test]
    fn an_unknown_show_is_online() {
        let read = read(&presence(&[("show", "brb")])).unwrap().unwrap();
        assert_eq!(read.show, Show::Online);
    }

    #[test]
    fn a_wrong_priority_or_type_is_refused() {
        for priority in ["128", "-129", "high", ""] {
            assert!(
                read(&presence(&[("priority", priority)])).is_err(),
                "{priority}"
            );
        }
        assert!(read(&presence(&[]).with_attr("type", "subscribe")).is_err());
    }

    #[test]
    fn the_hash_is_added_unless_the_client_opts_out() {
        let update = |photo: Option<&str>| {
            let photo = photo.map(|hash| Element::new("photo", ns::VCARD_UPDATE).with_text(hash));
            Element::new("x", ns::VCARD_UPDATE).with_children(photo)
        };
        for (before, after) in [
            (None, "abc"),
            (Some(update(None)), "abc"),
            (Some(update(Some("old"))), "abc"),
            (Some(update(Some(""))), ""),
        ] {
            let mut presence = Element::new("presence", ns::CLIENT).with_children(before);
            add_avatar(&mut presence, "abc");
            let expected = Element::new("presence", ns::CLIENT).with_child(update(Some(after)));
            assert_eq!(presence.to_string(), expected.to_string());
        }
    }
}
