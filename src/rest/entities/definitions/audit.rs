//! Entities of the security audit log.

use crate::entities::codec::describe::{entity, list};

entity! {
    /// An entry of the audit log.
    pub struct AuditEntry("log") {
        /// Details of the action.
        details: Option<String> => element("details"),
        /// The ID of the entry. IDs increase monotonically.
        log_id: i64 => element("logId"),
        /// The node that handled the action.
        node: Option<String> => element("node"),
        /// A summary of the action.
        summary: Option<String> => element("summary"),
        /// The time of the action, in seconds since the epoch.
        timestamp: i64 => element("timestamp").unix_seconds(),
        /// Who performed the action.
        username: Option<String> => element("username"),
    }
    json { log_id, username, timestamp, summary, node, details }
}

list! {
    /// Entries of the audit log, newest first.
    pub struct AuditLog("logs") {
        /// The entries.
        logs: Vec<AuditEntry> => bare("logs", "log")
    } of AuditEntry
}
