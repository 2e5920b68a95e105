//! `hearth secret`: generates a cluster secret.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use clap::Args;
use hearth_base::ids;

use crate::cli::Failure;

#[derive(Args, Debug)]
pub(crate) struct Secret {
    /// The file to create, readable only by its owner.
    #[arg(value_name = "FILE")]
    file: PathBuf,
}

impl Secret {
    /// Leaves an existing file unchanged.
    pub(crate) fn run(self) -> Result<(), Failure> {
        let failed = |error: io::Error| format!("{}: {error}", self.file.display());
        if self.file.try_exists().map_err(failed)? {
            return Ok(());
        }
        let secret = ids::random_secret()? + &ids::random_secret()?;
        create_atomically(&self.file, &secret).map_err(failed)?;
        Ok(())
    }
}

/// Writes a temporary file and hard-links it into place, so that nobody sees a partial file. Of two
/// concurrent runs, one wins.
fn create_atomically(file: &Path, secret: &str) -> io::Result<()> {
    let dir = file
        .parent()
        .filter(|dir| !dir.as_os_str().is_empty())
        .unwrap_or(Path::new("."));
    let temp_file = dir.join(format!(".secret-{}", std::process::id()));
    let mut out = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(&temp_file)?;
    writeln!(out, "{secret}")?;
    out.sync_all()?;
    let linked = fs::hard_link(&temp_file, file);
    fs::remove_file(&temp_file)?;
    match linked {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        _ => File::open(dir)?.sync_all(),
    }
}
