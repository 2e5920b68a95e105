//! Keeps deny rules in force while the stored groups may differ from the directory. See
//! [`PresumedMembers`](hearth_state::communication_rules::PresumedMembers).

use std::collections::HashSet;
use std::sync::Arc;

use hearth_base::jid::BareJid;
use hearth_state::Command;
use hearth_state::communication_rules::{Action, Command as Rules, Party, PresumedGroup};
use hearth_state::groups::SyncedGroup;

use super::groups::MAX_MEMBERS_PER_COMMAND;
use super::sync::SyncRun;
use crate::ServiceError;
use crate::backend::Request;

impl SyncRun<'_> {
    /// Applies deny rules to the new members of their groups first, because the sync can be held or fail halfway.
    pub(super) async fn presume_joined(&self, changes: &[SyncedGroup]) -> Result<(), ServiceError> {
        let rules = &self.state.communication_rules;
        for change in changes {
            let group = PresumedGroup::Named(Arc::clone(&change.name));
            if self.state.rules().presumes_memberships() && rules.restricts(&group) {
                let mut users = change.joined.clone();
                users.retain(|user| !rules.presumed().contains(&group, user));
                self.write_presumed(Rules::AddPresumed, &group, &users)
                    .await?;
            }
        }
        Ok(())
    }

    /// Ends the presumed memberships that are known, now that the members of the `synced` groups are stored.
    pub(super) async fn resolve_presumed(
        &self,
        synced: &HashSet<Arc<str>>,
    ) -> Result<(), ServiceError> {
        let backend = &self.manager.backend;
        let state = backend.local_for(&self.caller);
        let rules = &state.communication_rules;
        let presumed = rules.presumed();
        let is_lost = |party: &Party| match party {
            Party::Group(name) => {
                !synced.contains(name)
                    && state
                        .groups
                        .get(name)
                        .is_some_and(|group| group.entry.is_some())
            }
            Party::MissingGroup(name) => presumed
                .of(&PresumedGroup::Deleted(Arc::clone(name)))
                .next()
                .is_some(),
            _ => false,
        };
        // A new user may belong to the lost group.
        let lacks_group = rules.list().iter().any(|(_, rule)| {
            rule.is_enabled
                && rule.action == Action::Deny
                && rule.parties().into_iter().any(is_lost)
        });
        // A first login can create an account after this sync has read the users.
        let was_read = |user: &&BareJid| {
            user.local_user(backend.domain())
                .is_some_and(|name| self.names.contains(&name))
        };
        for group in Vec::from_iter(presumed.groups()) {
            let users: Vec<BareJid> = match group {
                PresumedGroup::Any if !lacks_group => {
                    presumed.of(group).filter(was_read).cloned().collect()
                }
                PresumedGroup::Named(name) if synced.contains(name) => {
                    presumed.of(group).cloned().collect()
                }
                _ => continue,
            };
            self.write_presumed(Rules::RemovePresumed, group, &users)
                .await?;
        }
        Ok(())
    }

    async fn write_presumed(
        &self,
        command: fn((PresumedGroup, Vec<BareJid>)) -> Rules,
        group: &PresumedGroup,
        users: &[BareJid],
    ) -> Result<(), ServiceError> {
        for users in users.chunks(MAX_MEMBERS_PER_COMMAND) {
            let command = Command::CommunicationRules(command((group.clone(), users.to_vec())));
            self.manager
                .backend
                .execute(Request::privileged(&self.caller, command))
                .await?;
        }
        Ok(())
    }
}
