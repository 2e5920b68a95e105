//! Converts Raft's messages between openraft's types and those of `proto/raft.proto`.

use std::io;

use hearth_transport::raft as wire;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use tonic::Status;

use crate::codec;
use crate::types::{Entry, LeaderId, LogId, TypeConfig, Vote};

fn missing(what: &str) -> Status {
    Status::invalid_argument(format!("{what} is missing"))
}

pub(crate) fn vote(vote: &Vote) -> wire::Ballot {
    wire::Ballot {
        term: vote.leader_id.term,
        node: vote.leader_id.node_id,
        committed: vote.committed,
    }
}

pub(crate) fn from_vote(ballot: Option<wire::Ballot>) -> Result<Vote, Status> {
    let ballot = ballot.ok_or_else(|| missing("the vote"))?;
    Ok(Vote {
        leader_id: LeaderId {
            term: ballot.term,
            node_id: ballot.node,
        },
        committed: ballot.committed,
    })
}

pub(crate) fn log_id(id: LogId) -> wire::LogId {
    wire::LogId {
        term: id.leader_id.term,
        node: id.leader_id.node_id,
        index: id.index,
    }
}

pub(crate) fn from_log_id(id: wire::LogId) -> LogId {
    LogId {
        leader_id: LeaderId {
            term: id.term,
            node_id: id.node,
        },
        index: id.index,
    }
}

pub(crate) fn append_request(
    request: &AppendEntriesRequest<TypeConfig>,
) -> io::Result<wire::AppendRequest> {
    let entries = codec::encode_entries(&request.entries)?;
    Ok(wire::AppendRequest {
        vote: Some(vote(&request.vote)),
        previous: request.prev_log_id.map(log_id),
        entries,
        committed: request.leader_commit.map(log_id),
    })
}

/// The entries directly follow `previous`, so their indexes are not sent.
pub(crate) fn from_append_request(
    request: wire::AppendRequest,
) -> Result<AppendEntriesRequest<TypeConfig>, Status> {
    let prev_log_id = request.previous.map(from_log_id);
    let first = prev_log_id.map_or(0, |id| id.index + 1);
    let mut entries: Vec<Entry> = Vec::with_capacity(request.entries.len());
    for (index, bytes) in (first..).zip(&request.entries) {
        let entry = codec::decode_entry(index, bytes);
        entries.push(entry.map_err(|error| Status::invalid_argument(error.to_string()))?);
    }
    Ok(AppendEntriesRequest {
        vote: from_vote(request.vote)?,
        prev_log_id,
        entries,
        leader_commit: request.committed.map(from_log_id),
    })
}

pub(crate) fn append_response(result: AppendResult<TypeConfig>) -> wire::AppendResponse {
    use wire::append_response::Result as WireResult;
    let outcome = match result {
        Ok(last) => WireResult::Matched(wire::Matched {
            last: last.map(log_id),
        }),
        Err(AppendError::Conflict { log_id: at, .. }) => WireResult::Conflict(log_id(at)),
        Err(AppendError::HigherVote(other)) => WireResult::Higher(vote(&other)),
    };
    wire::AppendResponse {
        result: Some(outcome),
    }
}

pub(crate) fn from_append_response(
    response: wire::AppendResponse,
) -> Result<AppendResult<TypeConfig>, Status> {
    use wire::append_response::Result as WireResult;
    Ok(
        match response.result.ok_or_else(|| missing("the result"))? {
            WireResult::Matched(matched) => Ok(matched.last.map(from_log_id)),
            WireResult::Conflict(at) => Err(AppendError::Conflict {
                log_id: from_log_id(at),
                hint: None,
            }),
            WireResult::Higher(other) => Err(AppendError::HigherVote(from_vote(Some(other))?)),
        },
    )
}

pub(crate) fn vote_request(request: &VoteRequest<TypeConfig>) -> wire::VoteRequest {
    let last = request.last_log_id.map(log_id);
    wire::VoteRequest {
        vote: Some(vote(&request.vote)),
        last,
        leadership_transfer: request.leadership_transfer_from.is_some(),
    }
}

/// openraft overrides a leader's lease only for a transfer that names the receiver's `own` vote, to protect reads under that
/// lease. Hearth makes no such reads, and its fast failover has to override the lease without the leader.
pub(crate) fn from_vote_request(
    request: wire::VoteRequest,
    own: Option<Vote>,
) -> Result<VoteRequest<TypeConfig>, Status> {
    let mut read = VoteRequest::new(from_vote(request.vote)?, request.last.map(from_log_id));
    read.leadership_transfer_from = own.filter(|_| request.leadership_transfer);
    Ok(read)
}

pub(crate) fn vote_response(response: &VoteResponse<TypeConfig>) -> wire::VoteResponse {
    wire::VoteResponse {
        vote: Some(vote(&response.vote)),
        last: response.last_log_id.map(log_id),
        granted: response.vote_granted,
    }
}

pub(crate) fn from_vote_response(
    response: wire::VoteResponse,
) -> Result<VoteResponse<TypeConfig>, Status> {
    Ok(VoteResponse::new(
        from_vote(response.vote)?,
        response.last.map(from_log_id),
        response.granted,
    ))
}

pub(crate) fn transfer_request(
    request: &TransferLeaderRequest<TypeConfig>,
) -> wire::TransferRequest {
    let last = request.last_log_id().copied().map(log_id);
    wire::TransferRequest {
        from: Some(vote(request.from_leader())),
        to: *request.to_node_id(),
        last,
    }
}

pub(crate) fn from_transfer_request(
    request: wire::TransferRequest,
) -> Result<TransferLeaderRequest<TypeConfig>, Status> {
    Ok(TransferLeaderRequest::new(
        from_vote(request.from)?,
        request.to,
        request.last.map(from_log_id),
    ))
}

pub(crate) fn transfer_response(
    response: TransferLeaderResponse<TypeConfig>,
) -> wire::TransferResponse {
    use wire::transfer_response::Refused;
    let refused = response.err().map(|error| match error {
        TransferLeaderError::VoteChanged { actual, .. } => Refused::VoteChanged(vote(&actual)),
        TransferLeaderError::LogNotFlushed { actual, .. } => {
            Refused::NotFlushed(wire::NotFlushed {
                last: actual.map(log_id),
            })
        }
    });
    wire::TransferResponse { refused }
}

pub(crate) fn from_transfer_response(
    request: &TransferLeaderRequest<TypeConfig>,
    response: wire::TransferResponse,
) -> Result<TransferLeaderResponse<TypeConfig>, Status> {
    use wire::transfer_response::Refused;
    Ok(match response.refused {
        None => Ok(()),
        Some(Refused::VoteChanged(actual)) => Err(TransferLeaderError::VoteChanged {
            expected: *request.from_leader(),
            actual: from_vote(Some(actual))?,
        }),
        Some(Refused::NotFlushed(not)) => Err(TransferLeaderError::LogNotFlushed {
            expected: request.last_log_id().copied(),
            actual: not.last.map(from_log_id),
        }),
    })
}
