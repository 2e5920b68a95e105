//! `hearth export`: writes the cluster's data as XEP-0227.

mod convert;
mod private;

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, BufRead, BufReader, BufWriter};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use clap::Args;
use hearth_rest::handlers as api;

use self::convert::{Converter, Omitted, Server};
use super::backup::target::OutputFile as NewFile;
use crate::cli::connect_options::ConnectOptions;
use crate::cli::output::{Output, terminal};
use crate::cli::progress::Progress;
use crate::cli::{Failure, Status, refusal, request};

/// The file name used when the target is a directory.
const DEFAULT_FILE_NAME: &str = "hearth.xml";

/// Export everything that another server can use: accounts with their password hashes, rosters,
/// messages, groups, rooms and settings.
///
/// The format is XEP-0227, with extensions that only `hearth import` reads. Use --for to move to
/// ejabberd or Prosody. An export contains password hashes and all messages, so keep it safe. Secret
/// properties, such as the API secret and the LDAP bind password, are named but not exported.
#[derive(Args, Debug)]
pub(crate) struct Export {
    /// The file to write; in a directory it is called hearth.xml [default: standard output].
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    /// Write the format that this server imports. For Prosody, FILE is a new or empty directory.
    #[arg(long = "for", value_name = "SERVER")]
    server: Option<Server>,
    #[command(flatten)]
    connection: ConnectOptions,
    #[command(flatten)]
    output: Output,
}

impl Export {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let file = self.file.filter(|file| *file != Path::new("-"));
        if self.server == Some(Server::Prosody) && file.is_none() {
            let text = "Prosody reads one file per account; specify a directory";
            return Err(refusal(Status::Usage, text));
        }
        let client = self.connection.client()?;
        let fetch = || client.execute(&request::to(&api::backup::EXPORT));
        let download = || Ok::<_, Failure>(Progress::new(fetch()?.reader(), "exporting", None));
        let Some(server) = self.server else {
            let Some(file) = file else {
                return self.output.copy(fetch()?.reader());
            };
            let mut file = create(&file)?;
            io::copy(&mut download()?, &mut file)?;
            file.finish()?;
            return Ok(());
        };
        let mut converter = Converter::new(BufReader::new(download()?))?;
        match (server, file) {
            (Server::Prosody, Some(directory)) => write_directory(&mut converter, &directory)
                .map_err(|error| format!("{}: {error}", directory.display()))?,
            (Server::Ejabberd, Some(file)) => {
                let mut file = create(&file)?;
                converter.write_ejabberd(&mut BufWriter::new(&mut file))?;
                file.finish()?;
            }
            (_, None) => converter.write_ejabberd(&mut BufWriter::new(terminal::stdout()))?,
        }
        let Omitted {
            locked,
            without_password,
        } = { converter }.omitted;
        warn(
            "locked accounts are exported without their password",
            &locked,
        );
        warn(
            "accounts without a stored password, such as those from LDAP, need a new one",
            &without_password,
        );
        Ok(())
    }
}

fn create(path: &Path) -> Result<NewFile, Failure> {
    match path.is_dir() {
        true => NewFile::open(&path.join(DEFAULT_FILE_NAME)),
        false => NewFile::open(path),
    }
}

/// Writes Prosody's files. After a failure none is left, so a partial export cannot be imported.
fn write_directory(converter: &mut Converter<impl BufRead>, directory: &Path) -> io::Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory)?;
    if fs::read_dir(directory)?.next().is_some() {
        return Err(io::Error::other(
            "the directory is not empty; specify a new or empty one",
        ));
    }
    let mut created = Vec::new();
    let outcome = converter.write_prosody(|name| {
        if name.contains('/') {
            return Err(io::Error::other(format!("{name} is not a valid file name")));
        }
        let path = directory.join(name);
        let file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&path)?;
        created.push(path);
        Ok(BufWriter::new(file))
    });
    if outcome.is_err() {
        for path in created {
            let _ = fs::remove_file(path); // the first error is the one to report
        }
    }
    outcome
}

fn warn(what: &str, accounts: &[String]) {
    if !accounts.is_empty() {
        eprintln!("warning: {what}: {}", accounts.join(", "));
    }
}
