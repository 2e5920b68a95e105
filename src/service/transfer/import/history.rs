//! The history of earlier imports, and of what was removed or reassigned since, as read from the audit log.
//!
//! A dump identifies users and groups only by name. Once the holder of a name has been renamed or
//! deleted, the dump's data under that name does not belong to the next holder. The history also stands
//! in for the receipt of an import that has left none.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::single_line::one_line;
use hearth_state::State;
use hearth_state::audit::Entry;
use hearth_state::properties::ADMINS;
use hearth_state::undeletions::Name;
use hearth_state::users::User;

use super::inventory::logged_affiliation;
use super::item::{Holder, Item, Key, Kind};
use super::report::parse_tally;
use super::{Import, Importer, ServiceError};
use crate::chat::audit::{Recorded, recorded_by};

/// The summaries of an import's two audit entries. The first is followed by the source.
pub(crate) const BEGIN_SUMMARY: &str = "began to import ";
pub(crate) const END_SUMMARY: &str = "ended an import";

/// The summaries that record the removal of the item whose name follows.
const REMOVALS: [(&str, Kind); 8] = [
    ("unlocked user ", Kind::Lockout),
    ("destroyed MUC room ", Kind::Room),
    ("deleted the shared bookmark for ", Kind::Bookmark),
    ("deleted component ", Kind::Component),
    ("deleted the federation rule for ", Kind::FederationRule),
    ("deleted server property ", Kind::Property),
    ("deleted server property ", Kind::Value),
    ("Updated server property ", Kind::Value),
];
/// The summaries that record that somebody has added it again.
const ADDITIONS: [(&str, Kind); 9] = [
    ("locked out user ", Kind::Lockout),
    ("created new user ", Kind::Account),
    ("undeleted user ", Kind::Account),
    ("created new group ", Kind::Group),
    ("undeleted group ", Kind::Group),
    ("set the shared bookmark for ", Kind::Bookmark),
    ("created component ", Kind::Component),
    ("set the federation rule for ", Kind::FederationRule),
    ("Updated server property ", Kind::Property),
];

/// Kinds of line that precede the messages of an import, each with its label in the first audit entry.
const BEFORE_MESSAGES: [(&str, &str); 7] = [
    ("users", "accounts"),
    ("vcards", "vCards"),
    ("private", "elements of private storage"),
    ("blocks", "privacy lists"),
    ("nodes", "nodes of publish-subscribe"),
    ("rosters", "contacts"),
    ("rooms", "rooms"),
];

/// How much older than its audit entry an account can be that was created here.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(3600);

#[derive(Clone, Debug, Default)]
pub(crate) struct ImportHistory {
    /// The id of the next audit entry to read.
    next: u64,
    /// The time of the cluster's first audit entry, unless that has expired.
    started: Option<Timestamp>,
    runs: Vec<Run>,
    /// When the first import with accounts began, and the first with groups.
    first_accounts: Option<Timestamp>,
    first_groups: Option<Timestamp>,
    users: NameChanges,
    groups: NameChanges,
    /// The original names of the accounts that were erased.
    erased: HashSet<String>,
    /// When an item was last removed, unless somebody has added it again.
    removals: HashMap<Key, Timestamp>,
    /// When a group was last created by name.
    new_groups: HashMap<Key, Timestamp>,
}

/// One run of an import, as its two audit entries describe it.
#[derive(Clone, Debug)]
struct Run {
    /// The id of its first audit entry.
    entry: u64,
    began: Timestamp,
    /// `None` if it was interrupted or is still running.
    ended: Option<Timestamp>,
    /// The labels of what its dump has.
    announced: BTreeSet<String>,
    /// The kinds of line of which it has not skipped or refused all. Empty until it ends.
    stored: BTreeSet<String>,
}

/// The earlier imports that may have stored items of one kind without a receipt. Each time is that of an import.
#[derive(Debug, Default)]
pub(super) struct Precedents {
    /// Whether there may be others, of which neither the audit log nor the receipt tells.
    pub are_unknown: bool,
    /// The start of the first one.
    pub first: Option<Timestamp>,
    /// The last one that is known to have processed all its lines of this kind.
    pub last_complete: Option<Timestamp>,
    pub last_interrupted: Option<Timestamp>,
    /// The start of the last one, complete or not.
    pub last_begun: Option<Timestamp>,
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
    /// Notes that the holder has given up a name. Returns what they were called at the first import, or
    /// `None` if they were created under a name that an earlier holder had released.
    fn release(&mut self, name: &str, at: Timestamp) -> Option<String> {
        let is_original = !self.released.contains_key(name);
        self.released.entry(name.to_owned()).or_insert(at);

        match self.renamed.remove(name) {
            Some(original) => original,
            None => is_original.then(|| name.to_owned()),
        }
    }

    fn rename(&mut self, from: &str, to: &str, at: Timestamp) {
        let original = self.release(from, at);
        if original.as_deref() == Some(to) {
            // The holder has their original name back, so the dump's data is theirs again.
            self.released.remove(to);
        } else {
            self.renamed.insert(to.to_owned(), original);
        }
    }
}

fn details(entry: &Entry) -> impl Iterator<Item = &str> {
    entry.text.details.as_deref().unwrap_or_default().lines()
}

/// The lines `name = value` of an entry's details.
fn fields(entry: &Entry) -> impl Iterator<Item = (&str, &str)> {
    details(entry).filter_map(|line| line.split_once(" = "))
}

/// The keys of the items that a summary names after one of these prefixes.
fn named(prefixes: &[(&str, Kind)], summary: &str) -> Vec<Key> {
    let key = |(prefix, kind): &(&str, Kind)| Some(kind.named(summary.strip_prefix(prefix)?).key());
    prefixes.iter().filter_map(key).collect()
}

fn field<'e>(entry: &'e Entry, name: &str) -> Option<&'e str> {
    fields(entry).find_map(|(other, value)| (other == name).then_some(value))
}

/// The memberships of a user in a list of groups. A group's name can contain the separator.
fn memberships(groups: &str, jid: &str) -> Vec<Key> {
    let names = groups.split(", ").chain([groups]);
    Vec::from_iter(names.map(|group| Kind::Member.within(group, jid).key()))
}

/// The parts of accounts, groups and rooms whose removal an entry records.
fn removed_parts(entry: &Entry) -> Option<Vec<Key>> {
    let summary = &entry.text.summary;

    if let Some(owner) = summary.strip_prefix("deleted roster item from ") {
        return Some(vec![
            Kind::Contact.within(owner, field(entry, "jid")?).key(),
        ]);
    }
    if let Some(groups) = summary.strip_prefix("updated group membership for ") {
        return Some(memberships(groups, field(entry, "removed username")?));
    }
    if let Some(jid) = summary.strip_prefix("took the rights of an administrator from ") {
        return Some(vec![Kind::Permission.within(ADMINS, jid).key()]);
    }
    if let Some(user) = summary.strip_prefix("edited user ") {
        let kind = match details(entry).next()? {
            "deleted vCard" => Kind::Vcard,
            "removed the picture" => Kind::Avatar,
            _ => return None,
        };
        return Some(vec![kind.named(user).key()]);
    }

    let rest = summary.strip_prefix("set MUC affiliation to none for ")?;
    let (affiliate, room) = rest.rsplit_once(" in ")?;
    let affiliate = affiliate.strip_prefix("members of ").unwrap_or(affiliate);
    Some(vec![logged_affiliation(room, affiliate).key()])
}

/// The memberships and permissions whose addition an entry records.
fn added_parts(entry: &Entry) -> Option<Vec<Key>> {
    let summary = &entry.text.summary;

    if let Some(groups) = summary.strip_prefix("added group member to ") {
        return Some(memberships(groups, field(entry, "username")?));
    }

    let jid = summary
        .strip_prefix("made ")?
        .strip_suffix(" an administrator")?;
    Some(vec![Kind::Permission.within(ADMINS, jid).key()])
}

impl ImportHistory {
    fn record(&mut self, entry: &Entry) {
        self.next = entry.id + 1;
        if entry.id == 1 {
            self.started = Some(entry.at);
        }

        let summary = entry.text.summary.as_str();
        if summary.starts_with(BEGIN_SUMMARY) {
            self.record_begin(entry);
        } else if summary == END_SUMMARY {
            self.record_end(entry);
        } else if self.has_import() {
            self.record_item_change(entry);
            self.record_name_change(entry);
        }
    }

    fn record_begin(&mut self, entry: &Entry) {
        let announced: BTreeSet<_> = fields(entry).map(|(label, _)| label.to_owned()).collect();
        let if_announced = |label: &str| announced.contains(label).then_some(entry.at);
        self.first_accounts = self.first_accounts.or(if_announced("accounts"));
        self.first_groups = self.first_groups.or(if_announced("groups"));

        self.runs.push(Run {
            entry: entry.id,
            began: entry.at,
            ended: None,
            announced,
            stored: BTreeSet::new(),
        });
    }

    fn record_end(&mut self, entry: &Entry) {
        let Some(run) = self.runs.iter_mut().rfind(|run| run.ended.is_none()) else {
            return;
        };
        run.ended = Some(entry.at);

        for (kind, counts) in fields(entry) {
            let tally = parse_tally(counts);
            let counts = [
                tally.new,
                tally.same,
                tally.replaced,
                tally.different,
                tally.removed,
            ];
            if counts.iter().any(|count| *count > 0) {
                run.stored.insert(kind.to_owned());
            }
        }
    }

    fn record_item_change(&mut self, entry: &Entry) {
        let summary = entry.text.summary.as_str();

        let removed = [
            named(&REMOVALS, summary),
            removed_parts(entry).unwrap_or_default(),
        ];
        for key in removed.concat() {
            self.removals.insert(key, entry.at);
        }

        let added = [
            named(&ADDITIONS, summary),
            added_parts(entry).unwrap_or_default(),
        ];
        for key in added.concat() {
            self.removals.remove(&key);
        }

        if let Some(name) = summary.strip_prefix("created new group ") {
            self.new_groups
                .insert(Kind::Group.named(name).key(), entry.at);
        }
    }

    fn record_name_change(&mut self, entry: &Entry) {
        let (name, renamed_to, is_erasure) = match recorded_by(entry) {
            Some(Recorded::Deleted(deleted)) => (deleted.name, None, deleted.is_erasure),
            Some(Recorded::Renamed { from, to }) => (from, Some(to.kind_and_text().1), false),
            _ => return,
        };
        let (names, kind) = match name {
            Name::User(_) => (&mut self.users, Kind::Account),
            _ => (&mut self.groups, Kind::Group),
        };
        let (_, name) = name.kind_and_text();

        if let Some(to) = renamed_to {
            names.rename(&name, &to, entry.at);
            self.removals.remove(&kind.named(&to).key());
        } else {
            let original = names.release(&name, entry.at);
            self.erased.extend(original.filter(|_| is_erasure));
        }
        self.removals.insert(kind.named(&name).key(), entry.at);
    }

    pub(crate) fn has_import(&self) -> bool {
        !self.runs.is_empty()
    }

    /// Whether the last import was interrupted and has left no receipt.
    pub(super) fn ends_without_receipt(&self, state: &State) -> bool {
        let last = self.runs.last();
        last.is_some_and(|run| run.ended.is_none() && !run.has_receipt(state))
    }

    /// The earlier imports that may have stored this kind of line without a receipt.
    pub(super) fn precedents(
        &self,
        kind: &str,
        state: &State,
        import: &Import,
        is_dry_run: bool,
    ) -> Precedents {
        let receipt = state.audit.receipt();
        let log_predates_receipt = receipt.starts_after() > 0;
        let has_expired_entries = state.audit.first() > 1;
        let mut found = Precedents {
            are_unknown: receipt.is_incomplete() || (log_predates_receipt && has_expired_entries),
            ..Precedents::default()
        };

        // The last run is the current import, unless that is a dry run, which leaves no audit entry.
        let earlier = match self.runs.split_last() {
            Some((current, earlier)) if current.ended.is_none() && !is_dry_run => earlier,
            _ => self.runs.as_slice(),
        };

        // Stored messages of this dump prove that a run has got past the lines that are sent before them.
        let has_messages = state.messages.resume_position(&import.id) > 0;
        let is_kind_complete = has_messages && all_precede_messages(earlier, kind);

        for run in earlier {
            let has_receipt = run.has_receipt(state);
            if run.ended.is_some() && (has_receipt || !run.stored.contains(kind)) {
                continue;
            }

            // An interrupted import can lack the receipt for its last batch. So even if it has a receipt,
            // the removals that the audit log shows since its start count.
            found.first.get_or_insert(run.began);
            if has_receipt {
                continue;
            }

            found.last_begun = Some(run.began);
            match run.ended.or(is_kind_complete.then_some(run.began)) {
                Some(at) => found.last_complete = Some(at),
                None => found.last_interrupted = Some(run.began),
            }
        }
        found
    }

    pub(super) fn removed_at(&self, key: Key) -> Option<Timestamp> {
        self.removals.get(&key).copied()
    }

    /// When an item was last removed, by itself or as the audit log refers to it.
    pub(super) fn removal_of(&self, item: &Item) -> Option<Timestamp> {
        let own = self.removed_at(item.id.key());
        own.max(self.removed_at(item.logged_as.key()))
    }

    /// Since when an account or group has been here, as far as that is known.
    pub(super) fn arrival(&self, holder: &Holder, state: &State) -> Option<Timestamp> {
        match holder {
            Holder::User(name) => {
                let user = state.users.get(name)?;

                // An imported account keeps its creation time. `admin` was here before it was replaced.
                let predates_cluster = Some(user.created.later(MAX_CLOCK_SKEW)) < self.started;
                match predates_cluster && name.as_str() != "admin" {
                    true => self.first_accounts,
                    false => Some(user.created),
                }
            }
            Holder::Group(name) => {
                let is_local = state.groups.get(name)?.entry.is_none();
                let created = self.new_groups.get(&holder.key()).copied();
                created.or(self.first_groups.filter(|_| is_local))
            }
            Holder::Room(_) | Holder::Service(_) => None,
        }
    }

    /// Whether the account that had this name at the first import was erased.
    pub(super) fn is_erased(&self, name: &str) -> bool {
        self.erased.contains(name)
    }

    /// Whether the account took its name after an earlier holder released it. An account that an
    /// import of an older release has recreated from the dump is that earlier holder.
    pub(crate) fn is_successor(&self, name: &str, user: &User) -> bool {
        let Some(released) = self.users.released.get(name) else {
            return false;
        };

        // An imported account has the creation time from the dump, or else the time of the import.
        let is_during = |run: &Run| run.began <= user.created && Some(user.created) <= run.ended;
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

impl Run {
    fn has_receipt(&self, state: &State) -> bool {
        self.entry > state.audit.receipt().starts_after()
    }
}

/// Whether the runs were all interrupted, and whichever of them got to its messages has stored this kind before.
fn all_precede_messages(runs: &[Run], kind: &str) -> bool {
    let label = BEFORE_MESSAGES.iter().find(|(other, _)| *other == kind);
    label.is_some_and(|(_, label)| {
        let has_kind = |run: &Run| run.ended.is_none() && run.announced.contains(*label);
        runs.iter().all(has_kind)
    })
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
