//! The topics that have changed. Each has one entry, however often it changes and however many sessions miss that.
//!
//! Entries are stored in pages of 64, so a set of them takes one word for each page. A page is freed with the last set
//! that refers to it.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock, Weak};

use hearth_base::memory::{Charge, Part};
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_state::State;

use super::{Change, Topic, Update};

const PAGE_LEN: usize = u64::BITS as usize;

struct Page {
    /// The rank of its topics, and its number.
    order: (usize, u64),
    topics: Box<[OnceLock<Topic>]>,
    memory: Charge,
}

#[derive(Clone)]
pub(crate) struct Entry {
    page: Arc<Page>,
    slot: usize,
}

impl Entry {
    pub(crate) fn topic(&self) -> Option<&Topic> {
        self.page.topics.get(self.slot)?.get()
    }
}

#[derive(Default)]
pub(crate) struct Journal(Mutex<Index>);

#[derive(Default)]
struct Index {
    entries: HashMap<Topic, (Weak<Page>, usize)>,
    /// How many entries were left when those of freed pages were last removed.
    pruned_len: usize,
    /// For each rank, the newest entry and the size of its page.
    newest: [Option<(Entry, usize)>; Topic::RANKS],
    pages: u64,
}

impl Journal {
    pub(crate) fn entry(&self, topic: Topic) -> Entry {
        let mut index = self.lock();
        if let Some((page, slot)) = index.entries.get(&topic)
            && let Some(page) = page.upgrade()
        {
            return Entry { page, slot: *slot };
        }
        index.append(topic)
    }

    /// The topic's entry, unless no set can contain it.
    pub(crate) fn missed(&self, topic: &Topic) -> Option<Entry> {
        let index = self.lock();
        let (page, slot) = index.entries.get(topic)?;
        let newest = index.newest[topic.rank()].iter();
        let own = newest.filter(|(one, _)| Arc::as_ptr(&one.page) == page.as_ptr());
        let page = (page.strong_count() > own.count()).then(|| page.upgrade())??;
        Some(Entry { page, slot: *slot })
    }

    /// `state` is the one that is being dispatched.
    pub(crate) fn update(&self, state: &State, topic: Topic, change: Change) -> Update {
        Update {
            entry: self.entry(topic),
            change,
            index: state.index,
            has_details: false,
        }
    }

    fn lock(&self) -> MutexGuard<'_, Index> {
        self.0.lock()
    }
}

impl Index {
    fn append(&mut self, topic: Topic) -> Entry {
        let rank = topic.rank();
        let (page, slot, mut bytes) = match self.newest[rank].take() {
            Some((last, bytes)) if last.slot + 1 < PAGE_LEN => (last.page, last.slot + 1, bytes),
            _ => (self.new_page(rank), 0, 0),
        };
        // Once in the page, and once in a hash table that is about half full.
        bytes += 3 * size_of::<Topic>() + topic.size();
        page.memory.set(bytes);
        page.topics[slot].get_or_init(|| topic.clone());
        self.entries.insert(topic, (Arc::downgrade(&page), slot));
        let entry = Entry { page, slot };
        self.newest[rank] = Some((entry.clone(), bytes));
        entry
    }

    fn new_page(&mut self, rank: usize) -> Arc<Page> {
        if self.entries.len() > 2 * self.pruned_len {
            self.entries.retain(|_, (page, _)| page.strong_count() > 0);
            self.pruned_len = self.entries.len();
            self.entries.shrink_to(2 * self.pruned_len);
        }
        self.pages += 1;
        Arc::new(Page {
            order: (rank, self.pages),
            topics: (0..PAGE_LEN).map(|_| OnceLock::new()).collect(),
            memory: Part::Sessions.charge(),
        })
    }
}

/// A sparse bit set of entries, in the order of sending. No word is 0.
#[derive(Clone, Default)]
pub(crate) struct EntrySet(Vec<(Arc<Page>, u64)>);

impl EntrySet {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        self.0
            .iter()
            .map(|(_, word)| word.count_ones() as usize)
            .sum()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.0.capacity() * size_of::<(Arc<Page>, u64)>()
    }

    pub(crate) fn contains(&self, entry: &Entry) -> bool {
        self.word(&entry.page) & (1 << entry.slot) != 0
    }

    pub(crate) fn insert(&mut self, entry: &Entry) {
        self.edit(&entry.page, |word| word | (1 << entry.slot));
    }

    pub(crate) fn remove(&mut self, entry: &Entry) {
        self.edit(&entry.page, |word| word & !(1 << entry.slot));
    }

    pub(crate) fn first(&self) -> Option<Entry> {
        self.0.first().map(|(page, word)| Entry {
            page: Arc::clone(page),
            slot: word.trailing_zeros() as usize,
        })
    }

    pub(crate) fn pop_first(&mut self) -> Option<Entry> {
        self.first().inspect(|first| self.remove(first))
    }

    pub(crate) fn insert_all(&mut self, other: &Self) {
        for (page, theirs) in &other.0 {
            self.edit(page, |word| word | theirs);
        }
    }

    pub(crate) fn remove_all(&mut self, other: &Self) {
        for (page, theirs) in &other.0 {
            self.edit(page, |word| word & !theirs);
        }
    }

    pub(crate) fn difference(&self, other: &Self) -> Self {
        self.select(|page| !other.word(page))
    }

    pub(crate) fn intersection(&self, other: &Self) -> Self {
        self.select(|page| other.word(page))
    }

    pub(crate) fn symmetric_difference(&self, other: &Self) -> Self {
        let mut all = self.difference(other);
        all.insert_all(&other.difference(self));
        all
    }

    pub(crate) fn roster_items(&self) -> Self {
        self.select(|page| match page.order.0 {
            Topic::ROSTER_RANK => u64::MAX,
            _ => 0,
        })
    }

    fn select(&self, mask: impl Fn(&Page) -> u64) -> Self {
        let words = self.0.iter().map(|(page, word)| (page, word & mask(page)));
        let words = words.filter(|(_, word)| *word != 0);
        Self(words.map(|(page, word)| (Arc::clone(page), word)).collect())
    }

    fn find(&self, page: &Page) -> Result<usize, usize> {
        self.0
            .binary_search_by_key(&page.order, |(one, _)| one.order)
    }

    fn word(&self, page: &Page) -> u64 {
        self.find(page).map_or(0, |at| self.0[at].1)
    }

    fn edit(&mut self, page: &Arc<Page>, change: impl Fn(u64) -> u64) {
        let found = self.find(page);
        match (found, change(found.map_or(0, |at| self.0[at].1))) {
            (Ok(_), 0) if self.0.len() == 1 => self.0 = Vec::new(), // frees the buffer of an idle client
            (Ok(at), 0) => drop(self.0.remove(at)),
            (Ok(at), word) => self.0[at].1 = word,
            (Err(_), 0) => {}
            (Err(at), word) => self.0.insert(at, (Arc::clone(page), word)),
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
pub(crate) mod tests {
    use hearth_base::jid::Jid;

    use super::*;

    pub(crate) fn presence(number: usize) -> Topic {
        Topic::Presence(Jid::parse(&format!("u{number}@example.org/pc")).unwrap())
    }

    fn topics(mut set: EntrySet) -> Vec<Topic> {
        std::iter::from_fn(|| set.pop_first()?.topic().cloned()).collect()
    }

    #[test]
    fn set_operations_work_across_pages() {
        let journal = Journal::default();
        let [_all, twos, threes] = [1, 2, 3].map(|step| {
            let mut set = EntrySet::default();
            (0..200)
                .step_by(step)
                .for_each(|n| set.insert(&journal.entry(presence(n))));
            set
        });
        let such = |holds: fn(bool, bool) -> bool| {
            Vec::from_iter(
                (0..200)
                    .filter(|n| holds(n % 2 == 0, n % 3 == 0))
                    .map(presence),
            )
        };
        assert_eq!(topics(twos.intersection(&threes)), such(|a, b| a && b));
        assert_eq!(topics(twos.difference(&threes)), such(|a, b| a && !b));
        assert_eq!(
            topics(twos.symmetric_difference(&threes)),
            such(|a, b| a != b)
        );
    }

    #[test]
    fn only_entries_that_a_set_refers_to_are_kept() {
        let (journal, mut set) = (Journal::default(), EntrySet::default());
        set.insert(&journal.entry(presence(0)));
        (1..10_000).for_each(|n| drop(journal.entry(presence(n))));
        assert!(journal.lock().entries.len() < 8 * PAGE_LEN);
        assert!(set.contains(&journal.entry(presence(0))));
    }
}
