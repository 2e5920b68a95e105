//! The cluster's current and past incidents.

use hearth_base::clock::Timestamp;
use hearth_service::cluster::history::Period;
use hearth_service::cluster::incidents::{Incident, Subject};

use super::history::time_parameter;
use crate::bodies::incidents::{ClusterIncident, ClusterIncidents, IncidentSubject};
use crate::request::error::{ApiError, Result};
use crate::request::{Call, Response};

const DEFAULT_RANGE: &str = "30d";

/// `GET /hearth/v1/cluster/incidents`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let start = time_parameter(&call, "startTime")?;
    let default = start.is_none().then_some(DEFAULT_RANGE);
    let period = Period {
        range: call.query.get("range").or(default),
        start,
        end: time_parameter(&call, "endTime")?,
        step: None,
    };
    let (start, _) = period
        .bounds(Timestamp::now())
        .map_err(|error| ApiError::illegal(error.to_string(), &call.path))?;
    // The node that recorded an incident may have a faster clock.
    let end = period.end.unwrap_or(Timestamp(i64::MAX));
    let found = call.service.cluster.incidents(start, end).await;
    let incidents = found.into_iter().map(incident).collect();
    Ok(Response::json_list(ClusterIncidents { incidents }))
}

fn incident(incident: Incident) -> ClusterIncident {
    let subject = |Subject { id, name }| IncidentSubject { id, name };
    ClusterIncident {
        id: incident.id(),
        check: incident.check,
        subjects: incident.subjects.into_iter().map(subject).collect(),
        severity: incident.severity.name(),
        message: incident.message,
        start_date: incident.start.millis(),
        end_date: incident.end.map(Timestamp::millis),
    }
}
