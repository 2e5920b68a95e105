//! The bookmarks that a user's clients see: the user's own, and the shared ones for other rooms.
//!
//! Clients write a bookmark back as soon as they join its room. What they store for a shared bookmark is therefore marked
//! as a copy. It keeps the user's nickname and other choices, and is shown only while the room is shared with them.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_state::State;
use hearth_state::pubsub::config::BOOKMARKS;
use hearth_state::pubsub::{Address, Config, Item, Node};
use hearth_state::shared_bookmarks::Bookmark;
use hearth_xml::Element;

use super::ProfileManager;
use crate::ServiceError;
use crate::chat::archive::room_of;
use crate::chat::pubsub::Published;

/// COMPAT(openfire): the mark of its Bookmarks plugin. Spark does not let users edit a bookmark that has it.
const MARK: &str = "shared_bookmark";
const MARK_NS: &str = "http://jivesoftware.com/jeps/bookmarks";

/// Whether a payload is that of a shared bookmark, or a client's copy of one.
pub fn is_shared_copy(payload: &str) -> bool {
    parse_copy(payload).is_some()
}

/// A marked bookmark, and its mark.
fn parse_copy(payload: &str) -> Option<(Element, Element)> {
    let copy = payload
        .contains(MARK_NS)
        .then(|| Element::stored(payload).ok())??;
    let mark = copy
        .child("extensions", BOOKMARKS)?
        .child(MARK, MARK_NS)?
        .clone();
    Some((copy, mark))
}

/// An element with the attributes that the administrator has chosen.
fn with_settings(element: Element, shared: &Bookmark) -> Element {
    element
        .with_attr("autojoin", shared.autojoin.to_string())
        .with_optional_attr("name", shared.name.clone())
}

/// Marks a bookmark as a copy of this version of a shared one, or removes the mark.
fn with_mark(mut bookmark: Element, shared: Option<&Bookmark>) -> String {
    let extensions = bookmark.child("extensions", BOOKMARKS).cloned();
    let mut extensions = extensions.unwrap_or_else(|| Element::new("extensions", BOOKMARKS));
    extensions.retain_children(|child| !child.is(MARK, MARK_NS));
    bookmark.retain_children(|child| !child.is("extensions", BOOKMARKS));
    let mark = shared.map(|shared| with_settings(Element::new(MARK, MARK_NS), shared));
    bookmark
        .with_child(extensions.with_children(mark))
        .to_string()
}

/// Gives a bookmark without a name that of its room. Spark cannot open one that has none.
fn named(bookmark: Element, state: &State, room: &str) -> Element {
    if bookmark.attr("name").is_some() {
        return bookmark;
    }
    let title = BareJid::parse(room)
        .ok()
        .and_then(|jid| room_of(state, &jid)?.settings.natural_name.clone());
    let title = title.as_deref().filter(|title| !title.trim().is_empty());
    bookmark.with_optional_attr("name", title.or_else(|| room.split('@').next()))
}

/// Applies what the administrator has changed since a copy was stored.
fn updated(mut copy: Element, mark: &Element, shared: &Bookmark) -> Element {
    let current = with_settings(Element::new(MARK, MARK_NS), shared);
    for name in ["autojoin", "name"] {
        if mark.attr(name) != current.attr(name) {
            copy.remove_attr(name);
            copy = copy.with_optional_attr(name, current.attr(name));
        }
    }
    copy
}

/// A shared bookmark as an item that is not stored. Its number is 0.
fn to_item(state: &State, room: &str, bookmark: &Bookmark) -> Published {
    let conference = with_settings(Element::new("conference", BOOKMARKS), bookmark);
    let payload: Arc<str> = with_mark(named(conference, state, room), Some(bookmark)).into();
    let item = Item {
        id: room.into(),
        number: 0,
        size: u32::try_from(payload.len()).unwrap_or(u32::MAX),
        at: Timestamp(0),
        publisher: None,
        session: 0,
        payload: Some(Arc::clone(&payload)),
    };
    (Arc::new(item), payload)
}

/// The bookmarks of one user.
pub struct BookmarkView<'s> {
    profiles: &'s ProfileManager,
    state: &'s State,
    domain: &'s Domain,
    user: BareJid,
    address: Address,
}

impl ProfileManager {
    pub fn bookmarks<'s>(&'s self, state: &'s State, user: &Localpart) -> BookmarkView<'s> {
        BookmarkView {
            profiles: self,
            state,
            domain: self.backend.domain(),
            user: self.backend.jid(user),
            address: Address::of_account(user, BOOKMARKS),
        }
    }
}

impl BookmarkView<'_> {
    fn stored_node(&self) -> Option<&Arc<Node>> {
        self.state.pubsub.get(&self.address)
    }

    fn shared(&self, room: &str) -> Option<&Bookmark> {
        let bookmark = self.state.shared_bookmarks.get(room).map(Arc::as_ref);
        bookmark.filter(|one| one.is_for(&self.user, self.domain, &self.state.groups))
    }

    fn shared_item(&self, room: &str) -> Option<Published> {
        Some(to_item(self.state, room, self.shared(room)?))
    }

    /// A stored item as clients see it. `None` for an obsolete copy.
    fn show(&self, (item, payload): Published) -> Option<Published> {
        let payload = match parse_copy(&payload) {
            Some((copy, mark)) => {
                let shared = self.shared(&item.id)?;
                let copy = named(updated(copy, &mark, shared), self.state, &item.id);
                with_mark(copy, Some(shared)).into()
            }
            None => payload,
        };
        Some((item, payload))
    }

    /// The bookmark that the user has for a room, given the stored one.
    pub(super) fn resolve(&self, room: &str, stored: Option<Published>) -> Option<Published> {
        stored
            .and_then(|one| self.show(one))
            .or_else(|| self.shared_item(room))
    }

    /// Whether the user has a room's bookmark only because it is shared.
    pub fn is_only_shared(&self, room: &str) -> bool {
        self.shared(room).is_some()
            && self
                .stored_node()
                .is_none_or(|node| node.item(room).is_none())
    }

    /// Whether it is the copy of a bookmark that is no longer shared with the user.
    pub(super) fn is_obsolete(&self, room: &str, payload: &str) -> bool {
        is_shared_copy(payload) && self.shared(room).is_none()
    }

    /// Reads items, without the obsolete copies.
    pub(super) async fn read(&self, items: Vec<Arc<Item>>) -> Result<Vec<Published>, ServiceError> {
        let read = self.profiles.pubsub.read_payloads(items).await?;
        Ok(read.into_iter().filter_map(|one| self.show(one)).collect())
    }

    /// The bookmark that the user has for a room.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if the disk fails.
    pub async fn get(&self, room: &str) -> Result<Option<Published>, ServiceError> {
        let stored = self.stored_node().and_then(|node| node.item(room)).cloned();
        let mut stored = self
            .profiles
            .pubsub
            .read_payloads(Vec::from_iter(stored))
            .await?;
        Ok(self.resolve(room, stored.pop()))
    }

    /// The user's PEP node, with the shared bookmarks before the stored ones. `None` if there is neither.
    pub fn node(&self) -> Option<Arc<Node>> {
        let stored = self
            .stored_node()
            .map(|node| node.items())
            .unwrap_or_default();
        let ids: BTreeSet<&str> = stored.iter().map(|item| &*item.id).collect();
        let rooms = self
            .state
            .shared_bookmarks
            .iter()
            .filter(|(room, _)| !ids.contains(room.as_str()));
        let mut shared = rooms
            .filter_map(|(room, _)| self.shared_item(room))
            .map(|(item, _)| item)
            .peekable();
        if shared.peek().is_none() {
            return self.stored_node().cloned();
        }
        let empty = Node::new(Config::default_for(&self.address), Timestamp(0));
        let items = shared
            .chain(stored.iter().cloned())
            .map(Arc::unwrap_or_clone);
        Some(Arc::new(items.fold(empty, Node::with_item)))
    }

    /// What to store when a client publishes the bookmark of a room.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub async fn to_store(&self, room: &str, payload: &str) -> Result<String, ServiceError> {
        let mut original = self.shared(room);
        if original.is_some()
            && self
                .get(room)
                .await?
                .is_some_and(|(_, old)| !is_shared_copy(&old))
        {
            original = None;
        }
        let parsed =
            (original.is_some() || is_shared_copy(payload)).then(|| Element::stored(payload).ok());
        Ok(parsed
            .flatten()
            .map_or_else(|| payload.to_owned(), |one| with_mark(one, original)))
    }
}
