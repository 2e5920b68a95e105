//! Notices when the voters tolerate fewer failures than they once did, and lets an operator accept that.
//!
//! Only the seats count here, as if all voters were up. Outages have findings of their own.

use hearth_cluster::quorum::Voters;
use hearth_cluster::raft_group::RaftMember;
use hearth_state::nodes::{Command as Nodes, ExpectedTolerance, Tolerance};
use hearth_state::{Command, State};

use super::ClusterManager;
use crate::common::backend::Request;
use crate::{AuditText, Backend, Caller, ServiceError};

fn current(backend: &Backend) -> Tolerance {
    Voters::seated(&backend.cluster.members()).tolerance()
}

/// The message of the finding `redundancy`, if the tolerance has fallen.
pub(super) fn warning(backend: &Backend, state: &State) -> Option<String> {
    let expected = state
        .nodes
        .expected_tolerance(backend.cluster.group().cluster());
    let current = current(backend);

    (current < expected).then(|| match (expected.any_zone, current.any_zone) {
        (true, false) => {
            "the cluster no longer tolerates the loss of any one zone, even with all its nodes up"
                .to_owned()
        }
        _ => format!(
            "the cluster tolerates {current} with all its nodes up, but once tolerated {expected}"
        ),
    })
}

impl ClusterManager {
    /// Makes the current tolerance the expected one, and returns it.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn accept_tolerance(&self, caller: &Caller) -> Result<Tolerance, ServiceError> {
        // The tolerance must be that of the latest membership and zones.
        self.backend.read().await?;
        let tolerance = current(&self.backend);

        let cluster = self.backend.cluster.group().cluster();
        let command = Command::Nodes(Nodes::ExpectTolerance(ExpectedTolerance {
            cluster,
            tolerance,
        }));
        let text = AuditText::new(format!("accepted that the cluster tolerates {tolerance}"));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await?;
        Ok(tolerance)
    }
}
