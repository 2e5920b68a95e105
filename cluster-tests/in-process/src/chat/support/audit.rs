//! Follows the audit log.

use serde_json::Value;

use crate::harness::{Api, Checked, Json, TestNode};

pub(crate) struct Audit {
    api: Api,
    last_id: Option<u64>,
}

impl Audit {
    /// Starts at the current end of the log.
    pub(crate) fn follow(node: &TestNode) -> Self {
        let mut audit = Self {
            api: node.openfire(),
            last_id: None,
        };
        audit.read();
        audit
    }

    /// The entries since the last call, oldest first.
    pub(crate) fn read(&mut self) -> Value {
        let id = |entry: &Value| entry["logId"].as_u64().unwrap();
        let mut entries = self.api.get("/logs/security?limit=1000").ok()["logs"]
            .items()
            .to_vec();
        entries.retain(|entry| Some(id(entry)) > self.last_id);
        entries.sort_by_key(id);
        self.last_id = entries.last().map(id).or(self.last_id);
        entries.into()
    }

    pub(crate) fn summaries(&mut self) -> Value {
        self.read().each("summary")
    }
}
