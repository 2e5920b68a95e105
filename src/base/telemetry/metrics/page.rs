//! Collects the metrics of one scrape and encodes them in the Prometheus text format.

use std::sync::LazyLock;

use prometheus::TextEncoder;
use prometheus::proto::{Counter, Gauge, LabelPair, Metric, MetricFamily, MetricType};

use super::Histogram;
use super::instruments::to_f64;

pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// A metric in the table of `docs/metrics.md`.
#[derive(Debug, PartialEq, Eq)]
pub struct MetricDescription {
    pub name: &'static str,
    /// `counter`, `gauge` or `histogram`.
    pub kind: &'static str,
    /// The names of its labels, separated by commas.
    pub labels: &'static str,
    pub help: &'static str,
}

/// All metrics, parsed from the table in `docs/metrics.md`, so that the page and the documentation
/// cannot diverge.
pub static DESCRIPTIONS: LazyLock<Vec<MetricDescription>> =
    LazyLock::new(|| TABLE.lines().filter_map(described).collect());

const TABLE: &str = include_str!("../../../../docs/metrics.md");

fn described(line: &'static str) -> Option<MetricDescription> {
    let mut cells = line.strip_prefix("| `")?.split('|').map(str::trim);
    let name = cells.next()?.strip_suffix('`')?;
    Some(MetricDescription {
        name,
        kind: cells.next()?,
        labels: cells.next()?,
        help: cells.next()?,
    })
}

fn description(name: &str) -> Option<&'static MetricDescription> {
    DESCRIPTIONS.iter().find(|described| described.name == name)
}

#[derive(Debug, Default)]
pub struct Page {
    /// In the order in which they were first written.
    families: Vec<MetricFamily>,
}

impl Page {
    /// Writes the value of a counter or a gauge, whichever `docs/metrics.md` says it is.
    pub fn value(&mut self, name: &'static str, labels: &[(&str, &str)], value: f64) {
        let mut metric = Metric::default();
        if description(name).is_some_and(|described| described.kind == "counter") {
            let mut counter = Counter::default();
            counter.set_value(value);
            metric.set_counter(counter);
            self.add(name, MetricType::COUNTER, labels, metric);
        } else {
            let mut gauge = Gauge::default();
            gauge.set_value(value);
            metric.set_gauge(gauge);
            self.add(name, MetricType::GAUGE, labels, metric);
        }
    }

    /// Like [`Self::value`], for an integer.
    pub fn count(&mut self, name: &'static str, labels: &[(&str, &str)], value: u64) {
        self.value(name, labels, to_f64(value));
    }

    /// Like [`Self::value`], for a `usize` without labels.
    pub fn number(&mut self, name: &'static str, value: usize) {
        self.count(name, &[], u64::try_from(value).unwrap_or(u64::MAX));
    }

    /// Writes the buckets, sum and count of a histogram.
    pub fn histogram(
        &mut self,
        name: &'static str,
        labels: &[(&str, &str)],
        histogram: &Histogram,
    ) {
        self.add(name, MetricType::HISTOGRAM, labels, histogram.snapshot());
    }

    pub fn finish(self) -> String {
        // Encoding fails only for a family without a name or without values.
        TextEncoder::new()
            .encode_to_string(&self.families)
            .unwrap_or_default()
    }

    fn add(&mut self, name: &str, kind: MetricType, labels: &[(&str, &str)], mut metric: Metric) {
        metric.set_label(labels.iter().copied().map(label_pair).collect());
        if let Some(family) = self
            .families
            .iter_mut()
            .rfind(|family| family.name() == name)
        {
            family.mut_metric().push(metric);
            return;
        }
        let mut family = MetricFamily::default();
        family.set_name(name.to_owned());
        family.set_field_type(kind);
        if let Some(described) = description(name) {
            family.set_help(described.help.to_owned());
        }
        family.set_metric(vec![metric]);
        self.families.push(family);
    }
}

fn label_pair((name, value): (&str, &str)) -> LabelPair {
    let mut pair = LabelPair::default();
    pair.set_name(name.to_owned());
    pair.set_value(value.to_owned());
    pair
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn values_have_one_heading_and_their_labels() {
        let mut page = Page::default();
        page.count("hearth_users", &[], 5);
        page.value(
            "hearth_disk_bytes",
            &[("part", "a\"b\\c\nd"), ("x", "y")],
            1e15,
        );
        page.value("hearth_disk_bytes", &[], 0.25);
        let text = page.finish();
        let (head, rest) = text.split_once("# HELP hearth_disk_bytes ").unwrap();
        assert_eq!(
            head,
            "# HELP hearth_users Users.\n# TYPE hearth_users gauge\nhearth_users 5\n"
        );
        let samples = rest
            .split_once("# TYPE hearth_disk_bytes gauge\n")
            .unwrap()
            .1;
        assert_eq!(
            samples,
            "hearth_disk_bytes{part=\"a\\\"b\\\\c\\nd\",x=\"y\"} 1000000000000000\nhearth_disk_bytes 0.25\n"
        );
    }

    #[test]
    fn a_histogram_has_buckets_sum_and_count() {
        let (mut page, histogram) = (Page::default(), Histogram::for_counts());
        histogram.record(3);
        page.histogram("hearth_apply_entries", &[("a", "b")], &histogram);
        let text = page.finish();
        for line in [
            "_bucket{a=\"b\",le=\"2\"} 0",
            "_bucket{a=\"b\",le=\"4\"} 1",
            "_bucket{a=\"b\",le=\"+Inf\"} 1",
            "_sum{a=\"b\"} 3",
            "_count{a=\"b\"} 1",
        ] {
            assert!(
                text.contains(&format!("\nhearth_apply_entries{line}\n")),
                "{line} is not in\n{text}"
            );
        }
    }

    #[test]
    fn the_table_describes_every_metric_once_and_in_full() {
        let names: HashSet<&str> = DESCRIPTIONS
            .iter()
            .map(|described| described.name)
            .collect();
        assert_eq!(names.len(), DESCRIPTIONS.len());
        assert!(names.len() > 30);
        for described in &*DESCRIPTIONS {
            assert!(
                ["counter", "gauge", "histogram"].contains(&described.kind),
                "{described:?}"
            );
            assert_eq!(
                described.kind == "counter",
                described.name.ends_with("_total"),
                "{described:?}"
            );
            assert!(described.help.ends_with('.'), "{described:?}");
        }
    }

    #[test]
    fn recorded_metrics_are_described() {
        let mut page = Page::default();
        crate::telemetry::metrics::write(&mut page);
        let text = page.finish();
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let name = line.split(['{', ' ']).next().unwrap();
            assert!(text.contains("# TYPE"), "{name}");
        }
        assert!(
            text.contains("hearth_build_info{version=\"")
                && text.contains("hearth_bound_hits_total{bound=\"body\"}"),
            "{text}"
        );
    }
}
