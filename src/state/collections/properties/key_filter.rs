//! A Bloom filter of the stored keys. Every request reads a dozen properties, most of which are not set.

/// One bit for each combination of a key's first byte and length. Bits are never cleared.
#[derive(Clone, Debug, Default)]
pub(super) struct KeyFilter([u64; 32]);

impl KeyFilter {
    pub(super) fn insert(&mut self, key: &str) {
        let (word, bit) = position(key);
        self.0[word] |= bit;
    }

    pub(super) fn may_contain(&self, key: &str) -> bool {
        let (word, bit) = position(key);
        self.0[word] & bit != 0
    }
}

fn position(key: &str) -> (usize, u64) {
    let first = key.bytes().next().unwrap_or_default();
    (usize::from(first % 32), 1 << (key.len() % 64))
}
