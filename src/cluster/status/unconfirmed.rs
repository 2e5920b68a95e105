//! Without a quorum nothing declares a node down or elects another leader, so the stored roles go stale.

use super::{MemberStatus, Overview};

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

    fn shows_quorum(&self) -> bool {
        let voters: Vec<&MemberStatus> = self.members.iter().filter(|one| one.voter).collect();
        let reports = || voters.iter().flat_map(|one| &one.report);
        reports().count() > voters.len() / 2 && reports().any(|own| own.in_contact != Some(false))
    }
}
