//! The change feed: records which items each log entry changed, so that API clients can follow the
//! state.
//!
//! Feed entries are stored in an on-disk table and identify the changed items without their
//! content. The state only tracks the newest and the last expired entry.

mod rosters;
mod touch;
mod tracked_map;

use std::ops::Range;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
pub(crate) use rosters::AffectedRosters;
pub use rosters::NAMED_ROSTERS_MAX;
use serde::{Deserialize, Serialize};
pub use touch::{ChangeKind, ItemChange, Kind};
pub(crate) use touch::{KeyDiff, diff_maps, item_changes, merge_changes};
pub(crate) use tracked_map::{PreviousValues, TrackedMap};

use crate::encoding::{self, DecodeError};
use crate::{Collection, Context, Effect, Output, Records, Refusal, State, Table, TablePut};

/// The maximum number of items in one feed entry. A log entry that changes more gets several.
const MAX_ITEMS_PER_ENTRY: usize = 256;

/// The items changed by one request of a log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeSet {
    pub origin: Origin,
    /// See [`Entry::offset`].
    pub offset: u32,
    pub touches: Vec<ItemChange>,
}

/// Metadata about the log entry that caused a change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The author of the change and the number of its audit entry. Many changes by XMPP clients and
    /// nodes are not audited.
    pub audited: Option<(String, u64)>,
    /// The old and the new name of a user.
    pub renamed: Option<(String, String)>,
    /// The old and the new name of a group.
    #[serde(with = "Since::<3>")]
    pub renamed_group: Option<(String, String)>,
}

/// An entry in the feed's table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The index of the log entry.
    pub index: u64,
    pub at: Timestamp,
    pub origin: Origin,
    /// The number of changes of the same log entry that precede these.
    pub offset: u32,
    pub touches: Vec<ItemChange>,
}

impl Entry {
    /// Decodes a stored feed entry.
    ///
    /// # Errors
    /// The bytes are corrupt.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        encoding::decode(bytes)
    }
}

/// Identifies a feed entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedEntryId {
    /// The entry's number, or 0 for none.
    pub number: u64,
    /// The index of its log entry.
    pub index: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Expires all entries up to and including this one.
    #[serde(serialize_with = "Since::<2>::variant")]
    Expire(FeedEntryId),
}

/// The bounds of the feed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Changes {
    newest: FeedEntryId,
    /// The last expired entry. The feed contains all later ones.
    expired: FeedEntryId,
}

impl Changes {
    pub fn newest(&self) -> FeedEntryId {
        self.newest
    }

    /// The last entry that has expired from the feed.
    pub fn expired(&self) -> FeedEntryId {
        self.expired
    }

    /// The numbers of the retained entries.
    pub fn keys(&self) -> Range<u64> {
        self.expired.number + 1..self.newest.number + 1
    }

    /// Adds the feed entries for `touched` to `table`.
    pub(crate) fn append(&mut self, cx: &Context, touched: ChangeSet, table: &mut Vec<TablePut>) {
        let mut entry = Entry {
            index: cx.index,
            at: cx.at,
            origin: touched.origin,
            offset: touched.offset,
            touches: Vec::new(),
        };
        let mut touches = touched.touches.into_iter();
        while !touches.as_slice().is_empty() {
            entry.touches = touches.by_ref().take(MAX_ITEMS_PER_ENTRY).collect();
            self.newest = FeedEntryId {
                number: self.newest.number + 1,
                index: cx.index,
            };
            table.push(TablePut {
                table: Table::Changes,
                key: self.newest.number,
                value: encoding::record(&entry),
                index_keys: Vec::new(),
            });
            let count = u32::try_from(entry.touches.len()).unwrap_or(u32::MAX);
            entry.offset = entry.offset.saturating_add(count);
        }
    }
}

impl Collection for Changes {
    type Command = Command;

    fn execute(&mut self, _: &Context, command: Command, _: &State) -> Result<Output, Refusal> {
        let Command::Expire(upto) = command;
        if self.keys().contains(&upto.number) {
            self.expired = upto;
        }
        Ok(Output::default())
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            Effect::Touched(touched) => {
                let mut output = Output::default();
                self.append(cx, *touched, &mut output.table);
                output
            }
            Effect::FormatRaised { from, to } if self.newest.number == 0 => {
                // The feed has no record of the log entries before it existed.
                if !(from.has_change_feed() && to.keeps_empty_feed_on_raise()) {
                    self.expired.index = cx.index;
                }
                Output::default()
            }
            _ => Output::default(),
        }
    }

    fn records(&self) -> Records<'_> {
        // Omitted while empty, because older releases do not know this collection.
        let record = (*self != Self::default()).then(|| encoding::record(self));
        Box::new(record.into_iter())
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        *self = encoding::decode(record)?;
        Ok(())
    }
}

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary {
    use proptest::prelude::*;

    use super::*;

    #[inline]
    pub fn command() -> BoxedStrategy<Command> {
        let id = (0..9_u64).prop_map(|number| FeedEntryId {
            number,
            index: number * 2,
        });
        id.prop_map(Command::Expire).boxed()
    }
}

#[cfg(test)]
mod tests;
