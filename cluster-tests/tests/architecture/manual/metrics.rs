//! The reference of metrics, from their catalog.

use hearth_base::telemetry::metrics::catalog;

use super::markdown::{code, comma_separated, table};
use super::page;

#[test]
fn the_page_is_current() {
    let rows = catalog::ALL.iter().map(|metric| {
        [
            code(metric.name),
            metric.kind.name().to_owned(),
            comma_separated(metric.labels.iter().copied().map(code)),
            metric.help.to_owned(),
        ]
    });
    let body = table(["Name", "Type", "Labels", "Meaning"], rows);
    page::check("metrics.md", "src/base/telemetry/metrics/catalog.rs", &body);
}
