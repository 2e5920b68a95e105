//! An external merge sort for more data than fits in memory. Sorted runs are written to a temporary
//! file and merged on reading.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Seek, SeekFrom, Write};
use std::marker::PhantomData;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::scratch;

/// The number of buffered bytes at which a run is written to the file.
const RUN_BYTES: usize = if cfg!(test) { 64 } else { 64 << 20 };
const BUFFER_BYTES: usize = 64 << 10;

/// A serialized value with its place in the order.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Record<K> {
    key: K,
    /// How many values were pushed before it. This breaks ties, so even an unstable sort keeps their order.
    number: u64,
    bytes: Vec<u8>,
}

/// Values sorted by key. The sort is stable.
pub(crate) struct Spool<K, T> {
    buffered: Vec<Record<K>>,
    buffered_bytes: usize,
    count: u64,
    file: Option<File>,
    /// The start and end offsets of the runs in the file.
    runs: Vec<(u64, u64)>,
    kind: PhantomData<T>,
}

impl<K: Ord + Copy + Serialize + DeserializeOwned, T: Serialize + DeserializeOwned> Spool<K, T> {
    pub(crate) fn new() -> Self {
        Self {
            buffered: Vec::new(),
            buffered_bytes: 0,
            count: 0,
            file: None,
            runs: Vec::new(),
            kind: PhantomData,
        }
    }

    /// # Errors
    /// The disk is full.
    pub(crate) fn push(&mut self, key: K, value: &T) -> io::Result<()> {
        let bytes = postcard::to_allocvec(value).map_err(io::Error::other)?;
        self.buffered_bytes += bytes.len() + size_of::<Record<K>>();
        let number = self.count;
        self.buffered.push(Record { key, number, bytes });
        self.count += 1;

        if self.buffered_bytes >= RUN_BYTES {
            self.write_run()?;
        }
        Ok(())
    }

    /// Moves the buffered records to the end of the file, sorted, and each preceded by its length.
    fn write_run(&mut self) -> io::Result<()> {
        self.buffered.sort_unstable();

        let mut file = match self.file.take() {
            Some(file) => file,
            None => scratch::create()?,
        };
        let begin = file.seek(SeekFrom::End(0))?;

        let mut out = BufWriter::with_capacity(BUFFER_BYTES, &file);
        for record in self.buffered.drain(..) {
            let bytes = postcard::to_allocvec(&record).map_err(io::Error::other)?;
            out.write_all(&(bytes.len() as u64).to_be_bytes())?;
            out.write_all(&bytes)?;
        }
        out.flush()?;
        drop(out);

        self.runs.push((begin, file.stream_position()?));
        self.file = Some(file);
        self.buffered_bytes = 0;
        Ok(())
    }

    /// All values, sorted by key.
    ///
    /// # Errors
    /// The disk failed.
    pub(crate) fn sorted(mut self) -> io::Result<Sorted<K, T>> {
        let mut runs = Vec::with_capacity(self.runs.len() + 1);
        if let Some(file) = self.file.map(Arc::new) {
            for (at, end) in self.runs {
                let file = Arc::clone(&file);
                let slice = Slice { file, at, end };
                runs.push(Run::File(BufReader::with_capacity(BUFFER_BYTES, slice)));
            }
        }
        self.buffered.sort_unstable();
        runs.push(Run::Memory(self.buffered.into_iter()));

        let mut sorted = Sorted {
            runs,
            next: BinaryHeap::new(),
            kind: PhantomData,
        };
        for run in 0..sorted.runs.len() {
            sorted.advance(run)?;
        }
        Ok(sorted)
    }
}

/// A byte range of the file. Each has its own position, because the merge reads them in turns.
struct Slice {
    file: Arc<File>,
    at: u64,
    end: u64,
}

impl Read for Slice {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let left = usize::try_from(self.end - self.at).unwrap_or(usize::MAX);
        let len = buf.len().min(left);
        let read = self.file.read_at(&mut buf[..len], self.at)?;
        self.at += read as u64;
        Ok(read)
    }
}

/// Records in sorted order.
enum Run<K> {
    File(BufReader<Slice>),
    Memory(std::vec::IntoIter<Record<K>>),
}

impl<K: DeserializeOwned> Run<K> {
    fn next(&mut self) -> io::Result<Option<Record<K>>> {
        let input = match self {
            Self::Memory(records) => return Ok(records.next()),
            Self::File(input) => input,
        };

        let mut size = [0; 8];
        match input.read_exact(&mut size) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
            read => read?,
        }
        let size = usize::try_from(u64::from_be_bytes(size)).map_err(io::Error::other)?;

        let mut bytes = vec![0; size];
        input.read_exact(&mut bytes)?;
        let record = postcard::from_bytes(&bytes);
        record.map(Some).map_err(io::Error::other)
    }
}

/// A record with the index of its run, ordered for a min-heap.
type HeapEntry<K> = Reverse<(Record<K>, usize)>;

/// An iterator over the values of a [`Spool`] in sorted order.
pub(crate) struct Sorted<K, T> {
    runs: Vec<Run<K>>,
    /// The next record of each run.
    next: BinaryHeap<HeapEntry<K>>,
    kind: PhantomData<T>,
}

impl<K: Ord + DeserializeOwned, T: DeserializeOwned> Sorted<K, T> {
    fn advance(&mut self, run: usize) -> io::Result<()> {
        if let Some(record) = self.runs[run].next()? {
            self.next.push(Reverse((record, run)));
        }
        Ok(())
    }

    fn take(&mut self) -> io::Result<Option<T>> {
        let Some(Reverse((record, run))) = self.next.pop() else {
            return Ok(None);
        };
        self.advance(run)?;
        let value = postcard::from_bytes(&record.bytes);
        value.map(Some).map_err(io::Error::other)
    }
}

impl<K: Ord + DeserializeOwned, T: DeserializeOwned> Iterator for Sorted<K, T> {
    type Item = io::Result<T>;

    fn next(&mut self) -> Option<io::Result<T>> {
        self.take().transpose()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn values_are_sorted_stably(keys in proptest::collection::vec(0..20_i64, 0..60)) {
            let mut spool = Spool::new();
            for (number, key) in keys.iter().enumerate() {
                spool.push(*key, &(*key, number)).unwrap();
            }
            let sorted: Vec<(i64, usize)> = spool.sorted().unwrap().map(Result::unwrap).collect();
            let mut expected: Vec<_> = keys.iter().copied().zip(0..).collect();
            expected.sort_unstable();
            prop_assert_eq!(sorted, expected);
        }
    }
}
