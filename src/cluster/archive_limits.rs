//! Combines the limits that the members' configurations set for the message archive.
//!
//! A purge deletes messages on all nodes, so it must not depend on which node leads. Each member states
//! its limits in its status, and the most generous ones apply.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use crate::{Cluster, MemberStatus, Overview};

/// `xmpp.archive_days` and `xmpp.archive_messages`. In both, 0 is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ArchiveLimits {
    pub days: u32,
    pub messages: u64,
}

impl ArchiveLimits {
    pub const UNLIMITED: Self = Self {
        days: 0,
        messages: 0,
    };

    /// The limits that keep whatever either of the two keeps.
    fn longest(self, other: Self) -> Self {
        Self {
            days: std::cmp::max_by_key(self.days, other.days, |days| (*days == 0, *days)),
            messages: std::cmp::max_by_key(self.messages, other.messages, |count| {
                (*count == 0, *count)
            }),
        }
    }
}

fn stated_by(member: &MemberStatus) -> Option<ArchiveLimits> {
    member.report.as_ref()?.archive_limits
}

impl Overview {
    /// The longest limits among the members that state theirs.
    pub fn stated_archive_limits(&self) -> ArchiveLimits {
        let stated = self.members.iter().filter_map(stated_by);
        stated
            .reduce(ArchiveLimits::longest)
            .unwrap_or(ArchiveLimits::UNLIMITED)
    }

    /// Names the members whose limits are unknown, if there are any, each with the reason.
    pub fn unknown_archive_limits(&self) -> Option<String> {
        let unknown = self
            .members
            .iter()
            .filter(|member| stated_by(member).is_none());
        let reasons: Vec<_> = unknown
            .map(|member| match &member.report {
                None => format!("{} does not answer", member.name),
                Some(_) => format!("{} is starting or runs a release before 0.5", member.name),
            })
            .collect();
        (!reasons.is_empty()).then(|| reasons.join(", "))
    }

    /// The message of the finding, if the members state different limits.
    pub(crate) fn archive_limits_conflict(&self) -> Option<String> {
        let mut names = BTreeMap::<ArchiveLimits, Vec<&str>>::new();
        for member in &self.members {
            if let Some(limits) = stated_by(member) {
                names.entry(limits).or_default().push(&member.name);
            }
        }
        let groups: Vec<_> = names
            .iter()
            .map(|(ArchiveLimits { days, messages }, names)| {
                format!("{days} and {messages} on {}", names.join(", "))
            })
            .collect();
        (groups.len() > 1).then(|| format!(
            "the nodes differ in xmpp.archive_days or xmpp.archive_messages ({}), so the values that keep the most apply; set the same on all nodes",
            groups.join("; ")
        ))
    }
}

/// This node's limits, and the longest that it has last seen among the members.
#[derive(Default)]
pub(crate) struct KnownLimits {
    own: OnceLock<ArchiveLimits>,
    longest: Mutex<ArchiveLimits>,
}

impl KnownLimits {
    pub(crate) fn own(&self) -> Option<ArchiveLimits> {
        self.own.get().copied()
    }

    pub(crate) fn observe(&self, overview: &Overview) {
        let (stated, mut longest) = (overview.stated_archive_limits(), self.lock());
        *longest = match overview.unknown_archive_limits() {
            Some(_) => longest.longest(stated),
            None => stated,
        };
    }

    fn lock(&self) -> MutexGuard<'_, ArchiveLimits> {
        self.longest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Cluster {
    /// Sets the limits that this node states. Only the first call has an effect.
    pub fn set_archive_limits(&self, own: ArchiveLimits) {
        if self.archive_limits.own.set(own).is_ok() {
            *self.archive_limits.lock() = own;
        }
    }

    /// The cluster's limits as last seen, for reports. A purge needs a new [`Overview`].
    pub fn last_archive_limits(&self) -> ArchiveLimits {
        *self.archive_limits.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_archive_limit_is_the_longest_and_zero_is_unlimited() {
        for case in [[(30, 9), (365, 5), (365, 9)], [(0, 5), (365, 0), (0, 0)]] {
            let [one, other, longest] =
                case.map(|(days, messages)| ArchiveLimits { days, messages });
            assert_eq!([one.longest(other), other.longest(one)], [longest; 2]);
        }
    }
}
