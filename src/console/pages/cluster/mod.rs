//! The pages for operating the servers.
//!
//! ```text
//! nodes, node             the cluster page, and one node
//! topology                the nodes in their zones, and the links between them
//! capacity                used and limit of a node's memory, disk and connections
//! memory                  what the memory of a node consists of
//! health                  the result of the health checks, and the next node to restart
//! history                 charts of the last 30 days
//! incidents, logs         current and past findings; recent warnings and errors
//! silences                muted notifications
//! certificates            what each node presents, and the cluster certificate
//! backup                  backups and exports
//! jobs                    bulk jobs
//! import, import_report   migration from Openfire
//! ```

pub(crate) mod backup;
mod capacity;
pub(crate) mod certificates;
pub(crate) mod health;
pub(crate) mod history;
pub(crate) mod import;
pub(crate) mod import_report;
pub(crate) mod incidents;
pub(crate) mod jobs;
pub(crate) mod logs;
mod memory;
pub(crate) mod node;
pub(crate) mod nodes;
mod silences;
pub(crate) mod topology;
