//! The findings about absent members, and the advice that follows from the reason of each absence.

use std::collections::BTreeMap;

use hearth_base::telemetry::health::{Check, Severity};

use super::{MemberView, Problem, Verdict, describe_nodes, matching, sorted_names};
use crate::status::Overview;
use crate::status::absence::{Absence, Reason};

/// Says why members have no status.
pub(super) fn describe_absent(members: &[&MemberView], suffix: &str) -> String {
    let mut by_state = BTreeMap::<_, Vec<_>>::new();
    for member in members {
        let state = member.absent_state().unwrap_or("unreachable");
        by_state.entry(state).or_default().push(*member);
    }

    let parts = by_state
        .iter()
        .map(|(state, members)| describe_nodes(members, &format!("{state}{suffix}")));
    Vec::from_iter(parts).join("; ")
}

/// What to do about the nodes with these names.
fn advice(reason: Reason, names: &str) -> String {
    match reason {
        Reason::Diverged => format!(
            "Keep the data directory of {names}, and do not remove or replace it before you have chosen which history to keep."
        ),
        Reason::AwaitingRepair => format!(
            "Keep all nodes running, so that the repair of {names} can finish. The log there says what it waits for."
        ),
        Reason::OtherSecret => format!(
            "Compare the cluster secret of {names} with that of the other nodes, and restart the nodes on which it is wrong."
        ),
        Reason::OtherNode => format!(
            "Check `cluster.advertise` and the data directory of {names}: another node answers at that address."
        ),
        Reason::Failed => format!("Remove the cause of the error, and start {names} again."),
        Reason::Starting => {
            format!("Wait for the start of {names}. The log there shows its progress.")
        }
        Reason::Handshake => format!(
            "Check that `cluster.advertise` of {names} names the cluster port, and that the clock there is right."
        ),
        Reason::Unresolved => {
            format!("Correct `cluster.advertise` of {names}, or the DNS record of that name.")
        }
        Reason::Refused => {
            format!("Start {names}, or correct `cluster.advertise` there if Hearth is running.")
        }
        Reason::NoAnswer => format!(
            "Check the machine of {names}, its `cluster.advertise`, and the firewall and routes to its cluster port."
        ),
    }
}

/// What to do about a running node that another cannot call.
pub(super) fn link_advice(to: &str, failure: &Absence) -> String {
    let advice = match failure.reason {
        Reason::Refused | Reason::NoAnswer => format!(
            "Check `cluster.advertise` of {to}, and the firewall and routes between the cluster ports, in both directions."
        ),
        reason => advice(reason, to),
    };
    let since = failure.since.to_stamp();
    format!(
        "Calls to {to} have failed since {since} ({}). {advice}",
        failure.message()
    )
}

fn reason_of(member: &MemberView) -> Reason {
    member
        .absence
        .as_ref()
        .map_or(Reason::NoAnswer, |absence| absence.reason)
}

fn diverged(members: &[MemberView]) -> Vec<&MemberView> {
    matching(members, |member| reason_of(member) == Reason::Diverged)
}

/// One sentence for each reason.
fn advice_for(absent: &[&MemberView]) -> Vec<String> {
    let mut by_reason = BTreeMap::<_, Vec<_>>::new();
    for member in absent {
        by_reason
            .entry(reason_of(member))
            .or_default()
            .push(*member);
    }

    let groups = by_reason.iter();
    groups
        .map(|(reason, members)| advice(*reason, &sorted_names(members)))
        .collect()
}

/// How to give up on the members that may be lost. One whose process has been heard from is not.
fn removal_advice(absent: &[&MemberView], overview: &Overview) -> Option<String> {
    let mut silent = absent.to_vec();
    silent
        .retain(|member| member.absent_state().is_none() && reason_of(member) != Reason::Starting);
    silent.sort_by_key(|member| &member.name);

    let command = |member: &&MemberView| format!("`hearth cluster remove {}`", member.name);
    let commands = Vec::from_iter(silent.iter().map(command)).join(" and ");
    let advice = match silent.len() {
        0 => return None,
        1 => format!("If its data is lost for good, run {commands} and add a new node."),
        _ => format!("If their data is lost for good, run {commands}, and add new nodes."),
    };

    let ids = Vec::from_iter(silent.iter().map(|member| member.id));
    let warning = overview
        .next_format()
        .and_then(|upgrade| upgrade.removal_warning(&ids));
    Some(Vec::from_iter([advice].into_iter().chain(warning)).join(" "))
}

impl Verdict {
    /// Reports the members that have stopped with committed entries that the others lack.
    pub(super) fn check_diverged_logs(&mut self, members: &[MemberView]) {
        let diverged = diverged(members);
        if diverged.is_empty() {
            return;
        }

        let names = sorted_names(&diverged);
        let message = format!(
            "the log of {names} has diverged from the cluster, and may hold the only copy of acknowledged writes"
        );
        let remedy = format!(
            "The other nodes have lost writes, usually because a machine was rolled back to a disk snapshot. Run `hearth log` on {names} to list its entries, and choose a history as the manual's page \"Diverged nodes\" describes."
        );
        self.problems.push(Problem {
            advice: Some(remedy),
            ..Problem::of_cluster(Check::Divergence, Severity::Critical, message)
        });
    }

    /// Gives the findings about absent members the advice for their reasons.
    pub(super) fn advise_on_absences(&mut self, members: &[MemberView], overview: &Overview) {
        // Only a working quorum with one history proves that the others have every acknowledged write.
        let may_remove =
            !self.has(Check::Quorum) && !self.has(Check::Progress) && diverged(members).is_empty();

        for problem in &mut self.problems {
            let mut sentences;
            if problem.finding.is(Check::Members) {
                let is_named =
                    |member: &MemberView| problem.named.iter().any(|(id, _)| *id == member.id);
                let absent = matching(members, is_named);
                sentences = advice_for(&absent);
                sentences.extend(removal_advice(&absent, overview).filter(|_| may_remove));
            } else if problem.finding.is(Check::Quorum) {
                // The general advice covers the nodes that are merely unreachable.
                sentences =
                    advice_for(&matching(members, |member| member.absent_state().is_some()));
                sentences.push(Check::Quorum.remedy().to_owned());
            } else {
                continue;
            }
            problem.advice = Some(sentences.join(" "));
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_base::clock::Timestamp;

    use super::*;
    use crate::health_report::tests::overview;
    use crate::incidents::IncidentKey;

    fn absence(reason: Reason) -> Absence {
        Absence {
            reason,
            detail: "the error".to_owned(),
            since: Timestamp(0),
        }
    }

    /// A cluster whose last members are absent for these reasons.
    fn without(count: u64, reasons: &[Reason]) -> Overview {
        let mut overview = overview(count, |_| ());
        for (member, reason) in overview.members.iter_mut().rev().zip(reasons) {
            member.report = None;
            member.absence = Some(absence(*reason));
        }
        overview
    }

    fn verdict(overview: &Overview) -> Verdict {
        Verdict::of(overview, true, Timestamp(0))
    }

    fn remedies(verdict: &Verdict) -> String {
        Vec::from_iter(verdict.problems.iter().filter_map(Problem::remedy)).join("\n")
    }

    #[test]
    fn each_reason_has_its_own_advice_with_the_name_of_the_node() {
        let mut seen = Vec::new();
        for reason in Reason::ALL {
            let verdict = verdict(&without(3, &[reason]));
            let remedy = verdict
                .remedy_for(&IncidentKey::new(Check::Members, Some(3)))
                .unwrap();
            assert!(remedy.contains("n3") && !seen.contains(&remedy), "{remedy}");
            seen.push(remedy);
        }
    }

    #[test]
    fn removal_is_advised_only_for_a_node_that_may_be_lost() {
        use Reason::{Handshake, NoAnswer, OtherNode, Refused, Unresolved};
        let advises_removal = |reason: &Reason| {
            remedies(&verdict(&without(3, &[*reason]))).contains("`hearth cluster remove n3`")
        };
        let removable = Vec::from_iter(Reason::ALL.into_iter().filter(advises_removal));
        assert_eq!(
            removable,
            [OtherNode, Handshake, Unresolved, Refused, NoAnswer]
        );
    }

    #[test]
    fn no_removal_is_advised_while_a_node_may_hold_the_only_copy_of_a_write() {
        let diverged = verdict(&without(5, &[Reason::Diverged, Reason::Refused]));
        assert!(
            diverged
                .headline()
                .starts_with("Critical: the log of n5 has diverged")
        );

        let no_quorum = verdict(&without(3, &[Reason::Diverged, Reason::Refused]));
        assert!(no_quorum.has(Check::Quorum) && no_quorum.has(Check::Divergence));

        let no_leader = Verdict::of(&without(3, &[Reason::Refused]), false, Timestamp(0));
        assert!(no_leader.has(Check::Members));

        for verdict in [diverged, no_quorum, no_leader] {
            let remedies = remedies(&verdict);
            assert!(!remedies.contains("cluster remove"), "{remedies}");
        }
    }

    #[test]
    fn the_advice_warns_if_the_removal_ends_an_upgrade() {
        for (is_last_old_node, second_knows) in [(true, 2), (false, 1)] {
            let mut overview = without(3, &[Reason::Refused]);
            for (member, newest) in overview.members.iter_mut().zip([2, second_knows]) {
                let report = member.report.as_mut().unwrap();
                report.known_format = newest;
                report.formats = [1, newest];
            }
            let remedies = remedies(&verdict(&overview));
            assert_eq!(
                remedies.contains("store format 2 for good"),
                is_last_old_node,
                "{remedies}"
            );
        }
    }

    #[test]
    fn the_advice_for_a_broken_link_has_the_error_of_the_dial() {
        let mut overview = overview(3, |_| ());
        let report = overview.members[0].report.as_mut().unwrap();
        report.unreachable = vec![3];
        report.failed_calls = vec![(3, absence(Reason::Unresolved))];

        assert_eq!(
            remedies(&verdict(&overview)),
            format!(
                "Calls to n3 have failed since {} (the error). Correct `cluster.advertise` of n3, or the DNS record of that name.",
                Timestamp(0).to_stamp()
            )
        );
    }
}
