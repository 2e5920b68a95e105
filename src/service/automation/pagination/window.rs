//! A window of a sorted list: consecutive rows, already encoded, from which pages are cut.
//!
//! One scan of the list fills a window. Its size is bounded, so a very large list takes several.

use std::ops::Range;

use super::body::{Envelope, PageBody};
use super::cursor::Cursor;
use super::sort::SortKey;

#[derive(Clone, Debug)]
struct Entry {
    sort_key: Range<usize>,
    row_key_len: usize,
    row: Range<usize>,
}

#[derive(Debug, Default)]
pub struct SortedWindow {
    pub envelope: Envelope,
    /// The window has all rows with a sort key above `start` and up to `end`.
    pub(super) start: Vec<u8>,
    /// `None` if the window reaches the end of the list.
    end: Option<Vec<u8>>,
    sort_keys: Vec<u8>,
    rows: String,
    entries: Vec<Entry>,
}

impl SortedWindow {
    /// The body of the page after this sort key, and its last sort key if more rows follow. `None`
    /// if the window does not cover the page.
    pub fn page(&self, after: &[u8], limit: usize) -> Option<(String, Option<SortKey>)> {
        let entries = self.entries_after(after);
        let has_more = entries.len() > limit;
        if after < self.start.as_slice() || (!has_more && self.end.is_some()) {
            return None;
        }

        let entries = entries.get(..limit).unwrap_or(entries);
        let mut body = PageBody::new(&self.envelope);
        entries.iter().for_each(|entry| body.push(self.row(entry)));

        let last = entries.last().filter(|_| has_more).map(|entry| SortKey {
            bytes: self.sort_key(entry).to_vec(),
            row_key_len: entry.row_key_len,
        });
        Some((body.finish(), last))
    }

    /// The whole sort key of the row at which an abbreviated cursor stands.
    pub fn find(&self, cursor: &Cursor, lower_bound: &[u8]) -> Option<&[u8]> {
        for entry in self.entries_after(lower_bound) {
            let sort_key = self.sort_key(entry);
            if !sort_key.starts_with(lower_bound) {
                break;
            }
            let row_key = sort_key.get(sort_key.len().checked_sub(entry.row_key_len)?..)?;
            if cursor.abbreviates(row_key, sort_key) {
                return Some(sort_key);
            }
        }
        None
    }

    /// The memory that the rows take, in bytes.
    pub(super) fn size(&self) -> usize {
        self.sort_keys.len() + self.rows.len() + self.entries.len() * size_of::<Entry>()
    }

    fn entries_after(&self, after: &[u8]) -> &[Entry] {
        let first = self
            .entries
            .partition_point(|entry| self.sort_key(entry) <= after);
        self.entries.get(first..).unwrap_or_default()
    }

    fn sort_key(&self, entry: &Entry) -> &[u8] {
        self.sort_keys
            .get(entry.sort_key.clone())
            .unwrap_or_default()
    }

    fn row(&self, entry: &Entry) -> &str {
        self.rows.get(entry.row.clone()).unwrap_or_default()
    }

    fn push(&mut self, sort_key: &[u8], row_key_len: usize, row: &str) {
        self.entries.push(Entry {
            sort_key: self.sort_keys.len()..self.sort_keys.len() + sort_key.len(),
            row_key_len,
            row: self.rows.len()..self.rows.len() + row.len(),
        });
        self.sort_keys.extend_from_slice(sort_key);
        self.rows.push_str(row);
    }

    /// Sorts by eight bytes of the sort keys at a time, and repeats that within each run of equal
    /// ones. Comparing whole keys would cost two cache misses per comparison.
    fn sort(&mut self) {
        const SHORT_RUN: usize = 8;
        const DEPTH_MAX: usize = 128;

        let mut order: Vec<(u64, &Entry)> = self.entries.iter().map(|entry| (0, entry)).collect();
        // The runs that remain to be sorted: start, length, and how many leading bytes are equal.
        let mut pending = vec![(0, order.len(), 0)];
        while let Some((mut start, len, depth)) = pending.pop() {
            let run = order.get_mut(start..start + len).unwrap_or_default();
            if len <= SHORT_RUN || depth >= DEPTH_MAX {
                run.sort_unstable_by_key(|(_, entry)| self.sort_key(entry));
                continue;
            }

            for (word, entry) in run.iter_mut() {
                *word = first_word(self.sort_key(entry).get(depth..).unwrap_or_default());
            }
            run.sort_unstable_by_key(|(word, _)| *word);

            for equal in run.chunk_by(|one, other| one.0 == other.0) {
                if equal.len() > 1 {
                    pending.push((start, equal.len(), depth + size_of::<u64>()));
                }
                start += equal.len();
            }
        }

        self.entries = order.into_iter().map(|(_, entry)| entry.clone()).collect();
    }
}

/// The first eight bytes, padded with zeros.
fn first_word(bytes: &[u8]) -> u64 {
    let padded = || std::array::from_fn(|at| bytes.get(at).copied().unwrap_or(0));
    u64::from_be_bytes(bytes.first_chunk().copied().unwrap_or_else(padded))
}

/// Collects the first rows after a sort key, from rows that arrive in any order.
pub struct WindowBuilder {
    window: SortedWindow,
    /// A page, and one more row that shows whether the list continues.
    min_rows: usize,
    max_bytes: usize,
}

impl WindowBuilder {
    /// The window covers at least one page of `limit` rows, even if that exceeds `max_bytes`.
    pub fn new(envelope: Envelope, after: Vec<u8>, limit: usize, max_bytes: usize) -> Self {
        Self {
            window: SortedWindow {
                envelope,
                start: after,
                ..SortedWindow::default()
            },
            min_rows: limit + 1,
            max_bytes,
        }
    }

    /// Adds a row. `encode` is only called if the row falls within the window.
    pub fn add<'r>(&mut self, sort_key: &SortKey, encode: impl FnOnce() -> &'r str) {
        let window = &mut self.window;
        let bytes = &sort_key.bytes;
        if *bytes > window.start && window.end.as_ref().is_none_or(|end| bytes <= end) {
            window.push(bytes, sort_key.row_key_len, encode());
        }
    }

    /// Whether [`Self::shrink`] must be called before more rows are added.
    pub fn is_full(&self) -> bool {
        self.window.size() > self.max_bytes && self.window.entries.len() > self.min_rows * 3 / 2
    }

    /// Drops the upper half of the window.
    #[must_use]
    pub fn shrink(self) -> Self {
        let mut full = self.window;
        full.sort();
        let keep = self.min_rows.max(full.entries.len() / 2);

        let mut window = SortedWindow {
            envelope: full.envelope.clone(),
            start: full.start.clone(),
            ..SortedWindow::default()
        };
        for entry in full.entries.iter().take(keep) {
            window.push(full.sort_key(entry), entry.row_key_len, full.row(entry));
        }
        window.end = window
            .entries
            .last()
            .map(|last| window.sort_key(last).to_vec());
        Self { window, ..self }
    }

    pub fn finish(self) -> SortedWindow {
        let mut window = self.window;
        window.sort();
        window.sort_keys.shrink_to_fit();
        window.rows.shrink_to_fit();
        window
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::automation::pagination::{FieldValue, RowOrder, Sort};

    type Rows = [(SortKey, String)];

    fn build(rows: &Rows, after: &[u8], limit: usize, max_bytes: usize) -> SortedWindow {
        let mut builder = WindowBuilder::new(Envelope::default(), after.to_vec(), limit, max_bytes);
        for (sort_key, row) in rows {
            builder.add(sort_key, || row.as_str());
            if builder.is_full() {
                builder = builder.shrink();
            }
        }
        builder.finish()
    }

    /// All pages joined, and the number of windows that they took.
    fn walk(rows: &Rows, limit: usize, max_bytes: usize) -> (String, usize) {
        let (mut joined, mut after, mut windows) = (String::new(), Vec::new(), 1);
        let mut window = build(rows, &after, limit, max_bytes);
        loop {
            let (body, last) = window.page(&after, limit).unwrap_or_else(|| {
                windows += 1;
                window = build(rows, &after, limit, max_bytes);
                window.page(&after, limit).unwrap()
            });
            joined.push_str(&body);
            match last {
                Some(last) => after = last.bytes,
                None => return (joined, windows),
            }
        }
    }

    fn rows(order: &RowOrder, values: &[String]) -> Vec<(SortKey, String)> {
        let row = |(number, value): (usize, &String)| {
            let (row_key, mut sort_key) = (format!("{number};"), SortKey::default());
            order.encode(&FieldValue::Text(value.into()), &row_key, &mut sort_key);
            (sort_key, row_key)
        };
        values.iter().enumerate().map(row).collect()
    }

    proptest! {
        #[test]
        fn pages_join_to_the_sorted_list_whatever_the_window_size(
            values in prop::collection::vec("(common prefix )?[aAä\\x00]{0,3}", 0..120),
            sort in "-?x",
            limit in 1..20_usize,
            max_bytes in 0..6000_usize,
        ) {
            let rows = rows(&RowOrder::new(&Sort::parse(&sort)), &values);
            let mut sorted = rows.clone();
            sorted.sort();
            let expected: String = sorted.into_iter().map(|(_, row)| row).collect();
            prop_assert_eq!(walk(&rows, limit, max_bytes).0, expected.clone());
            prop_assert_eq!(walk(&rows, limit, usize::MAX), (expected, 1));
        }
    }

    #[test]
    fn an_abbreviated_cursor_finds_its_row_among_those_with_the_same_prefix() {
        let order = RowOrder::new(&Sort::parse("-x"));
        let values: Vec<String> = (0..30)
            .map(|n| format!("{}{n}", "x".repeat(3000)))
            .collect();
        let rows = rows(&order, &values);
        let window = build(&rows, &[], 1, usize::MAX);
        for (sort_key, _) in &rows {
            let cursor = Cursor::after_sort_key(sort_key);
            assert!(serde_json::to_string(&cursor).unwrap().len() < 500);
            let found = window.find(&cursor, &cursor.lower_bound());
            assert_eq!(found, Some(sort_key.as_bytes()));
        }
    }
}
