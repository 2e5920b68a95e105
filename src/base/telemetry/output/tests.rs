#![allow(clippy::unwrap_used)]

use std::io::Read;
use std::os::unix::net::UnixStream;
use std::sync::mpsc::{Receiver, channel, sync_channel};

use super::*;

/// No machine is this slow.
const LONG: Duration = Duration::from_secs(600);

/// A queue whose writer blocks until the test receives its line, and fails once the receiver is gone.
struct Pipe {
    queue: Arc<Queue>,
    lines: Receiver<String>,
    reports: Receiver<u64>,
}

impl Pipe {
    /// The writer is blocked on the line `first`.
    fn blocked() -> Self {
        let (sink, lines) = sync_channel(0);
        let (reporter, reports) = channel();
        let write = move |_: Stream, text: &[u8]| {
            let line = String::from_utf8_lossy(text).trim().to_owned();
            sink.send(line).map_err(io::Error::other)
        };
        let report = move |count| reporter.send(count).unwrap_or_default();
        let queue = Queue::start(write, report).unwrap();

        queue.push(Stream::Stderr, "first".into());
        while queue.state.lock().writing_since.is_none() {
            thread::yield_now();
        }

        Self {
            queue,
            lines,
            reports,
        }
    }

    /// Logs the numbers below `count`, as lines of a kibibyte.
    fn log(&self, count: u64) {
        for number in 0..count {
            let line = format!("{number:1024}");
            self.queue.push(Stream::Stderr, line.into());
        }
    }

    fn problem_after(&self, delay: Duration) -> Option<String> {
        self.queue.state.lock().problem(Instant::now() + delay)
    }
}

#[test]
fn a_blocked_reader_loses_the_oldest_lines_and_is_told_how_many() {
    let pipe = Pipe::blocked();
    assert!(
        pipe.problem_after(STALL_TIMEOUT)
            .unwrap()
            .contains("stalled")
    );

    pipe.log(3000);
    let dropped = pipe.queue.state.lock().dropped;
    assert!((1976..2100).contains(&dropped), "{dropped}");
    assert!(pipe.queue.state.lock().bytes <= MAX_QUEUED_BYTES);
    assert!(
        pipe.problem_after(LONG)
            .unwrap()
            .contains(&format!(" {dropped} "))
    );

    assert_eq!(pipe.lines.recv().unwrap(), "first");
    for number in dropped..3000 {
        assert_eq!(pipe.lines.recv().unwrap(), number.to_string());
    }

    pipe.queue.flush(LONG);
    assert_eq!(Vec::from_iter(pipe.reports.try_iter()), [dropped]);
    assert_eq!(pipe.problem_after(DROP_REPORT_TIME), None);
}

#[test]
fn a_line_that_exceeds_the_queue_displaces_no_other() {
    let pipe = Pipe::blocked();
    pipe.log(2);
    pipe.queue
        .push(Stream::Stderr, vec![b'x'; MAX_QUEUED_BYTES]);

    assert_eq!(
        Vec::from_iter(pipe.lines.iter().take(3)),
        ["first", "0", "1"]
    );
    assert_eq!(pipe.reports.recv().unwrap(), 1);
}

#[test]
fn a_flush_gives_up_on_a_slow_reader_and_keeps_the_last_lines() {
    let pipe = Pipe::blocked();
    pipe.log(100);

    // On a slow machine, the write would otherwise count as stalled before the flush begins.
    pipe.queue.state.lock().writing_since = Some(Instant::now() + LONG);
    pipe.queue.flush(Duration::from_millis(10));

    let lines = Vec::from_iter(pipe.lines.iter().take(8));
    assert_eq!(lines, ["first", "93", "94", "95", "96", "97", "98", "99"]);
}

#[test]
fn lines_for_a_closed_pipe_count_as_dropped() {
    let pipe = Pipe::blocked();
    pipe.log(2);
    drop(pipe.lines);

    pipe.queue.flush(LONG);
    assert_eq!(pipe.queue.state.lock().dropped, 3);
    assert_eq!(pipe.reports.try_iter().count(), 0);
}

#[test]
fn a_non_blocking_descriptor_gets_whole_lines() {
    let (writer, mut reader) = UnixStream::pair().unwrap();
    writer.set_nonblocking(true).unwrap();
    let line = vec![b'x'; MAX_QUEUED_BYTES];

    let mut received = Vec::new();
    thread::scope(|scope| {
        scope.spawn(|| write_all(writer, &line).unwrap());
        reader.read_to_end(&mut received).unwrap();
    });
    assert_eq!(received.len(), line.len());
}
