//! The limits on how long data is kept: those on which the members agree through the log, and those that apply together
//! with the system properties.

use hearth_base::formats::Since;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::State;
use crate::properties::ARCHIVE_MAX_AGE;

impl State {
    /// Whether an administrator has chosen a retention for messages: `conversation.maxAge`, `xmpp.archive_days` or the
    /// record. It then guards the uploaded files too.
    pub(crate) fn has_retention(&self) -> bool {
        let max_age = self.properties.value(ARCHIVE_MAX_AGE);
        max_age.is_some_and(|days| !days.trim().is_empty())
            || self.nodes.has_chosen_retention()
            || self.messages.has_record()
    }
}

/// The cluster's values of `xmpp.archive_days` and `xmpp.archive_messages`. In both, 0 is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveLimits {
    pub days: u32,
    pub messages: u64,
}

impl ArchiveLimits {
    /// What a cluster stored before format 8 for a key that no member stated.
    pub const FORMER_DEFAULT: Self = Self {
        days: 365,
        messages: 100_000_000,
    };
}

/// The system properties that limit the age of data, in days. 0 is no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetentionProperties {
    /// `conversation.maxAge`, which takes precedence over the configured days.
    pub max_age: Option<u32>,
    pub file_days: u32,
    pub audit_days: u32,
}

/// All limits whose shortening is delayed. In each, 0 is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetentionLimits {
    /// For how long archives keep a message.
    pub days: u32,
    pub messages: u64,
    /// For how long a message waits for its recipient. It is never shorter than `days`.
    #[serde(with = "Since::<8>")]
    pub undelivered_days: u32,
    #[serde(with = "Since::<8>")]
    pub file_days: u32,
    #[serde(with = "Since::<8>")]
    pub audit_days: u32,
}

impl RetentionLimits {
    pub fn new(configured: ArchiveLimits, properties: RetentionProperties) -> Self {
        let days = properties.max_age.unwrap_or(configured.days);
        Self {
            days,
            messages: configured.messages,
            undelivered_days: longest([days, configured.days]),
            file_days: properties.file_days,
            audit_days: properties.audit_days,
        }
    }

    /// The limits that keep whatever one of the two keeps.
    #[must_use]
    pub fn longest(self, other: Self) -> Self {
        Self {
            days: longest([self.days, other.days]),
            messages: longest([self.messages, other.messages]),
            undelivered_days: longest([self.undelivered_days, other.undelivered_days]),
            file_days: longest([self.file_days, other.file_days]),
            audit_days: longest([self.audit_days, other.audit_days]),
        }
    }

    /// Whether these limits keep everything that the others keep.
    pub fn covers(self, other: Self) -> bool {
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
    /// Whether a member has stated `xmpp.archive_days`. Older formats do not tell, and their limits may be
    /// [`ArchiveLimits::FORMER_DEFAULT`].
    #[serde(with = "Since::<8>")]
    pub is_chosen: Option<bool>,
}

/// A compare-and-swap, so that a deposed leader cannot undo what its successor has set.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RetentionChange {
    pub old: Option<Retention>,
    pub new: Retention,
}
