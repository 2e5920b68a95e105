//! Running the cluster.
//!
//! ```text
//! cluster, backup   cluster administration, health checks and metrics; backups
//! certificates      the cluster's TLS certificate; reloading and expiry of those in use
//! retention         the expiry of old data
//! explain           why a user can or cannot log in, join a room or reach an address
//! ```

pub mod backup;
pub mod certificates;
pub mod cluster;
pub mod explain;
pub mod retention;
