//! Sends a snapshot to another node: the file, then the table records that the other node lacks,
//! including tombstones for messages that it may still have.
//!
//! The receiver repairs records that this node lacks from other nodes. Sending is throttled, because this node also
//! serves clients.

use std::io::{self, Read};

use hearth_state::messages::Erased;
use hearth_store::checked::{CheckedTables, OnGap, Records};
use hearth_store::engine::{Keyspace, damaged};
use hearth_store::throttle::Throttle;
use hearth_transport::progress::{TRANSFER_DEADLINE, stalled, transfer_time};
use hearth_transport::raft::raft_client::RaftClient;
use hearth_transport::raft::snapshot_part::Part;
use hearth_transport::raft::{
    LedgerEndsRequest, LedgerEndsResponse, LedgerRecord, LedgerRecords, SnapshotHead, SnapshotPart,
};
use openraft::raft::SnapshotResponse;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::SendTimeoutError;
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::transport::Channel;

use super::convert;
use crate::codec;
use crate::snapshot::SnapshotFile;
use crate::types::{SnapshotMeta, TypeConfig, Vote};

/// The size of one part of the file, in bytes.
const FILE_PART_BYTES: usize = 512 * 1024;
/// The size of one part of table records, in bytes, unless a single record is larger.
const RECORDS_PART_BYTES: usize = 64 * 1024;
/// How many parts may wait to be sent.
const QUEUE_CAPACITY: usize = 1;
/// The pause after each part, as a multiple of the time it took.
const PAUSE_FACTOR: u32 = 4;

/// Hands parts to the connection and pauses after each.
struct PartSender {
    parts: mpsc::Sender<SnapshotPart>,
    throttle: Throttle,
}

impl PartSender {
    fn send(&mut self, part: Part) -> io::Result<()> {
        let sending = self
            .parts
            .send_timeout(SnapshotPart { part: Some(part) }, TRANSFER_DEADLINE);
        Handle::current()
            .block_on(sending)
            .map_err(|error| match error {
                SendTimeoutError::Timeout(_) => io::ErrorKind::TimedOut,
                SendTimeoutError::Closed(_) => io::ErrorKind::BrokenPipe,
            })?;

        self.throttle.pause();
        Ok(())
    }
}

type OpenraftSnapshot = openraft::alias::SnapshotOf<TypeConfig, SnapshotFile>;

/// Sends a snapshot and waits until the other node has installed it.
pub(crate) async fn send(
    client: &mut RaftClient<Channel>,
    tables: CheckedTables,
    retracted: Erased,
    vote: Vote,
    snapshot: OpenraftSnapshot,
) -> Result<SnapshotResponse<TypeConfig>, Status> {
    let ends = timeout(TRANSFER_DEADLINE, client.ledger_ends(LedgerEndsRequest {})).await;
    let ends = ends.map_err(|_| stalled())??.into_inner();

    let installation_time = TRANSFER_DEADLINE + transfer_time(snapshot.snapshot.size());
    let (parts, outgoing) = mpsc::channel(QUEUE_CAPACITY);
    let send_parts = move || {
        let mut sender = PartSender {
            parts,
            throttle: Throttle::new(PAUSE_FACTOR),
        };

        snapshot.snapshot.scrub();
        if snapshot.snapshot.is_damaged() {
            return Err(damaged("its file is being written again"));
        }

        sender.send(head(vote, &snapshot.meta, snapshot.snapshot.size())?)?;
        send_file(&snapshot.snapshot, &mut sender)?;
        send_tables(&tables, &retracted, &ends, &mut sender)?;
        sender.send(Part::End(true))
    };

    // Ends only with the reason why the response is no longer worth waiting for.
    let sending = async {
        match tokio::task::spawn_blocking(send_parts).await {
            Ok(Err(error)) if error.kind() == io::ErrorKind::TimedOut => stalled(),
            Ok(Err(error)) if error.kind() != io::ErrorKind::BrokenPipe => {
                Status::internal(format!("the snapshot cannot be read: {error}"))
            }
            _ => {
                sleep(installation_time).await;
                stalled()
            }
        }
    };

    let response = tokio::select! {
        biased;
        failure = sending => Err(failure),
        response = client.install_snapshot(ReceiverStream::new(outgoing)) => response,
    };
    let vote = convert::from_vote(response?.into_inner().vote)?;
    Ok(SnapshotResponse::new(vote))
}

fn head(vote: Vote, meta: &SnapshotMeta, length: u64) -> io::Result<Part> {
    Ok(Part::Head(SnapshotHead {
        vote: Some(convert::vote(&vote)),
        meta: codec::encode_meta(meta)?,
        length,
    }))
}

fn send_file(file: &SnapshotFile, sender: &mut PartSender) -> io::Result<()> {
    let mut bytes = file.bytes();
    loop {
        let mut part = Vec::with_capacity(FILE_PART_BYTES);
        (&mut bytes)
            .take(FILE_PART_BYTES as u64)
            .read_to_end(&mut part)?;
        if part.is_empty() {
            return Ok(());
        }
        sender.send(Part::File(part.into()))?;
    }
}

/// Sends the records after the `ends` of the receiver's tables. Its archive also gets the tombstones
/// of retracted messages before that end.
fn send_tables(
    tables: &CheckedTables,
    retracted: &Erased,
    ends: &LedgerEndsResponse,
    sender: &mut PartSender,
) -> io::Result<()> {
    let on_gap = if ends.detects_gaps {
        OnGap::AwaitRepair
    } else {
        OnGap::Fail
    };

    let ends = [ends.audit, ends.archive, ends.payloads, ends.changes];
    for (space, from) in Keyspace::TABLES.into_iter().zip(ends) {
        let tombstones = retracted
            .iter_from(0)
            .take_while(|key| space == Keyspace::Archive && *key < from);
        let ranges = tombstones
            .map(|key| key..key + 1)
            .chain(std::iter::once(from..u64::MAX));

        let pages = ranges.flat_map(|keys| tables.scan(space, keys, on_gap));
        send_records(space, pages, sender)?;
    }
    Ok(())
}

fn send_records(
    space: Keyspace,
    pages: impl Iterator<Item = io::Result<Records>>,
    sender: &mut PartSender,
) -> io::Result<()> {
    let mut send = |records| {
        sender.send(Part::Records(LedgerRecords {
            space: space as u32,
            records,
        }))
    };

    let mut records = Vec::new();
    let mut size = 0;
    for page in pages {
        for (key, value) in page? {
            size += value.len();
            records.push(LedgerRecord { key, value });
            if size > RECORDS_PART_BYTES {
                send(std::mem::take(&mut records))?;
                size = 0;
            }
        }
    }
    send(records)
}
