//! Turns a panic of sled during its recovery into an error. That is how sled reports most damage.
//!
//! sled can also panic on threads of its own, where nothing would catch it. The recovery therefore runs on its own thread,
//! and the panic hook stops the panicking thread for good.

use std::io;
use std::sync::mpsc::channel;
use std::thread;

use hearth_base::sync::{Mutex, MutexGuard};

use crate::engine::damaged;

type Listener = Box<dyn FnOnce(String) + Send>;

/// Who waits for the running recovery.
static LISTENER: Mutex<Option<Listener>> = Mutex::new(None);

fn listener() -> MutexGuard<'static, Option<Listener>> {
    LISTENER.lock()
}

/// For the panic hook. During a recovery this reports the panic and never returns.
pub fn report_sled_panic(message: String) {
    let Some(listener) = listener().take() else {
        return;
    };
    listener(message);
    loop {
        thread::park();
    }
}

/// Runs `recover`. The outer error is a panic, after which the process must not use sled for long: the stopped thread
/// keeps it from freeing memory.
pub fn catch_sled_panic<T: Send + 'static>(
    recover: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<io::Result<T>, io::Error> {
    let (done, result) = channel();
    let panicked = done.clone();
    *listener() = Some(Box::new(move |message| {
        drop(panicked.send(Err(io::Error::new(io::ErrorKind::InvalidData, message))));
    }));
    let run = move || {
        let caught = std::panic::catch_unwind(std::panic::AssertUnwindSafe(recover));
        drop(done.send(caught.map_err(|_| damaged("sled panicked"))));
    };
    let result = match thread::Builder::new().name("recovery".into()).spawn(run) {
        Ok(_) => result
            .recv()
            .unwrap_or_else(|error| Ok(Err(io::Error::other(error)))),
        Err(error) => Ok(Err(error)),
    };
    *listener() = None;
    result
}
