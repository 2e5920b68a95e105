//! Keeps what this node knows of absent members in the file `absences`, which exists only while there are some.
//!
//! Otherwise a power cut would make an old absence look new, and lose the member's name and its fatal error.

use std::io;
use std::time::Duration;

use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_raft::{NodeId, small_file};
use hearth_transport::cluster::{Contact, Exit, Fault};
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;

use crate::Cluster;
use crate::raft_group::RaftMember;

const FILE_NAME: &str = "absences";
const INTERVAL: Duration = Duration::from_secs(5);

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct SavedAbsence {
    node: NodeId,
    host: Option<String>,
    since: i64,
    answered: Option<i64>,
    exit: Option<SavedExit>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct SavedExit {
    reason: String,
    detail: String,
    time: i64,
}

impl SavedAbsence {
    fn contact(self) -> Contact {
        let exit = |SavedExit {
                        reason,
                        detail,
                        time,
                    }| Exit {
            fault: Some(Fault { reason, detail }),
            time,
            ..Exit::default()
        };

        Contact {
            node: self.node,
            seen: Some(self.since),
            answered: self.answered,
            exit: self.exit.map(exit),
            ..Contact::default()
        }
    }
}

impl Cluster {
    /// Reads the file, and then keeps it current.
    pub(crate) fn start_saving_absences(&self) {
        let read = small_file::read(&self.own.data_dir, FILE_NAME)
            .inspect_err(|error| tracing::warn!(%error, "cannot read the file {FILE_NAME}"));
        let saved: Vec<SavedAbsence> = read.ok().flatten().unwrap_or_default();

        for absence in saved.clone() {
            if let Some(host) = absence.host.clone() {
                self.group.hosts().learn(absence.node, host);
            }
            self.group.contacts().restore(&absence.contact());
        }

        let saver = Saver {
            cluster: self.clone(),
            saved,
            knows_time: false,
        };
        let worker = Worker::per_node("absences").every(INTERVAL);
        self.workers().spawn(worker, saver);
    }
}

struct Saver {
    cluster: Cluster,
    saved: Vec<SavedAbsence>,
    /// Whether this node has had a quorum since its start.
    knows_time: bool,
}

impl Saver {
    fn absence(&self, contact: Contact) -> Option<SavedAbsence> {
        // After a start, no call may have failed yet.
        let is_saved =
            |saved: &SavedAbsence| saved.node == contact.node && Some(saved.since) == contact.seen;
        if contact.failure.is_none() && !self.saved.iter().any(is_saved) {
            return None;
        }

        let first_failure = contact.failing_since.filter(|_| self.knows_time);
        let exit = contact.exit.and_then(|exit| {
            let Fault { reason, detail } = exit.fault?;
            let time = exit.time;
            Some(SavedExit {
                reason,
                detail,
                time,
            })
        });
        Some(SavedAbsence {
            node: contact.node,
            host: self.cluster.group.hosts().all().remove(&contact.node),
            since: contact.seen.or(first_failure)?,
            answered: contact.answered,
            exit,
        })
    }
}

impl Task for Saver {
    async fn run(&mut self) -> RunResult {
        let group = &self.cluster.group;
        if !self.knows_time && group.has_lease() {
            self.knows_time = true;
            group.contacts().redate_failures();
        }

        let contacts = group.contacts().all().into_iter();
        let absences = Vec::from_iter(contacts.filter_map(|contact| self.absence(contact)));
        if absences == self.saved {
            return Ok(Next::Idle);
        }

        let dir = self.cluster.own.data_dir.clone();
        let save = move || {
            match absences.is_empty() {
                true => small_file::remove(&dir, FILE_NAME)?,
                false => small_file::write(&dir, FILE_NAME, &absences)?,
            }
            io::Result::Ok(absences)
        };
        self.saved = spawn_blocking(save).await??;
        Ok(Next::Idle)
    }
}
