//! The history page: charts of each node's metrics, with events such as elections and restarts.

use std::collections::{BTreeSet, HashSet};

use hearth_base::clock::{DAY_MS, Timestamp};
use hearth_service::cluster::history::{Event, NodeHistory, Period, Series, Window};
use hearth_service::cluster::{NodeId, Overview};
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::errors::{PageError, Result};
use crate::state::overview::display_name;
use crate::ui::chart::{self, Line, Timeline, event_symbol, line_chart};
use crate::ui::content::PageContent;
use crate::ui::format::{prose, time};

const HOUR_MS: i64 = 3_600_000;
/// How many of the most recent events are marked and listed.
const MAX_EVENTS: usize = 100;
/// The charts on the page of a node.
const NODE_SERIES: &[Series] = &[
    Series::Sessions,
    Series::RequestLatency,
    Series::FsyncTime,
    Series::Memory,
];

/// A choice of the range picker.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Range {
    name: &'static str,
    title: &'static str,
    step: &'static str,
    /// The distance between the labels of the time axis, in milliseconds.
    tick: i64,
}

impl Range {
    const fn new(name: &'static str, title: &'static str, step: &'static str, tick: i64) -> Self {
        Self {
            name,
            title,
            step,
            tick,
        }
    }
}

const LAST_HOUR: Range = Range::new("1h", "1 h", "30s", HOUR_MS / 4);
const RANGES: [Range; 5] = [
    LAST_HOUR,
    Range::new("6h", "6 h", "2m", 2 * HOUR_MS),
    Range::new("24h", "24 h", "10m", 6 * HOUR_MS),
    Range::new("7d", "7 d", "1h", 2 * DAY_MS),
    Range::new("30d", "30 d", "4h", 7 * DAY_MS),
];

/// The history of some nodes, ready to be drawn.
struct View {
    range: Range,
    window: Window,
    /// Each with its display name and its line style.
    nodes: Vec<(String, usize, NodeHistory)>,
    /// The most recent ones, oldest first, each with the name of its node.
    events: Vec<(String, Event)>,
    omitted_events: usize,
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let name = call.query.find("range").unwrap_or(LAST_HOUR.name);
    let range = RANGES.into_iter().find(|range| range.name == name);
    let range =
        range.ok_or_else(|| PageError::invalid("The range must be 1h, 6h, 24h, 7d or 30d."))?;
    // Longer ranges change too slowly to be worth asking every node each second.
    if call.is_update && range != LAST_HOUR {
        return Ok(PageContent::new("", Markup::default()));
    }
    let overview = call.console.overview().await;
    let node = match call.query.find("node") {
        None => None,
        Some(id) => {
            let mut ids = overview.members.iter().map(|member| member.id);
            let found = ids.find(|known| known.to_string() == id);
            Some(found.ok_or_else(|| PageError::not_found("node", id))?)
        }
    };
    let view = View::load(call, &overview, range, node).await?;
    let main = html! {
        (chart::assets())
        h1 { "History" }
        (pickers(&overview, range, node))
        (view.charts(call, Series::ALL))
        h2 { "Events" }
        (call.block("events", view.event_list()))
    };
    Ok(PageContent::new("History", main))
}

/// The most important charts of one node for the last hour.
pub(super) async fn of_node(call: &Call, overview: &Overview, node: NodeId) -> Result<Markup> {
    let view = View::load(call, overview, LAST_HOUR, Some(node)).await?;
    Ok(html! { (chart::assets()) (view.charts(call, NODE_SERIES)) })
}

fn pickers(overview: &Overview, range: Range, node: Option<NodeId>) -> Markup {
    let choice = |title: &str, to_range: Range, to_node: Option<NodeId>| {
        let is_current = to_range == range && to_node == node;
        let filter = to_node.map(|id| format!("&node={id}")).unwrap_or_default();
        let href = format!("history?range={}{filter}", to_range.name);
        html! { a href=(href) aria-current=[is_current.then_some("true")] { (title) } }
    };
    // In the order of the legends.
    let mut members: Vec<_> = overview.members.iter().collect();
    members.sort_by_key(|member| member.id);
    html! {
        div.pickers {
            nav.picker aria-label="Time range" { @for one in RANGES { (choice(one.title, one, node)) } }
            @if overview.members.len() > 1 {
                nav.picker aria-label="Nodes" {
                    (choice("All nodes", range, None))
                    @for member in &members { (choice(&display_name(member), range, Some(member.id))) }
                }
            }
        }
    }
}

/// The name of a kind of event in the key. A node's first start is recorded as a restart too.
fn kind_label(kind: &str) -> String {
    match kind {
        Event::RESTART => "start".to_owned(),
        kind => kind.replace(['-', '_'], " "),
    }
}

impl View {
    async fn load(
        call: &Call,
        overview: &Overview,
        range: Range,
        node: Option<NodeId>,
    ) -> Result<Self> {
        let period = Period {
            range: Some(range.name),
            step: Some(range.step),
            ..Period::default()
        };
        let window = Window::of(period, Timestamp::now())
            .map_err(|error| PageError::invalid(format!("{error}.")))?;
        let mut histories = call.service().cluster.history(window, node).await;
        histories.sort_by_key(|history| history.id);
        let describe = |history: NodeHistory| {
            let id = history.id;
            let name = history.name.clone();
            let older = overview.members.iter().filter(|member| member.id < id);
            (name, older.count(), history)
        };
        let nodes: Vec<_> = histories.into_iter().map(describe).collect();
        let mut events: Vec<(String, Event)> = Vec::new();
        for (name, _, history) in &nodes {
            let recorded = history.recording.iter().flat_map(|all| &all.events);
            events.extend(recorded.map(|event| (name.clone(), event.clone())));
        }
        events.sort_by_key(|(_, event)| event.time);
        // Every node records an election. The first to do so is closest to its time.
        let mut elections = HashSet::new();
        events.retain(|(_, event)| {
            event.kind != Event::ELECTION || elections.insert(event.text.clone())
        });
        let omitted_events = events.len().saturating_sub(MAX_EVENTS);
        Ok(Self {
            range,
            window,
            nodes,
            events: events.split_off(omitted_events),
            omitted_events,
        })
    }

    fn lines(&self, series: Series) -> Vec<Line<'_>> {
        let lines = self.nodes.iter().filter_map(|(name, style, history)| {
            Some(Line {
                name: name.as_str(),
                style: *style,
                points: history.recording.as_ref().ok()?.points(series)?,
            })
        });
        lines.collect()
    }

    fn charts(&self, call: &Call, shown: &[Series]) -> Markup {
        let timeline = Timeline {
            window: self.window,
            tick: self.range.tick,
            events: &self.events,
        };
        let missing = html! {
            @for (name, _, history) in &self.nodes {
                @if let Err(reason) = &history.recording { p.notice { span { "No history: " (name) " " (prose(reason)) } } }
            }
        };
        let recorded = self.events.iter().map(|(_, event)| event.kind.as_str());
        let mut kinds: BTreeSet<&str> = recorded.collect();
        kinds.extend([
            Event::ELECTION,
            Event::QUORUM,
            Event::RESTART,
            Event::UPGRADE,
        ]);
        let key = html! {
            p.chart-key {
                "Each point covers " (self.range.step) ": the line is the mean, the faint line the maximum. "
                @for kind in kinds {
                    span { span aria-hidden="true" { (event_symbol(kind)) " " } (kind_label(kind)) } " "
                }
            }
        };
        html! {
            (call.block("history-missing", missing))
            (call.block("history-key", key))
            noscript { p.chart-key { "Times are in UTC." } }
            div.charts { @for series in shown {
                (call.block(&format!("history-{}", series.name()), line_chart(*series, &self.lines(*series), &timeline)))
            } }
        }
    }

    fn event_list(&self) -> Markup {
        if self.events.is_empty() {
            return html! { p.empty { "No events in this period." } };
        }
        html! {
            div.scroll { table {
                thead { tr { th { "Time" } th { "Recorded by" } th { "Event" } } }
                tbody { @for (name, event) in self.events.iter().rev() { tr {
                    td.time { (time(event.time)) }
                    td.keep { (name) }
                    td { span aria-hidden="true" { (event_symbol(&event.kind)) " " } (prose(&event.text)) }
                } } }
            } }
            @if self.omitted_events > 0 {
                p.quiet { "Earlier events that are not shown: " (self.omitted_events) ". " code { "hearth cluster history --events" } " lists them." }
            }
        }
    }
}
