//! How the console shows the result of the health checks, and which node can be restarted next.

use std::collections::BTreeSet;

use hearth_base::telemetry::health::{Check, Severity};
use hearth_service::cluster::health_report::{Problem, Verdict};
use hearth_service::cluster::restart::{self, Candidate, RestartBlocker};
use hearth_service::cluster::{MemberStatus, Overview};
use maud::{Markup, html};

use crate::context::call::Call;
use crate::state::overview::display_name;
use crate::ui::format::prose;

/// The headline, every finding with its remedy and a link to the page for it, and the passing checks.
pub(crate) fn health(call: &Call, overview: &Overview) -> Markup {
    let verdict = call.service().cluster.verdict(overview);
    html! {
        (call.block("verdict", html! {
            h1.state {
                span class={ "dot " (class(verdict.severity())) } aria-hidden="true" {}
                span { (prose(&verdict.headline())) }
            }
            @if let Some(zones) = &verdict.zones { p { (zones.summary()) } }
            (other_consoles(overview))
        }))
        (call.block("warnings", html! {
            @for (at, problem) in causes(&verdict).into_iter().enumerate() {
                @let link = Some(details(problem)).filter(|link| call.may_open(link));
                @if at == 0 && !verdict.is_healthy() { (advice(problem, link)) } @else { (notice(problem, link)) }
            }
        }))
        // Outside the live block, so that an update does not close it.
        details.checks {
            summary { "Passing checks" }
            (call.block("passing", passing(&verdict)))
        }
    }
}

/// The worst problem of each cause.
pub(super) fn causes(verdict: &Verdict) -> Vec<&Problem> {
    let mut seen = BTreeSet::new();
    let problems = verdict.problems.iter();
    problems
        .filter(|problem| {
            problem
                .cause
                .as_ref()
                .is_none_or(|cause| seen.insert(cause))
        })
        .collect()
}

/// What to do about the problem that the headline already names.
fn advice(problem: &Problem, link: Option<String>) -> Markup {
    html! {
        p.notice.bad[problem.finding.severity == Severity::Critical] { span {
            b { "What to do:" } " "
            @if let Some(remedy) = problem.remedy() { (prose(remedy)) " " }
            @if let Some(link) = link { a href=(link) { "Details" } }
        } }
    }
}

/// Without a quorum, leads to the consoles of the nodes that may be serving.
fn other_consoles(overview: &Overview) -> Markup {
    let silent = overview
        .members
        .iter()
        .filter(|member| member.report.is_none() && !overview.shows_quorum());
    let mut links = Vec::from_iter(
        silent.filter_map(|member| Some((&member.name, member.console_url.as_ref()?))),
    );
    links.sort();
    html! {
        @if !links.is_empty() { p {
            "Check from another node:"
            @for (name, url) in links { " " a.tag href=(url) { (name) } }
        } }
    }
}

fn passing(verdict: &Verdict) -> Markup {
    if verdict.has(Check::Quorum) {
        return html! { p { "Most checks cannot run without a quorum." } };
    }
    let checks = Vec::from_iter(Check::ALL.iter().filter(|check| !verdict.has(**check)));
    html! {
        p { (checks.len()) " of " (Check::ALL.len()) " checks pass on the reachable nodes." }
        ul { @for check in checks { li.tag.good { (check.name()) } } }
    }
}

pub(super) fn notice(problem: &Problem, link: Option<String>) -> Markup {
    let severity = problem.finding.severity;
    html! {
        p.notice.bad[severity == Severity::Critical] { span {
            b { (severity.label()) ":" } " " (prose(&problem.text())) ". "
            @if let Some(remedy) = problem.remedy() { (prose(remedy)) " " }
            @if let Some(link) = link { a href=(link) { "Details" } }
        } }
    }
}

pub(super) fn severity_tag(severity: Severity) -> Markup {
    html! { span class={ "tag " (class(Some(severity))) } { (severity.label()) } }
}

fn class(severity: Option<Severity>) -> &'static str {
    match severity {
        None => "good",
        Some(Severity::Warning | Severity::Degraded) => "warn",
        Some(Severity::Critical) => "bad",
    }
}

/// The page where a problem is remedied, or else the one that shows its cause.
pub(super) fn details(problem: &Problem) -> String {
    let Some(check) = Check::named(&problem.finding.check) else {
        return "cluster".into();
    };
    let of_node = |prefix: &str| match problem.subjects()[..] {
        [(id, _)] => format!("{prefix}{id}"),
        _ => "cluster".to_owned(),
    };
    match check {
        Check::Backup => "backup".into(),
        Check::Webhooks => "webhooks".into(),
        Check::Components => "components".into(),
        Check::Federation | Check::Push => "federation".into(),
        Check::LdapKeys => "keys".into(),
        Check::LdapSync | Check::LdapTls => "directory".into(),
        Check::Certificate => "certificates".into(),
        Check::CommunicationRules => "rules".into(),
        Check::GroupNames => "groups".into(),
        Check::IdentityProvider => "topic?name=sso".into(),
        Check::ArchiveSize | Check::ArchiveRetention | Check::PendingRetention => {
            "topic?name=messages".into()
        }
        Check::UploadSpace | Check::AttachmentRetention => "topic?name=files".into(),
        Check::PendingRestart => "settings".into(),
        Check::Elections => "history".into(),
        Check::Crashes => of_node("history?node="),
        Check::ServerErrors | Check::Panics | Check::Logging => of_node("logs?node="),
        Check::Quorum
        | Check::Divergence
        | Check::DuplicateNode
        | Check::Redundancy
        | Check::Connectivity
        | Check::Configuration
        | Check::ClusterTime
        | Check::Zones
        | Check::Readiness
        | Check::Versions => "cluster".into(),
        Check::Progress
        | Check::ForeignCluster
        | Check::Members
        | Check::DiskStall
        | Check::ReplicationLag
        | Check::FileReplication
        | Check::Damage
        | Check::Migration
        | Check::ArchiveIndex
        | Check::DiskSpace
        | Check::Memory
        | Check::Cpu
        | Check::Clock
        | Check::Listeners
        | Check::UnlistedProxy
        | Check::Workers
        | Check::Seeds
        | Check::Drained => of_node("node?id="),
    }
}

/// The node that can be restarted next, or why none can.
pub(crate) fn next_to_restart<'o>(
    call: &Call,
    overview: &'o Overview,
) -> Result<&'o MemberStatus, String> {
    let members = &overview.members;
    if members.len() <= 1 {
        return Err(
            "This is the only node, so the service is unavailable while it restarts.".into(),
        );
    }
    let verdict = call.service().cluster.verdict(overview);
    let candidates = Candidate::all(overview, &verdict);
    match restart::next(&candidates, overview.leader.is_some()) {
        Ok(at) => Ok(&members[at]),
        Err(RestartBlocker::Node(at, reason)) => {
            let name = display_name(&members[at]);
            Err(format!("None: {name} {reason}. Wait until it is healthy."))
        }
        Err(blocker @ RestartBlocker::NoQuorumWithout(_)) => Err(format!(
            "None: {}.",
            blocker.describe(|at| display_name(&members[at]))
        )),
        Err(RestartBlocker::NoLeader) => Err("None: the cluster has no leader.".into()),
        Err(RestartBlocker::TooFewVoters(_)) => Err(
            "None without downtime: with fewer than three voters, the quorum needs all of them."
                .into(),
        ),
    }
}
