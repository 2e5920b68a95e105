//! Collects the metrics of one scrape and encodes them in the Prometheus text format.

use prometheus::TextEncoder;
use prometheus::proto::{Counter, Gauge, LabelPair, Metric, MetricFamily, MetricType};

use super::Histogram;
use super::declaration::{Description, Kind, ScalarMetric};
use super::instruments::to_f64;

pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

#[derive(Debug, Default)]
pub struct Page {
    /// In the order in which they were first written.
    families: Vec<MetricFamily>,
}

impl Page {
    /// Writes one series of a counter or a gauge. `labels` are the values of its labels, in the
    /// order of its declaration.
    pub fn value<const N: usize>(
        &mut self,
        metric: ScalarMetric<N>,
        labels: [&str; N],
        value: f64,
    ) {
        let series = scalar_series(metric.description.kind, value);
        self.add(metric.description, &labels, series);
    }

    /// Like [`Self::value`], for an integer.
    pub fn count<const N: usize>(
        &mut self,
        metric: ScalarMetric<N>,
        labels: [&str; N],
        value: u64,
    ) {
        self.value(metric, labels, to_f64(value));
    }

    /// Like [`Self::value`], for a `usize` without labels.
    pub fn number(&mut self, metric: ScalarMetric<0>, value: usize) {
        self.count(metric, [], u64::try_from(value).unwrap_or(u64::MAX));
    }

    /// Writes the buckets, sum and count of a histogram.
    pub fn histogram<const N: usize>(&mut self, histogram: &Histogram<N>, labels: [&str; N]) {
        self.add(histogram.metric.description, &labels, histogram.snapshot());
    }

    pub fn finish(self) -> String {
        // Encoding fails only for a family without a name or without values.
        TextEncoder::new()
            .encode_to_string(&self.families)
            .unwrap_or_default()
    }

    fn add(&mut self, description: &Description, labels: &[&str], mut series: Metric) {
        let labels = description.labels.iter().zip(labels);
        series.set_label(
            labels
                .map(|(name, value)| label_pair(name, value))
                .collect(),
        );
        if let Some(family) = self
            .families
            .iter_mut()
            .rfind(|family| family.name() == description.name)
        {
            family.mut_metric().push(series);
            return;
        }
        let mut family = MetricFamily::default();
        family.set_name(description.name.to_owned());
        family.set_field_type(match description.kind {
            Kind::Counter => MetricType::COUNTER,
            Kind::Gauge => MetricType::GAUGE,
            Kind::Histogram => MetricType::HISTOGRAM,
        });
        family.set_help(description.help.to_owned());
        family.set_metric(vec![series]);
        self.families.push(family);
    }
}

fn scalar_series(kind: Kind, value: f64) -> Metric {
    let mut series = Metric::default();
    if kind == Kind::Counter {
        let mut counter = Counter::default();
        counter.set_value(value);
        series.set_counter(counter);
    } else {
        let mut gauge = Gauge::default();
        gauge.set_value(value);
        series.set_gauge(gauge);
    }
    series
}

fn label_pair(name: &str, value: &str) -> LabelPair {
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
    use crate::telemetry::metrics::catalog;

    #[test]
    fn values_have_one_heading_and_their_labels() {
        let mut page = Page::default();
        page.count(catalog::USERS, [], 5);
        page.value(
            catalog::REST_REQUESTS_TOTAL,
            ["a\"b\\c\nd", "GET", "200"],
            1e15,
        );
        page.value(catalog::REST_REQUESTS_TOTAL, ["e", "PUT", "404"], 0.25);
        let text = page.finish();
        let (head, rest) = text
            .split_once("# HELP hearth_rest_requests_total ")
            .unwrap();
        assert_eq!(
            head,
            "# HELP hearth_users Users.\n# TYPE hearth_users gauge\nhearth_users 5\n"
        );
        let samples = rest
            .split_once("# TYPE hearth_rest_requests_total counter\n")
            .unwrap()
            .1;
        assert_eq!(
            samples,
            r#"hearth_rest_requests_total{endpoint="a\"b\\c\nd",method="GET",status="200"} 1000000000000000
hearth_rest_requests_total{endpoint="e",method="PUT",status="404"} 0.25
"#
        );
    }

    #[test]
    fn a_histogram_has_buckets_sum_and_count() {
        let mut page = Page::default();
        let histogram = Histogram::new(catalog::REST_REQUEST_SECONDS);
        histogram.record(3);
        page.histogram(&histogram, ["a", "b"]);
        let text = page.finish();
        for line in [
            r#"_bucket{endpoint="a",method="b",le="2.5"} 0"#,
            r#"_bucket{endpoint="a",method="b",le="5"} 1"#,
            r#"_bucket{endpoint="a",method="b",le="+Inf"} 1"#,
            r#"_sum{endpoint="a",method="b"} 3"#,
            r#"_count{endpoint="a",method="b"} 1"#,
        ] {
            assert!(
                text.contains(&format!("\nhearth_rest_request_seconds{line}\n")),
                "{line} is not in\n{text}"
            );
        }
    }

    #[test]
    fn the_catalog_describes_every_metric_once_and_in_full() {
        let names: HashSet<&str> = catalog::ALL.iter().map(|metric| metric.name).collect();
        assert_eq!(names.len(), catalog::ALL.len());
        assert!(names.len() > 30);
        for metric in catalog::ALL {
            let is_valid = |c: char| c.is_ascii_lowercase() || c == '_';
            assert!(metric.name.chars().all(is_valid), "{metric:?}");
            assert_eq!(
                metric.kind == Kind::Counter,
                metric.name.ends_with("_total"),
                "{metric:?}"
            );
            assert!(metric.help.ends_with('.'), "{metric:?}");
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
