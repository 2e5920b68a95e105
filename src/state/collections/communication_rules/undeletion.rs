//! Puts back the rules of an undeleted account, and makes rules match an undeleted group again.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Action, CommunicationRules, Party};
use crate::Output;
use crate::undeletions::{DeletedGroup, Link, Object, Undeletion};

impl CommunicationRules {
    pub(super) fn undelete(&mut self, new: &Undeletion) -> Output {
        if let Object::Group(group) = &new.object {
            self.match_again(group);
        }
        for link in &new.links {
            if let Link::Rule { id, rule, order } = link
                && self.index_of(*id).is_err()
            {
                let index = self.former_index(*id, rule.action, order);
                self.insert(*id, Arc::clone(rule), Some(index));
            }
        }
        Output::default()
    }

    fn match_again(&mut self, group: &DeletedGroup) {
        let rules = Arc::make_mut(&mut self.list).iter_mut();
        for (_, rule) in rules.filter(|(id, _)| group.rules.contains(id)) {
            let rule = Arc::make_mut(rule);
            for party in [&mut rule.from, &mut rule.to] {
                if matches!(party, Party::MissingGroup(name) if *name == group.name) {
                    *party = Party::Group(Arc::clone(&group.name));
                }
            }
        }
    }

    /// A rule returns between its former neighbours. Among newer rules there, a denial comes first.
    fn former_index(&self, id: u64, action: Action, order: &[u64]) -> usize {
        let ranks: BTreeMap<u64, usize> = order.iter().copied().zip(0..).collect();
        let earlier = self
            .list
            .iter()
            .take_while(|(other, _)| ranks.get(other) <= ranks.get(&id));
        let precedes = |other: &u64, theirs| {
            ranks.contains_key(other) || (theirs, action) == (Action::Deny, Action::Allow)
        };
        let ends = (1..)
            .zip(earlier)
            .filter(|(_, (other, rule))| precedes(other, rule.action));
        ends.last().map_or(0, |(end, _)| end)
    }
}
