//! The JSON body of `/hearth/v1/cluster/incidents`.

use schemars::JsonSchema;
use serde::Serialize;

/// The incidents of a period.
#[derive(Serialize, JsonSchema)]
pub(crate) struct ClusterIncidents {
    /// Oldest first.
    pub incidents: Vec<ClusterIncident>,
}

/// A period in which a health check failed.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ClusterIncident {
    /// The `id` of its notifications, followed by its start.
    pub id: String,
    /// The name of the health check; `drained` for maintenance.
    pub check: String,
    /// The nodes that it is about: none for the whole cluster, and several for a shared cause or a rolling restart.
    pub subjects: Vec<IncidentSubject>,
    /// The highest severity: `warning`, `degraded` or `critical`.
    pub severity: &'static str,
    /// The finding at that severity.
    pub message: String,
    /// The name of the node that observed it; null if a release before 0.6 did.
    pub observer: Option<String>,
    /// When it began, in Unix milliseconds.
    pub start_date: i64,
    /// When it ended, in Unix milliseconds; null while it is open.
    pub end_date: Option<i64>,
}

/// A node that an incident is about. It may have been removed since.
#[derive(Serialize, JsonSchema)]
pub(crate) struct IncidentSubject {
    /// The id of the node.
    pub id: u64,
    /// Its name when the incident began.
    pub name: String,
}
