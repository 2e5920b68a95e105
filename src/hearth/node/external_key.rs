//! Finds the node's [`ExternalKeys`]. The nodes of a cluster derive theirs from the cluster secret. A standalone node has
//! no such secret, so it keeps a random key in a file that is not part of a backup.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use hearth_base::ids;
use hearth_service::ExternalKeys;

use super::StartError;

const FILE_NAME: &str = "external-key";

/// `of_cluster` is empty for a standalone node. One that has become a cluster still accepts the key in its file.
///
/// # Errors
/// The file cannot be read or written.
pub(super) fn load(dir: &Path, of_cluster: &[[u8; 32]]) -> Result<ExternalKeys, StartError> {
    let file = dir.join(FILE_NAME);
    let failed = |error| StartError::Secret(format!("cannot use {}: {error}", file.display()));

    let mut keys = of_cluster.to_vec();
    keys.extend(read(&file).map_err(failed)?);
    match keys.split_first() {
        Some((own, accepted)) => Ok(ExternalKeys::new(own, accepted)),
        None => Ok(ExternalKeys::new(&create(dir).map_err(failed)?, &[])),
    }
}

/// A file of the wrong size counts as missing, because a new key only makes devices ask for their passwords.
fn read(file: &Path) -> io::Result<Option<[u8; 32]>> {
    match fs::read(file) {
        Ok(bytes) => Ok(bytes.try_into().ok()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

fn create(dir: &Path) -> io::Result<[u8; 32]> {
    let key = ids::random_bytes().map_err(io::Error::other)?;

    // The rename keeps a crash from leaving a file of zeros, which would be a key that everybody knows.
    let unfinished = dir.join(FILE_NAME).with_extension("new");
    let mut out = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(&unfinished)?;
    out.write_all(&key)?;
    out.sync_all()?;

    fs::rename(unfinished, dir.join(FILE_NAME))?;
    File::open(dir)?.sync_all()?;
    Ok(key)
}
