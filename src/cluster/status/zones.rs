//! Whether the cluster would survive the loss of a zone, and what is wrong with its zones.

use std::collections::BTreeSet;

use hearth_state::FormatRules;

use super::{MemberStatus, Overview};
use crate::restart::MAX_LAG;

/// With fewer zones, one of them always has at least half of the voters.
const MIN_ZONES: usize = 3;
/// Shorter words, such as `ab` and `ba`, are often similar on purpose.
const MIN_TYPO_LENGTH: usize = 4;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ZoneStatus {
    pub name: String,
    pub nodes: usize,
    pub voters: usize,
    /// Whether the working voters of the other zones are no quorum.
    pub is_critical: bool,
}

/// The zones of a cluster that has any.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ZoneReport {
    /// By name.
    pub zones: Vec<ZoneStatus>,
    /// Which zones are critical, and what to do about it.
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
            Some(risk) => format!("Does not tolerate {risk}."),
        }
    }
}

fn is_working(member: &MemberStatus) -> bool {
    member.report.as_ref().is_some_and(|report| {
        report.lag <= MAX_LAG && !report.is_stalled() && report.in_contact != Some(false)
    })
}

impl Overview {
    /// `None` if no member has a zone.
    pub fn zones(&self) -> Option<ZoneReport> {
        let names: BTreeSet<&String> = self
            .members
            .iter()
            .flat_map(|member| &member.zone)
            .collect();
        let zones: Vec<_> = names.into_iter().map(|name| self.zone(name)).collect();
        let largest = zones.iter().max_by_key(|zone| zone.voters)?;
        let unzoned = self.names(|member| member.zone.is_none());
        let is_lopsided = self.voter_count() - largest.voters < self.quorum();
        let has_enough_zones = zones.len() >= MIN_ZONES;
        let (advice, is_mistake) = if self
            .members
            .iter()
            .any(|member| member.voter && member.zone.is_none())
        {
            (format!("set cluster.zone on {unzoned}"), false)
        } else if is_lopsided {
            let additions = additions(&zones);
            let is_mistake = has_enough_zones && additions.is_some();
            let waiting = || "the voters will be spread once all nodes are healthy".to_owned();
            (additions.unwrap_or_else(waiting), is_mistake)
        } else {
            let failed = self.names(|member| member.voter && !is_working(member));
            (format!("bring back {failed}"), false)
        };
        let critical = zones.iter().filter(|zone| zone.is_critical);
        let critical: Vec<_> = critical.map(|zone| zone.name.as_str()).collect();
        let risk = (!critical.is_empty())
            .then(|| format!("the loss of zone {}: {advice}", critical.join(" or ")));
        let mut warnings = typos(&zones);
        if !unzoned.is_empty() {
            warnings.push(format!(
                "only some nodes have a zone: set cluster.zone on {unzoned}"
            ));
        }
        if is_mistake {
            let (name, seats, all) = (&largest.name, largest.voters, self.voter_count());
            warnings.push(format!("zone {name} has {seats} of the {all} voters, so its loss would stop the cluster: {advice}"));
        }
        if !FormatRules::of(self.format).stores_placement() {
            let format = FormatRules::first_format(FormatRules::stores_placement);
            warnings = vec![format!(
                "zones have no effect until the cluster writes store format {format}"
            )];
        }
        Some(ZoneReport {
            zones,
            risk,
            warnings,
        })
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

    fn zone(&self, name: &str) -> ZoneStatus {
        let inside = self
            .members
            .iter()
            .filter(|member| member.zone.as_deref() == Some(name));
        // A voter without a zone may be in any of them.
        let survivors = self.members.iter().filter(|member| {
            member.voter
                && is_working(member)
                && member.zone.as_deref().is_some_and(|zone| zone != name)
        });
        ZoneStatus {
            name: name.to_owned(),
            nodes: inside.clone().count(),
            voters: inside.filter(|member| member.voter).count(),
            is_critical: survivors.count() < self.quorum(),
        }
    }

    fn voter_count(&self) -> usize {
        self.members.iter().filter(|member| member.voter).count()
    }

    fn quorum(&self) -> usize {
        self.voter_count() / 2 + 1
    }

    fn names(&self, matches: impl Fn(&MemberStatus) -> bool) -> String {
        let members = self.members.iter().filter(|member| matches(member));
        Vec::from_iter(members.map(|member| member.name.as_str())).join(", ")
    }
}

/// The fewest nodes to add, so that no zone is critical: either each of three zones has one node, or
/// five seats can be filled with at most two from each zone. `None` if the nodes suffice.
fn additions(zones: &[ZoneStatus]) -> Option<String> {
    let largest = zones.iter().max_by_key(|zone| zone.nodes)?;
    let usable: usize = zones.iter().map(|zone| zone.nodes.min(2)).sum();
    let seats: usize = if largest.nodes == 1 { 3 } else { 5 };
    let nodes = match seats.saturating_sub(usable) {
        0 => return None,
        1 => "1 node".to_owned(),
        count => format!("{count} nodes"),
    };
    Some(match zones.len() {
        1 => format!("add {nodes} in two other zones"),
        2 => format!("add {nodes} in a third zone"),
        _ => format!("add {nodes} outside {}", largest.name),
    })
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
        overview.format = hearth_base::formats::NEWEST;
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
            ("aaa", "a: add 3 nodes in two other zones", false),
            ("ab", "a or b: add 1 node in a third zone", false),
            ("aab", "a: add 2 nodes in a third zone", false),
            ("aaabbb", "a: add 1 node in a third zone", false),
            ("aabc", "a: add 1 node outside a", true),
            ("aaabc", "a: add 1 node outside a", true),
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
        overview.format = 4;
        assert!(overview.zones_finding().unwrap().contains("store format 5"));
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
