//! How the console shows the result of the health checks, and which node can be restarted next.

use hearth_base::telemetry::health::{Check, Severity};
use hearth_service::cluster::health_report::Problem;
use hearth_service::cluster::restart::{self, Candidate, RestartBlocker};
use hearth_service::cluster::{MemberStatus, Overview};
use maud::{Markup, html};

use crate::context::call::Call;
use crate::state::overview::display_name;
use crate::ui::format::prose;

/// The headline, and below it every finding with a link to the page that helps with it.
pub(crate) fn health(call: &Call, overview: &Overview) -> Markup {
    let verdict = call.service().cluster.verdict(overview);
    html! {
        (call.block("verdict", html! {
            h1.state {
                span class={ "dot " (class(verdict.severity())) } aria-hidden="true" {}
                span { (prose(&verdict.headline())) }
            }
            @if let Some(zones) = &verdict.zones { p { (zones.summary()) } }
        }))
        (call.block("warnings", html! {
            @for problem in &verdict.problems {
                (notice(problem, Some(details(problem)).filter(|link| call.may_open(link))))
            }
        }))
    }
}

pub(super) fn notice(problem: &Problem, link: Option<String>) -> Markup {
    let severity = problem.finding.severity;
    html! {
        p.notice.bad[severity == Severity::Critical] { span {
            b { (severity.label()) ":" } " " (prose(&problem.text())) ". "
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

/// The page that helps with a problem.
pub(super) fn details(problem: &Problem) -> String {
    let is = |check| problem.finding.is(check);
    match problem.subjects().first() {
        _ if is(Check::Webhooks) => "webhooks".into(),
        _ if is(Check::Components) => "components".into(),
        _ if is(Check::Federation) || is(Check::Push) => "federation".into(),
        _ if is(Check::LdapSync) || is(Check::LdapTls) => "directory".into(),
        _ if is(Check::Certificate) => "certificates".into(),
        _ if is(Check::CommunicationRules) => "rules".into(),
        _ if is(Check::IdentityProvider) => "topic?name=sso".into(),
        _ if is(Check::ArchiveSize) || is(Check::ArchiveRetention) => "topic?name=messages".into(),
        _ if is(Check::UploadSpace) => "topic?name=files".into(),
        _ if is(Check::PendingRestart) => "settings".into(),
        _ if is(Check::Members) => "cluster".into(),
        Some((id, _)) => format!("node?id={id}"),
        None => "cluster".into(),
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
        Err(RestartBlocker::NoLeader) => Err("None: the cluster has no leader.".into()),
        Err(RestartBlocker::TooFewVoters(_)) => Err(
            "None without downtime: with fewer than three voters, the quorum needs all of them."
                .into(),
        ),
    }
}
