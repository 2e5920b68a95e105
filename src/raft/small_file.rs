//! A value in a file of the data directory, with a checksum. A damaged file counts as absent. All functions block.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

pub fn read<T: DeserializeOwned>(dir: &Path, name: &str) -> io::Result<Option<T>> {
    let bytes = match fs::read(dir.join(name)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        bytes => bytes?,
    };
    let intact = bytes
        .split_last_chunk()
        .filter(|(body, sum)| crc32fast::hash(body).to_be_bytes() == **sum);
    Ok(intact.and_then(|(body, _)| postcard::from_bytes(body).ok()))
}

/// Replaces the file durably.
pub fn write(dir: &Path, name: &str, value: &impl Serialize) -> io::Result<()> {
    let mut bytes = postcard::to_stdvec(value).map_err(io::Error::other)?;
    bytes.extend(crc32fast::hash(&bytes).to_be_bytes());
    let temporary = dir.join(name).with_extension("tmp");
    let mut file = File::create(&temporary)?;
    file.write_all(&bytes)?;
    file.sync_all()?;
    fs::rename(temporary, dir.join(name))?;
    File::open(dir)?.sync_all()
}

pub fn remove(dir: &Path, name: &str) -> io::Result<()> {
    match fs::remove_file(dir.join(name)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
