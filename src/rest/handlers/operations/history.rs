//! The metrics history of the nodes.

use hearth_base::clock::Timestamp;
use hearth_service::cluster::history::{Event, NodeHistory, Period, Points, Series, Window};

use crate::bodies::history::{ClusterHistory, HistoryEvent, HistorySeries, MemberHistory};
use crate::handlers::operations::cluster_query::{ClusterQuery, NodeName, UnixSeconds};
use crate::handlers::prelude::*;

#[derive(Parameters)]
struct Selection {
    /// The length of the period, such as `90m`, `24h` or `30d`; the default is one hour.
    range: Option<String>,
    /// The start of the period in Unix seconds, instead of `range`.
    start_time: UnixSeconds,
    /// The end of the period in Unix seconds; the default is now.
    end_time: UnixSeconds,
    /// The length of one point, such as `5m`; the default is the finest that is kept.
    step: Option<String>,
    /// Only the node with this name or id.
    node: NodeName,
    /// Only these series, separated by commas.
    series: Option<String>,
}

/// Read the metrics history of the nodes.
///
/// Returns what each node has recorded of its own metrics, with its elections, restarts and upgrades. This endpoint
/// works without a quorum. A node that cannot answer is listed with an `error` and no data.
///
/// Point `i` of a series begins at `startDate + i * stepSeconds * 1000`, in Unix milliseconds. It has the `mean` and
/// the `max` of the samples in that step, or null if there are none. The period is widened to whole steps, and may have
/// up to 1,500 of them. `step` must be a multiple of the resolution that is kept for the start of the period: 5 seconds
/// for the last hour, a minute for the last day, and 30 minutes before that.
///
/// The series are `sessions`, `online_users`, `occupied_rooms`, `messages`, `stanzas`, `writes`, `requests`, `errors`,
/// `request_latency`, `request_latency_p99`, `fsync_time`, `fsync_time_p99`, `replication_lag`, `cpu`, `memory` and
/// `disk_free`.
///
/// Unknown query parameters are rejected with 400.
///
/// # Errors
/// - `IllegalArgument`, `The history covers at most 30 days`
/// - `IllegalArgument`, `Give either a range or a start time, not both`
/// - `ClusterNodeNotFound`
#[endpoint(GET "/hearth/v1/cluster/history", CLUSTERING)]
async fn get(
    call: &Call,
    ClusterQuery(query): ClusterQuery<Selection>,
) -> Result<Json<ClusterHistory>> {
    let period = Period {
        range: query.range.as_deref(),
        start: query.start_time.0,
        end: query.end_time.0,
        step: query.step.as_deref(),
    };
    let window = Window::of(period, Timestamp::now())
        .map_err(|error| IllegalArgument.with(error.to_string(), &call.path))?;
    let wanted = wanted_series(query.series.as_deref())?;
    let node = query.node.find(call)?;
    let nodes = call.service.cluster.history(window, node).await;
    if let Some(node) = node
        && nodes.is_empty()
    {
        return Err(ClusterNodeNotFound.about(node.to_string()));
    }
    Ok(Json(ClusterHistory {
        start_date: window.start().millis(),
        end_date: window.end().millis(),
        step_seconds: window.step_seconds(),
        nodes: nodes
            .into_iter()
            .map(|node| member(node, &wanted))
            .collect(),
    }))
}

fn wanted_series(names: Option<&str>) -> Result<Vec<Series>> {
    let Some(names) = names else {
        return Ok(Series::ALL.to_vec());
    };
    let unknown = |name: &str| {
        let known: Vec<_> = Series::ALL.iter().copied().map(Series::name).collect();
        let message = format!("Unknown series; there are {}", known.join(", "));
        IllegalArgument.with(message, name)
    };
    let names = names.split(',');
    names
        .map(|name| Series::named(name).ok_or_else(|| unknown(name)))
        .collect()
}

fn member(node: NodeHistory, wanted: &[Series]) -> MemberHistory {
    let mut member = MemberHistory {
        id: node.id,
        name: node.name,
        host: node.host,
        error: None,
        series: Vec::new(),
        events: Vec::new(),
    };
    match node.recording {
        Ok(recording) => {
            let all = recording.series.iter();
            let shown = all.filter(|points| wanted.contains(&points.series));
            member.series = shown.map(series).collect();
            member.events = recording.events.into_iter().map(event).collect();
        }
        Err(reason) => member.error = Some(format!("{} {reason}", member.name)),
    }
    member
}

fn series(points: &Points) -> HistorySeries {
    HistorySeries {
        name: points.series.name().to_owned(),
        unit: points.series.unit().name().to_owned(),
        mean: widen(&points.mean),
        max: widen(&points.max),
    }
}

/// Converts through decimal text, so that 0.1 does not become 0.10000000149011612.
fn widen(values: &[Option<f32>]) -> Vec<Option<f64>> {
    let widen = |value: f32| value.to_string().parse::<f64>().ok();
    values.iter().map(|value| value.and_then(widen)).collect()
}

fn event(event: Event) -> HistoryEvent {
    HistoryEvent {
        event_date: event.time.millis(),
        kind: event.kind,
        text: event.text,
    }
}
