//! A connection to another node, as openraft uses it.

use std::collections::VecDeque;
use std::future::{self, Future};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use hearth_base::sync::Mutex;
use hearth_transport::progress;
use hearth_transport::raft::raft_client::RaftClient;
use hearth_transport::raft::{AppendRequest, AppendResponse};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use tokio::sync::oneshot;
use tokio::time::timeout;
use tonic::transport::Channel;
use tonic::{Code, Response, Status, Streaming};

use super::commit_delay::{MAX_DELAY, coalesce};
use super::heartbeat::HeartbeatStream;
use super::{ChannelPurpose, Target, convert, snapshot};
use crate::snapshot::SnapshotFile;
use crate::types::{TypeConfig, Vote};

/// The timeout for opening a replication stream. openraft proposes the heartbeat interval, which is
/// too short for a new connection to another region.
const OPEN_STREAM_TIMEOUT: Duration = Duration::from_secs(2);

type Client = RaftClient<Channel>;
type Error = RPCError<TypeConfig>;
type Appended<'s> = BoxStream<'s, Result<AppendResult<TypeConfig>, Error>>;

/// Implements [`RaftNetworkV2`] over gRPC.
pub(crate) struct RaftConnection {
    target: Option<Target>,
    /// The stream of the last heartbeat, if that succeeded.
    heartbeats: Option<HeartbeatStream>,
}

impl RaftConnection {
    /// Every request fails: a standalone node has no peers.
    pub(super) fn standalone() -> Self {
        Self {
            target: None,
            heartbeats: None,
        }
    }

    pub(super) fn to(target: Target) -> Self {
        Self {
            target: Some(target),
            heartbeats: None,
        }
    }

    fn target(&self) -> Result<&Target, Error> {
        let standalone =
            || RPCError::Unreachable(Unreachable::from_string("this node is standalone"));
        self.target.as_ref().ok_or_else(standalone)
    }

    /// Sends a heartbeat on the stream of the previous one. The stream is kept only after a
    /// success, so a late response is never taken for that of a later heartbeat.
    async fn heartbeat(
        &mut self,
        request: &AppendEntriesRequest<TypeConfig>,
        limit: Duration,
    ) -> Result<AppendResult<TypeConfig>, Error> {
        let request = convert::append_request(request)
            .map_err(|error| RPCError::Network(NetworkError::new(&error)))?;
        let previous = self.heartbeats.take();
        let target = self.target()?;

        let exchange = async {
            // The stream may have broken since, as when the node has restarted.
            if let Some(stream) = previous
                && let Ok(answered) = stream.exchange(request.clone()).await
            {
                return Ok(answered);
            }
            HeartbeatStream::open(target.client(), request).await
        };
        let (stream, response) = target.with_timeout(limit, exchange).await?;
        let result =
            convert::from_append_response(response).map_err(|status| to_rpc_error(&status))?;

        // The other node ends the stream after a rejection.
        self.heartbeats = result.is_ok().then_some(stream);
        Ok(result)
    }

    /// Makes a unary call and decodes its response.
    async fn call<A, T, F>(
        &mut self,
        option: &RPCOption,
        send: impl FnOnce(Client) -> F,
        read: impl FnOnce(A) -> Result<T, Status>,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<Response<A>, Status>>,
    {
        let target = self.target()?;
        let response = target.with_timeout(option.hard_ttl(), send(target.client()));
        read(response.await?.into_inner()).map_err(|status| to_rpc_error(&status))
    }
}

impl Target {
    /// Awaits `call` with a timeout. If the node is unreachable, its reported address is dropped,
    /// since that may be wrong.
    async fn with_timeout<T>(
        &self,
        limit: Duration,
        call: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Error> {
        let response = match timeout(limit, call).await {
            Ok(response) => response.map_err(|status| to_rpc_error(&status)),
            Err(_) => Err(RPCError::Unreachable(Unreachable::from_string(
                "the request timed out",
            ))),
        };
        if let Err(RPCError::Unreachable(_)) = &response {
            self.channels.peer_addresses.forget_report(self.node);
        }
        response
    }
}

/// openraft backs off before retrying an unreachable node, and retries other failures promptly.
fn to_rpc_error(status: &Status) -> Error {
    match status.code() {
        Code::Unavailable | Code::Unknown | Code::Cancelled => {
            RPCError::Unreachable(Unreachable::from_string(status))
        }
        _ => RPCError::Network(NetworkError::from_string(status)),
    }
}

impl RaftNetworkV2<TypeConfig> for RaftConnection {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, Error> {
        let mut responses = self
            .stream_append(Box::pin(stream::iter([rpc])), option)
            .await?;
        let response = responses.next().await;
        response.unwrap_or_else(|| Err(RPCError::Network(NetworkError::from_string("no response"))))
    }

    /// Pipelines requests. Responses arrive in request order. A request that [`coalesce`] drops has none.
    ///
    /// Awaits the first request before connecting, because after a failure openraft delays that
    /// request, not this call. Connecting immediately would fail and be retried without backoff.
    fn stream_append<'s, S>(
        &'s mut self,
        mut requests: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<Appended<'s>, Error>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        Box::pin(async move {
            let Some(first) = requests.next().await else {
                return Ok(stream::empty().boxed());
            };

            if self.target()?.purpose == ChannelPurpose::Heartbeat {
                // openraft calls this once for each heartbeat.
                let result = self.heartbeat(&first, option.soft_ttl()).await?;
                return Ok(stream::iter([Ok(result)]).boxed());
            }

            let target = self.target()?;
            let demand = target.channels.commit_demand.clone();
            let requests = coalesce(requests, target.node, demand, MAX_DELAY);
            let (outgoing, encode_error) = encode(stream::iter([first]).chain(requests));

            // openraft purges no entry that is in flight, so a stream without progress must end.
            let unanswered = Unanswered::default();
            let outgoing = unanswered.count_requests(outgoing);
            let responses = target
                .with_timeout(OPEN_STREAM_TIMEOUT, target.client().append(outgoing))
                .await?
                .into_inner();
            let responses = unanswered.await_responses(responses);

            let responses = responses.map(|response| {
                response
                    .and_then(convert::from_append_response)
                    .map_err(|status| to_rpc_error(&status))
            });
            Ok(responses.chain(error_at_end(encode_error)).boxed())
        })
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Error> {
        let request = convert::vote_request(&rpc);
        let vote = |mut client: Client| async move { client.vote(request).await };
        self.call(&option, vote, convert::from_vote_response).await
    }

    /// openraft's default implementation would grant the vote without asking.
    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Error> {
        let request = convert::vote_request(&rpc);
        let pre_vote = |mut client: Client| async move { client.pre_vote(request).await };
        self.call(&option, pre_vote, convert::from_vote_response)
            .await
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, Error> {
        let request = convert::transfer_request(&req);
        let transfer = |mut client: Client| async move { client.transfer_leader(request).await };
        let read = |response| convert::from_transfer_response(&req, response);
        self.call(&option, transfer, read).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: openraft::alias::SnapshotOf<TypeConfig, SnapshotFile>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let target = self.target()?;
        let mut client = target.client();
        let tables = target.channels.tables.clone();
        let retracted = target.channels.retracted.borrow().clone();

        let sending = timeout(
            option.hard_ttl(),
            snapshot::send(&mut client, tables, retracted, vote, snapshot),
        );
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = sending => match sent {
                Ok(response) => response.map_err(|status| to_rpc_error(&status).into()),
                Err(_) => Err(Unreachable::from_string("the snapshot transfer timed out").into()),
            },
        }
    }
}

/// The sizes of the requests of a stream that have no response yet, oldest first.
#[derive(Clone, Default)]
struct Unanswered(Arc<Mutex<VecDeque<u64>>>);

impl Unanswered {
    fn count_requests<S: Stream<Item = AppendRequest>>(
        &self,
        requests: S,
    ) -> impl Stream<Item = AppendRequest> + use<S> {
        let sizes = Arc::clone(&self.0);
        requests.inspect(move |request| {
            let bytes = request.entries.iter().map(|entry| entry.len() as u64);
            sizes.lock().push_back(bytes.sum());
        })
    }

    fn await_responses(
        self,
        responses: Streaming<AppendResponse>,
    ) -> impl Stream<Item = Result<AppendResponse, Status>> {
        let sizes = Arc::clone(&self.0);
        let responses = responses.inspect(move |_| {
            sizes.lock().pop_front();
        });
        progress::expect_responses(responses, move || {
            self.0
                .lock()
                .front()
                .copied()
                .map(progress::response_deadline)
        })
    }
}

/// Receives the error if a request could not be encoded.
type EncodeError = oneshot::Receiver<io::Error>;

/// Encodes requests for the wire, until one of them fails.
fn encode(
    requests: impl Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + 'static,
) -> (
    impl Stream<Item = AppendRequest> + Send + 'static,
    EncodeError,
) {
    let (sender, receiver) = oneshot::channel();
    let outgoing = requests.scan(Some(sender), |sender, request| {
        let encoded = match convert::append_request(&request) {
            Ok(encoded) => Some(encoded),
            Err(error) => {
                if let Some(sender) = sender.take() {
                    let _ = sender.send(error);
                }
                None
            }
        };
        future::ready(encoded)
    });
    (outgoing, receiver)
}

/// Ends the response stream with the encoding error, if there is one.
fn error_at_end(
    error: EncodeError,
) -> impl Stream<Item = Result<AppendResult<TypeConfig>, Error>> + Send {
    stream::once(error).filter_map(|error| {
        future::ready(
            error
                .ok()
                .map(|error| Err(RPCError::Network(NetworkError::new(&error)))),
        )
    })
}
