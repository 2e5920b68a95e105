//! Streams the output of a blocking thread to a client.
//!
//! The node keeps serving other clients meanwhile, so the thread has a low priority and pauses
//! after each chunk. Only one chunk is queued, whatever the total size.

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::{Stream, StreamExt, future, stream};
use hearth_store::throttle::Throttle;
use rustix::process::{getpriority_process, setpriority_process};
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;
use tokio_stream::wrappers::ReceiverStream;

use crate::progress::Progress;

/// How many chunks may wait to be sent.
const QUEUE: usize = 1;
/// How long a client may take to accept one chunk. Table deletions are paused meanwhile.
const PATIENCE: Duration = Duration::from_secs(300);
/// How often sending to a slow client is retried.
const ROUND: Duration = Duration::from_millis(5);
/// The pause after each chunk, as a multiple of the time it took. The receiving client has about as
/// much work with it, often on the same machine.
const PAUSE_FACTOR: u32 = 1;
/// The pause factor while the cluster is taking writes.
const BUSY_PAUSE_FACTOR: u32 = 25;
/// Added to the thread's nice(2) value.
const NICER: i32 = 19;

/// Runs `write` as fast as the stream is read. Each of its writes becomes a chunk. The last item is
/// an error if the output is incomplete.
///
/// # Errors
/// The thread cannot be started.
pub fn streamed<W>(
    name: &'static str,
    progress: Progress,
    write: W,
) -> io::Result<impl Stream<Item = io::Result<Bytes>> + Send + use<W>>
where
    W: FnOnce(PartSender) -> io::Result<()> + Send + 'static,
{
    let (parts, sent) = mpsc::channel(QUEUE);
    let is_whole = Arc::new(AtomicBool::new(false));
    let done = Arc::clone(&is_whole);
    let run = move || {
        let own = getpriority_process(None).unwrap_or(0);
        let _ = setpriority_process(None, own + NICER); // best effort
        match write(PartSender::new(parts.clone(), progress)) {
            Ok(()) => done.store(true, Ordering::Release),
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                tracing::info!(name, "the client disconnected before its download finished");
            }
            Err(error) => tracing::error!(name, %error, "a download was aborted"),
        }
        drop(parts); // last, because this ends the stream
    };
    thread::Builder::new().name(name.into()).spawn(run)?;
    let end = async move {
        let is_whole = is_whole.load(Ordering::Acquire);
        (!is_whole).then(|| Err(io::Error::other("the download was aborted")))
    };
    let end = stream::once(end).filter_map(future::ready);
    Ok(ReceiverStream::new(sent).map(Ok).chain(end))
}

/// Sends chunks to the client, pausing before each.
pub struct PartSender {
    parts: mpsc::Sender<Bytes>,
    throttle: Throttle,
    progress: Progress,
    /// The applied index when the last chunk was sent.
    applied: u64,
}

impl PartSender {
    fn new(parts: mpsc::Sender<Bytes>, progress: Progress) -> Self {
        Self {
            parts,
            throttle: Throttle::new(PAUSE_FACTOR),
            applied: progress.applied(),
            progress,
        }
    }

    /// Pauses for longer while the cluster is taking writes.
    fn pause(&mut self) {
        let applied = self.progress.applied();
        let is_busy = applied != self.applied;
        self.applied = applied;
        self.throttle.set_factor(match is_busy {
            true => BUSY_PAUSE_FACTOR,
            false => PAUSE_FACTOR,
        });
        self.throttle.pause();
    }

    /// Polls instead of using the runtime, which may shut down before this thread ends.
    fn send(&self, mut part: Bytes) -> io::Result<()> {
        let since = Instant::now();
        loop {
            part = match self.parts.try_send(part) {
                Ok(()) => return Ok(()),
                Err(TrySendError::Closed(_)) => return Err(io::ErrorKind::BrokenPipe.into()),
                Err(TrySendError::Full(part)) => part,
            };
            if since.elapsed() > PATIENCE {
                return Err(io::Error::other("the client has stopped reading"));
            }
            thread::sleep(ROUND);
        }
    }
}

impl Write for PartSender {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.pause();
        self.send(Bytes::copy_from_slice(bytes))?;
        self.throttle.go_on();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
