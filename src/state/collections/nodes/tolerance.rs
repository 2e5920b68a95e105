//! How many failures a cluster's voters tolerate, and how many they are expected to.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// Ordered by worth: surviving the loss of any zone ranks above the number of node failures.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Tolerance {
    pub any_zone: bool,
    pub failures: u8,
}

/// The best tolerance that a cluster has had, since an operator last accepted a lower one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedTolerance {
    /// A restored or recovered cluster has another id, and starts again.
    pub cluster: Uuid,
    pub tolerance: Tolerance,
}

impl std::fmt::Display for Tolerance {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.failures {
            0 => f.write_str("no failures")?,
            1 => f.write_str("1 failure")?,
            failures => write!(f, "{failures} failures")?,
        }
        match self.any_zone {
            true => f.write_str(" or the loss of any zone"),
            false => Ok(()),
        }
    }
}
