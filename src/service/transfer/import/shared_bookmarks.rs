//! Imports shared bookmarks, for those of their groups and users that exist here.

use std::sync::Arc;

use hearth_base::jid::BareJid;
use hearth_state::Command;
use hearth_state::shared_bookmarks::{Bookmark, Command as Bookmarks};

use super::holders::{NO_SUCH_ROOM, skipped};
use super::item::Kind;
use super::line::ImportedBookmark;
use super::{ImportOutcome, ImportResult, ImportRun, Outcomes, Plan, ServiceError, check};
use crate::chat::archive::room_of;
use crate::chat::shared_bookmarks::check_bookmark;

pub(super) const KIND: &str = "shared bookmarks";
const GROUPS_KIND: &str = "groups of bookmarks";
const USERS_KIND: &str = "users of bookmarks";
const FOR_NOBODY: &str = "none of its groups and users exists here";

impl ImportRun<'_> {
    pub(super) async fn shared_bookmarks(
        &self,
        all: impl Iterator<Item = ImportedBookmark>,
        done: &mut ImportResult,
    ) -> Result<Outcomes, ServiceError> {
        let mut plans = Vec::new();
        for line in all {
            let plan = self.plan_bookmark(&line, done);
            plans.push(plan.unwrap_or_else(|outcome| Plan::without_commands(line.room, outcome)));
        }
        self.execute(plans).await
    }

    /// The error is the outcome for a bookmark that needs no command.
    fn plan_bookmark(
        &self,
        line: &ImportedBookmark,
        done: &mut ImportResult,
    ) -> Result<Plan, ImportOutcome> {
        let own = self.importer.backend.domain();
        let (address, mut bookmark) =
            check::shared_bookmark(line, own).map_err(ImportOutcome::refused)?;
        let room = address.jid();
        let is_local = self.state.services.get(&address.service).is_some();
        if is_local && room_of(&self.state, &room).is_none() && !self.assumes_holders() {
            return Err(ImportOutcome::Skipped(Some(NO_SUCH_ROOM.into())));
        }

        self.skip_audience(&room, &mut bookmark, done);
        if !bookmark.is_for_everyone && bookmark.groups.is_empty() && bookmark.users.is_empty() {
            return Err(ImportOutcome::Skipped(Some(FOR_NOBODY.into())));
        }
        check_bookmark(&self.state, own, &address, &bookmark).map_err(ImportOutcome::refused)?;

        let old = self.state.shared_bookmarks.get(&room);
        let outcome = match self.planned_outcome(old.map(|old| **old == bookmark)) {
            ImportOutcome::Different
                if old.is_some_and(|old| self.lacks_only_skipped(&room, old, &bookmark)) =>
            {
                ImportOutcome::New
            }
            outcome @ (ImportOutcome::New | ImportOutcome::Replaced) => outcome,
            outcome => return Err(outcome),
        };
        let set = Command::SharedBookmarks(Bookmarks::Set((address, Arc::new(bookmark))));
        Ok(Plan::new(room.to_string(), outcome, vec![set]))
    }

    /// Removes and reports the groups and users without a holder.
    fn skip_audience(&self, room: &BareJid, bookmark: &mut Bookmark, done: &mut ImportResult) {
        let mut keeps = |kind: &str, name: &str, reason: Option<&str>| {
            let outcome = reason.map(|reason| skipped(format!("{name} in {room}"), reason));
            done.add(kind, Vec::from_iter(outcome));
            reason.is_none()
        };
        bookmark
            .groups
            .retain(|name| keeps(GROUPS_KIND, name, self.group_skip_reason(name)));
        bookmark
            .users
            .retain(|name| keeps(USERS_KIND, name, self.user_skip_reason(name)));
    }

    /// Whether `old` is `new` without what an earlier import had to skip.
    fn lacks_only_skipped(&self, room: &BareJid, old: &Bookmark, new: &Bookmark) -> bool {
        let was_skipped =
            |kind: Kind, name: &str| self.findings.was_skipped(kind.within(room, name).key());
        let mut earlier = new.clone();
        earlier
            .users
            .retain(|name| !was_skipped(Kind::BookmarkUser, name));
        earlier
            .groups
            .retain(|name| !was_skipped(Kind::BookmarkGroup, name));
        *old == earlier
    }
}
