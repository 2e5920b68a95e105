//! Keeps ids unique when a restore or a recovery has rewound the history.
//!
//! Clients may have stored ids from the lost part, and nobody knows how many that part has issued. So numeric ids
//! continue from a number that is derived from the time, which no earlier history can have reached.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::Context;

/// More ids than a cluster can issue in a millisecond.
const IDS_PER_MILLISECOND: u64 = 100;
/// The least distance between the first ids of two rewinds, in case the clock is wrong.
const MIN_ID_DISTANCE: u64 = 1 << 32;
/// Leaves ids below 2^53, the largest integer that all JSON parsers read exactly.
const MAX_FIRST_ID: u64 = 1 << 52;

/// The start of a history that continues the data of another cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rewind {
    /// The id of the new cluster.
    pub cluster: Uuid,
    /// No numeric id that is issued from now on is lower.
    pub first_id: u64,
}

impl Rewind {
    pub(super) fn new(cx: &Context, cluster: Uuid) -> Self {
        let millis = u64::try_from(cx.at.millis()).unwrap_or(0);
        let by_time = millis.saturating_mul(IDS_PER_MILLISECOND).min(MAX_FIRST_ID);

        Self {
            cluster,
            first_id: by_time.max(cx.new_id().saturating_add(MIN_ID_DISTANCE)),
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::nodes::Command;
    use crate::testing::{World, arbitrary};
    use crate::{Proposal, Refusal, Reply};

    /// Applies the proposals, and returns the numbers that clients are given for what they have created.
    fn issued_ids(world: &mut World, proposals: Vec<Proposal>) -> Vec<u64> {
        let mut ids = Vec::new();
        for proposal in proposals {
            // Sessions and connections end with the cluster, and their numbers stay inside it.
            let is_internal = matches!(
                proposal.command,
                crate::Command::Sessions(_)
                    | crate::Command::Components(_)
                    | crate::Command::Nodes(Command::Up { .. })
            );
            let applied = world.state.apply(world.state.index + 1, proposal.into());

            if let (Ok(Reply::Number(id)), false) = (applied.outcome, is_internal) {
                ids.push(id);
            }
            let audited = applied
                .table
                .iter()
                .filter(|put| put.table == crate::Table::Audit);
            ids.extend(audited.map(|put| put.key));
        }
        ids
    }

    proptest! {
        #![proptest_config(arbitrary::config(64))]

        #[test]
        fn no_id_of_a_lost_history_is_issued_again(mut lost in arbitrary::proposals(60)) {
            // A history begins with its rewind, and has no further one.
            lost.retain(|proposal| !matches!(proposal.command, crate::Command::Nodes(Command::RecordRewind(_))));

            let mut world = World::with_users(&["ann", "bob"]);
            let mut restored = World { state: world.state.clone() };
            let highest_lost = issued_ids(&mut world, lost.clone()).into_iter().max();

            restored.apply(Command::RecordRewind(Uuid::from_u128(7))).outcome.unwrap();
            let ids = issued_ids(&mut restored, lost);
            prop_assert!(ids.iter().all(|id| Some(*id) > highest_lost), "{ids:?}");
        }
    }

    #[test]
    fn a_rewind_is_recorded_once_and_survives_a_snapshot() {
        let mut world = World::default();
        let rewind = Command::RecordRewind(Uuid::from_u128(7));
        world.apply(rewind.clone()).outcome.unwrap();
        world.audited("after");
        assert_eq!(
            world.apply(rewind).outcome,
            Err(Refusal::PreconditionFailed)
        );

        let mut copy = crate::State::default();
        for (collection, record) in world.state.records() {
            copy.restore(collection, &record).unwrap();
        }
        assert_eq!(copy.checksum(), world.state.checksum());
        assert_eq!(
            (copy.audit.count(), copy.messages.epoch_of(1)),
            (1, Some(Uuid::from_u128(7)))
        );
        assert_eq!(copy.requests.id_offset, world.state.requests.id_offset);
    }
}
