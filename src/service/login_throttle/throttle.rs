//! Throttles failed logins to prevent password guessing.
//!
//! Each node counts failures by address and by name, in fixed time windows.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use hearth_base::config;
use hearth_base::sync::Mutex;

/// How many characters of a name are significant.
const NAME_MAX: usize = 256;

#[derive(Debug)]
pub(crate) struct Throttle {
    window: Duration,
    per_address: u32,
    per_name: u32,
    capacity: usize,
    failures: Mutex<HashMap<Key, Failures>>,
}

/// The failures of one address or name in its current window.
#[derive(Debug)]
struct Failures {
    since: Instant,
    count: u32,
}

impl Failures {
    fn new_window() -> Self {
        Self {
            since: Instant::now(),
            count: 0,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Key {
    Address(IpAddr),
    Name(String),
}

impl Key {
    fn name(name: &str) -> Self {
        Self::Name(
            name.chars()
                .take(NAME_MAX)
                .collect::<String>()
                .to_lowercase(),
        )
    }
}

impl Throttle {
    /// A limit of 0 in `config` means unlimited.
    pub(crate) fn new(config: &config::Throttle) -> Self {
        let limit = |max: u32| if max == 0 { u32::MAX } else { max };
        Self {
            window: config.window(),
            per_address: limit(config.per_address),
            per_name: limit(config.per_name),
            capacity: config.remembered,
            failures: Mutex::default(),
        }
    }

    /// How many seconds a client must wait before its next attempt; `None` if it is not throttled.
    pub(crate) fn retry_after(&self, address: IpAddr, name: Option<&str>) -> Option<u32> {
        let failures = self.failures.lock();
        let wait_for = |key: &Key, max: u32| {
            let Failures { since, count } = failures.get(key)?;
            let left = self.window.checked_sub(since.elapsed())?;
            (*count >= max).then(|| u32::try_from(left.as_secs()).unwrap_or(u32::MAX).max(1))
        };

        let by_name = name.and_then(|name| wait_for(&Key::name(name), self.per_name));
        wait_for(&Key::Address(address), self.per_address).max(by_name)
    }

    /// Counts a failed login, and returns whether it is the first in this window for the address or
    /// the name. If the table is full, expired entries are evicted, or all if that is not enough.
    pub(crate) fn record_failure(&self, address: IpAddr, name: Option<&str>) -> bool {
        let mut failures = self.failures.lock();
        if failures.len() >= self.capacity {
            failures.retain(|_, entry| entry.since.elapsed() < self.window);
        }
        if failures.len() >= self.capacity {
            failures.clear();
        }

        let mut is_first = false;
        let name = name.map(Key::name).into_iter();
        for key in name.chain([Key::Address(address)]) {
            let entry = failures.entry(key).or_insert_with(Failures::new_window);
            if entry.since.elapsed() >= self.window {
                *entry = Failures::new_window();
            }
            entry.count = entry.count.saturating_add(1);
            is_first |= entry.count == 1;
        }
        is_first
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

    #[test]
    fn an_address_and_a_name_must_wait_after_many_failures() {
        let throttle = throttle(60);
        let (here, there) = (IpAddr::from([127, 0, 0, 1]), IpAddr::from([127, 0, 0, 2]));
        assert!(throttle.record_failure(here, Some("Ann")));
        assert_eq!(throttle.retry_after(here, Some("ann")), None);
        assert!(!throttle.record_failure(here, Some("ann")));
        assert!(throttle.retry_after(there, Some("ANN")).is_some());
        assert_eq!(throttle.retry_after(there, Some("bob")), None);
        throttle.record_failure(here, None);
        assert!(throttle.retry_after(here, Some("bob")).is_some());
    }

    #[test]
    fn throttling_ends_with_the_window() {
        let throttle = throttle(0);
        let here = IpAddr::from([127, 0, 0, 1]);
        throttle.record_failure(here, Some("ann"));
        throttle.record_failure(here, Some("ann"));
        assert_eq!(throttle.retry_after(here, Some("ann")), None);
    }
}
