//! The answers of an explanation, as the API shows them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a user can do, and why.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UserExplanation {
    pub username: String,
    /// Whether the user can log in with the right password.
    pub login: Decision,
    /// The failed logins with this name in the throttle's current window, on all nodes that have answered.
    pub failed_logins: u32,
    /// Whether the user can join `room`; null if that was not asked.
    pub room: Option<Decision>,
    /// Whether the user can reach `to`; null if that was not asked.
    pub contact: Option<Decision>,
    /// False unless the caller has `privacy:read`. A blocklist can then deny what is reported as allowed.
    pub blocklists_consulted: bool,
}

/// Whether something is allowed, and what decides that.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct Decision {
    pub allowed: bool,
    pub cause: Cause,
    /// The user's effective affiliation with the room; null if there is none.
    pub affiliation: Option<String>,
    /// The group through which the user has that affiliation; null if it is not a group's.
    pub group: Option<String>,
    /// The `id` of the communication rule that decides; null if none does.
    pub rule: Option<u64>,
    /// An explanation for an administrator.
    pub reason: String,
}

/// What decides. `default` means that nothing stands in the way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub enum Cause {
    Default,
    Lock,
    Throttle,
    SessionLimit,
    Affiliation,
    Ban,
    MembersOnly,
    Room,
    Rule,
    Routing,
    Blocklist,
}

impl Decision {
    pub(super) fn allow(cause: Cause, reason: impl Into<String>) -> Self {
        Self {
            allowed: true,
            cause,
            affiliation: None,
            group: None,
            rule: None,
            reason: reason.into(),
        }
    }

    pub(super) fn deny(cause: Cause, reason: impl Into<String>) -> Self {
        Self {
            allowed: false,
            ..Self::allow(cause, reason)
        }
    }

    pub(super) fn add_note(&mut self, note: &str) {
        self.reason = format!("{} {note}", self.reason);
    }
}
