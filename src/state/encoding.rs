//! The encoding of log entries, snapshot records and table entries: a format number, then postcard.
//! See [`formats`] for what a format is.

use std::any::type_name;

use hearth_base::formats::{self, NEWEST, OLDEST};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::FormatRules;

/// The initial buffer size. Most entries and records fit.
const INITIAL_CAPACITY: usize = 256;

/// Bytes that cannot be read, or a value that cannot be written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The release is too old.
    #[error(
        "it has storage format {0}, and this release reads none after {newest}; run the release that wrote it, or a newer one",
        newest = NEWEST
    )]
    Format(u8),
    /// Some members of the cluster do not know this format yet.
    #[error(
        "it needs storage format {0}, which is written once all nodes run a release that supports it"
    )]
    NeedsFormat(u8),
    #[error("not a valid record: {0}")]
    Corrupt(String),
}

/// Encodes `value` in this format.
///
/// # Errors
/// The format is unknown, or cannot represent the value.
pub fn encode<T: Serialize>(format: u8, value: &T) -> Result<Vec<u8>, DecodeError> {
    encode_with_capacity(format, value, INITIAL_CAPACITY)
}

fn encode_with_capacity<T: Serialize>(
    format: u8,
    value: &T,
    capacity: usize,
) -> Result<Vec<u8>, DecodeError> {
    check(format)?;
    let mut bytes = Vec::with_capacity(capacity);
    bytes.push(format);
    formats::with_format(format, || postcard::to_io(value, bytes)).map_err(|error| {
        formats::take_required().map_or_else(
            || DecodeError::Corrupt(error.to_string()),
            DecodeError::NeedsFormat,
        )
    })
}

/// Encodes a record, in the format of the log entry that is being applied or of the snapshot that
/// is being written.
///
/// # Panics
/// See `unencodable`.
pub fn record<T: Serialize>(value: &T) -> Vec<u8> {
    record_with_capacity(value, INITIAL_CAPACITY)
}

/// As [`record`], for a value whose approximate size is known.
pub(crate) fn record_with_capacity<T: Serialize>(value: &T, capacity: usize) -> Vec<u8> {
    let format = formats::current();
    encode_with_capacity(format, value, capacity)
        .unwrap_or_else(|error| unencodable(type_name::<T>(), format, &error))
}

/// Stops the node: the panic hook logs the message and aborts the process.
///
/// Postcard fails only for types of unknown length, and there are none. A value that a format cannot
/// represent results only from a rule that ignores the format of its entry. Going on would store a
/// record that no node can read.
#[cold]
#[allow(clippy::panic, reason = "a violated invariant stops the process")]
fn unencodable(what: &str, format: u8, error: &DecodeError) -> ! {
    panic!("cannot encode a record of type {what} in store format {format}: {error}")
}

/// Encodes the input of an entity tag.
///
/// An entry that was proposed just before the format was raised can refer to an item that its own
/// format cannot represent. The input is then empty on every node, and matches no tag that was issued.
pub(crate) fn tag_content<T: Serialize>(value: &T) -> Vec<u8> {
    let format = formats::current();
    match encode(format, value) {
        Ok(content) => content,
        Err(DecodeError::NeedsFormat(_)) => Vec::new(),
        Err(error) => unencodable(type_name::<T>(), format, &error),
    }
}

/// Decodes what [`encode`] wrote.
///
/// # Errors
/// The format is unknown, or the bytes are corrupt or have trailing data.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    let corrupt = |reason: String| DecodeError::Corrupt(reason);
    let (format, value) = bytes.split_first().ok_or_else(|| corrupt("empty".into()))?;
    check(*format)?;
    match formats::with_format(*format, || postcard::take_from_bytes(value)) {
        Ok((value, [])) => Ok(value),
        Ok((_, rest)) => Err(corrupt(format!("{} trailing bytes", rest.len()))),
        Err(error) => Err(corrupt(error.to_string())),
    }
}

/// The format of what [`encode`] wrote.
pub fn format_of(bytes: &[u8]) -> Option<u8> {
    bytes.first().copied()
}

/// Whether a record of a snapshot or a backup is from a store that has its tables in segment files.
pub fn keeps_tables_in_segments(record: &[u8]) -> bool {
    format_of(record).is_some_and(|format| FormatRules::of(format).keeps_tables_in_segments())
}

fn check(format: u8) -> Result<(), DecodeError> {
    if (OLDEST..=NEWEST).contains(&format) {
        Ok(())
    } else {
        Err(DecodeError::Format(format))
    }
}
