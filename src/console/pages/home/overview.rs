//! The home page: cluster health, the installation, current activity, and the latest changes.

use hearth_base::clock::Timestamp;
use hearth_base::scopes::Area;
use hearth_service::audit::{EntryKind, Search};
use hearth_service::cluster::Overview;
use hearth_service::cluster::history::{Period, Series, Window};
use maud::{Markup, html};

use super::{first_steps, installation};
use crate::context::call::Call;
use crate::context::content::PageContent;
use crate::context::errors::Result;
use crate::pages::audit;
use crate::pages::cluster::health::health;
use crate::pages::cluster::{nodes, topology};
use crate::ui::chart::sparkline;
use crate::ui::format::{number, time};
use crate::ui::permission_form::{describe, role};

/// The number of audit entries shown.
const RECENT_ENTRIES: usize = 5;
/// The current rate is the mean of this many samples.
const RATE_SAMPLES: usize = 3;

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let overview = match call.may_read(Area::Cluster) {
        true => Some(call.console.overview().await),
        false => None,
    };
    let main = html! {
        @match &overview {
            Some(overview) => { (health(call, overview)) (call.block("triage", triage(call, overview))) },
            None => h1 { "Overview" },
        }
        @if let Some(permissions) = &call.viewer.operator.permissions { p { "You are a " (role(permissions)) ": " (describe(permissions)) "." } }
        (first_steps::checklist(call))
        (figures(call))
        (installation::panels(call))
        @if let Some(overview) = &overview {
            h2 { "Nodes" a href="history" { "History of the last 30 days" } }
            (nodes::table(call, overview))
        }
        @if call.may_read(Area::Audit) {
            h2 { "Recent changes" a href="audit" { "Full audit log" } }
            (last(call).await?)
        }
    };
    Ok(PageContent::new("Overview", main))
}

/// During a fault, the nodes come before everything else.
fn triage(call: &Call, overview: &Overview) -> Markup {
    let is_healthy = call.service().cluster.verdict(overview).is_healthy();
    html! { @if !is_healthy { (topology::zones(call, overview)) } }
}

fn figures(call: &Call) -> Markup {
    let period = Period {
        range: Some("15m"),
        ..Period::default()
    };
    let window = Window::of(period, Timestamp::now()).ok();
    let recording = window.and_then(|window| call.service().cluster.own_history(window));
    let recent = |series: Series| {
        let points = recording.as_ref().and_then(|all| all.points(series));
        points.map(|points| points.mean.clone()).unwrap_or_default()
    };
    let gauge = |series: Series, now: usize| {
        let mut values = recent(series);
        // The state is more recent than the last sample.
        if let Some(last) = values.last_mut() {
            *last = Some(now as f32);
        }
        (number(now as u64), values)
    };
    let per_second = |series: Series| {
        let values = recent(series);
        (current_rate(&values), values)
    };
    let figures = [
        (
            Area::Sessions,
            "people",
            "users online",
            gauge(Series::OnlineUsers, call.state.sessions.users()),
        ),
        (
            Area::Rooms,
            "rooms",
            "occupied rooms",
            gauge(Series::OccupiedRooms, call.state.rooms.occupied()),
        ),
        (
            Area::Messages,
            "messages",
            "messages",
            per_second(Series::Messages),
        ),
        (
            Area::Cluster,
            "writes",
            "writes",
            per_second(Series::Writes),
        ),
    ];
    let shown = figures
        .into_iter()
        .filter(|(area, ..)| call.may_read(*area));
    let shown: Vec<_> = shown.collect();
    html! {
        @if !shown.is_empty() { section.figures aria-label="Now" {
            @for (_, id, label, (last, values)) in &shown {
                div.figure {
                    (call.value(&format!("now-{id}"), html! { b { (last) } }))
                    span.label { (label) }
                    (call.block(&format!("chart-{id}"), sparkline(values)))
                }
            }
        } }
    }
}

/// The mean of the most recent samples of a rate.
fn current_rate(values: &[Option<f32>]) -> String {
    let recent = values.iter().rev().flatten().take(RATE_SAMPLES);
    let (sum, count) = recent.fold((0.0_f32, 0.0_f32), |(sum, count), rate| {
        (sum + rate, count + 1.0)
    });
    if count == 0.0 {
        return "–".to_owned();
    }
    match (sum * 10.0 / count).round() as u64 {
        tenths @ (0 | 100..) => format!("{} /s", number(tenths / 10)),
        tenths => format!("{}.{} /s", tenths / 10, tenths % 10),
    }
}

async fn last(call: &Call) -> Result<Markup> {
    let newest = Search {
        kind: EntryKind::Change,
        ..Search::default()
    };
    let (entries, _) = call
        .service()
        .audit
        .search(&call.state, newest, RECENT_ENTRIES)
        .await?;
    Ok(call.block(
        "done",
        html! {
            @if entries.is_empty() {
                p.empty { "Nothing yet. Changes made by administrators appear here." }
            } @else {
                div.scroll { table {
                    thead.unseen { tr { th { "Time" } th { "Action" } th { "Origin" } } }
                    tbody { @for entry in &entries {
                        tr {
                            td.quiet.time { (time(entry.at)) }
                            td { b { (crate::ui::names::shown(&entry.text.username)) } " " (audit::summary(entry)) }
                            td.quiet.less { (audit::origin(entry)) }
                        }
                    } }
                } }
            }
        },
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_rate_covers_the_most_recent_seconds() {
        let values = [Some(900.0), Some(2.0), Some(0.0), Some(1.0), None];
        assert_eq!(current_rate(&values), "1.0 /s");
        assert_eq!(current_rate(&values[..1]), "900 /s");
        assert_eq!(current_rate(&[None]), "–");
    }
}
