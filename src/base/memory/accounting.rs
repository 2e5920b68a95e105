//! Which part of the process holds how much memory.

use std::sync::atomic::{AtomicIsize, Ordering};

use super::POOLS;
use crate::telemetry::metrics::process;

/// A holder of memory, other than a pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    Sessions,
    LogEntries,
    LogPages,
    LogQueue,
    Memtables,
    Segments,
    ArchiveIndex,
    SortedLists,
    Conversations,
    Feed,
}

/// The names are values of a metric's label, so they stay as released.
const PARTS: [(Part, &str); 10] = [
    (Part::Sessions, "sessions"),
    (Part::LogEntries, "log_entries"),
    (Part::LogPages, "log_pages"),
    (Part::LogQueue, "log_queue"),
    (Part::Memtables, "memtables"),
    (Part::Segments, "segments"),
    (Part::ArchiveIndex, "archive_index"),
    (Part::SortedLists, "sorted_lists"),
    (Part::Conversations, "conversations"),
    (Part::Feed, "feed"),
];

/// Signed, because concurrent changes of one charge can arrive in either order.
static TOTALS: [AtomicIsize; PARTS.len()] = [const { AtomicIsize::new(0) }; PARTS.len()];

impl Part {
    /// A charge of 0 bytes to this part.
    pub const fn charge(self) -> Charge {
        Charge {
            part: self,
            bytes: AtomicIsize::new(0),
        }
    }

    /// The sum of its charges.
    pub fn bytes(self) -> usize {
        usize::try_from(TOTALS[self as usize].load(Ordering::Relaxed)).unwrap_or(0)
    }
}

/// Bytes that count towards a [`Part`] until this is dropped. Unlike a reservation, it is never refused.
#[derive(Debug)]
pub struct Charge {
    part: Part,
    bytes: AtomicIsize,
}

impl Charge {
    /// Records how much its owner holds now. Takes no lock.
    pub fn set(&self, bytes: impl TryInto<isize>) {
        let bytes = bytes.try_into().unwrap_or(isize::MAX);
        let change = bytes.wrapping_sub(self.bytes.swap(bytes, Ordering::Relaxed));
        if change != 0 {
            TOTALS[self.part as usize].fetch_add(change, Ordering::Relaxed);
        }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.set(0);
    }
}

/// The resident memory of the process, and what it consists of, in bytes.
#[derive(Debug)]
pub struct Breakdown {
    /// `None` if `/proc` cannot be read. `program` and `unexplained` are then missing from the parts.
    pub resident: Option<u64>,
    pub parts: Vec<(&'static str, u64)>,
}

impl Breakdown {
    /// Reads one small file in `/proc`.
    pub fn now() -> Self {
        let pools = POOLS.map(|(pool, name)| (name, pool.used() as u64));
        let charged = PARTS.map(|(part, name)| (name, part.bytes() as u64));
        Self::of([&pools[..], &charged].concat(), process::resident())
    }

    fn of(mut parts: Vec<(&'static str, u64)>, resident: Option<[u64; 2]>) -> Self {
        if let Some([all, of_files]) = resident {
            parts.push(("program", of_files));
            // A reservation may not be filled yet, so the parts can exceed the whole.
            let sizes = parts.iter().map(|(_, bytes)| *bytes);
            let rest = sizes.fold(all, u64::saturating_sub);
            parts.push(("unexplained", rest));
        }
        Self {
            resident: resident.map(|[all, _]| all),
            parts,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_is_the_sum_of_its_live_charges() {
        for (part, name) in PARTS {
            let (first, second) = (part.charge(), part.charge());
            first.set(700);
            second.set(30);
            first.set(200);
            assert!(Breakdown::now().parts.contains(&(name, 230)));
            drop(first);
            assert_eq!(part.bytes(), 30);
        }
    }

    #[test]
    fn the_unexplained_rest_is_never_negative_and_never_guessed() {
        let rest = |resident| Breakdown::of(vec![("feed", 50)], resident).parts.pop();
        assert_eq!(rest(Some([100, 20])), Some(("unexplained", 30)));
        assert_eq!(rest(Some([60, 20])), Some(("unexplained", 0)));
        assert_eq!(rest(None), Some(("feed", 50)));
    }
}
