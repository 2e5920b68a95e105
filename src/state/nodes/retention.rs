//! The limits of the message archive, on which the members agree through the log.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// The cluster's values of `xmpp.archive_days` and `xmpp.archive_messages`. In both, 0 is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveLimits {
    pub days: u32,
    pub messages: u64,
}

impl ArchiveLimits {
    /// The property `conversation.maxAge` takes precedence over the configured days.
    #[must_use]
    pub fn with_max_age(self, max_age: Option<u32>) -> Self {
        Self {
            days: max_age.unwrap_or(self.days),
            ..self
        }
    }

    /// The limits that keep whatever one of the two keeps.
    #[must_use]
    pub fn longest(self, other: Self) -> Self {
        Self {
            days: longest([self.days, other.days]),
            messages: longest([self.messages, other.messages]),
        }
    }

    pub(crate) fn covers(self, other: Self) -> bool {
        self.longest(other) == self
    }
}

/// The longest of these limits, where 0 is no limit.
pub fn longest<T: Copy + Default + Ord>(values: impl IntoIterator<Item = T>) -> T {
    let length = |value: &T| (*value == T::default(), *value);
    values.into_iter().max_by_key(length).unwrap_or_default()
}

/// The limits that the members have agreed on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    pub limits: ArchiveLimits,
    /// The cluster whose members may shorten them. A restored or recovered cluster has another id.
    pub cluster: Uuid,
}

/// A compare-and-swap, so that a deposed leader cannot undo what its successor has set.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RetentionChange {
    pub old: Option<Retention>,
    pub new: Retention,
}
