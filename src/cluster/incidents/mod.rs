//! Incidents: one record for each period in which a health check fails for a node or for the cluster.
//!
//! Every node keeps all records. They are exchanged with the statuses and not through the log, because
//! they are needed most when there is no quorum.
//!
//! ```text
//! records    the set of records, and how two sets merge
//! tracker    opens and ends records as the verdicts change
//! alerts     what operators have yet to be told, and by which node
//! listing    the records as users see them
//! legacy     reads incidents from the history of release 0.4
//! exchange   the records in the nodes' statuses
//! store      the records in memory and on disk
//! ```

mod alerts;
mod exchange;
pub(crate) mod legacy;
mod listing;
mod records;
mod store;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;
mod tracker;

use hearth_base::telemetry::health::{Check, Impact, Severity};
use hearth_raft::NodeId;
use serde::{Deserialize, Serialize};

pub use self::alerts::{Alert, Medium};
pub use self::listing::{Incident, Subject};
pub use self::records::Records;
pub use self::store::IncidentStore;
pub use self::tracker::{Round, Tracker};
use crate::health_report::Cause;

/// What a round of health checks has found for one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Observation {
    pub severity: Severity,
    pub message: String,
    pub cause: Option<Cause>,
}

impl Observation {
    fn finding(&self) -> (Severity, String) {
        (self.severity, self.message.clone())
    }
}

/// A check and its subject. At most one incident with a given key is open.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct IncidentKey {
    pub check: String,
    /// `None` if it is about the whole cluster.
    pub node: Option<NodeId>,
}

impl IncidentKey {
    pub fn new(check: Check, node: Option<NodeId>) -> Self {
        let check = check.name().to_owned();
        Self { check, node }
    }

    /// The id of its notifications, such as `members-3`.
    pub fn id(&self) -> String {
        match self.node {
            Some(node) => format!("{}-{node}", self.check),
            None => self.check.clone(),
        }
    }

    /// Incidents of the same group are announced together.
    pub fn group(&self) -> &str {
        let follows_outage =
            Check::named(&self.check).is_some_and(|check| check.impact() == Impact::Fetching);
        match self.is_outage() || follows_outage {
            true => "outage",
            false => &self.check,
        }
    }

    fn is(&self, check: Check) -> bool {
        self.check == check.name()
    }

    fn is_outage(&self) -> bool {
        Check::named(&self.check).is_some_and(Check::is_outage)
    }
}

/// Such as `Critical: [quorum] no quorum`. An end has no severity.
fn describe(severity: Option<Severity>, check: &str, message: &str) -> String {
    let label = severity.map_or("Cleared", Severity::label);
    format!("{label}: [{check}] {message}")
}
