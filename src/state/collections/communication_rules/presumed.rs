//! Applies deny rules to the [presumed members](PresumedMembers) of their groups.

use std::sync::Arc;

use hearth_base::jid::BareJid;

use super::{Action, CommunicationRules, Party};
use crate::groups::{Groups, PresumedGroup, PresumedMembers};

impl Party {
    fn names(&self, group: &PresumedGroup) -> bool {
        use PresumedGroup::{Any, Deleted, DeletedLocal, Named};

        match (self, group) {
            (Self::Group(_) | Self::MissingGroup(_), Any) => true,
            (Self::Group(own), Named(name))
            | (Self::MissingGroup(own), Deleted(name) | DeletedLocal(name)) => own == name,
            _ => false,
        }
    }
}

impl PresumedMembers {
    /// Whether `party` is a group of which the user is a presumed member.
    pub fn includes(&self, groups: &Groups, party: &Party, user: &BareJid) -> bool {
        let has_unknown_groups = || self.contains(&PresumedGroup::Any, user);

        match party {
            _ if self.is_empty() => false,
            Party::Group(name) => {
                let is_from_directory = || groups.get(name).is_some_and(|one| one.entry.is_some());
                self.contains(&PresumedGroup::Named(Arc::clone(name)), user)
                    || (has_unknown_groups() && is_from_directory())
            }
            Party::MissingGroup(name) => {
                let [from_directory, local] = PresumedGroup::deleted(name);
                self.contains(&from_directory, user)
                    || self.contains(&local, user)
                    || (has_unknown_groups() && self.get(&from_directory).is_some())
            }
            _ => false,
        }
    }
}

impl CommunicationRules {
    pub fn presumed(&self) -> &PresumedMembers {
        &self.presumed
    }

    /// Whether a deny rule names this group. A disabled rule counts, because it can be enabled at any time.
    pub fn restricts(&self, group: &PresumedGroup) -> bool {
        let denials = self
            .list
            .iter()
            .filter(|(_, rule)| rule.action == Action::Deny);
        let mut parties = denials.flat_map(|(_, rule)| rule.parties());
        parties.any(|party| party.names(group))
    }

    /// Drops the groups that no deny rule names any longer.
    pub(super) fn prune_presumed(&mut self) {
        let mut presumed = std::mem::take(&mut self.presumed);
        presumed.retain(|group| self.restricts(group));
        self.presumed = presumed;
    }
}
