//! The private storage (XEP-0049) of one account, for another server.
//!
//! Hearth stores room bookmarks as PEP items (XEP-0402) and adds them to `storage:bookmarks` when a
//! client asks. Other servers need them in that list.

use std::io::{self, Write};

use hearth_service::profiles::bookmark_list;

#[derive(Default)]
pub(crate) struct PrivateStorage {
    /// All elements but the bookmark list.
    elements: String,
    list: Option<String>,
    rooms: Vec<String>,
}

impl PrivateStorage {
    pub(crate) fn add_element(&mut self, element: String) {
        if bookmark_list::is_list(&element) {
            self.list = Some(element);
        } else {
            self.elements.push_str(&element);
        }
    }

    /// Adds an item of the bookmarks node.
    pub(crate) fn add_bookmark(&mut self, room: &str, payload: &str) {
        self.rooms.extend(bookmark_list::to_legacy(room, payload));
    }

    pub(crate) fn write(self, out: &mut impl Write) -> io::Result<()> {
        let list = if self.rooms.is_empty() {
            self.list.unwrap_or_default()
        } else {
            bookmark_list::build_list(self.list.as_deref(), self.rooms)
        };
        let content = self.elements + list.as_str();
        if content.is_empty() {
            return Ok(());
        }
        write!(out, "<query xmlns='jabber:iq:private'>{content}</query>")
    }
}
