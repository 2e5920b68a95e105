//! The snapshot file format.
//!
//! ```text
//! "HRTHSNAP" · format u16 · head length u32 · head (last entry, membership) · crc32 of the head
//! chunk*:   1 · length u32 · compressed length u32 · LZ4 of its records
//! record:   collection u8 · length u32 · bytes
//! trailer:  0 · chunks u64 · records u64 · bytes u64 · SHA-256 of everything before
//! ```
//!
//! Numbers are big endian. A file without a trailer is truncated, and the digest covers every byte
//! before it. A record larger than 256 MiB continues in the following chunks; any other record lies
//! within one chunk.
//!
//! LZ4 is used because snapshots should be written quickly, and because the compressor is small and
//! pure Rust.

use std::io::{self, BufWriter, Read, Write};

use hearth_store::engine::damaged;
use sha2::{Digest, Sha256};

use crate::codec;
use crate::types::SnapshotMeta;

const MAGIC: &[u8; 8] = b"HRTHSNAP";
const FORMAT: u16 = 1;
const CHUNK_TAG: u8 = 1;
const TRAILER_TAG: u8 = 0;

/// A chunk is written once it has this many bytes.
const CHUNK_BYTES: usize = 256 * 1024;

/// A longer record is split between chunks. Releases before format 3 can neither write nor read one.
const UNSPLIT_RECORD_MAX: usize = if cfg!(test) { 4 << 20 } else { 256 << 20 };

/// Maximum sizes of the header and of a chunk, in bytes. A larger length means corruption.
const HEADER_MAX: usize = 1024 * 1024;
const CHUNK_MAX: usize = UNSPLIT_RECORD_MAX + CHUNK_BYTES + 16;

/// How much a snapshot file holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    chunks: u64,
    pub records: u64,
    /// The length of all records, uncompressed.
    pub bytes: u64,
}

/// Writes a snapshot file.
pub(crate) struct SnapshotWriter<W: Write> {
    out: Hashing<BufWriter<W>>,
    chunk: Vec<u8>,
    counts: Counts,
}

impl<W: Write> SnapshotWriter<W> {
    /// Starts a file by writing its header.
    ///
    /// # Errors
    /// The disk failed.
    pub(crate) fn begin(out: W, meta: &SnapshotMeta) -> io::Result<Self> {
        let mut out = Hashing {
            inner: BufWriter::new(out),
            hasher: Sha256::new(),
        };
        let header = codec::encode_meta(meta)?;
        out.write_all(MAGIC)?;
        out.write_all(&FORMAT.to_be_bytes())?;
        out.write_all(&length(header.len())?.to_be_bytes())?;
        out.write_all(&header)?;
        out.write_all(&crc32fast::hash(&header).to_be_bytes())?;
        Ok(Self {
            out,
            chunk: Vec::new(),
            counts: Counts::default(),
        })
    }

    /// Adds a record.
    ///
    /// # Errors
    /// The disk failed, or the record is 4 GiB or larger, which the state's limits rule out.
    pub(crate) fn push(&mut self, collection: u8, record: &[u8]) -> io::Result<()> {
        self.chunk.push(collection);
        self.chunk
            .extend_from_slice(&length(record.len())?.to_be_bytes());
        self.counts.records += 1;
        self.counts.bytes += record.len() as u64;
        if record.len() > UNSPLIT_RECORD_MAX {
            return record
                .chunks(CHUNK_BYTES)
                .try_for_each(|part| self.append(part));
        }
        self.append(record)
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.chunk.extend_from_slice(bytes);
        if self.chunk.len() >= CHUNK_BYTES {
            self.flush_chunk()?;
        }
        Ok(())
    }

    fn flush_chunk(&mut self) -> io::Result<()> {
        let compressed = lz4_flex::block::compress(&self.chunk);
        self.out.write_all(&[CHUNK_TAG])?;
        self.out
            .write_all(&length(self.chunk.len())?.to_be_bytes())?;
        self.out
            .write_all(&length(compressed.len())?.to_be_bytes())?;
        self.out.write_all(&compressed)?;
        self.counts.chunks += 1;
        self.chunk.clear();
        Ok(())
    }

    /// Writes the trailer. The caller syncs the file.
    ///
    /// # Errors
    /// The disk failed.
    pub(crate) fn finish(mut self) -> io::Result<(W, Counts)> {
        if !self.chunk.is_empty() {
            self.flush_chunk()?;
        }
        self.out.write_all(&[TRAILER_TAG])?;
        for number in [self.counts.chunks, self.counts.records, self.counts.bytes] {
            self.out.write_all(&number.to_be_bytes())?;
        }
        let Hashing { mut inner, hasher } = self.out;
        inner.write_all(&hasher.finalize())?;
        let out = inner.into_inner().map_err(io::IntoInnerError::into_error)?;
        Ok((out, self.counts))
    }
}

/// Reads a snapshot file record by record. The file is intact only if the iterator ends without an
/// error.
pub struct SnapshotReader<R: Read> {
    input: Hashing<R>,
    meta: SnapshotMeta,
    chunk: io::Cursor<Vec<u8>>,
    counts: Counts,
    ended: bool,
}

impl<R: Read> SnapshotReader<R> {
    /// Reads the header.
    ///
    /// # Errors
    /// The disk failed, or the file is not a snapshot, is corrupt, or has a newer format.
    pub fn open(input: R) -> io::Result<Self> {
        let mut input = Hashing {
            inner: input,
            hasher: Sha256::new(),
        };
        if &input.array::<8>()? != MAGIC {
            return Err(damaged("not a snapshot file"));
        }
        let format = u16::from_be_bytes(input.array()?);
        if format != FORMAT {
            return Err(damaged(format_args!(
                "snapshot format {format} is not known to this release"
            )));
        }
        let header = input.block(HEADER_MAX)?;
        if u32::from_be_bytes(input.array()?) != crc32fast::hash(&header) {
            return Err(damaged(
                "the header of a snapshot does not match its checksum",
            ));
        }
        let meta = codec::decode_meta(&header)?;
        Ok(Self {
            input,
            meta,
            chunk: io::Cursor::default(),
            counts: Counts::default(),
            ended: false,
        })
    }

    /// The last log id and the membership that it covers.
    pub fn meta(&self) -> &SnapshotMeta {
        &self.meta
    }

    fn next_record(&mut self) -> io::Result<Option<(u8, Vec<u8>)>> {
        while self.chunk.position() == self.chunk.get_ref().len() as u64 {
            match self.input.array::<1>()? {
                [CHUNK_TAG] => self.next_chunk()?,
                [TRAILER_TAG] => return self.trailer().map(|()| None),
                [other] => {
                    return Err(damaged(format_args!(
                        "a snapshot has a section of unknown type {other}"
                    )));
                }
            }
        }
        let [collection] = array(&mut self.chunk)?;
        let length = u64::from(u32::from_be_bytes(array(&mut self.chunk)?));
        let mut record = Vec::new();
        loop {
            let missing = length - record.len() as u64;
            if (&mut self.chunk).take(missing).read_to_end(&mut record)? as u64 == missing {
                break;
            }
            if self.input.array()? != [CHUNK_TAG] {
                return Err(damaged("a snapshot ends within a record"));
            }
            self.next_chunk()?;
        }
        self.counts.records += 1;
        self.counts.bytes += record.len() as u64;
        Ok(Some((collection, record)))
    }

    fn next_chunk(&mut self) -> io::Result<()> {
        let raw = u32::from_be_bytes(self.input.array()?) as usize;
        if raw > CHUNK_MAX {
            return Err(damaged(format_args!(
                "a snapshot chunk has an invalid size of {raw} bytes"
            )));
        }
        let compressed = self.input.block(CHUNK_MAX)?;
        let chunk = lz4_flex::block::decompress(&compressed, raw).map_err(damaged)?;
        if chunk.len() != raw {
            return Err(damaged("a chunk does not have its declared length"));
        }
        self.counts.chunks += 1;
        self.chunk = io::Cursor::new(chunk);
        Ok(())
    }

    fn trailer(&mut self) -> io::Result<()> {
        let mut number = || self.input.array().map(u64::from_be_bytes);
        let counts = Counts {
            chunks: number()?,
            records: number()?,
            bytes: number()?,
        };
        let digest = self.input.hasher.clone().finalize();
        if self.input.array::<32>()?[..] != digest[..] {
            return Err(damaged("a snapshot does not match its digest"));
        }
        if counts != self.counts {
            return Err(damaged(
                "a snapshot does not match the counts in its trailer",
            ));
        }
        if self.input.inner.read(&mut [0])? != 0 {
            return Err(damaged("a snapshot has trailing bytes"));
        }
        self.ended = true;
        Ok(())
    }
}

impl<R: Read> Iterator for SnapshotReader<R> {
    type Item = io::Result<(u8, Vec<u8>)>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let next = self.next_record().transpose();
        self.ended |= matches!(next, Some(Err(_)));
        next
    }
}

/// Reads a whole snapshot file to check it.
///
/// # Errors
/// The disk failed, or the snapshot is corrupt.
pub(crate) fn verify(input: impl Read) -> io::Result<(SnapshotMeta, Counts)> {
    let mut reader = SnapshotReader::open(input)?;
    for record in &mut reader {
        record?;
    }
    Ok((reader.meta, reader.counts))
}

fn length(n: usize) -> io::Result<u32> {
    u32::try_from(n).map_err(io::Error::other)
}

fn array<const N: usize>(input: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    input.read_exact(&mut bytes).map_err(eof_as_truncated)?;
    Ok(bytes)
}

fn block(input: &mut impl Read, max: usize) -> io::Result<Vec<u8>> {
    let length = u32::from_be_bytes(array(input)?) as usize;
    if length > max {
        return Err(damaged(format_args!(
            "a snapshot section has an invalid length of {length} bytes"
        )));
    }
    let mut bytes = Vec::new();
    input.take(length as u64).read_to_end(&mut bytes)?;
    if bytes.len() == length {
        Ok(bytes)
    } else {
        Err(damaged("the snapshot is truncated"))
    }
}

fn eof_as_truncated(error: io::Error) -> io::Error {
    if error.kind() == io::ErrorKind::UnexpectedEof {
        damaged("the snapshot is truncated")
    } else {
        error
    }
}

/// Computes the digest of the bytes that pass through.
struct Hashing<T> {
    inner: T,
    hasher: Sha256,
}

impl<T: Read> Hashing<T> {
    fn array<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        array(self)
    }

    fn block(&mut self, max: usize) -> io::Result<Vec<u8>> {
        block(self, max)
    }
}

impl<T: Read> Read for Hashing<T> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let n = self.inner.read(buf)?;
        self.hasher.update(&buf[..n]);
        Ok(n)
    }
}

impl<T: Write> Write for Hashing<T> {
    fn write(&mut self, buf: &[u8]) -> io::Result<usize> {
        let n = self.inner.write(buf)?;
        self.hasher.update(&buf[..n]);
        Ok(n)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::expect_used)]
mod tests {
    use super::*;

    fn sample(records: usize, size: usize) -> Vec<u8> {
        let mut writer = SnapshotWriter::begin(Vec::new(), &SnapshotMeta::default()).unwrap();
        for i in 0..records {
            writer
                .push(1, &vec![u8::try_from(i % 251).unwrap(); size])
                .unwrap();
        }
        writer.finish().unwrap().0
    }

    #[test]
    fn records_round_trip_in_order_across_chunks() {
        let file = sample(1000, 1000);
        let records: Vec<_> = SnapshotReader::open(&file[..])
            .unwrap()
            .map(Result::unwrap)
            .collect();
        assert_eq!(records.len(), 1000);
        assert!(
            records
                .iter()
                .enumerate()
                .all(|(i, (collection, r))| *collection == 1
                    && r.len() == 1000
                    && usize::from(r[0]) == i % 251)
        );
        assert!(verify(&file[..]).unwrap().1.chunks > 1);
    }

    #[test]
    fn a_record_that_is_too_long_for_a_chunk_is_split() {
        let size = 2 * UNSPLIT_RECORD_MAX + 7;
        let file = sample(3, size);
        let records = SnapshotReader::open(&file[..]).unwrap();
        let records: Vec<_> = records.map(Result::unwrap).collect();
        assert!(records == [0, 1, 2].map(|byte| (1, vec![byte; size])));
    }

    #[test]
    fn an_empty_snapshot_is_intact() {
        assert_eq!(verify(&sample(0, 0)[..]).unwrap().1, Counts::default());
    }

    #[test]
    fn every_flipped_byte_is_detected() {
        let file = sample(20, 5);
        for at in 0..file.len() {
            let mut damaged_file = file.clone();
            damaged_file[at] ^= 0x10;
            assert!(verify(&damaged_file[..]).is_err(), "byte {at}");
        }
    }

    #[test]
    fn a_shortened_or_extended_file_is_refused() {
        let mut file = sample(20, 5);
        for end in 0..file.len() {
            assert!(verify(&file[..end]).is_err(), "cut at {end}");
        }
        file.push(0);
        assert!(verify(&file[..]).is_err());
    }
}
