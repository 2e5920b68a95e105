//! The route of the diagnostics for bug reports.

use hearth_base::scopes::Area;

use super::endpoint::{get, handler, section};
use super::{Route, Section};
use crate::bodies::diagnostics::ClusterDiagnostics;
use crate::handlers::diagnostics;

/// Configuration and log lines are more than `cluster:read` grants. A key with `backup:read` can
/// already read every secret, and so gains nothing.
const DIAGNOSTICS: Section = section("Diagnostics", Area::Backup);

pub(crate) static OWN_ROUTES: &[Route] = &[Route {
    path: "/cluster/diagnostics",
    endpoints: &[get(
        DIAGNOSTICS,
        "Collect diagnostics from all nodes for a bug report",
        handler!(diagnostics::read),
    )
    .gives_json::<ClusterDiagnostics>()],
}];
