//! Starts a clustered node: listens for other nodes, joins or creates the cluster, and opens the
//! data directory.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use hearth_actors::Actors;
use hearth_base::config::Config;
use hearth_base::ids::random_uuid;
use hearth_base::secrets::Secret;
use hearth_base::system;
use hearth_cluster::membership::bootstrap::{Formed, JoiningNode};
use hearth_cluster::{
    Cluster, ClusterService, FileService, LocalNode, OpenraftGroup, PeerClient, RelayService,
};
use hearth_raft::{Identity, StartMode};
use hearth_transport::{Credentials, Dialer, Incoming, NodeName};
use tokio::net::TcpListener;
use tonic::transport::Server as Grpc;
use uuid::Uuid;

use super::{AbortOnDrop, Given, Opened, StartError, host_name};

/// The RPC server for other nodes. It starts first, and its handlers are filled in later.
struct Answering {
    raft: Arc<OnceLock<hearth_raft::Node>>,
    cluster: Arc<OnceLock<Cluster>>,
    identity: Arc<OnceLock<Identity>>,
    task: AbortOnDrop,
}

impl Answering {
    /// Publishes this identity to other nodes, including in the TLS certificate.
    fn show(&self, credentials: &Credentials, identity: &Identity) -> Result<(), StartError> {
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
pub async fn open(
    config: &Config,
    given: &Given,
    listen: SocketAddr,
    actors: Arc<Actors>,
) -> Result<Opened, StartError> {
    let known =
        Identity::read(&config.data_dir).map_err(|error| StartError::Join(error.to_string()))?;
    let uuid = known
        .as_ref()
        .map_or_else(random_uuid, |known| Ok(known.uuid))
        .map_err(|error| StartError::Join(error.to_string()))?;
    let credentials = credentials(secret(config, given)?).await?;
    let advertise = config.cluster.advertised().unwrap_or_default();
    let dialer = Dialer::new(
        &credentials,
        Some(listen.ip()).filter(|ip| !ip.is_unspecified()),
    )?;
    let answering = answer(config, listen, &credentials, uuid, known.clone()).await?;
    let newcomer = newcomer(config, uuid, &advertise);
    let (joined, awaited) = match &known {
        Some(known) => {
            newcomer
                .agree(&dialer, known.cluster_id)
                .await
                .map_err(StartError::Join)?;
            (None, 0)
        }
        None => form(&newcomer, &dialer).await?,
    };
    if let Some(identity) = joined.as_ref().or(known.as_ref()) {
        answering.show(&credentials, identity)?;
    }
    let (views, marks, watched) = (actors.views(), actors.marks(), Arc::downgrade(&actors));
    let begin = StartMode::Clustered {
        dialer: dialer.clone(),
        advertise: advertise.clone(),
        joined,
    };
    let node = hearth_raft::open(&config.data_dir, &config.store, actors, begin).await?;
    if known.is_some_and(|known| known != *node.identity()) {
        let _ = node.close().await; // the error below is the one to report
        return Err(StartError::Join(
            "its data directory was given to another cluster while it started".to_owned(),
        ));
    }
    answering.show(&credentials, node.identity())?;
    let own = LocalNode::new(
        &node,
        host_name(),
        dialer.address(&advertise).await,
        &config.cluster,
        &config.data_dir,
    );
    let calls = PeerClient::new(node.identity().cluster_id, dialer);
    let cluster = Cluster::new(
        OpenraftGroup::among(node.clone(), calls),
        views.clone(),
        marks,
        own,
    );
    cluster.await_members(awaited);
    let _ = answering.raft.set(node.clone()); // set here only
    let _ = answering.cluster.set(cluster.clone());
    cluster.start(&config.cluster, advertise).await;
    Ok(Opened {
        raft: node,
        cluster,
        actors: watched,
        views,
        listener: Some(answering.task),
    })
}

fn secret(config: &Config, given: &Given) -> Result<Secret, StartError> {
    if let Some(secret) = &given.cluster_secret {
        return Ok(Secret::new(secret.expose().trim().to_owned()));
    }
    let missing = || {
        StartError::Secret(
            "a cluster needs its secret: set HEARTH_CLUSTER_SECRET or --cluster-secret-file"
                .to_owned(),
        )
    };
    let file = config.cluster.secret_file.as_ref().ok_or_else(missing)?;
    let text = std::fs::read_to_string(file)
        .map_err(|error| StartError::Secret(format!("{}: {error}", file.display())))?;
    Ok(Secret::new(text.trim().to_owned()))
}

/// Derives the cluster's TLS credentials on a blocking thread, since that is CPU-intensive.
async fn credentials(secret: Secret) -> Result<Arc<Credentials>, StartError> {
    let derived = tokio::task::spawn_blocking(move || Credentials::derive(&secret)).await;
    derived
        .map_err(|error| StartError::Secret(error.to_string()))?
        .map_err(|error| StartError::Secret(error.to_string()))
}

async fn answer(
    config: &Config,
    listen: SocketAddr,
    credentials: &Arc<Credentials>,
    uuid: Uuid,
    known: Option<Identity>,
) -> Result<Answering, StartError> {
    let listener = system::listen(listen).map_err(StartError::Port)?;
    listener.set_nonblocking(true)?;
    let listener = TcpListener::from_std(listener)?;
    let incoming = Incoming::accept(listener, credentials)?;
    let (raft, cluster, identity) = (
        Arc::default(),
        Arc::default(),
        Arc::new(known.map_or_else(OnceLock::new, OnceLock::from)),
    );
    let services = Grpc::builder()
        .initial_stream_window_size(WINDOW)
        .initial_connection_window_size(WINDOW)
        .http2_keepalive_interval(Some(KEEP_ALIVE))
        .http2_keepalive_timeout(Some(KEEP_ALIVE))
        .add_service(hearth_raft::RaftService::new(Arc::clone(&raft)))
        .add_service(RelayService::new(Arc::clone(&cluster)))
        .add_service(FileService::new(Arc::clone(&cluster)))
        .add_service(ClusterService::new(
            Arc::clone(&cluster),
            Arc::clone(&identity),
            uuid,
            config.cluster.sorted_seeds().join(","),
            config.cluster.newest_format(),
        ));
    let task = AbortOnDrop(tokio::spawn(async move {
        if let Err(error) = services.serve_with_incoming(incoming).await {
            tracing::error!(%error, "stopped answering other nodes");
        }
    }));
    tracing::info!(%listen, "listening for other nodes");
    Ok(Answering {
        raft,
        cluster,
        identity,
        task,
    })
}

/// HTTP/2 pings detect dead connections, such as those to a node that lost power.
const KEEP_ALIVE: Duration = Duration::from_secs(10);
/// The flow control window of a connection, in bytes.
const WINDOW: u32 = 16 * 1024 * 1024;

fn newcomer(config: &Config, uuid: Uuid, advertise: &str) -> JoiningNode {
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
    blank: &JoiningNode,
    dialer: &Dialer,
) -> Result<(Option<Identity>, usize), StartError> {
    match blank.form(dialer).await.map_err(StartError::Join)? {
        Formed::Founder { awaited } => {
            tracing::info!("creating a cluster");
            Ok((None, awaited))
        }
        Formed::Joined { cluster, node } => {
            tracing::info!(%cluster, node, "joined a cluster");
            Ok((Some(Identity::joined(cluster, node, blank.uuid)), 0))
        }
    }
}

#[cfg(test)]
mod tests;
