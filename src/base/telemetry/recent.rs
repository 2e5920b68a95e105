//! Keeps the last warnings and errors of this process in memory.
//!
//! The console and `hearth cluster report` show them, so that operators can see problems without
//! opening log files. An outage repeats a few warnings many times, so repetitions are collapsed and
//! never displace the rare lines that explain it.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, Write};

use tracing::Metadata;
use tracing_subscriber::fmt::MakeWriter;

use crate::sync::Mutex;

/// How many lines are kept.
const MAX_LINES: usize = 200;
/// How many similar lines are kept: the first one, and the latest.
const MAX_SIMILAR_LINES: usize = 5;
/// How much of a line is kept, in bytes.
const MAX_LINE_BYTES: usize = 1000;

static LINES: Mutex<Lines> = Mutex::new(Lines(Vec::new()));

/// The most recent warnings and errors, oldest first, formatted as in the log. The field
/// `similar_omitted` counts the repetitions that were left out before a line.
pub fn warnings() -> Vec<String> {
    let lines = LINES.lock();
    lines.0.iter().map(Line::render).collect()
}

struct Line {
    /// The statement that logged it.
    callsite: &'static str,
    fingerprint: u64,
    text: String,
    similar_omitted: u64,
}

impl Line {
    fn render(&self) -> String {
        let (text, count) = (&self.text, self.similar_omitted);
        match text.strip_suffix('}').filter(|_| text.starts_with('{')) {
            _ if count == 0 => text.clone(),
            Some(object) => format!("{object},\"similar_omitted\":{count}}}"),
            None => format!("{text} similar_omitted={count}"),
        }
    }
}

/// Equal for lines that differ only in their times, numbers and request ids.
fn fingerprint(callsite: &str, text: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    callsite.hash(&mut hasher);
    let words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
    for word in words.take_while(|word| *word != "request_id") {
        if !word.is_empty() && !word.contains(|c: char| c.is_ascii_digit()) {
            word.hash(&mut hasher);
        }
    }
    hasher.finish()
}

/// Oldest first.
struct Lines(Vec<Line>);

impl Lines {
    fn push(&mut self, callsite: &'static str, text: String) {
        let fingerprint = fingerprint(callsite, &text);
        self.0.push(Line {
            callsite,
            fingerprint,
            text,
            similar_omitted: 0,
        });
        let similar = self.positions(|line| line.fingerprint == fingerprint);
        if similar.len() > MAX_SIMILAR_LINES {
            self.collapse(similar[1], similar[2]);
        } else if self.0.len() > MAX_LINES {
            self.evict();
        }
    }

    /// Removes the oldest line of the statement that has logged the most lines.
    fn evict(&mut self) {
        let mut counts: HashMap<&'static str, usize> = HashMap::new();
        for line in &self.0 {
            *counts.entry(line.callsite).or_default() += 1;
        }
        // Of equal maxima, this returns the last one, which is the oldest line.
        let callsites = self.0.iter().rev().map(|line| line.callsite);
        let busiest = callsites.max_by_key(|callsite| counts.get(callsite).copied());
        match self.positions(|line| Some(line.callsite) == busiest)[..] {
            [oldest, next, ..] => self.collapse(oldest, next),
            _ => {
                self.0.remove(0);
            }
        }
    }

    fn positions(&self, is_wanted: impl Fn(&Line) -> bool) -> Vec<usize> {
        let all = 0..self.0.len();
        all.filter(|at| is_wanted(&self.0[*at])).collect()
    }

    /// Removes a line, and counts it in a later one.
    fn collapse(&mut self, removed: usize, later: usize) {
        let count = self.0[removed].similar_omitted + 1;
        self.0[later].similar_omitted += count;
        self.0.remove(removed);
    }
}

/// Makes a writer for each log line.
pub(super) struct RecentLog;

impl<'a> MakeWriter<'a> for RecentLog {
    type Writer = Recent;

    fn make_writer(&'a self) -> Recent {
        Recent::default()
    }

    fn make_writer_for(&'a self, metadata: &Metadata<'_>) -> Recent {
        // The name of an event is its file and line.
        Recent {
            callsite: metadata.name(),
            bytes: Vec::new(),
        }
    }
}

/// A writer that captures one log line and stores it when dropped.
#[derive(Default)]
pub(super) struct Recent {
    callsite: &'static str,
    bytes: Vec<u8>,
}

impl Write for Recent {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let room = MAX_LINE_BYTES.saturating_sub(self.bytes.len());
        self.bytes.extend(bytes.iter().take(room));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Recent {
    fn drop(&mut self) {
        let mut line = without_colours(&String::from_utf8_lossy(&self.bytes));
        if self.bytes.len() == MAX_LINE_BYTES {
            drop_last_word(&mut line);
        }
        let mut lines = LINES.lock();
        lines.push(self.callsite, line);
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
        log(&"x".repeat(2 * MAX_LINE_BYTES));
        assert_eq!(warnings()[1].len(), MAX_LINE_BYTES);
    }

    #[test]
    fn repetitions_are_collapsed_and_counted() {
        let mut lines = Lines(Vec::new());
        lines.push("a.rs:1", "no quorum".to_owned());
        for n in 0..1000 {
            lines.push("a.rs:1", format!(r#"{{"busy":{n}}}"#));
        }
        let shown: Vec<_> = lines.0.iter().map(Line::render).collect();
        assert_eq!(shown.len(), 1 + MAX_SIMILAR_LINES);
        let counted = r#"{"busy":996,"similar_omitted":995}"#;
        assert_eq!(shown[..3], ["no quorum", r#"{"busy":0}"#, counted]);
    }

    #[test]
    fn a_frequent_warning_displaces_only_itself() {
        let mut lines = Lines(Vec::new());
        lines.push("a.rs:1", "no quorum".to_owned());
        for n in 1..=MAX_LINES {
            lines.push("b.rs:1", "x".repeat(n));
        }
        assert_eq!(lines.0.len(), MAX_LINES);
        assert_eq!(lines.0[0].render(), "no quorum");
        assert_eq!(lines.0[1].render(), "xx similar_omitted=1");
    }
}
