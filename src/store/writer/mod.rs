//! The single thread that writes to the log engine, with group commit.
//!
//! Everything that goes to disk is a [`Job`] in one bounded FIFO queue. The thread writes all
//! waiting jobs as one atomic batch, syncs once, and completes them in order. The next batch
//! accumulates during the sync.
//!
//! A job that need not be durable lingers briefly for one that must. Most proposals produce three
//! jobs (the entry, the commit index, the table writes), and a batch for each would cost more than
//! the sync.
//!
//! The first error is final, because after a failed sync the disk's content is unknown. All later
//! jobs fail with it.

mod delay;
mod queue;

use std::io;
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use hearth_base::memory::Part;
use hearth_base::panics::failpoint;
use hearth_base::telemetry::metrics::{Bound, FLUSH_JOBS, FLUSH_TIME};
use tokio::sync::{Mutex, Semaphore, oneshot};

use self::delay::FlushDelay;
use self::queue::{ClosingQueue, Queue, QueuedJob};
use super::engine::{Batch, LogEngine, Op};

/// The queue's capacity in jobs.
const QUEUE_JOBS: u32 = 4096;

/// The queue's capacity in bytes.
const QUEUE_BYTES: u32 = 64 * 1024 * 1024;

/// An idle writer probes the disk this often.
const PROBE_INTERVAL: Duration = Duration::from_secs(3);

/// Runs on the writer's thread and must not block.
pub type Hook = Box<dyn FnOnce() + Send>;

/// Runs on the writer's thread with the result of the job, and must not block.
pub type Callback = Box<dyn FnOnce(io::Result<()>) + Send>;

/// Operations to write, with completion callbacks.
#[derive(Default)]
pub struct Job {
    /// Written atomically, in one batch.
    pub ops: Vec<Op>,
    /// Whether the job completes only after a sync.
    pub durable: bool,
    /// Called when readers of the engine see the changes. Not called after an error.
    pub written: Option<Hook>,
    /// Called when the job completes, in queue order.
    pub done: Option<Callback>,
}

/// When a queued job is written.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Urgency {
    Immediate,
    /// Together with the next immediate job, or after a short wait for one.
    Lingering,
}

/// A handle to the writer thread. Clones share it.
#[derive(Clone)]
pub struct Writer {
    queue: Arc<ClosingQueue>,
    /// The queue's remaining capacity in bytes.
    capacity: Arc<Semaphore>,
    failure: Arc<OnceLock<Failure>>,
    delay: Arc<FlushDelay>,
    thread: Arc<Mutex<Option<JoinHandle<()>>>>,
}

/// The first error, which every later job gets a copy of.
#[derive(Clone, Debug)]
struct Failure {
    kind: io::ErrorKind,
    text: String,
}

impl Failure {
    fn error(&self) -> io::Error {
        io::Error::new(self.kind, self.text.clone())
    }
}

impl Writer {
    /// Starts the thread, which then owns the engine.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start(engine: impl LogEngine) -> io::Result<Self> {
        let queue = Arc::new(ClosingQueue::default());
        let failure = Arc::new(OnceLock::new());
        let delay = Arc::new(FlushDelay::default());

        let thread = WriterThread {
            delay: Arc::clone(&delay),
            engine,
            queue: Arc::clone(&queue.0),
            failure: Arc::clone(&failure),
            is_dirty: false,
        };
        let handle = std::thread::Builder::new()
            .name("raft-log".to_owned())
            .spawn(move || thread.run())?;
        let thread = Arc::new(Mutex::new(Some(handle)));

        Ok(Self {
            queue,
            capacity: Arc::new(Semaphore::new(QUEUE_BYTES as usize)),
            failure,
            delay,
            thread,
        })
    }

    /// Queues a job; waits while the queue is full. After an error the job's callbacks are never
    /// called.
    ///
    /// # Errors
    /// The writer has failed or is stopped.
    pub async fn submit(&self, job: Job) -> io::Result<()> {
        let urgency = match job.durable {
            true => Urgency::Immediate,
            false => Urgency::Lingering,
        };
        self.enqueue(job, urgency).await
    }

    async fn enqueue(&self, job: Job, urgency: Urgency) -> io::Result<()> {
        let bytes: usize = job.ops.iter().map(Op::size).sum();
        let charge = Part::LogQueue.charge();
        charge.set(bytes);

        // Charging a minimum per job bounds the number of jobs.
        let permits = u32::try_from(bytes)
            .unwrap_or(QUEUE_BYTES)
            .clamp(QUEUE_BYTES / QUEUE_JOBS, QUEUE_BYTES);
        if self.capacity.available_permits() < permits as usize {
            Bound::LogQueue.hit();
        }
        let permits = Arc::clone(&self.capacity)
            .acquire_many_owned(permits)
            .await
            .map_err(|_| self.stopped_error())?;
        self.check()?;

        let queued = QueuedJob {
            job,
            bytes,
            is_urgent: urgency == Urgency::Immediate,
            _permits: permits,
            _charge: charge,
        };
        if !self.queue.0.push(queued) {
            return Err(self.stopped_error());
        }
        Ok(())
    }

    /// Writes and waits until it is durable.
    ///
    /// # Errors
    /// The disk failed, now or before.
    pub async fn write(&self, ops: Vec<Op>) -> io::Result<()> {
        let job = Job {
            ops,
            durable: true,
            ..Job::default()
        };
        self.wait(job, Urgency::Immediate).await
    }

    /// Writes together with the next durable job, or a moment later, and waits until it is written.
    ///
    /// # Errors
    /// The disk failed, now or before.
    pub(crate) async fn write_lazily(&self, ops: Vec<Op>) -> io::Result<()> {
        let job = Job {
            ops,
            ..Job::default()
        };
        self.wait(job, Urgency::Lingering).await
    }

    /// Like [`Writer::barrier`], but lingers to share the sync of the next durable job.
    pub(crate) async fn lazy_barrier(&self) -> io::Result<()> {
        let job = Job {
            durable: true,
            ..Job::default()
        };
        self.wait(job, Urgency::Lingering).await
    }

    async fn wait(&self, mut job: Job, urgency: Urgency) -> io::Result<()> {
        let (sender, receiver) = oneshot::channel();
        let done: Callback = Box::new(move |result| {
            let _ = sender.send(result); // the caller may have given up
        });
        job.done = Some(done);
        self.enqueue(job, urgency).await?;
        receiver.await.map_err(|_| self.stopped_error())?
    }

    /// Waits until all previously queued jobs are durable.
    ///
    /// # Errors
    /// The disk failed, now or before.
    pub async fn barrier(&self) -> io::Result<()> {
        self.write(Vec::new()).await
    }

    /// The age of the unfinished flush, or the duration of the last one if that is longer.
    pub fn flush_delay(&self) -> Duration {
        self.delay.get()
    }

    /// Checks that the writer has not failed.
    ///
    /// # Errors
    /// The error that stopped the writer.
    pub fn check(&self) -> io::Result<()> {
        self.failure
            .get()
            .map_or(Ok(()), |failure| Err(failure.error()))
    }

    /// Writes and syncs the queued jobs, closes the engine, and stops the thread. Later jobs are
    /// rejected.
    ///
    /// # Errors
    /// The disk failed, now or before.
    pub async fn stop(&self) -> io::Result<()> {
        self.queue.0.close();
        let handle = self.thread.lock().await.take();
        if let Some(handle) = handle {
            let _ = tokio::task::spawn_blocking(move || handle.join()).await;
        }
        self.capacity.close();
        self.check()
    }

    fn stopped_error(&self) -> io::Error {
        let stopped = || io::Error::new(io::ErrorKind::NotConnected, "the log writer is stopped");
        self.failure.get().map_or_else(stopped, Failure::error)
    }
}

struct WriterThread<E> {
    engine: E,
    queue: Arc<Queue>,
    failure: Arc<OnceLock<Failure>>,
    delay: Arc<FlushDelay>,
    /// Whether something was written since the last sync.
    is_dirty: bool,
}

impl<E: LogEngine> WriterThread<E> {
    fn run(mut self) {
        while let Some(jobs) = self.queue.take(PROBE_INTERVAL) {
            self.delay.begin();
            let has_synced = jobs.is_empty() || jobs.iter().any(|queued| queued.job.durable);
            match jobs.is_empty() {
                true => self.unless_failed(E::probe),
                false => self.commit(jobs),
            }
            self.delay.end(has_synced);
        }

        self.sync();
        self.unless_failed(E::prepare_close);
        self.engine.close();
    }

    /// Writes the jobs as one batch, syncs it if any of them is durable, and completes them in order.
    fn commit(&mut self, mut jobs: Vec<QueuedJob>) {
        failpoint("log-write");

        let durable = jobs.iter().any(|queued| queued.job.durable);
        let count: usize = jobs.iter().map(|queued| queued.job.ops.len()).sum();
        let mut ops = Vec::with_capacity(count);
        for queued in &mut jobs {
            ops.append(&mut queued.job.ops);
        }

        let started = Instant::now();
        self.write(ops);
        if self.failure.get().is_none() {
            jobs.iter_mut()
                .filter_map(|queued| queued.job.written.take())
                .for_each(|hook| hook());
        }

        if durable {
            self.sync();
            FLUSH_TIME.record_duration(started.elapsed());
            FLUSH_JOBS.record(jobs.len() as u64);
        }

        for queued in jobs {
            if let Some(done) = queued.job.done {
                let failure = self.failure.get();
                done(failure.map_or(Ok(()), |failure| Err(failure.error())));
            }
        }
    }

    fn write(&mut self, ops: Vec<Op>) {
        if self.failure.get().is_none() && !ops.is_empty() {
            self.is_dirty = true;
            let result = self.engine.write(Batch { ops });
            self.record_failure(result);
        }
    }

    fn sync(&mut self) {
        if self.failure.get().is_none() && self.is_dirty {
            let result = self.engine.sync();
            self.is_dirty = false;
            self.record_failure(result);
        }
    }

    fn unless_failed(&mut self, work: fn(&mut E) -> io::Result<()>) {
        if self.failure.get().is_none() {
            let result = work(&mut self.engine);
            self.record_failure(result);
        }
    }

    fn record_failure(&self, result: io::Result<()>) {
        if let Err(error) = result {
            tracing::error!(%error, "the log disk failed; stopping this node");
            let _ = self.failure.set(Failure {
                kind: error.kind(),
                text: format!("the log disk failed: {error}"),
            });
        }
    }
}
