//! Prefixes log lines with their priority for the systemd journal (sd-daemon(3)).
//!
//! Without it the journal records every line as `info`, and `journalctl -p warning` is empty.

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;

use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

use super::output::{self, Stream};

/// Whether this file descriptor goes to the journal (systemd.exec(5), `JOURNAL_STREAM`).
fn is_journal_fd(descriptor: u8) -> bool {
    let journal = std::env::var("JOURNAL_STREAM").unwrap_or_default();
    fs::metadata(format!("/proc/self/fd/{descriptor}"))
        .is_ok_and(|out| journal == format!("{}:{}", out.dev(), out.ino()))
}

/// Prints why the process is exiting to standard error, and waits a limited time until it is written.
pub fn print_failure(line: &str) {
    let priority = if is_journal_fd(2) {
        priority(Level::ERROR)
    } else {
        ""
    };

    output::write_last(format!("{priority}hearth: {line}\n"));
}

/// The levels of syslog(3).
const fn priority(level: Level) -> &'static str {
    match level {
        Level::ERROR => "<3>",
        Level::WARN => "<4>",
        Level::INFO => "<6>",
        Level::DEBUG | Level::TRACE => "<7>",
    }
}

/// Standard error; with priorities if that is the journal.
pub(super) struct ErrorOutput {
    is_journal: bool,
}

impl ErrorOutput {
    pub(crate) fn new() -> Self {
        let is_journal = is_journal_fd(2);
        Self { is_journal }
    }
}

impl<'w> MakeWriter<'w> for ErrorOutput {
    type Writer = PrefixedLine<Queued>;

    fn make_writer(&'w self) -> Self::Writer {
        PrefixedLine {
            priority: "",
            inner: Queued,
        }
    }

    fn make_writer_for(&'w self, metadata: &Metadata<'_>) -> Self::Writer {
        let priority = match self.is_journal {
            true => priority(*metadata.level()),
            false => "",
        };
        PrefixedLine {
            priority,
            inner: Queued,
        }
    }
}

/// Standard error, behind the queue of [`output`].
pub(super) struct Queued;

impl Write for Queued {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        output::write(Stream::Stderr, line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A writer for one log line, which emits the priority and the line in a single write.
pub struct PrefixedLine<W> {
    priority: &'static str,
    inner: W,
}

impl<W: Write> Write for PrefixedLine<W> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let priority = std::mem::take(&mut self.priority);
        if priority.is_empty() {
            return self.inner.write(line);
        }
        self.inner
            .write_all(&[priority.as_bytes(), line].concat())?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_line_begins_with_its_priority() {
        let mut line = PrefixedLine {
            priority: priority(Level::WARN),
            inner: Vec::new(),
        };
        line.write_all(b"a disk ").unwrap();
        line.write_all(b"is slow\n").unwrap();
        assert_eq!(line.inner, b"<4>a disk is slow\n");
    }
}
