//! Whether this node may serve: only while it has been in contact with a majority lately.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use tokio::sync::watch;

use crate::base::system::uptime;

/// How long a node that has just started waits for its first contact, before it refuses requests.
const FIRST_CONTACT: Duration = Duration::from_secs(3);

/// Valid until a moment that every contact with a majority puts off. Clones are handles to the same
/// one.
///
/// The clock decides, not a task that watches it: a process that was frozen, or a machine that was
/// suspended, finds its lease over when it goes on.
#[derive(Clone, Debug)]
pub struct MajorityLease {
    end: Arc<watch::Sender<End>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// The node needs nobody else.
    Never,
    /// At this time since the machine started, as all moments here.
    At(Duration),
    /// The node has just started. The first contact is expected before this moment.
    Expected(Duration),
    /// The contact is lost, or the cluster has removed the node.
    Over,
}

impl End {
    fn is_ahead(self) -> bool {
        match self {
            Self::Never => true,
            Self::At(end) => uptime() < end,
            Self::Expected(_) | Self::Over => false,
        }
    }

    fn is_over(self) -> bool {
        match self {
            Self::Expected(until) => uptime() >= until,
            end => !end.is_ahead(),
        }
    }
}

impl MajorityLease {
    fn new(end: End) -> Self {
        Self {
            end: Arc::new(watch::channel(end).0),
        }
    }

    /// For a node that is a majority by itself.
    pub fn unlimited() -> Self {
        Self::new(End::Never)
    }

    /// For a node among others that has just started. Requests wait for its first contact.
    pub fn expected() -> Self {
        Self::new(End::Expected(uptime() + FIRST_CONTACT))
    }

    /// Whether this node may serve.
    pub fn is_valid(&self) -> bool {
        self.end.borrow().is_ahead()
    }

    /// Makes the lease end at this moment; `None` ends it now. Logs when that changes whether the
    /// node serves.
    pub fn set(&self, end: Option<Duration>) {
        let end = end.map_or(End::Over, End::At);
        let is_valid = end.is_ahead();
        let mut changed = false;
        self.end.send_if_modified(|now| {
            // A lease that ran out unnoticed counts as valid here, so that its end is logged and
            // those who wait are woken.
            changed = match now {
                End::Never | End::At(_) => !is_valid,
                End::Expected(_) if !is_valid && !now.is_over() => return false,
                End::Expected(_) => true,
                End::Over => is_valid,
            };
            // Whoever has seen it run out waits for it, also if it is renewed before it was over here.
            let is_back = is_valid && !now.is_ahead();
            *now = if is_valid { end } else { End::Over };
            changed || is_back
        });
        match (changed, is_valid) {
            (true, true) => tracing::info!("in contact with a majority: serving requests"),
            (true, false) => {
                tracing::warn!("no contact with a majority: answering requests with 503")
            }
            (false, _) => {}
        }
    }

    /// Waits until the lease is valid.
    pub async fn acquired(&self) {
        // The sender lives as long as `self`.
        let _ = self.end.subscribe().wait_for(|end| end.is_ahead()).await;
    }

    /// Waits until the lease is over.
    pub async fn lost(&self) {
        // The sender lives as long as `self`.
        let _ = self.end.subscribe().wait_for(|end| end.is_over()).await;
    }

    /// Lets the work go on only while the lease is valid. So its reads and writes wait for the
    /// majority, where they would fail. The caller has to bound that.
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

/// How long the last contact with a majority is good for.
///
/// A contact counts from when it was begun. The leader counts from when it heard of it, so it
/// always waits longer.
#[derive(Clone, Copy, Debug)]
pub struct LeaseTimer {
    begun: Option<Duration>,
    after: Duration,
}

impl LeaseTimer {
    /// For contacts that are good for `after`; there was none yet.
    pub fn new(after: Duration) -> Self {
        Self { begun: None, after }
    }

    /// A contact that was begun at this time has succeeded.
    pub fn renew(&mut self, begun: Duration) {
        self.begun = self.begun.max(Some(begun));
    }

    /// When the last contact stops being good.
    pub fn end(&self) -> Option<Duration> {
        Some(self.begun? + self.after)
    }

    /// How much longer it is good; `None` when it is not any more.
    pub fn left(&self, now: Duration) -> Option<Duration> {
        let left = self.end()?.saturating_sub(now);
        (!left.is_zero()).then_some(left)
    }

    /// When to look again: at `next`, or at the end of the lease if that is between `since` and
    /// then.
    pub fn look_again(&self, since: Duration, next: Duration) -> Duration {
        self.left(since).map_or(next, |left| next.min(since + left))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_contact_counts_from_its_beginning() {
        let seconds = Duration::from_secs;
        let mut last = LeaseTimer::new(seconds(3));
        assert_eq!(last.left(seconds(0)), None);
        last.renew(seconds(10));
        last.renew(seconds(9));
        assert_eq!(
            (last.left(seconds(11)), last.left(seconds(13))),
            (Some(seconds(2)), None)
        );
        assert_eq!(last.look_again(seconds(11), seconds(12)), seconds(12));
        assert_eq!(last.look_again(seconds(11), seconds(15)), seconds(13));
        assert_eq!(last.look_again(seconds(13), seconds(15)), seconds(15));
    }

    #[tokio::test]
    async fn a_lease_ends_by_the_clock_alone() {
        let lease = MajorityLease::expected();
        lease.set(Some(uptime() + Duration::from_millis(20)));
        lease.acquired().await;
        std::thread::sleep(Duration::from_millis(20));
        assert!(!lease.is_valid());
        lease.lost().await;
    }

    #[tokio::test]
    async fn a_node_that_has_just_started_expects_its_first_contact() {
        let lease = MajorityLease::expected();
        lease.set(None);
        assert!(!lease.is_valid());
        let lost = lease.lost().now_or_never();
        assert!(lost.is_none(), "requests wait for the first contact");
        let late = MajorityLease::new(End::Expected(uptime()));
        late.set(None);
        late.lost().await;
    }

    #[test]
    fn a_lease_that_ran_out_unnoticed_wakes_those_who_wait_for_it() {
        let lease = MajorityLease::new(End::At(uptime()));
        let mut waiting = std::pin::pin!(lease.acquired());
        assert_eq!(waiting.as_mut().now_or_never(), None);
        lease.set(Some(uptime() + Duration::from_secs(3600)));
        assert_eq!(waiting.now_or_never(), Some(()));
    }

    #[test]
    fn work_that_waits_for_the_lease_does_not_see_its_end() {
        let lease = MajorityLease::unlimited();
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
    async fn the_end_of_a_lease_wakes_those_who_wait() {
        let lease = MajorityLease::expected();
        lease.set(Some(uptime() + Duration::from_secs(3600)));
        let other = lease.clone();
        let waiting = tokio::spawn(async move { other.lost().await });
        lease.set(None);
        assert!(waiting.await.is_ok());
    }
}
