//! The plan or the result of an undeletion, for the operator.

use std::fmt;

use hearth_base::single_line::one_line;
use serde::Serialize;

use super::protocol::{Outcome, Status};

/// How many of an item's missing links the text names.
const NAMED_MAX: usize = 10;

#[derive(Debug, Serialize)]
pub struct Report {
    pub items: Vec<ReportItem>,
}

#[derive(Debug, Serialize)]
pub struct ReportItem {
    /// `user`, `group`, `room` or `file`.
    pub kind: &'static str,
    pub name: String,
    #[serde(flatten)]
    pub outcome: Outcome,
}

impl Report {
    pub fn with_status(&self, status: Status) -> impl Iterator<Item = &ReportItem> {
        self.items
            .iter()
            .filter(move |item| item.outcome.status == status)
    }

    /// Such as `2 users, 1 room`.
    pub fn counts(&self, status: Status) -> String {
        let counts = ["user", "group", "room", "file"]
            .into_iter()
            .filter_map(|kind| {
                match self
                    .with_status(status)
                    .filter(|item| item.kind == kind)
                    .count()
                {
                    0 => None,
                    1 => Some(format!("1 {kind}")),
                    count => Some(format!("{count} {kind}s")),
                }
            });
        let text = counts.reduce(|all, one| format!("{all}, {one}"));
        text.unwrap_or_else(|| "nothing".into())
    }
}

/// Files are listed only if they do not return.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut listed = self
            .items
            .iter()
            .filter(|item| item.kind != "file" || !item.outcome.notes.is_empty());
        listed.try_for_each(|item| write!(f, "{item}"))
    }
}

impl fmt::Display for ReportItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Outcome {
            status,
            notes,
            missing,
        } = &self.outcome;
        let status = match status {
            Status::Present => "exists",
            Status::Planned => "undelete",
            Status::Undeleted => "undeleted",
            Status::Returned => "already undeleted",
            Status::Skipped => "left alone",
            Status::Failed => "failed",
        };
        writeln!(f, "{} {}: {status}", self.kind, one_line(self.name.clone()))?;
        let (named, others) = missing.split_at(missing.len().min(NAMED_MAX));
        let links = match (named.join(", "), others.len()) {
            _ if missing.is_empty() => None,
            (named, 0) => Some(format!("not linked to the deleted {named}")),
            (named, more) => Some(format!("not linked to the deleted {named} and {more} more")),
        };
        let mut lines = notes.iter().cloned().chain(links);
        lines.try_for_each(|line| writeln!(f, "    {}", one_line(line)))
    }
}
