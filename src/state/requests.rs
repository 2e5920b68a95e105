//! Request deduplication: outcomes by request id, so that a retry gets the original outcome and is
//! not executed again.
//!
//! Ids that the cluster generates cover proposals that were sent twice; ids from clients cover
//! their own retries (`Idempotency-Key`). The newest of each kind are kept.

use std::sync::Arc;

use hearth_base::formats::Since;
use imbl::{OrdMap, Vector};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::apply::quotes;
use super::encoding::{self, DecodeError};
use super::{FormatRules, LogEntry, Outcome, Records, Refusal, Reply, RequestId};

/// How many outcomes are kept for ids from the cluster.
pub(crate) const MAX_INTERNAL_OUTCOMES: usize = 16_384;
/// How many outcomes are kept for ids from clients.
pub(crate) const MAX_KEYED_OUTCOMES: usize = 100_000;

/// An outcome with more bytes of refusals is large. A single shortened refusal is not.
const MAX_SMALL_OUTCOME_BYTES: usize = 320;
/// The total size of the large outcomes that are kept.
const MAX_LARGE_OUTCOMES_BYTES: usize = 16 << 20;

/// See [`super::Proposal::fingerprint`].
pub type Fingerprint = Option<[u8; 16]>;

#[derive(Serialize, Deserialize)]
enum Record {
    /// The newest evicted log index, for each kind of id.
    Evicted(u64, u64),
    Outcome {
        index: u64,
        id: RequestId,
        fingerprint: Fingerprint,
        outcome: Outcome,
    },
    #[serde(serialize_with = "Since::<6>::variant")]
    IdOffset(u64),
}

/// An outcome in memory. Bulk commands have one result per item, and most items succeed, so only
/// refusals are kept. It must be small, since each new state version copies a few dozen of them.
#[derive(Clone, Debug)]
enum CompactOutcome {
    Done,
    One(Arc<Outcome>),
    Each {
        items: usize,
        refused: Arc<[(usize, Refusal)]>,
    },
}

impl From<Outcome> for CompactOutcome {
    fn from(outcome: Outcome) -> Self {
        match outcome {
            Ok(Reply::Each(each)) => Self::Each {
                items: each.len(),
                refused: each
                    .into_iter()
                    .enumerate()
                    .filter_map(|(item, refusal)| Some((item, refusal?)))
                    .collect(),
            },
            Ok(Reply::Done) => Self::Done,
            one => Self::One(Arc::new(one)),
        }
    }
}

impl CompactOutcome {
    fn outcome(&self) -> Outcome {
        match self {
            Self::Done => Ok(Reply::Done),
            Self::One(outcome) => Outcome::clone(outcome),
            Self::Each { items, refused } => {
                let mut each = vec![None; *items];
                for (item, refusal) in refused.iter() {
                    each[*item] = Some(refusal.clone());
                }
                Ok(Reply::Each(each))
            }
        }
    }
}

/// Ids of one kind, oldest first, each with the log index of its entry.
#[derive(Clone, Debug, Default)]
struct IdWindow {
    kept: Vector<(u64, RequestId)>,
    /// Log index of the newest evicted id.
    evicted: u64,
}

#[derive(Clone, Debug, Default)]
pub struct Requests {
    outcomes: OrdMap<RequestId, (Fingerprint, CompactOutcome)>,
    /// From the cluster.
    own: IdWindow,
    /// From clients.
    keyed: IdWindow,
    /// The ids and sizes of the large outcomes, by log index. Derived from the above.
    large: OrdMap<u64, (RequestId, usize)>,
    large_bytes: usize,
    /// See [`Context::new_id`](crate::Context::new_id). It is here because every entry needs it before its first step.
    pub(crate) id_offset: u64,
}

impl Requests {
    /// The outcome of an earlier request with this id, or [`Refusal::RequestMismatch`] if that was
    /// a different request.
    pub fn recall(&self, id: RequestId, fingerprint: Fingerprint) -> Option<Outcome> {
        let (known, outcome) = match fingerprint {
            Some(_) => self.keyed_outcome(id)?,
            None => self.outcomes.get(&id)?,
        };
        Some(if *known == fingerprint {
            outcome.outcome()
        } else {
            Err(Refusal::RequestMismatch)
        })
    }

    /// Whether a request with this id is known to have succeeded, whatever its fingerprint.
    pub fn has_succeeded(&self, id: RequestId) -> bool {
        let known = self.keyed_outcome(id);
        known.is_some_and(|(_, outcome)| outcome.outcome().is_ok())
    }

    fn keyed_outcome(&self, id: RequestId) -> Option<&(Fingerprint, CompactOutcome)> {
        let outcome = self.outcomes.get(&id);
        outcome.or_else(|| self.outcomes.get(&hashed(id)))
    }

    /// Before format 8, API keys and login tokens are derived from the cluster key and the id of their request. So
    /// later backups must not have those ids. Their hashes still identify a retry.
    pub(crate) fn migrate(&mut self, from: FormatRules, to: FormatRules) {
        if from.has_external_key() || !to.has_external_key() {
            return;
        }

        for (index, id) in self.keyed.kept.iter_mut() {
            let outcome = self.outcomes.remove(id);
            *id = hashed(*id);

            self.outcomes.extend(outcome.map(|outcome| (*id, outcome)));
            if let Some((large, _)) = self.large.get_mut(index) {
                *large = *id;
            }
        }
    }

    /// The outcome of an entry that must not be executed: it is a retry, or so late that it may be
    /// one.
    pub(crate) fn deduplicate(&self, entry: &LogEntry) -> Option<Outcome> {
        let proposal = &entry.proposal;
        let ids = match proposal.fingerprint {
            Some(_) => &self.keyed,
            None => &self.own,
        };
        let is_late = entry.proposed_after < ids.evicted;
        self.recall(proposal.id?, proposal.fingerprint)
            .or_else(|| is_late.then_some(Err(Refusal::TooLate)))
    }

    /// Remembers the outcome of the entry at `index`.
    pub(crate) fn remember(
        &mut self,
        index: u64,
        id: RequestId,
        fingerprint: Fingerprint,
        mut outcome: Outcome,
    ) {
        let (ids, max) = match fingerprint {
            Some(_) => (&mut self.keyed, MAX_KEYED_OUTCOMES),
            None => (&mut self.own, MAX_INTERNAL_OUTCOMES),
        };

        ids.kept.push_back((index, id));
        if ids.kept.len() > max
            && let Some((index, oldest)) = ids.kept.pop_front()
        {
            ids.evicted = index;
            self.outcomes.remove(&oldest);
            self.large_bytes -= self.large.remove(&index).map_or(0, |(_, bytes)| bytes);
        }

        let bytes = quotes::size(&mut outcome);
        if bytes > MAX_SMALL_OUTCOME_BYTES {
            self.large.insert(index, (id, bytes));
            self.large_bytes += bytes;
        }
        self.outcomes.insert(id, (fingerprint, outcome.into()));
    }

    /// Forgets the oldest large outcomes beyond their limit. Their ids are kept, so a retry is refused and not
    /// executed again. The newest one stays, because its proposer is about to read it.
    pub(crate) fn forget_large_outcomes(&mut self) {
        while self.large_bytes > MAX_LARGE_OUTCOMES_BYTES
            && self.large.len() > 1
            && let Some(&(index, (id, bytes))) = self.large.get_min()
        {
            self.large.remove(&index);
            self.large_bytes -= bytes;
            if let Some((_, outcome)) = self.outcomes.get_mut(&id) {
                *outcome = Err(Refusal::TooLate).into();
            }
        }
    }

    /// All outcomes, oldest first.
    pub fn records(&self) -> Records<'_> {
        let outcome = |(index, id): &(u64, RequestId)| {
            let (fingerprint, outcome) = self.outcomes.get(id)?;
            Some(Record::Outcome {
                index: *index,
                id: *id,
                fingerprint: *fingerprint,
                outcome: outcome.outcome(),
            })
        };
        let kept = self.own.kept.iter().chain(&self.keyed.kept);
        let evicted = Record::Evicted(self.own.evicted, self.keyed.evicted);
        let id_offset = (self.id_offset > 0).then_some(Record::IdOffset(self.id_offset));
        let records = std::iter::once(evicted)
            .chain(kept.filter_map(outcome))
            .chain(id_offset);
        Box::new(records.map(|record| encoding::record(&record)))
    }

    /// Adds one record that [`Requests::records`] gave.
    ///
    /// # Errors
    /// The bytes are not such a record.
    pub fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        match encoding::decode(record)? {
            Record::Evicted(own, keyed) => {
                (self.own.evicted, self.keyed.evicted) = (own, keyed);
            }
            Record::Outcome {
                index,
                id,
                fingerprint,
                outcome,
            } => self.remember(index, id, fingerprint, outcome),
            Record::IdOffset(offset) => self.id_offset = offset,
        }
        Ok(())
    }
}

fn hashed(id: RequestId) -> RequestId {
    let digest = Sha256::digest(id.0.as_bytes());
    RequestId(uuid::Uuid::from_bytes(std::array::from_fn(|at| digest[at])))
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    #[test]
    fn a_retry_is_recognised_after_the_upgrade_has_removed_its_id() {
        let id = RequestId(Uuid::from_u128(7));
        let mut requests = Requests::default();
        requests.remember(1, id, Some([1; 16]), Ok(Reply::Done));

        requests.migrate(FormatRules::of(7), FormatRules::of(8));
        assert!(!requests.outcomes.contains_key(&id));
        assert_eq!(requests.keyed.kept, Vector::unit((1, hashed(id))));

        assert!(requests.has_succeeded(id));
        assert_eq!(requests.recall(id, Some([1; 16])), Some(Ok(Reply::Done)));
        let other = requests.recall(id, Some([2; 16]));
        assert_eq!(other, Some(Err(Refusal::RequestMismatch)));
    }

    #[test]
    fn only_the_refusals_of_a_bulk_command_are_kept() {
        let id = RequestId(Uuid::from_u128(1));
        let refusal = |item: usize| (item % 4_000 == 7).then_some(Refusal::TooLate);
        let outcome: Outcome = Ok(Reply::Each((0..10_000).map(refusal).collect()));
        let mut requests = Requests::default();
        requests.remember(1, id, None, outcome.clone());
        assert!(
            matches!(requests.outcomes.get(&id), Some((None, CompactOutcome::Each { refused, .. })) if refused.len() == 3)
        );
        assert_eq!(requests.recall(id, None), Some(outcome));
    }

    #[test]
    fn a_refused_request_has_not_succeeded() {
        let ids = [1, 2, 3].map(|number| RequestId(Uuid::from_u128(number)));
        let mut requests = Requests::default();
        requests.remember(1, ids[0], Some([1; 16]), Ok(Reply::Done));
        requests.remember(2, ids[1], Some([1; 16]), Err(Refusal::Banned));
        assert_eq!(
            ids.map(|id| requests.has_succeeded(id)),
            [true, false, false]
        );
    }

    #[test]
    fn large_outcomes_are_bounded_in_bytes_and_evict_no_small_one() {
        let id = |number: u64| RequestId(uuid::Uuid::from_u128(number.into()));
        let large = || Ok(Reply::Each(vec![Some(Refusal::Blocked); 10_000]));
        let mut requests = Requests::default();
        requests.remember(1, id(1), None, Err(Refusal::Banned));
        for index in 2..30 {
            requests.remember(index, id(index), None, large());
            requests.forget_large_outcomes();
        }
        let recalled = [1, 2, 29].map(|number| requests.recall(id(number), None));
        assert_eq!(
            recalled,
            [
                Some(Err(Refusal::Banned)),
                Some(Err(Refusal::TooLate)),
                Some(large())
            ]
        );
        let mut restored = Requests::default();
        requests
            .records()
            .for_each(|record| assert!(restored.restore(&record).is_ok()));
        assert!(
            requests.large_bytes <= MAX_LARGE_OUTCOMES_BYTES && restored.large == requests.large
        );
    }
}
