//! Migrates the properties that older formats stored, when the cluster raises its format.

use super::{CLUSTER_KEY, GUESTS_ENABLED, OIDC, Properties};
use crate::FormatRules;

impl Properties {
    pub(super) fn migrate(&mut self, from: FormatRules, to: FormatRules) {
        let introduces = |rule: fn(FormatRules) -> bool| rule(to) && !rule(from);
        if introduces(FormatRules::normalizes_welcome_switch) {
            self.normalize_welcome();
        }
        // Until now, any caller who could change properties could have stored these.
        if introduces(FormatRules::has_single_sign_on) {
            for key in self.subtree(OIDC) {
                self.stored.remove(&key);
            }
        }
        // Until now it had no effect.
        if introduces(FormatRules::has_guests) {
            self.stored.remove(GUESTS_ENABLED);
        }
        if let Some(stored) = self.stored.remove(CLUSTER_KEY) {
            self.adopt_cluster_key(CLUSTER_KEY, &stored.value);
        }
    }
}
