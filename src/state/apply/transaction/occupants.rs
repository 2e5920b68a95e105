//! Ends an entry with one check of the occupants whom it may have denied their rooms.

use super::Transaction;
use crate::communication_rules::{AffectedOccupants, OccupantCheck};
use crate::{CollectionId, Effect, Lookup, Step};

/// How far the check has come.
#[derive(Debug)]
pub(super) enum PendingCheck {
    Noted(AffectedOccupants),
    LookedUp(AffectedOccupants),
}

impl Transaction {
    pub(super) fn note_affected_occupants(&mut self, effect: &Effect) {
        let Some(new) = AffectedOccupants::by(&self.cx, effect) else {
            return;
        };

        let affected = match self.occupant_check.take() {
            Some(PendingCheck::Noted(old) | PendingCheck::LookedUp(old)) => old.union(new),
            None => new,
        };
        self.occupant_check = Some(PendingCheck::Noted(affected));
    }

    /// Looks up the rules and the groups, and then passes them to the rooms.
    pub(super) fn check_occupants(&mut self) -> Option<Step> {
        // A later command of an atomic change or line of a job can give the access back.
        if self.defers_reconciliation || self.batch.is_some() {
            return None;
        }

        match self.occupant_check.take()? {
            PendingCheck::Noted(affected) => {
                self.occupant_check = Some(PendingCheck::LookedUp(affected));
                self.lookups = vec![Lookup::CommunicationRules];
                self.resolve_lookups()
            }
            PendingCheck::LookedUp(affected) => {
                let reads = std::mem::take(&mut self.read_set);
                let check = Box::new(OccupantCheck::new(&reads, affected)?);
                Some(Step::follow(
                    CollectionId::Rooms,
                    Effect::OccupantCheckDue(check),
                ))
            }
        }
    }
}
