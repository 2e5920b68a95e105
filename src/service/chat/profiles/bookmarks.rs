//! Room bookmarks. They are stored once, in PEP (XEP-0402), and the list that legacy clients keep
//! in private storage or in a single item is a view of them (XEP-0048, XEP-0049).

use std::collections::BTreeSet;

use hearth_base::jid::Localpart;
use hearth_state::private::{Command as Private, SplitElement};
use hearth_state::pubsub::config::BOOKMARKS;
use hearth_state::pubsub::{Address, Change, Item, Revision, Split};
use hearth_state::{Command, Exceeded, Refusal, State};

use super::bookmark_list as list;
use super::{ProfileManager, is_shared_copy};
use crate::ServiceError;
use crate::chat::pubsub::{Published, item_change};
use crate::common::backend::Request;

/// Namespace and name of the list in private storage.
pub const BOOKMARK_LIST: &str = "storage:bookmarks storage";

/// What a legacy client has seen of the list that it is changing.
#[derive(Clone, Copy, Debug)]
pub struct BookmarkReader {
    /// The serial of its session.
    pub session: u64,
    /// The number of the newest payload when the client last read the list, if it has read it.
    pub seen: Option<u64>,
}

impl BookmarkReader {
    /// Whether the client has seen the current version of an item.
    fn has_seen(&self, item: &Item) -> bool {
        item.session == self.session || self.seen.is_some_and(|seen| item.number <= seen)
    }
}

impl ProfileManager {
    /// A user's bookmarks as a legacy list.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if the disk fails.
    pub async fn bookmark_list(
        &self,
        state: &State,
        user: &Localpart,
    ) -> Result<String, ServiceError> {
        let view = self.bookmarks(state, user);
        let items = view.node().map(|node| node.items().to_vec());
        let rooms = view.read(items.unwrap_or_default()).await?;
        let room = |(item, payload): &Published| list::to_legacy(&item.id, payload);
        let rest = state.private.get(user, BOOKMARK_LIST);
        let rest = rest.map(AsRef::as_ref);
        Ok(list::build_list(rest, rooms.iter().filter_map(room)))
    }

    async fn items_of(
        &self,
        state: &State,
        user: &Localpart,
        node: &str,
    ) -> Result<Vec<Published>, ServiceError> {
        let node = state.pubsub.get(&Address::of_account(user, node));
        let items = node.map(|node| node.items().to_vec());
        self.pubsub.read_payloads(items.unwrap_or_default()).await
    }

    /// Stores the bookmark list of a legacy client. Changes that other clients made since it read
    /// the list are kept.
    ///
    /// # Errors
    /// There are too many bookmarks, or the cluster is unavailable.
    pub async fn set_bookmark_list(
        &self,
        user: &Localpart,
        text: &str,
        reader: BookmarkReader,
    ) -> Result<(), ServiceError> {
        let state = self.backend.read().await?;
        let address = Address::of_account(user, BOOKMARKS);
        let node = state.pubsub.get(&address);
        let stored = self.items_of(&state, user, BOOKMARKS).await?;
        let (view, mut new) = (self.bookmarks(&state, user), list::split_list(text));
        new.rooms
            .retain(|(room, bookmark)| !view.is_obsolete(room, bookmark));
        let limits = self.pubsub.limits(&address.host);
        let own = new
            .rooms
            .iter()
            .filter(|(room, _)| !view.is_only_shared(room))
            .count();
        if own > usize::try_from(limits.items).unwrap_or(usize::MAX) {
            return Err(Refusal::TooMany(Exceeded::Bookmarks).into());
        }
        let listed: BTreeSet<&str> = new.rooms.iter().map(|(room, _)| room.as_str()).collect();
        // Spark leaves out the shared bookmarks when it stores its list.
        let is_gone = |(item, payload): &&Published| match is_shared_copy(payload) {
            true => view.is_obsolete(&item.id, payload) && !listed.contains(&*item.id),
            false => !listed.contains(&*item.id) && reader.has_seen(item),
        };
        let gone = stored.iter().filter(is_gone);
        let mut changes: Vec<Change> = gone
            .map(|(item, _)| item_change(node, BOOKMARKS, &item.id, None))
            .collect();
        for (room, bookmark) in new.rooms {
            let old = stored.iter().find(|(item, _)| *item.id == *room);
            let bookmark = match &view.resolve(&room, old.cloned()) {
                None => bookmark,
                Some((item, old)) => {
                    let merged = list::merge(bookmark, old);
                    let form = |payload| list::to_legacy(&room, payload);
                    let is_stale = reader.seen.is_some() && !reader.has_seen(item);
                    if is_stale || form(&merged) == form(old) {
                        continue;
                    }
                    view.to_store(&room, &merged).await?
                }
            };
            changes.push(item_change(node, BOOKMARKS, &room, Some(bookmark)));
        }
        let revision = Revision {
            changes,
            session: reader.session,
            settings: Vec::new(),
            limits,
        };
        self.quotas.check_revision(&state, user, &revision)?;
        let command = Private::SetWithItems(split(user, new.rest, revision));
        self.backend
            .execute(Request::as_node(Command::Private(command)))
            .await
    }

    /// Splits a list stored by a legacy client or another server, turning its rooms into items.
    /// Existing items are newer and are kept.
    pub(crate) fn split_bookmarks(
        &self,
        state: &State,
        user: &Localpart,
        stored: &str,
    ) -> SplitElement {
        let old = list::split_list(stored);
        let address = Address::of_account(user, BOOKMARKS);
        let node = state.pubsub.get(&address);
        let is_new = |room: &str| node.is_none_or(|node| node.item(room).is_none());
        let rooms = old.rooms.into_iter().filter(|(room, _)| is_new(room));
        let changes =
            rooms.map(|(room, payload)| item_change(node, BOOKMARKS, &room, Some(payload)));
        let revision = Revision {
            changes: changes.collect(),
            session: 0,
            settings: Vec::new(),
            limits: self.pubsub.limits(&address.host),
        };
        split(user, old.rest, revision)
    }
}

/// Pairs the rest of the list with the revision that stores its rooms as items.
fn split(user: &Localpart, rest: Option<String>, revision: Revision) -> SplitElement {
    SplitElement {
        username: user.clone(),
        key: BOOKMARK_LIST.into(),
        element: Split {
            rest: rest.map(Into::into),
            expected: None,
            revision: revision.into(),
        },
    }
}
