//! Coalesces concurrent queries.
//!
//! All callers that arrive while a query is in flight share the next one. A task sends the queries,
//! so a caller is woken only once, and one that is cancelled or no longer polled delays no other.

use std::future::Future;
use std::sync::Arc;

use hearth_base::sync::{Mutex, MutexGuard};
use tokio::sync::oneshot;

use crate::scheduling::{MIN_BATCH_SIZE, Scheduler};

/// Gives each caller the result of a query that was sent after its call. Clones share the queries.
#[derive(Clone)]
pub(crate) struct CoalescedQuery<T> {
    /// The callers of the next query; `None` while no task runs. The listeners' limits and the
    /// timeout of a query bound their number.
    waiting: Arc<Mutex<Option<Callers<T>>>>,
}

type Callers<T> = Vec<oneshot::Sender<T>>;

impl<T> Default for CoalescedQuery<T> {
    fn default() -> Self {
        Self {
            waiting: Arc::default(),
        }
    }
}

impl<T: Clone + Send + 'static> CoalescedQuery<T> {
    /// Joins the next query. All callers must pass an equivalent `query`, since only one of them is
    /// used. `None` if the scheduler shuts down during the query.
    pub(crate) fn join<S, Q, F>(
        &self,
        scheduler: &S,
        query: Q,
    ) -> impl Future<Output = Option<T>> + Send + use<S, Q, F, T>
    where
        S: Scheduler,
        Q: Fn(S) -> F + Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let (caller, result) = oneshot::channel();
        if self.enqueue(caller) {
            scheduler.spawn(self.clone().run(scheduler.clone(), query));
        }
        async { result.await.ok() }
    }

    fn waiting(&self) -> MutexGuard<'_, Option<Callers<T>>> {
        self.waiting.lock()
    }

    /// Returns whether a task has to be started.
    fn enqueue(&self, caller: oneshot::Sender<T>) -> bool {
        let mut waiting = self.waiting();
        let was_idle = waiting.is_none();
        waiting.get_or_insert_default().push(caller);
        was_idle
    }

    /// The callers of the next query. If there are none, the task must end.
    fn dequeue(&self) -> Option<Callers<T>> {
        let mut waiting = self.waiting();
        let callers = waiting.take().filter(|callers| !callers.is_empty())?;
        *waiting = Some(Vec::with_capacity(callers.len()));
        Some(callers)
    }

    async fn run<S: Scheduler, F: Future<Output = T>>(self, scheduler: S, query: impl Fn(S) -> F) {
        while let Some(callers) = self.dequeue() {
            let result = query(scheduler.clone()).await;
            let is_busy = callers.len() >= MIN_BATCH_SIZE;
            for caller in callers {
                let _ = caller.send(result.clone()); // the caller may have given up
            }
            if is_busy {
                scheduler.yield_while_busy().await;
            }
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use futures_util::future::join_all;
    use tokio::runtime::Handle;
    use tokio::sync::Semaphore;
    use tokio::task::yield_now;

    use super::*;

    /// Each query returns its number once the test permits a response.
    struct Fixture {
        queries: CoalescedQuery<u64>,
        sent: Arc<AtomicU64>,
        responses: Arc<Semaphore>,
    }

    impl Fixture {
        fn new() -> Self {
            Self {
                queries: CoalescedQuery::default(),
                sent: Arc::default(),
                responses: Arc::new(Semaphore::new(0)),
            }
        }

        fn join(&self) -> impl Future<Output = Option<u64>> + use<> {
            let (sent, responses) = (Arc::clone(&self.sent), Arc::clone(&self.responses));
            self.queries.join(&Handle::current(), move |_| {
                let (number, responses) = (sent.fetch_add(1, Ordering::Relaxed), responses.clone());
                async move {
                    responses.acquire().await.unwrap().forget();
                    number
                }
            })
        }
    }

    #[tokio::test]
    async fn callers_during_a_query_share_the_next_one() {
        let fixture = Fixture::new();
        let first = fixture.join();
        yield_now().await;
        let later: Vec<_> = (0..10).map(|_| fixture.join()).collect();
        yield_now().await;
        assert_eq!(fixture.sent.load(Ordering::Relaxed), 1, "one at a time");
        fixture.responses.add_permits(3);
        assert_eq!(first.await, Some(0));
        assert_eq!(join_all(later).await, [Some(1); 10]);
        assert_eq!(fixture.join().await, Some(2), "no result is reused");
    }

    #[tokio::test]
    async fn a_cancelled_or_stalled_caller_delays_no_other() {
        let fixture = Fixture::new();
        drop(fixture.join());
        yield_now().await;
        let _never_polled = fixture.join();
        let last = fixture.join();
        fixture.responses.add_permits(2);
        assert_eq!(last.await, Some(1));
    }
}
