//! Counts this node's failed logins by client network and by name, in fixed time windows.
//!
//! Networks, names and credentials are held only as digests, under a key that never leaves the process.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash, RandomState};
use std::time::Duration;

use hearth_base::sync::Mutex;
use hearth_base::{clock, config};
use hearth_cluster::ThrottleStatus;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

use super::Throttled;

/// How many wrong credentials a counter recognises when they are repeated.
const MAX_REMEMBERED_GUESSES: usize = 16;

/// The counters of one login.
#[derive(Clone, Copy, Debug)]
pub(super) struct Keys {
    /// Usually the client's network. It has the limit per address.
    pub(super) source: u64,
    pub(super) name: Option<u64>,
}

impl Keys {
    fn iter(self) -> impl Iterator<Item = Key> {
        let name = self.name.map(Key::Name);
        name.into_iter().chain([Key::Source(self.source)])
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Key {
    Source(u64),
    Name(u64),
}

/// Which failures count against a login.
#[derive(Clone, Copy, Debug)]
pub(super) enum Rule {
    AllFailures,
    /// Only those that were counted as guesses, and each wrong credential once.
    DistinctGuesses,
}

/// The failures of one network or name in its current window.
#[derive(Debug, Default)]
struct Counter {
    /// On the monotonic clock.
    since: i64,
    failures: u32,
    distinct_guesses: u32,
    guesses: Vec<u64>,
}

impl Counter {
    fn count(&self, rule: Rule) -> u32 {
        match rule {
            Rule::AllFailures => self.failures,
            Rule::DistinctGuesses => self.distinct_guesses,
        }
    }

    fn add(&mut self, guess: Option<u64>) {
        self.failures = self.failures.saturating_add(1);

        if guess.is_some() {
            self.add_guess(guess);
        }
    }

    /// A guess without a digest, such as a SCRAM proof, cannot be recognised as a repetition.
    fn add_guess(&mut self, guess: Option<u64>) {
        if guess.is_some_and(|guess| self.guesses.contains(&guess)) {
            return;
        }

        self.distinct_guesses = self.distinct_guesses.saturating_add(1);
        if self.guesses.len() < MAX_REMEMBERED_GUESSES {
            self.guesses.extend(guess);
        }
    }
}

#[derive(Debug, Default)]
struct Table {
    counters: HashMap<Key, Counter>,
    /// The number of [`Slot`]s. Each belongs to an open connection, which bounds this map.
    in_progress: HashMap<Key, u32>,
}

/// The result of counting a failure.
pub(super) struct Counted {
    /// Whether a limit had been reached before it.
    pub(super) throttled: Option<Throttled>,
    /// For the network or for the name.
    pub(super) is_first_in_window: bool,
}

#[derive(Debug)]
pub(super) struct Throttle {
    window: Duration,
    per_network: u32,
    per_name: u32,
    capacity: usize,
    hasher: RandomState,
    table: Mutex<Table>,
    released: Notify,
}

impl Throttle {
    /// A limit of 0 in `config` means unlimited.
    pub(super) fn new(config: &config::Throttle) -> Self {
        let limit = |max: u32| if max == 0 { u32::MAX } else { max };
        Self {
            window: config.window(),
            per_network: limit(config.per_address),
            per_name: limit(config.per_name),
            capacity: config.remembered,
            hasher: RandomState::new(),
            table: Mutex::default(),
            released: Notify::new(),
        }
    }

    pub(super) fn digest(&self, value: impl Hash) -> u64 {
        self.hasher.hash_one(value)
    }

    /// Completes when any [`Slot`] is released after this call.
    pub(super) fn released(&self) -> Notified<'_> {
        self.released.notified()
    }

    /// Reserves one of the failures that the limits still allow. `None` if attempts in progress hold them all.
    pub(super) fn reserve(&self, keys: Keys, rule: Rule) -> Result<Option<Slot<'_>>, Throttled> {
        let mut table = self.table.lock();
        if let Some(throttled) = self.throttled(&table, keys, rule) {
            return Err(throttled);
        }

        let is_taken = |key: Key| {
            let failures = self.current(&table, key).map_or(0, |one| one.count(rule));
            let in_progress = table.in_progress.get(&key).copied().unwrap_or_default();
            failures.saturating_add(in_progress) >= self.limit(key)
        };
        if keys.iter().any(is_taken) {
            return Ok(None);
        }

        for key in keys.iter() {
            *table.in_progress.entry(key).or_default() += 1;
        }
        Ok(Some(Slot {
            throttle: self,
            keys,
        }))
    }

    /// The failures of a name, and what [`Self::reserve`] would find.
    pub(super) fn status(&self, name: Option<u64>, keys: Keys, rule: Rule) -> ThrottleStatus {
        let table = self.table.lock();
        let counter = name.and_then(|name| self.current(&table, Key::Name(name)));
        let throttled = self.throttled(&table, keys, rule);

        ThrottleStatus {
            failures: counter.map_or(0, |counter| counter.failures),
            retry_after: throttled.map_or(0, |throttled| throttled.retry_after),
        }
    }

    /// Counts a failed login. `guess` is the digest of an API client's credentials.
    pub(super) fn count_failure(&self, keys: Keys, guess: Option<u64>) -> Counted {
        let mut table = self.table.lock();
        let throttled = self.throttled(&table, keys, Rule::AllFailures);

        let mut is_first_in_window = false;
        for key in keys.iter() {
            if self.current(&table, key).is_none() {
                // A throttled client must not fill the table with names, which would evict the counters of others.
                // API clients reach this only for a few guesses, or for the names that they are exempt for.
                if throttled.is_some() && guess.is_none() && matches!(key, Key::Name(_)) {
                    continue;
                }

                is_first_in_window = true;
                self.start_window(&mut table, key);
            }
            table.counters.entry(key).and_modify(|one| one.add(guess));
        }

        Counted {
            throttled,
            is_first_in_window,
        }
    }

    /// Counts a wrong guess for [`Rule::DistinctGuesses`] only.
    pub(super) fn count_guess(&self, keys: Keys, guess: Option<u64>) {
        self.add_guess(&mut self.table.lock(), keys, guess);
    }

    /// For a comparison that has already been made, and so needs no [`Slot`]. `wrong` is the digest of a wrong guess.
    pub(super) fn admit_guess(&self, keys: Keys, wrong: Option<u64>) -> Result<(), Throttled> {
        let mut table = self.table.lock();
        if let Some(throttled) = self.throttled(&table, keys, Rule::DistinctGuesses) {
            return Err(throttled);
        }

        if wrong.is_some() {
            self.add_guess(&mut table, keys, wrong);
        }
        Ok(())
    }

    fn add_guess(&self, table: &mut Table, keys: Keys, guess: Option<u64>) {
        for key in keys.iter() {
            if self.current(table, key).is_none() {
                self.start_window(table, key);
            }
            let counter = table.counters.entry(key);
            counter.and_modify(|one| one.add_guess(guess));
        }
    }

    /// A full table loses its oldest eighth, so that it is not sorted again for every failure.
    fn start_window(&self, table: &mut Table, key: Key) {
        let counters = &mut table.counters;
        if counters.len() >= self.capacity {
            let mut by_age = Vec::from_iter(counters.iter().map(|(key, one)| (one.since, *key)));
            by_age.sort_unstable_by_key(|(since, _)| *since);
            for (_, oldest) in by_age.iter().take(by_age.len().div_ceil(8)) {
                counters.remove(oldest);
            }
        }

        let counter = Counter {
            since: clock::monotonic(),
            ..Counter::default()
        };
        counters.insert(key, counter);
    }

    fn throttled(&self, table: &Table, keys: Keys, rule: Rule) -> Option<Throttled> {
        let waits = keys.iter().filter_map(|key| {
            let counter = self.current(table, key)?;
            (counter.count(rule) >= self.limit(key)).then(|| self.time_left(counter))
        });

        let seconds = u32::try_from(waits.max()?.as_secs()).unwrap_or(u32::MAX);
        Some(Throttled {
            retry_after: seconds.max(1),
        })
    }

    fn current<'t>(&self, table: &'t Table, key: Key) -> Option<&'t Counter> {
        let counter = table.counters.get(&key)?;
        (!self.time_left(counter).is_zero()).then_some(counter)
    }

    fn time_left(&self, counter: &Counter) -> Duration {
        let age = Duration::from_millis(clock::monotonic().abs_diff(counter.since));
        self.window.saturating_sub(age)
    }

    fn limit(&self, key: Key) -> u32 {
        match key {
            Key::Source(_) => self.per_network,
            Key::Name(_) => self.per_name,
        }
    }
}

/// An attempt in progress, which may become a failure.
pub(super) struct Slot<'t> {
    throttle: &'t Throttle,
    keys: Keys,
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        let mut table = self.throttle.table.lock();
        for key in self.keys.iter() {
            match table.in_progress.get_mut(&key) {
                Some(count) if *count > 1 => *count -= 1,
                _ => drop(table.in_progress.remove(&key)),
            }
        }

        drop(table);
        self.throttle.released.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn throttle(window_s: u64) -> Throttle {
        Throttle::new(&config::Throttle {
            window_s,
            per_address: 3,
            per_name: 2,
            remembered: 100,
        })
    }

    fn keys(last: u8, name: Option<u64>) -> Keys {
        let source = last.into();
        Keys { source, name }
    }

    #[test]
    fn attempts_in_progress_hold_the_failures_that_are_left() {
        let throttle = throttle(60);
        let reserve = || throttle.reserve(keys(1, Some(7)), Rule::AllFailures);
        throttle.count_failure(keys(2, Some(7)), None);

        let last = reserve();
        assert!(matches!(last, Ok(Some(_))));
        assert!(matches!(reserve(), Ok(None)));

        drop(last);
        assert!(matches!(reserve(), Ok(Some(_))));
        assert!(throttle.table.lock().in_progress.is_empty());
    }

    #[test]
    fn a_repeated_credential_is_one_guess() {
        let throttle = throttle(60);
        let is_throttled = |rule| throttle.reserve(keys(1, None), rule).is_err();

        for guess in [Some(1), Some(2), None].repeat(9) {
            throttle.count_failure(keys(1, None), guess);
        }
        assert!(is_throttled(Rule::AllFailures));
        assert!(!is_throttled(Rule::DistinctGuesses));

        throttle.count_failure(keys(1, None), Some(3));
        assert!(is_throttled(Rule::DistinctGuesses));
    }

    #[test]
    fn a_full_table_keeps_most_of_its_counters() {
        let throttle = throttle(60);
        for last in 0..=100 {
            throttle.count_failure(keys(last, None), None);
        }
        assert_eq!(throttle.table.lock().counters.len(), 88);
    }

    #[test]
    fn throttling_ends_with_the_window() {
        let throttle = throttle(0);
        for _ in 0..3 {
            throttle.count_failure(keys(1, Some(7)), None);
        }
        assert!(
            throttle
                .reserve(keys(1, Some(7)), Rule::AllFailures)
                .is_ok()
        );
    }
}
