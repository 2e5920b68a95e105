//! Coalesces concurrent queries.
//!
//! All callers that arrive while a query is in flight share the next one.

use std::future::Future;
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};

type Round<T> = Shared<BoxFuture<'static, T>>;

/// Gives each caller the result of a query that was sent after its call. Clones share the queries.
#[derive(Clone)]
pub(crate) struct CoalescedQuery<T: Clone> {
    state: Arc<Mutex<State<T>>>,
}

struct State<T: Clone> {
    /// The last query that was sent.
    in_flight: Option<Round<T>>,
    /// The query to send once `in_flight` completes.
    next: Option<Round<T>>,
}

impl<T: Clone> Default for CoalescedQuery<T> {
    fn default() -> Self {
        Self {
            state: Arc::new(Mutex::new(State {
                in_flight: None,
                next: None,
            })),
        }
    }
}

impl<T: Clone + Send + Sync + 'static> CoalescedQuery<T> {
    /// Joins the next query, creating it with `query` if there is none yet.
    pub(crate) fn join<A, F>(&self, query: A) -> impl Future<Output = T> + Send + use<A, F, T>
    where
        A: FnOnce() -> F + Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(next) = &state.next {
            return next.clone();
        }
        let (before, rounds) = (state.in_flight.clone(), Arc::downgrade(&self.state));
        let round = async move {
            if let Some(before) = before {
                before.await;
            }
            if let Some(rounds) = rounds.upgrade() {
                let mut state = rounds.lock().unwrap_or_else(PoisonError::into_inner);
                state.in_flight = state.next.take();
            }
            query().await
        };
        let round = round.boxed().shared();
        state.next = Some(round.clone());
        round
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use tokio::sync::Semaphore;

    use super::*;

    #[tokio::test]
    async fn callers_during_a_query_share_the_next_one() {
        let (rounds, sent, responses) = (
            CoalescedQuery::default(),
            Arc::new(AtomicU64::new(0)),
            Arc::new(Semaphore::new(0)),
        );
        let join = || {
            let (sent, responses) = (Arc::clone(&sent), Arc::clone(&responses));
            Box::pin(rounds.join(move || async move {
                let number = sent.fetch_add(1, Ordering::Relaxed);
                responses.acquire().await.unwrap().forget();
                number
            }))
        };
        let mut first = join();
        assert!((&mut first).now_or_never().is_none());
        let (mut second, mut third) = (join(), join());
        assert!((&mut second).now_or_never().is_none() && (&mut third).now_or_never().is_none());
        assert_eq!(sent.load(Ordering::Relaxed), 1, "one query at a time");
        responses.add_permits(1);
        assert_eq!(first.await, 0);
        responses.add_permits(1);
        assert_eq!((second.await, third.await), (1, 1));
        drop(join());
        responses.add_permits(1);
        assert_eq!(
            join().await,
            2,
            "an abandoned query is sent by the next caller"
        );
    }
}
