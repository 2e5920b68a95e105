//! The nodes in their zones, and the matrix of the links between them.

use std::time::Duration;

use hearth_base::clock;
use hearth_service::cluster::{AbsenceReason, MemberStatus, Overview};
use maud::{Markup, html};

use crate::context::call::Call;
use crate::ui::format::{count, exact_time, number, time};

/// From this round-trip time on, a link is marked as slow.
const SLOW_ROUND_TRIP: Duration = Duration::from_millis(100);

/// What one node knows about its connection to another.
#[derive(Clone, Copy, PartialEq)]
enum Link {
    Working(Duration),
    /// Both nodes are running, but the pings fail.
    Broken,
    /// One of the nodes does not respond at all.
    NodeDown,
    Unmeasured,
}

impl Link {
    fn between(from: &MemberStatus, to: &MemberStatus) -> Self {
        match (&from.report, &to.report) {
            (Some(own), Some(_)) if own.unreachable.contains(&to.id) => Self::Broken,
            (Some(own), Some(_)) => own
                .round_trip(to.id)
                .map_or(Self::Unmeasured, Self::Working),
            _ => Self::NodeDown,
        }
    }

    fn cell(self, has_quorum: bool) -> Markup {
        html! {
            @match self {
                Self::Working(time) => {
                    @let is_slow = time >= SLOW_ROUND_TRIP;
                    td.working.slow[is_slow] {
                        (format!("{:.*}", usize::from(!is_slow), time.as_secs_f64() * 1000.0))
                        span.wide { " ms" @if is_slow { ", slow" } }
                    }
                },
                Self::Broken => td.broken { span aria-hidden="true" { "✕" } span.wide { " broken" } },
                Self::NodeDown if !has_quorum => td.quiet title="Unreachable from here" { "?" },
                Self::NodeDown => td.absent { span.wide { "node " } "down" },
                Self::Unmeasured => td.quiet title="Not measured" { "?" },
            }
        }
    }
}

/// By zone and name, so that a node keeps its place when it restarts.
fn sorted(overview: &Overview) -> Vec<&MemberStatus> {
    let mut members: Vec<_> = overview.members.iter().collect();
    members.sort_by_key(|&member| (member.zone.is_none(), &member.zone, &member.name));
    members
}

fn zone_name(zone: &[&MemberStatus]) -> String {
    let name = zone.first().and_then(|member| member.zone.as_ref());
    name.map_or_else(|| "No zone".to_owned(), |name| format!("Zone {name}"))
}

pub(crate) fn zones(call: &Call, overview: &Overview) -> Markup {
    let members = sorted(overview);
    let has_zones = members.iter().any(|member| member.zone.is_some());
    let has_quorum = overview.shows_quorum();
    let answering = if has_quorum { "up" } else { "reachable" };
    html! {
        div.zones { @for zone in members.chunk_by(|a, b| a.zone == b.zone) {
            @let up = zone.iter().filter(|member| member.report.is_some()).count();
            @let is_lost = has_quorum && up == 0 && zone.iter().any(|member| member.maintenance.is_none());
            section.zone.lost[is_lost] {
                h2 {
                    @if has_zones { (zone_name(zone)) } @else { "Nodes" } " "
                    span.tag.good[up == zone.len()].warn[up < zone.len() && !is_lost].bad[is_lost] { (up) " of " (zone.len()) " " (answering) }
                }
                ul { @for member in zone { (card(call, overview, member)) } }
            }
        } }
    }
}

fn card(call: &Call, overview: &Overview, member: &MemberStatus) -> Markup {
    let broken = overview
        .members
        .iter()
        .filter(|to| Link::between(member, to) == Link::Broken);
    let broken: Vec<&str> = broken.map(|to| to.name.as_str()).collect();
    let (class, _, text) = condition(overview, member);
    let role = role(overview, member);

    let ahead = member.report.as_ref().map(|report| report.clock_ahead);
    let clock_offset = ahead
        .filter(|ahead| clock::is_skewed(*ahead))
        .map(clock::describe_offset);

    html! {
        li.node data-condition=(if broken.is_empty() { class } else { "bad" }) {
            div.title {
                a href={ "node?id=" (member.id) } { (member.name) } " "
                @if text != role { span class={ "tag " (class) } { (text) } " " }
                span.tag.leader[role == "leader"] { (role) }
            }
            dl {
                div { dt { "Seniority" } dd { @match member.seniority {
                    Some(1) => { "1 (senior)" },
                    Some(rank) => { (rank) },
                    None => { "–" },
                } } }
                div { dt { "Lag" } dd { (lag(member)) } }
                div { dt { "Sessions" } dd { (number(call.state.sessions.len_on(member.uuid) as u64)) } }
            }
            (absence(member))
            @if let Some(maintenance) = member.maintenance {
                p.warn { "In maintenance, due back " (time(maintenance.deadline)) }
            }
            @if let Some(offset) = clock_offset { p.warn { "Clock " (offset) " the cluster" } }
            @if !broken.is_empty() { p.bad { "Cannot reach " (broken.join(", ")) } }
        }
    }
}

/// Since when and why a node has not answered. Empty for one that does.
pub(super) fn absence(member: &MemberStatus) -> Markup {
    html! {
        @if let Some(absence) = &member.absence {
            p.absence { b { "Absent since " (exact_time(absence.since)) } br; (absence.message()) }
        }
    }
}

pub(super) fn links(overview: &Overview) -> Markup {
    let members = sorted(overview);
    let has_quorum = overview.shows_quorum();
    html! {
        @if members.len() > 1 {
            h2 { "Network" }
            div.scroll tabindex="0" role="group" aria-label="Round-trip times" { table.matrix {
                thead {
                    @if members.iter().any(|member| member.zone.is_some()) { tr {
                        td {}
                        @for zone in members.chunk_by(|a, b| a.zone == b.zone) { th.group colspan=(zone.len()) { (zone_name(zone)) } }
                    } }
                    tr { td {} @for to in &members { th scope="col" { span { (to.name) } } } }
                }
                tbody { @for from in &members { tr {
                    th scope="row" { (from.name) }
                    @for to in &members { @if from.id == to.id { td {} } @else { (Link::between(from, to).cell(has_quorum)) } }
                } } }
            } }
            p.hint { "Round-trip time in milliseconds, from the node on the left to the node above." }
        }
    }
}

pub(super) fn lag(member: &MemberStatus) -> String {
    match member.report.as_ref().map(|own| own.lag) {
        None => "–".into(),
        Some(0..10) => "0".into(), // these entries are in flight
        Some(lag) => count(
            usize::try_from(lag).unwrap_or(usize::MAX),
            "entry",
            "entries",
        ),
    }
}

fn role(overview: &Overview, member: &MemberStatus) -> &'static str {
    match member.voter {
        _ if overview.leader == Some(member.id) && member.report.is_some() => "leader",
        true => "voter",
        false => "learner",
    }
}

/// The CSS class, the symbol and the name of a node's state. That of a node in service is its role.
pub(super) fn condition(
    overview: &Overview,
    member: &MemberStatus,
) -> (&'static str, &'static str, &'static str) {
    let reason = member.absence.as_ref().map(|absence| absence.reason);
    match &member.report {
        None if reason == Some(AbsenceReason::Diverged) => ("bad", "■", "diverged"),
        None if reason == Some(AbsenceReason::AwaitingRepair) => ("bad", "■", "awaiting repair"),
        None if member.maintenance.is_some() => ("warn", "▲", "in maintenance"),
        None if !overview.shows_quorum() => ("warn", "?", "unreachable from here"),
        None if member.seniority.is_none() => ("bad", "■", "down"),
        None => ("bad", "■", "unreachable"),
        Some(own) if own.in_contact == Some(false) => ("bad", "■", "no quorum"),
        Some(own) if own.draining => ("warn", "▲", "drained"),
        Some(_) if member.voter => ("good", "●", role(overview, member)),
        Some(_) => ("quiet", "○", role(overview, member)),
    }
}
