//! `hearth cluster report`: writes the diagnostics of all nodes into one archive for a bug report.
//!
//! A report is needed most when the cluster is broken, so a part that cannot be collected is named
//! with its reason and does not fail the command.

mod archive;
mod collect;

use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

use clap::{Arg, ArgAction, ArgMatches, value_parser};
use hearth_base::clock::Timestamp;
use serde_json::json;

use crate::cli::commands::backup::target::OutputFile;
use crate::cli::shell::CommandContext;
use crate::cli::verb::Verb;
use crate::cli::{Failure, Status, refusal};

const FILE: &str = "archive";
const FORCE: &str = "force";

pub(super) fn arguments() -> Vec<Arg> {
    vec![
        Arg::new(FILE)
            .value_name("FILE")
            .value_parser(value_parser!(PathBuf))
            .required(true)
            .help("The .tar.gz file to write, a directory for a file with a timestamped name, or - for standard output"),
        Arg::new(FORCE)
            .long("force")
            .action(ArgAction::SetTrue)
            .help("Replace the file if it exists"),
    ]
}

pub(super) fn run(shell: &CommandContext, _: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let now = Timestamp::now();
    let argument = matches.get_one::<PathBuf>(FILE).ok_or("FILE is missing")?;
    let path = destination(argument, now, matches.get_flag(FORCE))?;
    let out = OutputFile::open(&path)?;
    let report = collect::collect(&shell.client)?;
    let written = report.write(out, now)?.finish()?;
    for missing in report.missing() {
        eprintln!("hearth: the report lacks {missing}");
    }
    let Some(file) = written else {
        return Ok(());
    };
    let summary = json!({ "file": file.to_string_lossy(), "missingParts": report.missing().len() });
    shell.output.record(summary.to_string().as_bytes())
}

/// The path to write to.
fn destination(argument: &Path, now: Timestamp, may_replace: bool) -> Result<PathBuf, Failure> {
    if argument == Path::new("-") {
        if io::stdout().is_terminal() {
            let text = "refusing to write an archive to a terminal; specify a file, or use a pipe";
            return Err(refusal(Status::Usage, text));
        }
        return Ok(argument.to_owned());
    }
    let path = if argument.is_dir() {
        let stamp = now.to_stamp().replace(':', "");
        let seconds = stamp.split('.').next().unwrap_or_default();
        argument.join(format!("hearth-report-{seconds}Z.tar.gz"))
    } else if argument.to_string_lossy().ends_with('/') {
        let text = format!("{}: no such directory", argument.display());
        return Err(refusal(Status::Failed, text));
    } else {
        argument.to_owned()
    };
    if path.is_file() && !may_replace {
        let text = format!("{} exists; use --force to replace it", path.display());
        return Err(refusal(Status::Conflict, text));
    }
    Ok(path)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_gets_a_timestamped_file_that_is_replaced_only_on_request() {
        let dir = tempfile::tempdir().unwrap();
        let path = destination(dir.path(), Timestamp(61_000), false).unwrap();
        assert!(path.ends_with("hearth-report-1970-01-01T000101Z.tar.gz"));
        std::fs::write(&path, "").unwrap();
        assert!(destination(&path, Timestamp(0), false).is_err());
        assert_eq!(destination(&path, Timestamp(0), true).unwrap(), path);
        let missing = destination(&dir.path().join("none/"), Timestamp(0), false);
        assert!(missing.unwrap_err().to_string().contains("none/: no such"));
    }
}
