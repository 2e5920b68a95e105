//! Silences: `/hearth/v1/cluster/silences`.

use hearth_service::cluster::silences::SilenceRequest;
use hearth_state::State;

use crate::bodies::silences::{NewSilence, Silence, Silences};
use crate::handlers::prelude::*;

pub(super) fn active(call: &Call, state: &State) -> Vec<Silence> {
    let silences = call.service.cluster.silences(state);
    silences.into_iter().map(Silence::from).collect()
}

/// List the silences.
///
/// Expired silences are not listed. `GET /hearth/v1/cluster` has the same list, and needs no quorum.
#[endpoint(GET "/hearth/v1/cluster/silences", CLUSTERING, key("id"))]
async fn list(call: &Call) -> Result<JsonListing<Silences>> {
    let state = call.state().await?;
    let silences = active(call, &state);
    Ok(JsonListing(Silences { silences }))
}

/// Mute the notifications about a check or a node.
///
/// No alarms are sent about the matching incidents until the silence ends. An alarm that was sent before still gets its
/// end. The new silence replaces one for the same check and node.
///
/// ```json
/// {"check": "disk_space", "period": "2h", "comment": "new disks"}
/// ```
///
/// # Errors
/// - `IllegalArgument`: the check, node, period or comment is invalid.
/// - `NotAllowed`: there are 100 silences.
#[endpoint(POST "/hearth/v1/cluster/silences", CLUSTERING)]
async fn add(call: &Call, Json(body): Json<NewSilence>) -> Result<Created<Json<Silence>>> {
    let request = SilenceRequest {
        check: body.check.as_deref(),
        node: body.node.as_deref(),
        period: body.period.as_deref(),
        comment: body.comment.as_deref(),
    };
    let cluster = &call.service.cluster;
    let added = cluster.add_silence(&call.caller, request).await?;
    Ok(Created(Json(added.into())))
}

text_segment! {
    /// The `id` of a silence
    SilenceId = "silence"
}

/// End a silence.
///
/// Incidents that the silence has held back are announced if they still last.
///
/// # Errors
/// - `NotFound`: no active silence has this id.
#[endpoint(DELETE "/hearth/v1/cluster/silences/{silence}", CLUSTERING)]
async fn end(call: &Call, Path(SilenceId(text)): Path<SilenceId>) -> Result<Done> {
    match text.parse() {
        Ok(id) if call.service.cluster.end_silence(&call.caller, id).await? => Ok(Done),
        _ => Err(NotFound.with("No active silence has this id", text)),
    }
}
