//! The writer's FIFO queue.
//!
//! Waking the writer thread costs more than queuing a job, and most jobs need not be durable. Such
//! a job therefore does not wake the thread: it waits until a durable job arrives, a short linger
//! time passes, or enough bytes accumulate.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use hearth_base::memory::Charge;
use hearth_base::sync::{Condvar, Mutex, MutexGuard};
use tokio::sync::OwnedSemaphorePermit;

use super::Job;

/// Maximum bytes in one batch, unless a single job is larger.
const BATCH_BYTES: usize = 4 * 1024 * 1024;

/// How long jobs wait for a durable one.
const LINGER: Duration = Duration::from_millis(10);

/// Lingering ends once this many bytes are queued.
const LINGER_BYTES: usize = 256 * 1024;

/// A job with its share of the queue's capacity.
pub(crate) struct QueuedJob {
    pub job: Job,
    pub bytes: usize,
    /// Whether it ends the lingering.
    pub is_urgent: bool,
    pub _permits: OwnedSemaphorePermit,
    pub _charge: Charge,
}

/// What the writer's thread is doing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum ThreadState {
    /// It will check the queue before it waits.
    #[default]
    Running,
    /// It waits for a durable job, up to [`LINGER`].
    Lingering,
    /// It waits for any job.
    Idle,
}

#[derive(Default)]
struct State {
    jobs: VecDeque<QueuedJob>,
    bytes: usize,
    urgent_jobs: usize,
    closed: bool,
    thread: ThreadState,
}

impl State {
    fn is_due(&self) -> bool {
        self.urgent_jobs > 0 || self.bytes >= LINGER_BYTES || self.closed
    }

    /// The next batch: the oldest jobs with up to [`BATCH_BYTES`], or a single larger one.
    fn take(&mut self) -> Vec<QueuedJob> {
        let mut taken = Vec::new();
        let mut left = BATCH_BYTES;
        while let Some(next) = self.jobs.front()
            && (taken.is_empty() || next.bytes <= left)
            && let Some(queued) = self.jobs.pop_front()
        {
            left = left.saturating_sub(queued.bytes);
            self.bytes -= queued.bytes;
            self.urgent_jobs -= usize::from(queued.is_urgent);
            taken.push(queued);
        }
        taken
    }
}

/// The job queue. Its size is bounded by the permits that the jobs hold.
#[derive(Default)]
pub(crate) struct Queue {
    state: Mutex<State>,
    arrived: Condvar,
}

impl Queue {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Adds a job; `false` if the queue is closed.
    pub(crate) fn push(&self, queued: QueuedJob) -> bool {
        let mut state = self.state();
        if state.closed {
            return false;
        }

        state.bytes += queued.bytes;
        state.urgent_jobs += usize::from(queued.is_urgent);
        state.jobs.push_back(queued);

        let wake = match state.thread {
            ThreadState::Running => false,
            ThreadState::Lingering => state.is_due(),
            ThreadState::Idle => true,
        };
        self.unlock(state, wake);
        true
    }

    /// Rejects further jobs. Those already queued can still be taken.
    pub(crate) fn close(&self) {
        let mut state = self.state();
        state.closed = true;
        self.unlock(state, true);
    }

    /// Waits for the next batch. It is empty after `max_idle`
    /// without a job, and `None` once the queue is closed and empty.
    pub(crate) fn take(&self, max_idle: Duration) -> Option<Vec<QueuedJob>> {
        let mut state = self.state();
        let mut linger_until = Instant::now() + LINGER;
        loop {
            if state.is_due() {
                let taken = state.take();
                return (!taken.is_empty()).then_some(taken);
            }

            let left = linger_until.saturating_duration_since(Instant::now());
            if !left.is_zero() {
                state.thread = ThreadState::Lingering;
                state = self.arrived.wait_timeout(state, left).0;
            } else if state.jobs.is_empty() {
                state.thread = ThreadState::Idle;
                let waited;
                (state, waited) = self.arrived.wait_timeout(state, max_idle);
                if waited.timed_out() && state.jobs.is_empty() {
                    state.thread = ThreadState::Running;
                    return Some(Vec::new());
                }
                linger_until = Instant::now() + LINGER;
            } else {
                return Some(state.take());
            }
            state.thread = ThreadState::Running;
        }
    }

    fn unlock(&self, mut state: MutexGuard<'_, State>, wake: bool) {
        if wake {
            // One wakeup is enough: the thread checks all jobs.
            state.thread = ThreadState::Running;
        }
        drop(state);
        if wake {
            self.arrived.notify_one();
        }
    }
}

/// Closes the queue when the last handle to the writer is dropped.
#[derive(Default)]
pub(crate) struct ClosingQueue(pub std::sync::Arc<Queue>);

impl Drop for ClosingQueue {
    fn drop(&mut self) {
        self.0.close();
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::expect_used)]
mod tests {
    use std::sync::Arc;

    use tokio::sync::Semaphore;

    use super::*;
    use crate::engine::{Keyspace, Op};

    fn queued(durable: bool, bytes: usize) -> QueuedJob {
        let ops = vec![Op::Delete {
            space: Keyspace::Log,
            key: 1,
        }];
        let _permits = Arc::new(Semaphore::new(1)).try_acquire_owned().unwrap();
        QueuedJob {
            job: Job {
                ops,
                durable,
                ..Job::default()
            },
            bytes,
            is_urgent: durable,
            _permits,
            _charge: hearth_base::memory::Part::LogQueue.charge(),
        }
    }

    fn woken_by(thread: ThreadState, queued: QueuedJob) -> bool {
        let queue = Queue::default();
        queue.state().thread = thread;
        assert!(queue.push(queued));
        let after = queue.state().thread;
        after != thread
    }

    #[test]
    fn only_a_durable_job_or_many_bytes_end_the_lingering() {
        assert!(!woken_by(ThreadState::Lingering, queued(false, 10)));
        assert!(woken_by(ThreadState::Lingering, queued(true, 10)));
        assert!(woken_by(
            ThreadState::Lingering,
            queued(false, LINGER_BYTES)
        ));
        assert!(woken_by(ThreadState::Idle, queued(false, 10)));
    }

    #[test]
    fn a_batch_keeps_the_order_and_its_bound() {
        let queue = Queue::default();
        let size = |n: usize| BATCH_BYTES / 2 - 1 + n;
        (0..4).for_each(|n| assert!(queue.push(queued(n == 3, size(n)))));
        assert!(queue.push(queued(true, 2 * BATCH_BYTES)));

        let batch = || {
            queue
                .take(Duration::MAX)
                .map(|batch| batch.iter().map(|queued| queued.bytes).collect())
        };
        let sizes: Vec<Vec<usize>> = std::iter::from_fn(batch).take(4).collect();
        assert_eq!(
            sizes,
            [
                vec![size(0), size(1)],
                vec![size(2)],
                vec![size(3)],
                vec![2 * BATCH_BYTES]
            ]
        );
    }

    #[test]
    fn a_closed_queue_hands_out_its_jobs_and_refuses_new_ones() {
        let queue = Queue::default();
        queue.push(queued(false, 10));
        queue.close();
        assert!(!queue.push(queued(true, 10)));
        assert_eq!(queue.take(Duration::MAX).map(|batch| batch.len()), Some(1));
        assert!(queue.take(Duration::MAX).is_none());
    }

    #[test]
    fn a_job_waits_only_a_moment_for_a_durable_one() {
        let queue = Queue::default();
        queue.push(queued(false, 10));
        let begin = Instant::now();
        assert_eq!(queue.take(Duration::MAX).map(|batch| batch.len()), Some(1));
        assert!(begin.elapsed() >= LINGER);
    }
}
