//! Puts back the bookmark of an undeleted room, and the bookmarks of an undeleted account or group.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::SharedBookmarks;
use crate::affiliations::Affiliate;
use crate::undeletions::{Link, Object, Undeletion};
use crate::{Context, Output};

impl SharedBookmarks {
    pub(super) fn undelete(&mut self, cx: &Context, new: &Undeletion) -> Output {
        let mut changed = BTreeMap::new();
        if let Object::Room(room) = &new.object {
            changed.insert(room.id.address.jid(), room.bookmark.clone());
        }
        for link in &new.links {
            let Link::Bookmark { room, holder, .. } = link else {
                continue;
            };
            let bookmark = changed
                .entry(room.clone())
                .or_insert_with(|| self.get(room).cloned());
            match (bookmark.as_mut().map(Arc::make_mut), holder) {
                (Some(one), Affiliate::User(jid)) => one.users.extend(jid.local_user(&cx.domain)),
                (Some(one), Affiliate::Group(name)) => {
                    one.groups.extend([Arc::from(name.as_str())])
                }
                (None, _) => {}
            }
        }
        let mut output = Output::default();
        for (room, bookmark) in changed {
            output.append(self.put(room, bookmark));
        }
        output
    }
}
