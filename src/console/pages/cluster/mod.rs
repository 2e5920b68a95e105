//! The Cluster section.
//!
//! ```text
//! nodes, node             the cluster page, and one node
//! health                  the result of the health checks, and the next node to restart
//! history                 charts of the last 30 days
//! backup                  downloads of backups and exports
//! jobs                    bulk jobs
//! import, import_report   migration from Openfire
//! ```

pub(crate) mod backup;
pub(crate) mod health;
pub(crate) mod history;
pub(crate) mod import;
pub(crate) mod import_report;
pub(crate) mod jobs;
pub(crate) mod node;
pub(crate) mod nodes;
