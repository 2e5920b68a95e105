//! Without a quorum nothing declares a node down or elects another leader, so the stored roles go stale.

use super::Overview;
use crate::quorum::{Voter, Voters};

impl Overview {
    /// Without a quorum, counts only the members that answer as up, and none as the leader.
    #[must_use]
    pub fn without_stale_roles(mut self) -> Self {
        if self.shows_quorum() {
            return self;
        }
        self.leader = None;
        for member in self.members.iter_mut().filter(|one| one.report.is_none()) {
            (member.seniority, member.incarnation) = (None, None);
            (member.host, member.joined) = (None, None);
        }
        self.members.sort_by_key(|one| one.seniority.is_none());
        self
    }

    /// Otherwise, a member that does not answer may well be serving.
    pub fn shows_quorum(&self) -> bool {
        let voters = || self.members.iter().filter(|one| one.voter);
        let answering = voters().map(|one| Voter {
            is_working: one.report.is_some(),
            ..Voter::healthy(one.id, None)
        });

        Voters::from_iter(answering).has_quorum_without(&[])
            && voters()
                .flat_map(|one| &one.report)
                .any(|own| own.in_contact != Some(false))
    }
}
