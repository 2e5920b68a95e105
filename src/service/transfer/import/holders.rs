//! Decides whether a user or group named in the dump exists here to receive its data and
//! permissions.
//!
//! Nothing is stored for a name without a holder, because whoever takes the name would inherit it.

use hearth_base::jid::{BareJid, Localpart};

use super::line::Line;
use super::{ImportOutcome, ImportRun, Outcomes};

const NO_SUCH_ACCOUNT: &str =
    "there is no such account here or in the directory: add it and import again";
const NO_SUCH_GROUP: &str =
    "there is no such group here or in the directory: add it and import again";
pub(super) const NO_SUCH_ROOM: &str = "there is no such room here: add it and import again";
pub(crate) const REASSIGNED: &str =
    "the name has changed hands: its holder was renamed or deleted after the first import";

pub(crate) fn skipped(what: String, reason: &str) -> (String, ImportOutcome) {
    (what, ImportOutcome::Skipped(Some(reason.to_owned())))
}

impl ImportRun<'_> {
    /// A dry run before the first import has not created the accounts and groups that the rest needs.
    pub(super) fn assumes_holders(&self) -> bool {
        self.caller.is_dry_run() && !self.history.has_import()
    }

    pub(super) fn is_reassigned(&self, name: &str) -> bool {
        let user = self.state.users.get(name);
        user.is_some_and(|user| self.history.is_successor(name, user))
    }

    pub(super) fn is_reassigned_jid(&self, jid: &BareJid) -> bool {
        let name = jid.local_user(self.importer.backend.domain());
        name.is_some_and(|name| self.is_reassigned(&name))
    }

    pub(super) fn user_skip_reason(&self, name: &str) -> Option<&'static str> {
        match self.state.users.contains(name) {
            true => self.is_reassigned(name).then_some(REASSIGNED),
            false => (!self.assumes_holders()).then_some(NO_SUCH_ACCOUNT),
        }
    }

    /// The reason to skip this JID, if any. JIDs of other domains are never skipped.
    pub(super) fn jid_skip_reason(&self, jid: &BareJid) -> Option<&'static str> {
        self.user_skip_reason(&jid.local_user(self.importer.backend.domain())?)
    }

    pub(super) fn group_skip_reason(&self, name: &str) -> Option<&'static str> {
        match self.state.groups.contains(name) {
            true => self.history.is_released_group(name).then_some(REASSIGNED),
            false => (!self.assumes_holders()).then_some(NO_SUCH_GROUP),
        }
    }

    /// The administrator who becomes the owner of a room or node whose owners were all skipped.
    pub(super) fn fallback_owner(&self) -> Option<BareJid> {
        let admins = || self.state.properties.admins(self.importer.backend.domain());
        let present = admins().find(|admin| self.jid_skip_reason(admin).is_none());
        present.or_else(|| admins().next())
    }

    /// Removes and reports the lines whose user or group is missing or whose name has been
    /// reassigned.
    pub(super) fn skip_without_holder(&self, lines: &mut Vec<Line>) -> Outcomes {
        let mut outcomes = Vec::new();
        lines.retain(|line| {
            let found = self.line_skip_reason(line);
            outcomes.extend(found.map(|(name, reason)| skipped(name.to_owned(), reason)));
            found.is_none()
        });
        outcomes
    }

    fn line_skip_reason<'l>(&self, line: &'l Line) -> Option<(&'l str, &'static str)> {
        let name: &str = match line {
            Line::User(account) => &account.username,
            Line::Vcard(document) | Line::Private(document) => &document.username,
            Line::Blocks(blocks) => &blocks.username,
            Line::Node(node) => node.username.as_deref()?,
            Line::Seen(seen) => &seen.username,
            Line::Roster(roster) => &roster.username,
            Line::AccountExtras(extras) => &extras.username,
            Line::Group(group) => &group.name,
            Line::GroupSharing(group) => &group.name,
            _ => return None,
        };
        let reason = match line {
            Line::Group(_) | Line::GroupSharing(_) => self.group_skip_reason(name)?,
            _ => self.user_skip_reason(&Localpart::parse(name).ok()?)?,
        };
        let creates_holder = matches!(line, Line::User(_) | Line::Group(_));
        (reason == REASSIGNED || !creates_holder).then_some((name, reason))
    }
}
