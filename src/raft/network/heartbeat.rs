//! A gRPC stream that carries one heartbeat after another.
//!
//! Every round of linearizable reads needs a heartbeat, and opening a stream costs more than the
//! message itself.

use futures_util::{StreamExt, stream};
use hearth_transport::raft::raft_client::RaftClient;
use hearth_transport::raft::{AppendRequest, AppendResponse};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Status, Streaming};

/// An open stream on which every request has been answered. An error or a cancelled call drops it.
pub(super) struct HeartbeatStream {
    requests: mpsc::Sender<AppendRequest>,
    responses: Streaming<AppendResponse>,
}

type Answered = Result<(HeartbeatStream, AppendResponse), Status>;

impl HeartbeatStream {
    pub(super) async fn open(mut client: RaftClient<Channel>, first: AppendRequest) -> Answered {
        let (requests, later) = mpsc::channel(1);
        let outgoing = stream::iter([first]).chain(ReceiverStream::new(later));
        let responses = client.append(outgoing).await?.into_inner();
        let stream = Self {
            requests,
            responses,
        };
        stream.response().await
    }

    pub(super) async fn exchange(self, request: AppendRequest) -> Answered {
        self.requests.send(request).await.map_err(|_| closed())?;
        self.response().await
    }

    async fn response(mut self) -> Answered {
        let response = self.responses.message().await?.ok_or_else(closed)?;
        Ok((self, response))
    }
}

fn closed() -> Status {
    Status::unavailable("the heartbeat stream is closed")
}
