//! The history of earlier imports, and of names reassigned since, as read from the audit log.
//!
//! A dump identifies users and groups only by name. Once the holder of a name has been renamed or
//! deleted, the dump's data under that name does not belong to the next holder.

use std::collections::HashMap;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::single_line::one_line;
use hearth_state::State;
use hearth_state::audit::Entry;
use hearth_state::users::User;

use super::Importer;
use super::ServiceError;

/// The summaries of an import's two audit entries. The first is followed by the source.
pub(crate) const BEGIN_SUMMARY: &str = "began to import ";
pub(crate) const END_SUMMARY: &str = "ended an import";

#[derive(Clone, Debug, Default)]
pub(crate) struct ImportHistory {
    /// The id of the next audit entry to read.
    next: u64,
    /// The start of each import, and its end. Only the last one can be unfinished.
    runs: Vec<(Timestamp, Option<Timestamp>)>,
    /// By kind of object, the end of the last import whose report had that kind.
    last_report: HashMap<String, Timestamp>,
    users: NameChanges,
    groups: NameChanges,
}

/// Renames and deletions since the first import.
#[derive(Clone, Debug, Default)]
struct NameChanges {
    /// When each name was released.
    released: HashMap<String, Timestamp>,
    /// The names that were taken by a rename, with the holder's original name if they had one.
    renamed: HashMap<String, Option<String>>,
}

impl NameChanges {
    /// Returns the original name of the holder.
    fn release(&mut self, name: &str, at: Timestamp) -> Option<String> {
        let is_original = !self.released.contains_key(name);
        self.released.entry(name.to_owned()).or_insert(at);
        let earlier = self.renamed.remove(name);
        earlier.unwrap_or_else(|| is_original.then(|| name.to_owned()))
    }

    fn rename(&mut self, from: &str, to: &str, at: Timestamp) {
        let original = self.release(from, at);
        if original.as_deref() == Some(to) {
            self.released.remove(to);
        } else {
            self.renamed.insert(to.to_owned(), original);
        }
    }
}

impl ImportHistory {
    fn record(&mut self, entry: &Entry) {
        self.next = entry.id + 1;
        let (at, summary) = (entry.at, entry.text.summary.as_str());
        if summary.starts_with(BEGIN_SUMMARY) {
            self.runs.retain(|(_, end)| end.is_some());
            self.runs.push((at, None));
        }
        let Some((_, end)) = self.runs.last_mut() else {
            return;
        };
        let mut details = entry.text.details.as_deref().unwrap_or_default().lines();
        if summary == END_SUMMARY {
            *end = Some(at);
            let kinds = details.filter_map(|line| line.split_once(" = "));
            self.last_report
                .extend(kinds.map(|(kind, _)| (kind.to_owned(), at)));
            return;
        }
        let mut words = summary.splitn(3, ' ');
        let (verb, noun, name) = (words.next(), words.next(), words.next());
        let (names, name) = match (noun, name) {
            (Some("user"), Some(name)) => (&mut self.users, name),
            (Some("group"), Some(name)) => (&mut self.groups, name),
            _ => return,
        };
        if matches!(verb, Some("deleted" | "erased")) {
            names.release(name, at);
        } else if verb == Some("edited")
            && let Some(to) = details.find_map(|line| line.strip_prefix("renamed to "))
        {
            names.rename(name, to.strip_suffix(" in the directory").unwrap_or(to), at);
        }
    }

    pub(crate) fn has_import(&self) -> bool {
        !self.runs.is_empty()
    }

    /// When the last finished import that reported this kind of object ended.
    pub(crate) fn last_report(&self, kind: &str) -> Option<Timestamp> {
        self.last_report.get(kind).copied()
    }

    /// Whether the account took its name after an earlier holder released it. An account that an
    /// import has recreated from the dump is that earlier holder.
    pub(crate) fn is_successor(&self, name: &str, user: &User) -> bool {
        let Some(released) = self.users.released.get(name) else {
            return false;
        };
        let is_during = |(start, end): &(Timestamp, Option<Timestamp>)| {
            *start <= user.created && end.is_none_or(|end| user.created <= end)
        };
        let is_recreated = user.entry.is_none()
            && !self.users.renamed.contains_key(name)
            && (user.created < *released || self.runs.iter().any(is_during));
        !is_recreated
    }

    /// Whether a group of this name was renamed or deleted.
    pub(crate) fn is_released_group(&self, name: &str) -> bool {
        self.groups
            .released
            .contains_key(&one_line(name.to_owned()))
    }
}

impl Importer {
    /// The history up to this state. Each audit entry is read only once per process.
    pub(super) async fn import_history(
        &self,
        state: &State,
    ) -> Result<Arc<ImportHistory>, ServiceError> {
        let mut cached = self.import_history.lock().await;
        if cached.next <= state.audit.last() {
            let history = ImportHistory::clone(&cached);
            let read = self
                .audit
                .fold(state, history.next, history, ImportHistory::record);
            *cached = Arc::new(read.await?);
        }
        Ok(Arc::clone(&cached))
    }
}
