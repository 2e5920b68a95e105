//! Silences: `/hearth/v1/cluster/silences`.

use actix_web::http::StatusCode;
use hearth_service::ServiceError;
use hearth_service::cluster::silences::SilenceRequest;
use hearth_state::{Refusal, State};

use crate::bodies::silences::{NewSilence, Silence, Silences};
use crate::request::error::{ApiError, Result};
use crate::request::{Call, Response};

pub(super) fn active(call: &Call, state: &State) -> Vec<Silence> {
    let silences = call.service.cluster.silences(state);
    silences.into_iter().map(Silence::from).collect()
}

/// `GET /hearth/v1/cluster/silences`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let silences = active(&call, &state);
    Ok(Response::json_list(Silences { silences }))
}

/// `POST /hearth/v1/cluster/silences`
pub(crate) async fn add(call: Call) -> Result<Response> {
    let body: NewSilence = call.read_json()?;
    let request = SilenceRequest {
        check: body.check.as_deref(),
        node: body.node.as_deref(),
        period: body.period.as_deref(),
        comment: body.comment.as_deref(),
    };
    let cluster = &call.service.cluster;
    let added = cluster.add_silence(&call.caller, request).await;
    let added = added.map_err(|error| match error {
        ServiceError::Refused(refusal @ Refusal::TooMany(_)) => {
            ApiError::conflict("NotAllowedException", refusal.to_string(), "")
        }
        error => error.into(),
    })?;
    Ok(Response::json(StatusCode::CREATED, &Silence::from(added)))
}

/// `DELETE /hearth/v1/cluster/silences/{silence}`
pub(crate) async fn end(call: Call) -> Result<Response> {
    if let Ok(id) = call.param(0).parse()
        && call.service.cluster.end_silence(&call.caller, id).await?
    {
        return Ok(Response::Empty(StatusCode::OK));
    }
    Err(ApiError::not_found(
        "NotFoundException",
        "No active silence has this id",
        call.param(0),
    ))
}
