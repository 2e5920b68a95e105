//! What a sync has changed, skipped and held back.

use schemars::JsonSchema;
use serde::Serialize;

/// The maximum number of skipped entries whose reason is reported.
const SKIP_REASONS_MAX: usize = 100;

/// The result of a directory synchronization.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "DirectorySyncResult")]
pub struct Summary {
    /// How many users the directory has.
    pub people: usize,
    /// How many accounts were created.
    pub came: usize,
    /// How many accounts were updated.
    pub changed: usize,
    /// How many accounts followed a new username.
    pub renamed: usize,
    /// How many accounts were locked because their entry is missing.
    pub left: usize,
    /// How many accounts were deleted because their entry has been missing for too long.
    pub removed: usize,
    /// How many groups the directory has.
    pub groups: usize,
    /// How many groups were changed.
    pub changed_groups: usize,
    /// How many groups followed a new name.
    pub renamed_groups: usize,
    /// Changes that were held back because they affect too many accounts or groups.
    pub held: Vec<String>,
    /// How many entries were skipped.
    pub left_out: usize,
    /// Why the first of them were skipped.
    pub reasons: Vec<String>,
    /// Problems that did not stop the synchronization.
    pub warnings: Vec<String>,
}

impl Summary {
    pub(super) fn record_skipped(&mut self, reason: String) {
        self.left_out += 1;
        if self.reasons.len() < SKIP_REASONS_MAX {
            self.reasons.push(reason);
        }
    }

    /// Records that lockouts or membership removals are held until an operator confirms them.
    pub(super) fn hold(&mut self, known: usize, missing: usize, what: &str) {
        self.held.push(format!(
            "{missing} of {known} {what} are missing from the directory: they are left unchanged until they reappear, or until you confirm the removal with hearth directory sync --confirm"
        ));
    }

    /// Adds what waits for the same confirmation as the last hold.
    pub(super) fn hold_too(&mut self, count: usize, what: &str) {
        if let Some(text) = self.held.last_mut().filter(|_| count > 0) {
            *text = format!("{text}; {what} are held too ({count})");
        }
    }
}
