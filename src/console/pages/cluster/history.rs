//! The history page: charts of each node's metrics, with incidents and events such as elections.

use std::collections::HashSet;

use futures_util::future::join;
use hearth_base::clock::Timestamp;
use hearth_service::cluster::history::{Event, NodeHistory, Period, Series, Unit, Window};
use hearth_service::cluster::incidents::Incident;
use hearth_service::cluster::{NodeId, Overview};
use maud::{Markup, html};

use super::incidents::{self, MAX_PERIOD_MS};
use crate::context::call::Call;
use crate::context::content::PageContent;
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::state::overview::display_name;
use crate::ui::chart::{self, Line, line_chart};
use crate::ui::format::{prose, time};
use crate::ui::period::Bounds;

const PAGE: &str = "history";
/// How many of the most recent events are marked and listed.
const MAX_EVENTS: usize = 100;
/// About one point for every two pixels.
const MAX_POINTS: u16 = 250;
/// Longer steps change too slowly to be worth asking every node each second.
const MAX_LIVE_STEP_SECONDS: u32 = 30;
const DEFAULT_RANGE: &str = "1h";
const RANGES: [(&str, &str); 6] = [
    ("10m", "10 min"),
    ("1h", "1 h"),
    ("6h", "6 h"),
    ("24h", "24 h"),
    ("7d", "7 d"),
    ("30d", "30 d"),
];
/// The charts on the page of a node.
const NODE_SERIES: &[Series] = &[
    Series::Sessions,
    Series::Memory,
    Series::RequestLatency,
    Series::FsyncTime,
    Series::RequestLatencyP99,
    Series::FsyncTimeP99,
];

/// The history of some nodes, ready to be drawn.
struct View {
    window: Window,
    node: Option<NodeId>,
    /// Each with its display name and its line style.
    nodes: Vec<(String, usize, NodeHistory)>,
    incidents: Vec<Incident>,
    /// The most recent ones, oldest first, each with the name of its node.
    events: Vec<(String, Event)>,
    omitted_events: usize,
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let bounds = Bounds::read(&call.query)?;
    let default = (bounds == Bounds::default()).then_some(DEFAULT_RANGE);
    let range = call.query.find("range").or(default);
    let window = window(range, bounds)?;
    if call.is_update && (bounds.to.is_some() || window.step_seconds() > MAX_LIVE_STEP_SECONDS) {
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
    let view = View::load(call, &overview, window, node).await;
    let shown = match bounds {
        Bounds {
            from: Some(_),
            to: Some(_),
        } => bounds,
        _ => ending_at(window.end().0, window.end().0 - window.start().0),
    };
    let mut series = Series::ALL.to_vec();
    // The latencies come first, with each percentile below its mean. Slow links and elections often go together.
    series.sort_by_key(|series| {
        (
            series.unit() != Unit::Seconds,
            *series != Series::LeaderChanges,
        )
    });
    let main = html! {
        (chart::assets())
        h1 { "History" }
        div.pickers {
            (period_picker(window, range, call.query.get("node")))
            @if overview.members.len() > 1 { (node_picker(&overview, range, bounds, node)) }
        }
        form.filters action=(PAGE) aria-label="Period" {
            (shown.time_fields())
            @if let Some(node) = node { input type="hidden" name="node" value=(node); }
            button { "Show" }
        }
        (call.block("incidents", html! { @if !view.incidents.is_empty() { (incidents::table(&view.incidents)) } }))
        (view.charts(call, &series))
        h2 { "Events" }
        (call.block("events", view.event_list()))
    };
    Ok(PageContent::new("History", main))
}

/// The most important charts of one node for the last hour.
pub(super) async fn of_node(call: &Call, overview: &Overview, node: NodeId) -> Result<Markup> {
    let window = window(Some(DEFAULT_RANGE), Bounds::default())?;
    let view = View::load(call, overview, window, Some(node)).await;
    Ok(html! { (chart::assets()) (view.charts(call, NODE_SERIES)) })
}

fn window(range: Option<&str>, bounds: Bounds) -> Result<Window> {
    let now = Timestamp::now();
    // The future has no data, and would only add points.
    let period = Period {
        range,
        start: bounds.from,
        end: bounds.to.filter(|to| *to < now),
        step: None,
    };
    let window =
        Window::of(period, now).map_err(|error| PageError::invalid(format!("{error}.")))?;
    Ok(window.coarsened(MAX_POINTS))
}

/// A period of this length that ends at `end`, moved and shortened as far as needed to be a valid query.
fn ending_at(end: i64, length: i64) -> Bounds {
    let end = end.min(Timestamp::now().0);
    Bounds::between(Timestamp(end - length.min(MAX_PERIOD_MS)), Timestamp(end))
}

fn choice(title: &str, href: &str, is_current: bool) -> Markup {
    html! { a href=(href) aria-current=[is_current.then_some("true")] { (title) } }
}

fn period_picker(window: Window, range: Option<&str>, node: &str) -> Markup {
    let (end, length) = (window.end().0, window.end().0 - window.start().0);
    let moved = |title, end, length| {
        choice(
            title,
            &ending_at(end, length).link(PAGE, &[("node", node)]),
            false,
        )
    };
    html! {
        nav.picker aria-label="Time range" { @for (name, title) in RANGES {
            (choice(title, &link(PAGE, &[("range", name), ("node", node)]), range == Some(name)))
        } }
        nav.picker aria-label="Move the period" {
            (moved("Earlier", end - length / 2, length))
            (moved("Zoom out", end + length / 2, length * 2))
            @if window.end() < Timestamp::now() { (moved("Later", end + length / 2, length)) }
        }
    }
}

fn node_picker(
    overview: &Overview,
    range: Option<&str>,
    bounds: Bounds,
    node: Option<NodeId>,
) -> Markup {
    let href = |node: &str| {
        bounds.link(
            PAGE,
            &[("range", range.unwrap_or_default()), ("node", node)],
        )
    };
    // In the order of the legends.
    let mut members: Vec<_> = overview.members.iter().collect();
    members.sort_by_key(|&member| &member.name);
    html! {
        nav.picker aria-label="Nodes" {
            (choice("All nodes", &href(""), node.is_none()))
            @for member in members { (choice(&display_name(member), &href(&member.id.to_string()), node == Some(member.id))) }
        }
    }
}

impl View {
    async fn load(call: &Call, overview: &Overview, window: Window, node: Option<NodeId>) -> Self {
        let cluster = &call.service().cluster;
        let (mut histories, incidents) = join(
            cluster.history(window, node),
            cluster.incidents(window.start(), window.end()),
        )
        .await;
        histories.sort_by(|a, b| a.name.cmp(&b.name));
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
        // These are shown as incidents.
        events
            .retain(|(_, event)| ![Event::FINDING, Event::CLEARED].contains(&event.kind.as_str()));
        events.sort_by_key(|(_, event)| event.time);
        // Every node records an election. The first to do so is closest to its time.
        let mut elections = HashSet::new();
        events.retain(|(_, event)| {
            event.kind != Event::ELECTION || elections.insert(event.text.clone())
        });
        let omitted_events = events.len().saturating_sub(MAX_EVENTS);
        Self {
            node,
            incidents,
            window,
            nodes,
            events: events.split_off(omitted_events),
            omitted_events,
        }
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
        let node = self.node.map(|id| id.to_string()).unwrap_or_default();
        let page = link(PAGE, &[("node", &node)]);
        let missing = html! {
            @for (name, _, history) in &self.nodes {
                @if let Err(reason) = &history.recording { p.notice { span { "No history: " (name) " " (prose(reason)) } } }
            }
        };
        html! {
            (call.block("history-missing", missing))
            (call.block("timeline", chart::timeline(self.window, &self.incidents, &self.events, &page)))
            noscript { p.notice { "The charts need JavaScript. These are the last values of the period." } }
            div.charts { @for series in shown { (line_chart(call, *series, &self.lines(*series))) } }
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
                    td { (prose(&event.text)) }
                } } }
            } }
            @if self.omitted_events > 0 {
                p.quiet { "Earlier events that are not shown: " (self.omitted_events) ". " code { "hearth cluster history --events" } " lists them." }
            }
        }
    }
}
