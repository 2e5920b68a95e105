//! A bounded scan of the archived messages that have any of several index keys. It blocks on disk
//! I/O.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;

use hearth_state::IndexKey;
use hearth_store::Order;

use super::{Archive, IndexedMessage};

/// The maximum number of messages that one scan reads.
pub(crate) const MESSAGES_MAX: usize = 20_000;
/// The maximum number of stanza bytes that one scan reads.
const BYTES_MAX: usize = 64 << 20;
/// The number of message numbers fetched from the index at a time.
const FETCH_BATCH_SIZE: usize = 256;

pub(crate) struct Scan<'a> {
    archive: &'a Archive,
    index_keys: &'a [IndexKey],
    /// The numbers that have not been fetched from the index yet.
    range: Range<u64>,
    order: Order,
    fetched: VecDeque<u64>,
    messages_left: usize,
    bytes_left: usize,
}

impl<'a> Scan<'a> {
    pub(crate) fn new(
        archive: &'a Archive,
        index_keys: &'a [IndexKey],
        range: Range<u64>,
        order: Order,
    ) -> Self {
        Self {
            archive,
            index_keys,
            range,
            order,
            fetched: VecDeque::new(),
            messages_left: MESSAGES_MAX,
            bytes_left: BYTES_MAX,
        }
    }

    /// Limits the number of further messages to read.
    pub(crate) fn limit(&mut self, messages: usize) {
        self.messages_left = messages;
    }

    /// Whether the scan has stopped at a limit and not at the end of its range.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.messages_left == 0 || self.bytes_left == 0
    }

    pub(crate) fn read(&mut self) -> io::Result<Option<IndexedMessage>> {
        while !self.is_exhausted() {
            if self.fetched.is_empty() {
                self.fetch()?;
            }
            let Some(number) = self.fetched.pop_front() else {
                break;
            };
            self.messages_left -= 1;
            if let Some(found) = self.archive.get(number)? {
                let bytes = found.archived.message.stanza.len();
                self.bytes_left = self.bytes_left.saturating_sub(bytes);
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    fn fetch(&mut self) -> io::Result<()> {
        let (index, mut numbers) = (&self.archive.index, Vec::new());
        for index_key in self.index_keys {
            numbers.extend(index.find(
                *index_key,
                self.range.clone(),
                self.order,
                FETCH_BATCH_SIZE,
            )?);
        }
        numbers.sort_unstable();
        numbers.dedup();
        if self.order == Order::Descending {
            numbers.reverse();
        }
        // Beyond one batch, an index key may have numbers that are not fetched yet.
        numbers.truncate(FETCH_BATCH_SIZE);
        match (numbers.last(), self.order) {
            (Some(last), Order::Ascending) => self.range.start = last + 1,
            (Some(last), Order::Descending) => self.range.end = *last,
            (None, _) => {}
        }
        self.fetched = numbers.into();
        Ok(())
    }
}

/// The newest `limit` numbers that have both index keys. Each lookup skips what the other key lacks, so the rarer
/// key determines the cost.
pub(crate) fn with_both_keys(
    archive: &Archive,
    [first, second]: [IndexKey; 2],
    Range { start, mut end }: Range<u64>,
    limit: usize,
) -> io::Result<Vec<u64>> {
    let newest = |key, end| archive.index.find(key, start..end, Order::Descending, 1);
    let mut found = Vec::new();
    while found.len() < limit
        && start < end
        && let Some(one) = newest(first, end)?.pop()
        && let Some(other) = newest(second, one + 1)?.pop()
    {
        found.extend((one == other).then_some(one));
        end = one.min(other + 1);
    }
    Ok(found)
}
