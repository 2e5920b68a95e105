//! What has become of a backup's accounts and groups, according to the audit log.
//!
//! The log's hash chain also proves that the backup is from this cluster's past. The cluster id cannot: a
//! restore or a recovery changes it, and may abandon the history in which the backup was taken.

use std::collections::{HashMap, HashSet};

use hearth_base::clock::Timestamp;
use hearth_base::single_line::one_line;
use hearth_state::audit::{Audit, Entry, Link};
use hearth_state::undeletions::{ARCHIVE_LABEL, FILE_NUMBER_LABEL};

/// Precedes the number of the deletion's entry, in the details of an undeletion.
pub(super) const DELETION_LABEL: &str = "undoes audit entry ";

/// How many names, files and rules are tracked. They take about 100 MiB then.
const TRACKED_MAX: usize = 500_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Unusable {
    #[error(
        "the backup is not from this cluster's history: it is from another cluster, or newer than the state that this one was restored or recovered from"
    )]
    Foreign,
    #[error(
        "the audit log no longer reaches back to the backup, so renames and erasures are unknown; use a newer backup"
    )]
    Expired,
    #[error(
        "audit entry {0} is missing or damaged, so renames and erasures since the backup are unknown; use a newer backup"
    )]
    Gap(u64),
    #[error("too many accounts, groups and files have changed since the backup; use a newer one")]
    TooOld,
}

/// The account or group that had a name in the backup.
#[derive(Clone, Debug, Default)]
pub(super) struct Holder {
    /// Its last name, if that is another.
    pub renamed: Option<String>,
    /// Set while it is deleted.
    pub deletion: Option<Deletion>,
    pub has_returned: bool,
    /// Also true for an erasure that has only begun.
    pub is_erased: bool,
    /// Its last lockout, or `Some(None)` if it was unlocked.
    pub lockout: Option<Option<Timestamp>>,
    pub has_new_password: bool,
    pub is_unbound: bool,
    /// The communication rules that named it when it was deleted.
    pub rules: Vec<u64>,
}

#[derive(Clone, Debug)]
pub(super) struct Deletion {
    pub entry: u64,
    pub at: Timestamp,
    pub by: String,
    pub archive: Option<u64>,
}

/// A name that no entry mentions still has its holder.
#[derive(Debug, Default)]
pub(super) struct Holders {
    by_original: HashMap<String, Box<Holder>>,
    /// For each name that has changed hands, the original name of its holder, if the backup has them.
    originals: HashMap<String, Option<String>>,
    /// The original names, by the entry of their deletion.
    deleted: HashMap<u64, String>,
    /// By the last name of anything that was renamed.
    former_names: HashMap<String, Vec<(String, Timestamp)>>,
    renames: usize,
}

impl Holders {
    /// The holder that had this name in the backup.
    pub(super) fn get(&self, original: &str) -> Holder {
        let holder = self.by_original.get(&one_line(original.to_owned()));
        holder
            .map(|holder| Holder::clone(holder))
            .unwrap_or_default()
    }

    /// The names that preceded this one since the backup, each with the time of its rename.
    pub(super) fn former_names(&self, last: &str) -> &[(String, Timestamp)] {
        self.former_names.get(last).map_or(&[], Vec::as_slice)
    }

    fn original(&self, name: &str) -> Option<String> {
        self.originals
            .get(name)
            .cloned()
            .unwrap_or_else(|| Some(name.to_owned()))
    }

    /// The holder that has this name now.
    fn current(&mut self, name: &str) -> Option<&mut Box<Holder>> {
        let original = self.original(name)?;
        Some(self.by_original.entry(original).or_default())
    }

    fn record(&mut self, verb: &str, name: &str, entry: &Entry) -> Option<()> {
        match verb {
            "deleted" => self.delete(name, entry),
            "erased" => {
                self.current(name)
                    .into_iter()
                    .for_each(|holder| holder.is_erased = true);
                self.delete(name, entry);
                // The only way to erase a deleted account is to create and erase one of its name.
                let first = self.by_original.get_mut(name)?;
                first.is_erased |= first.deletion.is_some();
            }
            "undeleted" => {
                let original = self
                    .deleted
                    .remove(&detail(entry, DELETION_LABEL)?.parse().ok()?)?;
                let holder = self.by_original.get_mut(&original)?;
                (holder.deletion, holder.has_returned) = (None, true);
                self.originals.insert(name.to_owned(), Some(original));
            }
            "locked out" => {
                let holder = self.current(name)?;
                holder.lockout = Some(Some(entry.at));
                holder.is_erased |= detail(entry, "until the account is erased").is_some();
            }
            "unlocked" => {
                let holder = self.current(name)?;
                (holder.lockout, holder.is_erased) = (Some(None), false);
            }
            "edited" => match detail(entry, "renamed to ") {
                Some(to) => self.rename(
                    name,
                    to.strip_suffix(" in the directory").unwrap_or(to),
                    entry.at,
                ),
                None if detail(entry, "set name = ")?.ends_with(", set password") => {
                    self.current(name)?.has_new_password = true
                }
                None => {}
            },
            _ => {}
        }
        Some(())
    }

    fn rename(&mut self, from: &str, to: &str, at: Timestamp) {
        let mut names = self.former_names.remove(from).unwrap_or_default();
        names.push((from.to_owned(), at));
        self.former_names.insert(to.to_owned(), names);
        self.renames += 1;
        let original = self.original(from);
        if let Some(holder) = self.current(from) {
            holder.renamed = (original.as_deref() != Some(to)).then(|| to.to_owned());
        }
        self.originals.insert(from.to_owned(), None);
        self.originals.insert(to.to_owned(), original);
    }

    fn delete(&mut self, name: &str, entry: &Entry) {
        if let Some(holder) = self.current(name) {
            let archive = entry
                .text
                .changes
                .as_deref()
                .and_then(|text| text.strip_prefix(ARCHIVE_LABEL));
            holder.deletion = Some(Deletion {
                entry: entry.id,
                at: entry.at,
                by: entry.text.username.clone(),
                archive: archive.and_then(leading_number),
            });
            holder.rules.extend(rules_in(entry));
        }
        let original = self.original(name);
        self.deleted
            .extend(original.map(|original| (entry.id, original)));
        self.originals.insert(name.to_owned(), None);
    }

    fn len(&self) -> usize {
        self.by_original.len() + self.originals.len() + self.renames
    }
}

#[derive(Debug, Default)]
pub(super) struct History {
    /// The newest entry of the backup.
    pub anchor: Link,
    /// The newest entry that has been read.
    pub last: Link,
    problem: Option<Unusable>,
    pub users: Holders,
    pub groups: Holders,
    /// The communication rules that ended with an account.
    pub ended_rules: HashSet<u64>,
    pub edited_rules: HashSet<u64>,
    /// The files that an administrator has removed, under all numbers that they have had.
    pub removed_files: HashSet<u64>,
    /// The number that each undeleted file had before.
    former_numbers: HashMap<u64, u64>,
}

impl History {
    pub(super) fn since(anchor: Link) -> Self {
        Self {
            anchor,
            last: anchor,
            ..Self::default()
        }
    }

    /// Checks that the entries that were read lead from the backup to the head of this log.
    pub(super) fn check(&self, audit: &Audit) -> Result<(), Unusable> {
        match self.problem {
            _ if self.anchor.id == 0 || self.anchor.id > audit.last() => Err(Unusable::Foreign),
            _ if self.anchor.id < audit.expired().id => Err(Unusable::Expired),
            Some(problem) => Err(problem),
            None if self.last.id < audit.last() => Err(Unusable::Gap(self.last.id + 1)),
            None if self.last.hash != *audit.head() => Err(Unusable::Foreign),
            None => Ok(()),
        }
    }

    pub(super) fn record(&mut self, entry: &Entry) {
        self.problem = self.problem.or_else(|| self.problem_with(entry));
        if self.problem.is_none() {
            self.last = Link {
                id: entry.id,
                hash: entry.hash,
            };
            self.interpret(entry);
        }
    }

    fn problem_with(&self, entry: &Entry) -> Option<Unusable> {
        let numbers = self.ended_rules.len()
            + self.edited_rules.len()
            + self.removed_files.len()
            + self.former_numbers.len();
        let next = self.last.id.saturating_add(1);
        match entry.follows(&self.last.hash) {
            false if entry.id == next && self.last == self.anchor => Some(Unusable::Foreign),
            false => Some(Unusable::Gap(next)),
            true => (self.users.len() + self.groups.len() + numbers / 8 > TRACKED_MAX)
                .then_some(Unusable::TooOld),
        }
    }

    /// The summaries of audit entries stay as released, so this also reads those of earlier releases.
    fn interpret(&mut self, entry: &Entry) -> Option<()> {
        let summary = entry.text.summary.as_str();
        let (verb, rest) = match summary.strip_prefix("locked out ") {
            Some(rest) => ("locked out", rest),
            None => summary.split_once(' ')?,
        };
        let (noun, name) = rest.split_once(' ')?;
        let rule = || leading_number(name.strip_prefix("rule ")?);
        match (verb, noun) {
            (_, "user") => {
                self.ended_rules
                    .extend(rules_in(entry).filter(|_| verb == "deleted"));
                self.users.record(verb, name, entry)?;
            }
            (_, "group") => self.groups.record(verb, name, entry)?,
            ("changed", "communication") => self.edited_rules.extend(rule()),
            ("deleted", "communication") => {
                self.ended_rules.remove(&rule()?);
            }
            ("undeleted", "file") => {
                let new = leading_number(detail(entry, FILE_NUMBER_LABEL)?)?;
                self.former_numbers.insert(new, leading_number(name)?);
            }
            ("removed", "file") => {
                let numbers = std::iter::successors(leading_number(name), |one| {
                    self.former_numbers.remove(one)
                });
                self.removed_files.extend(numbers);
            }
            _ => {
                let name = summary.strip_prefix("removed the single sign-on binding of ")?;
                self.users.current(name)?.is_unbound = true;
            }
        }
        Some(())
    }
}

/// The rest of the line of details that begins with `label`.
fn detail<'e>(entry: &'e Entry, label: &str) -> Option<&'e str> {
    let mut lines = entry.text.details.as_deref()?.lines();
    lines.find_map(|line| line.strip_prefix(label))
}

fn leading_number(text: &str) -> Option<u64> {
    text.split(' ').next()?.parse().ok()
}

fn rules_in(entry: &Entry) -> impl Iterator<Item = u64> {
    let deleted = detail(entry, "also deleted communication rules: ");
    let ids = deleted.or_else(|| detail(entry, "also changed communication rules: "));
    ids.unwrap_or_default()
        .split(", ")
        .filter_map(leading_number)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_state::audit::{Command, NewEntry};
    use hearth_state::testing::{arbitrary, empty};

    use super::*;

    #[test]
    fn any_lost_entry_since_the_backup_is_a_gap() {
        let mut state = empty();
        let entries = [1, 2, 3, 4].map(|index| {
            let mut proposal = arbitrary::command(Command::WriteEntry.into());
            proposal.id = None;
            proposal.audit = Some(NewEntry {
                username: "root".into(),
                node: "n1".into(),
                summary: "logged in".into(),
                details: None,
                changes: None,
                personal: None,
            });
            Entry::decode(&state.apply(index, proposal.into()).table[0].value).unwrap()
        });
        for lost in 1..=4 {
            let mut history = History::since(Link {
                id: 1,
                hash: entries[0].hash,
            });
            let kept = entries[1..].iter().filter(|entry| entry.id != lost);
            kept.for_each(|entry| history.record(entry));
            assert_eq!(
                history.check(&state.audit).err(),
                (lost > 1).then_some(Unusable::Gap(lost))
            );
        }
    }
}
