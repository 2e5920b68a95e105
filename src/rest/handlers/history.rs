//! The metrics history of the nodes.

use actix_web::http::StatusCode;
use hearth_base::clock::Timestamp;
use hearth_service::cluster::history::{Event, NodeHistory, Period, Points, Series, Window};

use super::cluster::node_parameter;
use crate::bodies::history::{ClusterHistory, HistoryEvent, HistorySeries, MemberHistory};
use crate::request::error::{ApiError, Result};
use crate::request::{Call, Response};

const PARAMETERS: [&str; 6] = ["range", "startTime", "endTime", "step", "node", "series"];

/// `GET /hearth/v1/cluster/history`
pub(crate) async fn get(call: Call) -> Result<Response> {
    check_parameters(&call)?;
    let period = Period {
        range: call.query.get("range"),
        start: time_parameter(&call, "startTime")?,
        end: time_parameter(&call, "endTime")?,
        step: call.query.get("step"),
    };
    let window = Window::of(period, Timestamp::now())
        .map_err(|error| ApiError::illegal(error.to_string(), &call.path))?;
    let (wanted, node) = (wanted_series(&call)?, node_parameter(&call, "node")?);
    let nodes = call.service.cluster.history(window, node).await;
    if let Some(node) = node
        && nodes.is_empty()
    {
        return Err(ApiError::not_found(
            "ClusterNodeNotFoundException",
            "There is no such node",
            node.to_string(),
        ));
    }
    let body = ClusterHistory {
        start_date: window.start().millis(),
        end_date: window.end().millis(),
        step_seconds: window.step_seconds(),
        nodes: nodes
            .into_iter()
            .map(|node| member(node, &wanted))
            .collect(),
    };
    Ok(Response::json(StatusCode::OK, &body))
}

/// A misspelled parameter would silently select the wrong period. All endpoints take `consistency`.
fn check_parameters(call: &Call) -> Result<()> {
    let mut names = call.query.iter().map(|(name, _)| name);
    match names.find(|name| !PARAMETERS.contains(name) && *name != "consistency") {
        Some(name) => {
            let message = format!("Unknown parameter; there are {}", PARAMETERS.join(", "));
            Err(ApiError::illegal(message, name))
        }
        None => Ok(()),
    }
}

pub(super) fn time_parameter(call: &Call, name: &str) -> Result<Option<Timestamp>> {
    let Some(text) = call.query.get(name) else {
        return Ok(None);
    };
    let seconds: i64 = text
        .parse()
        .map_err(|_| ApiError::illegal(format!("{name} must be in Unix seconds"), &call.path))?;
    Ok(Some(Timestamp(seconds.saturating_mul(1000))))
}

fn wanted_series(call: &Call) -> Result<Vec<Series>> {
    let Some(names) = call.query.get("series") else {
        return Ok(Series::ALL.to_vec());
    };
    let unknown = |name: &str| {
        let known: Vec<_> = Series::ALL.iter().copied().map(Series::name).collect();
        let message = format!("Unknown series; there are {}", known.join(", "));
        ApiError::illegal(message, name)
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
        name: points.series.name(),
        unit: points.series.unit().name(),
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
