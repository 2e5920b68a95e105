//! The changes of accounts that show in the rosters of other users, for the change feed.

use super::Users;
use crate::Effect;

impl Users {
    /// A shared group lists a member only if the account exists, and under its full name.
    pub(super) fn roster_effects(&self) -> Vec<Effect> {
        let mut created = Vec::new();
        let mut renamed = Vec::new();
        for (username, old, new) in self.by_name.changes() {
            match (old, new) {
                (None, Some(_)) => created.push(username.clone()),
                (Some(old), Some(new)) if old.name != new.name => renamed.push(username.clone()),
                _ => {}
            }
        }

        let created = (!created.is_empty()).then(|| Effect::UsersCreated(created.into()));
        let renamed = (!renamed.is_empty()).then(|| Effect::FullNamesChanged(renamed.into()));
        created.into_iter().chain(renamed).collect()
    }
}
