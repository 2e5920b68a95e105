//! The audit log: who changed what, from where, and through which node.
//!
//! The entries are in a table on disk. They form a hash chain, and the state keeps the newest hash,
//! so nodes with equal checksums have equal logs and tampering is detected.
//!
//! The oldest entries can expire. The state then keeps the hash of the last expired entry as the
//! anchor of the chain.

mod personal;
mod receipt;
mod subjects;

use std::borrow::Cow;
use std::ops::Range;

use hearth_base::clock::Timestamp;
use hearth_base::formats::{self, OLDEST, Since};
use hearth_base::jid::Localpart;
use ring::digest;
use serde::{Deserialize, Serialize};

use self::personal::{AccountKeys, KeyRecord, NewKeys};
pub use self::personal::{Field, KeyBytes, PersonalDetails, Sealed, Span};
pub use self::receipt::Receipt;
pub(crate) use self::subjects::MAX_SUBJECTS;
pub use self::subjects::{AccountKey, Subject, Subjects};
use crate::encoding::{self, DecodeError};
use crate::tables::KeyRanges;
use crate::undeletions::{Journal, journal};
use crate::util::text::truncate;
use crate::{
    Collection, Context, Effect, FormatRules, Output, Records, Refusal, State, Table, TablePut,
};

/// The longest summary, in characters. A longer one is truncated and ends in `...`.
pub(crate) const MAX_SUMMARY_CHARS: usize = 250;

/// The most that a usual [`Entry`] takes besides its texts: numbers, lengths, one subject and the hash.
const MAX_OVERHEAD_BYTES: usize = 96;

/// An entry as a node proposes it. It is written if the command is executed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewEntry {
    /// An administrator's name, or `REST API` for the shared secret.
    pub username: String,
    /// Host name of the node that received the request.
    pub node: String,
    /// Uses Openfire's wording.
    pub summary: String,
    /// It may have several lines.
    pub details: Option<String>,
    /// The old and new values, one change per line. Filled in by the state machine; the API does
    /// not show it.
    pub changes: Option<String>,
    /// `None` before format 4, and in a stored entry.
    #[serde(with = "Since::<4>")]
    pub personal: Option<PersonalDetails>,
    /// What the entry is about, besides what its command changes. `None` before format 7, and in a stored entry.
    #[serde(with = "Since::<7>")]
    pub subjects: Option<Vec<Subject>>,
}

impl NewEntry {
    /// Puts a note before the details.
    pub(crate) fn add_note(&mut self, mut note: String) {
        if let Some(details) = &self.details {
            let spans = self
                .personal
                .iter_mut()
                .flat_map(|personal| &mut personal.spans);
            for span in spans.filter(|span| span.field == Field::Details) {
                span.range = span.range.start + note.len() + 1..span.range.end + note.len() + 1;
            }
            note = [note.as_str(), "\n", details.as_str()].concat();
        }
        self.details = Some(note);
    }

    /// The size of a buffer that holds an encoded [`Entry`] with this text.
    fn capacity(&self) -> usize {
        let optional = self.details.iter().chain(&self.changes);
        let texts = [&self.username, &self.node, &self.summary];
        let texts = texts.into_iter().chain(optional);
        MAX_OVERHEAD_BYTES + texts.map(String::len).sum::<usize>()
    }
}

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Entries are counted from 1. The only gaps are the [skipped](Audit::skipped) numbers.
    pub id: u64,
    pub at: Timestamp,
    /// It lacks the personal details until [`Audit::reveal`] puts them back.
    pub text: NewEntry,
    /// SHA-256 over the hash of the entry before it and this entry's other fields.
    pub hash: [u8; 32],
    #[serde(with = "Since::<4>")]
    pub sealed: Vec<Sealed>,
    /// `None` if the entry can only be found by its text.
    #[serde(with = "Since::<7>")]
    pub subjects: Option<Subjects>,
}

impl Entry {
    /// Decodes an entry of the audit table.
    ///
    /// # Errors
    /// The bytes are corrupt.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        encoding::decode(bytes)
    }

    /// Whether this entry comes after the one with the hash `previous`, and is unchanged.
    pub fn follows(&self, previous: &[u8; 32]) -> bool {
        self.hash_after(previous) == self.hash
    }

    /// The hash covers the entry's encoding in format 1, whatever format it is stored in, and then
    /// its encrypted details and its subjects.
    fn hash_after(&self, previous: &[u8; 32]) -> [u8; 32] {
        // Without the CPU's SHA extensions, `ring` is about twice as fast as `sha2`.
        let mut hasher = digest::Context::new(&digest::SHA256);
        hasher.update(previous);

        formats::with_format(OLDEST, || {
            let text = &self.text;
            hasher.update(&encoding::record_with_capacity(
                &(self.id, self.at, text),
                text.capacity(),
            ));
            if !self.sealed.is_empty() {
                hasher.update(&encoding::record(&self.sealed));
            }
            if let Some(subjects) = &self.subjects {
                hasher.update(&encoding::record(subjects));
            }
        });

        let mut hash = [0; digest::SHA256_OUTPUT_LEN];
        hash.copy_from_slice(hasher.finish().as_ref());
        hash
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Changes nothing, so that only the proposal's audit entry is written, as for a failed login.
    WriteEntry,
    /// Expires all entries up to this one. The newest entry always stays.
    #[serde(serialize_with = "Since::<2>::variant")]
    Expire(Link),
    /// Starts an import. Its audit entry and that of `EndImport` stand in for all changes between
    /// them.
    #[serde(serialize_with = "Since::<2>::variant")]
    BeginImport(ImportId),
    #[serde(serialize_with = "Since::<2>::variant")]
    EndImport(ImportId),
    /// Makes the personal details of an account unreadable in all entries.
    #[serde(serialize_with = "Since::<4>::variant")]
    EraseDetails(Localpart),
    /// Adds digests to the import [`Receipt`].
    #[serde(serialize_with = "Since::<6>::variant")]
    ExtendReceipt(Vec<u64>),
}

/// Identifies an import by a digest of the source server's data.
pub type ImportId = [u8; 32];

/// How many imports can be in progress. Beyond that, the oldest has to start again.
const MAX_IMPORTS: usize = 8;

/// A link in the hash chain: an entry's number and hash.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// Its number; 0 before the first entry.
    pub id: u64,
    pub hash: [u8; 32],
}

/// The state of the audit log: the two ends of the hash chain.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Audit {
    last: u64,
    head: [u8; 32],
    /// The last entry that has expired.
    #[serde(with = "Since::<2>")]
    expired: Link,
    /// The imports that have begun and not ended, oldest first.
    #[serde(with = "Since::<2>")]
    imports: Vec<ImportId>,
    /// Each key is a snapshot record of its own.
    #[serde(skip)]
    keys: AccountKeys,
    #[serde(with = "Since::<6>")]
    receipt: Receipt,
    /// It has snapshot records of its own.
    #[serde(skip)]
    journal: Journal,
    /// Each range is a snapshot record of its own.
    #[serde(skip)]
    skipped: KeyRanges,
}

/// A snapshot record from format 4 on. Older formats have only the first, without this enum.
#[derive(Serialize, Deserialize)]
enum Record<Chain> {
    Chain(Chain),
    Key(KeyRecord),
    #[serde(serialize_with = "Since::<6>::variant")]
    Receipt(Vec<u64>),
    #[serde(serialize_with = "Since::<6>::variant")]
    Journal(journal::Record),
    #[serde(serialize_with = "Since::<6>::variant")]
    Skipped(Range<u64>),
}

impl Audit {
    /// Puts the personal details back into a stored entry, except those that were erased. The entry no
    /// longer verifies then.
    pub fn reveal(&self, entry: &mut Entry) {
        self.keys.reveal(entry);
    }

    /// `None` if no entry is about this account.
    pub fn key_of(&self, account: &str) -> Option<AccountKey> {
        self.keys.get(account)
    }

    /// Number of the newest entry, or 0.
    pub fn last(&self) -> u64 {
        self.last
    }

    /// Hash of the newest entry.
    pub fn head(&self) -> &[u8; 32] {
        &self.head
    }

    /// Number of the oldest entry that has not expired.
    pub fn first(&self) -> u64 {
        self.expired.id + 1
    }

    /// The anchor of the chain: the last expired entry.
    pub fn expired(&self) -> Link {
        self.expired
    }

    /// How many entries there are.
    pub fn count(&self) -> u64 {
        let used = self.skipped.gaps(self.first()..self.last + 1);
        used.iter().map(|ids| ids.end - ids.start).sum()
    }

    /// The numbers that a [rewind](crate::nodes::Rewind) has left out. The hash chain continues across them.
    pub fn skipped(&self) -> &KeyRanges {
        &self.skipped
    }

    /// The log entry that causes this also appends the audit entry `next`.
    fn skip_to(&mut self, next: u64) {
        self.skipped.insert(self.last + 1..next);
        self.last = self.last.max(next - 1);
    }

    fn expire(&mut self, upto: Link) {
        if (self.expired.id + 1..self.last).contains(&upto.id) {
            self.expired = upto;
            self.keys.expire(upto.id);
            self.journal.drop_before(upto.id);
        }
    }

    /// Whether this import has begun and not ended.
    pub fn is_importing(&self, import: &ImportId) -> bool {
        self.imports.contains(import)
    }

    /// What the imports have stored.
    pub fn receipt(&self) -> &Receipt {
        &self.receipt
    }

    pub fn journal(&self) -> &Journal {
        &self.journal
    }

    fn begin(&mut self, import: ImportId) {
        self.receipt.begin_import();
        self.end(&import);
        self.imports.push(import);
        if self.imports.len() > MAX_IMPORTS {
            self.imports.remove(0);
        }
    }

    fn end(&mut self, import: &ImportId) {
        self.imports.retain(|other| other != import);
    }

    pub(crate) fn append(&mut self, cx: &Context, mut text: NewEntry) -> TablePut {
        if let Cow::Owned(summary) = truncate(&text.summary, MAX_SUMMARY_CHARS) {
            text.summary = summary;
        }

        // The hash covers the details in encrypted form, so the chain still verifies after an erasure.
        self.last += 1;
        let mut new_keys = NewKeys::of(self.last, &text);
        let sealed = self.keys.seal(cx.at, &mut new_keys, &mut text);
        let subjects = text
            .subjects
            .take()
            .map(|all| self.keys.tag(&mut new_keys, all));

        let mut entry = Entry {
            id: self.last,
            at: cx.at,
            text,
            hash: [0; 32],
            sealed,
            subjects,
        };
        entry.hash = entry.hash_after(&self.head);
        self.head = entry.hash;

        TablePut {
            table: Table::Audit,
            key: entry.id,
            value: encoding::record_with_capacity(&entry, entry.text.capacity()),
            index_keys: Vec::new(),
        }
    }
}

impl Collection for Audit {
    type Command = Command;

    fn execute(&mut self, cx: &Context, command: Command, _: &State) -> Result<Output, Refusal> {
        match command {
            Command::WriteEntry => {}
            Command::Expire(upto) => self.expire(upto),
            Command::BeginImport(import) => self.begin(import),
            Command::EndImport(import) => self.end(&import),
            Command::EraseDetails(account) => {
                self.keys.erase(&account);
                self.journal.begin_erasure(cx, &account);
            }
            Command::ExtendReceipt(digests) => self.receipt.add(digests),
        }
        Ok(Output::default())
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        self.journal.follow(cx, self.last, &effect);

        let mut output = Output::default();
        match effect {
            Effect::Audited(entry) => output.table.push(self.append(cx, *entry)),
            Effect::Rewound(rewind) => self.skip_to(rewind.first_id),
            Effect::UserRenamed { from, to } => self.keys.rename(&from, to),
            Effect::Undeleted(new) => {
                if let Some(account) = new.account() {
                    // The account of a directory entry that has returned can have a key already.
                    if cx.rules().journals_deletions() {
                        self.keys.retire(&account.name, self.last);
                    }
                    self.keys.reinstate(&account.name, account.deletion);
                }
            }
            Effect::UserDeleted(account) => self.keys.retire(&account, self.last),
            Effect::FormatRaised { from, to }
                if to.stores_import_receipts() && !from.stores_import_receipts() =>
            {
                self.receipt.start_after(self.last);
            }
            _ => {}
        }
        output
    }

    fn records(&self) -> Records<'_> {
        if !FormatRules::of(formats::current()).seals_personal_details() {
            return Box::new(std::iter::once(encoding::record(self)));
        }
        let records = std::iter::once(Record::Chain(self))
            .chain(self.keys.records().map(Record::Key))
            .chain(self.receipt.records().map(Record::Receipt))
            .chain(self.journal.records().map(Record::Journal))
            .chain(self.skipped.iter().map(Record::Skipped));
        Box::new(records.map(|record| encoding::record(&record)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let rules = FormatRules::of(encoding::format_of(record).unwrap_or_default());
        let record = match rules.seals_personal_details() {
            true => encoding::decode(record)?,
            false => Record::Chain(encoding::decode(record)?),
        };
        match record {
            Record::Chain(chain) => *self = chain,
            Record::Key(key) => self.keys.restore(key),
            Record::Receipt(digests) => self.receipt.restore(digests),
            Record::Journal(record) => self.journal.restore(record),
            Record::Skipped(ids) => self.skipped.insert(ids),
        }
        Ok(())
    }
}

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary {
    use proptest::prelude::*;

    use super::*;

    #[inline]
    pub fn command() -> BoxedStrategy<Command> {
        let expire = (0..9_u64).prop_map(|id| {
            let hash = [7; 32];
            Command::Expire(Link { id, hash })
        });
        let erase = "ann|bob".prop_map(|name| Command::EraseDetails(crate::testing::name(&name)));
        prop_oneof![Just(Command::WriteEntry), expire, erase].boxed()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::testing::World;

    #[test]
    fn entries_expire_oldest_first_and_the_newest_stays() {
        let mut world = World::default();
        let mut expire = |last, id| {
            world.state.audit.last = last;
            let link = Link { id, hash: [1; 32] };
            world.apply(Command::Expire(link)).outcome.unwrap();
            world.state.table_keys(Table::Audit)
        };
        assert_eq!(expire(9, 4), 5..10);
        assert_eq!(expire(9, 3), 5..10, "a late duplicate");
        assert_eq!(expire(9, 9), 5..10);
        assert_eq!(expire(9, 8), 9..10);
        assert_eq!(
            (world.state.audit.count(), world.state.audit.expired().id),
            (1, 8)
        );
    }
}
