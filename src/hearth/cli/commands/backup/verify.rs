//! `hearth backup verify`: reads a backup or an archive to its end.

use std::fmt::Write;

use clap::Args;
use hearth_backup::{Archive, Gap, Verification};
use serde_json::json;

use super::list::period_json;
use super::{Source, contents, incomplete, show};
use crate::cli::output::{Output, sanitize};
use crate::cli::{Failure, Status, print_stdout, refusal};

/// Verify a backup and print a summary of its contents, or verify an archive and print what it can restore.
///
/// The exit status is 7 if a backup is incomplete, or if a file of an archive is missing or corrupt.
#[derive(Args, Debug)]
pub(super) struct Verify {
    #[command(flatten)]
    source: Source,
    /// Also replay each chain of an archive, and compare the result with the next base backup.
    #[arg(long)]
    replay: bool,
    #[command(flatten)]
    output: Output,
}

impl Verify {
    pub(super) fn run(&self) -> Result<(), Failure> {
        match self.source.archive(&[("--replay", self.replay)])? {
            Some(archive) => self.verify_archive(&archive),
            None => self.verify_file(),
        }
    }

    fn verify_file(&self) -> Result<(), Failure> {
        let mut inspection = self.source.open("reading")?;
        let read = inspection.try_for_each(|record| record.map(drop));
        read.map_err(|error| self.source.named(&error))?;

        let failure = incomplete(&inspection);
        let shown = show(&self.output, contents(inspection));
        failure.map_or(shown, Err)
    }

    fn verify_archive(&self, archive: &Archive) -> Result<(), Failure> {
        let found = hearth_backup::verify(archive, self.replay)?;
        Source::warn_if_unused(&archive.keys);

        let shown = match self.output.is_human_readable() {
            true => print_stdout(&describe(&found)?),
            false if self.output.is_quiet() => Ok(()),
            false => self.output.record(to_json(&found).as_bytes()),
        };
        match found.problems.len() {
            0 => shown,
            1 => Err(refusal(Status::Unhealthy, "the archive has 1 problem")),
            count => Err(refusal(
                Status::Unhealthy,
                format!("the archive has {count} problems"),
            )),
        }
    }
}

fn describe(found: &Verification) -> Result<String, Failure> {
    // The periods come from the names of the files, so a problem can put a part of one out of reach.
    let label = match found.problems.is_empty() {
        true => "restorable",
        false => "uncertain",
    };

    let mut text = String::new();
    for period in &found.periods {
        writeln!(text, "{label:<10}  {period}")?;
    }
    for Gap { history, from, to } in &found.gaps {
        writeln!(
            text,
            "gap         {} to {} ({history})",
            from.to_stamp(),
            to.to_stamp()
        )?;
    }
    for problem in &found.problems {
        writeln!(text, "problem     {}", sanitize(problem))?;
    }
    Ok(text)
}

fn to_json(found: &Verification) -> String {
    let gap = |gap: &Gap| {
        json!({
            "cluster": gap.history.cluster,
            "history": gap.history.number,
            "from": gap.from.to_stamp(),
            "to": gap.to.to_stamp(),
        })
    };

    let document = json!({
        "periods": Vec::from_iter(found.periods.iter().map(period_json)),
        "gaps": Vec::from_iter(found.gaps.iter().map(gap)),
        "problems": found.problems,
    });
    document.to_string()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_backup::{History, Period};
    use hearth_base::clock::Timestamp;

    use super::*;

    #[test]
    fn a_period_is_called_restorable_only_if_every_file_could_be_read() {
        let mut found = Verification::default();
        found.periods.push(Period {
            history: History {
                cluster: Default::default(),
                number: 1,
            },
            from: Timestamp::default(),
            to: Timestamp::default(),
            first_index: 1,
            last_index: 2,
            bases: 1,
        });
        assert!(describe(&found).unwrap().starts_with("restorable  "));

        found.problems.push("a file is corrupt".to_owned());
        assert!(describe(&found).unwrap().starts_with("uncertain   "));
    }
}
