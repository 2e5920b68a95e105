//! The outcomes of an import, per object and counted by kind.

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::line::Line;
use super::{Outcomes, communication_rules, shared_bookmarks};

/// The maximum number of names in each list of a response. Further objects are only counted.
const REPORTED_NAMES_MAX: usize = 100;
/// The same for the lists that an administrator has to go through.
const REVIEWED_NAMES_MAX: usize = 1000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ImportOutcome {
    New,
    /// An identical object already exists.
    Same,
    Replaced,
    /// A different object exists and is kept.
    Different,
    /// The object is invalid or was refused, with the reason.
    Refused(String),
    /// It was not stored because its account, group or room is missing. This is not an error, and a
    /// later run adds it. The report names it if there is a reason to show.
    Skipped(Option<String>),
    /// It was removed here after an earlier import, and is left out for this reason.
    Removed(&'static str),
    /// It is older than the archive's retention, which has removed it or will at its next run.
    Expired,
}

impl ImportOutcome {
    pub(super) fn refused(reason: impl ToString) -> Self {
        Self::Refused(reason.to_string())
    }

    /// Whether the object has to be stored to achieve this outcome.
    pub(super) fn needs_write(&self) -> bool {
        matches!(self, Self::New | Self::Replaced)
    }
}

/// The outcomes of all imported objects of one kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "ImportTally")]
pub struct Tally {
    /// How many were created.
    pub new: u64,
    /// How many existed already, unchanged.
    pub same: u64,
    /// How many replaced a different object.
    pub replaced: u64,
    /// How many were not imported because a different object exists.
    pub different: u64,
    /// How many were invalid.
    pub refused: u64,
    /// How many belong to an account, group or room that does not exist.
    pub skipped: u64,
    /// How many were left out, because they were removed here after an earlier import.
    pub removed: u64,
    /// How many messages are older than the archive's retention, which removes them.
    pub expired: u64,
    /// The names of those that differ.
    pub differing: Vec<String>,
    /// The names of those that were refused or skipped, each with the reason.
    pub reasons: Vec<(String, String)>,
    /// The names of the first 1,000 that were left out, each with the reason.
    pub removals: Vec<(String, String)>,
}

/// The result of one import request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "ImportResult")]
pub struct ImportResult {
    /// The outcomes by kind of object.
    pub kinds: BTreeMap<String, Tally>,
    /// How many messages, from the first on, the client need not send.
    pub messages: u64,
    /// For how many days the archive keeps messages; 0 for no limit.
    pub archive_days: u32,
    /// Whether the archive has the import named by `former_id`, which further requests must continue.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub continues_former: bool,
    /// What this import cannot guarantee.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// In a dry run, up to 1,000 items that exist although they were removed before an import that left no receipt.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub revived: Vec<String>,
}

impl Tally {
    fn add(&mut self, name: String, outcome: ImportOutcome) {
        match outcome {
            ImportOutcome::New => self.new += 1,
            ImportOutcome::Skipped(reason) => {
                self.skipped += 1;
                self.reasons.extend(reason.map(|reason| (name, reason)));
            }
            ImportOutcome::Removed(reason) => {
                self.removed += 1;
                if self.removals.len() < REVIEWED_NAMES_MAX {
                    self.removals.push((name, reason.to_owned()));
                }
            }
            ImportOutcome::Expired => self.expired += 1,
            ImportOutcome::Same => self.same += 1,
            ImportOutcome::Replaced => self.replaced += 1,
            ImportOutcome::Different => {
                self.different += 1;
                self.differing.push(name);
            }
            ImportOutcome::Refused(reason) => {
                self.refused += 1;
                self.reasons.push((name, reason));
            }
        }
        self.differing.truncate(REPORTED_NAMES_MAX);
        self.reasons.truncate(REPORTED_NAMES_MAX);
    }

    /// Whether any object was created, replaced or refused, or differs from the existing one.
    pub fn is_changed(&self) -> bool {
        self.new + self.replaced + self.different + self.refused > 0
    }

    /// The count and label of each outcome.
    pub fn counts(&self) -> [(u64, &'static str); 8] {
        [
            (self.new, "new"),
            (self.same, "as before"),
            (self.replaced, "replaced"),
            (self.different, "different here"),
            (self.refused, "refused"),
            (
                self.skipped,
                "skipped (not applicable, or no such account, group or room)",
            ),
            (self.removed, "left out (removed here)"),
            (self.expired, "expired"),
        ]
    }

    /// The non-zero counts as text.
    pub fn text(&self) -> String {
        let counts = self.counts();
        let counts = counts.iter().filter(|(count, _)| *count > 0);
        let counts: Vec<String> = counts
            .map(|(count, what)| format!("{count} {what}"))
            .collect();
        counts.join(", ")
    }

    /// Adds the counts of another batch of the same kind.
    pub fn merge(&mut self, other: Self) {
        self.new += other.new;
        self.same += other.same;
        self.replaced += other.replaced;
        self.different += other.different;
        self.refused += other.refused;
        self.skipped += other.skipped;
        self.removed += other.removed;
        self.expired += other.expired;
        self.differing.extend(other.differing);
        self.reasons.extend(other.reasons);
        self.removals.extend(other.removals);
        self.removals.truncate(REVIEWED_NAMES_MAX);
        self.differing.truncate(REPORTED_NAMES_MAX);
        self.reasons.truncate(REPORTED_NAMES_MAX);
    }
}

impl ImportResult {
    pub(super) fn add(&mut self, kind: &str, outcomes: Outcomes) {
        if outcomes.is_empty() {
            return;
        }
        let tally = self.kinds.entry(kind.to_owned()).or_default();
        for (name, outcome) in outcomes {
            tally.add(name, outcome);
        }
    }

    pub(super) fn add_revived(&mut self, item: String) {
        if self.revived.len() < REVIEWED_NAMES_MAX {
            self.revived.push(item);
        }
    }

    /// One line per kind, for the audit log.
    pub fn lines(&self) -> Vec<String> {
        let line = |(kind, tally): (&String, &Tally)| format!("{kind} = {}", tally.text());
        self.kinds.iter().map(line).collect()
    }

    /// Adds the result of a later request.
    pub fn merge(&mut self, other: Self) {
        for (kind, tally) in other.kinds {
            self.kinds.entry(kind).or_default().merge(tally);
        }
        self.messages = self.messages.max(other.messages);
        self.archive_days = self.archive_days.max(other.archive_days);
        self.warnings.extend(other.warnings);
        self.revived.extend(other.revived);
        self.revived.truncate(REVIEWED_NAMES_MAX);
    }
}

/// The human-readable report.
impl fmt::Display for ImportResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = self.kinds.keys().map(String::len).max().unwrap_or(0);
        for (kind, tally) in &self.kinds {
            writeln!(f, "{kind:<width$}  {}", tally.text())?;
        }
        for (kind, tally) in &self.kinds {
            if !tally.differing.is_empty() {
                writeln!(f, "{kind} that differ here: {}", tally.differing.join(", "))?;
            }
            for (name, reason) in &tally.reasons {
                writeln!(f, "{kind}: {name}: {reason}")?;
            }
        }

        let mut by_reason = BTreeMap::<&str, Vec<&str>>::new();
        for (name, reason) in self.kinds.values().flat_map(|tally| &tally.removals) {
            by_reason.entry(reason).or_default().push(name);
        }
        for (reason, names) in by_reason {
            write_list(f, &format!("Left out: {reason}"), &names)?;
        }

        let title = "Probably revived by an earlier import";
        write_list(
            f,
            title,
            &Vec::from_iter(self.revived.iter().map(String::as_str)),
        )?;
        if self.revived.len() == REVIEWED_NAMES_MAX {
            writeln!(f, "  and possibly more: remove these, and check again")?;
        }
        write_list(
            f,
            "Warnings",
            &Vec::from_iter(self.warnings.iter().map(String::as_str)),
        )
    }
}

/// Control characters are replaced, so that user-supplied names cannot affect a terminal.
fn write_list(f: &mut fmt::Formatter<'_>, title: &str, lines: &[&str]) -> fmt::Result {
    if !lines.is_empty() {
        writeln!(f, "\n{title}")?;
    }
    for line in lines {
        writeln!(f, "  {}", line.replace(char::is_control, " "))?;
    }
    Ok(())
}

impl Line {
    /// The report key for this kind of object.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Begin(_) => "begin",
            Self::Service(_) => "services",
            Self::User(_) => "users",
            Self::Vcard(_) => "vcards",
            Self::Private(_) => "private",
            Self::Blocks(_) => "blocks",
            Self::Node(_) => "nodes",
            Self::Roster(_) => "rosters",
            Self::Group(_) => "groups",
            Self::Room(_) => "rooms",
            Self::Retired(_) => "retired",
            Self::Message(_) => "messages",
            Self::Property(_) => "properties",
            Self::End(_) => "end",
            Self::Directory(_) => "directory",
            Self::RoomVcard(_) => "room vcards",
            Self::Seen(_) => "last seen",
            Self::AccountExtras(_) => "external accounts",
            Self::GroupSharing(_) => "external groups",
            Self::Component(_) => "components",
            Self::RemoteDomain(_) => "federation rules",
            Self::CommunicationRules(_) => communication_rules::KIND,
            Self::SharedBookmark(_) => shared_bookmarks::KIND,
        }
    }

    /// The approximate size in bytes.
    pub fn size(&self) -> usize {
        /// Estimated bytes for the other fields of an object, and for each element of a list.
        const BASE_BYTES: usize = 256;
        const ELEMENT_BYTES: usize = 48;
        BASE_BYTES
            + match self {
                Self::Vcard(document) | Self::Private(document) => document.xml.len(),
                Self::RoomVcard(vcard) => vcard.xml.len(),
                Self::Message(message) => message.stanza.len(),
                Self::Roster(roster) => roster.contacts.len() * 2 * ELEMENT_BYTES,
                Self::Group(group) => (group.admins.len() + group.members.len()) * ELEMENT_BYTES,
                Self::Room(room) => room.affiliations.len() * ELEMENT_BYTES,
                Self::CommunicationRules(list) => list.rules.len() * BASE_BYTES,
                Self::SharedBookmark(one) => (one.groups.len() + one.users.len()) * ELEMENT_BYTES,
                Self::Blocks(blocks) => {
                    blocks.jids.len() * ELEMENT_BYTES + blocks.lists.as_ref().map_or(0, String::len)
                }
                Self::Node(node) => {
                    let jids = node.affiliations.len() + node.subscriptions.len();
                    let items = node
                        .items
                        .iter()
                        .map(|item| ELEMENT_BYTES + item.payload.len());
                    jids * ELEMENT_BYTES + items.sum::<usize>()
                }
                _ => 0,
            }
    }
}
