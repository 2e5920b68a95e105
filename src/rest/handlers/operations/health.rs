//! Liveness and readiness probes: 200 without a body, or 503 that names what failed. They need no
//! authentication and work while the API is disabled.

use hearth_service::cluster::health::Readiness;
use hearth_service::cluster::listeners::ListenerKind;

use crate::handlers::prelude::*;
use crate::routes::Access;

/// The kinds of listener that Openfire knows.
const CONNECTION_TYPES: [(&str, Option<ListenerKind>); 6] = [
    ("SOCKET_S2S", Some(ListenerKind::Servers)),
    ("SOCKET_C2S", Some(ListenerKind::Clients)),
    ("BOSH_C2S", Some(ListenerKind::Web)),
    ("WEBADMIN", None),
    ("COMPONENT", Some(ListenerKind::Components)),
    ("CONNECTION_MANAGER", None),
];

/// Check that the node is live.
///
/// Fails if any check under this path fails. While a changed property requires a restart, it fails on all nodes, so a
/// probe that restarts nodes automatically should use `/system/liveness/deadlock` instead.
///
/// # Errors
/// - `Unavailable`, and the message names the check that failed.
#[endpoint(GET "/plugins/restapi/v1/system/liveness", SYSTEM, access(Access::Public))]
async fn liveness(call: &Call) -> Result<Done> {
    check_not_deadlocked(call)?;
    check_no_restart_needed(call)
}

/// Check that no component is deadlocked.
///
/// # Errors
/// - `Unavailable`, `Not live: …`: a component of the node has not responded for 15 seconds.
#[endpoint(GET "/plugins/restapi/v1/system/liveness/deadlock", SYSTEM, access(Access::Public))]
async fn deadlock(call: &Call) -> Result<Done> {
    check_not_deadlocked(call)
}

/// Check that no changed property needs a restart.
///
/// Reverting the property also clears the failure.
///
/// # Errors
/// - `Unavailable`, `Not live: …`
#[endpoint(GET "/plugins/restapi/v1/system/liveness/properties", SYSTEM, access(Access::Public))]
async fn restart(call: &Call) -> Result<Done> {
    check_no_restart_needed(call)
}

/// Check that the node is ready.
///
/// The health check for load balancers. Fails if any check under this path fails, except that a listener at its
/// connection limit does not count: anybody could fill a public port.
///
/// # Errors
/// - `Unavailable`, and the message names the check that failed.
#[endpoint(GET "/plugins/restapi/v1/system/readiness", SYSTEM, access(Access::Public))]
async fn readiness(call: &Call) -> Result<Done> {
    for what in Readiness::ALL {
        ready(call, what).await?;
    }
    Ok(Done)
}

/// Check that the server has started.
///
/// # Errors
/// - `Unavailable`, `Not ready: server`: the node is starting, or was drained.
#[endpoint(GET "/plugins/restapi/v1/system/readiness/server", SYSTEM, access(Access::Public))]
async fn server(call: &Call) -> Result<Done> {
    ready(call, Readiness::Server).await
}

/// Check that the node can serve requests for its cluster.
///
/// # Errors
/// - `Unavailable`, `Not ready: cluster`: the node has not joined its cluster, or cannot reach a quorum.
#[endpoint(GET "/plugins/restapi/v1/system/readiness/cluster", SYSTEM, access(Access::Public))]
async fn cluster(call: &Call) -> Result<Done> {
    ready(call, Readiness::Cluster).await
}

/// Check that the server has started; Hearth has no plugins.
///
/// # Errors
/// - `Unavailable`, `Not ready: plugins`
#[endpoint(GET "/plugins/restapi/v1/system/readiness/plugins", SYSTEM, access(Access::Public))]
async fn plugins(call: &Call) -> Result<Done> {
    ready(call, Readiness::Plugins).await
}

#[derive(Parameters)]
struct ListenerFilter {
    /// Only listeners of this kind, such as `SOCKET_C2S` or `WEBADMIN`.
    connection_type: String,
    /// Only listeners with direct TLS (true) or without.
    encrypted: Option<Flag>,
    /// The same as `encrypted`, as Openfire's documentation spells it.
    encypted: Option<Flag>,
}

/// Check that every enabled listener accepts connections.
///
/// Fails if a configured listener of this node is not accepting connections: it has reached its connection limit, it is
/// closed or does not answer, or the process has no file descriptor left. A listener that is not configured passes, as in
/// Openfire.
///
/// `connectionType` selects the listeners: `SOCKET_C2S` those of `[xmpp]`, `BOSH_C2S` those of `[web]`, `SOCKET_S2S`
/// those of `[federation]`, and `COMPONENT` that of `[components]`. `WEBADMIN` and `CONNECTION_MANAGER` always pass.
/// `encrypted` applies only together with `connectionType`.
///
/// # Errors
/// - `IllegalArgument`, `Unknown connectionType`
/// - `Unavailable`, `Not ready: connections to …`, with the configuration key of the listener's address.
#[endpoint(GET "/plugins/restapi/v1/system/readiness/connections", SYSTEM, access(Access::Public))]
async fn connections(call: &Call, Query(filter): Query<ListenerFilter>) -> Result<Done> {
    let listeners = call.service.cluster.listeners();
    let problem = match filter.connection_type.as_str() {
        "" => listeners.problem(None, None),
        name => {
            let mut known = CONNECTION_TYPES.iter();
            let found = known.find(|(known, _)| known.eq_ignore_ascii_case(name));
            let (_, kind) =
                found.ok_or_else(|| IllegalArgument.with("Unknown connectionType", name))?;
            let encrypted = filter.encrypted.or(filter.encypted);
            let encrypted = encrypted.map(|flag| flag.0);
            kind.and_then(|kind| listeners.problem(Some(kind), encrypted))
        }
    };
    match problem {
        Some((key, _)) => {
            Err(Unavailable.with(format!("Not ready: connections to {key}"), &call.path))
        }
        None => Ok(Done),
    }
}

fn check_not_deadlocked(call: &Call) -> Result<Done> {
    match call.service.cluster.deadlocked() {
        Some(what) => Err(Unavailable.with(
            format!("Not live: {what} has stopped answering"),
            &call.path,
        )),
        None => Ok(Done),
    }
}

fn check_no_restart_needed(call: &Call) -> Result<Done> {
    match call.service.cluster.awaiting_restart() {
        Some(key) => Err(Unavailable.with(
            format!("Not live: the change of property {key} needs a restart"),
            &call.path,
        )),
        None => Ok(Done),
    }
}

async fn ready(call: &Call, what: Readiness) -> Result<Done> {
    if call.service.cluster.is_ready(what).await {
        return Ok(Done);
    }
    let name = match what {
        Readiness::Server => "server",
        Readiness::Cluster => "cluster",
        Readiness::Plugins => "plugins",
        Readiness::Connections => "connections",
    };
    Err(Unavailable.with(format!("Not ready: {name}"), &call.path))
}
