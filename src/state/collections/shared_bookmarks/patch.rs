//! Changes single settings, groups and users of a shared bookmark.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Localpart};
use serde::{Deserialize, Serialize};

use super::{Bookmark, SharedBookmarks};
use crate::{Refusal, State};

/// A setting that is `None` stays as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Patch {
    pub name: Option<Option<String>>,
    pub autojoin: Option<bool>,
    pub is_for_everyone: Option<bool>,
    /// Groups, and whether they have the bookmark.
    pub groups: Vec<(Arc<str>, bool)>,
    /// Users, and whether they have the bookmark.
    pub users: Vec<(Localpart, bool)>,
}

impl Patch {
    /// A group that is removed must exist too, because a misspelt removal would have no effect.
    pub(super) fn check_audience(&self, state: &State) -> Result<(), Refusal> {
        for (name, _) in &self.groups {
            state.groups.check_exists(name)?;
        }

        let mut added = self.users.iter().filter(|(_, is_listed)| *is_listed);
        added.try_for_each(|(name, _)| state.users.check_exists(name))
    }
}

fn patched_set<T: Ord + Clone>(old: &BTreeSet<T>, entries: &[(T, bool)]) -> BTreeSet<T> {
    let mut set = old.clone();
    for (entry, is_listed) in entries {
        match is_listed {
            true => set.insert(entry.clone()),
            false => set.remove(entry),
        };
    }
    set
}

impl SharedBookmarks {
    pub(super) fn patched(&self, room: &BareJid, patch: &Patch) -> Result<Bookmark, Refusal> {
        let old = self.get(room);
        let old = old.ok_or_else(|| Refusal::SharedBookmarkNotFound(room.to_string()))?;

        let new = Bookmark {
            name: patch.name.as_ref().unwrap_or(&old.name).clone(),
            autojoin: patch.autojoin.unwrap_or(old.autojoin),
            is_for_everyone: patch.is_for_everyone.unwrap_or(old.is_for_everyone),
            groups: patched_set(&old.groups, &patch.groups),
            users: patched_set(&old.users, &patch.users),
        };
        match new.is_for_nobody() {
            true => Err(Refusal::BookmarkForNobody),
            false => Ok(new),
        }
    }
}
