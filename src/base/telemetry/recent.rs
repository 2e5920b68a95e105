//! Keeps the last warnings and errors of this process in memory.
//!
//! The console and `hearth cluster report` show them, so that operators can see problems without
//! opening log files.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::{Mutex, PoisonError};

/// How many lines are kept.
const MAX_LINES: usize = 200;
/// How much of a line is kept, in bytes.
const MAX_LINE_BYTES: usize = 1000;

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
        let room = MAX_LINE_BYTES.saturating_sub(self.0.len());
        self.0.extend(bytes.iter().take(room));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Recent {
    fn drop(&mut self) {
        let mut line = without_colours(&String::from_utf8_lossy(&self.0));
        if self.0.len() == MAX_LINE_BYTES {
            drop_last_word(&mut line);
        }
        let mut lines = LINES.lock().unwrap_or_else(PoisonError::into_inner);
        if lines.len() >= MAX_LINES {
            lines.pop_front();
        }
        lines.push_back(line);
    }
}

/// Replaces the last word of a truncated line by an ellipsis. Half of a URL or a secret would not be
/// recognized when a report is masked.
fn drop_last_word(line: &mut String) {
    if let Some(separator) = line.rfind([' ', '"']) {
        line.truncate(separator + 1);
        line.push('…');
    }
}

/// Strips ANSI colour codes.
fn without_colours(text: &str) -> String {
    let mut parts = text.trim_end().split('\u{1b}');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |whole, part| {
        whole + part.split_once('m').map_or("", |(_, text)| text)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_truncated_line_does_not_end_in_half_a_word() {
        let mut line = "cannot reach https://tok".to_owned();
        drop_last_word(&mut line);
        assert_eq!(line, "cannot reach …");
    }

    #[test]
    fn lines_are_stripped_of_colours_and_bounded() {
        let log = |text: &str| {
            let mut line = Recent::default();
            assert!(line.write_all(text.as_bytes()).is_ok());
        };
        log("\u{1b}[33m WARN\u{1b}[0m a disk is slow\n");
        assert_eq!(warnings(), [" WARN a disk is slow"]);
        (0..MAX_LINES).for_each(|_| log(&"x".repeat(2 * MAX_LINE_BYTES)));
        assert_eq!(warnings().len(), MAX_LINES);
        assert!(warnings().iter().all(|line| line.len() == MAX_LINE_BYTES));
    }
}
