//! The cluster's current and past incidents.

use hearth_base::clock::Timestamp;
use hearth_service::cluster::history::Period;
use hearth_service::cluster::incidents::{Incident, Subject};

use crate::bodies::incidents::{ClusterIncident, ClusterIncidents, IncidentSubject};
use crate::handlers::operations::cluster_query::{ClusterQuery, UnixSeconds};
use crate::handlers::prelude::*;

const DEFAULT_RANGE: &str = "30d";

#[derive(Parameters)]
struct Selection {
    /// The length of the period, such as `90m` or `24h`; the default is 30 days.
    range: Option<String>,
    /// The start of the period in Unix seconds, instead of `range`.
    start_time: UnixSeconds,
    /// The end of the period in Unix seconds; the default is now.
    end_time: UnixSeconds,
}

/// List current and past incidents.
///
/// Returns the incidents that overlap the period, oldest first. An open one has no `endDate`. This endpoint works
/// without a quorum. If two nodes have recorded the same incident independently, it keeps the earlier start and its
/// `id`.
///
/// # Errors
/// - `IllegalArgument`, `Give either a range or a start time, not both`
#[endpoint(GET "/hearth/v1/cluster/incidents", CLUSTERING, key("id"))]
async fn list(
    call: &Call,
    ClusterQuery(query): ClusterQuery<Selection>,
) -> Result<JsonListing<ClusterIncidents>> {
    let start = query.start_time.0;
    let default = start.is_none().then_some(DEFAULT_RANGE);
    let period = Period {
        range: query.range.as_deref().or(default),
        start,
        end: query.end_time.0,
        step: None,
    };
    let (start, _) = period
        .bounds(Timestamp::now())
        .map_err(|error| IllegalArgument.with(error.to_string(), &call.path))?;
    // The node that recorded an incident may have a faster clock.
    let end = period.end.unwrap_or(Timestamp(i64::MAX));
    let found = call.service.cluster.incidents(start, end).await;
    let incidents = found.into_iter().map(incident).collect();
    Ok(JsonListing(ClusterIncidents { incidents }))
}

fn incident(incident: Incident) -> ClusterIncident {
    let subject = |Subject { id, name }| IncidentSubject { id, name };
    ClusterIncident {
        id: incident.id(),
        check: incident.check,
        subjects: incident.subjects.into_iter().map(subject).collect(),
        severity: incident.severity.name(),
        message: incident.message,
        observer: incident.observer,
        start_date: incident.start.millis(),
        end_date: incident.end.map(Timestamp::millis),
    }
}
