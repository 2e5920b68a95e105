//! Patches of shared bookmarks.

use std::collections::{BTreeMap, BTreeSet};

use hearth_state::rooms::Address;
use hearth_state::shared_bookmarks::{Bookmark, Command as Bookmarks, Patch as BookmarkPatch};
use hearth_state::{Command, Refusal, State};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Document, Patch, PatchManager, creates, jid_of};
use crate::chat::shared_bookmarks::{MAX_NAME_CHARS, set_command};
use crate::common::group_names;
use crate::{AuditText, Caller, Invalid, ServiceError};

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
        Invalid::check_xml_chars(self.name.as_deref().unwrap_or_default(), "The name")?;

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
        let own = self.backend.domain();
        let jid = room.jid();
        let stored = |state: &State| Some(BookmarkDocument::of(state.shared_bookmarks.get(&jid)?));
        let patch = self.with_removals(caller, patch, stored).await?;

        let typed = patch.entries(BookmarkDocument::GROUPS);
        let state = group_names::state_for(&self.backend, caller, typed).await?;
        let patch = patch.with_group_names(&state, |_| false)?;

        let values = patch.apply(&jid, &BookmarkDocument::default())?;
        let groups = patch.entries(BookmarkDocument::GROUPS);
        let groups =
            Vec::from_iter(groups.map(|name| (name.into(), values.groups.contains_key(name))));

        let mut users = Vec::new();
        for key in patch.entries(BookmarkDocument::USERS) {
            match (
                jid_of(key, own)?.local_user(own),
                values.users.contains_key(key),
            ) {
                (Some(name), is_listed) => users.push((name, is_listed)),
                (None, true) => return Err(Refusal::UserNotFound(key.to_owned()).into()),
                (None, false) => {}
            }
        }

        if creates(caller) {
            let state = self.backend.read_for(caller).await?;
            if state.shared_bookmarks.get(&jid).is_some() {
                return Err(Refusal::PreconditionFailed.into());
            }

            let bookmark = Bookmark {
                name: values.name,
                autojoin: values.autojoin,
                is_for_everyone: values.everyone,
                groups: listed(groups),
                users: listed(users),
            };
            let (text, command) = set_command(&state, own, room.clone(), bookmark)?;
            return self.execute(caller, text, command).await;
        }

        let text = AuditText::with_details(
            format!("set the shared bookmark for {jid}"),
            patch.audit_lines(),
        )
        .about_room(room);
        let changes = BookmarkPatch {
            name: patch.if_set("name", values.name),
            autojoin: patch.if_set("autojoin", values.autojoin),
            is_for_everyone: patch.if_set("everyone", values.everyone),
            groups,
            users,
        };
        let command = Bookmarks::Patch((room.clone(), Box::new(changes)));
        self.execute(caller, text, Command::SharedBookmarks(command))
            .await
    }
}

fn listed<T: Ord>(entries: Vec<(T, bool)>) -> BTreeSet<T> {
    let listed = entries.into_iter().filter(|(_, is_listed)| *is_listed);
    listed.map(|(entry, _)| entry).collect()
}
