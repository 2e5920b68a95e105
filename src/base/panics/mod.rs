//! Contains a panic to the connection that it happens on.
//!
//! A bug that input can reach must not let one client stop a node, and then the next node that it
//! tries. Code that serves a connection therefore runs inside [`contain`]. A panic there unwinds, which
//! releases what the connection holds, and is logged, counted and reported as a health finding.
//!
//! Every other panic stops the node, and replaying the log repairs it. So does a panic that unwinds
//! through a lock of [`crate::sync`], because the data behind that lock may be half updated.
//!
//! ```text
//! record      the log line, the counters and the last panic
//! failpoint   panics that tests inject
//! ```

mod failpoint;
mod record;
#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::sync::OnceLock;
use std::task::{Context, Poll};

pub use failpoint::failpoint;
pub use record::{LastPanic, Protocol, last};

use crate::telemetry::journal;

thread_local! {
    /// The protocol of the connection that this thread is serving.
    static SERVING: Cell<Option<Protocol>> = const { Cell::new(None) };
    /// The description of the panic that is unwinding.
    static UNWINDING: Cell<Option<String>> = const { Cell::new(None) };
}

type FatalHandler = Box<dyn Fn(&str) + Send + Sync>;

static FATAL_HANDLER: OnceLock<FatalHandler> = OnceLock::new();

/// The work has panicked, and its connection must end. The panic has been recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("internal error")]
pub struct Panicked;

pin_project_lite::pin_project! {
    /// The future of [`contain`]. An `async fn` would hold its argument twice, in every idle session.
    pub struct Contained<F> {
        #[pin]
        future: F,
        protocol: Protocol,
    }
}

/// Runs `future`, which serves one connection, and turns a panic into an error.
///
/// Tasks that it spawns are not covered.
pub fn contain<F: Future>(protocol: Protocol, future: F) -> Contained<F> {
    Contained { future, protocol }
}

impl<F: Future> Future for Contained<F> {
    type Output = Result<F::Output, Panicked>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.project();
        match catch(*this.protocol, || this.future.poll(cx)) {
            Ok(poll) => poll.map(Ok),
            Err(panicked) => Poll::Ready(Err(panicked)),
        }
    }
}

/// Prepares `work` for another thread. If the caller is serving a connection, a panic of `work` is
/// contained too, and reaches the caller as the failure of that thread or task.
pub(crate) fn inherit<T>(work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    let serving = SERVING.get();

    move || match serving {
        // Unlike a new panic, this does not call the hook again.
        Some(protocol) => {
            catch(protocol, work).unwrap_or_else(|panicked| resume_unwind(Box::new(panicked)))
        }
        None => work(),
    }
}

fn catch<T>(protocol: Protocol, work: impl FnOnce() -> T) -> Result<T, Panicked> {
    let outer = SERVING.replace(Some(protocol));
    let result = catch_unwind(AssertUnwindSafe(work));
    SERVING.set(outer);

    result.map_err(|_| {
        record::record(protocol, take_description());
        Panicked
    })
}

/// For the panic hook: returns whether this panic may unwind, because [`contain`] will catch it.
pub fn try_contain(info: &PanicHookInfo<'_>) -> bool {
    let is_serving = SERVING.get().is_some();
    if is_serving {
        UNWINDING.set(Some(record::describe(info)));
    }

    is_serving
}

/// Stops the node, if the panic that is unwinding would otherwise be contained.
#[cold]
pub(crate) fn escalate() {
    if SERVING.get().is_some() {
        let panic = take_description();
        abort(&format!("{panic}, while shared state was locked"));
    }
}

/// Sets what runs before a panic ends the process. Only the first handler counts. It must return soon, and must not wait
/// for shared state.
pub fn on_fatal(handler: impl Fn(&str) + Send + Sync + 'static) {
    let _ = FATAL_HANDLER.set(Box::new(handler));
}

/// Runs the handler of [`on_fatal`].
pub fn report_fatal(error: &str) {
    if let Some(handler) = FATAL_HANDLER.get() {
        handler(error);
    }
}

/// Prints the cause and aborts the process, so that nothing runs after a broken invariant.
pub fn abort(cause: &str) -> ! {
    journal::print_failure(&format!(
        "aborting after an internal error ({cause}); the data directory is unchanged since the last write"
    ));
    report_fatal(&format!("internal error ({cause})"));
    std::process::abort()
}

fn take_description() -> String {
    // Without the hook, as in unit tests, nothing has described it.
    UNWINDING.take().unwrap_or_else(|| "a panic".to_owned())
}
