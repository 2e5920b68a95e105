//! Ends an entry with one check of the occupants whom it may have denied their rooms.

use super::Transaction;
use crate::communication_rules::{AffectedOccupants, OccupantCheck};
use crate::{CollectionId, Effect, State, Step};

impl Transaction {
    pub(super) fn note_affected_occupants(&mut self, effect: &Effect) {
        let Some(new) = AffectedOccupants::by(&self.cx, effect) else {
            return;
        };

        self.affected_occupants = Some(match self.affected_occupants.take() {
            Some(old) => old.union(new),
            None => new,
        });
    }

    /// Passes the final rules and groups to the rooms.
    pub(super) fn check_occupants(&mut self, state: &State) -> Option<Step> {
        // A later command of an atomic change or line of a job can give the access back.
        if self.defers_reconciliation || self.batch.is_some() {
            return None;
        }

        let check = OccupantCheck::new(state, self.affected_occupants.take()?)?;
        let effect = Effect::OccupantCheckDue(Box::new(check));
        Some(Step::follow(CollectionId::Rooms, effect))
    }
}
