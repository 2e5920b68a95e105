//! The feed: which items each log entry has touched, so that others can follow the state.
//!
//! The entries are in a ledger on disk, and say what has changed, but never its content. The state
//! counts them, and says which ones have expired.

mod rosters;
mod touch;
mod tracked_map;

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::encoding::{self, DecodeError};
use super::{Collection, Context, Effect, Facts, Ledger, LedgerPut, Output, Records, Refusal};
use crate::base::clock::Timestamp;
use crate::base::formats::Since;

pub use rosters::{AffectedRosters, NAMED_ROSTERS_MAX};
pub use touch::{Deed, Differing, Kind, Touch, differing, merged, touches};
pub use tracked_map::{Before, TrackedMap};

/// The first format that has a feed.
pub const FORMAT: u8 = 2;

/// How many items one entry names. A log entry that touches more of them has several.
const TOGETHER: usize = 256;

/// What one request of a log entry has touched.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Touched {
    pub origin: Origin,
    /// See [`Entry::before`].
    pub before: u32,
    pub touches: Vec<Touch>,
}

/// What else is known of a log entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// Who has made the change, and the number of the audit entry about it. Clients and nodes change
    /// much that is not audited.
    pub audited: Option<(String, u64)>,
    /// The old and the new name of a user.
    pub renamed: Option<(String, String)>,
    /// The old and the new name of a group.
    #[serde(with = "Since::<3>")]
    pub renamed_group: Option<(String, String)>,
}

/// An entry of the ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The index of the log entry.
    pub index: u64,
    pub at: Timestamp,
    pub origin: Origin,
    /// How many touches of the same log entry come before these.
    pub before: u32,
    pub touches: Vec<Touch>,
}

impl Entry {
    /// Reads an entry of the ledger.
    ///
    /// # Errors
    /// The bytes are damaged.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        encoding::decode(bytes)
    }
}

/// Names an entry of the ledger.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// Its number, or 0.
    pub number: u64,
    /// The index of its log entry.
    pub index: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Forgets all entries up to this one.
    Expire(Mark),
}

/// The two ends of the ledger.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Changes {
    newest: Mark,
    /// The last one that has expired. The feed has all that came after it.
    expired: Mark,
}

impl Changes {
    /// The newest entry.
    pub fn newest(&self) -> Mark {
        self.newest
    }

    /// The last log entry that is not in the feed any more.
    pub fn expired(&self) -> Mark {
        self.expired
    }

    /// The numbers of the entries.
    pub fn keys(&self) -> Range<u64> {
        self.expired.number + 1..self.newest.number + 1
    }

    fn append(&mut self, cx: &Context, touched: Touched) -> Output {
        let Touched {
            origin,
            mut before,
            touches,
        } = touched;
        let mut output = Output::default();
        for touches in touches.chunks(TOGETHER) {
            self.newest = Mark {
                number: self.newest.number + 1,
                index: cx.index,
            };
            let entry = Entry {
                index: cx.index,
                at: cx.at,
                origin: origin.clone(),
                before,
                touches: touches.to_vec(),
            };
            before = before.saturating_add(u32::try_from(touches.len()).unwrap_or(u32::MAX));
            output.ledger.push(LedgerPut {
                ledger: Ledger::Changes,
                key: self.newest.number,
                value: encoding::record(&entry),
                marks: Vec::new(),
            });
        }
        output
    }
}

impl Collection for Changes {
    type Command = Command;

    fn execute(&mut self, _: &Context, command: Command, _: &Facts) -> Result<Output, Refusal> {
        let Command::Expire(upto) = command;
        if self.keys().contains(&upto.number) {
            self.expired = upto;
        }
        Ok(Output::default())
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            Effect::Touched(touched) => self.append(cx, *touched),
            Effect::FormatRaised(_) if self.newest.number == 0 => {
                // Nothing was noted until now.
                self.expired.index = cx.index;
                Output::default()
            }
            _ => Output::default(),
        }
    }

    fn records(&self) -> Records<'_> {
        // Older releases know no such collection.
        let record = (*self != Self::default()).then(|| encoding::record(self));
        Box::new(record.into_iter())
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        *self = encoding::decode(record)?;
        Ok(())
    }
}

#[cfg(test)]
pub mod arbitrary {
    use proptest::prelude::*;

    use super::*;

    pub fn command() -> BoxedStrategy<Command> {
        let mark = (0..9_u64).prop_map(|number| Mark {
            number,
            index: number * 2,
        });
        mark.prop_map(Command::Expire).boxed()
    }
}

#[cfg(test)]
mod tests;
