//! Reports of past imports, read from the audit log, so that every node has them across restarts.
//!
//! Every import has an entry for its start and one with its counts. The console adds a third, with
//! notes on what was left out and what needs attention.

use std::collections::BTreeMap;

use hearth_base::clock::Timestamp;
use hearth_state::audit::{Command as Audit, Entry};
use hearth_state::{Command, State};
use serde::Serialize;

use super::history::{BEGIN_SUMMARY, END_SUMMARY};
use super::{Importer, Tally};
use crate::common::backend::Request;
use crate::{AuditText, Caller, ServiceError};

const NOTES_SUMMARY: &str = "reported on an import";
/// Separates the subject of a note from its reason.
const SEPARATOR: &str = " — ";
/// How many reports are available.
const MAX_REPORTS: usize = 20;
/// The approximate maximum size of an import's notes. Further notes are only counted.
const MAX_NOTES_BYTES: usize = 64 << 10;
/// The maximum length of a note's subject or reason.
const MAX_TEXT_CHARS: usize = 1000;

#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct ImportReport {
    /// The id of the audit entry that records the start.
    pub id: u64,
    /// The name of the dump.
    pub source: String,
    /// Who started the import, and on which node.
    pub by: String,
    pub node: String,
    pub started: Timestamp,
    /// `None` while the import is running, and if it has failed or was interrupted.
    pub ended: Option<Timestamp>,
    /// The counts by kind of object, without names.
    pub kinds: BTreeMap<String, Tally>,
    /// `None` if none were recorded.
    pub notes: Option<Vec<ReportNote>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ReportNote {
    pub kind: NoteKind,
    pub subject: String,
    pub reason: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum NoteKind {
    /// Why the import has failed.
    Failure,
    /// An administrator should look at it.
    Attention,
    /// It was left out, or imported with changes.
    Skipped,
}

impl NoteKind {
    const ALL: [Self; 3] = [Self::Failure, Self::Attention, Self::Skipped];

    fn prefix(self) -> &'static str {
        match self {
            Self::Failure => "failed: ",
            Self::Attention => "needs attention: ",
            Self::Skipped => "skipped or changed: ",
        }
    }
}

impl ReportNote {
    pub fn new(kind: NoteKind, subject: impl Into<String>, reason: impl Into<String>) -> Self {
        Self {
            kind,
            subject: subject.into(),
            reason: reason.into(),
        }
    }

    fn line(&self) -> String {
        let shortened = |text: &str| match text.char_indices().nth(MAX_TEXT_CHARS) {
            Some((cut, _)) => format!("{}…", &text[..cut]),
            None => text.to_owned(),
        };
        let (subject, reason) = (shortened(&self.subject), shortened(&self.reason));
        format!("{}{subject}{SEPARATOR}{reason}", self.kind.prefix())
    }

    fn parse(line: &str) -> Option<Self> {
        NoteKind::ALL.into_iter().find_map(|kind| {
            let (subject, reason) = line.strip_prefix(kind.prefix())?.split_once(SEPARATOR)?;
            Some(Self::new(kind, subject, reason))
        })
    }
}

fn note_lines(notes: &[ReportNote]) -> Vec<String> {
    let mut size = 0;
    let lines = notes.iter().map(ReportNote::line).take_while(|line| {
        size += line.len();
        size <= MAX_NOTES_BYTES
    });
    let mut lines: Vec<String> = lines.collect();
    if lines.len() < notes.len() {
        let subject = format!("{} more notes", notes.len() - lines.len());
        let reason = "they do not fit in the report";
        lines.push(ReportNote::new(NoteKind::Attention, subject, reason).line());
    }
    lines
}

/// Reverses [`Tally::text`].
pub(super) fn parse_tally(text: &str) -> Tally {
    let count = |(_, label): (u64, &str)| -> u64 {
        let before = text.find(label).map(|at| &text[..at]);
        let digits = before.and_then(|before| before.split_whitespace().next_back());
        digits.and_then(|digits| digits.parse().ok()).unwrap_or(0)
    };
    let [
        new,
        same,
        replaced,
        different,
        refused,
        skipped,
        removed,
        expired,
    ] = Tally::default().counts().map(count);
    Tally {
        new,
        same,
        replaced,
        different,
        refused,
        skipped,
        removed,
        expired,
        ..Tally::default()
    }
}

/// The reports in the part of the audit log that has been read, newest first.
#[derive(Clone, Debug, Default)]
pub(super) struct ReportLog {
    /// The id of the next audit entry to read.
    next: u64,
    reports: Vec<ImportReport>,
}

impl ReportLog {
    fn record(&mut self, entry: &Entry) {
        self.next = entry.id + 1;
        let text = &entry.text;
        if let Some(source) = text.summary.strip_prefix(BEGIN_SUMMARY) {
            let report = ImportReport {
                id: entry.id,
                source: source.to_owned(),
                by: text.username.clone(),
                node: text.node.clone(),
                started: entry.at,
                ..ImportReport::default()
            };
            self.reports.insert(0, report);
            self.reports.truncate(MAX_REPORTS);
            return;
        }

        // The later entries do not name their import, so they count for the actor's latest one.
        let mut reports = self.reports.iter_mut();
        let Some(report) = reports.find(|report| report.by == text.username) else {
            return;
        };

        let lines = text.details.as_deref().unwrap_or_default().lines();
        if text.summary == NOTES_SUMMARY {
            report.notes = Some(lines.filter_map(ReportNote::parse).collect());
        } else if text.summary == END_SUMMARY && report.ended.is_none() {
            report.ended = Some(entry.at);
            for (kind, counts) in lines.filter_map(|line| line.split_once(" = ")) {
                let tally = report.kinds.entry(kind.to_owned()).or_default();
                tally.merge(parse_tally(counts));
            }
        }
    }
}

impl Importer {
    /// The reports of the latest imports whose audit entries have not expired, newest first.
    ///
    /// # Errors
    /// The audit log cannot be read.
    pub async fn reports(&self, state: &State) -> Result<Vec<ImportReport>, ServiceError> {
        let mut cached = self.report_log.lock().await;
        if cached.next <= state.audit.last() {
            let log = ReportLog::clone(&cached);
            let read = self.audit.fold(state, log.next, log, ReportLog::record);
            *cached = read.await?;
        }
        let first = state.audit.first();
        let kept = cached.reports.iter().filter(|report| report.id >= first);
        Ok(kept.cloned().collect())
    }

    /// Adds notes to the report of the caller's latest import.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn record_notes(
        &self,
        caller: &Caller,
        notes: &[ReportNote],
    ) -> Result<(), ServiceError> {
        let text = AuditText::with_details(NOTES_SUMMARY, note_lines(notes));
        let command = Command::Audit(Audit::WriteEntry);
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }
}

#[cfg(test)]
mod tests {
    use hearth_state::audit::NewEntry;

    use super::*;

    fn entry(id: u64, by: &str, summary: &str, details: &str) -> Entry {
        Entry {
            id,
            at: Timestamp(id as i64),
            text: NewEntry {
                username: by.into(),
                node: "one".into(),
                summary: summary.into(),
                details: Some(format!("{details}\nvia admin console from 127.0.0.1")),
                changes: None,
                personal: None,
                subjects: None,
            },
            hash: [0; 32],
            sealed: Vec::new(),
            subjects: None,
        }
    }

    #[test]
    fn every_count_is_read_back() {
        let tally = Tally {
            new: 1,
            same: 20,
            replaced: 3,
            different: 4,
            refused: 5,
            skipped: 6,
            removed: 8,
            expired: 700,
            ..Tally::default()
        };
        for tally in [tally, Tally::default()] {
            assert_eq!(parse_tally(&tally.text()), tally);
        }
    }

    #[test]
    fn overlapping_imports_get_their_own_counts_and_notes() {
        let notes = vec![ReportNote::new(NoteKind::Skipped, "a: b", "c = d — e")];
        let counts = "users = 2 new\nusers = 1 new, 1 replaced";
        let mut log = ReportLog::default();
        for entry in [
            entry(1, "ann", "began to import a.sql", "users = 4"),
            entry(2, "bob", "began to import b.sql", ""),
            entry(3, "ann", END_SUMMARY, counts),
            entry(4, "ann", NOTES_SUMMARY, &note_lines(&notes).join("\n")),
        ] {
            log.record(&entry);
        }
        let (bob, ann) = (&log.reports[0], &log.reports[1]);
        assert_eq!((bob.source.as_str(), bob.ended), ("b.sql", None));
        assert_eq!(ann.ended, Some(Timestamp(3)));
        assert_eq!(ann.kinds["users"].text(), "3 new, 1 replaced");
        assert_eq!(ann.notes, Some(notes));
    }

    #[test]
    fn notes_that_do_not_fit_are_counted() {
        let note = ReportNote::new(NoteKind::Attention, "é".repeat(5000), "too long");
        let lines = note_lines(&vec![note; 100]);
        assert!(lines.concat().len() < MAX_NOTES_BYTES + 100);
        let (last, kept) = (&lines[lines.len() - 1], lines.len() - 1);
        assert!(last.contains(&format!("{} more notes", 100 - kept)));
    }
}
