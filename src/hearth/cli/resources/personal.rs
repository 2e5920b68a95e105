//! `hearth user export` and `hearth user erase`: export and erasure of a user's personal data.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Arg, ArgMatches, value_parser};
use hearth_rest::handlers as api;

use crate::cli::arguments::YES;
use crate::cli::commands::backup::target::OutputFile as NewFile;
use crate::cli::confirmation::confirm;
use crate::cli::progress::Progress;
use crate::cli::request::{self, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::Verb;
use crate::cli::{Failure, prompt};

const FILE: &str = "file";
/// Extra time for an erasure, which reads all of the user's messages.
pub(super) const ERASURE_TIMEOUT: Duration = Duration::from_secs(3600);

pub(crate) fn file() -> Vec<Arg> {
    let file = Arg::new(FILE).value_name("FILE");
    let about =
        "The file to write; in a directory it is named after the user [default: standard output]";
    vec![file.value_parser(value_parser!(PathBuf)).help(about)]
}

pub(crate) fn export(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(), Failure> {
    let file = matches.get_one::<PathBuf>(FILE);
    let Some(file) = file.filter(|file| *file != Path::new("-")) else {
        let response = request::fetch(shell, verb, matches)?;
        return shell.output.copy(response.reader());
    };
    let name = text(matches, "{username}").unwrap_or_default();
    let mut file = match file.is_dir() {
        true => NewFile::open(&file.join(format!("{name}.xml")))?,
        false => NewFile::open(file)?,
    };
    let response = request::fetch(shell, verb, matches)?;
    io::copy(
        &mut Progress::new(response.reader(), "exporting", None),
        &mut file,
    )?;
    file.finish()?;
    shell.done(verb.name, &name);
    Ok(())
}

/// Shows what will be erased, asks for confirmation, and erases it.
pub(crate) fn erase(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(), Failure> {
    if !matches.get_flag(YES) && prompt::is_interactive() {
        let preview = request::to_item(&api::privacy::PREVIEW_ERASURE, |id| text(matches, id))?;
        let found = shell
            .client
            .execute(&preview.with_extra_time(verb.extra_time))?;
        shell.output.record(found.reader())?;
    }
    let name = text(matches, "{username}");
    confirm(shell, verb, matches, name.as_slice())?;
    shell
        .output
        .record(request::fetch(shell, verb, matches)?.reader())
}
