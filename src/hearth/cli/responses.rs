//! The fields that commands read from responses whose types the REST crate can only write.
//!
//! Each type has only what its command needs, so it also reads the responses of other releases. Responses that the REST
//! crate can read itself are in [`hearth_rest::bodies`].

use serde::de::{DeserializeOwned, Error, IgnoredAny};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// An item that a command both reads and prints. It is printed as received, with the fields that `T` lacks.
pub(crate) struct Received<T> {
    pub fields: T,
    pub json: Value,
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Received<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Value::deserialize(deserializer)?;
        let fields = T::deserialize(&json).map_err(D::Error::custom)?;
        Ok(Self { fields, json })
    }
}

/// `GET /logs/security`
#[derive(Deserialize)]
pub(crate) struct AuditLog {
    #[serde(default)]
    pub logs: Vec<Received<AuditEntry>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AuditEntry {
    pub log_id: u64,
    /// In seconds since the epoch.
    pub timestamp: i64,
    pub username: Option<String>,
}

/// A batch of the change feed or the message feed.
#[derive(Deserialize)]
pub(crate) struct FeedBatch {
    pub events: Vec<Received<FeedEvent>>,
    pub next: String,
}

#[derive(Deserialize)]
pub(crate) struct FeedEvent {
    /// In the message feed, the message.
    #[serde(default)]
    pub data: Value,
}

/// The 410 of a feed.
#[derive(Deserialize)]
pub(crate) struct FeedGap {
    /// The position to continue from.
    pub now: String,
}

/// `GET /whoami`
#[derive(Deserialize)]
pub(crate) struct CallerIdentity {
    pub domain: String,
}

/// `GET /groups`
#[derive(Deserialize)]
pub(crate) struct Groups {
    #[serde(default)]
    pub groups: Vec<Group>,
}

#[derive(Deserialize)]
pub(crate) struct Group {
    pub name: String,
}

/// `GET /users/{username}/roster`
#[derive(Deserialize)]
pub(crate) struct Roster {
    #[serde(default, rename = "rosterItem")]
    pub contacts: Vec<Received<Contact>>,
}

#[derive(Deserialize)]
pub(crate) struct Contact {
    pub jid: String,
}

/// `POST /chatrooms/bulk`
#[derive(Deserialize)]
pub(crate) struct RoomResults {
    #[serde(default)]
    pub success: Vec<IgnoredAny>,
    #[serde(default)]
    pub failure: Vec<IgnoredAny>,
}

/// The members in `GET /cluster`, as received.
#[derive(Deserialize)]
pub(crate) struct ClusterNodes {
    pub nodes: Vec<Value>,
}

/// The background tasks in `GET /cluster`.
#[derive(Deserialize)]
pub(crate) struct ClusterWorkers {
    pub workers: Vec<Value>,
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_received_item_keeps_the_fields_of_a_newer_release() {
        let contact = json!({ "jid": "mira@example.org", "future": [1] });

        let received = Received::<Contact>::deserialize(&contact).unwrap();

        assert_eq!(received.fields.jid, "mira@example.org");
        assert_eq!(received.json, contact);
    }
}
