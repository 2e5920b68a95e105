//! Hashes passwords on a dedicated thread pool, because password hashes are deliberately slow.

use std::collections::VecDeque;
use std::sync::Arc;

use hearth_base::config::Hashing;
use hearth_base::ids;
use hearth_base::secrets::{Credential, Secret, Verifier};
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_base::telemetry::metrics::Bound;
use hearth_base::telemetry::trace::{self, Phase};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot};

use crate::ServiceError;

/// The maximum number of hashes returned in one batch. Each takes about a millisecond, so none
/// waits long for the others.
const BATCH_MAX: usize = 16;

/// Hashes and checks passwords.
///
/// Under load it returns several hashes together. The commands that follow then share one write to
/// the log.
#[derive(Clone, Debug)]
pub struct Hasher {
    runtime: Handle,
    threads: usize,
    queue: Arc<Semaphore>,
    pool: Arc<Mutex<Pool>>,
}

/// Computes a hash.
type Job = Box<dyn FnOnce() -> Finished + Send>;
/// Delivers the hash to the waiting caller.
type Finished = Box<dyn FnOnce() + Send>;

#[derive(Default)]
struct Pool {
    jobs: VecDeque<Job>,
    /// How many threads are running or starting. Each exits when it finds no job.
    threads: usize,
    /// How many jobs are running.
    running: usize,
    /// Finished hashes that are held back for the next batch.
    finished: Vec<Finished>,
}

impl Hasher {
    /// Creates a pool that uses the blocking threads of this runtime.
    pub fn new(runtime: Handle, config: &Hashing) -> Self {
        let threads = config.pool_threads();
        Self {
            runtime,
            threads,
            queue: Arc::new(Semaphore::new(config.queue)),
            pool: Arc::default(),
        }
    }

    /// Derives a verifier with fresh salts.
    ///
    /// # Errors
    /// [`ServiceError::Overloaded`], or the operating system's random number generator failed.
    pub async fn derive(
        &self,
        password: Secret,
        iterations: u32,
    ) -> Result<Verifier, ServiceError> {
        let salts = ids::random_salts().map_err(ServiceError::internal)?;
        self.run(move || Verifier::derive(password.expose(), salts, iterations))
            .await
    }

    /// See [`Verifier::upgraded`].
    ///
    /// # Errors
    /// As [`Hasher::derive`].
    pub(crate) async fn upgrade_hash(
        &self,
        verifier: Verifier,
        password: Secret,
        (salt, iterations): ([u8; 16], u32),
    ) -> Result<Option<Verifier>, ServiceError> {
        self.run(move || verifier.upgraded(password.expose(), salt, iterations))
            .await
    }

    /// Hashes a password with the salts and iteration counts of other credentials.
    ///
    /// # Errors
    /// [`ServiceError::Overloaded`]
    pub(crate) async fn derive_like(
        &self,
        models: [Credential; 2],
        password: Secret,
    ) -> Result<Verifier, ServiceError> {
        self.run(move || {
            let [one, other] = models.map(|model| model.with_password(password.expose()));
            Verifier::new(one, Some(other))
        })
        .await
    }

    /// Whether the verifier was made from this password.
    ///
    /// # Errors
    /// [`ServiceError::Overloaded`]
    pub async fn verify(&self, verifier: Verifier, password: Secret) -> Result<bool, ServiceError> {
        self.run(move || verifier.verify(password.expose())).await
    }

    /// The maximum number of threads.
    pub fn threads(&self) -> usize {
        self.threads
    }

    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ServiceError> {
        let _hashing = trace::phase(Phase::Hashing);
        let queue = Arc::clone(&self.queue);
        let permit = queue.try_acquire_owned().map_err(|_| overloaded())?;

        let (sender, receiver) = oneshot::channel();
        let job = move || -> Finished {
            // Skip the hash if the caller has gone away.
            let hash = (!sender.is_closed()).then(work);
            Box::new(move || {
                drop(permit);
                if let Some(hash) = hash {
                    let _ = sender.send(hash);
                }
            })
        };

        let needs_thread = self.enqueue(Box::new(job));
        if needs_thread {
            let pool = Arc::clone(&self.pool);
            drop(self.runtime.spawn_blocking(move || run_jobs(&pool)));
        }

        let closed = || ServiceError::Internal("the password pool was closed".into());
        receiver.await.map_err(|_| closed())
    }

    /// Queues a job, and returns whether another thread has to be started.
    fn enqueue(&self, job: Job) -> bool {
        let mut pool = lock(&self.pool);
        pool.jobs.push_back(job);
        let needs_thread = pool.threads < self.threads;
        pool.threads += usize::from(needs_thread);
        needs_thread
    }
}

/// Runs jobs until there are none.
fn run_jobs(pool: &Mutex<Pool>) {
    loop {
        let job = lock(pool).next();
        let Some(job) = job else { return };
        let finished = job();
        let ready = lock(pool).finish(finished);
        ready.into_iter().for_each(|send| send());

        // The rest of a request's work is quick, so let it run first if it is waiting for a CPU.
        std::thread::yield_now();
    }
}

impl Pool {
    /// Takes the next job. If there is none, the calling thread must exit.
    fn next(&mut self) -> Option<Job> {
        let job = self.jobs.pop_front();
        if job.is_some() {
            self.running += 1;
        } else {
            self.threads -= 1;
        }
        job
    }

    /// Holds a hash back until as many are finished as remain. That way one half of the commands is
    /// written to the log while the passwords of the other half are hashed. Returns the hashes to
    /// deliver now.
    fn finish(&mut self, hash: Finished) -> Vec<Finished> {
        self.finished.push(hash);
        self.running -= 1;
        let left = self.jobs.len() + self.running;
        if self.finished.len() >= left.min(BATCH_MAX) {
            std::mem::take(&mut self.finished)
        } else {
            Vec::new()
        }
    }
}

fn lock(pool: &Mutex<Pool>) -> MutexGuard<'_, Pool> {
    pool.lock()
}

impl std::fmt::Debug for Pool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Pool")
            .field("jobs", &self.jobs.len())
            .field("running", &self.running)
            .field("finished", &self.finished.len())
            .finish()
    }
}

fn overloaded() -> ServiceError {
    Bound::Hashing.hit();
    ServiceError::Overloaded
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use futures_util::future::join_all;

    use super::*;

    fn hasher(threads: usize, queue: usize) -> Hasher {
        Hasher::new(
            Handle::current(),
            &Hashing {
                threads,
                queue,
                ..Hashing::default()
            },
        )
    }

    #[tokio::test]
    async fn every_caller_gets_its_own_hash() {
        for threads in [1, 2, 5] {
            let hasher = hasher(threads, 100);
            for many in [1, 2, 3, 16, 17, 100] {
                let results = join_all((0..many).map(|n| hasher.run(move || n))).await;
                assert_eq!(
                    results.into_iter().collect::<Result<Vec<_>, _>>().unwrap(),
                    (0..many).collect::<Vec<_>>()
                );
            }
        }
    }

    #[tokio::test]
    async fn a_full_queue_refuses_more_and_serves_the_rest() {
        let hasher = hasher(1, 2);
        let (go, wait) = std::sync::mpsc::channel::<()>();
        let first = hasher.run(move || wait.recv());
        let (first, second, third) = tokio::join!(first, hasher.run(|| ()), async {
            let refused = hasher.run(|| ()).await;
            go.send(()).unwrap();
            refused
        });
        assert!(first.unwrap().is_ok() && second.is_ok());
        assert!(matches!(third, Err(ServiceError::Overloaded)), "{third:?}");
        assert!(
            hasher.run(|| ()).await.is_ok(),
            "a finished job has left the queue"
        );
    }

    #[tokio::test]
    async fn a_password_is_not_hashed_once_the_caller_has_gone() {
        let hasher = hasher(1, 10);
        let (go, wait) = std::sync::mpsc::channel::<()>();
        let first = hasher.run(move || wait.recv());
        let abandoned = async {
            let mut ran = false;
            let job = hasher.run(|| true);
            tokio::select! { biased; done = job => ran = done.unwrap(), () = std::future::ready(()) => go.send(()).unwrap() }
            ran
        };
        let (_, ran) = tokio::join!(first, abandoned);
        assert!(!ran);
        assert_eq!(hasher.run(|| 1).await.unwrap(), 1);
    }

    #[test]
    fn half_of_the_hashes_are_sent_while_the_others_are_computed() {
        let nothing = || -> Finished { Box::new(|| ()) };
        let mut pool = Pool {
            jobs: (0..6).map(|_| -> Job { Box::new(nothing) }).collect(),
            threads: 2,
            running: 0,
            finished: Vec::new(),
        };
        assert!(pool.next().is_some());
        let mut sent = Vec::new();
        for _ in 0..5 {
            assert!(pool.next().is_some());
            sent.push(pool.finish(nothing()).len());
        }
        assert!(pool.next().is_none());
        sent.push(pool.finish(nothing()).len());
        assert_eq!((sent, pool.threads), (vec![0, 0, 3, 0, 2, 1], 1));
    }
}
