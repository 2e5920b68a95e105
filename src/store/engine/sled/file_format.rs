//! Finds the intact part of a segment of sled's file, without sled, which would answer from its cache.
//!
//! ```text
//! segment:  checksum u32 · position i64 · stable position i64 · message*
//! message:  checksum u32 · kind u8 · length · segment number · page number · bytes
//! ```
//!
//! A position counts all bytes that sled has ever written. The numbers of a message have sled's variable-length encoding.

use sled::{MAX_MSG_HEADER_LEN, SEG_HEADER_LEN, Serialize};

/// The size of a segment of sled's file, in bytes.
pub(super) const SEGMENT: i64 = 512 * 1024;

/// The kind of the message that fills the rest of a segment.
const PADDING: u8 = 2;

/// The positions of a segment's header and of the intact messages after it. `None` if it has no intact header.
pub(super) fn intact_range(segment: &[u8]) -> Option<std::ops::Range<i64>> {
    let (header, mut rest) = segment.split_at_checked(SEG_HEADER_LEN)?;
    let (checksum, positions) = header.split_first_chunk()?;
    if u32::from_le_bytes(*checksum) != !crc32fast::hash(positions) {
        return None;
    }

    let start = i64::from_le_bytes(*positions.first_chunk()?) ^ i64::MAX;
    let number = u64::try_from(start / SEGMENT).ok()?;
    let whole = start..start.checked_add(SEGMENT)?;

    while let Some((kind, after)) = message(rest, number) {
        if kind == PADDING {
            return Some(whole);
        }
        rest = after;
    }

    let end = start + i64::try_from(segment.len() - rest.len()).ok()?;
    let has_room = whole.end - end > i64::try_from(MAX_MSG_HEADER_LEN).ok()?;
    Some(if has_room { start..end } else { whole })
}

/// The kind of the first message and the bytes after it, if it is intact and belongs to this segment.
fn message(bytes: &[u8], segment: u64) -> Option<(u8, &[u8])> {
    let (checksum, bytes) = bytes.split_first_chunk()?;

    // sled's decoder panics at the end of its input.
    let mut padded = [0; MAX_MSG_HEADER_LEN];
    let available = bytes.len().min(padded.len());
    padded[..available].copy_from_slice(&bytes[..available]);

    let (kind, mut fields) = padded.split_first()?;
    let mut number = || u64::deserialize(&mut fields).ok();
    let length = number()?;
    let found_segment = number()?;
    let _page = number()?;

    let (header, bytes) = bytes.split_at_checked(padded.len() - fields.len())?;
    let (body, rest) = bytes.split_at_checked(usize::try_from(length).ok()?)?;

    let mut hasher = crc32fast::Hasher::new();
    hasher.update(body);
    hasher.update(header);
    (found_segment == segment && u32::from_le_bytes(*checksum) == !hasher.finalize())
        .then_some((*kind, rest))
}
