//! Scrubs and lost records: `/hearth/v1/cluster/scrub` and `/hearth/v1/cluster/losses`.

use actix_web::http::StatusCode;
use hearth_service::cluster::Damage;

use super::cluster::index_parameter;
use crate::bodies::integrity::{Loss, Losses, Scrub, ScrubbedNode};
use crate::request::error::Result;
use crate::request::{Call, Response};

/// `POST /hearth/v1/cluster/scrub`
pub(crate) async fn scrub(call: Call) -> Result<Response> {
    let scrub = call
        .service
        .cluster
        .scrub(&call.caller, index_parameter(&call)?)
        .await?;
    let finished = scrub.members.iter().all(|(_, progress)| progress.finished);
    let nodes = Vec::from_iter(
        scrub
            .members
            .into_iter()
            .map(|(node, progress)| ScrubbedNode {
                node,
                name: call.service.cluster.node_name(node),
                percent: progress.percent,
                repairs: progress.repairs,
                problem: progress.problem,
            }),
    );
    let intact = finished && nodes.iter().all(|node| node.problem.is_none());
    Ok(Response::json(
        StatusCode::OK,
        &Scrub {
            finished,
            intact,
            index: scrub.index,
            nodes,
        },
    ))
}

/// `GET /hearth/v1/cluster/losses`
pub(crate) async fn losses(call: Call) -> Result<Response> {
    Ok(list(call.service.cluster.losses().await?))
}

/// `POST /hearth/v1/cluster/losses`
pub(crate) async fn accept(call: Call) -> Result<Response> {
    let accepted = call.service.cluster.accept_losses(&call.caller).await?;
    Ok(list(accepted.into_iter().map(|damage| (damage, true))))
}

fn list(losses: impl IntoIterator<Item = (Damage, bool)>) -> Response {
    let loss = |(Damage { space, keys }, accepted)| Loss {
        table: space.name(),
        first: keys.start,
        last: keys.end - 1,
        accepted,
    };
    Response::json(
        StatusCode::OK,
        &Losses {
            losses: losses.into_iter().map(loss).collect(),
        },
    )
}
