//! Progress output for long commands, shown only on a terminal.

use std::io::{self, IsTerminal, Read, Write};
use std::time::{Duration, Instant};

/// How often the line is redrawn.
const REDRAW_INTERVAL: Duration = Duration::from_millis(250);
const MIB: u64 = 1024 * 1024;

/// A status line that is redrawn in place and cleared on drop.
pub(crate) struct Ticker {
    /// When to redraw next. `None` if standard error is not a terminal.
    next: Option<Instant>,
}

impl Ticker {
    pub(crate) fn new() -> Self {
        let is_terminal = io::stderr().is_terminal();
        Self {
            next: is_terminal.then(|| Instant::now() + REDRAW_INTERVAL),
        }
    }

    pub(crate) fn show(&mut self, line: impl FnOnce() -> String) -> io::Result<()> {
        if self.next.is_some_and(|next| next <= Instant::now()) {
            eprint!("\r{}\x1b[K", line());
            io::stderr().flush()?;
            self.next = Some(Instant::now() + REDRAW_INTERVAL);
        }
        Ok(())
    }
}

impl Drop for Ticker {
    fn drop(&mut self) {
        if self.next.is_some() {
            eprint!("\r\x1b[K");
        }
    }
}

/// A reader that reports how many bytes it has read.
pub(crate) struct Progress<R> {
    input: R,
    /// The activity, such as `restoring`.
    label: &'static str,
    /// The total size in bytes, if known.
    total: Option<u64>,
    done: u64,
    ticker: Ticker,
}

impl<R: Read> Progress<R> {
    pub(crate) fn new(input: R, label: &'static str, total: Option<u64>) -> Self {
        Self {
            input,
            label,
            total,
            done: 0,
            ticker: Ticker::new(),
        }
    }
}

fn line(label: &str, done: u64, total: Option<u64>) -> String {
    let text = format!("{label}: {} MiB", done / MIB);
    match total.filter(|total| *total > 0) {
        Some(total) => format!("{text}, {} %", done.saturating_mul(100) / total),
        None => text,
    }
}

impl<R: Read> Read for Progress<R> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let n = self.input.read(buf)?;
        self.done += n as u64;
        let (label, done, total) = (self.label, self.done, self.total);
        self.ticker.show(|| line(label, done, total))?;
        Ok(n)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_shows_a_percentage_if_the_total_is_known() {
        assert_eq!(line("restoring", 5 * MIB, None), "restoring: 5 MiB");
        let total = Some(20 * MIB);
        assert_eq!(line("restoring", 5 * MIB, total), "restoring: 5 MiB, 25 %");
    }
}
