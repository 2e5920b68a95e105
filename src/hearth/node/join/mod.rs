//! Starts a clustered node: listens for other nodes, joins or creates the cluster, and opens the
//! data directory.

mod repair;

use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use hearth_actors::Actors;
use hearth_base::config::Config;
use hearth_base::ids::random_uuid;
use hearth_base::secrets::Secret;
use hearth_base::system;
use hearth_cluster::membership::bootstrap::{BootstrapOutcome, JoiningNode};
use hearth_cluster::{
    Cluster, ClusterService, FileService, LocalNode, OpenraftGroup, PeerClient, RelayService,
    StartupWait,
};
use hearth_http::tls::NodeCertificates;
use hearth_raft::{Identity, OpenError, StartMode};
use hearth_transport::{Credentials, Dialer, Incoming, NodeName, Router};
use tokio::net::TcpListener;
use tonic::transport::Server as Grpc;
use uuid::Uuid;

use self::repair::Repair;
use super::bootstrap::domain;
use super::{AbortOnDrop, OpenedNode, StartError, StartOptions, host_name};

/// The RPC server for other nodes. It starts first, and its handlers are filled in later.
struct RpcServer {
    raft: Arc<OnceLock<hearth_raft::Node>>,
    cluster: Arc<OnceLock<Cluster>>,
    identity: Arc<OnceLock<Identity>>,
    task: AbortOnDrop,
}

impl RpcServer {
    /// Publishes this identity to other nodes, including in the TLS certificate.
    fn publish_identity(
        &self,
        credentials: &Credentials,
        identity: &Identity,
    ) -> Result<(), StartError> {
        let _ = self.identity.set(identity.clone()); // already set means set to the same value
        let name = NodeName {
            cluster: identity.cluster_id,
            node: identity.node_id,
        };
        credentials
            .become_node(name)
            .map_err(|error| StartError::Secret(error.to_string()))
    }
}

/// Opens a clustered node. A node with data keeps its identity; one without joins the cluster of
/// its seeds, or creates it.
pub(crate) async fn open(
    config: &Config,
    options: &StartOptions,
    listen: SocketAddr,
    actors: Arc<Actors>,
) -> Result<OpenedNode, StartError> {
    let dir = &config.data_dir;
    let read = Identity::read(dir).map_err(|error| OpenError::disk(dir, error));
    let known = read.as_ref().ok().cloned().flatten();
    let uuid = known
        .as_ref()
        .map_or_else(random_uuid, |known| Ok(known.uuid))
        .map_err(|error| StartError::Join(error.to_string()))?;
    let credentials = tokio::task::block_in_place(|| cluster_credentials(config, options))?;
    let advertise = config.cluster.advertised().unwrap_or_default();
    let dialer = Dialer::new(
        &credentials,
        Some(listen.ip()).filter(|ip| !ip.is_unspecified()),
    )?;
    let joining_node = joining_node(config, uuid, &advertise);
    let wait = StartupWait::default();
    wait.set(read.is_err().then_some(repair::AWAITS_REJOIN));
    let rpc_server = start_rpc_server(
        config,
        listen,
        &credentials,
        uuid,
        known.clone(),
        wait.clone(),
    )
    .await?;
    let repair = Repair {
        dir,
        node: &joining_node,
        dialer: &dialer,
        wait: &wait,
    };
    if let Err(error) = read {
        return Err(repair.rejoin(error).await);
    }
    let (joined, awaited) = match &known {
        Some(known) => {
            if let Err(reason) = joining_node.verify_seeds(&dialer, known.cluster_id).await {
                return Err(match repair::find_damage(dir).await {
                    Some(error) => repair.rejoin(error).await,
                    None => StartError::Join(reason),
                });
            }
            (None, 0)
        }
        None => form(&joining_node, &dialer).await?,
    };
    if joined.is_none() && known.is_none() {
        options.check_domain(config)?;
    }
    if let Some(identity) = joined.as_ref().or(known.as_ref()) {
        rpc_server.publish_identity(&credentials, identity)?;
    }
    let (views, marks, watched) = (
        actors.views(),
        actors.pinned_snapshots(),
        Arc::downgrade(&actors),
    );
    let node = loop {
        let mode = StartMode::Clustered {
            dialer: dialer.clone(),
            advertise: advertise.clone(),
            joined: joined.clone(),
        };
        let engine = options.engine.clone();
        match hearth_raft::open(dir, engine, &config.store, Arc::clone(&actors), mode).await {
            Ok(node) => break node,
            Err(error) => repair.after(error).await?,
        }
    };
    if known.as_ref().is_some_and(|known| known != node.identity()) {
        let _ = node.close().await; // the error below is the one to report
        return Err(StartError::Join(
            "its data directory was assigned to another cluster during startup".to_owned(),
        ));
    }
    rpc_server.publish_identity(&credentials, node.identity())?;
    let peer_client = PeerClient::new(node.identity().cluster_id, dialer.clone());
    let group = OpenraftGroup::clustered(node.clone(), peer_client);
    if let Err(reason) = joining_node.verify_previous_address(&dialer, &group).await {
        let _ = node.close().await; // the error below is the one to report
        return Err(StartError::Join(reason));
    }
    let mut own = LocalNode::new(
        &node,
        host_name(),
        dialer.address(&advertise).await,
        &config.cluster,
        &config.data_dir,
    );
    own.domain = domain::expected(config.domain.as_ref(), &views.load());
    own.certificate_overrides = NodeCertificates::overrides(config);
    own.config = Some(hearth_cluster::shared_config(config));
    if known.is_none() && node.identity().node_id == hearth_raft::BOOTSTRAP_NODE_ID {
        own.founding_members = config.cluster.bootstrap_expect;
    }
    let cluster = Cluster::new(group, views.clone(), marks, own);
    cluster.await_members(awaited);
    let _ = rpc_server.raft.set(node.clone()); // set here only
    let _ = rpc_server.cluster.set(cluster.clone());
    cluster.start(&config.cluster, advertise).await;
    Ok(OpenedNode {
        raft: node,
        cluster,
        actors: watched,
        views,
        listener: Some(rpc_server.task),
    })
}

/// The secret from the environment, or else from its file.
fn secret(given: Option<&Secret>, file: Option<&Path>) -> Result<Option<Secret>, StartError> {
    let text = match (given, file) {
        (Some(secret), _) => secret.expose().to_owned(),
        (None, Some(file)) => std::fs::read_to_string(file)
            .map_err(|error| StartError::Secret(format!("{}: {error}", file.display())))?,
        (None, None) => return Ok(None),
    };
    Ok(Some(Secret::new(text.trim().to_owned())))
}

/// Derives the cluster's TLS credentials, which is CPU-intensive. Blocks.
pub(crate) fn cluster_credentials(
    config: &Config,
    options: &StartOptions,
) -> Result<Arc<Credentials>, StartError> {
    let missing =
        "the cluster secret is missing: set HEARTH_CLUSTER_SECRET or --cluster-secret-file";
    let own = secret(
        options.cluster_secret.as_ref(),
        config.cluster.secret_file.as_deref(),
    )?;
    let own = own.ok_or_else(|| StartError::Secret(missing.to_owned()))?;
    let accepted = secret(
        options.accepted_secret.as_ref(),
        config.cluster.accepted_secret_file.as_deref(),
    )?;
    Credentials::derive_accepting(&own, accepted.as_ref())
        .map_err(|error| StartError::Secret(error.to_string()))
}

async fn start_rpc_server(
    config: &Config,
    listen: SocketAddr,
    credentials: &Arc<Credentials>,
    uuid: Uuid,
    known: Option<Identity>,
    wait: StartupWait,
) -> Result<RpcServer, StartError> {
    let listener = system::listen(listen).map_err(StartError::Port)?;
    listener.set_nonblocking(true)?;
    let listener = TcpListener::from_std(listener)?;
    let incoming = Incoming::accept(listener, credentials)?;
    let (raft, cluster, identity) = (
        Arc::default(),
        Arc::default(),
        Arc::new(known.map_or_else(OnceLock::new, OnceLock::from)),
    );
    let services = Router::default()
        .with(hearth_raft::RaftService::new(Arc::clone(&raft)))
        .with(RelayService::new(Arc::clone(&cluster)))
        .with(FileService::new(Arc::clone(&cluster)))
        .with(ClusterService::new(
            Arc::clone(&cluster),
            Arc::clone(&identity),
            uuid,
            config.cluster.sorted_seeds().join(","),
            config.cluster.newest_format(),
            wait,
        ));
    let task = AbortOnDrop(tokio::spawn(async move {
        if let Err(error) = grpc_server().serve_with_incoming(services, incoming).await {
            tracing::error!(%error, "the cluster listener has stopped");
        }
    }));
    tracing::info!(%listen, "listening for other nodes");
    Ok(RpcServer {
        raft,
        cluster,
        identity,
        task,
    })
}

/// HTTP/2 pings detect dead connections, such as those to a node that lost power.
const KEEP_ALIVE: Duration = Duration::from_secs(10);
/// The flow control window of a connection, in bytes.
const HTTP2_WINDOW_SIZE: u32 = 16 * 1024 * 1024;
/// How many calls a node may cancel before this one has begun to handle them. One more closes the
/// connection, which fails every other call on it. The default of 20 is meant for anonymous clients,
/// while a node that takes over sessions cancels hundreds of calls at once.
const MAX_CANCELLED_CALLS: usize = 16 * 1024;

fn grpc_server() -> Grpc {
    Grpc::builder()
        .initial_stream_window_size(HTTP2_WINDOW_SIZE)
        .initial_connection_window_size(HTTP2_WINDOW_SIZE)
        .http2_keepalive_interval(Some(KEEP_ALIVE))
        .http2_keepalive_timeout(Some(KEEP_ALIVE))
        .http2_max_pending_accept_reset_streams(Some(MAX_CANCELLED_CALLS))
}

fn joining_node(config: &Config, uuid: Uuid, advertise: &str) -> JoiningNode {
    let seeds = config.cluster.sorted_seeds();
    JoiningNode {
        uuid,
        advertise: advertise.to_owned(),
        seeds,
        expect: config.cluster.bootstrap_expect,
        format: config.cluster.newest_format(),
    }
}

/// Joins or creates a cluster. Returns this node's identity in an existing cluster, or the number
/// of members that a new one must wait for.
async fn form(
    joining_node: &JoiningNode,
    dialer: &Dialer,
) -> Result<(Option<Identity>, usize), StartError> {
    match joining_node.form(dialer).await.map_err(StartError::Join)? {
        BootstrapOutcome::Founder { awaited } => {
            tracing::info!("creating a cluster");
            Ok((None, awaited))
        }
        BootstrapOutcome::Joined {
            cluster,
            node,
            predecessors,
        } => {
            tracing::info!(%cluster, node, "joined a cluster");
            let identity = Identity {
                predecessors,
                ..Identity::joined(cluster, node, joining_node.uuid)
            };
            Ok((Some(identity), 0))
        }
    }
}

#[cfg(test)]
mod tests;
