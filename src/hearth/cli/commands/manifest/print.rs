//! Prints the node's report of a change.

use hearth_service::manifest::{ChangeAction, ChangeReport, FieldChange, ItemChange, Kind};
use hearth_state::atomic::AdminLockout;

use super::body::Body;
use crate::cli::failure::warn;
use crate::cli::output::sanitize;
use crate::cli::{Failure, print_stdout};

pub(super) fn label(kind: Kind, name: &str) -> String {
    match name {
        "" => kind.noun().to_owned(),
        name if name != name.trim() => format!("{} {name:?}", kind.noun()),
        name => format!("{} {name}", kind.noun()),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Tense {
    /// For a diff and a dry run.
    Planned,
    Applied,
}

pub(super) fn report(
    report: &mut ChangeReport,
    body: &Body,
    as_json: bool,
    tense: Tense,
) -> Result<(), Failure> {
    hide_variables(report, body);

    match as_json {
        true => print_stdout(&(serde_json::to_string_pretty(report)? + "\n"))?,
        false => print_stdout(&String::from_iter(report.changes.iter().map(lines)))?,
    }

    for warning in &report.warnings {
        let location = body.sources.get(&warning.item).map(|declared| {
            format!(
                "{}: {}",
                declared.location(&[]),
                declared.label(warning.item.kind)
            )
        });
        let about = location.unwrap_or_else(|| label(warning.item.kind, &warning.item.name));
        warn(&format!("{about}: {}", warning.message));
    }
    if let Some(lockout) = report.lockout {
        warn(&AdminLockout::from(lockout).to_string());
    }

    eprintln!("{}", summary(report, tense == Tense::Applied));
    Ok(())
}

/// The output never shows the value of a variable.
fn hide_variables(report: &mut ChangeReport, body: &Body) {
    let is_filled = |change: &&mut ItemChange| {
        change.kind == Kind::Properties && body.filled_properties.contains(&change.name)
    };

    for change in report.changes.iter_mut().filter(is_filled) {
        change.fields = vec![FieldChange::secret(
            "value",
            change.action != ChangeAction::Create,
            true,
        )];
    }
}

/// The item with one line for each field.
fn lines(change: &ItemChange) -> String {
    let sign = match change.action {
        ChangeAction::Create => '+',
        ChangeAction::Update => '~',
        ChangeAction::Delete => '-',
    };
    let note = if change.consequence {
        " (as a consequence)"
    } else {
        ""
    };

    let mut text = format!(
        "{sign} {}{note}\n",
        sanitize(&label(change.kind, &change.name))
    );
    for field in &change.fields {
        text += &format!("    {}\n", sanitize(&line(change, field)));
    }
    text
}

fn line(
    change: &ItemChange,
    FieldChange {
        path,
        old,
        new,
        secret,
    }: &FieldChange,
) -> String {
    let path = path.join(".");

    match (&change.default, new.is_null()) {
        (_, true) if *secret => format!("- {path}: (secret)"),
        (_, false) if *secret => format!("+ {path}: (secret)"),
        (Some(default), _) => format!(
            "~ {path}: {old} -> {} (the default)",
            serde_json::Value::from(default.as_str())
        ),
        (None, true) => format!("- {path}: {old}"),
        (None, false) if old.is_null() || change.action == ChangeAction::Create => {
            format!("+ {path}: {new}")
        }
        (None, false) => format!("~ {path}: {old} -> {new}"),
    }
}

fn summary(report: &ChangeReport, is_applied: bool) -> String {
    if report.replayed {
        return "The manifest was applied, but the response was lost. The audit log lists its changes.".to_owned();
    }

    let count = |action| {
        report
            .changes
            .iter()
            .filter(|change| change.action == action)
            .count()
    };
    let [created, updated, deleted] = [
        ChangeAction::Create,
        ChangeAction::Update,
        ChangeAction::Delete,
    ]
    .map(count);
    let mut text = match (report.changes.is_empty(), is_applied) {
        (true, _) => "No changes.".to_owned(),
        (false, true) => format!("{created} created, {updated} changed, {deleted} deleted."),
        (false, false) => format!("{created} to create, {updated} to change, {deleted} to delete."),
    };

    if report.hidden > 0 {
        text += &format!(
            " Further items that change, and that these credentials cannot read: {}.",
            report.hidden
        );
    }
    if !report.atomic {
        text += " The change is not atomic: it takes several steps, with restrictions first.";
    }
    if report.kept > 0 && (!is_applied || report.changes.is_empty()) {
        text += &format!(
            " Not in the manifest, and kept without --prune: {}.",
            report.kept
        );
    }
    text
}
