//! Reads the log: the newest entries from the cache, older ones from the engine.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::Arc;

use futures_util::stream::BoxStream;
use futures_util::{FutureExt, Stream, StreamExt, TryStreamExt, stream};
use hearth_store::engine::{Keyspace, TableReader, damaged};

use openraft::storage::RaftLogReader;

use super::LogStore;
use super::entry_cache::entry_size;
use crate::codec;
use crate::types::{Entry, TypeConfig, Vote};

/// How many entries are read from the engine at a time.
const READ_BATCH: usize = 256;

/// The size of one chunk of a long read, in bytes.
const CHUNK_BYTES: usize = 4 * 1024 * 1024;

/// How many entries get their payloads in one step.
const APPLY_CHUNK: usize = 4096;

/// A read whose cached part has been fetched.
struct CacheLookup {
    /// The indexes to read from the engine.
    older: Range<u64>,
    /// The entries after those, from the cache.
    newer: Vec<Entry>,
}

impl LogStore {
    fn look_up(&self, range: &Range<u64>, max_bytes: usize) -> CacheLookup {
        let log = self.log();
        let from = range.start.max(log.first);
        let to = range.end.min(log.next);
        if from >= to {
            return CacheLookup {
                older: 0..0,
                newer: Vec::new(),
            };
        }

        let split = log.cache.start().clamp(from, to);
        CacheLookup {
            older: from..split,
            newer: if split < to {
                log.cache.get(split..to, max_bytes)
            } else {
                Vec::new()
            },
        }
    }

    /// The first entries in `range`, at least one if there are any. The last one may exceed `max_bytes`: it has been read
    /// by then, and the next call would read it again.
    pub(crate) async fn read(&self, range: Range<u64>, max_bytes: usize) -> io::Result<Vec<Entry>> {
        loop {
            let CacheLookup { older, newer } = self.look_up(&range, max_bytes);
            if older.is_empty() {
                return Ok(newer);
            }

            let engine = Arc::clone(&self.shared.engine);
            let wanted = older.clone();
            let read =
                tokio::task::spawn_blocking(move || read_engine(&*engine, wanted, max_bytes))
                    .await
                    .map_err(io::Error::other)??;

            match read {
                Read::All(mut entries, left) => {
                    entries.extend(entries_within(newer, left));
                    return Ok(entries);
                }
                Read::Limited(entries) => return Ok(entries),
                Read::Hole(at) if self.still_has(&older) => {
                    return Err(damaged(format_args!("log entry {at} is missing")));
                }
                // It was purged or truncated meanwhile.
                Read::Hole(_) => {}
            }
        }
    }

    fn still_has(&self, range: &Range<u64>) -> bool {
        let log = self.log();
        log.first <= range.start && range.end <= log.next
    }
}

/// The first entries that together fit into `max_bytes`.
fn entries_within(entries: Vec<Entry>, max_bytes: usize) -> impl Iterator<Item = Entry> {
    entries.into_iter().scan(max_bytes, |left, entry| {
        let size = entry_size(&entry);
        let fits = size <= *left;
        *left = left.saturating_sub(size);
        fits.then_some(entry)
    })
}

/// The result of a read from the engine.
enum Read {
    /// All entries, and how many bytes are left of the limit.
    All(Vec<Entry>, usize),
    /// As many entries as the limit allows.
    Limited(Vec<Entry>),
    /// The entry at this index is missing.
    Hole(u64),
}

fn read_engine(engine: &dyn TableReader, range: Range<u64>, max_bytes: usize) -> io::Result<Read> {
    let mut entries = Vec::new();
    let mut left = max_bytes;
    let mut at = range.start;
    while at < range.end {
        if left == 0 && !entries.is_empty() {
            return Ok(Read::Limited(entries));
        }

        let records = engine.page(Keyspace::Log, at..range.end, READ_BATCH, left)?;
        if records.is_empty() {
            return Ok(Read::Hole(at));
        }
        for (index, bytes) in records {
            if index != at {
                return Ok(Read::Hole(at));
            }
            let entry = codec::decode_entry(index, &bytes)?;
            left = left.saturating_sub(bytes.len());
            entries.push(entry);
            at += 1;
        }
    }
    Ok(Read::All(entries, left))
}

fn indexes(range: &impl RangeBounds<u64>) -> Range<u64> {
    let start = match range.start_bound() {
        Bound::Included(at) => *at,
        Bound::Excluded(at) => at.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(at) => at.saturating_add(1),
        Bound::Excluded(at) => *at,
        Bound::Unbounded => u64::MAX,
    };
    start..end
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        self.read(indexes(&range), usize::MAX).await
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.log().vote)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.read(start..end, CHUNK_BYTES).await
    }

    /// openraft collects the entries to apply in memory, and limits only their number. The payloads
    /// are therefore left empty, and [`LogStore::with_payloads`] reads them when their turn has come.
    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = io::Result<Entry>> + Send
    where
        RB: RangeBounds<u64> + Clone + Debug + Send,
    {
        let range = indexes(&range);
        let log = self.log();
        let entries = log
            .outline
            .get(range.start.max(log.first)..range.end.min(log.next));
        stream::iter(entries.into_iter().map(Ok))
    }
}

impl LogStore {
    /// Reads in chunks, so a long log is never in memory as a whole.
    pub(crate) fn entries(&self, range: Range<u64>) -> BoxStream<'static, io::Result<Entry>> {
        let chunks = stream::try_unfold((self.clone(), range), |(store, range)| async move {
            let entries = store.read(range.clone(), CHUNK_BYTES).await?;
            let Some(last) = entries.last() else {
                return Ok::<_, io::Error>(None);
            };
            let rest = last.log_id.index.saturating_add(1)..range.end;
            Ok(Some((
                stream::iter(entries.into_iter().map(Ok)),
                (store, rest),
            )))
        });
        Box::pin(chunks.try_flatten())
    }

    /// Restores the payloads that were left out of committed entries.
    pub(crate) fn with_payloads<'s, T: Send + 's>(
        &self,
        entries: impl Stream<Item = io::Result<(Entry, T)>> + Send + Unpin + 's,
    ) -> BoxStream<'s, io::Result<(Entry, T)>> {
        let store = self.clone();
        let chunks = stream::try_unfold(entries.fuse(), |mut entries| async move {
            let chunk = ready_chunk(&mut entries).await?;
            Ok::<_, io::Error>((!chunk.is_empty()).then_some((chunk, entries)))
        });

        let restored = chunks.map_ok(move |chunk| {
            let first = chunk.first().map_or(0, |(entry, _)| entry.log_id.index);
            let stored = store.entries(first..first + chunk.len() as u64);
            // Padded, so that missing entries are an error instead of ending the `zip` early.
            let stored = stored.map(Some).chain(stream::repeat_with(|| None));
            stream::iter(chunk)
                .zip(stored)
                .map(|((listed, other), stored)| match stored.transpose()? {
                    Some(entry) if entry.log_id == listed.log_id => Ok((entry, other)),
                    _ => Err(damaged(format_args!(
                        "log entry {} is missing",
                        listed.log_id.index
                    ))),
                })
        });
        Box::pin(restored.try_flatten())
    }
}

/// The next item, and those that are ready behind it. `try_ready_chunks` would allocate [`APPLY_CHUNK`] of them each time.
async fn ready_chunk<T>(
    items: &mut (impl Stream<Item = io::Result<T>> + Unpin),
) -> io::Result<Vec<T>> {
    let mut chunk = Vec::from_iter(items.try_next().await?);

    while chunk.len() < APPLY_CHUNK
        && let Some(Some(item)) = items.try_next().now_or_never().transpose()?
    {
        chunk.push(item);
    }
    Ok(chunk)
}
