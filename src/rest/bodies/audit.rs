//! JSON bodies of `/hearth/v1/audit`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The result of verifying the hash chain of the audit log.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct AuditVerification {
    /// Whether the chain is unbroken.
    pub intact: bool,
    /// The number of verified entries, if the chain is intact.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entries: Option<u64>,
    /// The entry at which verification failed, and why.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}
