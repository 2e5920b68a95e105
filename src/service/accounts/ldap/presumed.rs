//! Keeps bans and deny rules in force while the stored groups may differ from the directory. See
//! [`PresumedMembers`](hearth_state::groups::PresumedMembers).

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use hearth_base::jid::BareJid;
use hearth_state::communication_rules::{Action, Command as Rules, Party};
use hearth_state::groups::{PresumedGroup, SyncedGroup};
use hearth_state::{Command, State};

use super::groups::MAX_MEMBERS_PER_COMMAND;
use super::sync::SyncRun;
use crate::ServiceError;
use crate::common::backend::Request;

impl SyncRun<'_> {
    /// Whether a ban or a deny rule names this group.
    pub(super) fn is_restricted(&self, name: &str) -> bool {
        let group = PresumedGroup::Named(name.into());
        self.state.communication_rules.restricts(&group) || self.state.rooms.restricts(&group)
    }

    /// Whether this sync has found the user. A first login can create an account after it has read the users.
    fn was_read(&self, user: &BareJid) -> bool {
        let name = user.local_user(self.manager.backend.domain());
        name.is_some_and(|name| self.names.contains(&name))
    }

    /// Whether the user is in the directory, as far as the state knows, and this sync has not found them.
    fn was_missed(&self, state: &State, user: &BareJid) -> bool {
        let name = user.local_user(self.manager.backend.domain());
        let account = name.and_then(|name| state.users.get(&name));
        let entry = account.and_then(|account| account.entry.as_ref());
        entry.is_some_and(|entry| entry.missing_since.is_none()) && !self.was_read(user)
    }

    /// Applies the restrictions of groups to their new members first, because the sync can be held or fail halfway.
    pub(super) async fn presume_joined(&self, changes: &[SyncedGroup]) -> Result<(), ServiceError> {
        let (rules, rooms) = (&self.state.communication_rules, &self.state.rooms);

        for change in changes {
            let group = PresumedGroup::Named(Arc::clone(&change.name));
            let is_denied = rules.restricts(&group);
            let is_banned = rooms.restricts(&group);

            let mut users = change.joined.clone();
            users.retain(|user| {
                (is_denied && !rules.presumed().contains(&group, user))
                    || (is_banned && !rooms.presumed().contains(&group, user))
            });
            self.write_presumed(Rules::AddPresumed, &group, &users)
                .await?;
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
        let all = [presumed, state.rooms.presumed()];
        for group in BTreeSet::from_iter(all.iter().flat_map(|one| one.groups())) {
            let members = BTreeSet::from_iter(all.iter().flat_map(|one| one.of(group)));
            let members = members.into_iter().cloned();
            let users: Vec<BareJid> = match group {
                PresumedGroup::Any if !lacks_group => {
                    members.filter(|user| self.was_read(user)).collect()
                }
                PresumedGroup::Named(name) if synced.contains(name) => members
                    .filter(|user| !self.was_missed(&state, user))
                    .collect(),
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
