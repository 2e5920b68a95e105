//! An executor for openraft with one thread, virtual time and seeded randomness.
//!
//! Time passes only when no task is ready. Ready tasks run in the order of their creation, so the order in which a channel
//! wakes its receivers, which tokio randomises, has no effect.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use futures_util::future::BoxFuture;
use hearth_base::sync::Mutex;
use openraft::AsyncRuntime;
use openraft::async_runtime::Instant;
use openraft_rt_tokio::{TokioMpsc, TokioMutex, TokioOneshot, TokioWatch};
use rand::SeedableRng;
use rand::rngs::StdRng;
use tokio::sync::oneshot;

use super::rng::Rng;

/// The time at which a simulation begins. It leaves room for earlier instants.
const START: SimInstant = SimInstant(Duration::from_secs(1 << 20));
/// The id of the future that `block_on` runs.
const MAIN_TASK: u64 = 0;

type ReadyTasks = Arc<Mutex<BTreeSet<u64>>>;

struct Executor {
    now: SimInstant,
    rng: Rng,
    /// The last id of a task or a timer.
    last_id: u64,
    tasks: BTreeMap<u64, (BoxFuture<'static, ()>, Waker)>,
    ready: ReadyTasks,
    timers: BTreeMap<(SimInstant, u64), Waker>,
}

thread_local! {
    static EXECUTOR: RefCell<Option<Executor>> = const { RefCell::new(None) };
}

fn executor<T>(access: impl FnOnce(&mut Executor) -> T) -> T {
    EXECUTOR.with_borrow_mut(|executor| access(executor.as_mut().expect("a simulation is running")))
}

impl Executor {
    const fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// The waker of a task, which is ready at once.
    fn waker(&self, task: u64) -> Waker {
        let waker = Waker::from(Arc::new(TaskWaker(task, Arc::clone(&self.ready))));
        waker.wake_by_ref();
        waker
    }

    fn next_round(&mut self) -> BTreeSet<u64> {
        while self.ready.lock().is_empty() {
            let ((deadline, _), waker) = self.timers.pop_first().expect("some task can continue");
            self.now = self.now.max(deadline);
            waker.wake();
        }
        std::mem::take(&mut self.ready.lock())
    }
}

struct TaskWaker(u64, ReadyTasks);

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.1.lock().insert(self.0);
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SimInstant(Duration);

impl SimInstant {
    pub(crate) fn since_start(self) -> Duration {
        self - START
    }
}

impl Instant for SimInstant {
    fn now() -> Self {
        executor(|executor| executor.now)
    }

    fn checked_add(&self, duration: Duration) -> Option<Self> {
        self.0.checked_add(duration).map(Self)
    }

    fn checked_sub(&self, duration: Duration) -> Option<Self> {
        self.0.checked_sub(duration).map(Self)
    }
}

impl Add<Duration> for SimInstant {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(duration))
    }
}

impl Sub<Duration> for SimInstant {
    type Output = Self;

    fn sub(self, duration: Duration) -> Self {
        Self(self.0.saturating_sub(duration))
    }
}

impl Sub for SimInstant {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

impl AddAssign<Duration> for SimInstant {
    fn add_assign(&mut self, duration: Duration) {
        *self = *self + duration;
    }
}

impl SubAssign<Duration> for SimInstant {
    fn sub_assign(&mut self, duration: Duration) {
        *self = *self - duration;
    }
}

/// Its deadline and its id.
pub(crate) struct Sleep((SimInstant, u64));

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if SimInstant::now() >= self.0.0 {
            return Poll::Ready(());
        }
        executor(|executor| executor.timers.insert(self.0, cx.waker().clone()));
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        EXECUTOR.with_borrow_mut(|executor| executor.as_mut()?.timers.remove(&self.0));
    }
}

pub(crate) struct Timeout<F> {
    work: Pin<Box<F>>,
    deadline: Sleep,
}

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, &'static str>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        match self.work.as_mut().poll(cx) {
            Poll::Ready(output) => Poll::Ready(Ok(output)),
            Poll::Pending => Pin::new(&mut self.deadline)
                .poll(cx)
                .map(|()| Err("timed out")),
        }
    }
}

/// The runtime of one seed. A panic in any task ends the simulation.
#[derive(Debug)]
pub(crate) struct SimRuntime(pub u64);

impl AsyncRuntime for SimRuntime {
    type JoinError = oneshot::error::RecvError;
    type JoinHandle<T: Send + 'static> = oneshot::Receiver<T>;
    type Sleep = Sleep;
    type Instant = SimInstant;
    type TimeoutError = &'static str;
    type Timeout<R, T: Future<Output = R> + Send> = Timeout<T>;
    type ThreadLocalRng = StdRng;
    type Mpsc = TokioMpsc;
    type Watch = TokioWatch;
    type Oneshot = TokioOneshot;
    type Mutex<T: Send + 'static> = TokioMutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + Send + 'static,
        T::Output: Send + 'static,
    {
        let (done, handle) = oneshot::channel();
        let task = Box::pin(async move { drop(done.send(future.await)) });
        executor(|executor| {
            let id = executor.new_id();
            executor.tasks.insert(id, (task, executor.waker(id)));
        });
        handle
    }

    fn sleep(duration: Duration) -> Sleep {
        Self::sleep_until(SimInstant::now() + duration)
    }

    fn sleep_until(deadline: SimInstant) -> Sleep {
        Sleep((deadline, executor(Executor::new_id)))
    }

    fn timeout<R, F: Future<Output = R> + Send>(duration: Duration, future: F) -> Timeout<F> {
        Self::timeout_at(SimInstant::now() + duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + Send>(deadline: SimInstant, future: F) -> Timeout<F> {
        let (work, deadline) = (Box::pin(future), Self::sleep_until(deadline));
        Timeout { work, deadline }
    }

    fn is_panic(_: &Self::JoinError) -> bool {
        false
    }

    fn thread_rng() -> StdRng {
        StdRng::seed_from_u64(executor(|executor| executor.rng.draw()))
    }

    fn new(_threads: usize) -> Self {
        Self(0)
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        EXECUTOR.set(Some(Executor {
            now: START,
            rng: Rng::new(self.0),
            last_id: MAIN_TASK,
            tasks: BTreeMap::new(),
            ready: ReadyTasks::default(),
            timers: BTreeMap::new(),
        }));
        let output = run(future);
        // Dropping a task can use the executor, and even spawn another.
        while let Some(task) = executor(|executor| executor.tasks.pop_first()) {
            drop(task);
        }
        drop(EXECUTOR.take());
        output
    }
}

fn run<T>(main: impl Future<Output = T>) -> T {
    let (mut main, main_waker) = (pin!(main), executor(|executor| executor.waker(MAIN_TASK)));
    loop {
        for id in executor(Executor::next_round) {
            if id == MAIN_TASK {
                if let Poll::Ready(output) =
                    main.as_mut().poll(&mut Context::from_waker(&main_waker))
                {
                    return output;
                }
            } else if let Some((mut task, waker)) = executor(|executor| executor.tasks.remove(&id))
                && task
                    .as_mut()
                    .poll(&mut Context::from_waker(&waker))
                    .is_pending()
            {
                executor(|executor| executor.tasks.insert(id, (task, waker)));
            }
        }
    }
}
