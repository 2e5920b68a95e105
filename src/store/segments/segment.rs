//! A segment file: the records of a range of keys, written once and never changed.
//!
//! ```text
//! block … block | index | length of the index (4 bytes) | checksum (4 bytes)
//! ```
//!
//! A block is a few records, compressed together with Zstandard. The index has the keys, sizes and checksum of each
//! block. The last checksum covers the index and the file's name, so a file in the wrong place counts as damaged.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::engine::{Keyspace, damaged};

pub(super) const EXTENSION: &str = "segment";

/// A block ends at this many bytes of records. Reading one record decompresses all of them.
const BLOCK_BYTES: usize = 8 << 10;

const TRAILER_LEN: usize = 8;

/// Records in ascending order.
pub(super) type Records = Vec<(u64, Bytes)>;

/// What the manifest knows about a segment.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct SegmentInfo {
    pub id: u64,
    pub keys: Range<u64>,
    /// The length of the file.
    pub bytes: u64,
}

/// An entry of a segment's index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct BlockInfo {
    pub keys: Range<u64>,
    offset: u64,
    stored_len: usize,
    /// The length without compression.
    len: usize,
    checksum: u32,
}

impl BlockInfo {
    /// Whether it would compress better together with its neighbours.
    pub(super) const fn is_small(&self) -> bool {
        self.len < BLOCK_BYTES / 2
    }

    /// Reads the compressed block, and verifies it.
    pub(super) fn read(&self, file: &File) -> io::Result<Vec<u8>> {
        let stored = read_at(file, self.offset, self.stored_len)?;
        match crc32fast::hash(&stored) == self.checksum {
            true => Ok(stored),
            false => Err(damaged("a block does not match its checksum")),
        }
    }

    pub(super) fn decode(&self, stored: &[u8]) -> io::Result<Records> {
        let block = Bytes::from(zstd::bulk::decompress(stored, self.len).map_err(damaged)?);
        let records: Vec<(u64, &[u8])> = postcard::from_bytes(&block).map_err(damaged)?;
        let record = |(offset, value)| {
            (
                self.keys.start.saturating_add(offset),
                block.slice_ref(value),
            )
        };
        Ok(records.into_iter().map(record).collect())
    }
}

/// A segment file. An obsolete one is deleted once no reader uses it.
#[derive(Debug)]
pub(super) struct Segment {
    pub info: SegmentInfo,
    pub path: PathBuf,
    space: Keyspace,
    is_obsolete: AtomicBool,
}

impl Segment {
    pub(super) fn new(dir: &Path, space: Keyspace, info: SegmentInfo) -> Self {
        Self {
            path: dir.join(format!("{:08}.{EXTENSION}", info.id)),
            info,
            space,
            is_obsolete: AtomicBool::new(false),
        }
    }

    /// Describes a file that no manifest lists.
    pub(super) fn inspect(
        dir: &Path,
        space: Keyspace,
        id: u64,
        verifies_blocks: bool,
    ) -> io::Result<Self> {
        let info = SegmentInfo {
            id,
            keys: 0..0,
            bytes: 0,
        };
        let mut segment = Self::new(dir, space, info);
        let file = segment.open()?;
        segment.info.bytes = file.metadata()?.len();
        let index = segment.read_index(&file)?;
        if verifies_blocks {
            index
                .iter()
                .try_for_each(|block| block.read(&file).map(drop))?;
        }
        let (first, last) = index
            .first()
            .zip(index.last())
            .ok_or_else(|| damaged("a segment is empty"))?;
        segment.info.keys = first.keys.start..last.keys.end;
        Ok(segment)
    }

    pub(super) fn set_obsolete(&self, is_obsolete: bool) {
        self.is_obsolete.store(is_obsolete, Ordering::Relaxed);
    }

    pub(super) fn open(&self) -> io::Result<File> {
        File::open(&self.path).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => damaged("a segment file is missing"),
            _ => error,
        })
    }

    pub(super) fn read_index(&self, file: &File) -> io::Result<Vec<BlockInfo>> {
        let short = || damaged("a segment file is too short");
        let end = self
            .info
            .bytes
            .checked_sub(TRAILER_LEN as u64)
            .ok_or_else(short)?;
        let (length, checksum): ([u8; 4], [u8; 4]) =
            postcard::from_bytes(&read_at(file, end, TRAILER_LEN)?).map_err(damaged)?;
        let length = u32::from_be_bytes(length);
        let start = end.checked_sub(length.into()).ok_or_else(short)?;
        let index = read_at(file, start, length as usize)?;
        if self.checksum(&index) != u32::from_be_bytes(checksum) {
            return Err(damaged(
                "the index of a segment does not match its checksum",
            ));
        }
        postcard::from_bytes(&index).map_err(damaged)
    }

    fn checksum(&self, index: &[u8]) -> u32 {
        let mut hasher = crc32fast::Hasher::new();
        hasher.update(&[self.space as u8]);
        hasher.update(&self.info.id.to_be_bytes());
        hasher.update(index);
        hasher.finalize()
    }
}

impl Drop for Segment {
    fn drop(&mut self) {
        if *self.is_obsolete.get_mut() {
            let _ = fs::remove_file(&self.path); // otherwise deleted after the next start
        }
    }
}

fn read_at(file: &File, offset: u64, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; length];
    match file.read_exact_at(&mut bytes, offset) {
        Ok(()) => Ok(bytes),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
            Err(damaged("a segment file is truncated"))
        }
        Err(error) => Err(error),
    }
}

/// Every write adds to the audit log and the change feed. Their records are field names, which repeat, and hashes, which
/// do not compress, so only the users' text gains from entropy coding.
const fn compression_level(space: Keyspace) -> i32 {
    match space {
        Keyspace::Archive | Keyspace::Payloads => 3,
        _ => -1,
    }
}

/// Writes a new segment. It is obsolete until a manifest lists it.
pub(super) struct SegmentWriter {
    segment: Segment,
    file: BufWriter<File>,
    compressor: zstd::bulk::Compressor<'static>,
    index: Vec<BlockInfo>,
    /// The records of the next block, and their size.
    records: Records,
    record_bytes: usize,
}

impl SegmentWriter {
    pub(super) fn create(dir: &Path, space: Keyspace, id: u64) -> io::Result<Self> {
        let info = SegmentInfo {
            id,
            keys: 0..0,
            bytes: 0,
        };
        let segment = Segment::new(dir, space, info);
        segment.set_obsolete(true);
        Ok(Self {
            file: BufWriter::with_capacity(256 << 10, File::create(&segment.path)?),
            segment,
            compressor: zstd::bulk::Compressor::new(compression_level(space))?,
            index: Vec::new(),
            records: Vec::new(),
            record_bytes: 0,
        })
    }

    /// The size of the finished blocks, and their number.
    pub(super) const fn size(&self) -> (u64, usize) {
        (self.segment.info.bytes, self.index.len())
    }

    /// Adds a record whose key follows all earlier ones.
    pub(super) fn push(&mut self, key: u64, value: Bytes) -> io::Result<()> {
        self.record_bytes += value.len() + size_of::<u32>();
        self.records.push((key, value));
        match self.record_bytes < BLOCK_BYTES {
            true => Ok(()),
            false => self.end_block(),
        }
    }

    /// Adds a block of another segment as it is.
    pub(super) fn push_block(&mut self, block: &BlockInfo, stored: &[u8]) -> io::Result<()> {
        self.end_block()?;
        self.write_block(block.keys.clone(), block.len, stored)
    }

    fn end_block(&mut self) -> io::Result<()> {
        let records = std::mem::take(&mut self.records);
        let (Some((first, _)), Some((last, _))) = (records.first(), records.last()) else {
            return Ok(());
        };
        let relative = Vec::from_iter(records.iter().map(|(key, value)| (key - first, value)));
        let block = Vec::with_capacity(std::mem::take(&mut self.record_bytes));
        let block = postcard::to_extend(&relative, block).map_err(io::Error::other)?;
        let stored = self.compressor.compress(&block)?;
        self.write_block(*first..last + 1, block.len(), &stored)
    }

    fn write_block(&mut self, keys: Range<u64>, len: usize, stored: &[u8]) -> io::Result<()> {
        self.file.write_all(stored)?;
        let info = &mut self.segment.info;
        info.keys = self
            .index
            .first()
            .map_or(keys.start, |first| first.keys.start)..keys.end;
        self.index.push(BlockInfo {
            keys,
            offset: info.bytes,
            stored_len: stored.len(),
            len,
            checksum: crc32fast::hash(stored),
        });
        info.bytes += stored.len() as u64;
        Ok(())
    }

    /// Writes the index and syncs the file.
    pub(super) fn finish(mut self) -> io::Result<Segment> {
        self.end_block()?;
        let index = postcard::to_stdvec(&self.index).map_err(io::Error::other)?;
        let length = u32::try_from(index.len()).map_err(io::Error::other)?;
        let trailer = [length, self.segment.checksum(&index)].map(u32::to_be_bytes);
        self.file.write_all(&index)?;
        self.file.write_all(trailer.as_flattened())?;
        self.file.flush()?;
        self.file.get_ref().sync_all()?;
        self.segment.info.bytes += (index.len() + TRAILER_LEN) as u64;
        Ok(self.segment)
    }
}
