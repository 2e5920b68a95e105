//! Rate-limits log lines that many requests would repeat.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The minimum time between two lines.
const MIN_INTERVAL: Duration = Duration::from_secs(1);

/// Allows one line per second, and counts the suppressed ones.
#[derive(Debug)]
pub struct LogRateLimit {
    /// When the next line is allowed, in milliseconds since [`LogRateLimit::started`].
    quiet_until: AtomicU64,
    suppressed: AtomicU64,
    started: OnceLock<Instant>,
}

impl LogRateLimit {
    pub const fn new() -> Self {
        Self {
            quiet_until: AtomicU64::new(0),
            suppressed: AtomicU64::new(0),
            started: OnceLock::new(),
        }
    }

    /// How many lines were suppressed since the last one, or `None` if this one is suppressed too.
    pub fn due(&self) -> Option<u64> {
        let elapsed = self.started.get_or_init(Instant::now).elapsed();
        let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let (now, until) = (millis(elapsed), self.quiet_until.load(Ordering::Relaxed));
        let ours = now >= until
            && self
                .quiet_until
                .compare_exchange(
                    until,
                    millis(elapsed + MIN_INTERVAL),
                    Ordering::Relaxed,
                    Ordering::Relaxed,
                )
                .is_ok();
        if ours {
            return Some(self.suppressed.swap(0, Ordering::Relaxed));
        }
        self.suppressed.fetch_add(1, Ordering::Relaxed);
        None
    }
}

impl Default for LogRateLimit {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn one_line_a_second_is_logged_and_the_rest_counted() {
        let limit = LogRateLimit::new();
        let logged: Vec<u64> = std::thread::scope(|scope| {
            let threads: Vec<_> = (0..4)
                .map(|_| scope.spawn(|| (0..1000).filter_map(|_| limit.due()).collect::<Vec<_>>()))
                .collect();
            threads
                .into_iter()
                .flat_map(|thread| thread.join().unwrap())
                .collect()
        });
        assert_eq!(
            logged.len() as u64
                + logged.iter().sum::<u64>()
                + limit.suppressed.load(Ordering::Relaxed),
            4000
        );
        // A slow machine may need more than a second.
        assert!(
            logged.len() as u128
                <= 1 + limit.started.get().unwrap().elapsed().as_millis()
                    / MIN_INTERVAL.as_millis()
        );
        limit.quiet_until.store(0, Ordering::Relaxed);
        let suppressed = limit.suppressed.load(Ordering::Relaxed);
        assert_eq!(limit.due(), Some(suppressed));
        limit.quiet_until.store(u64::MAX, Ordering::Relaxed);
        assert_eq!(limit.due(), None);
    }
}
