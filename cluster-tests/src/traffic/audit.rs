//! Reads from the audit log which writes took effect, and how often.

use std::collections::HashMap;

use serde_json::Value;

use super::entities::value;
use crate::rest::{Client, retry_while_unavailable};

/// How many entries one request returns.
const PAGE_SIZE: usize = 5000;

/// The text before the value in the entry of a write.
const VALUE_PREFIXES: &[&str] = &["new value = '", "roomname = ", "set name = ", "name = "];

/// All entries of a node, the newest first.
#[derive(Clone, Debug, PartialEq)]
pub struct Audit {
    pub entries: Vec<Value>,
}

impl Audit {
    /// Reads the whole log.
    pub fn read(client: &Client) -> Self {
        let mut entries = Vec::new();
        loop {
            let response = retry_while_unavailable(|| {
                client.get(&format!(
                    "/logs/security?offset={}&limit={PAGE_SIZE}",
                    entries.len()
                ))
            });
            assert_eq!(response.status, 200, "{}", response.text());
            let page = response.value()["logs"]
                .as_array()
                .cloned()
                .unwrap_or_default();
            let last = page.len() < PAGE_SIZE;
            entries.extend(page);
            if last {
                return Self { entries };
            }
        }
    }

    /// How often each value was written to keys with this prefix.
    pub fn written(&self, name: &str) -> HashMap<u64, usize> {
        let mut written = HashMap::new();
        for entry in &self.entries {
            let text = |field: &str| entry[field].as_str().unwrap_or_default();
            if text("summary").contains(&format!(" {name}-")) {
                written_value(text("details"))
                    .into_iter()
                    .for_each(|value| *written.entry(value).or_default() += 1);
            }
        }
        written
    }
}

fn written_value(details: &str) -> Option<u64> {
    let after = VALUE_PREFIXES
        .iter()
        .find_map(|mark| details.split_once(mark).map(|(_, after)| after))?;
    value(after.get(..10)?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_values_written_are_counted() {
        let entry = |summary: &str, details: &str| json!({"summary": summary, "details": details});
        let entries = vec![
            entry(
                "Updated server property a-p1",
                "old value = 'v000000009'\nnew value = 'v000000001'\nvia",
            ),
            entry(
                "created new user a-u1",
                "name = v000000002, email = v000000002@example.org, admin = false\nvia",
            ),
            entry(
                "edited user a-u1",
                "set name = v000000003, email = v000000003@example.org\nvia",
            ),
            entry(
                "updated MUC room a-r1",
                "subject = \nroomdesc = v000000004\nroomname = v000000004\nmaxusers = 0\nvia",
            ),
            entry(
                "updated MUC room a-r1",
                "subject = \nroomdesc = v000000004\nroomname = v000000004\nmaxusers = 0\nvia",
            ),
            entry("Updated server property b-p1", "new value = 'v000000001'"),
            entry("deleted user a-u1", "full jid was a-u1@example.org"),
        ];
        let written = Audit { entries }.written("a");
        assert_eq!(written, HashMap::from([(1, 1), (2, 1), (3, 1), (4, 2)]));
    }
}
