//! Stores an archived message's index keys after its value.
//!
//! A lost index is rebuilt from the archive. The keys cannot be derived again then, because their
//! inputs may have changed: an account may have been deleted.

use std::io;

use bytes::Bytes;
use hearth_state::IndexKey;

use super::engine::damaged;

const INDEX_KEY_LEN: usize = size_of::<IndexKey>();

/// Appends the index keys to the value, followed by their count as one byte.
pub(crate) fn append(mut value: Vec<u8>, index_keys: &[IndexKey]) -> Vec<u8> {
    let count = u8::try_from(index_keys.len()).unwrap_or(u8::MAX);
    value.reserve_exact(index_keys.len() * INDEX_KEY_LEN + 1);
    for index_key in index_keys.iter().take(count.into()) {
        value.extend_from_slice(&index_key.0);
    }
    value.push(count);
    value
}

/// The inverse of [`append`].
///
/// # Errors
/// The bytes are corrupt.
pub fn split(mut stored: Bytes) -> io::Result<(Bytes, Vec<IndexKey>)> {
    let short = || damaged("an archived message is too short for its index keys");
    let (count, rest) = stored.split_last().ok_or_else(short)?;
    let length = rest.len().checked_sub(usize::from(*count) * INDEX_KEY_LEN);
    let length = length.ok_or_else(short)?;
    let index_keys = rest[length..].as_chunks().0.iter().copied().map(IndexKey);
    let index_keys = index_keys.collect();
    stored.truncate(length);
    Ok((stored, index_keys))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn value_and_index_keys_round_trip() {
        for index_keys in [vec![], vec![IndexKey([1; 16])], vec![IndexKey([7; 16]); 4]] {
            for value in ["", "value"] {
                let stored = append(value.into(), &index_keys);
                let (read, found) = split(stored.into()).unwrap();
                assert_eq!((&read[..], found), (value.as_bytes(), index_keys.clone()));
            }
        }
    }

    #[test]
    fn too_few_bytes_are_an_error() {
        assert!(split(Bytes::new()).is_err());
        assert!(split(vec![1; 16].into()).is_err());
    }
}
