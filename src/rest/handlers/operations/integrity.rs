//! Scrubs and lost records: `/hearth/v1/cluster/scrub` and `/hearth/v1/cluster/losses`.

use hearth_service::cluster::Damage;

use crate::bodies::integrity::{Loss, Losses, Scrub, ScrubbedNode};
use crate::handlers::operations::cluster_query::{ClusterQuery, LogIndex};
use crate::handlers::prelude::*;

#[derive(Parameters)]
struct ScrubOptions {
    /// From an earlier response, to follow that scrub instead of beginning another.
    index: LogIndex,
}

/// Verify and repair the stored data of all nodes.
///
/// Returns the progress within a second. Repeat the request with the `index` of the response until `finished` is true,
/// and then **check `intact`**: damage that remains, or a node that is down, does not fail the request.
#[endpoint(POST "/hearth/v1/cluster/scrub", CLUSTERING, no_dry_run)]
async fn scrub(
    call: &Call,
    ClusterQuery(options): ClusterQuery<ScrubOptions>,
) -> Result<Json<Scrub>> {
    let cluster = &call.service.cluster;
    let scrub = cluster.scrub(&call.caller, options.index.0).await?;
    let finished = scrub.members.iter().all(|(_, progress)| progress.finished);
    let members = scrub.members.into_iter();
    let nodes = Vec::from_iter(members.map(|(node, progress)| ScrubbedNode {
        node,
        name: cluster.node_name(node),
        percent: progress.percent,
        repairs: progress.repairs,
        problem: progress.problem,
    }));
    Ok(Json(Scrub {
        finished,
        intact: finished && nodes.iter().all(|node| node.problem.is_none()),
        index: scrub.index,
        nodes,
    }))
}

/// List the records that no node has.
///
/// Lists the gaps that reads, backups and scrubs have found so far and that no node can fill, followed by the accepted
/// ones. Returns 503 if a node is down.
#[endpoint(GET "/hearth/v1/cluster/losses", CLUSTERING)]
async fn losses(call: &Call) -> Result<Json<Losses>> {
    Ok(list(call.service.cluster.losses().await?))
}

/// Accept the loss of the records that no node has.
///
/// Every node first tries to read the records again. From then on, reads and backups leave them out; this cannot be
/// undone. The response lists what this request has accepted. Returns 503 if a node is down.
#[endpoint(POST "/hearth/v1/cluster/losses", CLUSTERING, no_dry_run)]
async fn accept(call: &Call) -> Result<Json<Losses>> {
    let accepted = call.service.cluster.accept_losses(&call.caller).await?;
    Ok(list(accepted.into_iter().map(|damage| (damage, true))))
}

fn list(losses: impl IntoIterator<Item = (Damage, bool)>) -> Json<Losses> {
    let loss = |(Damage { space, keys }, accepted)| Loss {
        table: space.name().to_owned(),
        first: keys.start,
        last: keys.end - 1,
        accepted,
    };
    Json(Losses {
        losses: losses.into_iter().map(loss).collect(),
    })
}
