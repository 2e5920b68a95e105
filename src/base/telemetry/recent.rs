//! Keeps the last warnings and errors of this process in memory.
//!
//! The console shows them, so that operators can see problems without opening log files.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::{Mutex, PoisonError};

/// How many lines are kept.
const LINES_MAX: usize = 200;
/// How much of a line is kept, in bytes.
const LINE_MAX: usize = 1000;

static LINES: Mutex<VecDeque<String>> = Mutex::new(VecDeque::new());

/// The most recent warnings and errors, oldest first, formatted as in the log.
pub fn warnings() -> Vec<String> {
    let lines = LINES.lock().unwrap_or_else(PoisonError::into_inner);
    lines.iter().cloned().collect()
}

/// A writer that captures one log line and stores it when dropped.
#[derive(Default)]
pub struct Recent(Vec<u8>);

impl Write for Recent {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let room = LINE_MAX.saturating_sub(self.0.len());
        self.0.extend(bytes.iter().take(room));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Recent {
    fn drop(&mut self) {
        let line = without_colours(&String::from_utf8_lossy(&self.0));
        let mut lines = LINES.lock().unwrap_or_else(PoisonError::into_inner);
        if lines.len() >= LINES_MAX {
            lines.pop_front();
        }
        lines.push_back(line);
    }
}

/// Strips ANSI colour codes.
fn without_colours(text: &str) -> String {
    let mut pieces = text.trim_end().split('\u{1b}');
    let first = pieces.next().unwrap_or_default().to_owned();
    pieces.fold(first, |whole, piece| {
        whole + piece.split_once('m').map_or("", |(_, text)| text)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_kept_without_its_colours_and_not_for_ever() {
        let tell = |text: &str| {
            let mut line = Recent::default();
            assert!(line.write_all(text.as_bytes()).is_ok());
        };
        tell("\u{1b}[33m WARN\u{1b}[0m a disk is slow\n");
        assert_eq!(warnings(), [" WARN a disk is slow"]);
        (0..LINES_MAX).for_each(|_| tell(&"x".repeat(2 * LINE_MAX)));
        assert_eq!(warnings().len(), LINES_MAX);
        assert!(warnings().iter().all(|line| line.len() == LINE_MAX));
    }
}
