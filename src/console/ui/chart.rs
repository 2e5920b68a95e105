//! Charts of the metrics history: SVG sparklines, and the markup from which `charts.js` draws line charts.

use std::cmp::Ordering;

use hearth_service::cluster::history::{Event, Points, Series, Unit, Window};
use hearth_service::cluster::incidents::Incident;
use maud::{Markup, html};

use crate::assets::{CHART_LIBRARY, CHART_SCRIPT, CHART_STYLE};
use crate::context::call::Call;

/// The number of line styles in `charts.css`.
const LINE_STYLES: usize = 6;
const GIB: f64 = 1_073_741_824.0;

/// The stylesheet and the scripts that a page with line charts needs.
pub(crate) fn assets() -> Markup {
    html! {
        link rel="stylesheet" href=(CHART_STYLE.name);
        script src=(CHART_LIBRARY.name) defer {}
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

/// What the charts of a page have in common. Each event has the name of its node, and zooming leads to `page`.
pub(crate) fn timeline(
    window: Window,
    incidents: &[Incident],
    events: &[(String, Event)],
    page: &str,
) -> Markup {
    // The most severe ones are drawn last, on top.
    let mut incidents: Vec<_> = incidents.iter().collect();
    incidents.sort_by_key(|incident| (incident.severity, incident.is_maintenance()));
    html! {
        div hidden data-start=(window.start().0) data-end=(window.end().0) data-step=(window.step_seconds() * 1000) data-page=(page) {
            @for incident in incidents {
                @let kind = if incident.is_maintenance() { "maintenance" } else { incident.severity.name() };
                span class={ "shade " (kind) } data-from=(incident.start.0) data-to=[incident.end.map(|end| end.0)] {
                    (incident.severity.label()) ": " (incident.message.replace('`', ""))
                }
            }
            @for (node, event) in events {
                span.event data-from=(event.time.0) data-to=(event.time.0) { (node) ": " (event.text.replace('`', "")) }
            }
        }
        p.chart-key {
            @for kind in ["critical", "degraded", "warning", "maintenance"] {
                span { span class={ "shade " (kind) } {} " " (kind) } " "
            }
            span { span.event {} " event" }
            " Drag to zoom. Lines show the mean of "
            @match window.step_seconds() {
                seconds if seconds % 60 == 0 => { (seconds / 60) " min" },
                seconds => { (seconds) " s" },
            }
            ", faint lines the maximum."
        }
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

/// One series with a line for each node: the mean, and more faintly the maximum.
pub(crate) fn line_chart(call: &Call, series: Series, lines: &[Line<'_>]) -> Markup {
    let maxima = lines
        .iter()
        .flat_map(|line| line.points.max.iter().flatten());
    let peak = maxima.copied().reduce(f32::max);
    let scale = Scale::new(series.unit(), f64::from(peak.unwrap_or(0.0)));
    let id = format!("history-{}", series.name());
    let latest = |line: &Line<'_>| line.points.mean.iter().rev().find_map(|value| *value);
    let caption = html! { (series.title()) @if !scale.unit.is_empty() { " " span.quiet { "(" (scale.unit) ")" } } };
    let legend = html! {
        ul.legend data-unit=(scale.unit) data-top=(scale.top) {
            @if peak.is_none() { li.quiet { "No data in this period" } } @else { @for one in lines {
                li data-name=(one.name) data-mean=(scale.list(&one.points.mean)) data-max=(scale.list(&one.points.max)) {
                    svg class={ "line-" (one.style % LINE_STYLES) } aria-hidden="true" { path d="M1 5H21" {} }
                    (one.name)
                    @if let Some(value) = latest(one) { " " b { (scale.text(value)) } }
                }
            } }
        }
    };
    html! {
        figure.chart id=(id) {
            figcaption { (call.value(&format!("{id}-caption"), caption)) }
            div.plot tabindex="0" role="img" aria-label={ (series.title()) ": use the arrow keys to read the values" } {}
            (call.block(&format!("{id}-legend"), legend))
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
            format!("{}{}", scale.top, scale.unit)
        };
        assert_eq!(axis(Unit::Count, 0.0), "2");
        assert_eq!(axis(Unit::PerSecond, 8100.0), "10000/s");
        assert_eq!(axis(Unit::Seconds, 0.0123), "20ms");
        assert_eq!(axis(Unit::Bytes, 3.5 * GIB), "4GB");
    }

    #[test]
    fn counts_are_whole_numbers_and_rates_are_not() {
        assert_eq!(Scale::new(Unit::Count, 2.0).text(0.769), "1");
        assert_eq!(Scale::new(Unit::PerSecond, 2.0).text(0.769), "0.769");
    }

    #[test]
    fn a_gap_interrupts_a_line() {
        let values = [Some(0.0), Some(2.0), None, Some(1.0)];
        let scale = Scale::new(Unit::Count, 2.0);
        assert_eq!(scale.list(&values), "0,2,,1");
        assert_eq!(sparkline(&values).0.matches("<polyline").count(), 2);
        assert_eq!(sparkline(&[None]).0, "");
    }
}
