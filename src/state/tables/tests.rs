#![allow(clippy::unwrap_used)]

use proptest::prelude::*;

use super::*;
use crate::testing::{arbitrary, empty};

impl RequiredKeys {
    fn iter(&self, mut keys: Range<u64>) -> impl Iterator<Item = u64> {
        std::iter::from_fn(move || {
            keys = self.within(&keys)?;
            keys.next()
        })
    }
}

#[test]
fn only_missing_and_outdated_records_are_gaps() {
    let required = RequiredKeys {
        range: 3..20,
        lost: KeyRanges::from_iter([7..9, 30..31]),
        erased: Erased::of(&[5, 6, 9, 11]),
        retracted: Erased::of(&[15, 16]),
        referenced: None,
    };
    let records = [
        (3, ""),
        (4, ""),
        (10, ""),
        (14, ""),
        (15, "&lt;retracted"),
        (16, "<retracted/>"),
        (17, ""),
    ];
    let records = records
        .into_iter()
        .map(|(key, text)| (key, text.as_bytes()));
    assert_eq!(required.gaps(&(0..99), records), [12..14, 15..16, 18..20]);
    assert!(required.iter(0..13).eq([3, 4, 10, 12]));
}

proptest! {
    #![proptest_config(arbitrary::config(64))]

    #[test]
    fn every_required_record_was_written_and_a_snapshot_requires_the_same(proposals in arbitrary::proposals(60)) {
        let (mut state, mut written) = (empty(), BTreeSet::new());
        for (index, proposal) in (1..).zip(proposals) {
            written.extend(state.apply(index, proposal.into()).table.iter().map(|put| (put.table, put.key)));
        }
        for table in Table::ALL {
            let (required, mut merged) = (state.required_keys(table), RequiredKeys::default());
            prop_assert!(required.iter(0..u64::MAX).all(|key| written.contains(&(table, key))), "{table:?}");
            prop_assert_eq!(required.iter(0..u64::MAX).count() as u64, required.count());
            for (collection, record) in state.records() {
                let mut part = State::default();
                part.restore(collection, &record).unwrap();
                merged.merge(part.required_keys(table));
            }
            prop_assert!(merged.iter(0..u64::MAX).eq(required.iter(0..u64::MAX)), "{table:?}");
        }
    }
}
