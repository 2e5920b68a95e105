//! An SVG sparkline with a text alternative for screen readers.

use std::cmp::Ordering;
use std::fmt::Write;

use maud::{Markup, html};

const WIDTH: u64 = 120;
const HEIGHT: u64 = 24;

/// Renders `values`, which are ordered oldest first.
pub(crate) fn chart(values: &[u64]) -> Markup {
    let (min, max) = (values.iter().min(), values.iter().max());
    let (Some(min), Some(max)) = (min, max) else {
        return Markup::default();
    };
    let (steps, range) = ((values.len() as u64 - 1).max(1), (max - min).max(1));
    let mut points = String::new();
    for (at, value) in (0..).zip(values) {
        let height = match max == min {
            true => HEIGHT / 2,
            false => (value - min) * HEIGHT / range,
        };
        let _ = write!(points, "{},{} ", at * WIDTH / steps, HEIGHT + 2 - height); // writing to a String cannot fail
    }
    let label = match values.last().cmp(&values.first()) {
        Ordering::Less => "Lower than 15 minutes ago",
        Ordering::Equal => "The same as 15 minutes ago",
        Ordering::Greater => "Higher than 15 minutes ago",
    };
    html! {
        svg viewBox="0 0 120 28" preserveAspectRatio="none" role="img" aria-label=(label) {
            polyline fill="none" stroke="currentColor" stroke-width="1.5" vector-effect="non-scaling-stroke" points=(points.trim_end()) {}
        }
    }
}
