//! `hearth user export` and `hearth user erase`: export and erasure of a user's personal data.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Arg, ArgMatches, value_parser};

use crate::cli::Failure;
use crate::cli::arguments::YES;
use crate::cli::commands::backup::target::Target as NewFile;
use crate::cli::progress::Progress;
use crate::cli::prompt;
use crate::cli::request::{self, path, question, text};
use crate::cli::shell::Shell;
use crate::cli::verb::{Target, Verb, get};

const FILE: &str = "file";
/// The endpoint that previews an erasure.
pub const BELONGINGS: Target = get("/users/{username}/erasure").own();
/// Extra time for an erasure, which reads all of the user's messages.
const PATIENCE: Duration = Duration::from_secs(3600);

pub fn file() -> Vec<Arg> {
    let file = Arg::new(FILE).value_name("FILE");
    let about =
        "The file to write; in a directory it is named after the user [default: standard output]";
    vec![file.value_parser(value_parser!(PathBuf)).help(about)]
}

pub fn export(shell: &Shell, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let file = matches.get_one::<PathBuf>(FILE);
    let Some(file) = file.filter(|file| *file != Path::new("-")) else {
        let answer = request::answer(shell, verb, matches)?;
        return shell.output.copy(answer.reader());
    };
    let name = text(matches, "{username}").unwrap_or_default();
    let mut file = match file.is_dir() {
        true => NewFile::open(&file.join(format!("{name}.xml")))?,
        false => NewFile::open(file)?,
    };
    let answer = request::answer(shell, verb, matches)?;
    io::copy(
        &mut Progress::new(answer.reader(), "exporting", None),
        &mut file,
    )?;
    file.finish()?;
    shell.done(verb, &name);
    Ok(())
}

/// Shows what will be erased, asks for confirmation, and erases it.
pub fn erase(shell: &Shell, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let patiently = |target: Target| -> Result<_, Failure> {
        let path = path(target, |id| text(matches, id))?;
        Ok(question(target, &path)?.patient(PATIENCE))
    };
    if !matches.get_flag(YES) && prompt::is_possible() {
        let found = shell.client.ask(&patiently(BELONGINGS)?)?;
        shell.output.record(found.reader())?;
    }
    let name = text(matches, "{username}");
    shell.confirm(verb, matches, name.as_slice())?;
    let mut erasure = patiently(verb.target)?;
    erasure.path += &request::query(verb.target, matches)?;
    shell.output.record(shell.client.ask(&erasure)?.reader())
}
