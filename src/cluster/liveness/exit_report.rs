//! Tells the other nodes why this process exits, so that their status can say why the member is absent.
//!
//! The report has a thread, a runtime and connections of its own, because it is also sent after a panic and after a failed
//! start. It is best effort: a process that is killed sends none.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use futures_util::future::join_all;
use hearth_base::clock::Timestamp;
use hearth_base::ids::process;
use hearth_base::sync::Mutex;
use hearth_raft::{Identity, PeerAddresses};
use hearth_transport::Dialer;
use hearth_transport::cluster::ExitRequest;

use crate::Cluster;
use crate::membership::copies;
use crate::raft_group::{RaftClient, RaftMember};
use crate::rpc::client::{seed, within};
use crate::status::absence::Reason;

/// How long the report may delay the exit.
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);

/// Reports the fatal error of this process. It does nothing until the node knows its cluster. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct ExitReporter(Arc<Mutex<Option<Reporter>>>);

#[derive(Debug)]
struct Reporter {
    dialer: Dialer,
    identity: Identity,
    data_dir: PathBuf,
    seeds: Vec<String>,
    /// Empty until the log is open.
    members: PeerAddresses,
}

impl ExitReporter {
    /// From now on, an exit is reported to these seeds.
    pub fn enable(
        &self,
        dialer: Dialer,
        identity: Identity,
        data_dir: PathBuf,
        seeds: Vec<String>,
    ) {
        *self.0.lock() = Some(Reporter {
            dialer,
            identity,
            data_dir,
            seeds,
            members: PeerAddresses::default(),
        });
    }

    /// From now on, an exit is also reported to the members.
    pub fn add_members(&self, members: PeerAddresses) {
        if let Some(reporter) = &mut *self.0.lock() {
            reporter.members = members;
        }
    }

    /// Reports the first error only, since later ones are its consequences. Blocks for at most a second.
    pub fn report(&self, error: &str) {
        let Some(reporter) = self.0.lock().take() else {
            return;
        };

        // The thread may wait for ever, for a stalled disk or for a lock that the panicking caller holds.
        let error = error.to_owned();
        let (done, is_done) = mpsc::channel();
        let thread = std::thread::Builder::new().name("exit-report".to_owned());
        let spawned = thread.spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build();
            if let Ok(runtime) = runtime {
                runtime.block_on(reporter.send(&error));
                let _ = done.send(()); // the caller may have given up
            }
        });

        if spawned.is_ok() {
            let _ = is_done.recv_timeout(REPORT_TIMEOUT); // the process exits either way
        }
    }
}

impl Reporter {
    async fn send(self, error: &str) {
        // The data directory says so also when another error ends the process first.
        let fault = match hearth_raft::saved_divergence(&self.data_dir) {
            Ok(Some(finding)) => Reason::Diverged.with(&finding),
            Ok(None) | Err(_) => Reason::Failed.with(error),
        };
        let request = ExitRequest {
            cluster: self.identity.cluster_id.into_bytes().to_vec().into(),
            node: self.identity.node_id,
            process: process().into_bytes().to_vec().into(),
            fault: Some(fault),
            is_copy: copies::is_refusal(error),
        };

        let addresses = BTreeSet::from_iter(self.members.all().into_iter().chain(self.seeds));
        let calls = addresses.iter().map(|at| {
            let mut client = seed(&self.dialer, at);
            let request = request.clone();
            async move { within(REPORT_TIMEOUT, client.report_exit(request)).await }
        });

        // A node that misses the report learns it from the others.
        join_all(calls).await;
    }
}

impl Cluster {
    /// Records the report of a process that has connected from `from`.
    pub(crate) fn observe_exit(&self, request: ExitRequest, from: IpAddr) {
        let is_member = request.cluster == self.group.cluster().as_bytes()[..]
            && self.group.address_of(request.node).is_some();
        if !is_member || request.process == process().as_bytes()[..] {
            return;
        }

        // The exit of a copy says nothing about the member.
        if request.is_copy {
            return self.record_copy(request.node, from);
        }

        if let Some(fault) = request.fault.filter(|_| request.node != self.group.me()) {
            let contacts = self.group.contacts();
            contacts.record_exit(request.node, &fault, request.process, Timestamp::now());
        }
    }
}
