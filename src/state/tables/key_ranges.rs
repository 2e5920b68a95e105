//! A set of keys, kept as disjoint ranges.

use std::ops::Range;

use imbl::OrdMap;

/// The end of each range by its start. Adjacent ranges are merged. Clones are cheap.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyRanges(OrdMap<u64, u64>);

/// The keys that both ranges have.
pub fn intersection(one: &Range<u64>, other: &Range<u64>) -> Range<u64> {
    let start = one.start.max(other.start);
    start..one.end.min(other.end).max(start)
}

/// Among items with disjoint ranges in ascending order, the one that has `key`, or else the gap that has it.
///
/// # Errors
/// The gap.
pub fn locate<T>(
    items: &[T],
    key: u64,
    keys_of: impl Fn(&T) -> &Range<u64>,
) -> Result<(usize, &T), Range<u64>> {
    let at = items.partition_point(|item| keys_of(item).end <= key);
    match items.get(at) {
        Some(item) if keys_of(item).start <= key => Ok((at, item)),
        next => {
            let start = items[..at].last().map_or(0, |item| keys_of(item).end);
            Err(start..next.map_or(u64::MAX, |item| keys_of(item).start))
        }
    }
}

impl KeyRanges {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = Range<u64>> {
        self.0.iter().map(|(start, end)| *start..*end)
    }

    /// The range that has `key`, or else the gap that has it.
    ///
    /// # Errors
    /// The gap.
    pub fn locate(&self, key: u64) -> Result<Range<u64>, Range<u64>> {
        match self.0.get_prev(&key) {
            Some((start, end)) if key < *end => Ok(*start..*end),
            before => {
                let end = self.0.get_next(&key).map_or(u64::MAX, |(start, _)| *start);
                Err(before.map_or(0, |(_, end)| *end)..end)
            }
        }
    }

    pub fn covers(&self, keys: &Range<u64>) -> bool {
        self.locate(keys.start)
            .is_ok_and(|found| keys.end <= found.end)
    }

    pub fn overlaps(&self, keys: &Range<u64>) -> bool {
        !keys.is_empty()
            && !self
                .locate(keys.start)
                .is_err_and(|gap| keys.end <= gap.end)
    }

    /// The parts of `keys` that are not in the set.
    pub fn gaps(&self, mut keys: Range<u64>) -> Vec<Range<u64>> {
        let mut gaps = Vec::new();
        while !keys.is_empty() {
            keys.start = match self.locate(keys.start) {
                Ok(found) => found.end,
                Err(gap) => {
                    gaps.push(intersection(&gap, &keys));
                    gap.end
                }
            };
        }
        gaps
    }

    pub fn insert(&mut self, mut keys: Range<u64>) {
        if keys.is_empty() {
            return;
        }
        while let Some((&start, &end)) = self.0.get_prev(&keys.end)
            && end >= keys.start
        {
            self.0.remove(&start);
            keys = keys.start.min(start)..keys.end.max(end);
        }
        self.0.insert(keys.start, keys.end);
    }

    pub fn remove(&mut self, keys: &Range<u64>) {
        while !keys.is_empty()
            && let Some((&start, &end)) = self.0.get_prev(&(keys.end - 1))
            && end > keys.start
        {
            self.0.remove(&start);
            let rests = [start..keys.start, keys.end..end].into_iter();
            self.0.extend(
                rests
                    .filter(|rest| !rest.is_empty())
                    .map(|rest| (rest.start, rest.end)),
            );
        }
    }
}

impl FromIterator<Range<u64>> for KeyRanges {
    fn from_iter<I: IntoIterator<Item = Range<u64>>>(ranges: I) -> Self {
        let mut all = Self::default();
        ranges.into_iter().for_each(|keys| all.insert(keys));
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_merged_and_split() {
        let mut ranges = KeyRanges::from_iter([5..8, 1..3, 8..9, 20..30, 12..12]);
        assert_eq!(Vec::from_iter(ranges.iter()), [1..3, 5..9, 20..30]);
        assert_eq!(ranges.gaps(2..25), [3..5, 9..20]);
        assert!(ranges.covers(&(5..9)) && !ranges.covers(&(5..10)));
        assert!(ranges.overlaps(&(9..21)) && !ranges.overlaps(&(9..20)));
        ranges.remove(&(2..6));
        ranges.remove(&(22..23));
        assert_eq!(Vec::from_iter(ranges.iter()), [1..2, 6..9, 20..22, 23..30]);
    }
}
