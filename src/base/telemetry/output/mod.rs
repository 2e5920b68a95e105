//! Writes a node's standard error and standard output on a thread of their own.
//!
//! A write to a pipe blocks while its reader does not read, as when a log driver stalls. No thread that serves may
//! wait for that, so lines go through a bounded queue, which drops and counts the oldest ones when it is full.
//!
//! Only `hearth serve` [starts](start) the queue. Other commands write directly, and lose nothing.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use crate::sync::{Condvar, Mutex};

/// The capacity of the queue: a few thousand lines.
const MAX_QUEUED_BYTES: usize = 1 << 20;
/// An exit waits this long for the whole queue, and then as long again for its last lines.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// The size of those last lines.
const LAST_LINES_BYTES: usize = 8 << 10;
/// A write that takes this long is reported.
const STALL_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a drop is reported after the reader has caught up, so that the health checks see it.
const DROP_REPORT_TIME: Duration = Duration::from_secs(15);
/// The delay before the next write to a full pipe that another process has made non-blocking.
const RETRY_DELAY: Duration = Duration::from_millis(10);

static QUEUE: OnceLock<Arc<Queue>> = OnceLock::new();

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stream {
    Stdout,
    Stderr,
}

/// Starts the writer thread. From then on, [`write()`] never blocks.
///
/// # Errors
/// The thread cannot be started.
pub fn start() -> io::Result<()> {
    let queue = Queue::start(write_directly, |dropped| {
        tracing::warn!(
            dropped,
            "dropped log lines that standard error did not accept"
        );
    })?;

    QUEUE.get_or_init(|| queue);
    Ok(())
}

/// Writes whole lines.
pub fn write(stream: Stream, text: impl Into<Vec<u8>>) {
    let text = text.into();

    match QUEUE.get() {
        Some(queue) if queue.is_closed.load(Ordering::Relaxed) => {}
        Some(queue) => queue.push(stream, text),
        None => drop(write_directly(stream, &text)), // there is nowhere to report the error
    }
}

/// Writes the reason why the process ends, and [flushes](flush). What other threads log from then on is discarded, so
/// that it can neither bury nor displace that line.
pub(super) fn write_last(text: String) {
    let Some(queue) = QUEUE.get() else {
        return write(Stream::Stderr, text);
    };

    queue.is_closed.store(true, Ordering::Relaxed);
    queue.push(Stream::Stderr, text.into());
    queue.flush(FLUSH_TIMEOUT);
}

/// Waits for the queued lines, for two seconds at most. Call it before the process ends or is replaced.
pub fn flush() {
    if let Some(queue) = QUEUE.get() {
        queue.flush(FLUSH_TIMEOUT);
    }
}

/// How many lines were dropped since the process started.
pub(crate) fn dropped_lines() -> u64 {
    QUEUE.get().map_or(0, |queue| queue.state.lock().dropped)
}

/// The message of the health check, while the reader is stalled or lines are being dropped.
pub fn problem() -> Option<String> {
    QUEUE.get()?.state.lock().problem(Instant::now())
}

fn write_directly(stream: Stream, text: &[u8]) -> io::Result<()> {
    match stream {
        Stream::Stdout => write_all(io::stdout().lock(), text),
        Stream::Stderr => write_all(io::stderr().lock(), text),
    }
}

/// Unlike [`Write::write_all`], it does not give up in the middle of a line if the descriptor is non-blocking.
fn write_all(mut out: impl Write, mut text: &[u8]) -> io::Result<()> {
    while !text.is_empty() {
        match out.write(text) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(written) => text = text.get(written..).unwrap_or_default(),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => thread::sleep(RETRY_DELAY),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }

    out.flush()
}

struct Line {
    stream: Stream,
    text: Box<[u8]>,
}

impl Line {
    fn size(&self) -> usize {
        size_of::<Self>() + self.text.len()
    }
}

#[derive(Default)]
struct Queue {
    state: Mutex<State>,
    pushed: Condvar,
    emptied: Condvar,
    /// Whether the last line has been queued.
    is_closed: AtomicBool,
}

#[derive(Default)]
struct State {
    lines: VecDeque<Line>,
    bytes: usize,
    /// When the writer took the line that it has not finished yet.
    writing_since: Option<Instant>,
    dropped: u64,
    /// The dropped lines that the log does not mention yet.
    unreported: u64,
    last_drop: Option<Instant>,
}

impl Queue {
    /// `report` logs a number of dropped lines, once `write` works again.
    fn start(
        mut write: impl FnMut(Stream, &[u8]) -> io::Result<()> + Send + 'static,
        report: impl Fn(u64) + Send + 'static,
    ) -> io::Result<Arc<Self>> {
        let queue = Arc::new(Self::default());

        let own = Arc::clone(&queue);
        let run = move || {
            loop {
                let line = own.next();
                let result = write(line.stream, &line.text);

                let unreported = own.state.lock().finish(&result);
                if unreported > 0 {
                    report(unreported);
                }
            }
        };
        thread::Builder::new().name("logging".into()).spawn(run)?;

        Ok(queue)
    }

    fn push(&self, stream: Stream, text: Vec<u8>) {
        let text = text.into_boxed_slice();
        let line = Line { stream, text };

        let mut state = self.state.lock();
        let Some(room) = MAX_QUEUED_BYTES.checked_sub(line.size()) else {
            return state.count_drop();
        };

        state.shrink_to(room);
        state.bytes += line.size();
        state.lines.push_back(line);
        self.pushed.notify_one();
    }

    /// Ends the previous write, and waits for a line.
    fn next(&self) -> Line {
        let mut state = self.state.lock();
        state.writing_since = None;

        loop {
            if let Some(line) = state.pop() {
                state.writing_since = Some(Instant::now());
                return line;
            }

            self.emptied.notify_all();
            state = self.pushed.wait_timeout(state, Duration::MAX).0;
        }
    }

    fn flush(&self, timeout: Duration) {
        // This also keeps a second flush from waiting again.
        let state = self.state.lock();
        if state.stall(Instant::now()) >= 2 * timeout {
            return;
        }

        let is_busy = |state: &mut State| state.writing_since.is_some() || state.bytes > 0;
        let (mut state, _) = self.emptied.wait_timeout_while(state, timeout, is_busy);

        // A slow reader cannot get everything, and the last lines say why the process ends.
        state.shrink_to(LAST_LINES_BYTES);
        drop(self.emptied.wait_timeout_while(state, timeout, is_busy));
    }
}

impl State {
    fn pop(&mut self) -> Option<Line> {
        let line = self.lines.pop_front()?;
        self.bytes -= line.size();
        Some(line)
    }

    /// Drops the oldest lines.
    fn shrink_to(&mut self, bytes: usize) {
        while self.bytes > bytes && self.pop().is_some() {
            self.count_drop();
        }
    }

    fn count_drop(&mut self) {
        self.dropped += 1;
        self.unreported += 1;
        self.last_drop = Some(Instant::now());
    }

    /// Records the result of a write, and returns how many dropped lines to report now.
    fn finish(&mut self, result: &io::Result<()>) -> u64 {
        if result.is_err() {
            self.count_drop();
            return 0;
        }

        // In a full queue, each report would displace a line, and cause the next report.
        match self.bytes <= MAX_QUEUED_BYTES / 2 {
            true => std::mem::take(&mut self.unreported),
            false => 0,
        }
    }

    /// For how long the current write has been waiting.
    fn stall(&self, now: Instant) -> Duration {
        now.saturating_duration_since(self.writing_since.unwrap_or(now))
    }

    fn problem(&self, now: Instant) -> Option<String> {
        let is_recent = |at: Instant| now.saturating_duration_since(at) < DROP_REPORT_TIME;
        if self.unreported > 0 || self.last_drop.is_some_and(is_recent) {
            return Some(format!(
                "standard error does not accept all log lines; {} have been dropped since the node started",
                self.dropped
            ));
        }

        let message = "the reader of standard error has stalled; log lines are queued, and will be dropped when the queue is full";
        (self.stall(now) >= STALL_TIMEOUT).then(|| message.to_owned())
    }
}
