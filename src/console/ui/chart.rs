//! SVG charts of the metrics history: sparklines, and line charts with axes.
//!
//! A line chart is complete without scripts. Its labels are placed in percent and its lines are
//! stretched, so text keeps its size at any width. `charts.js` adds the values under the pointer and
//! converts the time axis from UTC.

use std::cmp::Ordering;

use chrono::DateTime;
use hearth_base::clock::{DAY_MS, Timestamp};
use hearth_service::cluster::history::{Event, Points, Series, Unit, Window};
use maud::{Markup, html};

use crate::assets::{CHART_SCRIPT, CHART_STYLE};

/// The width and the height of the coordinate system of the lines.
const PLOT_SIZE: f64 = 1000.0;
/// The number of line styles in `charts.css`.
const LINE_STYLES: usize = 6;
const GIB: f64 = 1_073_741_824.0;

/// The stylesheet and the script that a page with line charts needs.
pub(crate) fn assets() -> Markup {
    html! {
        link rel="stylesheet" href=(CHART_STYLE.name);
        script src=(CHART_SCRIPT.name) defer {}
    }
}

/// Renders the `values` of the last 15 minutes, oldest first. Empty points before the first value
/// are left out, so that a new node's line fills the width.
pub(crate) fn sparkline(values: &[Option<f32>]) -> Markup {
    let present: Vec<(usize, f32)> = values
        .iter()
        .enumerate()
        .filter_map(|(index, value)| value.map(|value| (index, value)))
        .collect();
    let (Some(&(from, first)), Some(&(to, last))) = (present.first(), present.last()) else {
        return Markup::default();
    };
    let min = present.iter().map(|point| point.1).fold(first, f32::min);
    let max = present.iter().map(|point| point.1).fold(first, f32::max);
    let position = |&(index, value): &(usize, f32)| {
        let x = (index - from) as f32 * 120.0 / (to - from).max(1) as f32;
        let height = match max > min {
            true => (value - min) / (max - min),
            false => 0.5,
        };
        format!("{x:.1},{:.1}", 26.0 - height * 24.0)
    };
    let lines: Vec<String> = present
        .chunk_by(|a, b| a.0 + 1 == b.0)
        .map(|run| run.iter().map(position).collect::<Vec<_>>().join(" "))
        .collect();
    let label = match last.total_cmp(&first) {
        Ordering::Less => "Falling over the last 15 minutes",
        Ordering::Equal => "Unchanged over the last 15 minutes",
        Ordering::Greater => "Rising over the last 15 minutes",
    };
    html! {
        svg viewBox="0 0 120 28" preserveAspectRatio="none" role="img" aria-label=(label) {
            @for points in &lines {
                polyline fill="none" stroke="currentColor" stroke-width="1.5" vector-effect="non-scaling-stroke" points=(points) {}
            }
        }
    }
}

/// The values of one node in a chart.
pub(crate) struct Line<'a> {
    pub name: &'a str,
    /// The node's position in the cluster, which selects its colour and dash pattern.
    pub style: usize,
    pub points: &'a Points,
}

/// What the charts of a page have in common.
pub(crate) struct Timeline<'a> {
    pub window: Window,
    /// The distance between the labels of the time axis, in milliseconds.
    pub tick: i64,
    /// Each with the name of its node.
    pub events: &'a [(String, Event)],
}

impl Timeline<'_> {
    fn percent(&self, time: Timestamp) -> String {
        let (start, end) = (self.window.start().0, self.window.end().0);
        let fraction = time.0.saturating_sub(start) as f64 / (end - start) as f64;
        format!("{:.2}%", fraction * 100.0)
    }

    /// The position and the label of each tick, in UTC.
    fn ticks(&self) -> Vec<(String, String)> {
        let format = match self.tick < DAY_MS {
            true => "%H:%M",
            false => "%-d %b",
        };
        let numbers = self.window.start().0 / self.tick + 1..=self.window.end().0 / self.tick;
        let tick = |number: i64| {
            let time = Timestamp(number * self.tick);
            let date = DateTime::from_timestamp_millis(time.0).unwrap_or_default();
            (self.percent(time), date.format(format).to_string())
        };
        numbers.map(tick).collect()
    }
}

/// The value axis, which starts at 0.
#[derive(Debug, PartialEq)]
struct Scale {
    /// Converts a recorded value to the unit that is shown.
    factor: f64,
    unit: &'static str,
    /// The value at the top, in the unit that is shown.
    top: f64,
    /// Whether values are rounded to whole numbers, since the mean of a count has a fraction.
    is_count: bool,
}

impl Scale {
    fn new(unit: Unit, peak: f64) -> Self {
        let (factor, name, least) = match unit {
            Unit::Count => (1.0, "", 2.0),
            Unit::PerSecond => (1.0, "/s", 1.0),
            Unit::Seconds if peak >= 1.0 => (1.0, "s", 1.0),
            Unit::Seconds => (1000.0, "ms", 0.1),
            Unit::Bytes if peak >= GIB => (1.0 / GIB, "GB", 1.0),
            Unit::Bytes => (1024.0 / GIB, "MB", 1.0),
            Unit::Cores => (100.0, "% of a core", 1.0),
        };
        let peak = (peak * factor).max(least);
        let magnitude = 10_f64.powf(peak.log10().floor());
        let mut round = [1.0, 2.0, 4.0, 6.0, 8.0].into_iter();
        let digit = round.find(|digit: &f64| digit * magnitude >= peak);
        Self {
            factor,
            unit: name,
            top: digit.unwrap_or(10.0) * magnitude,
            is_count: matches!(unit, Unit::Count),
        }
    }

    fn text(&self, value: f32) -> String {
        let value = f64::from(value) * self.factor;
        decimal(if self.is_count { value.round() } else { value })
    }

    /// The values for `charts.js`, separated by commas. A gap is an empty value.
    fn list(&self, values: &[Option<f32>]) -> String {
        let text = |value: &Option<f32>| value.map(|value| self.text(value)).unwrap_or_default();
        values.iter().map(text).collect::<Vec<_>>().join(",")
    }

    /// An SVG path that is interrupted at gaps. A point between two gaps becomes a dot.
    fn path(&self, values: &[Option<f32>]) -> String {
        let (mut path, mut is_drawing) = (String::new(), false);
        for (index, value) in values.iter().enumerate() {
            if let Some(value) = value {
                let x = (index as f64 + 0.5) / values.len() as f64 * PLOT_SIZE;
                let y = (1.0 - f64::from(*value) * self.factor / self.top).max(0.0) * PLOT_SIZE;
                let segment = match is_drawing {
                    true => format!("L{x:.0} {y:.0}"),
                    false => format!("M{x:.0} {y:.0}h0"),
                };
                path.push_str(&segment);
            }
            is_drawing = value.is_some();
        }
        path
    }
}

/// About three significant digits, without trailing zeros.
fn decimal(value: f64) -> String {
    let scale = match value {
        100.0.. => 1.0,
        10.0.. => 10.0,
        1.0.. => 100.0,
        _ => 1000.0,
    };
    ((value * scale).round() / scale).to_string()
}

fn axis_label(value: f64) -> String {
    match value {
        1e6.. => format!("{}M", decimal(value / 1e6)),
        1e3.. => format!("{}k", decimal(value / 1e3)),
        _ => decimal(value),
    }
}

/// The symbol that marks an event, so that colour is not the only difference between the kinds.
pub(crate) fn event_symbol(kind: &str) -> &'static str {
    match kind {
        Event::ELECTION => "◆",
        Event::QUORUM => "▼",
        Event::RESTART => "●",
        Event::UPGRADE => "▲",
        Event::FINDING => "✕",
        Event::CLEARED => "✓",
        _ => "■",
    }
}

/// One series with a line for each node: the mean, and more faintly the maximum.
pub(crate) fn line_chart(series: Series, lines: &[Line<'_>], timeline: &Timeline<'_>) -> Markup {
    let maxima = lines
        .iter()
        .flat_map(|line| line.points.max.iter().flatten());
    let peak = maxima.copied().reduce(f32::max);
    let scale = Scale::new(series.unit(), f64::from(peak.unwrap_or(0.0)));
    let summary = match peak {
        Some(peak) => format!("the maximum is {} {}", scale.text(peak), scale.unit),
        None => "no data".to_owned(),
    };
    let label = format!("{}: {}", series.title(), summary.trim_end());
    let window = timeline.window;
    let class = |line: &Line<'_>| format!("line-{}", line.style % LINE_STYLES);
    let latest = |line: &Line<'_>| line.points.mean.iter().rev().find_map(|value| *value);
    html! {
        figure.chart {
            figcaption { (series.title()) @if !scale.unit.is_empty() { " " span.quiet { "(" (scale.unit) ")" } } }
            div.plot tabindex="0" role="img" aria-label=(label) data-start=(window.start().0) data-end=(window.end().0) data-tick=(timeline.tick) data-unit=(scale.unit) {
                svg aria-hidden="true" {
                    @for (y, share) in [("0%", 1.0), ("50%", 0.5), ("100%", 0.0)] {
                        line.grid x1="0" x2="100%" y1=(y) y2=(y) {}
                        text.value x="-6" y=(y) dy="4" { (axis_label(scale.top * share)) }
                    }
                    g.ticks { @for (x, name) in timeline.ticks() {
                        line.grid x1=(x) x2=(x) y1="0" y2="100%" {}
                        text x=(x) y="100%" dy="17" { (name) }
                    } }
                    @for (node, event) in timeline.events {
                        @let x = timeline.percent(event.time);
                        g.event data-time=(event.time.0) data-text={ (node) ": " (event.text.replace('`', "")) } {
                            line x1=(x) x2=(x) y1="0" y2="100%" {}
                            text x=(x) y="-3" { (event_symbol(&event.kind)) }
                        }
                    }
                    svg viewBox="0 0 1000 1000" preserveAspectRatio="none" {
                        @for one in lines {
                            g class=(class(one)) data-name=(one.name) data-mean=(scale.list(&one.points.mean)) data-max=(scale.list(&one.points.max)) {
                                path.max d=(scale.path(&one.points.max)) {}
                                path.mean d=(scale.path(&one.points.mean)) {}
                            }
                        }
                    }
                    @if peak.is_none() { text x="50%" y="30%" { "No data in this period" } }
                }
            }
            ul.legend { @for one in lines {
                li {
                    svg class=(class(one)) aria-hidden="true" { path.mean d="M1 5H21" {} }
                    (one.name)
                    @if let Some(value) = latest(one) { " " b { (scale.text(value)) } }
                }
            } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_value_axis_ends_at_a_round_number_in_a_readable_unit() {
        let axis = |unit: Unit, peak: f64| {
            let scale = Scale::new(unit, peak);
            format!("{}{}", axis_label(scale.top), scale.unit)
        };
        assert_eq!(axis(Unit::Count, 0.0), "2");
        assert_eq!(axis(Unit::PerSecond, 8100.0), "10k/s");
        assert_eq!(axis(Unit::Seconds, 0.0123), "20ms");
        assert_eq!(axis(Unit::Bytes, 3.5 * GIB), "4GB");
    }

    #[test]
    fn counts_are_whole_numbers_and_rates_are_not() {
        assert_eq!(Scale::new(Unit::Count, 2.0).text(0.769), "1");
        assert_eq!(Scale::new(Unit::PerSecond, 2.0).text(0.769), "0.769");
    }

    #[test]
    fn an_event_of_an_unknown_kind_has_a_symbol() {
        assert_eq!(event_symbol("of a later release"), "■");
    }

    #[test]
    fn a_gap_interrupts_a_line() {
        let values = [Some(0.0), Some(2.0), None, Some(1.0)];
        let scale = Scale::new(Unit::Count, 2.0);
        assert_eq!(scale.path(&values), "M125 1000h0L375 0M875 500h0");
        assert_eq!(scale.list(&values), "0,2,,1");
        assert_eq!(sparkline(&values).0.matches("<polyline").count(), 2);
        assert_eq!(sparkline(&[None]).0, "");
    }
}
