//! The findings about drained nodes and planned maintenance.

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::{Check, Finding, Severity};

use super::{Problem, Verdict};
use crate::status::MemberStatus;

impl Verdict {
    /// Gives each node in maintenance one finding. Until the deadline, it replaces those that any restart causes.
    pub(super) fn check_maintenance(&mut self, members: &[MemberStatus], now: Timestamp) {
        let problems = std::mem::take(&mut self.problems).into_iter();
        (self.expected, self.problems) =
            problems.partition(|problem| is_expected(problem, members, now));
        for member in members {
            let problem = self
                .drained(member, now)
                .map(|finding| Problem::of_node(member, finding));
            self.problems.extend(problem);
        }
        // Without a quorum, this node cannot tell whether the others serve.
        if is_out_of_service(members) && !self.has(Check::Quorum) {
            let message = "no node is ready, so load balancers refuse all requests; restart a drained node, or run `hearth cluster undrain` on its host";
            let problem = Problem::of_cluster(Check::Readiness, Severity::Critical, message);
            self.problems.insert(0, problem);
        }
    }

    fn drained(&self, member: &MemberStatus, now: Timestamp) -> Option<Finding> {
        let advice = format!(
            "drained; restart it or run `hearth cluster undrain --node {}`",
            member.name
        );
        let state = match &member.report {
            Some(own) if own.draining => advice.as_str(),
            Some(_) => "returning to service",
            None => "away",
        };
        let Some(maintenance) = member.maintenance else {
            let finding = || Finding::new(Check::Drained, Severity::Warning, state);
            return member.is_draining().then(finding);
        };
        let is_needed = member.voter && member.report.is_none() && self.tolerated_failures == 0;
        let (severity, when) = match (maintenance.is_overdue(now), is_needed) {
            (false, _) => (Severity::Warning, "planned until"),
            (true, false) => (Severity::Degraded, "overdue since"),
            (true, true) => (Severity::Critical, "overdue since"),
        };
        let deadline = maintenance.deadline.to_stamp();
        let message = format!("{state} (maintenance {when} {deadline})");
        Some(Finding::new(Check::Drained, severity, message))
    }
}

fn is_expected(problem: &Problem, members: &[MemberStatus], now: Timestamp) -> bool {
    let is_planned = |id| {
        let member = members.iter().find(|member| member.id == id);
        let maintenance = member.and_then(|member| member.maintenance);
        maintenance.is_some_and(|one| !one.is_overdue(now))
    };
    let finding = &problem.finding;
    let subjects = problem.subjects();
    problem.is_impairment()
        && !finding.is(Check::DiskStall)
        && !subjects.is_empty()
        && subjects.iter().all(|(id, _)| is_planned(*id))
}

fn is_out_of_service(members: &[MemberStatus]) -> bool {
    let serves = |member: &MemberStatus| {
        member.incarnation.is_some() && member.report.is_some() && !member.is_draining()
    };
    match members {
        // A node also drains itself when it shuts down.
        [only] => only.is_draining() && only.maintenance.is_some(),
        _ => members.iter().any(MemberStatus::is_draining) && !members.iter().any(serves),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_state::maintenance::Maintenance;
    use uuid::Uuid;

    use super::Severity::{Critical, Degraded, Warning};
    use super::*;
    use crate::health_report::tests::overview;
    use crate::restart::MAX_LAG;

    /// The verdicts before and after the deadline of the second node.
    fn verdicts(count: u64, change: fn(&mut Vec<MemberStatus>)) -> [Verdict; 2] {
        let mut overview = overview(count, change);
        overview.members[1].maintenance = Some(Maintenance {
            node: Uuid::nil(),
            cluster: Uuid::nil(),
            index: 1,
            since: Timestamp(0),
            deadline: Timestamp(10),
        });
        [9, 11].map(|now| Verdict::of(&overview, true, Timestamp(now)))
    }

    fn findings(verdict: &Verdict) -> Vec<(&str, Severity)> {
        let findings = verdict.problems.iter().map(|problem| &problem.finding);
        findings.map(|one| (&*one.check, one.severity)).collect()
    }

    #[test]
    fn a_planned_absence_is_one_warning_that_escalates() {
        for (count, severity) in [(3, Critical), (5, Degraded)] {
            let [planned, overdue] = verdicts(count, |all| all[1].report = None);
            assert_eq!(findings(&planned), [("drained", Warning)]);
            assert_eq!(findings(&overdue), [("drained", severity)]);
        }
    }

    #[test]
    fn maintenance_hides_neither_another_failure_nor_a_lost_quorum() {
        let [five, _] = verdicts(5, |all| (all[1].report, all[2].report) = (None, None));
        let headline = "Critical: n3 is unreachable. Tolerates no failures.";
        assert_eq!(five.headline(), headline);
        assert!(verdicts(2, |all| all[1].report = None)[0].has(Check::Quorum));
    }

    #[test]
    fn a_returning_node_that_lags_is_impaired_without_an_incident_of_its_own() {
        let [planned, overdue] =
            verdicts(3, |all| all[1].report.as_mut().unwrap().lag = MAX_LAG + 1);
        assert_eq!(findings(&planned), [("drained", Warning)]);
        assert!(planned.impairs(2) && overdue.has(Check::ReplicationLag));
    }

    #[test]
    fn it_is_critical_when_all_running_nodes_are_drained() {
        let [verdict, _] = verdicts(3, |all| {
            all[1].report = None;
            for report in all.iter_mut().flat_map(|member| &mut member.report) {
                report.draining = true;
            }
        });
        assert_eq!(findings(&verdict)[0], ("readiness", Critical));
    }
}
