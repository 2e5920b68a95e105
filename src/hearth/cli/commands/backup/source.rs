//! The arguments that name what a command reads: a backup file, or the archive of `hearth backup follow`.

use std::fmt::Display;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use clap::Args;
use hearth_backup::encryption::Keys;
use hearth_backup::{Archive, ArchiveError, Target};
use hearth_service::backup::{BackupReader, Inspection};

use crate::cli::failure::warn;
use crate::cli::progress::Progress;
use crate::cli::{Failure, Status, refusal};

#[derive(Args, Debug)]
pub(crate) struct Source {
    /// A backup file, - for standard input, or the target of `hearth backup follow`: a directory or s3://bucket/prefix.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// The file with the secret age key, if the backup is encrypted.
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
}

impl Source {
    /// Opens the archive, or returns `None` for a backup file. `options` are those that only an archive supports, each
    /// with whether it was given.
    ///
    /// # Errors
    /// The archive cannot be listed, or a backup file was given with such an option.
    pub(crate) fn archive(&self, options: &[(&str, bool)]) -> Result<Option<Archive>, Failure> {
        if Target::is_named_by(&self.file) {
            let archive =
                Archive::open(Target::open(&self.file)?, Keys::new(self.identity.clone()))?;
            return Ok(Some(archive));
        }

        match options.iter().find(|(_, is_given)| *is_given) {
            Some((option, _)) => Err(refusal(
                Status::Usage,
                format!(
                    "{option} needs the target of `hearth backup follow`, and {} is no directory",
                    self.file.display()
                ),
            )),
            None => Ok(None),
        }
    }

    /// Opens the backup file for reading and verification. `label` is shown in the progress line.
    ///
    /// # Errors
    /// The file is not a backup, or this release cannot read it.
    pub(crate) fn open(
        &self,
        label: &'static str,
    ) -> Result<Inspection<impl Read + use<>>, Failure> {
        let (file, size): (Box<dyn Read>, _) = match self.file == Path::new("-") {
            true => (Box::new(io::stdin()), None),
            false => {
                let file = File::open(&self.file).map_err(|error| self.named(&error))?;
                let size = file.metadata().map_err(|error| self.named(&error))?.len();
                (Box::new(file), Some(size))
            }
        };

        let keys = Keys::new(self.identity.clone());
        let file = keys.decrypt_if_needed(Progress::new(file, label, size));
        let file = file.map_err(|error| self.named(&error))?;
        Self::warn_if_unused(&keys);

        let reader = BackupReader::open(file).map_err(|error| self.named(&error))?;
        Ok(Inspection::new(reader))
    }

    pub(crate) fn warn_if_unused(keys: &Keys) {
        if keys.are_unused() {
            warn("--identity has no effect, because the backup is not encrypted");
        }
    }

    /// Prefixes an error with the file name.
    pub(crate) fn named(&self, error: &dyn Display) -> Failure {
        format!("{}: {error}", self.file.display()).into()
    }

    /// Gives an error of an archive its exit status.
    pub(crate) fn archive_failure(error: ArchiveError) -> Failure {
        match error {
            ArchiveError::Ambiguous(_) => refusal(Status::Usage, error.to_string()),
            error => error.into(),
        }
    }
}
