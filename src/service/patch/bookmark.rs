//! Patches of shared bookmarks.

use std::collections::BTreeMap;

use hearth_base::jid::Domain;
use hearth_state::rooms::Address;
use hearth_state::shared_bookmarks::Bookmark;
use hearth_state::{Item, Refusal, State};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Document, Patch, PatchManager, check_groups, jid_of, stored_or_new};
use crate::shared_bookmarks::MAX_NAME_CHARS;
use crate::{Caller, Invalid, ServiceError};

/// The settings of a shared bookmark.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct BookmarkDocument {
    /// The name that clients show; null for the room's own.
    #[schemars(length(max = MAX_NAME_CHARS))]
    name: Option<String>,
    /// Whether clients join the room at login.
    autojoin: bool,
    /// Whether all accounts have the bookmark.
    everyone: bool,
    /// The groups whose members have it, each with the value `true`.
    groups: BTreeMap<String, bool>,
    /// Further users who have it, each with the value `true`.
    users: BTreeMap<String, bool>,
}

impl Default for BookmarkDocument {
    fn default() -> Self {
        Self::of(&Bookmark {
            autojoin: true,
            ..Bookmark::default()
        })
    }
}

impl Document for BookmarkDocument {
    const PATCH_NAME: &'static str = "SharedBookmarkPatch";
    const USERS: Option<&'static str> = Some("users");
    const GROUPS: Option<&'static str> = Some("groups");

    fn normalize(&mut self, _: &str) -> Result<(), Invalid> {
        self.name.take_if(|name| name.trim().is_empty());
        self.groups.retain(|_, is_listed| *is_listed);
        self.users.retain(|_, is_listed| *is_listed);
        Ok(())
    }
}

impl BookmarkDocument {
    pub fn of(bookmark: &Bookmark) -> Self {
        Self {
            name: bookmark.name.clone(),
            autojoin: bookmark.autojoin,
            everyone: bookmark.is_for_everyone,
            groups: bookmark
                .groups
                .iter()
                .map(|name| (name.to_string(), true))
                .collect(),
            users: bookmark
                .users
                .iter()
                .map(|name| (name.to_string(), true))
                .collect(),
        }
    }

    fn into_bookmark(self, state: &State, own: &Domain) -> Result<Bookmark, ServiceError> {
        let account = |key: &String| {
            let name = jid_of(key, own)?
                .local_user(own)
                .filter(|name| state.users.contains(name));
            name.ok_or_else(|| ServiceError::from(Refusal::UserNotFound(key.clone())))
        };

        Ok(Bookmark {
            users: self.users.keys().map(account).collect::<Result<_, _>>()?,
            groups: self.groups.into_keys().map(Into::into).collect(),
            name: self.name,
            autojoin: self.autojoin,
            is_for_everyone: self.everyone,
        })
    }
}

impl PatchManager {
    /// # Errors
    /// Those of `PATCH /hearth/v1/bookmarks/{room}`.
    pub async fn patch_bookmark(
        &self,
        caller: &Caller,
        room: &Address,
        patch: &Patch<BookmarkDocument>,
    ) -> Result<(), ServiceError> {
        let jid = room.jid();

        let attempt = async |attempting: &Caller, state: &State| {
            let stored = state
                .shared_bookmarks
                .get(&jid)
                .map(|bookmark| BookmarkDocument::of(bookmark));
            let old = stored_or_new(caller, stored, || {
                Refusal::SharedBookmarkNotFound(jid.to_string())
            })?;

            let bookmark = patch
                .apply(&jid, &old)?
                .into_bookmark(state, self.backend.domain())?;
            check_groups(patch, |name| {
                state.groups.contains(name) || old.groups.contains_key(name)
            })?;
            self.bookmarks.set(attempting, room.clone(), bookmark).await
        };

        self.until_no_conflict(caller, Item::Bookmark(jid.clone()), attempt)
            .await
    }
}
