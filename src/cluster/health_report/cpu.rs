//! The findings about nodes that get too little CPU time.
//!
//! A node is compared with the others, because if all are equally busy, no node is at fault and no transfer helps.

use std::time::Duration;

use hearth_base::telemetry::health::{Check, Finding, Severity};

use super::Problem;
use crate::status::{MemberStatus, Overview};

/// A shorter wait is normal on a busy machine.
const MIN_DELAY: Duration = Duration::from_millis(20);
/// How many times longer than the best voter a node must wait.
const MIN_RATIO: u32 = 5;

fn delay_of(member: &MemberStatus) -> Option<Duration> {
    member.report.as_ref()?.scheduling_delay
}

pub(super) fn starved_nodes(overview: &Overview) -> Vec<Problem> {
    let members = overview.members.iter();
    let measured = members.filter_map(|member| Some((member, delay_of(member)?)));

    let could_lead = measured
        .clone()
        .filter(|(member, _)| member.voter && !member.is_draining());
    let Some((best, best_delay)) = could_lead.min_by_key(|(_, delay)| *delay) else {
        return Vec::new();
    };
    let limit = MIN_DELAY.max(best_delay.saturating_mul(MIN_RATIO));

    let problem = |(member, delay): (&MemberStatus, Duration)| {
        let (millis, best_millis, best) = (delay.as_millis(), best_delay.as_millis(), &best.name);
        let evidence = format!("it waits {millis} ms for a CPU, and {best} {best_millis} ms");

        let finding = if overview.leader == Some(member.id) {
            let message = format!(
                "the leader gets too little CPU time, which slows all nodes ({evidence}); run `hearth cluster transfer {best}`"
            );
            Finding::new(Check::Cpu, Severity::Degraded, message)
        } else {
            let message = format!("too little CPU time, which slows its clients ({evidence})");
            Finding::new(Check::Cpu, Severity::Warning, message)
        };
        Problem::of_node(member, finding)
    };
    let starved = measured.filter(|(_, delay)| *delay >= limit);
    starved.map(problem).collect()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::health_report::tests::overview;

    /// A cluster that n1 leads, with these delays in milliseconds.
    fn cluster(delays: [Option<u64>; 3]) -> Overview {
        let mut overview = overview(3, |_| ());
        overview.leader = Some(1);
        for (member, delay) in overview.members.iter_mut().zip(delays) {
            member.report.as_mut().unwrap().scheduling_delay = delay.map(Duration::from_millis);
        }
        overview
    }

    #[test]
    fn only_a_node_that_waits_much_longer_than_another_is_named() {
        for (delays, expected) in [
            ([Some(40), Some(0), Some(0)], vec![(1, Severity::Degraded)]),
            ([Some(0), Some(40), None], vec![(2, Severity::Warning)]),
            ([Some(19), Some(0), Some(0)], vec![]),
            ([Some(200), Some(90), Some(50)], vec![]),
            ([Some(200), None, None], vec![]),
        ] {
            let problems = starved_nodes(&cluster(delays)).into_iter();
            let found = problems.map(|one| (one.node.unwrap().0, one.finding.severity));
            assert_eq!(Vec::from_iter(found), expected, "{delays:?}");
        }
    }

    #[test]
    fn the_advice_names_the_fastest_voter_that_can_lead() {
        let mut overview = cluster([Some(40), Some(2), Some(1)]);
        let advice = |overview: &Overview| starved_nodes(overview)[0].text();
        assert!(advice(&overview).ends_with("`hearth cluster transfer n3`"));

        overview.members[2].report.as_mut().unwrap().draining = true;
        assert!(advice(&overview).ends_with("`hearth cluster transfer n2`"));
    }
}
