//! The threads of a server: the one that runs its actix system, and its workers.

use std::cell::Cell;
use std::io;
use std::sync::mpsc;
use std::thread::{self, JoinHandle};

use actix_web::rt::System;
use hearth_base::threads;
use tokio::runtime::Handle;

/// Calls `start` on a new thread with an actix system, and runs the future that it returns. Returns
/// the other value of `start`.
///
/// # Errors
/// No thread can be started, or `start` fails.
pub(crate) fn spawn<T: Send + 'static, F: Future<Output = io::Result<()>>>(
    name: &'static str,
    start: impl FnOnce() -> io::Result<(T, F)> + Send + 'static,
) -> io::Result<(T, JoinHandle<()>)> {
    let (started, starting) = mpsc::sync_channel(1);
    let run = move || async move {
        let (value, run) = match start() {
            Ok(both) => both,
            Err(error) => return drop(started.send(Err(error))),
        };
        let _ = started.send(Ok(value)); // it is awaited below
        if let Err(error) = run.await {
            tracing::error!(%error, "the {name} thread ended");
        }
    };
    let thread = thread::Builder::new()
        .name(name.to_owned())
        .spawn(move || System::new().block_on(run()))?;
    let value = starting.recv().map_err(io::Error::other)??;
    Ok((value, thread))
}

/// Prepares the runtime of the calling worker. A worker calls it for each of its listeners.
pub(crate) fn prepare_worker() {
    thread_local! {
        static IS_PREPARED: Cell<bool> = const { Cell::new(false) };
    }

    if !IS_PREPARED.replace(true) {
        threads::reserve_blocking_thread(&Handle::current());
    }
}
