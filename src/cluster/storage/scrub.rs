//! Verifies the disks of all nodes, on an operator's request.
//!
//! A scrub outlasts a request, so the client polls. It repeats the log index of the first response, which tells a poll
//! from a request for another scrub.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use hearth_base::telemetry::health::Check;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_raft::{NodeId, ScrubPace};
use hearth_state::files::{File, FileHash};
use hearth_transport::cluster::{ScrubRequest, ScrubResponse};
use tokio::time::{Instant, timeout};

use super::member_error;
use crate::Cluster;
use crate::raft_group::{GroupMember, RaftClient, RaftMember};

/// How long a request waits for the end, before it returns the progress. A second would be logged as a slow request.
const WAIT: Duration = Duration::from_millis(500);

/// The progress of a scrub of all members.
pub struct Scrub {
    /// Each member began after this log entry.
    pub index: u64,
    pub members: Vec<(NodeId, ScrubResponse)>,
}

/// The scrubs of this node, each named by a log index.
#[derive(Default)]
pub(super) struct ScrubStatus {
    /// The highest index that a request has named. A scrub is due while it is above `begun`.
    requested: u64,
    /// The index of the running or last scrub, to which `progress` belongs. 0 before the first.
    begun: u64,
    progress: ScrubResponse,
}

struct RequestedScrub(Cluster);

impl Task for RequestedScrub {
    async fn run(&mut self) -> RunResult {
        let cluster = &self.0;
        let storage = &cluster.storage;

        let is_requested = storage.scrub.send_if_modified(|status| {
            let is_requested = status.requested > status.begun;
            if is_requested {
                status.begun = status.requested;
                status.progress = ScrubResponse::default();
            }
            is_requested
        });
        if !is_requested {
            return Ok(Next::Skipped);
        }

        let before = storage.repairs.load(Ordering::Relaxed);
        let problem = cluster.scrub_and_repair().await.err();
        let repairs = storage.repairs.load(Ordering::Relaxed) - before;

        storage.scrub.send_modify(|status| {
            status.progress = ScrubResponse {
                percent: 100,
                finished: true,
                repairs,
                problem,
            }
        });
        Ok(Next::Idle)
    }

    async fn woken(&mut self) {
        let mut status = self.0.storage.scrub.subscribe();
        let _ = status
            .wait_for(|status| status.requested > status.begun)
            .await; // `self` has the sender
    }
}

impl Cluster {
    pub(super) fn start_requested_scrubs(&self) {
        self.workers().spawn(
            Worker::per_node("requested-scrub"),
            RequestedScrub(self.clone()),
        );
    }

    /// Has every member scrub its disk, unless it has begun to since the log entry `index`. The default is the last entry.
    pub async fn scrub_all(&self, index: Option<u64>) -> Scrub {
        // A member would take the index 0 for a scrub that it has already begun.
        let index = index
            .unwrap_or(u64::MAX)
            .min(self.views.load().index)
            .max(1);

        let failed = |reason| ScrubResponse {
            finished: true,
            problem: Some(format!("not checked: {reason}")),
            ..ScrubResponse::default()
        };
        let ask = |member: GroupMember| async move {
            let response = self.scrub_member(&member, index).await;
            (member.id, response.unwrap_or_else(failed))
        };

        Scrub {
            index,
            members: join_all(self.group.members().into_iter().map(ask)).await,
        }
    }

    async fn scrub_member(
        &self,
        member: &GroupMember,
        index: u64,
    ) -> Result<ScrubResponse, String> {
        if member.id == self.group.me() {
            return Ok(self.scrub(index).await);
        }

        let (calls, address) = self.route_to(member)?;
        calls
            .scrub(member.id, address, ScrubRequest { index })
            .await
            .map_err(|status| member_error(&status))
    }

    /// Requests a scrub of this node that begins after the log entry `index`, and returns its progress.
    pub(crate) async fn scrub(&self, index: u64) -> ScrubResponse {
        self.group.wait_applied(index).await;
        self.storage
            .scrub
            .send_modify(|status| status.requested = status.requested.max(index));

        let mut status = self.storage.scrub.subscribe();
        let _ = timeout(
            WAIT,
            status.wait_for(|status| status.begun >= index && status.progress.finished),
        )
        .await;

        let status = status.borrow();
        match status.begun >= index {
            true => status.progress.clone(),
            false => ScrubResponse::default(),
        }
    }

    /// Fetches those of the files that still exist, and returns how many have failed.
    async fn replace_files(&self, mut files: Vec<Arc<File>>) -> usize {
        let kept = self.views.load().files.hashes();
        files.retain(|file| kept.contains(&file.hash));

        let wanted = files.len();
        let failed = self.fetch_files(files).await.len();
        if wanted > failed {
            self.record_repair(format!(
                "Fetched {} damaged or missing uploaded files",
                wanted - failed
            ));
        }
        failed
    }

    /// Verifies all of this node's data, and repairs what it can. Fails with the damage that remains.
    async fn scrub_and_repair(&self) -> Result<(), String> {
        let node = self.group.node();
        let files = self.files_by_hash();

        let total = node.segments().map_or(0, |segments| segments.bytes())
            + files.values().map(|file| file.size).sum::<u64>();
        let done = AtomicU64::new(0);
        let on_progress = |bytes| {
            let percent = (done.fetch_add(bytes, Ordering::Relaxed) + bytes) * 100 / total.max(1);
            self.storage
                .scrub
                .send_modify(|status| status.progress.percent = percent.min(99) as u32);
        };

        node.scrub(ScrubPace::Urgent, &on_progress)
            .await
            .map_err(|error| error.to_string())?;
        let lacking = self.scrub_files(files, &on_progress).await?;

        let damaged_files = self.replace_files(lacking).await;
        self.repair_now().await?;

        let problems = self.remaining_problems(damaged_files);
        if problems.is_empty() {
            Ok(())
        } else {
            Err(problems.join("; "))
        }
    }

    fn files_by_hash(&self) -> BTreeMap<FileHash, Arc<File>> {
        let state = self.views.load_full();
        state
            .files
            .iter()
            .map(|(_, file)| (file.hash, Arc::clone(file)))
            .collect()
    }

    /// Returns the uploaded files of which this node has no intact copy.
    async fn scrub_files(
        &self,
        files: BTreeMap<FileHash, Arc<File>>,
        on_progress: &(dyn Fn(u64) + Sync),
    ) -> Result<Vec<Arc<File>>, String> {
        let mut lacking = Vec::new();
        for (hash, file) in files {
            let started = Instant::now();
            on_progress(file.size);
            match self.group.node().files().scrub(hash).await {
                Ok(()) => hearth_base::worker::pause_after(started).await,
                Err(error)
                    if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidData) =>
                {
                    lacking.push(file);
                }
                Err(error) => {
                    return Err(format!("cannot verify the uploaded file {hash}: {error}"));
                }
            }
        }
        Ok(lacking)
    }

    fn remaining_problems(&self, damaged_files: usize) -> Vec<String> {
        let findings = self.findings().current();
        let mut problems = Vec::from_iter(
            findings
                .iter()
                .filter(|one| one.is(Check::Damage))
                .map(|one| one.message.clone()),
        );

        if damaged_files > 0 {
            problems.push(format!(
                "{damaged_files} uploaded files are damaged or missing; see `hearth file list --unavailable`"
            ));
        }
        if self.group.node().has_old_layout() {
            problems.push("the tables are not checked until they are migrated".to_owned());
        }
        problems
    }
}
