//! Notifies clients when a shared bookmark appears, changes or disappears for their user.

use std::sync::Arc;

use hearth_base::jid::BareJid;
use hearth_service::profiles::is_shared_copy;
use hearth_state::State;
use hearth_state::pubsub::config::BOOKMARKS;
use hearth_state::shared_bookmarks::{Bookmark, BookmarkChange};
use hearth_xml::{Element, StreamError, ns};

use super::interests::InterestedClient;
use super::notifications::{message, read_failed};
use super::notifier::Notifier;
use crate::foundations::catch_up::{Change, Topic};
use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::session::Session;

impl Notifier {
    /// The change happened between these two states.
    pub(crate) fn notify_shared_bookmarks(
        &self,
        before: &State,
        after: &State,
        change: &BookmarkChange,
    ) {
        let (table, domain) = (self.interests.lock(), self.service.domain());
        match change {
            BookmarkChange::Regrouped { rooms, users } => users
                .iter()
                .for_each(|user| self.notify_bookmarks(after, table.of(user), rooms)),
            BookmarkChange::Edited {
                room,
                versions: [old, new],
            } => {
                let content = |one: &Option<Arc<Bookmark>>| {
                    one.as_ref().map(|one| (one.name.clone(), one.autojoin))
                };
                let is_same = content(old) == content(new);
                for user in table.users() {
                    let is_affected = |state: &State| {
                        let [had, has] = [old, new].map(|one| {
                            one.as_ref()
                                .is_some_and(|one| one.is_for(user, domain, &state.groups))
                        });
                        had != has || has && !is_same
                    };
                    if is_affected(before) || is_affected(after) {
                        self.notify_bookmarks(after, table.of(user), std::slice::from_ref(room));
                    }
                }
            }
        }
    }

    fn notify_bookmarks(&self, state: &State, clients: &[InterestedClient], rooms: &[BareJid]) {
        for one in clients {
            let each = rooms.iter().filter(|_| one.wants_own(BOOKMARKS)).cloned();
            let list = one.wants(ns::BOOKMARK_LIST).then_some(Topic::BookmarkList);
            for topic in each.map(Topic::SharedBookmark).chain(list) {
                one.client
                    .outbox
                    .miss(&self.router.journal.update(state, topic, Change::Modified));
            }
        }
    }
}

impl Session {
    /// The notification with a room's shared bookmark as it is now. `None` if the user has their own for that room.
    pub(super) async fn shared_bookmark_notification(
        &self,
        room: &BareJid,
    ) -> Result<Option<Outgoing>, StreamError> {
        let state = self.service().local();
        let bookmarks = self.service().profiles.bookmarks(&state, &self.user);
        let change = match bookmarks.get(room).await.map_err(read_failed)? {
            Some((_, payload)) if is_shared_copy(&payload) => {
                Element::new("item", ns::PUBSUB_EVENT).with_serialized(payload.to_string())
            }
            Some(_) => return Ok(None),
            None => Element::new("retract", ns::PUBSUB_EVENT),
        };
        let items = Element::new("items", ns::PUBSUB_EVENT)
            .with_attr("node", BOOKMARKS)
            .with_child(change.with_attr("id", room.as_str()));
        Ok(Some(message(&self.jid.bare, true, items).into()))
    }
}
