//! The notes of an import report: what was skipped, and what needs attention.

use std::collections::BTreeSet;

use hearth_migrate::{Lines, Report, kind_label};
use hearth_service::Service;
use hearth_service::import::ImportResult;
use hearth_service::import::report::{NoteKind, ReportNote};

/// How many accounts without a password share one note of the report.
const NAMES_PER_NOTE: usize = 20;

/// What the dump itself shows: open decisions, warnings, missing passwords, and what cannot be imported.
pub(crate) fn dump_notes(service: &Service, mut report: Report) -> Vec<ReportNote> {
    let state = service.local();
    report.apply_remedies(|key| state.properties.value(key).map(str::to_owned));
    let decisions = report
        .to_decide()
        .into_iter()
        .chain(report.warnings())
        .map(|section| (NoteKind::Attention, section));
    let losses = report
        .sections()
        .map(|section| (NoteKind::Skipped, section));
    let mut notes = Vec::new();
    for (kind, section) in decisions.chain(losses) {
        if let Lines::Notes { shown, more } = section.lines {
            for (subject, reason) in shown {
                notes.push(ReportNote::new(kind, subject, reason));
            }
            if more > 0 {
                let reason = "hearth import --check --json lists all of them";
                notes.push(ReportNote::new(
                    kind,
                    format!("{more} more reasons"),
                    reason,
                ));
            }
        }
    }
    for names in report.passwords.none.chunks(NAMES_PER_NOTE) {
        let reason = "no password: cannot log in until one is set";
        notes.push(ReportNote::new(
            NoteKind::Attention,
            names.join(", "),
            reason,
        ));
    }
    notes
}

/// The objects that were refused or skipped, or that differ from existing ones.
pub(crate) fn outcome_notes(done: &ImportResult) -> Vec<ReportNote> {
    let warning = |text: &String| ReportNote::new(NoteKind::Attention, "import", text);
    let mut notes: Vec<_> = done.warnings.iter().map(warning).collect();
    for (kind, tally) in &done.kinds {
        let mut add = |name: &str, reason: &str| {
            let subject = format!("{}: {name}", kind_label(kind));
            notes.push(ReportNote::new(NoteKind::Attention, subject, reason));
        };
        for (name, reason) in &tally.reasons {
            add(name, reason);
        }
        for name in &tally.differing {
            add(
                name,
                "already exists with different data, and was left unchanged",
            );
        }

        // Notes are stored in the audit log, which must not get the names of erased people.
        let reasons: BTreeSet<_> = tally.removals.iter().map(|(_, reason)| reason).collect();
        for reason in reasons {
            add(
                "some were left out",
                &format!("{reason}; hearth import --check --against-cluster names them"),
            );
        }

        let listed = (tally.reasons.len() + tally.differing.len()) as u64;
        let more = (tally.refused + tally.different).saturating_sub(listed);
        if more > 0 {
            add(&format!("{more} more"), "only the first names are recorded");
        }
    }
    notes
}
