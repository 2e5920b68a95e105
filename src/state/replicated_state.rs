//! The whole replicated state: all collections at one log index.
//!
//! Readers query it, snapshots are written from it, and its checksum shows whether two nodes agree.

use std::ops::Range;

use hearth_base::formats;
use sha2::{Digest, Sha256};

use super::encoding::DecodeError;
use super::requests::Requests;
use super::{
    Applied, Collection, CollectionId, Context, FormatRules, Item, LogEntry, Output, Refusal, Step,
    Table, Transaction,
};

/// The collection number of [`Requests`] in snapshot records.
const REQUESTS: u8 = 0;

macro_rules! state {
    ($($module:ident: $Collection:ident = $number:literal,)*) => {
        /// The replicated state. Cloning is cheap because its maps are persistent.
        #[derive(Clone, Debug, Default)]
        pub struct State {
            /// Log index of the last entry applied.
            pub index: u64,
            /// Outcomes of earlier requests.
            pub requests: Requests,
            $(
                #[doc = concat!("See `state::", stringify!($module), "`.")]
                pub $module: crate::$module::$Collection,
            )*
        }

        impl State {
            /// All records, each with the number of its collection. Equal states give equal records.
            pub fn records_in(&self, format: u8) -> Box<dyn Iterator<Item = (u8, Vec<u8>)> + Send + '_> {
                // Some collections encode eagerly and others lazily, so the format is set for both.
                let mut records = formats::with_format(format, || {
                    let records = self.requests.records().map(|record| (REQUESTS, record));
                    $(let records = records.chain(self.$module.records().map(|record| ($number, record)));)*
                    records
                });
                Box::new(std::iter::from_fn(move || formats::with_format(format, || records.next())))
            }

            /// Adds one record.
            ///
            /// # Errors
            /// The collection is unknown, or the record is corrupt.
            pub fn restore(&mut self, collection: u8, record: &[u8]) -> Result<(), DecodeError> {
                match collection {
                    REQUESTS => self.requests.restore(record),
                    $($number => self.$module.restore(record),)*
                    _ => Err(DecodeError::Corrupt(format!("collection {collection} is not known"))),
                }
            }

            pub(super) fn content(&self, item: &Item) -> Option<Vec<u8>> {
                match item.collection() {
                    $(CollectionId::$Collection => self.$module.content(item),)*
                }
            }

            /// Performs a step of a transaction. Its collection is taken out of the state meanwhile, so that it can
            /// change while it reads the others.
            ///
            /// # Errors
            /// The step's command is refused.
            pub fn perform(&mut self, cx: &Context, step: Step) -> Result<Output, Refusal> {
                match step {
                    $(Step::$Collection(task) => {
                        let mut own = std::mem::take(&mut self.$module);
                        let result = own.perform(cx, task, self);
                        self.$module = own;
                        result
                    })*
                }
            }
        }
    };
}

collections!(state);

impl State {
    /// Applies the log entry at `index`.
    pub fn apply(&mut self, index: u64, entry: LogEntry) -> Applied {
        self.index = index;

        let mut transaction = Transaction::begin(index, entry, &self.requests);
        if transaction.has_change() {
            transaction.apply_change(self);
        }
        while let Some(step) = transaction.next_step(self) {
            let result = self.perform(&transaction.cx, step);
            transaction.record(result);
        }

        let mut executed = transaction.finish(&mut self.requests);
        executed.append_to_audit(&mut self.audit);
        executed.append_to_feed(&mut self.changes);
        executed.applied
    }

    /// The rules of the format that the cluster writes.
    pub fn rules(&self) -> FormatRules {
        FormatRules::of(self.nodes.format())
    }

    /// All records in the format that the cluster writes. See [`State::records_in`].
    pub fn records(&self) -> Box<dyn Iterator<Item = (u8, Vec<u8>)> + Send + '_> {
        self.records_in(self.nodes.format())
    }

    /// The keys of a table that the state refers to.
    pub fn table_keys(&self, table: Table) -> Range<u64> {
        match table {
            Table::Audit => self.audit.first()..self.audit.last() + 1,
            Table::Archive => self.messages.archived(),
            Table::Payloads => self.pubsub.payloads(),
            Table::Changes => self.changes.keys(),
        }
    }

    /// SHA-256 over all records, which reads the whole state. The index is excluded, because some
    /// log entries change nothing.
    pub fn checksum(&self) -> [u8; 32] {
        let mut sum = Checksum::default();
        for (collection, record) in self.records() {
            sum.add(collection, &record);
        }
        sum.finish()
    }
}

/// Computes a state's checksum incrementally from its records.
#[derive(Clone, Debug, Default)]
pub struct Checksum(Sha256);

impl Checksum {
    pub fn add(&mut self, collection: u8, record: &[u8]) {
        self.0.update([collection]);
        self.0.update((record.len() as u64).to_be_bytes());
        self.0.update(record);
    }

    pub fn finish(self) -> [u8; 32] {
        self.0.finalize().into()
    }
}
