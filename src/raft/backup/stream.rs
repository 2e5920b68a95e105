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

use crate::progress::ApplyProgress;

/// How many chunks may wait to be sent.
const QUEUE_CAPACITY: usize = 1;
/// How long a client may take to accept one chunk. Table deletions are paused meanwhile.
const SEND_TIMEOUT: Duration = Duration::from_secs(300);
/// How often sending to a slow client is retried.
const SEND_RETRY_INTERVAL: Duration = Duration::from_millis(5);
/// The pause after each chunk, as a multiple of the time it took. The receiving client has about as
/// much work with it, often on the same machine.
const PAUSE_FACTOR: u32 = 1;
/// The pause factor while the cluster is taking writes.
const BUSY_PAUSE_FACTOR: u32 = 25;
/// Added to the thread's nice(2) value.
const NICE_INCREMENT: i32 = 19;

/// Runs `write` as fast as the stream is read. Each of its writes becomes a chunk. The last item is
/// an error if the output is incomplete.
///
/// # Errors
/// The thread cannot be started.
pub(crate) fn stream_from_thread<W>(
    name: &'static str,
    progress: ApplyProgress,
    write: W,
) -> io::Result<impl Stream<Item = io::Result<Bytes>> + Send + use<W>>
where
    W: FnOnce(ChunkSender) -> io::Result<()> + Send + 'static,
{
    let (chunks, sent) = mpsc::channel(QUEUE_CAPACITY);
    let is_complete = Arc::new(AtomicBool::new(false));
    let done = Arc::clone(&is_complete);

    let run = move || {
        let own = getpriority_process(None).unwrap_or(0);
        let _ = setpriority_process(None, own + NICE_INCREMENT); // best effort

        match write(ChunkSender::new(chunks.clone(), progress)) {
            Ok(()) => done.store(true, Ordering::Release),
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                tracing::info!(name, "the client disconnected before its download finished");
            }
            Err(error) => tracing::error!(name, %error, "a download was aborted"),
        }
        drop(chunks); // last, because this ends the stream
    };
    hearth_base::threads::spawn(name, run)?;

    let end = async move {
        let is_complete = is_complete.load(Ordering::Acquire);
        (!is_complete).then(|| Err(io::Error::other("the download was aborted")))
    };
    let end = stream::once(end).filter_map(future::ready);
    Ok(ReceiverStream::new(sent).map(Ok).chain(end))
}

/// Sends chunks to the client, pausing before each.
pub struct ChunkSender {
    chunks: mpsc::Sender<Bytes>,
    throttle: Throttle,
    progress: ApplyProgress,
    /// The applied index when the last chunk was sent.
    applied: u64,
}

impl ChunkSender {
    fn new(chunks: mpsc::Sender<Bytes>, progress: ApplyProgress) -> Self {
        Self {
            chunks,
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
    fn send(&self, mut chunk: Bytes) -> io::Result<()> {
        let started = Instant::now();
        loop {
            chunk = match self.chunks.try_send(chunk) {
                Ok(()) => return Ok(()),
                Err(TrySendError::Closed(_)) => return Err(io::ErrorKind::BrokenPipe.into()),
                Err(TrySendError::Full(chunk)) => chunk,
            };
            if started.elapsed() > SEND_TIMEOUT {
                return Err(io::Error::other("the client has stopped reading"));
            }
            thread::sleep(SEND_RETRY_INTERVAL);
        }
    }
}

impl Write for ChunkSender {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.pause();
        self.send(Bytes::copy_from_slice(bytes))?;
        self.throttle.reset();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
