//! Derives the limits of the message archive from the stored ones and the members' configurations.
//!
//! A purge deletes messages on all nodes, so it must depend neither on which node leads nor on one node's file:
//!
//! - A limit starts as the longest value among the members, where an omitted key is no limit.
//! - Any member's stated value lengthens it. It shortens only when all members state a shorter one.
//! - After a restore or a recovery, it shortens only once an administrator has confirmed that.
//!
//! Formats 5 to 7 stored a default for an omitted key. Such a value stays only if every member that answers states it.
//!
//! Until limits are stored, the first rule applies each time, and a member whose value is unknown may keep everything.

use std::fmt::Display;

use hearth_raft::Identity;
use hearth_state::nodes::{ArchiveLimits, Retention, longest};
use hearth_state::{FormatRules, State};
use hearth_transport::cluster::SharedConfig;
use uuid::Uuid;

use crate::raft_group::RaftMember;
use crate::{Cluster, Overview};

/// One limit. Zero, the default of `T`, is unlimited.
struct Limit<T> {
    key: &'static str,
    stated: fn(&SharedConfig) -> Option<T>,
    stored: fn(ArchiveLimits) -> T,
}

const DAYS: Limit<u32> = Limit {
    key: "xmpp.archive_days",
    stated: |config| config.archive_days,
    stored: |limits| limits.days,
};

const MESSAGES: Limit<u64> = Limit {
    key: "xmpp.archive_messages",
    stated: |config| config.archive_messages,
    stored: |limits| limits.messages,
};

impl<T: Copy + Default + Display + Ord> Limit<T> {
    fn current(&self, overview: &Overview) -> Option<T> {
        overview
            .retention
            .map(|stored| (self.stored)(stored.limits))
    }

    /// The stored limit, unless it may be a default that nobody has chosen.
    fn chosen(&self, overview: &Overview) -> Option<T> {
        let is_known = overview.retention?.is_chosen.is_some();
        let former_default = (self.stored)(ArchiveLimits::FORMER_DEFAULT);
        self.current(overview)
            .filter(|limit| is_known || *limit != former_default)
    }

    fn requested(&self, overview: &Overview) -> T {
        let (current, chosen) = (self.current(overview), self.chosen(overview));
        longest(overview.members.iter().map(|member| match member.config() {
            Some(config) => (self.stated)(config).or(chosen).unwrap_or_default(),
            None => current.unwrap_or_default(),
        }))
    }

    fn effective(&self, overview: &Overview) -> T {
        let requested = self.requested(overview);
        match overview.may_shorten() {
            true => requested,
            false => longest([requested, self.current(overview).unwrap_or_default()]),
        }
    }

    /// Says why the limit is not what the file of some member suggests.
    fn finding(&self, overview: &Overview) -> Option<String> {
        let (key, effective, requested) =
            (self.key, self.effective(overview), self.requested(overview));
        let kept = match effective == T::default() {
            true => format!("{key} stays 0 (unlimited)"),
            false => format!("{key} stays {effective}"),
        };
        if requested != effective {
            return Some(format!(
                "{kept} after a restore or a recovery, until `hearth cluster confirm-retention` shortens it to {requested}"
            ));
        }
        let groups = overview.members_by(|config| Some((self.stated)(config)));
        if groups
            .keys()
            .all(|value| value.unwrap_or_default() == effective)
        {
            return None;
        }
        let groups = groups.iter().map(|(value, names)| match value {
            Some(value) => format!("{value} on {}", names.join(", ")),
            None => format!("not set on {}", names.join(", ")),
        });
        let groups: Vec<_> = groups.chain(overview.unknown_archive_limits()).collect();
        Some(format!(
            "{kept} until all nodes state the same value ({})",
            groups.join("; ")
        ))
    }
}

/// What follows from the stored limits and the members' configurations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetentionPlan {
    /// The limits that a purge applies.
    pub effective: ArchiveLimits,
    /// Shorter than `effective` while that needs a confirmation.
    pub requested: ArchiveLimits,
    /// What the state should hold, if anything can be stored yet.
    pub to_store: Option<Retention>,
}

impl Overview {
    pub fn retention_plan(&self) -> RetentionPlan {
        let effective = ArchiveLimits {
            days: DAYS.effective(self),
            messages: MESSAGES.effective(self),
        };
        let can_begin = self.may_shorten() && self.unknown_archive_limits().is_none();
        let cluster = self.retention.map(|stored| stored.cluster);
        let cluster = cluster.or(can_begin.then_some(self.cluster));
        RetentionPlan {
            effective,
            requested: ArchiveLimits {
                days: DAYS.requested(self),
                messages: MESSAGES.requested(self),
            },
            to_store: cluster.map(|cluster| self.retention_to_store(effective, cluster)),
        }
    }

    /// These limits as the cluster's format stores them.
    pub fn retention_to_store(&self, limits: ArchiveLimits, cluster: Uuid) -> Retention {
        let mut configs = self.members.iter().filter_map(|member| member.config());
        let is_chosen = limits.days != 0
            || configs.any(|config| config.archive_days.is_some())
            || self.retention.and_then(|stored| stored.is_chosen) == Some(true);

        let can_store = FormatRules::of(self.format).records_chosen_retention();
        Retention {
            limits,
            cluster,
            is_chosen: can_store.then_some(is_chosen),
        }
    }

    /// False from a restore or a recovery until the confirmation.
    pub fn may_shorten(&self) -> bool {
        match self.retention {
            Some(stored) => stored.cluster == self.cluster,
            None => !Identity::has_inherited_data(self.cluster),
        }
    }

    /// Names the members whose limits are unknown, if there are any, each with the reason.
    pub fn unknown_archive_limits(&self) -> Option<String> {
        let unknown = self
            .members
            .iter()
            .filter(|member| member.config().is_none());
        let reasons: Vec<_> = unknown
            .map(|member| format!("{} does not answer", member.name))
            .collect();
        (!reasons.is_empty()).then(|| reasons.join(", "))
    }

    /// The message of the finding, if a limit is not what some member's file suggests.
    pub(crate) fn retention_finding(&self) -> Option<String> {
        let findings: Vec<_> = [DAYS.finding(self), MESSAGES.finding(self)]
            .into_iter()
            .flatten()
            .collect();
        if findings.is_empty() {
            return None;
        }
        Some(
            match self
                .unknown_archive_limits()
                .filter(|_| self.retention.is_none())
            {
                Some(reasons) => format!(
                    "{} and {} delete nothing until every member's values are known: {reasons}",
                    DAYS.key, MESSAGES.key
                ),
                None => findings.join("; "),
            },
        )
    }
}

impl Cluster {
    /// The plan of the last [`Overview`], which is a few seconds old at most. A purge needs a new one.
    pub fn last_retention_plan(&self) -> RetentionPlan {
        *self.retention_plan.borrow()
    }

    /// The limits of the archive, without asking the members.
    pub fn archive_limits(&self, state: &State) -> ArchiveLimits {
        let stored = state.nodes.retention().map(|stored| stored.limits);
        stored.unwrap_or_else(|| self.last_retention_plan().effective)
    }

    /// Whether this process has created the cluster, and it lacks members that the bootstrap expected.
    pub fn lacks_founding_members(&self) -> bool {
        self.group.members().len() < self.own.founding_members
    }
}

#[cfg(test)]
mod tests {
    use uuid::Builder;

    use super::*;
    use crate::health_report::tests::overview;

    const OMITTED: i64 = -1;
    const DOWN: i64 = -2;

    fn cluster(stored: Option<u32>, stated: [i64; 3]) -> Overview {
        let mut overview = overview(3, |_| ());
        overview.format = hearth_base::formats::NEWEST;
        overview.retention = stored.map(|days| Retention {
            limits: ArchiveLimits { days, messages: 0 },
            cluster: overview.cluster,
            is_chosen: Some(true),
        });
        for (member, days) in overview.members.iter_mut().zip(stated) {
            member.report.take_if(|_| days == DOWN);
            if let Some(report) = &mut member.report {
                report.config.get_or_insert_default().archive_days = days.try_into().ok();
            }
        }
        overview
    }

    #[test]
    fn one_member_lengthens_a_limit_and_only_all_shorten_it() {
        for (stored, stated, days, is_finding) in [
            (None, [OMITTED; 3], 0, false),
            (None, [30, OMITTED, 30], 0, true),
            (None, [30, 0, 900], 0, true),
            (Some(365), [365, OMITTED, DOWN], 365, true),
            (Some(30), [30, 60, DOWN], 60, true),
            (Some(30), [30, 30, OMITTED], 30, true),
            (Some(0), [OMITTED; 3], 0, false),
            (Some(0), [30, 30, OMITTED], 0, true),
            (Some(90), [30, 30, DOWN], 90, true),
            (Some(90), [30, 30, 60], 60, true),
            (Some(0), [30; 3], 30, false),
        ] {
            let overview = cluster(stored, stated);
            let plan = overview.retention_plan();
            let found = (plan.effective.days, overview.retention_finding().is_some());
            assert_eq!(found, (days, is_finding), "{stored:?} {stated:?}");
            assert_eq!(plan.to_store.map(|new| new.limits), Some(plan.effective));
        }
    }

    #[test]
    fn a_default_of_an_older_format_ends_unless_the_members_state_it() {
        for (stored, stated, days) in [
            (365, [OMITTED; 3], 0),
            (365, [OMITTED, DOWN, OMITTED], 0),
            (365, [365, 365, DOWN], 365),
            (90, [OMITTED; 3], 90),
        ] {
            let mut overview = cluster(None, stated);
            overview.retention = Some(Retention {
                limits: ArchiveLimits {
                    days: stored,
                    ..ArchiveLimits::FORMER_DEFAULT
                },
                cluster: overview.cluster,
                is_chosen: None,
            });
            let new = overview
                .retention_plan()
                .to_store
                .map(|new| (new.limits, new.is_chosen));
            assert_eq!(
                new,
                Some((ArchiveLimits { days, messages: 0 }, Some(days != 0)))
            );
        }
    }

    #[test]
    fn nothing_is_stored_before_all_members_have_answered() {
        let incomplete = cluster(None, [30, 30, DOWN]);
        assert_eq!(incomplete.retention_plan(), RetentionPlan::default());
    }

    #[test]
    fn a_restored_cluster_lengthens_a_limit_but_does_not_shorten_it() {
        for (stored, stated, days) in [
            (Some(90), 30, (90, 30)),
            (Some(90), 120, (120, 120)),
            (Some(0), OMITTED, (0, 0)),
            (None, 365, (0, 365)),
        ] {
            let mut overview = cluster(stored, [stated; 3]);
            overview.cluster = Builder::from_custom_bytes([1; 16]).into_uuid();
            let plan = overview.retention_plan();
            assert_eq!((plan.effective.days, plan.requested.days), days);
            assert_eq!(
                plan.to_store.map(|new| new.cluster),
                stored.map(|_| Uuid::nil())
            );
        }
    }
}
