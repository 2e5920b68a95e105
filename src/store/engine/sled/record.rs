//! The record encoding: a kind, the content, and a checksum.
//!
//! The checksum also covers the record's key, so a misplaced record counts as corrupt.
//! There are four kinds:
//!
//! | kind | content |
//! | --- | --- |
//! | value | one value |
//! | chunked | a large value: number, length and checksum of its chunks, which are records too |
//! | block | the values of several consecutive keys, because sled's cost is per record |
//! | compressed block | a block of archived messages, compressed with LZ4 |
//!
//! A record's key is its keyspace number followed by the first key whose value it holds. A chunk's
//! key has the chunk number appended.

use std::io;
use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};

use crate::engine::{Keyspace, damaged};

/// Maximum total size of the values in one record.
///
/// sled writes a tree node of more than 128 KiB into a file of its own, which it never syncs. A
/// leaf holds about twenty records before it is split, so thirty records must stay below that.
pub(super) const MAX_RECORD: usize = 4 * 1024;

/// What a block stores for each value besides its bytes: the length.
pub(super) const BLOCK_OVERHEAD: usize = 2;

const KIND_VALUE: u8 = 1;
const KIND_CHUNKED: u8 = 2;
const KIND_BLOCK: u8 = 3;
const KIND_COMPRESSED_BLOCK: u8 = 4;

const CHECKSUM_LEN: usize = 4;

/// A decoded record.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Record {
    Value(Bytes),
    Chunked(Chunks),
    /// The values of the record's key and of those after it. `None` stands for a key without a
    /// value.
    Block(Vec<Option<Bytes>>),
}

/// Describes the chunks of a large value.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Chunks {
    pub count: u32,
    /// The length of the value.
    pub length: u64,
    /// The checksum of the value. It keeps a reader from mixing chunks of an old and a new value.
    pub checksum: u32,
}

impl Chunks {
    pub(super) fn of(count: u32, value: &[u8]) -> Self {
        Self {
            count,
            length: value.len() as u64,
            checksum: crc32fast::hash(value),
        }
    }
}

/// The key of the record that begins with `key`.
pub(super) fn record_key(space: Keyspace, key: u64) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(13);
    bytes.push(space as u8);
    bytes.extend_from_slice(&key.to_be_bytes());
    bytes
}

/// The key of a chunk. Chunks sort after the record that describes them.
pub(super) fn chunk_key(space: Keyspace, key: u64, chunk: u32) -> Vec<u8> {
    let mut bytes = record_key(space, key);
    bytes.extend_from_slice(&chunk.to_be_bytes());
    bytes
}

/// The keys of all records that begin within `keys`, and of their chunks.
pub(super) fn key_range(space: Keyspace, keys: Range<u64>) -> Range<Vec<u8>> {
    record_key(space, keys.start)..record_key(space, keys.end)
}

/// The first key that a record holds; `None` for a chunk.
pub(super) fn first_key(record_key: &[u8]) -> io::Result<Option<u64>> {
    match record_key.len() {
        9 => {
            let mut key = [0; 8];
            key.copy_from_slice(&record_key[1..]);
            Ok(Some(u64::from_be_bytes(key)))
        }
        13 => Ok(None),
        n => Err(damaged(format_args!(
            "a key has an invalid length of {n} bytes"
        ))),
    }
}

pub(super) fn encode_value(key: &[u8], value: &[u8]) -> Vec<u8> {
    encode(key, KIND_VALUE, value)
}

pub(super) fn encode_chunks(key: &[u8], chunks: &Chunks) -> Vec<u8> {
    let mut body = [0; 16];
    body[..4].copy_from_slice(&chunks.count.to_be_bytes());
    body[4..12].copy_from_slice(&chunks.length.to_be_bytes());
    body[12..].copy_from_slice(&chunks.checksum.to_be_bytes());
    encode(key, KIND_CHUNKED, &body)
}

/// Prefixes each value with its length plus one; a length of zero stands for a key without a value.
///
/// # Errors
/// A value is too long for its length field.
pub(super) fn encode_block(key: &[u8], values: &[Option<Bytes>]) -> io::Result<Vec<u8>> {
    let content: usize = values.iter().flatten().map(Bytes::len).sum();
    let mut record = begin(KIND_BLOCK, content + values.len() * BLOCK_OVERHEAD);
    for value in values {
        let Some(value) = value else {
            record.put_u16(0);
            continue;
        };
        record.put_u16(u16::try_from(value.len() + 1).map_err(io::Error::other)?);
        record.put_slice(value);
    }
    let body = &record[1..];
    if body.len() <= MAX_RECORD && is_compressible(key) {
        let compressed = lz4_flex::block::compress(body);
        if compressed.len() < body.len() {
            return Ok(encode(key, KIND_COMPRESSED_BLOCK, &compressed));
        }
    }
    Ok(finish(key, record))
}

/// Only the archive is compressed: it is large, and sled reads a whole leaf for each message of a
/// search.
fn is_compressible(key: &[u8]) -> bool {
    key.first() == Some(&(Keyspace::Archive as u8))
}

fn encode(key: &[u8], kind: u8, body: &[u8]) -> Vec<u8> {
    let mut record = begin(kind, body.len());
    record.put_slice(body);
    finish(key, record)
}

/// Begins a record with room for `body_len` bytes of content.
fn begin(kind: u8, body_len: usize) -> Vec<u8> {
    let mut record = Vec::with_capacity(1 + body_len + CHECKSUM_LEN);
    record.push(kind);
    record
}

/// Appends the checksum.
fn finish(key: &[u8], mut record: Vec<u8>) -> Vec<u8> {
    let sum = checksum(key, &record);
    record.put_u32(sum);
    record
}

/// Decodes a record that was stored under `key`.
///
/// # Errors
/// The record is corrupt, or of a kind that this release does not know.
pub(super) fn decode(key: &[u8], stored: &[u8]) -> io::Result<Record> {
    let Some((body, sum)) = stored.split_last_chunk::<CHECKSUM_LEN>() else {
        return Err(damaged("a record is too short"));
    };
    if checksum(key, body) != u32::from_be_bytes(*sum) {
        return Err(damaged(format_args!(
            "a record of keyspace {} does not match its checksum",
            key.first().unwrap_or(&0)
        )));
    }
    match body.split_first() {
        Some((&KIND_VALUE, value)) => Ok(Record::Value(Bytes::copy_from_slice(value))),
        Some((&KIND_CHUNKED, chunks)) => decode_chunks(chunks),
        Some((&KIND_BLOCK, values)) => decode_block(Bytes::copy_from_slice(values)),
        Some((&KIND_COMPRESSED_BLOCK, compressed)) => {
            let values = lz4_flex::block::decompress(compressed, MAX_RECORD);
            decode_block(values.map_err(damaged)?.into())
        }
        Some((kind, _)) => Err(damaged(format_args!(
            "record kind {kind} is not known to this release"
        ))),
        None => Err(damaged("an empty record")),
    }
}

fn decode_chunks(mut body: &[u8]) -> io::Result<Record> {
    let short = |_| damaged("a list of chunks is too short");
    Ok(Record::Chunked(Chunks {
        count: body.try_get_u32().map_err(short)?,
        length: body.try_get_u64().map_err(short)?,
        checksum: body.try_get_u32().map_err(short)?,
    }))
}

fn decode_block(mut body: Bytes) -> io::Result<Record> {
    let short = || damaged("a block of values is too short");
    let mut values = Vec::new();
    while !body.is_empty() {
        let length = usize::from(body.try_get_u16().map_err(|_| short())?);
        values.push(match length.checked_sub(1) {
            Some(length) if length <= body.len() => Some(body.split_to(length)),
            Some(_) => return Err(short()),
            None => None,
        });
    }
    Ok(Record::Block(values))
}

fn checksum(key: &[u8], body: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(key);
    hasher.update(body);
    hasher.finalize()
}

/// The space that a record takes in sled's file, without write amplification.
pub(super) fn stored_size(record: &[u8]) -> u64 {
    const OVERHEAD: usize = 32;
    (record.len() + OVERHEAD) as u64
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_record_is_valid_only_under_its_own_key() {
        let key = record_key(Keyspace::Log, 7);
        let stored = encode_value(&key, b"bytes");
        assert_eq!(
            decode(&key, &stored).unwrap(),
            Record::Value(Bytes::from_static(b"bytes"))
        );
        assert!(decode(&record_key(Keyspace::Log, 8), &stored).is_err());
    }

    #[test]
    fn every_flipped_bit_is_detected() {
        let key = record_key(Keyspace::Meta, 1);
        let stored = encode_chunks(&key, &Chunks::of(3, &[7; 9000]));
        for bit in 0..stored.len() * 8 {
            let mut damaged = stored.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(decode(&key, &damaged).is_err(), "bit {bit}");
        }
    }

    #[test]
    fn a_block_keeps_its_gaps_and_a_short_one_is_damaged() {
        let key = record_key(Keyspace::Log, 7);
        let values = [
            Some(Bytes::from_static(b"a")),
            None,
            Some(Bytes::new()),
            Some(vec![9; 4096].into()),
        ];
        assert_eq!(
            decode(&key, &encode_block(&key, &values).unwrap()).unwrap(),
            Record::Block(values.to_vec())
        );
        assert!(decode(&key, &encode(&key, KIND_BLOCK, &[0, 3, 1])).is_err());
        assert!(decode(&key, &encode(&key, KIND_BLOCK, &[0])).is_err());
        assert!(encode_block(&key, &[Some(vec![0; 65_535].into())]).is_err());
    }

    #[test]
    fn only_archived_messages_are_compressed() {
        for (space, kind) in [
            (Keyspace::Archive, KIND_COMPRESSED_BLOCK),
            (Keyspace::Log, KIND_BLOCK),
        ] {
            let key = record_key(space, 7);
            let value = Some(Bytes::from(vec![3; 2000]));
            let values = vec![value.clone(), None, value];
            let stored = encode_block(&key, &values).unwrap();
            assert_eq!(stored[0], kind, "{space:?}");
            assert_eq!(decode(&key, &stored).unwrap(), Record::Block(values));
        }
    }

    #[test]
    fn a_compressed_block_cannot_exceed_the_record_size() {
        let key = record_key(Keyspace::Archive, 7);
        let compressed = lz4_flex::block::compress(&[0; 2 * MAX_RECORD]);
        assert!(decode(&key, &encode(&key, KIND_COMPRESSED_BLOCK, &compressed)).is_err());
    }

    #[test]
    fn an_unknown_kind_is_refused() {
        let key = record_key(Keyspace::Meta, 1);
        let error = decode(&key, &encode(&key, 9, b"x")).unwrap_err();
        assert!(error.to_string().contains("kind 9"), "{error}");
    }
}
