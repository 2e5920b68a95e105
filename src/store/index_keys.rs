//! Stores an archived message's index keys after its value.
//!
//! A lost index is rebuilt from the archive. The keys cannot be derived again then, because their
//! inputs may have changed: an account may have been deleted.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use hearth_state::Mark;

use super::engine::{LedgerReader, Order, Space, damaged};
use super::tables::Ledgers;

const MARK: usize = size_of::<Mark>();

/// Appends the index keys to the value, followed by their count as one byte.
pub fn append(mut value: Vec<u8>, marks: &[Mark]) -> Vec<u8> {
    let count = u8::try_from(marks.len()).unwrap_or(u8::MAX);
    value.reserve_exact(marks.len() * MARK + 1);
    for mark in marks.iter().take(count.into()) {
        value.extend_from_slice(&mark.0);
    }
    value.push(count);
    value
}

/// The inverse of [`append`].
///
/// # Errors
/// The bytes are corrupt.
pub fn split(mut stored: Bytes) -> io::Result<(Bytes, Vec<Mark>)> {
    let short = || damaged("an archived message is too short for its index keys");
    let (count, rest) = stored.split_last().ok_or_else(short)?;
    let length = rest.len().checked_sub(usize::from(*count) * MARK);
    let length = length.ok_or_else(short)?;
    let marks = rest[length..].as_chunks().0.iter().copied().map(Mark);
    let marks = marks.collect();
    stored.truncate(length);
    Ok((stored, marks))
}

/// Reads the tables as the state wrote them, without the appended index keys.
pub struct LedgerValues(pub Ledgers);

fn value(space: Space, stored: Bytes) -> io::Result<Bytes> {
    match space {
        Space::Archive => Ok(split(stored)?.0),
        _ => Ok(stored),
    }
}

impl LedgerReader for LedgerValues {
    fn get(&self, space: Space, key: u64) -> io::Result<Option<Bytes>> {
        let stored = self.0.get(space, key)?;
        stored.map(|stored| value(space, stored)).transpose()
    }

    fn range(
        &self,
        space: Space,
        keys: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        let stored = self.0.range(space, keys, order, limit)?.into_iter();
        stored
            .map(|(key, stored)| Ok((key, value(space, stored)?)))
            .collect()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn value_and_marks_come_back() {
        for marks in [vec![], vec![Mark([1; 16])], vec![Mark([7; 16]); 4]] {
            for value in ["", "value"] {
                let stored = append(value.into(), &marks);
                let (read, found) = split(stored.into()).unwrap();
                assert_eq!((&read[..], found), (value.as_bytes(), marks.clone()));
            }
        }
    }

    #[test]
    fn too_few_bytes_are_an_error() {
        assert!(split(Bytes::new()).is_err());
        assert!(split(vec![1; 16].into()).is_err());
    }
}
