//! Per-client rate limiting of stanzas and bytes.
//!
//! The server delays reading from a client that exceeds its rate. Nothing is dropped, and TCP
//! backpressure slows the client down.

use std::time::Duration;

use hearth_base::config::Xmpp;
use hearth_xml::Limits;
use tokio::time::{Instant, sleep_until};

/// The burst allowance, as a duration at the configured rate.
const BURST: Duration = Duration::from_secs(2);

/// Covers the largest stanza, plus the bytes that were read after it.
const CREDIT_MAX: usize = 2 * Limits::AFTER_LOGIN.stanza_bytes;

/// A leaky bucket (GCRA): each stanza and each byte costs time.
#[derive(Clone, Copy, Debug)]
pub struct ClientRateLimiter {
    nanos_per_stanza: u32,
    nanos_per_kib: u32,
    /// The theoretical arrival time: when everything received so far is paid for.
    paid_until: Instant,
    /// Bytes that were charged on receipt and have not been attributed to a stanza yet.
    credit: usize,
}

impl ClientRateLimiter {
    pub fn new(config: &Xmpp) -> Self {
        let price = |nanos: u64, rate: u64| {
            let price = nanos.checked_div(rate).unwrap_or(0); // no limit
            u32::try_from(price).unwrap_or(u32::MAX)
        };
        Self {
            nanos_per_stanza: price(1_000_000_000, config.stanzas_per_s),
            nanos_per_kib: price(1_024_000_000_000, config.bytes_per_s),
            paid_until: Instant::now(),
            credit: 0,
        }
    }

    /// A connection from another server may send as much as a hundred clients.
    pub(crate) fn for_server(config: &Xmpp) -> Self {
        Self::new(&Xmpp {
            stanzas_per_s: config.stanzas_per_s.saturating_mul(100),
            bytes_per_s: config.bytes_per_s.saturating_mul(100),
            ..Xmpp::default()
        })
    }

    pub(crate) fn unlimited() -> Self {
        Self::new(&Xmpp {
            stanzas_per_s: 0,
            bytes_per_s: 0,
            ..Xmpp::default()
        })
    }

    pub(crate) fn count_stanza(&mut self) {
        self.pay(self.nanos_per_stanza.into());
    }

    pub(crate) fn count_bytes(&mut self, bytes: usize) {
        self.credit = self.credit.saturating_add(bytes).min(CREDIT_MAX);
        self.pay_bytes(bytes);
    }

    /// Charges the amount by which a stanza's serialized size exceeds its size on arrival.
    pub(crate) fn count_written(&mut self, bytes: usize) {
        let unpaid = bytes.saturating_sub(self.credit);
        self.credit = self.credit.saturating_sub(bytes);
        if unpaid > 0 {
            self.pay_bytes(unpaid);
        }
    }

    fn pay_bytes(&mut self, bytes: usize) {
        let bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
        self.pay(bytes.saturating_mul(self.nanos_per_kib.into()) / 1024);
    }

    fn pay(&mut self, nanos: u64) {
        self.paid_until = self.paid_until.max(Instant::now()) + Duration::from_nanos(nanos);
    }

    /// When the client may send again, if it has to wait.
    fn blocked_until(&self) -> Option<Instant> {
        let blocked_until = self.paid_until.checked_sub(BURST)?;
        (blocked_until > Instant::now()).then_some(blocked_until)
    }

    /// Waits until the client may send again.
    pub async fn wait(&self) {
        if let Some(blocked_until) = self.blocked_until() {
            Box::pin(sleep_until(blocked_until)).await; // boxed, because idle sessions must be small
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn pace(stanzas_per_s: u64, bytes_per_s: u64) -> ClientRateLimiter {
        ClientRateLimiter::new(&Xmpp {
            stanzas_per_s,
            bytes_per_s,
            ..Xmpp::default()
        })
    }

    #[test]
    fn a_client_is_throttled_only_after_a_burst() {
        let mut pace = pace(10, 0);
        (0..20).for_each(|_| pace.count_stanza());
        assert_eq!(pace.blocked_until(), None);
        (0..100).for_each(|_| pace.count_stanza());
        let wait = pace.blocked_until().unwrap() - Instant::now();
        assert!(wait > Duration::from_secs(8) && wait <= Duration::from_secs(10));
    }

    #[test]
    fn a_stanza_costs_its_size_as_written_and_is_not_charged_twice() {
        let mut pace = pace(0, 1024);
        pace.count_bytes(1024);
        pace.count_written(1024);
        assert_eq!(pace.blocked_until(), None);
        pace.count_bytes(100);
        pace.count_written(10 * 1024);
        assert!(pace.blocked_until().unwrap() - Instant::now() > Duration::from_secs(6));
    }

    #[test]
    fn bytes_count_too_and_a_rate_of_zero_is_no_limit() {
        let mut slow = pace(0, 1024);
        slow.count_bytes(10 * 1024);
        assert!(slow.blocked_until().unwrap() - Instant::now() > Duration::from_secs(6));
        let mut unlimited = pace(0, 0);
        unlimited.count_bytes(usize::MAX);
        unlimited.count_stanza();
        assert_eq!(unlimited.blocked_until(), None);
    }
}
