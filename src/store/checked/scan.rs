//! Reads everything that remains of a range of keys, page by page. All methods block.

use std::io;
use std::ops::Range;
use std::thread;
use std::time::{Duration, Instant};

use hearth_state::tables::{KeyRanges, RequiredKeys, intersection};

use super::reads::{missing, passed};
use super::{CheckedTables, Records, borrowed};
use crate::engine::{Keyspace, Order, PAGE_BYTES, TableReader};
use crate::segments::Damage;

const PAGE_RECORDS: usize = 2048;
/// How long a scan waits for the repair of one page. Proxies close a download that stalls for much longer.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// What a scan does about damaged records. They become suspected in any case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnGap {
    Skip,
    /// Skips them only if they are not repaired soon.
    AwaitRepair,
    /// For a peer that would not notice the gap.
    Fail,
}

/// An iterator over pages that are not empty.
pub struct Scan {
    checked: CheckedTables,
    space: Keyspace,
    rest: Range<u64>,
    on_gap: OnGap,
    required: RequiredKeys,
}

struct Page {
    records: Records,
    gaps: Vec<Range<u64>>,
    is_unreadable: bool,
    end: u64,
}

impl CheckedTables {
    /// Prepares a scan of `keys`. They can be empty for [`Scan::find_missing`], which takes its own.
    pub fn scan(&self, space: Keyspace, keys: Range<u64>, on_gap: OnGap) -> Scan {
        Scan {
            checked: self.clone(),
            space,
            rest: keys,
            on_gap,
            required: self.required(space),
        }
    }
}

impl Scan {
    /// Moves the scan to `keys`, and returns which of them are missing or outdated. Unreadable records are left
    /// out: the segments confirm those.
    ///
    /// # Errors
    /// A file cannot be opened.
    pub fn find_missing(&mut self, keys: Range<u64>) -> io::Result<KeyRanges> {
        let mut found = KeyRanges::default();
        self.rest = intersection(&keys, &self.required.range);
        while !self.rest.is_empty() {
            let page = self.read()?;
            self.rest.start = page.end;
            if !page.is_unreadable {
                page.gaps.into_iter().for_each(|gap| found.insert(gap));
            }
        }
        Ok(found)
    }

    /// The next readable records, or else the next unreadable ones.
    fn read(&mut self) -> io::Result<Page> {
        let space = self.space;
        let mut keys = self.rest.clone();
        let (mut records, is_unreadable) = loop {
            let page = self
                .checked
                .tables
                .page(space, keys.clone(), PAGE_RECORDS, PAGE_BYTES);
            let error = match page {
                Ok(records) => break (records, false),
                Err(error) => error,
            };

            let unreadable = Damage::of(&error).map(|damage| intersection(&damage.keys, &keys));
            let Some(unreadable) = unreadable.filter(|keys| !keys.is_empty()) else {
                return Err(error);
            };
            if unreadable.start <= keys.start {
                keys = unreadable;
                break (Vec::new(), true);
            }
            // The records before the damage may still be readable.
            keys.end = unreadable.start;
        };

        let keys = passed(keys, Order::Ascending, records.last().map(|(key, _)| *key));
        let gaps = self.required.gaps(&keys, records.iter().map(borrowed));
        records.retain(|(key, value)| !self.required.is_outdated(*key, value));
        let gaps = self.suspect_if_required(gaps);

        Ok(Page {
            records,
            gaps,
            is_unreadable,
            end: keys.end,
        })
    }

    /// Marks as suspected the gaps that the current state still requires, and returns them. The others
    /// are records that were deleted during the scan.
    fn suspect_if_required(&mut self, gaps: Vec<Range<u64>>) -> Vec<Range<u64>> {
        if gaps.is_empty() {
            return gaps;
        }

        self.required = self.checked.required(self.space);
        let gaps = Vec::from_iter(gaps.iter().filter_map(|gap| self.required.within(gap)));
        for gap in &gaps {
            self.checked.suspect(self.space, gap.clone());
        }
        gaps
    }

    fn may_be_repaired(&self, gap: &Range<u64>) -> bool {
        let has_gap = |one: &Damage| one.space == self.space && one.keys.contains(&gap.start);
        !self.checked.known().unrepaired.iter().any(has_gap)
    }

    fn advance(&mut self) -> io::Result<Records> {
        let deadline = Instant::now() + REPAIR_TIMEOUT;
        loop {
            let page = self.read()?;
            match (self.on_gap, page.gaps.first()) {
                (OnGap::Fail, Some(gap)) => return Err(missing(self.space, gap.clone())),
                (OnGap::AwaitRepair, _)
                    if Instant::now() < deadline
                        && page.gaps.iter().any(|gap| self.may_be_repaired(gap)) =>
                {
                    thread::sleep(POLL_INTERVAL);
                }
                _ => {
                    self.rest.start = page.end;
                    return Ok(page.records);
                }
            }
        }
    }
}

impl Iterator for Scan {
    type Item = io::Result<Records>;

    fn next(&mut self) -> Option<Self::Item> {
        while !self.rest.is_empty() {
            match self.advance() {
                Ok(records) if records.is_empty() => {}
                page => return Some(page),
            }
        }
        None
    }
}
