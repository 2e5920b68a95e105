//! Makes a read-modify-write cycle atomic, with optimistic concurrency.
//!
//! Each attempt carries the entity tag of the item that it has read, and is repeated if another write came first. The
//! writes of one item take turns on each node, so only nodes compete with each other.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::sync::Mutex;
use hearth_state::{Item, Precondition, Refusal, RequestId, State};

use crate::{Backend, Caller, Condition, IdempotencyKey, ServiceError};

/// The request's deadline usually ends the attempts first.
const MAX_ATTEMPTS: usize = 1000;
/// The longest pause that lets other nodes go first.
const MAX_PAUSE: Duration = Duration::from_millis(200);

/// The lock of each item that is being written. It guards the duration of the item's last write.
#[derive(Default)]
struct Queues(Mutex<BTreeMap<Item, Arc<tokio::sync::Mutex<Duration>>>>);

/// A place in an item's queue. The last one to leave removes the queue.
struct Ticket<'q> {
    queues: &'q Queues,
    item: &'q Item,
    lock: Arc<tokio::sync::Mutex<Duration>>,
}

impl Queues {
    fn join<'q>(&'q self, item: &'q Item) -> Ticket<'q> {
        let lock = Arc::clone(self.0.lock().entry(item.clone()).or_default());
        Ticket {
            queues: self,
            item,
            lock,
        }
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        let mut queues = self.queues.0.lock();

        // The count has to fall while the map is locked, or two tickets could each leave the removal to the other.
        drop(std::mem::take(&mut self.lock));
        if queues
            .get(self.item)
            .is_some_and(|lock| Arc::strong_count(lock) == 1)
        {
            queues.remove(self.item);
        }
    }
}

/// Repeats the writes that conflict. A node has one, so that all its writes of an item share a queue.
pub(crate) struct Retrier {
    backend: Arc<Backend>,
    queues: Queues,
}

impl Retrier {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            queues: Queues::default(),
        })
    }

    /// Calls `attempt` with the current state until it has not conflicted with another write to `item`. It must execute
    /// one command, for the caller that it is given.
    pub(crate) async fn until_no_conflict(
        &self,
        caller: &Caller,
        item: Item,
        attempt: impl AsyncFn(&Caller, &State) -> Result<(), ServiceError>,
    ) -> Result<(), ServiceError> {
        let required = caller.condition.as_deref().map(Condition::propose);

        // Nobody else writes to the state of a dry run.
        if caller.is_dry_run() {
            let state = self.backend.local_for(caller);
            return match required.is_none_or(|required| required.holds_in(&state)) {
                true => attempt(&self.attempting(caller, 0, &item, &state), &state).await,
                false => Err(Refusal::PreconditionFailed.into()),
            };
        }

        // The leader learns of each commit first. With a full queue and no pause, it would starve the other nodes.
        let ticket = self.queues.join(&item);
        let mut last_write = ticket.lock.lock().await;
        pause(*last_write * 2).await;

        let mut state = self.backend.read_for(caller).await?;
        if caller
            .idempotency_key
            .is_some_and(|key| has_succeeded(&state, key))
        {
            return Ok(());
        }

        for number in 0..MAX_ATTEMPTS {
            if required
                .as_ref()
                .is_some_and(|required| !required.holds_in(&state))
            {
                return Err(Refusal::PreconditionFailed.into());
            }

            let started = Instant::now();
            let outcome = attempt(&self.attempting(caller, number, &item, &state), &state).await;
            *last_write = started.elapsed();
            if outcome != Err(Refusal::PreconditionFailed.into()) {
                return outcome;
            }

            // This node has applied the refused entry, so its own state is recent enough.
            pause(*last_write / 2).await;
            state = self.backend.local_for(caller);
        }

        Err(ServiceError::Temporary(
            "the item is being changed continuously; try again".into(),
        ))
    }

    /// The caller of one attempt, on the condition that the item is as in `state`.
    fn attempting(&self, caller: &Caller, number: usize, item: &Item, state: &State) -> Caller {
        let key = self.backend.tag_key();
        let tag = state.tag(&key, item);
        let precondition = Precondition::unchanged(key, item.clone(), tag);

        Caller {
            condition: Some(Arc::new(Condition::new(precondition))),
            idempotency_key: caller.idempotency_key.map(|key| attempt_key(key, number)),
            ..caller.clone()
        }
    }
}

/// A refusal is remembered under its key, so each attempt needs its own.
fn attempt_key(key: IdempotencyKey, number: usize) -> IdempotencyKey {
    match number {
        0 => key,
        number => key.nth(number),
    }
}

/// Whether an attempt of an earlier request with this key has succeeded.
fn has_succeeded(state: &State, key: IdempotencyKey) -> bool {
    let keys = (0..MAX_ATTEMPTS).map(|number| attempt_key(key, number));
    let mut outcomes = keys.map_while(|key| {
        state
            .requests
            .recall(RequestId(key.id), Some(key.fingerprint))
    });
    outcomes.any(|outcome| outcome.is_ok())
}

/// Waits for a random time of up to `longest`, so that competing nodes fall out of step.
async fn pause(longest: Duration) {
    if !longest.is_zero() {
        tokio::time::sleep(longest.min(MAX_PAUSE).mul_f64(rand::random())).await;
    }
}
