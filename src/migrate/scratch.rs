//! Temporary files for data that does not fit in memory.
//!
//! They are unlinked at once, so nothing else can open them, and they disappear when the process
//! exits.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;

use hearth_base::ids;

/// A directory for large temporary files. `/var/tmp` is preferred to `/tmp`, which is often in
/// memory.
pub fn folder() -> PathBuf {
    let chosen = std::env::var_os("TMPDIR").map(PathBuf::from);
    let candidates = [chosen, Some("/var/tmp".into())].into_iter().flatten();
    candidates
        .into_iter()
        .find(|directory| directory.is_dir())
        .unwrap_or_else(std::env::temp_dir)
}

/// # Errors
/// The directory is not writable.
pub fn create() -> io::Result<File> {
    let name = ids::random_uuid().map_err(io::Error::other)?;
    let path = folder().join(format!(".hearth-import-{name}"));
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&path)?;
    fs::remove_file(&path)?;
    Ok(file)
}
