//! The majority lease: a node may serve only while it has recently been in contact with a quorum.

use std::future::{pending, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use hearth_base::system::uptime;
use tokio::sync::watch;

/// How long a newly started node waits for its first quorum contact before it rejects requests.
const FIRST_CONTACT_TIMEOUT: Duration = Duration::from_secs(3);

/// A lease that every contact with a quorum extends. Clones share the same lease.
///
/// Validity is checked against the clock and not by a timer task, so a frozen process or suspended
/// machine sees that its lease has expired as soon as it resumes.
#[derive(Clone, Debug)]
pub struct MajorityLease {
    end: Arc<watch::Sender<Expiry>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Expiry {
    /// A standalone node, which needs no peers.
    Never,
    /// Expires at this system uptime. All times in this module use that clock.
    At(Duration),
    /// The node has just started, and expects its first contact before this deadline.
    AwaitingFirstContact(Duration),
    /// Contact is lost, or the cluster has removed the node.
    Expired,
}

impl Expiry {
    fn is_unexpired(self) -> bool {
        match self {
            Self::Never => true,
            Self::At(end) => uptime() < end,
            Self::AwaitingFirstContact(_) | Self::Expired => false,
        }
    }

    fn is_expired(self) -> bool {
        match self {
            Self::AwaitingFirstContact(until) => uptime() >= until,
            end => !end.is_unexpired(),
        }
    }
}

impl MajorityLease {
    fn new(end: Expiry) -> Self {
        Self {
            end: Arc::new(watch::channel(end).0),
        }
    }

    /// A lease that never expires, for a node that is a quorum by itself.
    pub(crate) fn unlimited() -> Self {
        Self::new(Expiry::Never)
    }

    /// The lease of a newly started cluster member. Requests wait for its first contact.
    pub(crate) fn awaiting_first_contact() -> Self {
        Self::new(Expiry::AwaitingFirstContact(
            uptime() + FIRST_CONTACT_TIMEOUT,
        ))
    }

    /// Whether this node may serve.
    pub fn is_valid(&self) -> bool {
        self.end.borrow().is_unexpired()
    }

    /// Whether contact is lost. A newly started node is neither valid nor expired at first.
    pub(crate) fn is_expired(&self) -> bool {
        self.end.borrow().is_expired()
    }

    /// Sets the expiry; `None` expires the lease immediately. Logs when the node starts or stops
    /// serving.
    pub fn set(&self, end: Option<Duration>) {
        let end = end.map_or(Expiry::Expired, Expiry::At);
        let is_valid = end.is_unexpired();

        let mut changed = false;
        self.end.send_if_modified(|current| {
            // A lease that expired unnoticed counts as valid here, so that its expiry is logged and
            // waiters are woken.
            changed = match current {
                Expiry::Never | Expiry::At(_) => !is_valid,
                Expiry::AwaitingFirstContact(_) if !is_valid && !current.is_expired() => {
                    return false;
                }
                Expiry::AwaitingFirstContact(_) => true,
                Expiry::Expired => is_valid,
            };

            // A task may have seen the lease expire and be waiting for it, even though the expiry
            // was never recorded here.
            let is_reacquired = is_valid && !current.is_unexpired();
            *current = if is_valid { end } else { Expiry::Expired };
            changed || is_reacquired
        });

        match (changed, is_valid) {
            (true, true) => tracing::info!("in contact with a majority"),
            (true, false) => {
                tracing::warn!("no contact with a majority: answering requests with 503")
            }
            (false, _) => {}
        }
    }

    /// Waits until the lease is valid.
    pub async fn acquired(&self) {
        // The sender lives as long as `self`.
        let _ = self
            .end
            .subscribe()
            .wait_for(|end| end.is_unexpired())
            .await;
    }

    /// Waits while a node that has just started expects its first contact, which also brings it cluster time.
    pub async fn first_contact(&self) {
        let is_awaited = |end: &Expiry| !end.is_unexpired() && !end.is_expired();
        if !is_awaited(&self.end.borrow()) {
            return;
        }

        // The sender lives as long as `self`.
        let _ = self.end.subscribe().wait_for(|end| !is_awaited(end)).await;
    }

    /// Waits until the lease has expired.
    pub async fn lost(&self) {
        // Every write waits here, and a subscription is a lock that all threads share.
        if *self.end.borrow() == Expiry::Never {
            return pending().await;
        }
        // The sender lives as long as `self`.
        let _ = self.end.subscribe().wait_for(|end| end.is_expired()).await;
    }

    /// Polls `work` only while the lease is valid, so its reads and writes wait for a quorum
    /// instead of failing. The caller must apply a timeout.
    pub async fn while_valid<T>(&self, mut work: Pin<&mut impl Future<Output = T>>) -> T {
        loop {
            let step = poll_fn(|cx| match self.is_valid() {
                true => work.as_mut().poll(cx).map(Some),
                false => Poll::Ready(None),
            });
            match step.await {
                Some(done) => return done,
                None => self.acquired().await,
            }
        }
    }
}

/// Tracks how long the last contact with a quorum keeps the lease valid.
///
/// The lease counts from when the heartbeat was sent. The leader counts from when it received it,
/// so it always waits longer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaseTimer {
    sent_at: Option<Duration>,
    duration: Duration,
}

impl LeaseTimer {
    /// A timer for leases that last `duration`, with no contact yet.
    pub(crate) fn new(duration: Duration) -> Self {
        Self {
            sent_at: None,
            duration,
        }
    }

    /// Records that a heartbeat sent at this time has succeeded.
    pub(crate) fn renew(&mut self, sent_at: Duration) {
        self.sent_at = self.sent_at.max(Some(sent_at));
    }

    /// When the lease expires.
    pub(crate) fn end(&self) -> Option<Duration> {
        Some(self.sent_at? + self.duration)
    }

    /// The time left on the lease; `None` if it has expired.
    pub(crate) fn remaining(&self, now: Duration) -> Option<Duration> {
        let remaining = self.end()?.saturating_sub(now);
        (!remaining.is_zero()).then_some(remaining)
    }

    /// When to check again: at `next`, or at the lease's expiry if that falls between `since` and
    /// `next`.
    pub(crate) fn next_check(&self, since: Duration, next: Duration) -> Duration {
        self.remaining(since)
            .map_or(next, |remaining| next.min(since + remaining))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_lease_counts_from_when_the_heartbeat_was_sent() {
        let seconds = Duration::from_secs;
        let mut last = LeaseTimer::new(seconds(3));
        assert_eq!(last.remaining(seconds(0)), None);
        last.renew(seconds(10));
        last.renew(seconds(9));
        assert_eq!(
            (last.remaining(seconds(11)), last.remaining(seconds(13))),
            (Some(seconds(2)), None)
        );
        assert_eq!(last.next_check(seconds(11), seconds(12)), seconds(12));
        assert_eq!(last.next_check(seconds(11), seconds(15)), seconds(13));
        assert_eq!(last.next_check(seconds(13), seconds(15)), seconds(15));
    }

    #[tokio::test]
    async fn a_lease_expires_without_a_timer_task() {
        let lease = MajorityLease::awaiting_first_contact();
        lease.set(Some(uptime() + Duration::from_millis(20)));
        lease.acquired().await;
        std::thread::sleep(Duration::from_millis(20));
        assert!(!lease.is_valid());
        lease.lost().await;
    }

    #[tokio::test]
    async fn a_node_that_has_just_started_expects_its_first_contact() {
        let lease = MajorityLease::awaiting_first_contact();
        lease.set(None);
        assert!(!lease.is_valid());
        let lost = lease.lost().now_or_never();
        assert!(lost.is_none(), "requests wait for the first contact");
        assert_eq!(lease.first_contact().now_or_never(), None);

        let late = MajorityLease::new(Expiry::AwaitingFirstContact(uptime()));
        late.set(None);
        late.lost().await;
        late.first_contact().await;
    }

    #[test]
    fn renewing_a_lease_that_expired_unnoticed_wakes_waiters() {
        let lease = MajorityLease::new(Expiry::At(uptime()));
        let mut waiting = std::pin::pin!(lease.acquired());
        assert_eq!(waiting.as_mut().now_or_never(), None);
        lease.set(Some(uptime() + Duration::from_secs(3600)));
        assert_eq!(waiting.now_or_never(), Some(()));
    }

    #[test]
    fn work_paused_by_while_valid_does_not_observe_the_expiry() {
        let lease = MajorityLease::new(Expiry::At(uptime() + Duration::from_secs(3600)));
        let (finish, finished) = tokio::sync::oneshot::channel();
        let work = std::pin::pin!(async {
            let lost = std::pin::pin!(lease.lost());
            let first = futures_util::future::select(lost, finished).await;
            matches!(first, futures_util::future::Either::Right(_))
        });
        let mut waiting = std::pin::pin!(lease.while_valid(work));
        assert_eq!(waiting.as_mut().now_or_never(), None);
        lease.set(None);
        assert_eq!(finish.send(()), Ok(()));
        assert_eq!(waiting.as_mut().now_or_never(), None);
        lease.set(Some(uptime() + Duration::from_secs(3600)));
        assert_eq!(waiting.now_or_never(), Some(true));
    }

    #[tokio::test]
    async fn lease_expiry_wakes_waiters() {
        let lease = MajorityLease::awaiting_first_contact();
        lease.set(Some(uptime() + Duration::from_secs(3600)));
        let other = lease.clone();
        let waiting = tokio::spawn(async move { other.lost().await });
        lease.set(None);
        assert!(waiting.await.is_ok());
    }
}
