//! A bitmap of the messages that were erased on request before their retention period ended.
//!
//! Nodes delete them from disk incrementally. The bitmap takes effect immediately, so that all
//! nodes return the same results in the meantime.

use std::sync::Arc;

use imbl::OrdMap;

/// The number of messages per page, one bit each.
const PAGE_BITS: u64 = 4096;
const WORD_BITS: u64 = 64;

/// The numbers of the erased messages, or of the retracted or unlisted ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Erased {
    pages: OrdMap<u64, Page>,
}

/// The bits of a page. Only pages with erased messages exist.
pub(crate) type Page = Arc<[u64]>;

impl Erased {
    /// Whether both share the same storage, which is a cheap proof that they are equal.
    pub fn ptr_eq(&self, other: &Self) -> bool {
        self.pages.ptr_eq(&other.pages)
    }

    pub fn contains(&self, message: u64) -> bool {
        self.word_of(message) & bit_position(message).1 != 0
    }

    fn word_of(&self, message: u64) -> u64 {
        let page = self.pages.get(&(message / PAGE_BITS));
        page.and_then(|page| page.get(bit_position(message).0))
            .copied()
            .unwrap_or(0)
    }

    /// The erased messages from this number on.
    pub fn iter_from(&self, message: u64) -> impl Iterator<Item = u64> {
        let pages = self.pages.range(message / PAGE_BITS..);
        let words =
            pages.flat_map(|(page, words)| (page * PAGE_BITS / WORD_BITS..).zip(words.iter()));
        let numbers = words
            .filter(|(_, bits)| **bits != 0)
            .flat_map(|(word_index, bits)| {
                let is_set = move |bit: &u64| bits >> bit & 1 == 1;
                (0..WORD_BITS)
                    .filter(is_set)
                    .map(move |bit| word_index * WORD_BITS + bit)
            });
        numbers.skip_while(move |number| *number < message)
    }

    /// The first message from this one on that is not erased.
    pub fn next_kept(&self, mut message: u64) -> u64 {
        loop {
            let run = (self.word_of(message) >> (message % WORD_BITS)).trailing_ones();
            if run == 0 {
                return message;
            }
            message += u64::from(run);
        }
    }

    /// The pages that differ from those in `known`.
    pub fn since(&self, known: &Self) -> Self {
        let pages = self.pages.iter();
        let pages = pages.filter(|(number, page)| known.pages.get(*number) != Some(page));
        Self {
            pages: pages
                .map(|(number, page)| (*number, page.clone()))
                .collect(),
        }
    }

    /// The messages that are not in `known`.
    pub fn without(&self, known: &Self) -> Self {
        let without = |(number, page): (u64, Page)| {
            let old = known
                .pages
                .get(&number)
                .into_iter()
                .flat_map(|old| old.iter().copied());
            let words = page.iter().zip(old.chain(std::iter::repeat(0)));
            (number, words.map(|(new, old)| new & !old).collect::<Page>())
        };
        Self {
            pages: self.since(known).pages.into_iter().map(without).collect(),
        }
    }

    /// Returns whether the message was not erased yet.
    pub(super) fn insert(&mut self, message: u64) -> bool {
        if self.contains(message) {
            return false;
        }
        let (word, bit) = bit_position(message);
        let page = self.pages.get(&(message / PAGE_BITS));
        let mut bits = page.map_or_else(Vec::new, |page| page.to_vec());
        bits.resize(bits.len().max(word + 1), 0);
        bits[word] |= bit;
        self.pages.insert(message / PAGE_BITS, bits.into());
        true
    }

    pub(super) fn remove(&mut self, message: u64) {
        let number = message / PAGE_BITS;
        let (word, bit) = bit_position(message);
        let Some(page) = self.pages.get_mut(&number) else {
            return;
        };
        if let Some(word) = Arc::make_mut(page).get_mut(word) {
            *word &= !bit;
        }
        if page.iter().all(|word| *word == 0) {
            self.pages.remove(&number);
        }
    }

    /// Drops the pages whose messages are all purged.
    pub(super) fn forget_before(&mut self, first: u64) {
        while let Some(oldest) = self.pages.get_min().map(|(page, _)| *page)
            && (oldest + 1) * PAGE_BITS <= first
        {
            self.pages.remove(&oldest);
        }
    }

    pub(super) fn pages(&self) -> impl Iterator<Item = (u64, &Page)> {
        self.pages.iter().map(|(number, page)| (*number, page))
    }

    pub(super) fn restore(&mut self, number: u64, page: Page) {
        self.pages.insert(number, page);
    }

    /// Adds the pages of another bitmap.
    pub fn extend(&mut self, part: Self) {
        self.pages.extend(part.pages);
    }
}

/// The word index and bit mask of a message within its page.
fn bit_position(message: u64) -> (usize, u64) {
    let number = message % PAGE_BITS;
    let word = usize::try_from(number / WORD_BITS).unwrap_or_default(); // it is small
    (word, 1 << (number % WORD_BITS))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(erased: &Erased) -> Vec<u64> {
        erased.iter_from(0).collect()
    }

    #[test]
    fn each_message_has_its_own_bit() {
        let messages = [1, 63, 64, 4095, 4096, 4097, 1_000_000];
        let mut erased = Erased::of(&messages);
        assert_eq!(all(&erased), messages);
        assert_eq!(erased.iter_from(65).next(), Some(4095));
        assert!(!erased.insert(64) && erased.insert(65));
        let kept = [1, 63, 66, 4095, 4098].map(|one| erased.next_kept(one));
        assert_eq!(kept, [2, 66, 66, 4098, 4098]);
    }

    #[test]
    fn since_returns_only_changed_pages() {
        let (old, new) = (Erased::of(&[1, 5000]), Erased::of(&[1, 5000, 5001, 9000]));
        assert_eq!(all(&new.since(&old)), [5000, 5001, 9000]);
        assert_eq!(old.since(&old), Erased::default());
        assert_eq!(all(&new.without(&old)), [5001, 9000]);
    }

    #[test]
    fn purged_pages_are_forgotten() {
        let mut erased = Erased::of(&[1, 4095, 4096]);
        erased.forget_before(4095);
        assert_eq!(all(&erased), [1, 4095, 4096]);
        erased.forget_before(4096);
        assert_eq!(all(&erased), [4096]);
    }
}
