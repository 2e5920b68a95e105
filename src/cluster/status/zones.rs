//! Whether the cluster would survive the loss of a zone, and what is wrong with its zones.

use std::collections::BTreeSet;

use super::{MemberStatus, Overview};
use crate::health_report::MemberView;
use crate::quorum::Voters;

/// Shorter words, such as `ab` and `ba`, are often similar on purpose.
const MIN_TYPO_LENGTH: usize = 4;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ZoneStatus {
    pub name: String,
    pub nodes: usize,
    pub voters: usize,
    /// Whether the other zones have no connected quorum.
    pub is_critical: bool,
}

/// The zones of a cluster that has any.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ZoneReport {
    /// By name.
    pub zones: Vec<ZoneStatus>,
    /// The sentence that says which zones are critical, and what to do about it.
    risk: Option<String>,
    /// Mistakes in the configuration or the layout. Outages have findings of their own.
    warnings: Vec<String>,
}

impl ZoneReport {
    pub fn tolerates_failure(&self) -> bool {
        self.risk.is_none()
    }

    pub fn summary(&self) -> String {
        match &self.risk {
            None => "Tolerates the loss of any one zone.".to_owned(),
            Some(risk) => risk.clone(),
        }
    }
}

impl Overview {
    /// `None` if no member has a zone.
    pub fn zones(&self) -> Option<ZoneReport> {
        let names = BTreeSet::from_iter(self.members.iter().flat_map(|member| &member.zone));
        if names.is_empty() {
            return None;
        }

        let views = MemberView::all(self);
        let voters = MemberView::voters(&views);
        let zones = Vec::from_iter(names.into_iter().map(|name| self.zone(name, &voters)));

        let critical = zones.iter().filter(|zone| zone.is_critical);
        let critical = Vec::from_iter(critical.map(|zone| zone.name.as_str())).join(" or ");
        let risk = if !self.shows_quorum() {
            Some("Without a quorum, this node cannot tell which zones may fail.".to_owned())
        } else if critical.is_empty() {
            None
        } else {
            let advice = self.zone_advice(zones.len(), &views);
            Some(format!(
                "Does not tolerate the loss of zone {critical}: {advice}."
            ))
        };

        let warnings = self.zone_warnings(&zones);
        Some(ZoneReport {
            zones,
            risk,
            warnings,
        })
    }

    /// What would make every zone dispensable.
    fn zone_advice(&self, zones: usize, views: &[MemberView]) -> String {
        let has_failed = |id| {
            views
                .iter()
                .any(|view| view.id == id && !view.is_working(views))
        };
        let failed = self.names(|member| member.voter && has_failed(member.id));

        if self
            .members
            .iter()
            .any(|member| member.voter && member.zone.is_none())
        {
            format!(
                "set cluster.zone on {}",
                self.names(|member| member.zone.is_none())
            )
        } else if zones == 1 {
            "add 2 nodes in two other zones".to_owned()
        } else if zones == 2 {
            "add 1 node in a third zone".to_owned()
        } else if !Voters::seated(&self.members).tolerance().any_zone {
            "the voters will be spread once all nodes are healthy".to_owned()
        } else if failed.is_empty() {
            "repair the broken links".to_owned()
        } else {
            format!("bring back {failed}")
        }
    }

    fn zone_warnings(&self, zones: &[ZoneStatus]) -> Vec<String> {
        let mut warnings = typos(zones);
        // The zone of a node that is joining is not known before it answers.
        let unzoned =
            self.names(|member| member.zone.is_none() && (member.voter || member.report.is_some()));
        if !unzoned.is_empty() {
            warnings.push(format!(
                "only some nodes have a zone: set cluster.zone on {unzoned}"
            ));
        }
        warnings
    }

    /// The message of the finding `zones`.
    pub(crate) fn zones_finding(&self) -> Option<String> {
        let mut warnings = self
            .zones()
            .map(|report| report.warnings)
            .unwrap_or_default();
        if let Some(zone) = &self.leader_zone
            && self
                .members
                .iter()
                .all(|member| member.zone != self.leader_zone)
        {
            warnings.push(format!(
                "cluster.leaderZone has no effect, because no node is in zone {zone}"
            ));
        }
        (!warnings.is_empty()).then(|| warnings.join("; "))
    }

    fn zone(&self, name: &str, voters: &Voters) -> ZoneStatus {
        let inside = self
            .members
            .iter()
            .filter(|member| member.zone.as_deref() == Some(name));
        ZoneStatus {
            name: name.to_owned(),
            nodes: inside.clone().count(),
            voters: inside.filter(|member| member.voter).count(),
            is_critical: !voters.survives_loss_of(name),
        }
    }

    fn names(&self, matches: impl Fn(&MemberStatus) -> bool) -> String {
        let members = self.members.iter().filter(|member| matches(member));
        Vec::from_iter(members.map(|member| member.name.as_str())).join(", ")
    }
}

/// A mistyped name makes one site count as two zones.
fn typos(zones: &[ZoneStatus]) -> Vec<String> {
    let names = || zones.iter().map(|zone| zone.name.as_str());
    let pairs = names().flat_map(|one| names().map(move |other| (one, other)));
    pairs
        .filter(|(one, other)| one < other && look_alike(one, other))
        .map(|(one, other)| format!("the zones {one} and {other} look like one mistyped name: correct cluster.zone, or choose distinct names"))
        .collect()
}

/// Whether two names differ only in case and punctuation, or by a slip inside a word. A replaced or
/// appended character is no slip, since that is how zones are numbered.
fn look_alike(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(str::to_ascii_lowercase);
    let bare = |name: &str| name.replace(['-', '_', '.'], "");
    bare(&one) == bare(&other)
        || is_slip(one.as_bytes(), other.as_bytes())
        || is_slip(other.as_bytes(), one.as_bytes())
}

/// Whether `typed` is `name` with a letter dropped or swapped with the next.
fn is_slip(name: &[u8], typed: &[u8]) -> bool {
    let common = name.iter().zip(typed).take_while(|(a, b)| a == b).count();
    let ((before, name), (_, typed)) = (name.split_at(common), typed.split_at(common));
    let is_letter = |byte: &&u8| byte.is_ascii_alphabetic();
    let (left, right) = (
        before.iter().rev().take_while(is_letter).count(),
        name.iter().take_while(is_letter).count(),
    );
    let [first, second, rest @ ..] = name else {
        return false;
    };
    let start = typed.strip_suffix(rest).unwrap_or_default();
    right >= 2
        && left + right >= MIN_TYPO_LENGTH
        && (start == [*second] || start == [*second, *first])
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::health_report::tests::overview;

    /// One letter for the zone of each node, in upper case if it is down. The first five vote.
    fn cluster(zones: &str) -> Overview {
        let mut overview = overview(zones.len() as u64, |_| ());
        for (member, zone) in overview.members.iter_mut().zip(zones.chars()) {
            member.voter = member.id <= 5;
            member.zone = (zone != '-').then(|| zone.to_lowercase().to_string());
            member.report.take_if(|_| zone.is_uppercase());
        }
        overview
    }

    #[test]
    fn the_summary_names_the_critical_zones_and_the_remedy() {
        assert_eq!(cluster("---").zones(), None);
        for zones in ["abc", "abcd", "aabbc", "aabbcC", "abcdE"] {
            assert!(
                cluster(zones).zones().unwrap().tolerates_failure(),
                "{zones}"
            );
        }
        for (zones, risk, warns) in [
            ("a", "a: add 2 nodes in two other zones", false),
            ("aaa", "a: add 2 nodes in two other zones", false),
            ("ab", "a or b: add 1 node in a third zone", false),
            ("aab", "a: add 1 node in a third zone", false),
            ("aaabbb", "a: add 1 node in a third zone", false),
            (
                "aabc",
                "a: the voters will be spread once all nodes are healthy",
                false,
            ),
            (
                "aaabc",
                "a: the voters will be spread once all nodes are healthy",
                false,
            ),
            (
                "aaabbC",
                "a: the voters will be spread once all nodes are healthy",
                false,
            ),
            ("aAbbc", "b: bring back n2", false),
            ("ab-", "a or b: set cluster.zone on n3", true),
        ] {
            let summary = cluster(zones).zones().unwrap().summary();
            assert_eq!(
                summary,
                format!("Does not tolerate the loss of zone {risk}.")
            );
            assert_eq!(cluster(zones).zones_finding().is_some(), warns, "{zones}");
        }
    }

    #[test]
    fn a_zone_that_connects_the_others_is_critical() {
        let mut overview = cluster("aabbc");
        overview.members[4].report.as_mut().unwrap().unreachable = vec![3, 4];

        let summary = overview.zones().unwrap().summary();
        assert_eq!(
            summary,
            "Does not tolerate the loss of zone a: repair the broken links."
        );
    }

    #[test]
    fn settings_without_effect_are_reported() {
        let mut overview = cluster("abc");
        overview.leader_zone = Some("b".into());
        assert_eq!(overview.zones_finding(), None);
        overview.leader_zone = Some("B".into());
        assert!(
            overview
                .zones_finding()
                .unwrap()
                .ends_with("no node is in zone B")
        );
    }

    #[test]
    fn typos_are_told_from_numbered_zones() {
        for typed in [
            "Frankfurt",
            "frankfrut",
            "frankfut",
            "frank-furt",
            "frannkfurt",
        ] {
            assert!(look_alike("frankfurt", typed), "{typed}");
        }
        for (one, other) in [
            ("eu-west-1a", "eu-west-1b"),
            ("eastus", "eastus2"),
            ("dc12", "dc21"),
            ("rack-ab", "rack-ba"),
            ("sitea", "siteb"),
            ("east", "west"),
        ] {
            assert!(!look_alike(one, other), "{one}");
        }
    }
}
