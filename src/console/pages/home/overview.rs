//! The home page: cluster health, current activity, and the latest changes.

use hearth_base::scopes::Area;
use hearth_service::audit::Search;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::errors::Result;
use crate::pages::audit;
use crate::pages::cluster::health::health;
use crate::pages::cluster::nodes;
use crate::state::history::Sample;
use crate::ui::chart::chart;
use crate::ui::content::PageContent;
use crate::ui::format::{number, time};
use crate::ui::permission_form::describe;

/// The number of audit entries shown.
const RECENT_ENTRIES: usize = 5;

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let overview = match call.may_read(Area::Cluster) {
        true => Some(call.console.overview().await),
        false => None,
    };
    let main = html! {
        @match &overview {
            Some(overview) => (health(call, overview)),
            None => h1 { "Overview" },
        }
        @if let Some(permissions) = &call.viewer.operator.permissions { p { "You are a delegated administrator: " (describe(permissions)) "." } }
        (figures(call))
        @if let Some(overview) = &overview {
            h2 { "Nodes" a href="cluster#next" { "Next node to restart" } }
            (nodes::table(call, overview))
        }
        @if call.may_read(Area::Audit) {
            h2 { "Recent changes" a href="audit" { "Full audit log" } }
            (last(call).await?)
        }
    };
    Ok(PageContent::new("Overview", main))
}

fn figures(call: &Call) -> Markup {
    let samples = call.console.history.samples();
    let now = call.console.current_sample();
    let of = |metric: fn(&Sample) -> u64| {
        let values = samples.iter().chain([&now]).map(metric).collect::<Vec<_>>();
        let last = number(values.last().copied().unwrap_or(0));
        (last, values)
    };
    let per_second = |metric: fn(&Sample) -> u64| {
        let values = rates(&samples, &now, metric);
        let last = values.last().copied().unwrap_or(0);
        let text = match last {
            0 | 100.. => number(last / 10),
            few => format!("{}.{}", few / 10, few % 10),
        };
        (format!("{text} /s"), values)
    };
    let figures = [
        (
            Area::Sessions,
            "people",
            "users online",
            of(|sample| sample.online_users),
        ),
        (
            Area::Rooms,
            "rooms",
            "occupied rooms",
            of(|sample| sample.rooms),
        ),
        (
            Area::Messages,
            "messages",
            "messages",
            per_second(|sample| sample.messages),
        ),
        (
            Area::Cluster,
            "writes",
            "writes",
            per_second(|sample| sample.index),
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
                    (call.block(&format!("chart-{id}"), chart(values)))
                }
            }
        } }
    }
}

/// A counter's rates, in tenths per second. The last value covers the last 15 to 30 seconds.
fn rates(samples: &[Sample], now: &Sample, metric: fn(&Sample) -> u64) -> Vec<u64> {
    let rate = |from: &Sample, to: &Sample| {
        let millis = (to.at.0 - from.at.0).max(1000).unsigned_abs();
        metric(to).saturating_sub(metric(from)) * 10_000 / millis
    };
    let past = samples.windows(2).map(|pair| rate(&pair[0], &pair[1]));
    let before = samples.iter().rev().nth(1).or(samples.last());
    past.chain(before.map(|before| rate(before, now))).collect()
}

async fn last(call: &Call) -> Result<Markup> {
    let newest = Search {
        only_changes: true,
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
                            td { b { (entry.text.username) } " " (entry.text.summary) }
                            td.quiet.less { "on " (entry.text.node) (audit::origin(entry)) }
                        }
                    } }
                } }
            }
        },
    ))
}

#[cfg(test)]
mod tests {
    use hearth_base::clock::Timestamp;

    use super::*;

    #[test]
    fn the_last_rate_covers_the_most_recent_seconds() {
        let sample = |seconds: i64, index| Sample {
            at: Timestamp(seconds * 1000),
            index,
            ..Sample::default()
        };
        let samples = [sample(0, 0), sample(15, 30), sample(30, 30)];
        let rates = rates(&samples, &sample(35, 50), |sample| sample.index);
        assert_eq!(rates, [20, 0, 10]);
    }
}
