//! Converts room bookmarks between PEP items (XEP-0402) and the single list that legacy clients use
//! (XEP-0048).
//!
//! A bookmark is assembled from slices of its source, so that the attributes and extensions that a
//! client wrote keep their prefixes and bytes.

use std::collections::BTreeSet;

use hearth_base::jid::BareJid;
use hearth_xml::Element;
use hearth_xml::spans::{ElementSpan, write_attribute};

/// The root element of the legacy list, and its namespace.
const LIST_ELEMENT: &str = "storage";
const LEGACY_NS: &str = "storage:bookmarks";
const BOOKMARKS_NS: &str = hearth_state::pubsub::config::BOOKMARKS;
/// The element that holds extension data added by clients.
const EXTENSIONS: &str = "extensions";

/// A room, and its bookmark as the payload of an item.
pub(crate) type Bookmark = (BareJid, String);

/// A legacy list, split into room bookmarks and the rest.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct SplitList {
    pub rooms: Vec<Bookmark>,
    /// The list without the rooms, if anything is left: URL bookmarks and entries that cannot be
    /// parsed.
    pub rest: Option<String>,
}

/// Whether an element of private storage is the legacy bookmark list.
pub fn is_list(element: &str) -> bool {
    ElementSpan::parse(element)
        .is_some_and(|root| root.name == LIST_ELEMENT && root.namespace == LEGACY_NS)
}

/// Whether a PEP node holds the bookmarks.
pub fn is_node(name: &str) -> bool {
    name == BOOKMARKS_NS
}

/// Extracts the room bookmarks from a legacy list.
pub(crate) fn split_list(list: &str) -> SplitList {
    let Some(root) = ElementSpan::parse(list).filter(|root| root.name == LIST_ELEMENT) else {
        let rest = Some(list.to_owned());
        return SplitList {
            rest,
            ..SplitList::default()
        };
    };
    let (mut rest, mut rooms) = (list.to_owned(), Vec::<Bookmark>::new());
    let mut seen = BTreeSet::new();
    for child in root.children.iter().rev() {
        if let Some(room) = bookmark(child, list) {
            rest.replace_range(child.range.clone(), "");
            // If a room is listed twice, the last entry wins.
            if seen.insert(room.0.clone()) {
                rooms.push(room);
            }
        }
    }
    rooms.reverse();
    let left = ElementSpan::parse(&rest).map(|root| root.content(&rest).trim().is_empty());
    let rest = Some(rest).filter(|_| left != Some(true));
    SplitList { rooms, rest }
}

/// Converts a `<conference/>` of a legacy list to an item payload.
fn bookmark(room: &ElementSpan, list: &str) -> Option<Bookmark> {
    let is_room = room.name == "conference" && room.namespace == LEGACY_NS;
    let jid = BareJid::parse(room.attribute("jid").filter(|_| is_room)?).ok()?;
    let mut extensions = String::new();
    for child in room
        .children
        .iter()
        .filter(|child| !is_known(child, LEGACY_NS))
    {
        if child.namespace == LEGACY_NS {
            return None;
        }
        extensions.push_str(child.source(list));
    }
    let mut payload = String::from("<conference");
    write_attribute(&mut payload, "xmlns", BOOKMARKS_NS);
    write_attributes(&mut payload, room);
    payload.push('>');
    write_known(&mut payload, room, list);
    if !extensions.is_empty() {
        payload.push_str(&format!("<{EXTENSIONS}>{extensions}</{EXTENSIONS}>"));
    }
    payload.push_str("</conference>");
    // Parsing fails if a namespace prefix was declared on an ancestor.
    ElementSpan::parse(&payload)?;
    Some((jid, payload))
}

fn is_known(child: &ElementSpan, namespace: &str) -> bool {
    ["nick", "password"].contains(&child.name.as_str()) && child.namespace == namespace
}

fn write_attributes(out: &mut String, room: &ElementSpan) {
    let others = room.attributes.iter().filter(|(name, _)| name != "jid");
    let mut others: Vec<_> = others.collect();
    others.sort();
    for (name, value) in others {
        write_attribute(out, name, value);
    }
}

fn write_known(out: &mut String, room: &ElementSpan, text: &str) {
    for child in room
        .children
        .iter()
        .filter(|child| is_known(child, &room.namespace))
    {
        let (name, content) = (&child.name, child.content(text));
        out.push_str(&format!("<{name}>{content}</{name}>"));
    }
}

/// Converts an item to a `<conference/>` of a legacy list. `None` if the item is not a bookmark.
pub fn to_legacy(room: &str, payload: &str) -> Option<String> {
    let bookmark = ElementSpan::parse(payload)?;
    let mut text = String::from("<conference");
    write_attribute(&mut text, "jid", room);
    write_attributes(&mut text, &bookmark);
    text.push('>');
    write_known(&mut text, &bookmark, payload);
    if let Some(extensions) = bookmark.child(EXTENSIONS) {
        let others = extensions.children.iter();
        let others = others.filter(|child| child.namespace != BOOKMARKS_NS);
        others.for_each(|child| text.push_str(child.source(payload)));
    }
    text.push_str("</conference>");
    let is_well_formed = ElementSpan::parse(&text).is_some();
    (bookmark.name == "conference" && bookmark.namespace == BOOKMARKS_NS && is_well_formed)
        .then_some(text)
}

/// Builds the legacy list from the stored remainder and all room bookmarks.
pub fn build_list(rest: Option<&str>, rooms: impl IntoIterator<Item = String>) -> String {
    let stored = rest.and_then(|rest| Some((rest, ElementSpan::parse(rest)?)));
    let stored = stored.as_ref().map(|(rest, root)| root.content(rest));
    let mut content = stored.unwrap_or_default().to_owned();
    content.extend(rooms);
    let list = Element::new(LIST_ELEMENT, LEGACY_NS).with_serialized(content);
    list.to_string()
}

/// Merges a bookmark changed by a legacy client with the stored one. Legacy clients are unaware of
/// extensions, so the stored extensions are kept.
pub fn merge(new: String, old: &str) -> String {
    let has_extensions = |text| {
        Some(
            ElementSpan::parse(text)?
                .child(EXTENSIONS)?
                .source(text)
                .to_owned(),
        )
    };
    match (has_extensions(&new), has_extensions(old)) {
        (None, Some(extensions)) => new.replace("</conference>", &(extensions + "</conference>")),
        _ => new,
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    const TEA: &str = "<conference jid='tea@rooms.example' autojoin='1' name='Tea &amp; cake'><nick>Ann</nick><x xmlns='a:b'><y/></x></conference>";

    fn list(inside: &str) -> String {
        format!("<storage xmlns='storage:bookmarks'>{inside}</storage>")
    }

    #[test]
    fn a_list_survives_a_round_trip() {
        let taken = split_list(&list(TEA));
        assert_eq!(taken.rest, None);
        let [(jid, payload)] = &taken.rooms[..] else {
            unreachable!("{taken:?}")
        };
        assert!(payload.contains("<extensions><x xmlns='a:b'><y/></x></extensions>"));
        let old = to_legacy(jid, payload).unwrap();
        assert_eq!(split_list(&build_list(None, [old])), taken);
    }

    #[test]
    fn entries_other_than_rooms_stay_in_the_list() {
        let others = "<url name='Web' url='http://a.example/'/><conference name='nowhere'/>";
        let taken = split_list(&list(&format!("{others}{TEA}{TEA}")));
        assert_eq!(
            (taken.rooms.len(), taken.rest.clone()),
            (1, Some(list(others)))
        );
        let shown = build_list(taken.rest.as_deref(), [TEA.to_owned()]);
        assert_eq!(shown, list(&format!("{others}{TEA}")));
        assert_eq!(split_list("<a").rest.as_deref(), Some("<a"));
    }

    #[test]
    fn an_update_by_a_legacy_client_keeps_extensions() {
        let stored = split_list(&list(TEA)).rooms.remove(0).1;
        let renamed = "<conference jid='tea@rooms.example' name='Coffee'/>";
        let new = merge(split_list(&list(renamed)).rooms.remove(0).1, &stored);
        assert!(
            new.contains("name='Coffee'") && new.contains("<x xmlns='a:b'>"),
            "{new}"
        );
    }
}
